//! The first process of a PID namespace. When it exits, the kernel kills all others.

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};
use std::io;
use tokio::net::unix::pipe::Receiver;

/// Kills the process when dropped. Holds its pidfd, which becomes readable when it has exited.
pub(super) struct NamespaceInit(Receiver);

impl NamespaceInit {
    pub(super) fn open(pid: i32) -> io::Result<Self> {
        let process = pidfd_open(Pid::from_raw(pid).ok_or(io::ErrorKind::NotFound)?, PidfdFlags::empty())?;
        // It is only polled, never read. `AsyncFd` would need unsafe code.
        Receiver::from_owned_fd_unchecked(process).map(Self)
    }

    /// Returns when no process of the namespace is left.
    pub(super) async fn kill_and_wait(self) -> io::Result<()> {
        self.kill();
        let check = || match poll(&mut [PollFd::new(&self.0, PollFlags::IN)], Some(&Timespec::default())) {
            Ok(0) => Err(io::ErrorKind::WouldBlock.into()),
            polled => Ok(polled?),
        };
        loop {
            // The runtime may report readiness too early.
            self.0.readable().await?;
            match self.0.try_io(check) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                checked => return checked.map(drop),
            }
        }
    }

    fn kill(&self) {
        // It may have exited already.
        let _ = pidfd_send_signal(&self.0, Signal::KILL);
    }
}

impl Drop for NamespaceInit {
    fn drop(&mut self) {
        self.kill();
    }
}
