//! `release-check libraries`: the Python package with PyTorch and the pathology libraries that the manual names.

use crate::{Outcome, python, python_client, run_each, rust_tests};

/// What the package and its tests need. The libraries choose the versions.
const COMMON: [&str; 7] =
    ["blake3", "simplejpeg", "openslide-python", "openslide-bin", "imagecodecs", "tifffile", "pytest==9.2.0"];
/// PathML's version for all, so that its gigabytes are downloaded once.
const PYTORCH: &str = "torch==2.12.0";
/// The tests and the packages of each environment. The libraries' requirements contradict each other.
const ENVIRONMENTS: [(&str, &[&str]); 4] = [
    ("pytorch or tiatoolbox or monai or clam", &["tiatoolbox==2.1.3", "monai==1.6.2", "h5py", PYTORCH]),
    ("lazyslide", &["lazyslide==0.13.0", PYTORCH]),
    ("histolab", &["histolab==0.7.0"]),
    ("pathml", &["pathml==3.0.8", PYTORCH]),
];

pub(super) fn check() -> Outcome {
    rust_tests::build_second_tier()?;
    run_each(ENVIRONMENTS, |(tests, packages)| {
        eprintln!("\n== installing {}", packages.join(" "));
        let interpreter = python::venv(&[packages, &COMMON].concat())?;
        python_client::check_libraries(&interpreter, tests)
    })
}
