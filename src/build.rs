//! Sets `cfg(servers)` if the program is to contain the servers, which need Linux, `cfg(unoptimised)` and `BUILD_COMMIT`.

use std::{env, path::Path, process::Command};

fn main() {
    let target = |part: &str| env::var(format!("CARGO_CFG_TARGET_{part}")).unwrap_or_default();
    println!("cargo::rerun-if-changed=src/build.rs");
    println!("cargo::rustc-check-cfg=cfg(servers, unoptimised)");
    println!("cargo::rustc-env=BUILD_COMMIT={}", commit().as_deref().unwrap_or("unknown"));
    if cfg!(feature = "servers") && target("OS") == "linux" {
        println!("cargo::rustc-cfg=servers");
    }
    if env::var("OPT_LEVEL").as_deref() == Ok("0") {
        println!("cargo::rustc-cfg=unoptimised");
    }
    // The main thread gets the same 8 MiB as on other systems.
    if target("OS") == "windows" {
        println!(
            "cargo::rustc-link-arg-bins={}8388608",
            if target("ENV") == "msvc" { "/STACK:" } else { "-Wl,--stack," }
        );
    }
}

/// Whoever builds from an archive of the source can name the commit in the variable.
fn commit() -> Option<String> {
    println!("cargo::rerun-if-env-changed=BUILD_COMMIT");
    if let Ok(commit) = env::var("BUILD_COMMIT") {
        return Some(commit);
    }
    let git = |arguments: [&str; 2]| {
        let output = Command::new("git").args(["--git-dir=.git", "rev-parse"]).args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    // A missing file would make Cargo build again each time.
    if let Some(log) = git(["--git-path", "logs/HEAD"]).filter(|log| Path::new(log).exists()) {
        println!("cargo::rerun-if-changed={log}");
    }
    git(["--short=8", "HEAD"])
}
