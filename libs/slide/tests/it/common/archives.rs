//! Packs the files of a slide.

use microtome_slide::{ReadAt, Selection, Slide, ZipOfFiles};
use std::sync::Arc;

/// Paths and contents.
pub type Files = Vec<(String, Vec<u8>)>;

pub fn zip(files: &Files) -> Vec<u8> {
    let zip = ZipOfFiles::new(files.iter().map(|(path, bytes)| (path.clone(), Arc::new(bytes.clone()) as _)).collect());
    let mut bytes = vec![0; zip.len() as usize];
    zip.read_exact_at(&mut bytes, 0).unwrap();
    bytes
}

pub fn open(files: &Files, selection: &Selection) -> Slide {
    Slide::open_selection(Arc::new(zip(files)), selection).unwrap()
}

pub fn error(files: &Files) -> String {
    Slide::open(Arc::new(zip(files))).unwrap_err().to_string()
}

pub fn without(files: &Files, suffix: &str) -> Files {
    files.iter().filter(|(path, _)| !path.ends_with(suffix)).cloned().collect()
}

pub fn words(values: &[u32]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes()).collect()
}
