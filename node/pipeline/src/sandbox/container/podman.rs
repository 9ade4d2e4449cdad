//! Finds podman options that work on this machine, and runs podman commands.

use super::super::{
    SandboxSettings,
    confine::profile,
    find_executable,
    port_forwarding::{LAUNCHER, LIBRARIES, LOADER},
};
use microtome_proto::pipeline::Resources;
use rustix::process::getuid;
use std::{
    env,
    ffi::OsString,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};
use tokio::{process::Command, sync::Mutex, time::timeout};

/// Options to try, in order. crun rejects some cgroup setups that runc accepts, and some systems need cgroups managed
/// without systemd.
const OPTION_SETS: &[&[&str]] =
    &[&[], &["--cgroup-manager=cgroupfs"], &["--runtime=runc"], &["--runtime=runc", "--cgroup-manager=cgroupfs"]];
/// Locations of podman's default seccomp profile.
const PROFILES: &[&str] = &["/etc/containers/seccomp.json", "/usr/share/containers/seccomp.json"];
/// Timeout for listing the launcher's shared libraries.
const LOADER_TIMEOUT: Duration = Duration::from_secs(10);
/// Host folders mounted into the probe container.
const SYSTEM: &[&str] = &["/usr", "/lib", "/lib64"];

/// Runs podman with a private image store. Clones share the store.
#[derive(Debug, Clone)]
pub(in crate::sandbox) struct Podman {
    program: PathBuf,
    /// Options placed before each command.
    global_args: Vec<OsString>,
    /// Whether containers can have control groups with limits.
    pub(super) has_cgroups: bool,
    /// The seccomp profile. `None` selects the built-in one, if no default profile was readable.
    pub(super) profile: Option<PathBuf>,
    /// Layer folders of the overlay and vfs storage drivers.
    pub(super) layers: [PathBuf; 2],
    /// One image is loaded at a time.
    pub(super) loading: Arc<Mutex<()>>,
    /// Host and container paths of this binary and its libraries, for the loopback relay.
    relay: Vec<(PathBuf, String)>,
}

impl Podman {
    /// Probes podman and removes containers left over from a crashed node.
    ///
    /// # Errors
    /// Returns the cause and the fix if podman is unusable.
    pub(in crate::sandbox) async fn probe(settings: &SandboxSettings) -> Result<Self, String> {
        let program =
            find_executable(&settings.podman).ok_or("containers need podman: install the package 'podman'")?;
        let folder = settings.folder.join("containers");
        let prepared = prepare(&folder).map_err(|error| format!("cannot prepare the container store: {error}"));
        let (run_root, profile) = prepared?;
        let relay = relay(&settings.launcher).await;
        let store = folder.join("store");
        let stores = ["--root".into(), store.clone().into_os_string(), "--runroot".into(), run_root.into_os_string()];
        let mut last_error = String::new();
        for has_cgroups in [true, false] {
            for options in OPTION_SETS {
                let podman = Self {
                    program: program.clone(),
                    global_args: stores.iter().cloned().chain(options.iter().map(OsString::from)).collect(),
                    has_cgroups,
                    profile: profile.clone(),
                    layers: ["overlay", "vfs/dir"].map(|folder| store.join(folder)),
                    loading: Arc::default(),
                    relay: relay.clone(),
                };
                match podman.run_probe(&folder).await {
                    Ok(()) => return Ok(podman),
                    // A missing alternative runtime does not explain why the default one has failed.
                    Err(reason) if reason.contains("\"runc\" not found") && !last_error.is_empty() => {}
                    Err(reason) => last_error = reason,
                }
            }
        }
        Err(format!("{} cannot run containers on this machine: {last_error}", program.display()))
    }

    async fn run_probe(&self, folder: &Path) -> Result<(), String> {
        let mut cleanup = self.command();
        cleanup.args(["rm", "--all", "--force", "--time", "0"]);
        output_of(cleanup).await.map_err(|error| error.to_string())??;
        let mut run = self.command();
        run.args(["run", "--rm"]).args(self.limit_args(&Resources::default()));
        let system = SYSTEM.iter().filter(|folder| Path::new(folder).is_dir());
        run.args(system.map(|folder| format!("--mount=type=bind,src={folder},dst={folder},ro")));
        run.arg("--rootfs").arg(folder.join("empty")).arg("/usr/bin/true");
        let output = run.output().await.map_err(|error| error.to_string())?;
        let text = last_line(&output.stderr);
        // If podman cannot create cgroups, it prints a warning, ignores the limits and still succeeds.
        if output.status.success() && (text.is_empty() || !self.has_cgroups) { Ok(()) } else { Err(text) }
    }

    /// Whether containers get forwarded loopback ports.
    pub(in crate::sandbox) fn has_relay(&self) -> bool {
        !self.relay.is_empty()
    }

    /// Whether the launcher is dynamically linked.
    pub(super) fn has_loader(&self) -> bool {
        self.relay.iter().any(|(_, guest)| guest == LOADER)
    }

    /// Returns the `--mount` options for the relay.
    pub(super) fn relay_mounts(&self) -> impl Iterator<Item = String> {
        self.relay.iter().map(|(host, guest)| format!("--mount=type=bind,src={},dst={guest},ro", host.display()))
    }

