//! Runs WebAssembly pipeline programs within resource limits.
//!
//! A module can import WASI preview 1, restricted to the given folders, and pixel functions ([`Pixels`]). This crate
//! must not know about packages, runs or nodes: callers supply the files, folders and pixels.
//!
//! wasmtime takes minutes to build, so it is behind the feature `engine`. Without it the API is the same, but
//! [`Engine::new`] fails.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

#[cfg(feature = "engine")]
mod engine;
mod pause_and_stop;
mod slide_pixel_api;
#[cfg(not(feature = "engine"))]
mod stub;

#[cfg(feature = "engine")]
pub use engine::Engine;
pub use pause_and_stop::{DesiredState, ProgramControl};
pub use slide_pixel_api::{Pixels, PixelsError, Region};
#[cfg(not(feature = "engine"))]
pub use stub::Engine;

use microtome_proto::pipeline::Resources;
use std::{fs::File, io, path::PathBuf, sync::Arc};

/// A module to run.
#[derive(Debug)]
pub struct ModuleTask {
    /// Path of the module, a WASI command that exports `_start` and its memory.
    pub module: PathBuf,
    /// Its arguments; the first one is its own name.
    pub arguments: Vec<String>,
    /// The complete environment.
    pub environment: Vec<(String, String)>,
    /// The files and folders that it can access.
    pub mounts: Vec<ModuleMount>,
    /// An existing scratch folder for the engine. Files in `mounts` are hard-linked into it, or copied if they are on
    /// another file system.
    pub scratch: PathBuf,
    /// Limits on time, CPU, memory and open files. The caller must enforce the disk limit.
    pub resources: Resources,
    /// Standard output. The program blocks if this is a pipe that is not being read.
    pub stdout: File,
    /// Standard error. Also receives the reason for a trap.
    pub stderr: File,
    /// Implements the import module `microtome`.
    pub pixels: Arc<dyn Pixels>,
}

/// A file or folder that a program sees.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleMount {
    /// Path on the host.
    pub host: PathBuf,
    /// Path in the sandbox, such as `/outputs` or `/inputs/slide.svs`. A file must be inside a folder.
    pub guest: String,
    /// Whether it is writable. Single files never are.
    pub writable: bool,
}

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleExit {
    /// Exited with this code.
    Code(i32),
    /// Trapped, for example on an out-of-bounds read.
    Trapped,
    /// Exceeded a limit.
    Limit(ModuleLimit),
    /// Stopped by the caller.
    Stopped,
}

/// The limit from [`Resources`] that was exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ModuleLimit {
    /// Wall-clock time, excluding pauses.
    #[error("it ran for too long")]
    Time,
    /// CPU time, including the time to produce its pixels.
    #[error("it computed for too long")]
    Cpu,
    /// Memory, including tables.
    #[error("it used too much memory")]
    Memory,
}

/// A module could not be run, or its outcome is unknown.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The module is invalid. The message is for its author.
    #[error("{0}")]
    Program(String),
    /// A local I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
}
