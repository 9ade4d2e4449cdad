//! Runs the programs of packages in isolation and within resource limits.
//!
//! There are three backends:
//! - [`process`] runs a program in namespaces. Inside, this binary runs again as the launcher ([`confine`]),
//!   because rlimits, Landlock and seccomp have to be applied from within.
//! - [`container`] runs the package's image with podman.
//! - [`wasm`] runs a WebAssembly module inside the node and interrupts it with epochs.
//!
//! Limits apply to all processes of a program together, so one [`watchdog`] measures, pauses and terminates them. No
//! process outlives the program.
//!
//! The only network interface is a loopback. [`port_forwarding`] forwards two of its ports: one to the node's socket for pixels
//! and progress, and one to the HTTP proxy for the hosts that the operator has granted.

pub(crate) mod confine;
mod container;
mod exit;
pub(crate) mod gpus;
pub(crate) mod launcher_protocol;
mod layout;
mod log_capture;
pub(crate) mod port_forwarding;
pub(crate) mod process;
mod process_tree;
pub(crate) mod safe_file_names;
pub(crate) mod slurm;
mod spawn;
mod stream_passing;
mod wasm;
mod watchdog;

pub use exit::{ExceededLimit, ProgramExit};
pub use microtome_wasm::ProgramControl;

use crate::{Log, Package};
use container::Podman;
use gpus::GpuAccess;
use log_capture::LogGuard;
use microtome_proto::pipeline::{Kind, Resources};
use microtome_wasm::{Engine, Pixels};
use process::Launcher;
use slurm::SlurmJob;
use std::{
    env,
    ffi::OsStr,
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Runs of every kind of package wait for the probe. The limit leaves room for a loaded or emulated machine.
const PODMAN_PROBE_TIMEOUT: Duration = Duration::from_secs(300);

/// The operator's sandbox settings.
#[derive(Debug, Clone)]
pub struct SandboxSettings {
    /// A binary with the hidden command [`CONFINE`](launcher_protocol::CONFINE), normally the current one.
    pub launcher: PathBuf,
    /// Folder for persistent data such as container images. Only one process may use it at a time.
    pub folder: PathBuf,
    /// Host folders that programs may read in addition to `/usr`, such as `/opt/conda`.
    pub read: Vec<PathBuf>,
    /// Whether to run programs even if namespaces are unavailable. They then see the host's processes, and only
    /// Landlock and file permissions protect its files.
    pub unconfined: bool,
    /// bubblewrap, by name or path.
    pub bwrap: PathBuf,
    /// podman, by name or path.
    pub podman: PathBuf,
}

impl SandboxSettings {
    /// Returns the default settings.
    pub fn new(launcher: PathBuf, folder: PathBuf) -> Self {
        Self {
            launcher,
            folder,
            read: Vec::new(),
            unconfined: false,
            bwrap: PathBuf::from("bwrap"),
            podman: PathBuf::from("podman"),
        }
    }
}

/// The backends available on this machine, detected once.
#[derive(Debug)]
pub struct Sandbox {
    process: Result<Launcher, String>,
    container: Result<Podman, String>,
    wasm: Result<Engine, String>,
    warnings: Vec<String>,
}

/// A program to run. It starts in `/pipeline`, where its package is mounted. It may write to `/tmp` and to the output
/// and log folders of its manifest (by default `/outputs` and `/logs`).
#[derive(Debug)]
pub struct SandboxTask<'a> {
    /// The program's package.
    pub package: &'a Package,
    /// The program and its arguments: the manifest's `command` or `merge`.
    pub command: &'a [String],
    /// Mounted read-only at `/inputs/NAME`.
    pub inputs: Vec<Mount>,
    /// Files or folders mounted read-only at `/databases/NAME`. The name may be a path, such as `genes/index`.
    pub databases: Vec<Mount>,
    /// The manifest's `environment`: a folder to mount at `/environment`, or a container's OCI archive.
    pub layer: Option<&'a Path>,
    /// Further files and folders.
    pub extra_mounts: Vec<ExtraMount>,
    /// The GPUs that it may use.
    pub gpus: GpuAccess,
    /// The Slurm job to run in.
    pub slurm_job: Option<&'a SlurmJob>,
    /// Private working folder. `outputs`, `tmp` and `logs` are created in it and remain after the run. Delete it with
    /// [`remove_tree`](crate::remove_tree).
    pub work: &'a Path,
    /// Contents of `/inputs/run.json`.
    pub run_json: Vec<u8>,
    /// Contents of `/inputs/config.json`, for Pirus packages. An input of that name takes precedence.
    pub config_json: Option<Vec<u8>>,
    /// Additional environment variables.
    pub environment: Vec<(String, String)>,
    /// A Unix socket, mounted at `/run/microtome/api.sock`. If [`Sandbox::has_loopback`], it is also reachable on port
    /// [`API_PORT`](crate::API_PORT).
    pub socket: Option<PathBuf>,
    /// The socket of an HTTP proxy, reachable on the loopback port [`PROXY_PORT`](crate::PROXY_PORT).
    pub proxy: Option<PathBuf>,
    /// Source of input pixels for WebAssembly modules. Other programs use the socket.
    pub pixels: Arc<dyn Pixels>,
    /// Resource limits.
    pub resources: Resources,
    /// Standard output. Closed when the program exits.
    pub stdout: Log,
    /// Standard error, including messages from the sandbox.
    pub stderr: Log,
}

