//! A handle to pause, resume and stop a module.

use tokio::sync::watch;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DesiredModuleState {
    Run,
    Pause,
    Stop,
}

/// Pauses, resumes and stops a module. Clones share state. May be used before the module starts.
#[derive(Debug, Clone)]
pub struct ModuleControl(watch::Sender<DesiredModuleState>);

impl Default for ModuleControl {
    fn default() -> Self {
        Self(watch::Sender::new(DesiredModuleState::Run))
    }
}

impl ModuleControl {
    /// Pauses the module. It keeps its memory, and the pause does not count towards the time limit.
    pub fn pause(&self) {
        self.set(DesiredModuleState::Pause);
    }

    /// Resumes the module.
    pub fn resume(&self) {
        self.set(DesiredModuleState::Run);
    }

    /// Stops the module. It cannot be resumed or started afterwards.
    pub fn stop(&self) {
        self.set(DesiredModuleState::Stop);
    }

    fn set(&self, to: DesiredModuleState) {
        self.0.send_if_modified(|state| {
            let changed = *state != DesiredModuleState::Stop && *state != to;
            if changed {
                *state = to;
            }
            changed
        });
    }

    #[cfg(feature = "engine")]
    pub(crate) fn subscribe(&self) -> watch::Receiver<DesiredModuleState> {
        self.0.subscribe()
    }
}
