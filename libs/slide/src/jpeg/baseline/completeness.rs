//! Checks that a JPEG is complete before it goes to the fallback decoder, which would fill missing data with grey.
//!
//! Walks the codes of all sequential or progressive scans without decoding values (ITU-T T.81, F.2 and G.2), and tracks
//! which bits of each coefficient they cover.

use super::{
    bits::{BitReader, EntropySegment},
    huffman::{END, HuffmanTable},
    scan::{after_restart, check_overrun, invalid_code},
};
use crate::{SlideError, error::Result, jpeg::header::damaged};
use std::ops::RangeInclusive;

/// Maximum number of Huffman table definitions. Encoders write two or four per scan.
const TABLES_MAX: usize = 256;
/// Same limit as in the decoder.
const SCANS_MAX: usize = 32;
/// Marks a coefficient that no scan has covered.
const NOT_CODED: u8 = 0xff;

struct ComponentProgress {
    id: u8,
    /// Block columns and rows per MCU.
    blocks: (usize, usize),
    /// Block columns and rows in a non-interleaved scan.
    total_blocks: (usize, usize),
    /// Lowest bit of each coefficient that has been coded so far.
    lowest_bit: [u8; 64],
    /// Bit mask of the non-zero coefficients of each block, needed for refinement scans.
    nonzero: Vec<u64>,
}

#[derive(Default)]
struct ScanWalker {
    components: Vec<ComponentProgress>,
    /// Number of MCUs in an interleaved scan.
    mcus: usize,
    progressive: bool,
    /// Block rows per MCU.
    down: usize,
    /// For DC and for AC.
    tables: [[Option<HuffmanTable>; 4]; 2],
    tables_read: usize,
    restart: usize,
    entropy: EntropySegment,
}

struct ScanHeader {
    /// The components' indices, with their tables for DC and AC.
    components: Vec<(usize, usize, usize)>,
    band: RangeInclusive<usize>,
    /// True for a successive approximation refinement scan.
    refines: bool,
}

/// Rejects a JPEG that lacks any coefficient bits, has invalid codes, or that the fallback decoder renders incorrectly.
/// The header must already have been parsed.
pub(crate) fn check_complete(jpeg: &[u8]) -> Result<()> {
    let mut walk = ScanWalker::default();
    let (mut rest, mut scans) = (jpeg.get(2..).unwrap_or_default(), 0);
    loop {
        let fill = rest.iter().take_while(|&&byte| byte == 0xff).count();
        let marker = *rest.get(fill).filter(|_| fill > 0).ok_or_else(truncated)?;
        if marker == 0xd9 {
            break;
        }
        let after = &rest[fill + 1..];
        let len = after.first_chunk().map_or(0, |len| usize::from(u16::from_be_bytes(*len)));
        let segment = after.get(2..len).ok_or_else(truncated)?;
        rest = &after[len..];
        match marker {
            0xc0..=0xc2 => walk.frame(marker, segment).ok_or_else(inconsistent)?,
            0xc4 => walk.define(segment).ok_or_else(inconsistent)?,
            0xdd => walk.restart = segment.first_chunk().map_or(0, |len| usize::from(u16::from_be_bytes(*len))),
            0xda if scans == SCANS_MAX => return Err(inconsistent()),
            0xda => {
                scans += 1;
                let scan = walk.header(segment).ok_or_else(inconsistent)?;
                rest = walk.scan(&scan, rest)?;
            }
            _ => {}
        }
    }
    if walk.down > 2 && !walk.progressive {
        // The fallback decoder mixes up rows: its output for 1 × 4 sampling differs from libjpeg's.
        return Err(SlideError::Unsupported("JPEG with vertical chroma subsampling by 3 or 4".into()));
    }
    let complete = walk.components.iter().all(|component| component.lowest_bit == [0; 64]);
    if complete && !walk.components.is_empty() { Ok(()) } else { Err(truncated()) }
}

