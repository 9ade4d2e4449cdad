//! The container image. It has no base image, so building it needs no registry.

use super::{VERSION, components, fresh_folder, install, packaging, shell, write};
use crate::{Outcome, local_cluster::succeed, step};
use std::{path::Path, process::Command};

const CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";
/// Licences of the libraries and certificates, on Debian and Ubuntu.
const NOTICES: [&str; 3] = ["libc6", "libgcc-s1", "ca-certificates"];

/// Builds `localhost/microtome` and saves it as an archive for `podman load` and `docker load`.
pub(super) fn build(prefix: &Path, work: &Path, archive: &Path) -> Outcome {
    let context = fresh_folder(&work.join("image"))?;
    let (files, program) = (context.join("root"), prefix.join("bin/microtome"));
    install(&program, &files.join("usr/bin/microtome"))?;
    let libraries = succeed(Command::new("ldd").arg(&program), "listing the program's libraries")?;
    let notices = NOTICES.map(|package| format!("/usr/share/doc/{package}/copyright"));
    let notices = notices.iter().map(String::as_str).filter(|path| Path::new(path).exists());
    let libraries = libraries.split_whitespace().filter(|word| word.starts_with('/'));
    for path in libraries.chain([CERTIFICATES]).chain(notices) {
        install(Path::new(path), &files.join(&path[1..]))?;
    }
    for name in ["LICENSE-APACHE", "LICENSE-MIT", "SECURITY.md", components::LIST, components::LICENCES] {
        let path = Path::new("share/doc/microtome").join(name);
        install(&prefix.join(&path), &files.join("usr").join(path))?;
    }
    write(&files.join("etc/passwd"), "microtome:x:10001:10001::/var/lib/microtome:/usr/sbin/nologin\n")?;
    write(&files.join("etc/group"), "microtome:x:10001:\n")?;
    write(&files.join("etc/nsswitch.conf"), "hosts: files dns\n")?;
    shell("mkdir -p data/coordinator data/node root/tmp; chmod -R u=rwX,go=rX .; chmod 1777 root/tmp", &context)?;

    let tags = [VERSION, "latest"].map(|tag| format!("localhost/microtome:{tag}"));
    let mut build = Command::new("podman");
    build.args(["build", "--quiet", "--layers=false", "--tag", &tags[0], "--tag", &tags[1]]);
    build.arg(format!("--label=org.opencontainers.image.version={VERSION}"));
    step("container image", build.arg("--file").arg(packaging("container/Containerfile")).arg(&context))?;
    step("saving the image", Command::new("podman").args(["save", "--quiet", "--output"]).arg(archive).args(tags))
}
