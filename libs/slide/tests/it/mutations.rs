//! Randomly mutated vendor files must yield pixels or an error, without panicking or hanging.

use crate::{
    argos_and_huron, channels,
    common::{archives::zip, pixels},
    czi, dicom,
    mirax::{self, Positions},
    ndpi, ome_sets, philips, qptiff, sakura, scn, ventana_and_trestle, vms, vsi,
};
use jpeg_encoder::SamplingFactor;
use microtome_slide::{Selection, Slide, deep_zoom::DeepZoom, redaction};
use std::{sync::Arc, time::Instant};

/// A deterministic pseudo-random generator.
struct MutationRng(u64);

impl MutationRng {
    fn next(&mut self, below: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % below.max(1)
    }
}

/// Opens the file and reads a sample of its regions, tiles and associated images.
fn exercise(bytes: Vec<u8>) {
    let bytes = Arc::new(bytes);
    let Ok(first) = Slide::open(bytes.clone()) else { return };
    let _identifiers_or_an_error = redaction::identifiers(&(bytes.clone() as _));
    let last = Selection {
        image: Some(first.images().len() - 1),
        z: Some(first.focal_planes().count - 1),
        ..Selection::default()
    };
    let slide = Slide::open_selection(bytes, &last).unwrap_or(first);
    for level in 0..slide.levels().len().min(8) {
        let (width, height) = (slide.levels()[level].width as i64, slide.levels()[level].height as i64);
        let downsample = slide.levels()[level].downsample;
        for (x, y) in [(0, 0), (width - 20, height - 20)] {
            let position = |at: i64| (at as f64 * downsample) as i64;
            let _pixels_or_an_error = slide.region(position(x), position(y), level, 40, 40);
            let _samples_or_an_error = slide.samples(position(x), position(y), level, 40, 40);
        }
        let _pixels_or_an_error = slide.tile(level, 0, 0);
    }
    let zoom = DeepZoom::new(&slide, Some(62), 1);
    let _jpeg_or_an_error = zoom.transcode(&slide, zoom.levels() - 1, 1, 1, 85);
    for image in slide.associated() {
        let _pixels_or_an_error = slide.associated_image(&image.name);
    }
}

#[test]
fn overwritten_bytes_give_errors_or_pixels() {
    let files = [
        ("ndpi", ndpi::fixture(SamplingFactor::F_1_1)),
        ("philips", philips::file().0),
        ("leica", scn::file().0),
        ("ventana", ventana_and_trestle::file()),
        ("trestle", ventana_and_trestle::trestle()),
        ("qptiff", qptiff::file()),
        ("argos", argos_and_huron::argos()),
        ("huron", argos_and_huron::huron()),
        ("ome", channels::stack()),
        ("mirax", zip(&mirax::files(Positions::Compressed, "JPEG"))),
        ("dicom", zip(&dicom::series())),
        ("jpeg-ls", dicom::jpeg_ls()),
        ("czi", czi::mosaic(6)),
        ("jpeg-xr", czi::jpeg_xr()),
        ("vms", zip(&vms::vms())),
        ("vmu", zip(&vms::vmu(&pixels::picture(16, 16)))),
        ("vsi", zip(&vsi::brightfield().into_iter().rev().collect())),
        ("svslide", sakura::FILE.into()),
        ("ome set", zip(&ome_sets::set(true))),
        ("jpeg", pixels::jpeg(&pixels::picture(100, 80), true)),
    ];
    let mut rng = MutationRng(7);
    for (name, file) in files {
        // The generated files have their metadata at the start and the end.
        let from_end = file.len().min(6000);
        for round in 0..150 {
            let mut bytes = file.clone();
            for _ in 0..=rng.next(4) {
                let at = match rng.next(4) {
                    0 => rng.next(bytes.len()),
                    1 => rng.next(bytes.len().min(400)),
                    _ => bytes.len() - 1 - rng.next(from_end),
                };
                bytes[at] = match rng.next(3) {
                    0 => 0xff,
                    1 => b'0' + rng.next(10) as u8,
                    _ => rng.next(256) as u8,
                };
            }
            if rng.next(10) == 0 {
                bytes.truncate(rng.next(bytes.len()));
            }
            let start = Instant::now();
            exercise(bytes);
            let took = start.elapsed();
            assert!(took.as_secs() < 20, "{name}, round {round}: {took:?}");
        }
    }
}
