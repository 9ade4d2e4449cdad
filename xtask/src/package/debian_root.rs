//! The files of a fresh Debian server, on which tests install the package.

use super::{fresh_folder, write};
use crate::{Outcome, step, target};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

const SUITE: &str = "bookworm";
/// The packages of a minimal server, and those that ours recommends. The machines cannot reach a mirror.
const PACKAGES: &str = "systemd,systemd-sysv,dbus,sudo,curl,openssl,ca-certificates,bubblewrap";

/// Returns the folder that contains `root`, which is created once.
pub(super) fn prepare() -> Result<PathBuf, String> {
    let folder = target().join("debian");
    let (root, finished) = (folder.join("root"), folder.join(format!("{SUITE},{PACKAGES}")));
    if !finished.exists() {
        let mut create = Command::new("debootstrap");
        create.args(["--variant=minbase", &format!("--include={PACKAGES}"), SUITE]).arg(fresh_folder(&root)?);
        step("Debian root", &mut create)?;
        // debootstrap cannot resolve podman's dependencies.
        add_packages(&root, "podman crun uidmap")?;
        write(&finished, "")?;
    }
    Ok(folder)
}

pub(super) fn add_packages(root: &Path, packages: &str) -> Outcome {
    const INSTALL: &str = "cp /etc/hosts etc/; mount -t proc proc proc; chroot . apt-get update
        DEBIAN_FRONTEND=noninteractive chroot . apt-get install --yes --no-install-recommends $1; chroot . apt-get clean";
    step(packages, Command::new("unshare").args(["--mount", "sh", "-ec", INSTALL, "sh", packages]).current_dir(root))
}
