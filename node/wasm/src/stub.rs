//! A stub for builds without the feature `engine`.

use crate::{Error, ModuleExit, ModuleTask, ProgramControl};
use std::convert::Infallible;

/// An engine that cannot be constructed.
#[derive(Debug, Clone)]
pub struct Engine(Infallible);

impl Engine {
    /// Explains how to enable WebAssembly support.
    ///
    /// # Errors
    /// Always.
    pub fn new() -> Result<Self, String> {
        Err("this program was built without WebAssembly; build it with --features wasm".to_owned())
    }

    /// Runs a module.
    ///
    /// # Errors
    /// None, because this can never be called.
    pub async fn execute(&self, _task: ModuleTask, _control: &ProgramControl) -> Result<ModuleExit, Error> {
        match self.0 {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_missing_feature() {
        assert!(Engine::new().unwrap_err().contains("--features wasm"));
    }
}