impl ScanWalker {
    fn frame(&mut self, marker: u8, segment: &[u8]) -> Option<()> {
        let (&[_, h1, h0, w1, w0, count], listed) = segment.split_first_chunk()?;
        let (width, height) = (usize::from(u16::from_be_bytes([w1, w0])), usize::from(u16::from_be_bytes([h1, h0])));
        let listed = listed.get(..3 * usize::from(count))?.as_chunks::<3>().0;
        let blocks = |sampling: u8| (usize::from(sampling >> 4), usize::from(sampling & 15));
        let largest = listed.iter().map(|entry| blocks(entry[1]));
        let (across, down) = largest.reduce(|a, b| (a.0.max(b.0), a.1.max(b.1)))?;
        (self.progressive, self.down) = (marker == 0xc2, down);
        self.mcus = width.div_ceil(8 * across.max(1)) * height.div_ceil(8 * down.max(1));
        self.components.clear();
        for &[id, sampling, _] in listed {
            let blocks = blocks(sampling);
            if !(1..=4).contains(&blocks.0) || !(1..=4).contains(&blocks.1) {
                return None;
            }
            let side = |pixels: usize, own: usize, of: usize| (pixels * own).div_ceil(of).div_ceil(8);
            let total_blocks = (side(width, blocks.0, across), side(height, blocks.1, down));
            self.components.push(ComponentProgress {
                id,
                blocks,
                total_blocks,
                lowest_bit: [NOT_CODED; 64],
                nonzero: Vec::new(),
            });
        }
        Some(())
    }

    fn define(&mut self, mut segment: &[u8]) -> Option<()> {
        while let Some((&kind, rest)) = segment.split_first() {
            let symbols: usize = rest.get(..16)?.iter().map(|&count| usize::from(count)).sum();
            let (definition, rest) = rest.split_at_checked(16 + symbols)?;
            self.tables_read += 1;
            let table = HuffmanTable::new(definition).filter(|_| self.tables_read <= TABLES_MAX)?;
            *self.tables.get_mut(usize::from(kind >> 4))?.get_mut(usize::from(kind & 15))? = Some(table);
            segment = rest;
        }
        Some(())
    }

    /// Reads a scan header and records which coefficient bits the scan covers.
    fn header(&mut self, segment: &[u8]) -> Option<ScanHeader> {
        let (&count, rest) = segment.split_first()?;
        let (listed, rest) = rest.split_at_checked(2 * usize::from(count))?;
        let &[start, end, bits] = rest.first_chunk()?;
        let (band, high, low) = if self.progressive {
            (usize::from(start)..=usize::from(end), bits >> 4, bits & 15)
        } else {
            (0..=63, 0, 0)
        };
        // Progressive scans code DC separately, and AC for one component at a time (G.1.1.1).
        let allowed = *band.end() < 64
            && band.start() <= band.end()
            && (!self.progressive || *band.start() > 0 || *band.end() == 0)
            && (1..=4).contains(&count)
            && (*band.start() == 0 || count == 1);
        if !allowed {
            return None;
        }
        let mut components = Vec::new();
        for &[id, tables] in listed.as_chunks::<2>().0 {
            let index = self.components.iter().position(|component| component.id == id)?;
            let component = &mut self.components[index];
            for lowest_bit in &mut component.lowest_bit[band.clone()] {
                // The first scan codes the high bits, and each later scan must continue from there.
                if *lowest_bit != if high == 0 { NOT_CODED } else { high } {
                    return None;
                }
                *lowest_bit = low;
            }
            if *band.start() > 0 {
                component.nonzero.resize(component.total_blocks.0 * component.total_blocks.1, 0);
            }
            components.push((index, usize::from(tables >> 4), usize::from(tables & 15)));
        }
        Some(ScanHeader { components, band, refines: high > 0 })
    }

