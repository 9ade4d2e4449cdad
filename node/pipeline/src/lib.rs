//! Unpacks pipeline packages and runs their programs in a sandbox.
//!
//! This crate validates packages ([`unpack`]), builds environments ([`build_layer`]), packs scripts ([`Script`]),
//! limits what a program can do ([`Sandbox`]) and holds the templates for
//! `microtome pipelines new` ([`new_package`]). It must not know about materials, coordinators or requests: callers pass
//! in files, folders and a socket.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod capped_log;
mod layer;
mod old_data;
mod package;
mod proxy;
mod sandbox;
mod script;
mod secret_redaction;
mod templates;
mod working_folders;

pub use capped_log::{Log, LogChunk};
pub use layer::{build_layer, source_hash};
pub use microtome_wasm::{Pixels, PixelsError, Region};
pub use package::{Package, PackageError, UnpackLimits, pack, unpack, unpack_layer};
pub use proxy::{AllowedHosts, Proxy};
pub use sandbox::{
    ExceededLimit, ExtraMount, Mount, ProgramControl, ProgramExit, Sandbox, SandboxError, SandboxSettings, SandboxTask,
    confine::confine,
    gpus::GpuAccess,
    launcher_protocol::CONFINE,
    port_forwarding::{API_PORT, PROXY_PORT},
    process::cgroup::{ProcessorQuota, own_memory_limit, own_processor_quota},
    safe_file_names::{mount_names, mount_paths},
    slurm::{SlurmJob, SlurmRequest},
};
pub use script::{Script, ScriptHome};
pub use templates::{Template, new_package};
pub use working_folders::{WrittenFile, list_written_files, remove_tree};