    /// Returns a podman command without the `MICROTOME_*` variables, which may hold the cluster secret.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.global_args).kill_on_drop(true).stdin(Stdio::null());
        for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MICROTOME_")) {
            command.env_remove(name);
        }
        command
    }

    /// Runs podman and returns its output or its error message.
    pub(super) async fn invoke(&self, args: &[&str]) -> io::Result<Result<String, String>> {
        let mut command = self.command();
        command.args(args);
        output_of(command).await
    }

    /// Removes a container, and waits for it.
    pub(super) fn remove_now(&self, name: &str) {
        let mut remove = self.command();
        remove.args(["rm", "--force", "--ignore", "--time", "0", name]).stdout(Stdio::null()).stderr(Stdio::null());
        match remove.as_std_mut().status() {
            Ok(status) if status.success() => {}
            Ok(status) => tracing::warn!(name, %status, "a container cannot be removed"),
            Err(error) => tracing::warn!(name, %error, "a container cannot be removed"),
        }
    }
}

/// Returns the mounts for the launcher and its shared libraries, as listed by `LD_TRACE_LOADED_OBJECTS` (ld.so(8)). A
/// static binary lists none. The result is empty if podman cannot mount one of the paths.
async fn relay(launcher: &Path) -> Vec<(PathBuf, String)> {
    let mut command = Command::new(launcher);
    command.arg("--version").env("LD_TRACE_LOADED_OBJECTS", "1").stdin(Stdio::null()).kill_on_drop(true);
    let Ok(Ok(output)) = timeout(LOADER_TIMEOUT, command.output()).await else { return Vec::new() };
    let mut all = vec![(launcher.to_owned(), LAUNCHER.to_owned())];
    // "libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x…)", and the loader as "/lib64/ld-linux-x86-64.so.2 (0x…)".
    for line in String::from_utf8_lossy(&output.stdout).lines().filter(|line| line.contains(" (0x")) {
        let line = line.trim();
        let path = |text: &str| fs::canonicalize(text.split(" (0x").next().unwrap_or_default()).ok();
        match line.split_once(" => ") {
            Some((name, library)) => all.extend(path(library).map(|host| (host, format!("{LIBRARIES}/{name}")))),
            None if line.starts_with('/') => all.extend(path(line).map(|host| (host, LOADER.to_owned()))),
            None => {}
        }
    }
    let can_be_mounted =
        |(host, _): &(PathBuf, String)| host.to_str().is_some_and(|host| !host.contains([',', '"', '\n']));
    if all.iter().all(can_be_mounted) { all } else { Vec::new() }
}

async fn output_of(mut command: Command) -> io::Result<Result<String, String>> {
    let output = command.output().await?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    Ok(if output.status.success() { Ok(text) } else { Err(last_line(&output.stderr)) })
}

/// Returns the last line, which holds podman's error message.
fn last_line(text: &[u8]) -> String {
    String::from_utf8_lossy(text).trim().lines().last().unwrap_or_default().to_owned()
}

/// Creates podman's folders. Returns the run root, whose contents last until reboot, and the seccomp profile.
fn prepare(folder: &Path) -> io::Result<(PathBuf, Option<PathBuf>)> {
    // Root file system of the probe container. Podman creates mount points in it.
    fs::create_dir_all(folder.join("empty"))?;
    let folder = fs::canonicalize(folder)?;
    let base = PROFILES.iter().find_map(|path| fs::read(path).ok());
    let profile = base.and_then(|base| profile(serde_json::from_slice(&base).ok()?));
    let path = folder.join("seccomp.json");
    let profile = profile.map(|profile| fs::write(&path, profile.to_string()).map(|()| path)).transpose()?;

    // A store is permanently tied to both paths, so recreate it if either has changed.
    let (store, bound) = (folder.join("store"), folder.join("bound"));
    let before: Option<(PathBuf, PathBuf)> = fs::read(&bound).ok().and_then(|text| serde_json::from_slice(&text).ok());
    let run_root = match before {
        Some((mount, run_root)) if mount == folder && make_private(&run_root).is_ok() => run_root,
        _ => {
            crate::remove_tree(&store)?;
            let run_root = run_root_path(&folder)?;
            make_private(&run_root)?;
            fs::write(&bound, serde_json::to_vec(&(&folder, &run_root))?)?;
            run_root
        }
    };
    fs::create_dir_all(store)?;
    Ok((run_root, profile))
}

/// Returns a path for `--runroot`, which podman limits to 50 characters.
fn run_root_path(folder: &Path) -> io::Result<PathBuf> {
    let metadata = fs::metadata(folder)?;
    let name = format!("microtome-{:x}-{:x}", metadata.dev(), metadata.ino());
    Ok(match env::var_os("XDG_RUNTIME_DIR") {
        Some(runtime) => PathBuf::from(runtime).join(name),
        None if getuid().is_root() => Path::new("/run").join(name),
        None => env::temp_dir().join(name),
    })
}

/// Ensures that a folder exists and that only this user can write to it.
fn make_private(folder: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let metadata = fs::symlink_metadata(folder)?;
    if metadata.is_dir() && metadata.uid() == getuid().as_raw() && metadata.permissions().mode() & 0o022 == 0 {
        Ok(())
    } else {
        Err(io::Error::other(format!("{} is not a private folder of this user", folder.display())))
    }
}