    /// Skips a scan's codes and returns the remaining bytes.
    fn scan<'a>(&mut self, scan: &ScanHeader, mut rest: &'a [u8]) -> Result<&'a [u8]> {
        let Self { components, tables, entropy, .. } = self;
        let single_component = scan.components.len() == 1;
        let units = match scan.components.first() {
            Some(&(index, ..)) if single_component => {
                components[index].total_blocks.0 * components[index].total_blocks.1
            }
            _ => self.mcus,
        };
        let of = |class: usize, slot: usize| tables[class].get(slot).and_then(Option::as_ref).ok_or_else(inconsistent);
        rest = &rest[entropy.fill(rest)..];
        let mut bits = entropy.bits();
        let (mut eob_run, mut restarts) = (0, 0u8);
        for unit in 0..units {
            if self.restart > 0 && unit > 0 && unit.is_multiple_of(self.restart) {
                check_overrun(&bits)?;
                rest = after_restart(rest, restarts)?;
                rest = &rest[entropy.fill(rest)..];
                bits = entropy.bits();
                (eob_run, restarts) = (0, restarts.wrapping_add(1));
            }
            for &(index, dc, ac) in &scan.components {
                let component = &mut components[index];
                let count = if single_component { 1 } else { component.blocks.0 * component.blocks.1 };
                for _ in 0..count {
                    let read = match (scan.band.start(), self.progressive) {
                        (_, false) => sequential(&mut bits, of(0, dc)?, of(1, ac)?),
                        (0, true) if scan.refines => {
                            bits.take(1);
                            Some(())
                        }
                        (0, true) => value(&mut bits, of(0, dc)?).map(drop),
                        _ => {
                            let nonzero = component.nonzero.get_mut(unit).ok_or_else(inconsistent)?;
                            if scan.refines {
                                refine(&mut bits, of(1, ac)?, &scan.band, &mut eob_run, nonzero)
                            } else {
                                first(&mut bits, of(1, ac)?, &scan.band, &mut eob_run, nonzero)
                            }
                        }
                    };
                    read.ok_or_else(invalid_code)?;
                }
            }
        }
        check_overrun(&bits)?;
        Ok(rest)
    }
}

/// Skips one value and returns its steps.
fn value(bits: &mut BitReader<'_>, table: &HuffmanTable) -> Option<usize> {
    bits.refill();
    bits.value(table).map(|(_, steps)| steps)
}

/// Skips a block of a sequential scan.
fn sequential(bits: &mut BitReader<'_>, dc: &HuffmanTable, ac: &HuffmanTable) -> Option<()> {
    value(bits, dc)?;
    let mut at = 0;
    while at < 63 {
        at += value(bits, ac)?;
    }
    (at == 63 || at >= END).then_some(())
}

/// Skips a block in the first scan of an AC band (G.1.2.2).
fn first(
    bits: &mut BitReader<'_>,
    table: &HuffmanTable,
    band: &RangeInclusive<usize>,
    eob_run: &mut u32,
    nonzero: &mut u64,
) -> Option<()> {
    if *eob_run > 0 {
        *eob_run -= 1;
        return Some(());
    }
    let mut at = *band.start();
    while at <= *band.end() {
        let symbol = bits.code(table)?;
        if symbol.size == 0 && symbol.run < 15 {
            *eob_run = (1 << symbol.run) - 1 + bits.take(symbol.run);
            break;
        }
        at += symbol.run as usize;
        if symbol.size > 0 {
            bits.take(symbol.size);
            *nonzero |= 1 << (at <= *band.end()).then_some(at)?;
        }
        at += 1;
    }
    Some(())
}

/// Skips a block in an AC refinement scan and records new non-zero coefficients (G.1.2.3).
fn refine(
    bits: &mut BitReader<'_>,
    table: &HuffmanTable,
    band: &RangeInclusive<usize>,
    eob_run: &mut u32,
    nonzero: &mut u64,
) -> Option<()> {
    let mut at = *band.start();
    while *eob_run == 0 && at <= *band.end() {
        let symbol = bits.code(table)?;
        if symbol.size == 0 && symbol.run < 15 {
            *eob_run = (1 << symbol.run) + bits.take(symbol.run);
            break;
        }
        bits.take(symbol.size);
        let mut zeros = symbol.run;
        while at <= *band.end() {
            if *nonzero >> at & 1 == 1 {
                bits.take(1);
            } else if zeros == 0 {
                break;
            } else {
                zeros -= 1;
            }
            at += 1;
        }
        if symbol.size > 0 {
            *nonzero |= 1 << (at <= *band.end()).then_some(at)?;
        }
        at += 1;
    }
    if *eob_run > 0 {
        *eob_run -= 1;
        for _ in (at..=*band.end()).filter(|at| *nonzero >> at & 1 == 1) {
            bits.take(1);
        }
    }
    Some(())
}

fn truncated() -> SlideError {
    damaged("it is truncated")
}

fn inconsistent() -> SlideError {
    damaged("its scans do not match its header")
}
