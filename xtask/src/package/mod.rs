//! `cargo xtask package`: builds the Debian package, the archives and the container image from `packaging/`, and the
//! Python wheel.

pub(crate) mod cgroups;
pub(crate) mod check;
mod components;
mod debian;
pub(crate) mod debian_install_tests;
mod debian_root;
mod image;
mod installed_files;
mod kubernetes_check;

use crate::{Outcome, cargo, has, local_cluster::succeed, python_client, root, step, target};
use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::Command,
};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Builds everything into `target/package`.
pub(crate) fn all(arguments: &[String]) -> Outcome {
    let (program, out) = (program(arguments)?, fresh_folder(&target().join("package"))?);
    let name = format!("microtome-{VERSION}-{}-linux", env::consts::ARCH);
    let work = fresh_folder(&out.join("work"))?;
    let prefix = work.join(&name);
    installed_files::build(&program, &prefix)?;
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--sort=name", "-czf"]).arg(out.join(format!("{name}.tar.gz")));
    step("archive", tar.arg("-C").arg(&work).arg(&name))?;
    source_archive(&out)?;
    python_client::package(&out)?;
    if has("dpkg-deb") {
        debian::build(&prefix, &work, &out, 1, "xz")?;
    } else {
        eprintln!("\n== Debian package: skipped; it needs dpkg-deb");
    }
    if has("podman") {
        image::build(&prefix, &work, &out.join(format!("{name}-image.tar")))?;
    } else {
        eprintln!("\n== container image: skipped; it needs podman");
    }
    let glibc = installed_files::glibc_needed(&prefix.join("bin/microtome"))?;
    fs::remove_dir_all(&work).map_err(failed(&work))?;
    let sums = shell("sha256sum microtome* > SHA256SUMS && du -h microtome*", &out)?;
    eprintln!("\n== in {}, for glibc {glibc} and newer:\n{sums}", out.display());
    Ok(())
}

/// Returns the program of `--program FILE`, or builds one.
pub(crate) fn program(arguments: &[String]) -> Result<PathBuf, String> {
    match arguments {
        [flag, file] if flag == "--program" => fs::canonicalize(file).map_err(failed(Path::new(file))),
        [] if !has("npm") => Err("npm is missing: install Node.js, or the program has no web page".to_owned()),
        [] => step("release build", cargo().args(["build", "--release", "--locked"]))
            .map(|()| target().join("release/microtome")),
        _ => Err("the only option is --program FILE, for a program that is already built".to_owned()),
    }
}

fn source_archive(out: &Path) -> Outcome {
    if !root().join(".git").exists() {
        eprintln!("\n== source archive: skipped; it needs a git checkout");
        return Ok(());
    }
    let mut git = Command::new("git");
    git.args(["archive", &format!("--prefix=microtome-{VERSION}/"), "HEAD", "--output"]).current_dir(root());
    step("source archive of the last commit", git.arg(out.join(format!("microtome-{VERSION}-source.tar.gz"))))
}

fn packaging(path: &str) -> PathBuf {
    root().join("packaging").join(path)
}

/// Creates an empty folder, deleting what is there.
fn fresh_folder(folder: &Path) -> Result<PathBuf, String> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(failed(folder))?;
    }
    fs::create_dir_all(folder).map_err(failed(folder))?;
    Ok(folder.to_owned())
}

/// Copies a file, creating the folders above it.
fn install(from: &Path, to: &Path) -> Outcome {
    create_parent(to)?;
    fs::copy(from, to).map(drop).map_err(failed(from))
}

/// Writes a file, creating the folders above it.
fn write(path: &Path, text: &str) -> Outcome {
    create_parent(path)?;
    fs::write(path, text).map_err(failed(path))
}

fn create_parent(path: &Path) -> Outcome {
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed(path))
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(failed(path))
}

fn shell(script: &str, folder: &Path) -> Result<String, String> {
    succeed(Command::new("sh").args(["-ec", script]).current_dir(folder), script)
}

pub(crate) fn failed(path: &Path) -> impl FnOnce(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
