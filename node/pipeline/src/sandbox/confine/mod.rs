//! The launcher, which starts and confines a program from inside the sandbox.
//!
//! It is a separate process because the restrictions must be inherited from the parent. It remains the ancestor of all
//! the program's processes, reports the exit status, and kills them all when the program or the node exits. The
//! launcher is not confined, but it takes no commands from the program.

mod file_access;
mod limits;
mod syscalls;

pub(super) use limits::{SPARE_DISK_MB, SPARE_PROCESSES};
pub(super) use syscalls::profile;

use super::{
    find_executable_in,
    launcher_protocol::{LaunchRequest, LauncherEvent},
    port_forwarding,
    process_tree::{ProcessTree, send},
    slurm::job_process,
};
use close_fds::set_fds_cloexec;
use rustix::{
    io::Errno,
    process::{
        DumpableBehavior, Signal, WaitOptions, getpid, nice, set_child_subreaper, set_dumpable_behavior, setsid, wait,
    },
};
use std::{
    env,
    ffi::OsStr,
    fs,
    io::{self, BufRead as _, Read as _, Write as _},
    os::{
        fd::AsFd as _,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    path::Path,
    process::{self, Command, Stdio},
    thread,
};

/// Maximum size of a request, which holds the command, the environment and a few paths per input.
const REQUEST_LEN_MAX: u64 = 64 << 20;
/// Programs run at a lower priority than the node, which keeps serving reads.
const NICE: i32 = 5;

/// Confines and runs the program that the parent process describes on standard input. Call this before starting any
/// threads. Returns only on failure.
pub fn confine() -> io::Error {
    let served = match port_forwarding::subcommand_args() {
        Some(_) if env::args_os().nth(2).is_some_and(|word| word == job_process::SUBCOMMAND) => job_process::run(),
        Some(words) => Err(port_forwarding::run_subcommand(words)),
        None => serve(),
    };
    match served {
        Ok(()) => process::exit(0),
        Err(error) => error,
    }
}

/// Returns `None` if the node has closed the socket. The node sends nothing more until it gets an event.
fn read_request() -> io::Result<Option<LaunchRequest>> {
    let mut line = String::new();
    io::stdin().lock().take(REQUEST_LEN_MAX).read_line(&mut line)?;
    Ok((!line.is_empty()).then(|| serde_json::from_str(&line)).transpose()?)
}

fn serve() -> io::Result<()> {
    let mut node = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    // As init of a PID namespace, this process takes all others with it when it exits.
    let is_init = getpid().is_init();
    if !is_init {
        setsid()?;
        set_child_subreaper(Some(getpid()))?;
    }
    report(&mut node, &LauncherEvent::Ready)?;
    let Some(request) = read_request()? else { return Ok(()) };

    let listeners = match port_forwarding::listen(&request.ports) {
        Ok(listeners) => listeners,
        Err(error) => {
            return report(&mut node, &LauncherEvent::Failed(format!("its loopback cannot be used: {error}")));
        }
    };
    // Confine only a helper thread. The program inherits its restrictions.
    let started = thread::scope(|scope| scope.spawn(|| start(&request, is_init)).join());
    let program = match started.unwrap_or_else(|_| Err("its launcher failed".to_owned())) {
        Ok((program, missing)) => {
            report(&mut node, &LauncherEvent::Started(missing))?;
            program
        }
        Err(reason) => return report(&mut node, &LauncherEvent::Failed(reason)),
    };
    thread::spawn(move || {
        port_forwarding::serve_on_demand(listeners, io::stdin());
        // The node sends nothing more. EOF means that it has exited or wants the program stopped.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        if is_init {
            process::exit(1);
        }
        send(program, Signal::KILL);
    });
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid.as_raw_nonzero().get() == program => {
                let max = request.resources.processes.into();
                let event = match status.terminating_signal() {
                    _ if ProcessTree::scan(own_pid(), false, max).threads > max => LauncherEvent::TooManyProcesses,
                    Some(signal) => LauncherEvent::Signal(signal),
                    None => LauncherEvent::Code(status.exit_status().unwrap_or_default()),
                };
                // The node may be gone.
                let _ = report(&mut node, &event);
                break;
            }
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    if !is_init {
        kill_descendants();
    }
    Ok(())
}

/// Starts the confined program. Returns its pid and the restrictions that this machine cannot enforce.
fn start(request: &LaunchRequest, is_init: bool) -> Result<(i32, Vec<String>), String> {
    let (program, arguments) = request.command.split_first().ok_or("there is no program")?;
    env::set_current_dir(&request.folder).map_err(|error| format!("{}: {error}", request.folder.display()))?;
    let mut missing = Vec::new();
    // Make the OOM killer prefer the program.
    if let Err(error) = fs::write("/proc/self/oom_score_adj", "1000") {
        missing.push(format!("cannot make the out-of-memory killer prefer programs: {error}"));
    }
    // Prevent the program from inspecting this process.
    set_dumpable_behavior(DumpableBehavior::NotDumpable).map_err(|error| error.to_string())?;
    let _ = nice(NICE);
    missing.extend(
        limits::set(&request.resources, is_init).map_err(|error| format!("its limits cannot be set: {error}"))?,
    );
    missing.extend(file_access::restrict(&request.read, &request.write, request.has_loopback));
    syscalls::restrict(request.has_loopback)
        .map_err(|error| format!("its system calls cannot be restricted: {error}"))?;
    // Do not leak descriptors inherited from the node.
    set_fds_cloexec(3, &[]);
    let spawn = |file: &Path| {
        let environment = request.environment.iter().map(|(name, value)| (name, value));
        Command::new(file).arg0(program).args(arguments).env_clear().envs(environment).stdin(Stdio::null()).spawn()
    };
    // `Command` makes a slow copy of this process if it has to search `PATH`. Only then does it run scripts without `#!`.
    let search_path = request.environment.iter().rfind(|(name, _)| name == "PATH");
    let file = search_path.and_then(|(_, folders)| find_executable_in(Path::new(program), OsStr::new(folders)));
    let child = file.and_then(|file| spawn(&file).ok()).map_or_else(|| spawn(Path::new(program)), Ok);
    let child = child.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => format!("'{program}' was not found"),
        _ => format!("'{program}' cannot be started: {error}"),
    })?;
    Ok((child.id().cast_signed(), missing))
}

fn report(node: &mut UnixStream, event: &LauncherEvent) -> io::Result<()> {
    let mut line = serde_json::to_vec(event)?;
    line.push(b'\n');
    node.write_all(&line)
}

/// Returns this process's pid in its own namespace.
fn own_pid() -> i32 {
    getpid().as_raw_nonzero().get()
}

/// Kills all descendants. Needed when there is no PID namespace.
fn kill_descendants() {
    loop {
        ProcessTree::scan(own_pid(), false, u64::MAX).counted().iter().for_each(|pid| send(*pid, Signal::KILL));
        match wait(WaitOptions::empty()) {
            Err(Errno::INTR) | Ok(_) => {}
            Err(_) => return,
        }
    }
}
