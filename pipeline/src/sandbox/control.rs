//! A handle to pause, resume and stop a program.

use tokio::sync::watch::{self, Receiver};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Want {
    Run,
    Pause,
    Stop,
}

/// Pauses, resumes and stops a program. Clones share state. May be used before the program starts.
#[derive(Debug, Clone)]
pub struct Control(watch::Sender<Want>);

impl Default for Control {
    fn default() -> Self {
        Self(watch::Sender::new(Want::Run))
    }
}

impl Control {
    /// Pauses all processes. They keep their memory, and the pause does not count towards the time limit.
    pub fn pause(&self) {
        self.turn(Want::Pause);
    }

    /// Resumes the program.
    pub fn resume(&self) {
        self.turn(Want::Run);
    }

    /// Terminates the program and its descendants. It cannot be resumed or started afterwards.
    pub fn stop(&self) {
        self.turn(Want::Stop);
    }

    fn turn(&self, to: Want) {
        self.0.send_if_modified(|want| {
            let turned = *want != Want::Stop && *want != to;
            if turned {
                *want = to;
            }
            turned
        });
    }

    /// Waits until a stop is requested.
    pub(super) async fn stopped(&self) {
        // Cannot fail, because `self` holds a sender.
        let _ = self.heard().wait_for(|want| *want == Want::Stop).await;
    }

    pub(super) fn heard(&self) -> Receiver<Want> {
        self.0.subscribe()
    }
}
