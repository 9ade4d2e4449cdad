//! A handle to pause, resume and stop a module.

use tokio::sync::watch;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Want {
    Run,
    Pause,
    Stop,
}

/// Pauses, resumes and stops a module. Clones share state. May be used before the module starts.
#[derive(Debug, Clone)]
pub struct Control(watch::Sender<Want>);

impl Default for Control {
    fn default() -> Self {
        Self(watch::Sender::new(Want::Run))
    }
}

impl Control {
    /// Pauses the module. It keeps its memory, and the pause does not count towards the time limit.
    pub fn pause(&self) {
        self.turn(Want::Pause);
    }

    /// Resumes the module.
    pub fn resume(&self) {
        self.turn(Want::Run);
    }

    /// Stops the module. It cannot be resumed or started afterwards.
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

    #[cfg(feature = "engine")]
    pub(crate) fn heard(&self) -> watch::Receiver<Want> {
        self.0.subscribe()
    }
}
