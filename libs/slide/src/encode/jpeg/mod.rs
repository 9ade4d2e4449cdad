//! Baseline JPEG encoder: YCbCr 4:2:0, standard tables, one scan.
//!
//! Serving tiles is the project's main job, so this encoder is specialised for them and used instead of a general
//! library. It makes a single pass over the pixels.

mod colour_conversion;
mod entropy_coding;
mod fdct;
mod mcu;
mod tables;
#[cfg(test)]
mod tests;
mod ycbcr_window;

pub(crate) use ycbcr_window::SUBPIXELS;

use crate::{
    Rgb,
    ycbcr_image::{MCU_SIDE, YCbCrImage},
};
use entropy_coding::ScanWriter;
use fearless_simd::{Level, Simd, dispatch};
use mcu::{Mcu, McuSource};
use tables::{AC, AC_CODES, AC_SHORT, DC, DC_CODES, Quantization};
use ycbcr_window::YCbCrWindow;

/// Encodes `image`, which must be non-empty, at most 65,535 pixels per side, and have a buffer of matching length.
/// `quality` is on libjpeg's scale.
pub(super) fn encode(image: &Rgb, quality: u8) -> Vec<u8> {
    encode_mcus(image, (image.width, image.height), quality)
}

/// Encodes `size` pixels of `image` from `corner`, which is in [`SUBPIXELS`]. The image must also contain the rest of the
/// last MCUs, and one more sample of each plane.
pub(crate) fn encode_ycbcr(image: &YCbCrImage, corner: (usize, usize), size: (u32, u32), quality: u8) -> Vec<u8> {
    encode_mcus(&YCbCrWindow { image, corner }, size, quality)
}

fn encode_mcus<I: McuSource>(image: &I, size: (u32, u32), quality: u8) -> Vec<u8> {
    let quantizations = tables::quantizations(quality, I::SAMPLE_SCALE);
    let mut out = Vec::with_capacity(size.0 as usize * size.1 as usize / 2 + 1024);
    write_header(size, &quantizations, &mut out);
    dispatch!(Level::new(), simd => write_scan(simd, image, size, &quantizations, &mut out));
    out.extend([0xff, 0xd9]);
    out
}

/// Writes all segments before the scan data.
fn write_header((width, height): (u32, u32), quantizations: &[Quantization; 2], out: &mut Vec<u8>) {
    // JFIF 1.1, square pixels.
    out.extend(b"\xff\xd8\xff\xe0\0\x10JFIF\0\x01\x01\0\0\x01\0\x01\0\0");
    let mut segment = |marker: u8, parts: &[&[u8]]| {
        let len = 2 + parts.iter().map(|part| part.len()).sum::<usize>() as u16;
        out.extend([0xff, marker]);
        out.extend(len.to_be_bytes());
        parts.iter().for_each(|part| out.extend_from_slice(part));
    };
    let [luma, chroma] = quantizations;
    segment(0xdb, &[&[0], &luma.quanta, &[1], &chroma.quanta]);
    let [h1, h0] = (height as u16).to_be_bytes();
    let [w1, w0] = (width as u16).to_be_bytes();
    segment(0xc0, &[&[8, h1, h0, w1, w0, 3, 1, 0x22, 0, 2, 0x11, 1, 3, 0x11, 1]]);
    let [dc, other_dc] = &DC;
    let [ac, other_ac] = &AC;
    for (kind, table) in [(0, dc), (0x10, ac), (1, other_dc), (0x11, other_ac)] {
        segment(0xc4, &[&[kind], &table.counts, table.symbols]);
    }
    segment(0xda, &[&[3, 1, 0, 2, 0x11, 3, 0x11, 0, 63, 0]]);
}

#[inline(always)]
fn write_scan<S: Simd>(
    simd: S,
    image: &impl McuSource,
    (width, height): (u32, u32),
    quantizations: &[Quantization; 2],
    out: &mut Vec<u8>,
) {
    let mut mcu = Mcu([[0.0; MCU_SIDE]; MCU_SIDE * 3 / 2]);
    let mut writer = ScanWriter::new(out);
    let mut last_dc = [0; 3];
    for top in (0..height as usize).step_by(MCU_SIDE) {
        for left in (0..width as usize).step_by(MCU_SIDE) {
            simd.vectorize(
                #[inline(always)]
                || image.fill(simd, left, top, &mut mcu),
            );
            if writer.is_full() {
                writer.flush(simd);
            }
            let ([luma, chroma], rows) = (quantizations, mcu.0.as_chunks().0);
            let pairs = [
                fdct::quantized(simd, &rows[0], &luma.factors),
                fdct::quantized(simd, &rows[1], &luma.factors),
                fdct::quantized(simd, &rows[2], &chroma.factors),
            ];
            for (block, component) in pairs.as_flattened().iter().zip([0, 0, 0, 0, 1, 2]) {
                let kind = component.min(1);
                let ac = (&AC_CODES[kind], &AC_SHORT[kind]);
                writer.block(simd, *block, &mut last_dc[component], &DC_CODES[kind], ac);
            }
        }
    }
    writer.finish(simd);
}
