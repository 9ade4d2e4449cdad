//! Runs WebAssembly pipeline programs within resource limits.
//!
//! A module can import WASI preview 1, restricted to the given folders, and pixel functions ([`Pixels`]). This crate
//! must not know about packages, runs or nodes: callers supply the files, folders and pixels.
//!
//! wasmtime takes minutes to build, so it is behind the feature `engine`. Without it the API is the same, but
//! [`Engine::new`] fails.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

#[cfg(not(feature = "engine"))]
mod absent;
mod control;
#[cfg(feature = "engine")]
mod engine;
mod pixels;

#[cfg(not(feature = "engine"))]
pub use absent::Engine;
pub use control::Control;
#[cfg(feature = "engine")]
pub use engine::Engine;
pub use pixels::{Pixels, Refused, Region};

use microtome_proto::pipeline::Resources;
use std::{fs::File, io, path::PathBuf, sync::Arc};

/// A module to run.
#[derive(Debug)]
pub struct Task {
    /// Path of the module, a WASI command that exports `_start` and its memory.
    pub module: PathBuf,
    /// Its arguments; the first one is its own name.
    pub arguments: Vec<String>,
    /// The complete environment.
    pub environment: Vec<(String, String)>,
    /// The files and folders that it can access.
    pub places: Vec<Place>,
    /// An existing scratch folder for the engine. Files in `mounts` are hard-linked into it, or copied if they are on
    /// another file system.
    pub own: PathBuf,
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
pub struct Place {
    /// Path on the host.
    pub here: PathBuf,
    /// Path in the sandbox, such as `/outputs` or `/inputs/slide.svs`. A file must be inside a folder.
    pub inside: String,
    /// Whether it is writable. Single files never are.
    pub writable: bool,
}

/// How a program ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// Exited with this code.
    Code(i32),
    /// Trapped, for example on an out-of-bounds read.
    Trapped,
    /// Exceeded a limit.
    Limit(Limit),
    /// Stopped by the caller.
    Stopped,
}

/// The limit from [`Resources`] that was exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Limit {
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
    Machine(#[from] io::Error),
}
