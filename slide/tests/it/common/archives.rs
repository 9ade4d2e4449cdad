//! Packs the files of a slide.

use microtome_slide::{ReadAt, ZipOfFiles};
use std::sync::Arc;

/// Paths and contents.
pub type Files = Vec<(String, Vec<u8>)>;

pub fn zip(files: &Files) -> Vec<u8> {
    let zip = ZipOfFiles::new(files.iter().map(|(path, bytes)| (path.clone(), Arc::new(bytes.clone()) as _)).collect());
    let mut bytes = vec![0; zip.len() as usize];
    zip.read_exact_at(&mut bytes, 0).unwrap();
    bytes
}
