//! Divides the components into precincts and code-blocks, and collects each block's data from the packets (ISO/IEC
//! 15444-1, annex B).

use super::{
    header_bits::{HeaderBits, TagTree},
    parameters::{Component, Parameters, Progression},
};
use std::ops::Range;

/// The optional markers around a packet header. The first is followed by four more bytes.
const SOP: [u8; 2] = [0xff, 0x91];
const EPH: [u8; 2] = [0xff, 0x92];

pub(super) struct Precinct {
    pub(super) component: usize,
    resolution: usize,
    /// Row and column of its corner in the image.
    position: (usize, usize),
    pub(super) bands: Vec<Subband>,
}

/// A precinct's part of a subband.
pub(super) struct Subband {
    /// 0 to 3 for LL, HL, LH and HH.
    pub(super) orientation: usize,
    pub(super) planes: u32,
    pub(super) step: f32,
    pub(super) blocks: Vec<CodeBlock>,
    first_layers: TagTree,
    empty_planes: TagTree,
}

#[derive(Default)]
pub(super) struct CodeBlock {
    /// Its place among a component's coefficients. Each resolution has its lower one in the upper left corner.
    pub(super) columns: Range<usize>,
    pub(super) rows: Range<usize>,
    pub(super) empty_planes: u32,
    pub(super) passes: u32,
    pub(super) data: Vec<u8>,
    /// Bits that lengths have beyond the initial three.
    length_bits: u32,
    /// Length of its data in the packet that is being read.
    announced: usize,
}

/// Returns all precincts with the data of their blocks, or `None` if the packets are invalid or incomplete.
pub(super) fn read(parameters: &Parameters<'_>, mut data: &[u8]) -> Option<Vec<Precinct>> {
    let mut precincts = Vec::new();
    for (index, component) in parameters.components.iter().enumerate() {
        for resolution in 0..=parameters.levels {
            add_precincts(parameters, index, component, resolution, &mut precincts)?;
        }
    }
    precincts.sort_by_key(|&Precinct { component, resolution, position: (y, x), .. }| match parameters.progression {
        Progression::Layer | Progression::ResolutionLayer => [resolution, component, y, x],
        Progression::ResolutionPosition => [resolution, y, x, component],
        Progression::Position => [y, x, component, resolution],
        Progression::Component => [component, y, x, resolution],
    });
    let shares_layers = |first: &Precinct, second: &Precinct| match parameters.progression {
        Progression::Layer => true,
        Progression::ResolutionLayer => first.resolution == second.resolution,
        _ => false,
    };
    for group in precincts.chunk_by_mut(shares_layers) {
        for layer in 0..parameters.layers {
            for precinct in &mut *group {
                data = precinct.read_packet(layer, data)?;
            }
        }
    }
    Some(precincts)
}

fn add_precincts(
    parameters: &Parameters<'_>,
    index: usize,
    component: &Component<'_>,
    resolution: usize,
    precincts: &mut Vec<Precinct>,
) -> Option<()> {
    let (reduction, is_split) = (parameters.levels - resolution, usize::from(resolution > 0));
    let (size, low) = (component.size_at(reduction), component.size_at(reduction + is_split));
    let side = parameters.precinct_size(resolution);
    // The blocks of the precinct number `nth` along one axis, in the low or the high half of the coefficients.
    let blocks = |axis: usize, nth: usize, is_high: bool| {
        let (half, side) = (if is_high { low[axis]..size[axis] } else { 0..low[axis] }, side[axis] >> is_split);
        let (start, block) = (half.start + nth * side, parameters.block_size[axis]);
        let end = half.end.min(start + side);
        Vec::from_iter((start..end).step_by(block).map(|start| start..end.min(start + block)))
    };
    if side.contains(&is_split) {
        return None;
    }
    for row in 0..size[1].div_ceil(side[1]) {
        for column in 0..size[0].div_ceil(side[0]) {
            let band = |orientation: usize| {
                let (across, down) = (blocks(0, column, orientation & 1 != 0), blocks(1, row, orientation & 2 != 0));
                let (planes, step) = component.quantisation(3 * (resolution - is_split) + orientation)?;
                let in_row = |rows: &Range<usize>| {
                    let block = |columns: &Range<usize>| CodeBlock {
                        columns: columns.clone(),
                        rows: rows.clone(),
                        ..CodeBlock::default()
                    };
                    Vec::from_iter(across.iter().map(block))
                };
                let [first_layers, empty_planes] = [(); 2].map(|()| TagTree::new(across.len(), down.len()));
                Some(Subband {
                    orientation,
                    planes,
                    step,
                    blocks: down.iter().flat_map(in_row).collect(),
                    first_layers,
                    empty_planes,
                })
            };
            let corner = |axis: usize, nth: usize| (nth * side[axis] * component.subsampling[axis]) << reduction;
            let bands = (is_split..=3 * is_split).map(band).collect::<Option<_>>()?;
            precincts.push(Precinct {
                component: index,
                resolution,
                position: (corner(1, row), corner(0, column)),
                bands,
            });
        }
    }
    Some(())
}

impl Precinct {
    /// Returns the data after the packet.
    fn read_packet<'a>(&mut self, layer: u32, data: &'a [u8]) -> Option<&'a [u8]> {
        let mut bits = HeaderBits::new(if data.starts_with(&SOP) { data.get(6..)? } else { data });
        if bits.bit()? {
            self.bands.iter_mut().try_for_each(|band| band.read_header(layer, &mut bits))?;
        }
        let data = bits.finish()?;
        let mut data = data.strip_prefix(&EPH).unwrap_or(data);
        for block in self.bands.iter_mut().flat_map(|band| &mut band.blocks) {
            block.data.extend_from_slice(data.split_off(..std::mem::take(&mut block.announced))?);
        }
        Some(data)
    }
}

impl Subband {
    fn read_header(&mut self, layer: u32, bits: &mut HeaderBits<'_>) -> Option<()> {
        for (index, block) in self.blocks.iter_mut().enumerate() {
            let is_included = match block.passes {
                0 => self.first_layers.read(bits, index, layer + 1)? <= layer,
                _ => bits.bit()?,
            };
            if !is_included {
                continue;
            }
            if block.passes == 0 {
                block.empty_planes = self.empty_planes.read(bits, index, self.planes + 1)?;
            }
            let passes = bits.passes()?;
            while bits.bit()? {
                block.length_bits += 1;
            }
            block.announced = bits.number(3 + block.length_bits + passes.ilog2())? as usize;
            block.passes += passes;
        }
        Some(())
    }
}
