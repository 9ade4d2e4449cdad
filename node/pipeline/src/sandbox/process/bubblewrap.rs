//! The command line of bubblewrap.

use super::visible_host_files::{CONFIGURATION, SYSTEM};
use crate::sandbox::{launcher_protocol::CONFINE, layout::SandboxLayout};
use std::{
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
};
use tokio::process::Command;

/// Path of the launcher in the sandbox.
const LAUNCHER: &str = "/run/microtome/launcher";
/// User and group id in the sandbox.
const NOBODY: &str = "65534";
const HOSTNAME: &str = "pipeline";

/// Returns the command that creates a sandbox, and runs the launcher as its first process.
pub(super) fn sandbox(bwrap: &Path, launcher: &Path, read: &[PathBuf], layout: &SandboxLayout) -> io::Result<Command> {
    let mut command = Command::new(bwrap);
    command.args(["--unshare-all", "--unshare-user", "--uid", NOBODY, "--gid", NOBODY, "--hostname", HOSTNAME]);
    command.args(["--new-session", "--as-pid-1", "--cap-drop", "ALL"]);
    add_system(&mut command, layout)?;
    for folder in read.iter().filter(|folder| exists(folder)) {
        add_read_only(&mut command, folder, folder);
    }
    for bind in &layout.read {
        add_read_only(&mut command, &bind.host, &bind.guest);
    }
    for bind in &layout.write {
        command.arg("--bind").arg(&bind.host).arg(&bind.guest);
    }
    for bind in &layout.nested {
        add_read_only(&mut command, &bind.host, &bind.guest);
    }
    command.arg("--dir").arg(&layout.paths.databases);
    add_read_only(&mut command, launcher, LAUNCHER);
    // Last, because its links to open files could lead a mount point out of the root.
    command.args(["--proc", "/proc"]);
    // If the node runs as root, the kernel treats the program as root too and would let it write to /proc/sys.
    command.args(["--ro-bind", "/proc/sys", "/proc/sys"]);
    command.args(["--remount-ro", "/dev", "--remount-ro", "/", LAUNCHER, CONFINE]);
    Ok(command)
}

/// Adds the system's programs, devices and configuration.
fn add_system(command: &mut Command, layout: &SandboxLayout) -> io::Result<()> {
    for folder in SYSTEM.iter().map(Path::new) {
        if let Ok(target) = fs::read_link(folder) {
            command.arg("--symlink").arg(target).arg(folder);
        } else if exists(folder) {
            add_read_only(command, folder, folder);
        }
    }
    command.args(["--dev", "/dev"]);
    for (device, guest) in &layout.gpus.devices {
        command.arg("--dev-bind").arg(device).arg(guest);
    }
    if !layout.gpus.devices.is_empty() {
        // Drivers look for their cards there.
        command.args(["--ro-bind", "/sys", "/sys"]);
    }
    for (file, guest) in &layout.gpus.files {
        if !SYSTEM.iter().any(|folder| Path::new(guest).starts_with(folder)) && exists(file) {
            add_read_only(command, file, guest);
        }
    }
    for path in CONFIGURATION.iter().map(Path::new).filter(|path| path.exists()) {
        add_read_only(command, path, path);
    }
    for (name, text) in [
        ("hosts", format!("127.0.0.1 localhost {HOSTNAME}\n")),
        ("passwd", format!("nobody:x:{NOBODY}:{NOBODY}:nobody:/tmp:/bin/sh\n")),
        ("group", format!("nogroup:x:{NOBODY}:\n")),
    ] {
        add_read_only(command, &layout.write_private_file(name, &text)?, format!("/etc/{name}"));
    }
    Ok(())
}

fn add_read_only(command: &mut Command, host: &Path, guest: impl AsRef<OsStr>) {
    command.arg("--ro-bind").arg(fs::canonicalize(host).unwrap_or_else(|_| host.into())).arg(guest);
}

/// Other errors are reported when the path is mounted.
fn exists(path: &Path) -> bool {
    path.try_exists().unwrap_or(true)
}
