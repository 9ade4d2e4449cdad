//! Builds and checks the Python package in `client/python`.

use crate::{Outcome, local_cluster::TempFolder, python, root, run_all, skips::skip, step, target};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

const BUILD_BACKEND: &str = "flit-core==4.2.0";
/// The package's dependencies, OpenSlide, the libraries that write test slides, and the tools.
const PACKAGES: &[&str] = &[
    BUILD_BACKEND,
    "blake3==1.0.12",
    "numpy==2.4.6",
    "pillow==13.0.0",
    "python-socks==3.2.1",
    "simplejpeg==1.9.0",
    "openslide-python==1.4.7",
    "openslide-bin==4.0.1.2",
    "imagecodecs==2026.3.6",
    "tifffile==2026.3.3",
    "pandas==3.1.2",
    "mypy==2.5.0",
    "pytest==9.2.0",
    "ruff==0.17.8",
];

/// Tests the wheel against the built program. Skipped if Python is missing.
pub fn check() -> Outcome {
    if !python::is_available() {
        return skip("Python client", python::NEED);
    }
    let python = python::venv(PACKAGES)?;
    test(&package_folder(), &python, &python, &target().join("debug/microtome"), &[])
}

/// Checks format, lints and types. Skipped if Python is missing.
pub fn lint() -> Outcome {
    if !python::is_available() {
        return skip("Python client: lints", python::NEED);
    }
    let format = || step("Python client: format", tool("ruff")?.args(["format", "--diff"]));
    let lints = || step("Python client: lints", tool("ruff")?.arg("check"));
    let types = || step("Python client: types", tool("mypy")?.arg("--strict"));
    let embed = root().join("node/pipeline/src/templates/embed");
    let embed_types = || step("embed: types", tool("mypy")?.args(MYPY_ELSEWHERE).arg(".").current_dir(&embed));
    run_all(&[&format, &lints, &types, &embed_types])
}

/// For code outside the package, whose libraries, such as PyTorch, are not installed here.
pub const MYPY_ELSEWHERE: [&str; 3] = ["--strict", "--ignore-missing-imports", "--config-file="];

/// Runs ruff or mypy in the package's folder.
pub fn tool(name: &str) -> Result<Command, String> {
    Ok(module(&python::venv(PACKAGES)?, name))
}

/// Tests the wheel of an earlier release, with the tests in its `source`, against `program`.
pub fn check_earlier(source: &Path, program: &Path) -> Outcome {
    let python = python::venv(PACKAGES)?;
    test(&source.join("client/python"), &python, &python, program, &[])
}

/// Runs these tests of `test_libraries.py` with a Python that has their libraries.
pub fn check_libraries(interpreter: &Path, tests: &str) -> Outcome {
    let options = ["tests/test_libraries.py", "-k", tests];
    test(&package_folder(), &python::venv(&[BUILD_BACKEND])?, interpreter, &target().join("debug/microtome"), &options)
}

/// Formats the package and applies ruff's fixes.
pub fn fix() -> Outcome {
    if !python::is_available() {
        return skip("Python client: fixes", python::NEED);
    }
    let python = python::venv(PACKAGES)?;
    step("ruff's fixes", module(&python, "ruff").args(["check", "--fix-only"]))?;
    step("Python format", module(&python, "ruff").arg("format"))
}

/// Builds the wheel into `out`. Skipped if Python is missing.
pub fn package(out: &Path) -> Outcome {
    if !python::is_available() {
        return skip("Python wheel", python::NEED);
    }
    build_wheel(&package_folder(), &python::venv(&[BUILD_BACKEND])?, out)
}

fn package_folder() -> PathBuf {
    root().join("client/python")
}

fn build_wheel(package: &Path, python: &Path, out: &Path) -> Outcome {
    step("Python wheel", pip(python, "wheel").args(["--no-build-isolation", "--wheel-dir"]).arg(out).arg(package))
}

/// Installs the wheel outside the environments, which are cached, and runs pytest with `interpreter`.
fn test(package: &Path, builder: &Path, interpreter: &Path, program: &Path, options: &[&str]) -> Outcome {
    let folder = TempFolder::new("python")?;
    let (wheels, installed) = (folder.path().join("wheels"), folder.path().join("installed"));
    build_wheel(package, builder, &wheels)?;
    let wheel = fs::read_dir(&wheels).ok().and_then(|mut files| files.next()?.ok()).ok_or("pip wrote no wheel")?;
    step("Python client: install", pip(builder, "install").arg("--target").arg(&installed).arg(wheel.path()))?;

    let inherited = std::env::var_os("PYTHONPATH").unwrap_or_default();
    let others = std::env::split_paths(&inherited).filter(|path| path != Path::new(""));
    let path = std::env::join_paths([installed].into_iter().chain(others)).map_err(|error| error.to_string())?;
    let mut pytest = module(interpreter, "pytest");
    pytest.args(["--quiet", "-p", "no:cacheprovider", "--basetemp"]).arg(folder.path().join("tests")).args(options);
    step("Python client: tests", pytest.current_dir(package).env("PYTHONPATH", path).env("MICROTOME_BIN", program))
}

fn pip(python: &Path, action: &str) -> Command {
    let mut command = module(python, "pip");
    command.args([action, "--quiet", "--no-index", "--no-deps", "--disable-pip-version-check"]);
    command.env("PIP_ROOT_USER_ACTION", "ignore");
    command
}

/// Runs a module in the package's folder, with the tools' caches in cargo's target folder.
fn module(python: &Path, name: &str) -> Command {
    let cache = |tool: &str| target().join("python/cache").join(tool);
    let mut command = Command::new(python);
    command.args(["-m", name]).current_dir(package_folder());
    command.env("RUFF_CACHE_DIR", cache("ruff")).env("MYPY_CACHE_DIR", cache("mypy"));
    command
}
