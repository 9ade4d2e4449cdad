//! `cargo xtask debian`: runs the tests in `tests/cluster/installed` on machines that boot a fresh Debian with systemd
//! and install the package. Needs root, debootstrap and systemd-nspawn.

use super::{debian, debian_root, fresh_folder, installed_files, program};
use crate::{Outcome, has, scenarios, step};
use std::process::Command;

pub(crate) fn check(arguments: &[String]) -> Outcome {
    if !has("debootstrap") || !has("systemd-nspawn") {
        return Err("install debootstrap, systemd-container and iproute2, and run this as root".to_owned());
    }
    let folder = debian_root::prepare()?;
    let (work, packages) = (fresh_folder(&folder.join("work"))?, fresh_folder(&folder.join("packages"))?);
    let prefix = work.join("microtome");
    installed_files::build(&program(arguments)?, &prefix)?;
    // The second one is for upgrades.
    debian::build(&prefix, &work, &packages, 1, "xz")?;
    debian::build(&prefix, &work, &packages, 2, "gzip")?;
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "-czf"]).arg(packages.join("microtome-test-linux.tar.gz"));
    step("archive", tar.arg("-C").arg(&work).arg("microtome"))?;
    let mut tests = scenarios();
    tests.args(["cluster::installed", "--", "--include-ignored", "--nocapture", "--test-threads=1"]);
    step("installation and events", tests.env("MICROTOME_TEST_DEBIAN", folder))
}
