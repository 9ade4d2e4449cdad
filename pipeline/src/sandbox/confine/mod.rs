//! The launcher, which starts and confines a program from inside the sandbox.
//!
//! It is a separate process because the restrictions must be inherited from the parent. It remains the ancestor of all
//! the program's processes, reports the exit status, and kills them all when the program or the node exits. The
//! launcher is not confined, but it takes no commands from the program.

mod files;
mod limits;
mod syscalls;

pub(super) use limits::{SPARE_DISK_MB, SPARE_PROCESSES};
pub(super) use syscalls::profile;

use super::{
    orders::{Orders, Said},
    processes::{Family, send},
    relay,
};
use close_fds::set_fds_cloexec;
use rustix::{
    io::Errno,
    process::{
        DumpableBehavior, Signal, WaitOptions, getpid, nice, set_child_subreaper, set_dumpable_behavior, setsid, wait,
    },
};
use std::{
    env, fs,
    io::{self, BufRead as _, BufReader, Read, Write},
    os::{fd::AsFd as _, unix::net::UnixStream},
    process::{self, Command, Stdio},
    thread,
};

/// Name of the hidden command that calls [`confine`].
pub const CONFINE: &str = "confine";

/// Maximum size of a launch request, which holds the command, the environment and a few paths per input.
const ORDERS_LEN_MAX: u64 = 64 << 20;
/// Programs run at a lower priority than the node, which keeps serving reads.
const NICE: i32 = 5;

/// Confines and runs the program that the parent process describes on standard input. Call this before starting any
/// threads. Returns only on failure.
pub fn confine() -> io::Error {
    if let Some(words) = relay::further_words() {
        return relay::carry_out(words);
    }
    match serve() {
        Ok(()) => process::exit(0),
        Err(error) => error,
    }
}

fn serve() -> io::Result<()> {
    let mut node = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut heard = BufReader::new(node.try_clone()?);
    // As init of a PID namespace, this process takes all others with it when it exits.
    let is_first = getpid().is_init();
    if !is_first {
        setsid()?;
        set_child_subreaper(Some(getpid()))?;
    }
    say(&mut node, &Said::Ready)?;
    let mut orders = String::new();
    heard.by_ref().take(ORDERS_LEN_MAX).read_line(&mut orders)?;
    if orders.is_empty() {
        return Ok(());
    }
    let orders: Orders = serde_json::from_str(&orders)?;

    match relay::listen(&orders.ports) {
        Ok(listening) if listening.is_empty() => {}
        Ok(listening) => drop(thread::spawn(|| relay::serve(listening))),
        Err(error) => return say(&mut node, &Said::Failed(format!("its loopback cannot be used: {error}"))),
    }
    // Confine only a helper thread. The program inherits its restrictions.
    let started = thread::scope(|scope| scope.spawn(|| start(&orders, is_first)).join());
    let program = match started.unwrap_or_else(|_| Err("its launcher failed".to_owned())) {
        Ok((program, missing)) => {
            say(&mut node, &Said::Started(missing))?;
            program
        }
        Err(why) => return say(&mut node, &Said::Failed(why)),
    };
    thread::spawn(move || {
        // The node sends nothing more. EOF means that it has exited or wants the program stopped.
        let _ = io::copy(&mut heard, &mut io::sink());
        if is_first {
            process::exit(1);
        }
        send(program, Signal::KILL);
    });
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid.as_raw_nonzero().get() == program => {
                let most = orders.resources.processes.into();
                let said = match status.terminating_signal() {
                    _ if Family::of(own(), false, most).threads > most => Said::TooManyProcesses,
                    Some(signal) => Said::Signal(signal),
                    None => Said::Code(status.exit_status().unwrap_or_default()),
                };
                // The node may be gone.
                let _ = say(&mut node, &said);
                break;
            }
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    if !is_first {
        end_all();
    }
    Ok(())
}

/// Starts the confined program. Returns its pid and the restrictions that this machine cannot enforce.
fn start(orders: &Orders, is_first: bool) -> Result<(i32, Vec<String>), String> {
    let (program, arguments) = orders.command.split_first().ok_or("there is no program")?;
    env::set_current_dir(&orders.folder).map_err(|error| format!("{}: {error}", orders.folder.display()))?;
    let mut missing = Vec::new();
    // Make the OOM killer prefer the program.
    if let Err(error) = fs::write("/proc/self/oom_score_adj", "1000") {
        missing.push(format!("cannot make the out-of-memory killer prefer programs: {error}"));
    }
    // Prevent the program from inspecting this process.
    set_dumpable_behavior(DumpableBehavior::NotDumpable).map_err(|error| error.to_string())?;
    let _ = nice(NICE);
    missing.extend(
        limits::set(&orders.resources, is_first).map_err(|error| format!("its limits cannot be set: {error}"))?,
    );
    missing.extend(files::restrict(&orders.read, &orders.write, orders.has_loopback));
    syscalls::restrict(orders.has_loopback)
        .map_err(|error| format!("its system calls cannot be restricted: {error}"))?;
    // Do not leak descriptors inherited from the node.
    set_fds_cloexec(3, &[]);
    let child = Command::new(program)
        .args(arguments)
        .env_clear()
        .envs(orders.environment.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        .spawn()
        .map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => format!("'{program}' was not found"),
            _ => format!("'{program}' cannot be started: {error}"),
        })?;
    Ok((child.id().cast_signed(), missing))
}

fn say(node: &mut UnixStream, said: &Said) -> io::Result<()> {
    let mut line = serde_json::to_vec(said)?;
    line.push(b'\n');
    node.write_all(&line)
}

/// Returns this process's pid in its own namespace.
fn own() -> i32 {
    getpid().as_raw_nonzero().get()
}

/// Kills all descendants. Needed when there is no PID namespace.
fn end_all() {
    loop {
        Family::of(own(), false, u64::MAX).counted().iter().for_each(|pid| send(*pid, Signal::KILL));
        match wait(WaitOptions::empty()) {
            Err(Errno::INTR) | Ok(_) => {}
            Err(_) => return,
        }
    }
}
