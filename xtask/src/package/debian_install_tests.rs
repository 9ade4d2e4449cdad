//! `cargo xtask debian`: runs the tests in `tests/cluster/installed` on machines that boot a fresh Debian with systemd
//! and install the package. Needs root, debootstrap and systemd-nspawn.

use super::{debian, fresh_folder, installed_files, program, write};
use crate::{Outcome, has, step, target, tests};
use std::process::Command;

const SUITE: &str = "bookworm";
/// The packages of a minimal server, and those that ours recommends. The machines cannot reach a mirror.
const PACKAGES: &str = "systemd,systemd-sysv,dbus,sudo,curl,openssl,ca-certificates,bubblewrap";
/// Runs in the new root's folder. debootstrap cannot resolve podman's dependencies.
const ADD_PODMAN: &str = "cp /etc/hosts etc/; mount -t proc proc proc; chroot . apt-get update; \
                          DEBIAN_FRONTEND=noninteractive chroot . apt-get install --yes --no-install-recommends podman crun uidmap";

pub(crate) fn check(arguments: &[String]) -> Outcome {
    if !has("debootstrap") || !has("systemd-nspawn") {
        return Err("install debootstrap, systemd-container and iproute2, and run this as root".to_owned());
    }
    let folder = target().join("debian");
    let (root, finished) = (folder.join("root"), folder.join(format!("{SUITE},{PACKAGES}")));
    if !finished.exists() {
        let mut create = Command::new("debootstrap");
        create.args(["--variant=minbase", &format!("--include={PACKAGES}"), SUITE]).arg(fresh_folder(&root)?);
        step("Debian root", &mut create)?;
        step("podman", Command::new("unshare").args(["--mount", "sh", "-ec", ADD_PODMAN]).current_dir(&root))?;
        write(&finished, "")?;
    }
    let (work, packages) = (fresh_folder(&folder.join("work"))?, fresh_folder(&folder.join("packages"))?);
    let prefix = work.join("microtome");
    installed_files::build(&program(arguments)?, &prefix)?;
    // The second one is for upgrades.
    debian::build(&prefix, &work, &packages, 1, "xz")?;
    debian::build(&prefix, &work, &packages, 2, "gzip")?;
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "-czf"]).arg(packages.join("microtome-test-linux.tar.gz"));
    step("archive", tar.arg("-C").arg(&work).arg("microtome"))?;
    let mut tests = tests();
    tests.args(["--test", "it"]);
    tests.args(["cluster::installed", "--", "--include-ignored", "--nocapture", "--test-threads=1"]);
    step("installation and events", tests.env("MICROTOME_TEST_DEBIAN", folder))
}
