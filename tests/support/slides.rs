//! Test slides.

use microtome_slide::{
    FileSource, Slide,
    synthetic::{self, Options},
};
use std::{path::Path, sync::Arc};

/// Generates a synthetic slide and returns it with its bytes.
pub fn generate(folder: &Path, width: u32, height: u32) -> (Slide, Vec<u8>) {
    let path = folder.join("drawn.svs");
    synthetic::write(&path, &Options { width, height, seed: 7 }, &mut |_| {}).unwrap();
    (open(&path), std::fs::read(&path).unwrap())
}

/// Opens a slide file directly, without a cluster.
pub fn open(path: &Path) -> Slide {
    Slide::open(Arc::new(FileSource::open(path).unwrap())).unwrap()
}