/// A file or folder that a program reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// Path on the host.
    pub from: PathBuf,
    /// The user-visible name. [`mount_names`](crate::mount_names) derives the file names in the sandbox from the names
    /// of all inputs, in order.
    pub name: String,
}

/// A file or folder at a path of the caller's choice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtraMount {
    /// Path on the host.
    pub from: PathBuf,
    /// Absolute path in the sandbox. A read-only one may be inside a writable folder.
    pub at: String,
    /// Whether it is a folder that the program may write to. It counts towards the disk limit.
    pub is_writable: bool,
}

/// A program could not be run, or its outcome is unknown.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// This machine cannot run this kind of program. The message gives the cause and the fix.
    #[error("{0}")]
    Unsupported(String),
    /// The package or task is invalid. The message is for its author.
    #[error("the program cannot be started: {0}")]
    Program(String),
    /// A local I/O error.
    #[error("the sandbox failed: {0}")]
    Io(#[from] io::Error),
}

impl Sandbox {
    /// Probes the backends and kills programs left over from a crashed node. Takes about a second if podman is
    /// installed.
    pub async fn probe(settings: &SandboxSettings) -> Self {
        let (process, container) =
            tokio::join!(Launcher::probe(settings), timeout(PODMAN_PROBE_TIMEOUT, Box::pin(Podman::probe(settings))));
        let container = container.unwrap_or_else(|_| {
            Err(format!(
                "podman did not run a test container within {} seconds: check 'podman info' as the node's user",
                PODMAN_PROBE_TIMEOUT.as_secs()
            ))
        });
        let (process, warnings) = match process {
            Ok((launcher, warnings)) => (Ok(launcher), warnings),
            Err(reason) => (Err(reason), Vec::new()),
        };
        Self { process, container, wasm: Engine::new(), warnings }
    }

    /// Returns the kinds whose software is installed, without the cost of probing it.
    pub fn installed_kinds(settings: &SandboxSettings) -> Vec<Kind> {
        let kinds = [
            (Kind::Process, settings.unconfined || find_executable(&settings.bwrap).is_some()),
            (Kind::Container, find_executable(&settings.podman).is_some()),
            (Kind::Wasm, cfg!(feature = "wasm")),
        ];
        kinds.into_iter().filter_map(|(kind, is_installed)| is_installed.then_some(kind)).collect()
    }

    /// Checks that packages of this kind can run.
    ///
    /// # Errors
    /// Returns the cause and the fix.
    pub fn check_support(&self, kind: Kind) -> Result<(), String> {
        match kind {
            Kind::Process => self.process.as_ref().map(drop).map_err(String::clone),
            Kind::Container => self.container.as_ref().map(drop).map_err(String::clone),
            Kind::Wasm => self.wasm.as_ref().map(drop).map_err(String::clone),
        }
    }

    /// Whether programs of this kind get a private loopback interface, with ports forwarded to the task's sockets.
    pub fn has_loopback(&self, kind: Kind) -> bool {
        match kind {
            Kind::Process => self.process.as_ref().is_ok_and(Launcher::has_namespaces),
            Kind::Container => self.container.as_ref().is_ok_and(Podman::has_relay),
            Kind::Wasm => false,
        }
    }

    /// Returns warnings for the operator about restrictions that this machine cannot enforce.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Runs a program. None of its processes is left when the future completes or is dropped.
    ///
    /// # Errors
    /// Fails if the program cannot be started, or on an I/O error.
    pub async fn execute(&self, task: SandboxTask<'_>, control: &ProgramControl) -> Result<ProgramExit, SandboxError> {
        let logs = LogGuard::new(&task);
        let unsupported = |reason: &String| SandboxError::Unsupported(reason.clone());
        // Boxed because these futures are large and would inflate every enclosing future.
        let ended = match task.package.manifest.kind {
            Kind::Process => Box::pin(self.process.as_ref().map_err(unsupported)?.execute(&task, control)).await,
            Kind::Container => Box::pin(self.container.as_ref().map_err(unsupported)?.execute(&task, control)).await,
            Kind::Wasm => Box::pin(wasm::execute(self.wasm.as_ref().map_err(unsupported)?, &task, control)).await,
        };
        logs.append_files(task.work.join("logs")).await;
        ended
    }

    /// Deletes the container image of an OCI archive that is being removed.
    ///
    /// # Errors
    /// Fails if the image cannot be deleted.
    pub async fn remove_image(&self, archive: &Path) -> io::Result<()> {
        match &self.container {
            Ok(podman) => podman.remove_image(archive).await,
            Err(_) => Ok(()),
        }
    }
}

/// Locates an executable by path, or by name in `PATH`.
fn find_executable(program: &Path) -> Option<PathBuf> {
    find_executable_in(program, &env::var_os("PATH").unwrap_or_else(|| "/usr/bin".into()))
}

fn find_executable_in(program: &Path, search_path: &OsStr) -> Option<PathBuf> {
    let is_program =
        |path: &PathBuf| fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    if program.components().count() > 1 {
        return Some(program.to_owned()).filter(is_program);
    }
    env::split_paths(search_path).map(|folder| folder.join(program)).find(is_program)
}
