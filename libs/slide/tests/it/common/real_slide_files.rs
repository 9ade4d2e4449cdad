//! Locates the optional folder of real files and their reference data.

use microtome_slide::{FileSource, ReadAt, Rgb};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use test_requirements::skip;

/// Files that identify the test data folder.
const NEEDED: [&str; 2] = ["CMU-1-Small-Region.svs", "truth/CMU-1-Small-Region.svs.json"];

/// Returns the folder, or prints a notice and returns `None` if it is missing.
pub fn folder() -> Option<PathBuf> {
    let default_path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/data");
    let folder = std::env::var_os("MICROTOME_TEST_DATA").map_or(default_path, PathBuf::from);
    if NEEDED.iter().all(|file| folder.join(file).is_file()) {
        return Some(folder);
    }
    skip("real slides in MICROTOME_TEST_DATA");
    None
}

pub fn source(path: &Path) -> Arc<dyn ReadAt> {
    Arc::new(FileSource::open(path).unwrap())
}

/// Loads the reference data for a file.
pub fn truth(folder: &Path, name: &str) -> Value {
    let text = std::fs::read_to_string(folder.join("truth").join(format!("{name}.json"))).unwrap();
    serde_json::from_str(&text).unwrap()
}

pub fn sha256(data: &[u8]) -> String {
    Sha256::digest(data).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The mean of each channel.
pub fn mean(picture: &Rgb) -> [f64; 3] {
    let mut sums = [0u64; 3];
    for pixel in picture.data.chunks_exact(3) {
        for (sum, sample) in sums.iter_mut().zip(pixel) {
            *sum += u64::from(*sample);
        }
    }
    sums.map(|sum| sum as f64 / (picture.data.len() / 3) as f64)
}
