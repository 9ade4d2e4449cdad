//! A handle to pause, resume and stop a program. Shared by all kinds of sandbox.

use tokio::sync::watch::{self, Receiver};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DesiredState {
    Run,
    Pause,
    Stop,
}

/// Pauses, resumes and stops a program. Clones share state. May be used before the program starts.
#[derive(Debug, Clone)]
pub struct ProgramControl(watch::Sender<DesiredState>);

impl Default for ProgramControl {
    fn default() -> Self {
        Self(watch::Sender::new(DesiredState::Run))
    }
}

impl ProgramControl {
    /// Pauses all processes. They keep their memory, and the pause does not count towards the time limit.
    pub fn pause(&self) {
        self.set(DesiredState::Pause);
    }

    /// Resumes the program.
    pub fn resume(&self) {
        self.set(DesiredState::Run);
    }

    /// Terminates the program and its descendants. It cannot be resumed or started afterwards.
    pub fn stop(&self) {
        self.set(DesiredState::Stop);
    }

    fn set(&self, to: DesiredState) {
        self.0.send_if_modified(|state| {
            let changed = *state != DesiredState::Stop && *state != to;
            if changed {
                *state = to;
            }
            changed
        });
    }

    /// Waits until a stop is requested.
    pub async fn stopped(&self) {
        // Cannot fail, because `self` holds a sender.
        let _ = self.subscribe().wait_for(|state| *state == DesiredState::Stop).await;
    }

    pub fn subscribe(&self) -> Receiver<DesiredState> {
        self.0.subscribe()
    }
}
