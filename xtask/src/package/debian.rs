//! The Debian package.

use super::{VERSION, components, fresh_folder, install, installed_files, packaging, read, shell, write};
use crate::{local_cluster::succeed, root, step};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// Packs the files of `prefix` and returns the package's path in `out`. `compression` is a value of `dpkg-deb -Z`.
pub(super) fn build(
    prefix: &Path,
    work: &Path,
    out: &Path,
    revision: u32,
    compression: &str,
) -> Result<PathBuf, String> {
    let folder = fresh_folder(&work.join("debian"))?;
    succeed(Command::new("cp").arg("-al").arg(prefix).arg(folder.join("usr")), "linking the files")?;
    let copyright = format!(
        "Microtome is licensed under the Apache License 2.0 (/usr/share/common-licenses/Apache-2.0)\n\
         or the following license, at your option.\nThe licenses of its components are in {}.\n\n{}",
        components::LICENCES,
        read(&root().join("LICENSE-MIT"))?
    );
    write(&folder.join("usr/share/doc/microtome/copyright"), &copyright)?;
    // Debian's zsh looks elsewhere.
    shell("mv usr/share/zsh/site-functions usr/share/zsh/vendor-completions; rm usr/share/doc/*/LICENSE-*", &folder)?;

    let architecture = shell("dpkg --print-architecture", &folder)?.trim().to_owned();
    let version = format!("{VERSION}-{revision}");
    let control = read(&packaging("debian/control"))?
        .replace("@VERSION@", &version)
        .replace("@ARCHITECTURE@", &architecture)
        .replace("@SIZE@", shell("du -sk usr | cut -f1", &folder)?.trim())
        .replace("@GLIBC@", &installed_files::glibc_needed(&prefix.join("bin/microtome"))?);
    write(&folder.join("DEBIAN/control"), &control)?;
    let maintainer = control.lines().find_map(|line| line.strip_prefix("Maintainer: ")).unwrap_or_default();
    let date = shell("date -R", &folder)?;
    let changelog =
        format!("microtome ({version}) stable; urgency=medium\n\n  * Version {VERSION}.\n\n -- {maintainer}  {date}");
    write(&folder.join("usr/share/doc/microtome/changelog.Debian"), &changelog)?;
    shell("gzip -9n usr/share/doc/microtome/changelog.Debian", &folder)?;
    for script in ["postinst", "prerm", "postrm"] {
        install(&packaging("debian").join(script), &folder.join("DEBIAN").join(script))?;
    }
    shell("find usr -type f -exec md5sum {} + | sort -k2 > DEBIAN/md5sums; chmod -R u=rwX,go=rX .", &folder)?;

    let package = out.join(format!("microtome_{version}_{architecture}.deb"));
    let mut pack = Command::new("dpkg-deb");
    pack.args(["--root-owner-group", &format!("-Z{compression}"), "--build"]).arg(&folder).arg(&package);
    step("Debian package", &mut pack).map(|()| package)
}
