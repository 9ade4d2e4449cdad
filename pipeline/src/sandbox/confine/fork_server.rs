//! Forks a launcher for each set of standard streams that the node sends.
//!
//! A launcher then creates the same sandbox as bubblewrap does, in less time: it loads no program, does not read the mount
//! table after each mount, and has most of its namespaces before the run starts. This needs Linux 5.12 and the right
//! to create user namespaces.
//!
//! The server has one thread, so that it can fork. It never sees the data of a run, which later launchers would inherit.

use super::{
    namespaces::{self, HostIds},
    read_request, root_file_system, serve, syscalls,
};
use crate::sandbox::{launcher_protocol::SandboxRequest, stream_passing::receive_streams};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{Errno, retry_on_intr},
    process::{WaitOptions, wait},
    stdio::{dup2_stderr, dup2_stdin, dup2_stdout, stdin},
};
use std::{
    fs,
    io::{self, Write as _},
    os::fd::OwnedFd,
};

/// Interval at which launchers that have exited are reaped.
const REAP_INTERVAL: Timespec = Timespec { tv_sec: 1, tv_nsec: 0 };

/// Serves until the node closes standard input. Also returns in each launcher when that is done.
pub(super) fn run() -> io::Result<()> {
    if fs::read_dir("/proc/self/task")?.count() != 1 {
        return Err(io::Error::other("a process with several threads cannot be a fork server"));
    }
    syscalls::compile_for_forks();
    let ids = HostIds::own();
    loop {
        let timeout = reap_children().then_some(&REAP_INTERVAL);
        if retry_on_intr(|| poll(&mut [PollFd::from_borrowed_fd(stdin(), PollFlags::IN)], timeout))? == 0 {
            continue;
        }
        let Some(streams) = receive_streams(stdin())? else { return Ok(()) };
        match namespaces::is_child_after_fork() {
            Ok(true) => return launch(streams, ids),
            Ok(false) => {}
            Err(error) => {
                let [_, _, stderr] = streams;
                let _ = writeln!(fs::File::from(stderr), "cannot start a process for the sandbox: {error}");
            }
        }
    }
}

/// Returns whether any child is still running.
fn reap_children() -> bool {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some(_)) | Err(Errno::INTR) => {}
            Ok(None) => return true,
            Err(_) => return false,
        }
    }
}

fn launch([node, stdout, stderr]: [OwnedFd; 3], ids: HostIds) -> io::Result<()> {
    // This also closes the server's socket.
    dup2_stdin(node)?;
    dup2_stdout(stdout)?;
    dup2_stderr(stderr)?;
    namespaces::prepare(ids)?;
    let host_pid = fs::read_link("/proc/self")?.to_string_lossy().parse().map_err(io::Error::other)?;
    let Some(SandboxRequest { cgroup, files }) = read_request()? else { return Ok(()) };
    if let Some(members) = cgroup {
        fs::write(members, "0")?;
    }
    namespaces::complete()?;
    root_file_system::replace(&files)?;
    namespaces::drop_privileges()?;
    serve(Some(host_pid))
}
