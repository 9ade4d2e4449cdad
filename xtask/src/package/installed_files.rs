//! The installed files, relative to a prefix: `/usr` for the Debian package, `/usr/local` for the archive.

use super::{components, create_parent, failed, install, packaging, shell, write};
use crate::{Outcome, local_cluster::succeed, root};
use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

pub(super) const SERVICES: [&str; 3] =
    ["microtome-coordinator.service", "microtome-node.service", "microtome-backup.service"];
pub(super) const TIMER: &str = "microtome-backup.timer";
/// Each shell and the path where it finds completions.
pub(super) const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/microtome"),
    ("zsh", "share/zsh/site-functions/_microtome"),
    ("fish", "share/fish/vendor_completions.d/microtome.fish"),
];

pub(super) fn build(program: &Path, prefix: &Path) -> Outcome {
    let installed = prefix.join("bin/microtome");
    create_parent(&installed)?;
    succeed(Command::new("strip").arg(program).arg("-o").arg(&installed), "strip")?;

    let units = prefix.join("lib/systemd/system");
    for unit in SERVICES.iter().chain([&TIMER]) {
        install(&packaging("systemd").join(unit), &units.join(unit))?;
    }
    for service in SERVICES {
        let drop_ins = units.join(format!("{service}.d"));
        install(&packaging("systemd/common.conf"), &drop_ins.join("10-common.conf"))?;
        // 'microtome cluster setup' writes the target.
        symlink("/etc/microtome/systemd.conf", drop_ins.join("20-setup.conf")).map_err(failed(&drop_ins))?;
    }
    install(&packaging("systemd/cgroups.conf"), &units.join("microtome-node.service.d/15-cgroups.conf"))?;
    symlink("/etc/microtome/systemd-node.conf", units.join("microtome-node.service.d/25-setup-node.conf"))
        .map_err(failed(&units))?;
    install(&packaging("apparmor/microtome"), &prefix.join("share/microtome/apparmor-profile"))?;
    install(&packaging("systemd/containers.conf"), &prefix.join("share/microtome/containers.conf"))?;
    for kind in ["sysusers", "tmpfiles"] {
        install(&packaging(&format!("systemd/{kind}.conf")), &prefix.join(format!("lib/{kind}.d/microtome.conf")))?;
    }

    for (name, path) in COMPLETIONS {
        write(&prefix.join(path), &succeed(Command::new(&installed).args(["completions", name]), "completions")?)?;
    }
    succeed(Command::new(&installed).arg("man").arg(prefix.join("share/man/man1")), "man pages")?;
    let documentation = prefix.join("share/doc/microtome");
    for file in ["README.md", "CHANGELOG.md", "SECURITY.md", "cluster.toml", "LICENSE-APACHE", "LICENSE-MIT"] {
        install(&root().join(file), &documentation.join(file))?;
    }
    components::write(&documentation)?;
    let mut copy = Command::new("cp");
    copy.arg("-R").args([root().join("docs"), packaging("container/compose.yaml"), packaging("kubernetes")]);
    succeed(copy.arg(documentation), "copying the documentation")?;
    // The modes must not depend on the builder's umask.
    shell("gzip -9n share/man/man1/*.1 && chmod -R u=rwX,go=rX .", prefix).map(drop)
}

/// Returns the newest version of glibc that the program's symbols require.
pub(super) fn glibc_needed(program: &Path) -> Result<String, String> {
    let program = fs::canonicalize(program).map_err(failed(program))?;
    let versions = succeed(Command::new("readelf").args(["--version-info", "--wide"]).arg(program), "readelf")?;
    newest_glibc(&versions).ok_or_else(|| "the program does not use glibc".to_owned())
}

/// Weak requirements do not count: the program runs without them.
fn newest_glibc(versions: &str) -> Option<String> {
    let minor = |line: &str| line.split_once("Name: GLIBC_2.")?.1.split([' ', '.']).next()?.parse::<u32>().ok();
    versions.lines().filter(|line| !line.contains("WEAK")).filter_map(minor).max().map(|minor| format!("2.{minor}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_required_glibc_is_found() {
        let versions = "Name: GLIBC_2.2.5  Flags: none\nName: GLIBC_2.34  Flags: none\nName: GLIBC_2.9  Flags: none\n\
                        Name: GLIBC_2.39  Flags: WEAK\nName: GCC_4.2.0  Flags: none";
        assert_eq!(newest_glibc(versions).as_deref(), Some("2.34"));
    }
}
