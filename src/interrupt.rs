//! Ctrl-C during long work.

use microtome_client::transfer::failure::Interrupted;
use std::io;
use tokio::signal;

/// Once one has been made, Ctrl-C no longer ends the process.
pub(crate) struct Interrupt(#[cfg(unix)] signal::unix::Signal, #[cfg(windows)] signal::windows::CtrlC);

impl Interrupt {
    pub(crate) fn listen() -> io::Result<Self> {
        #[cfg(unix)]
        return signal::unix::signal(signal::unix::SignalKind::interrupt()).map(Self);
        #[cfg(windows)]
        return signal::windows::ctrl_c().map(Self);
    }

    pub(crate) async fn pressed(&mut self) {
        self.0.recv().await;
    }

    /// Runs `work`, or fails with `message`, which is called before the work is dropped.
    pub(crate) fn during<T>(
        &mut self,
        work: impl Future<Output = anyhow::Result<T>>,
        message: impl FnOnce() -> String,
    ) -> impl Future<Output = anyhow::Result<T>> {
        let mut work = Box::pin(work);
        async move {
            tokio::select! {
                ended = &mut work => ended,
                () = self.pressed() => Err(Interrupted(message()).into()),
            }
        }
    }
}
