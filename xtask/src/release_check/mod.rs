//! `cargo xtask release-check`: all that CI leaves out.

mod earlier_clients;
mod libraries;
mod released;

use crate::{
    Check, Outcome, cargo, has, package, pytest, root, run_all, scenarios, skips::skip, soak, step, target, tests,
};
use released::Profile;
use std::{path::Path, process::Command};

const WINDOWS: &str = "x86_64-pc-windows-gnu";
const MACOS: &str = "aarch64-apple-darwin";

/// Runs the parts that `arguments` name, or all. `--program FILE` after them stands in for the release build.
pub(crate) fn check(arguments: &[String]) -> Outcome {
    let (names, options) = arguments.split_at(arguments.iter().take_while(|word| !word.starts_with('-')).count());
    if !options.is_empty() && !matches!(options, [flag, _] if flag == "--program") {
        return Err(format!(
            "cannot use '{}': name the parts first, and then at most --program FILE",
            options.join(" ")
        ));
    }
    let parts: [(&str, Check<'_>); 10] = [
        ("upgrades", &upgrades),
        ("earlier-clients", &earlier_clients::check),
        ("speed", &|| speed(options)),
        ("clients", &clients),
        ("libraries", &libraries::check),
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
    run_all(&chosen.map(|(_, check)| check).collect::<Vec<_>>())
}

fn upgrades() -> Outcome {
    let upgrade = |commit: &str, variable: &str, scenario: &str| {
        let program = released::program(commit, Profile::Debug)?;
        step(&format!("upgrade from {commit}"), pytest::after_build(&[])?.arg(scenario).env(variable, program))
    };
    let rolling = || upgrade(released::LAST, "MICROTOME_BEFORE", "test_upgrade.py");
    let with_stop = || upgrade(released::TOO_OLD, "MICROTOME_TOO_OLD", "test_upgrade_with_stop.py");
    run_all(&[&rolling, &with_stop])
}

fn speed(options: &[String]) -> Outcome {
    if !has("vips") {
        return Err("speed: vips is missing, which makes the slide for IIIF: install libvips-tools".to_owned());
    }
    let program = package::program(options)?;
    let before = released::program(released::LAST, Profile::Release)?;
    let requests = || {
        let mut bench = cargo();
        bench.args(["run", "--release", "--locked", "--example", "microtome-bench", "--", "compare"]);
        bench.arg("--microtome").arg(&program).arg("--before").arg(&before);
        step(&format!("speed beside {}", released::LAST), &mut bench)
    };
    let intake = || {
        let mut script = Command::new("python3");
        script.arg(root().join("bench/peers/intake_rate.py")).arg(&program).arg(&before);
        step(&format!("intake beside {}", released::LAST), &mut script)
    };
    run_all(&[&requests, &intake])
}

/// Builds the program without the servers, and tries it against servers of the full build.
fn clients() -> Outcome {
    let folder = target().join("clients");
    let build = |name: &str, arguments: &[&str]| {
        step(
            name,
            cargo()
                .args(arguments)
                .args(["--package=microtome", "--locked", "--no-default-features", "--target-dir"])
                .arg(&folder),
        )
    };
    let test = |program: &str| {
        step(program, scenarios().arg("cluster::portable_client").env("TESTED_CLIENT", folder.join(program)))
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
        let arguments = ["check", "--package=microtome", "--locked", "--target", MACOS, "--target-dir"];
        step("client for macOS", Command::new("cargo-zigbuild").args(arguments).arg(&folder).current_dir(root()))
    };
    run_all(&[&linux, &windows, &macos])
}

fn has_target(name: &str) -> bool {
    let output = Command::new("rustc").args(["--print", "target-libdir", "--target", name]).output();
    output.is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_dir())
}

fn slow_tests() -> Outcome {
    let analyses = || step("slow analyses", scenarios().args(["--", "--ignored", "cluster::analysis"]));
    let models = || {
        let mut pytest = pytest::after_build(&["timm==1.0.32", "transformers==5.27.1"])?;
        step("real models", pytest.args(["test_embed.py::test_with_real_models", "test_model_layouts.py"]))
    };
    run_all(&[&analyses, &models])
}

fn wasm() -> Outcome {
    step("WebAssembly", tests().args(["--features", "wasm", "--test", "programs", "--test", "sandbox"]))
}
