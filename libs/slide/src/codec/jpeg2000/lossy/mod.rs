//! Decodes the kind of codestream that slide scanners write: one tile of 8-bit components, with the irreversible wavelet.
//!
//! The arithmetic is in the same order as OpenJPEG's, so the samples equal OpenSlide's exactly.

mod arithmetic_decoder;
mod bit_planes;
mod contexts;
mod header_bits;
mod packets;
mod parameters;
mod wavelet;

use super::codestream::CodestreamHeader;
use bit_planes::BitPlanes;
use fearless_simd::{Level, dispatch};
use packets::Precinct;
use parameters::Parameters;
use std::cell::Cell;

/// Enough for a tile of 512 × 512 pixels.
const KEPT_LEN_MAX: usize = 5 * 512 * 512;

thread_local! {
    /// Kept for the next tile, because the page faults of new memory would take a fifth of the time.
    static BUFFER: Cell<Vec<f32>> = const { Cell::new(Vec::new()) };
}

/// Returns the interleaved samples of all components. `None` if the codestream is of another kind, or invalid.
pub(super) fn decode(header: &CodestreamHeader<'_>) -> Option<Vec<u8>> {
    let parameters = Parameters::of(header)?;
    let precincts = packets::read(&parameters, &header.tile_parts.concat())?;
    let (width, count, pixels) = (header.size.width, parameters.components.len(), header.size.count());
    let (level, mut bit_planes, mut buffer) = (Level::new(), BitPlanes::new(), BUFFER.take());
    buffer.resize(count * pixels + wavelet::scratch_len([width, header.size.height]), 0.0);
    let (planes, scratch) = buffer.split_at_mut(count * pixels);
    let mut planes = Vec::from_iter(planes.chunks_mut(pixels));
    for (index, (component, values)) in parameters.components.iter().zip(&mut planes).enumerate() {
        dispatch!(level, _ => dequantise(&parameters, index, &precincts, &mut bit_planes, values))?;
        dispatch!(level, _ => wavelet::synthesise(values, component, parameters.levels, scratch));
    }
    let mut samples = vec![0; pixels * count];
    let mut rows = vec![vec![0; width]; count];
    for (y, pixels) in samples.chunks_exact_mut(width * count).enumerate() {
        dispatch!(level, _ => {
            convert_row(&parameters, &mut planes, y, &mut rows);
            interleave(&rows, pixels);
        });
    }
    if buffer.len() <= KEPT_LEN_MAX {
        BUFFER.set(buffer);
    }
    Some(samples)
}

/// Writes the coefficients of the component `index` into `values`.
#[inline(always)]
fn dequantise(
    parameters: &Parameters<'_>,
    index: usize,
    precincts: &[Precinct],
    bit_planes: &mut BitPlanes,
    values: &mut [f32],
) -> Option<()> {
    let [width, _] = parameters.components[index].size_at(0);
    values.fill(0.0);
    for band in precincts.iter().filter(|precinct| precinct.component == index).flat_map(|precinct| &precinct.bands) {
        for block in band.blocks.iter().filter(|block| block.passes > 0) {
            for (y, row) in block.rows.clone().zip(bit_planes.decode(block, band, parameters.pass_options)?) {
                for (value, steps) in values[y * width..][block.columns.clone()].iter_mut().zip(row) {
                    *value = steps * band.step;
                }
            }
        }
    }
    Some(())
}

/// Writes row `y` of each component as bytes. Subsampled components are repeated.
#[inline(always)]
fn convert_row(parameters: &Parameters<'_>, planes: &mut [&mut [f32]], y: usize, rows: &mut [Vec<u8>]) {
    if let ([first, second, third, ..], true) = (&mut *planes, parameters.has_colour_transform) {
        let row = y * rows[0].len()..(y + 1) * rows[0].len();
        for ((first, second), third) in first[row.clone()].iter_mut().zip(&mut second[row.clone()]).zip(&mut third[row])
        {
            let (luma, cb, cr) = (*first, *second, *third);
            (*first, *second, *third) = (luma + cr * 1.402, luma - cb * 0.344_13 - cr * 0.714_14, luma + cb * 1.772);
        }
    }
    for ((component, plane), row) in parameters.components.iter().zip(planes).zip(rows) {
        let [across, down] = component.subsampling;
        let values = &plane[y / down * component.size_at(0)[0]..];
        match across {
            1 => row.iter_mut().zip(values).for_each(|(sample, value)| *sample = to_byte(*value)),
            _ => row.chunks_mut(across).zip(values).for_each(|(samples, value)| samples.fill(to_byte(*value))),
        }
    }
}

/// Rounds to even and adds 128. Adding 1.5 · 2²³ leaves the result in the low bits, which is quicker than a conversion.
#[inline(always)]
fn to_byte(value: f32) -> u8 {
    (value.clamp(-128.0, 127.0) + (12_582_912.0 + 128.0)).to_bits() as u8
}

#[inline(always)]
fn interleave(rows: &[Vec<u8>], pixels: &mut [u8]) {
    if let [first, second, third] = rows {
        for (((pixel, first), second), third) in pixels.as_chunks_mut().0.iter_mut().zip(first).zip(second).zip(third) {
            *pixel = [*first, *second, *third];
        }
        return;
    }
    for (index, row) in rows.iter().enumerate() {
        pixels[index..].iter_mut().step_by(rows.len()).zip(row).for_each(|(to, sample)| *to = *sample);
    }
}
