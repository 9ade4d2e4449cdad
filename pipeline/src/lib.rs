//! Unpacks pipeline packages and runs their programs in a sandbox.
//!
//! This crate validates packages ([`unpack`]), limits what a program can do ([`Sandbox`]) and holds the template for
//! `microtome pipeline new` ([`new_package`]). It must not know about materials, coordinators or requests: callers pass
//! in files, folders and a socket.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod log;
mod mask;
mod package;
mod proxy;
mod sandbox;
mod skeleton;
mod tree;

pub use log::{Log, LogChunk};
pub use microtome_wasm::{Pixels, PixelsError, Region};
pub use package::{Package, PackageError, UnpackLimits, pack, unpack};
pub use proxy::{AllowedHosts, Proxy};
pub use sandbox::{
    ExceededLimit, Mount, ProgramControl, ProgramExit, Sandbox, SandboxError, SandboxSettings, SandboxTask,
    confine::{CONFINE, confine},
    names::{mount_names, mount_paths},
    relay::{API_PORT, PROXY_PORT},
};
pub use skeleton::new_package;
pub use tree::{WrittenFile, list_written_files, remove_tree};
