//! Sets `cfg(servers)` if the program is to contain the servers, which need Linux.

use std::env;

fn main() {
    let target = |part: &str| env::var(format!("CARGO_CFG_TARGET_{part}")).unwrap_or_default();
    println!("cargo::rerun-if-changed=src/build.rs");
    println!("cargo::rustc-check-cfg=cfg(servers)");
    if cfg!(feature = "servers") && target("OS") == "linux" {
        println!("cargo::rustc-cfg=servers");
    }
    // The main thread gets the same 8 MiB as on other systems.
    if target("OS") == "windows" {
        println!(
            "cargo::rustc-link-arg-bins={}8388608",
            if target("ENV") == "msvc" { "/STACK:" } else { "-Wl,--stack," }
        );
    }
}
