//! Compares the slide reader with OpenSlide by running `tests/openslide_comparison/compare_with_openslide.py` on generated slides.

use crate::{Outcome, cargo, python, root, skips::skip, step, target};
use std::{fs, path::PathBuf, process::Command};

/// The script's PyPI dependencies. The first two are OpenSlide.
const PACKAGES: &[&str] = &[
    "openslide-python==1.4.7",
    "openslide-bin==4.0.1.2",
    "numpy==2.4.6",
    "imagecodecs==2026.3.6",
    "tifffile==2026.3.3",
];

/// Compares hundreds of regions of every kind of generated slide, of any available real slides, and of the other
/// vendors' files that the reader's tests generate.
pub fn all(arguments: &[String]) -> Outcome {
    let mut arguments = arguments.to_vec();
    if data().is_dir() {
        arguments.extend(["--also".to_owned(), data().display().to_string()]);
    }
    compare(&arguments)
}

/// Runs a quick subset. Skipped with a message if Python is missing.
pub fn short() -> Outcome {
    if !python::is_available() {
        return skip("agreement with OpenSlide", python::NEED);
    }
    compare(&["--short".to_owned()])
}

fn compare(arguments: &[String]) -> Outcome {
    let python = python::venv(PACKAGES)?;
    let example = ["build", "--workspace", "--example", "stdin_region_server", "--locked"];
    step("slide reader example", cargo().args(example))?;
    let generated = target().join("agreement");
    fs::create_dir_all(&generated).map_err(|error| format!("cannot create {}: {error}", generated.display()))?;
    let files = ["test", "--workspace", "--test", "it", "--locked", "export_generated_files", "--", "--ignored"];
    step("files of other vendors", cargo().args(files).env("MICROTOME_MADE_FILES", &generated))?;
    let mut script = Command::new(python);
    script
        .current_dir(root())
        .arg("tests/openslide_comparison/compare_with_openslide.py")
        .arg(target().join("debug/examples/stdin_region_server"))
        .arg("--vendors")
        .arg(generated);
    if let Some(tool) = tool() {
        script.arg("--tool").arg(tool);
    }
    step("agreement with OpenSlide", script.args(arguments))
}

/// Folder of the optional collection of real slides.
fn data() -> PathBuf {
    std::env::var_os("MICROTOME_TEST_DATA").map_or_else(|| root().join("../shared/data"), PathBuf::from)
}

/// Optional script that builds large slides from real ones.
fn tool() -> Option<PathBuf> {
    let tool = data().join("../tools/make_big_svs.py");
    tool.is_file().then_some(tool)
}
