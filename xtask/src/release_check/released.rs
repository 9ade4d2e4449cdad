//! The source and the programs of the released commits, from the git history.

use crate::{cargo, root, step, target};
use std::{fs, path::PathBuf, process::Command};

/// Version 0.9.0, whose servers and clients work with today's.
pub(super) const LAST: &str = "8774cc5c";
/// Version 0.8.0, the newest whose servers must all stop for an upgrade.
pub(super) const TOO_OLD: &str = "4e9b9e8c";

#[derive(Clone, Copy)]
pub(super) enum Profile {
    Debug,
    Release,
}

fn folder() -> PathBuf {
    target().join("released")
}

/// Unpacks a commit, in place of the one before.
pub(super) fn source(commit: &str) -> Result<PathBuf, String> {
    // The files get the present time, or cargo would take the other commit's build for this one.
    const UNPACK: &str = r#"rm -rf "$2"; mkdir -p "$2"; git archive --output "$2.tar" "$1"; tar -xmf "$2.tar" -C "$2""#;
    let source = folder().join("source");
    step(
        &format!("source of {commit} from the git history"),
        Command::new("sh").args(["-ec", UNPACK, "sh", commit]).arg(&source).current_dir(root()),
    )?;
    Ok(source)
}

/// Returns the program of a commit, which is built once.
pub(super) fn program(commit: &str, profile: Profile) -> Result<PathBuf, String> {
    let (flag, subfolder) = match profile {
        Profile::Debug => ("--profile=dev", "debug"),
        Profile::Release => ("--profile=release", "release"),
    };
    let program = folder().join(format!("microtome-{commit}-{subfolder}"));
    if !program.exists() {
        let build_folder = folder().join("build");
        let mut build = cargo();
        build.args(["build", "--locked", flag, "--target-dir"]).arg(&build_folder).env("BUILD_COMMIT", commit);
        step(&format!("build of {commit}"), build.current_dir(source(commit)?))?;
        fs::rename(build_folder.join(subfolder).join("microtome"), &program)
            .map_err(|error| format!("cannot write {}: {error}", program.display()))?;
    }
    Ok(program)
}
