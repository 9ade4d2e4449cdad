//! Reads the coding style and the quantisation (ISO/IEC 15444-1, A.6), and decides whether this decoder supports them.

use super::{
    super::codestream::{COD, CodestreamHeader, LAYERS_MAX},
    bit_planes::{PassOptions, SIDE_MAX},
};

const QCD: u16 = 0xff5c;
const QCC: u16 = 0xff5d;
/// Lengths of tile-parts and packets, the registration of components, and comments.
const IGNORED_MARKERS: [u16; 5] = [0xff55, 0xff57, 0xff58, 0xff63, 0xff64];

/// Flags of the code-block style.
const RESET_CONTEXTS: u8 = 0x02;
const PREDICTABLE_TERMINATION: u8 = 0x10;
const SEGMENTATION_SYMBOLS: u8 = 0x20;
/// The depth of an unsigned 8-bit component, as SIZ codes it.
const EIGHT_BITS: u8 = 7;

/// Sizes are width and height.
pub(super) struct Parameters<'a> {
    pub(super) components: Vec<Component<'a>>,
    pub(super) progression: Progression,
    pub(super) layers: u32,
    pub(super) has_colour_transform: bool,
    /// Number of wavelet decompositions.
    pub(super) levels: usize,
    pub(super) block_size: [usize; 2],
    pub(super) pass_options: PassOptions,
    /// Two exponents for each resolution. Empty if precincts have the default size.
    precincts: &'a [u8],
}

/// The order of packets, named by its outer loops.
#[derive(Clone, Copy)]
pub(super) enum Progression {
    Layer,
    ResolutionLayer,
    ResolutionPosition,
    Position,
    Component,
}

pub(super) struct Component<'a> {
    size: [usize; 2],
    pub(super) subsampling: [usize; 2],
    /// The body of its QCD or QCC segment.
    quantisation: &'a [u8],
}

impl<'a> Parameters<'a> {
    pub(super) fn of(header: &CodestreamHeader<'a>) -> Option<Self> {
        use Progression as P;
        let (mut style, mut default, mut own) = (None, None, vec![None; header.components.len()]);
        for &(marker, body) in &header.segments {
            match marker {
                COD if style.is_none() => style = Some(body),
                QCD if default.is_none() => default = Some(body),
                QCC => *own.get_mut(usize::from(*body.first()?))? = Some(&body[1..]),
                _ if IGNORED_MARKERS.contains(&marker) => {}
                _ => return None,
            }
        }
        // The zero selects the irreversible wavelet.
        let &[flags @ ..8, order, 0, layers, transform @ ..2, levels, width, height, options, 0, ref precincts @ ..] =
            style?
        else {
            return None;
        };
        let size = [header.size.width, header.size.height];
        let component = |(&[depth, x, y], own): (&[u8; 3], Option<&'a [u8]>)| {
            let subsampling = [x, y].map(|factor| usize::from(factor.max(1)));
            let size = [0, 1].map(|axis| size[axis].div_ceil(subsampling[axis]));
            (depth == EIGHT_BITS).then_some(Component { size, subsampling, quantisation: own.or(default)? })
        };
        let parameters = Self {
            components: header.components.iter().zip(own).map(component).collect::<Option<_>>()?,
            progression: *[P::Layer, P::ResolutionLayer, P::ResolutionPosition, P::Position, P::Component]
                .get(usize::from(order))?,
            layers: layers.into(),
            has_colour_transform: transform == 1,
            levels: levels.into(),
            block_size: [4 << width, 4 << height],
            pass_options: PassOptions {
                resets_contexts: options & RESET_CONTEXTS != 0,
                has_segmentation_symbols: options & SEGMENTATION_SYMBOLS != 0,
            },
            precincts: if flags & 1 == 1 { precincts } else { &[] },
        };
        let is_supported = header.is_one_tile_at_origin
            && (1..=LAYERS_MAX).contains(&layers.into())
            && parameters.block_size.iter().all(|side| *side <= SIDE_MAX)
            && options & !(RESET_CONTEXTS | PREDICTABLE_TERMINATION | SEGMENTATION_SYMBOLS) == 0
            && (transform == 0 || parameters.components.get(..3)?.iter().all(|component| component.size == size));
        is_supported.then_some(parameters)
    }

    pub(super) fn precinct_size(&self, resolution: usize) -> [usize; 2] {
        let exponents = self.precincts.get(resolution).unwrap_or(&0xff);
        [1 << (exponents & 15), 1 << (exponents >> 4)]
    }
}

impl Component<'_> {
    /// Returns the size after halving it `reduction` times.
    pub(super) fn size_at(&self, reduction: usize) -> [usize; 2] {
        self.size.map(|side| side.div_ceil(1 << reduction))
    }

    /// Returns the number of bit planes and the step of a subband, counted from the lowest (E.1). The subband's gain is left
    /// to the wavelet.
    pub(super) fn quantisation(&self, band: usize) -> Option<(u32, f32)> {
        let (style, steps) = self.quantisation.split_first()?;
        // Style 1 derives all steps from the first, and style 2 lists them.
        let (index, decrement) = match style & 31 {
            1 => (0, band.saturating_sub(1) / 3),
            2 => (band, 0),
            _ => return None,
        };
        let step = u16::from_be_bytes(*steps.as_chunks().0.get(index)?);
        let exponent = u32::from(step >> 11).checked_sub(decrement as u32)?;
        let planes = (exponent + u32::from(style >> 5)).checked_sub(1)?;
        Some((planes, (1.0 + f32::from(step & 2047) / 2048.0) * 2_f32.powi(8 - exponent as i32)))
    }
}
