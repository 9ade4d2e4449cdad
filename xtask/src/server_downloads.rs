//! Programs that the tests run, from Debian's packages and conda-forge.
//! Nothing is installed outside the target folder, and no service starts.

use crate::{step, target};
use std::{env, ffi::OsString, fs, path::PathBuf, process::Command};

/// Downloads a program into the servers folder.
type Fetch = fn(&str) -> Result<(), String>;

/// Name, subfolder and download function of each program.
const PROGRAMS: [(&str, &str, Fetch); 9] = [
    ("age", "usr/bin", from_debian),
    ("nginx", "usr/sbin", from_debian),
    ("caddy", "usr/bin", from_debian),
    ("prometheus", "usr/bin", from_debian),
    ("traefik", "traefik/bin", from_conda_forge),
    ("rclone", "rclone/bin", from_conda_forge),
    ("garage", "garage/bin", from_conda_forge),
    ("actionlint", "actionlint/bin", from_conda_forge),
    ("cargo-deny", "cargo-deny/bin", from_conda_forge),
];

fn is_available(program: &str) -> bool {
    env::split_paths(&path()).any(|folder| folder.join(program).is_file())
}

/// Says what [`fetch`] will do.
pub(crate) fn announce() {
    let missing: Vec<_> = PROGRAMS.into_iter().map(|(program, ..)| program).filter(|it| !is_available(it)).collect();
    if !missing.is_empty() {
        eprintln!("These programs will be downloaded to {}: {}", folder().display(), missing.join(" "));
    }
}

/// Downloads missing programs. Tests of unavailable ones are skipped.
pub(crate) fn fetch() {
    for (program, ..) in PROGRAMS {
        provide(program);
    }
}

/// Downloads one program if it is missing, and returns whether it is there.
pub(crate) fn provide(program: &str) -> bool {
    if !is_available(program)
        && let Some((.., fetch)) = PROGRAMS.iter().find(|(name, ..)| *name == program)
        && let Err(reason) = fetch(program)
    {
        eprintln!("\n== {reason}: install {program} to run the checks that use it");
    }
    is_available(program)
}

/// `PATH` for the tests, including the downloaded servers.
pub(crate) fn path() -> OsString {
    let inherited = env::var_os("PATH").unwrap_or_default();
    let downloaded = PROGRAMS.map(|(_, subfolder, _)| folder().join(subfolder));
    env::join_paths(env::split_paths(&inherited).chain(downloaded)).unwrap_or(inherited)
}

fn folder() -> PathBuf {
    target().join("servers")
}

fn from_conda_forge(program: &str) -> Result<(), String> {
    let mut create = Command::new("micromamba");
    create.args(["create", "--yes", "--quiet", "--channel", "conda-forge", program, "--prefix"]);
    step(program, create.arg(folder().join(program)))
}

fn from_debian(program: &str) -> Result<(), String> {
    let folder = folder();
    fs::create_dir_all(&folder).map_err(|error| format!("cannot create {}: {error}", folder.display()))?;
    step(program, Command::new("apt-get").args(["download", program]).current_dir(&folder))?;
    let files = fs::read_dir(&folder).map_err(|error| error.to_string())?.filter_map(Result::ok);
    let is_package = |name: &str| name.starts_with(&format!("{program}_")) && name.ends_with(".deb");
    let package = files
        .map(|file| file.path())
        .find(|path| path.file_name().and_then(|name| name.to_str()).is_some_and(is_package));
    let package = package.ok_or_else(|| format!("{program} was not downloaded"))?;
    step("extracting the package", Command::new("dpkg-deb").arg("--extract").arg(package).arg(&folder))
}
