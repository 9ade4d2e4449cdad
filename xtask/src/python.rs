//! Cached virtual environments for PyPI tools, one per package set, in cargo's target folder.
//!
//! Callers pin exact versions, so that a new release cannot break a passing build.

use crate::target;
use std::{
    fs::{self, File},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// What a test lacks unless [`is_available`].
pub const NEED: &str = "python3 with its venv module";

/// Installs the other environments, in a tenth of pip's time.
const INSTALLER: [&str; 1] = ["uv==0.13.15"];

/// Whether there is a Python that can create virtual environments.
pub fn is_available() -> bool {
    let python = |arguments: &[&str]| {
        Command::new("python3").args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status()
    };
    python(&["-c", "import venv, ensurepip"]).is_ok_and(|status| status.success())
}

/// Returns the interpreter of an environment with these `NAME==VERSION` packages, creating it if needed.
///
/// # Errors
/// Names the failed step and includes its error output.
pub fn venv(packages: &[&str]) -> Result<PathBuf, String> {
    let (parent, name) = (target().join("python"), name(packages));
    // Two tests may need the same environment at once.
    let lock = fs::create_dir_all(&parent).and_then(|()| File::create(parent.join(format!("{name}.lock"))));
    let _lock =
        lock.and_then(|file| file.lock().map(|()| file)).map_err(|error| format!("cannot lock {name}: {error}"))?;
    let folder = parent.join(name);
    let python = folder.join("bin/python");
    // Written last, to mark the environment as complete.
    let finished = folder.join("finished");
    if finished.is_file() && python.is_file() {
        return Ok(python);
    }
    if folder.exists() {
        fs::remove_dir_all(&folder).map_err(|error| format!("cannot clear {}: {error}", folder.display()))?;
    }
    install(&folder, packages)?;
    fs::write(&finished, packages.join("\n"))
        .map_err(|error| format!("cannot write {}: {error}", finished.display()))?;
    Ok(python)
}

fn install(folder: &Path, packages: &[&str]) -> Result<(), String> {
    let python = folder.join("bin/python");
    let mut create = Command::new("python3");
    create.args(["-m", "venv"]).arg(folder);
    if packages == INSTALLER {
        run(&mut create)?;
        return run(Command::new(python).args(["-m", "pip", "install"]).args(packages));
    }
    run(create.arg("--without-pip"))?;
    let mut uv = Command::new(venv(&INSTALLER)?.with_file_name("uv"));
    uv.args(["pip", "install", "--python"]).arg(python).arg("--cache-dir").arg(target().join("python/cache/uv"));
    // Some checks build or download wheels with pip.
    run(uv.arg("pip==26.3.1").args(packages))
}

/// Unique folder name for a package set. The names of all packages would be too long for a file system.
fn name(packages: &[&str]) -> String {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() || ".-".contains(letter) { letter } else { '_' };
    let start: String = packages.join("+").chars().map(plain).take(40).collect();
    format!("{start}-{:016x}", BuildHasherDefault::<DefaultHasher>::default().hash_one(packages))
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| format!("cannot start {command:?}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!("{command:?} failed:\n{}", stderr.trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_sets_get_distinct_folders() {
        assert!(name(&["iiif-validator==1.0.5"; 99]).len() < 255);
        assert_ne!(name(&["a==1", "b==2"]), name(&["a==1"]));
        assert!(!name(&["../a", "b/c"]).contains('/'));
    }
}
