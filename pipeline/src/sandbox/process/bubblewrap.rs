//! The command lines of bubblewrap.

use super::visible_host_files::LAUNCHER;
use crate::sandbox::{
    launcher_protocol::{CONFINE, FORK_SERVER, FileSource, HOSTNAME, HostAccess, NOBODY, SandboxFile},
    layout::SandboxLayout,
};
use std::{fs, io, path::Path};
use tokio::process::Command;

/// Returns the command that creates a sandbox with `files`, and runs the launcher as its first process.
pub(super) fn sandbox(bwrap: &Path, files: &[SandboxFile], layout: &SandboxLayout) -> io::Result<Command> {
    let (mut command, nobody) = (Command::new(bwrap), NOBODY.to_string());
    command.args(["--unshare-all", "--unshare-user", "--uid", &nobody, "--gid", &nobody, "--hostname", HOSTNAME]);
    command.args(["--new-session", "--as-pid-1", "--cap-drop", "ALL"]);
    for (index, SandboxFile { at, source }) in files.iter().enumerate() {
        match source {
            FileSource::Host(path, HostAccess::Read) => {
                command.arg("--ro-bind").arg(fs::canonicalize(path).unwrap_or_else(|_| path.into()))
            }
            FileSource::Host(path, HostAccess::Write) => command.arg("--bind").arg(path),
            FileSource::Host(path, HostAccess::Device) => command.arg("--dev-bind").arg(path),
            FileSource::Symlink(target) => command.arg("--symlink").arg(target),
            FileSource::Text(text) => {
                command.arg("--ro-bind").arg(layout.write_private_file(&index.to_string(), text)?)
            }
            FileSource::Folder => command.arg("--dir"),
            FileSource::Dev => command.arg("--dev"),
            FileSource::Proc => command.arg("--proc"),
        }
        .arg(at);
    }
    // If the node runs as root, the kernel treats the program as root too and would let it write to /proc/sys.
    command.args([
        "--ro-bind",
        "/proc/sys",
        "/proc/sys",
        "--remount-ro",
        "/dev",
        "--remount-ro",
        "/",
        LAUNCHER,
        CONFINE,
    ]);
    Ok(command)
}

/// Returns the command that runs a fork server. Its binary is on a read-only mount, because `/proc/self/exe` of a
/// launcher leads to it.
pub(super) fn fork_server(bwrap: &Path, launcher: &Path) -> Command {
    let mut command = Command::new(bwrap);
    command.args(["--dev-bind", "/", "/", "--ro-bind"]).args([launcher; 3]).args([CONFINE, FORK_SERVER]);
    command
}
