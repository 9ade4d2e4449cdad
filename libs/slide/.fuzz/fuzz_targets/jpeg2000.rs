//! JPEG 2000 as RGB, as YCbCr, and with the colour space that the file declares.
#![no_main]

use microtome_slide_fuzz::{Head, read, start, tiff};

libfuzzer_sys::fuzz_target!(init: start(), |input: &[u8]| {
    // This codec has no predictor, so the predictor bits select one of its three compression codes.
    let kind = Head::read(input).map_or(0, |(head, _)| u32::from(head.form >> 1) % 3);
    // A valid blank tile of the largest size takes more than the limits of one call.
    let is_small = Head::read(input).is_some_and(|(head, _)| u32::from(head.width) * u32::from(head.height) <= 1 << 18);
    if let Some(file) = tiff(33003 + kind, input).filter(|_| is_small) {
        read(file);
    }
});
