//! `cargo xtask release-check`: all that CI leaves out.

use crate::{
    Check, Outcome, cargo, has, package, python_client, root, run_all, skips::skip, soak, step, target, tests,
};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// The released commits, one for each storage format.
const RELEASED: [&str; 2] = ["81ac1ba", "094c3bdf"];
const WINDOWS: &str = "x86_64-pc-windows-gnu";
const MACOS: &str = "aarch64-apple-darwin";

/// Runs the parts that `arguments` name, or all. `--program FILE` after them is for the Debian package.
pub(crate) fn check(arguments: &[String]) -> Outcome {
    let (names, options) = arguments.split_at(arguments.iter().take_while(|word| !word.starts_with('-')).count());
    let parts: [(&str, Check<'_>); 7] = [
        ("upgrades", &upgrades),
        ("clients", &clients),
        ("slow", &slow_tests),
        ("soak", &soak),
        ("debian", &|| package::debian_install_tests::check(options)),
        ("cgroups", &|| package::cgroups::check(options)),
        ("wasm", &wasm),
    ];
    let known = parts.map(|(name, _)| name);
    if let Some(unknown) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(format!("there is no part '{unknown}': choose from {}", known.join(", ")));
    }
    let chosen = parts.into_iter().filter(|(name, _)| names.is_empty() || names.iter().any(|wanted| wanted == name));
    run_all(1, &chosen.map(|(_, check)| check).collect::<Vec<_>>())
}

fn upgrades() -> Outcome {
    for commit in RELEASED {
        step(
            &format!("upgrade from {commit}"),
            process_tests().arg("cluster::upgrade").env("MICROTOME_BEFORE", released(commit)?),
        )?;
    }
    python_client::check_against(&released(RELEASED[0])?)
}

/// Returns the program of a commit, which is built once.
fn released(commit: &str) -> Result<PathBuf, String> {
    // The files get the present time, or cargo would take the other commit's build for this one.
    const BUILD: &str = r#"rm -rf "$2/source"; mkdir -p "$2/source"; git archive --output "$2/source.tar" "$1"
        cd "$2/source"; tar -xmf ../source.tar; cargo build --locked --target-dir ../build
        mv ../build/debug/microtome "../microtome-$1""#;
    let folder = target().join("released");
    let program = folder.join(format!("microtome-{commit}"));
    if !program.exists() {
        step(
            &format!("build of {commit}"),
            Command::new("sh").args(["-ec", BUILD, "sh", commit]).arg(folder).current_dir(root()),
        )?;
    }
    Ok(program)
}

/// Builds the program without the servers, and tries it against servers of the full build.
fn clients() -> Outcome {
    let folder = target().join("clients");
    let build = |name: &str, arguments: &[&str]| {
        step(name, cargo().args(arguments).args(["--locked", "--no-default-features", "--target-dir"]).arg(&folder))
    };
    let test = |program: &str| {
        step(program, process_tests().arg("cluster::portable_client").env("TESTED_CLIENT", folder.join(program)))
    };
    let linux = || build("client for Linux", &["build"]).and_then(|()| test("debug/microtome"));
    let windows = || {
        if !(has_target(WINDOWS) && has("x86_64-w64-mingw32-gcc") && has("wine")) {
            return skip("client for Windows", &format!("MinGW, Wine and Rust's target {WINDOWS}"));
        }
        build("client for Windows", &["build", "--target", WINDOWS])?;
        test(&format!("{WINDOWS}/debug/microtome.exe"))
    };
    // Linking needs Apple's frameworks. Zig compiles the C code of the dependencies.
    let macos = || {
        if !(has_target(MACOS) && has("cargo-zigbuild")) {
            return skip("client for macOS", &format!("cargo-zigbuild and Rust's target {MACOS}"));
        }
        let arguments = ["check", "--locked", "--target", MACOS, "--target-dir"];
        step("client for macOS", Command::new("cargo-zigbuild").args(arguments).arg(&folder).current_dir(root()))
    };
    run_all(1, &[&linux, &windows, &macos])
}

fn has_target(name: &str) -> bool {
    let output = Command::new("rustc").args(["--print", "target-libdir", "--target", name]).output();
    output.is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_dir())
}

fn slow_tests() -> Outcome {
    step("slow tests", process_tests().args(["--", "--ignored", "cluster::analysis", "cluster::other_programs"]))
}

fn wasm() -> Outcome {
    step("WebAssembly", tests().args(["--features", "wasm", "--test", "programs", "--test", "sandbox"]))
}

fn process_tests() -> Command {
    let mut command = tests();
    command.args(["--test", "it"]);
    command
}
