//! Reads the tables and parameters needed to decode a scan. Assumes well-formed markers, because the header has already
//! been parsed.

use super::{huffman::HuffmanTable, idct::Quanta, lookup::HuffmanLookup};

/// DC and AC Huffman tables and their combined lookups. Cached between JPEGs, because the tiles of an image share them.
#[derive(Default)]
pub(super) struct HuffmanCache {
    tables: [[Option<HuffmanTable>; 4]; 2],
    /// Indexed by DC table, then AC table.
    lookup: [[Option<Box<HuffmanLookup>>; 4]; 4],
}

/// A component's tables.
#[derive(Clone, Copy)]
pub(super) struct ComponentCodes<'a> {
    pub(super) dc: &'a HuffmanTable,
    pub(super) ac: &'a HuffmanTable,
    pub(super) lookup: &'a HuffmanLookup,
}

impl HuffmanCache {
    pub(super) fn codes(&self, component: &Component) -> Option<ComponentCodes<'_>> {
        let Component { dc, ac, .. } = *component;
        Some(ComponentCodes {
            dc: self.tables[0][dc].as_ref()?,
            ac: self.tables[1][ac].as_ref()?,
            lookup: self.lookup[dc][ac].as_deref()?,
        })
    }

    /// Builds a component's combined lookup if it is not cached.
    fn prepare(&mut self, component: &Component) {
        let Component { dc, ac, .. } = *component;
        if self.lookup[dc][ac].is_none()
            && let (Some(dc_table), Some(ac_table)) = (&self.tables[0][dc], &self.tables[1][ac])
        {
            self.lookup[dc][ac] = Some(HuffmanLookup::new(dc_table, ac_table));
        }
    }

    /// Builds the tables of a DHT segment unless identical ones are cached.
    fn define(&mut self, mut segment: &[u8], defined: &mut [[bool; 4]; 2]) -> Option<()> {
        while let Some((&kind, rest)) = segment.split_first() {
            let (class, slot) = (usize::from(kind >> 4), usize::from(kind & 15));
            let symbols: usize = rest.get(..16)?.iter().map(|&count| usize::from(count)).sum();
            let (definition, rest) = rest.split_at_checked(16 + symbols)?;
            let table = self.tables.get_mut(class)?.get_mut(slot)?;
            if !table.as_ref().is_some_and(|table| table.has_definition(definition)) {
                // Limit the size of DC differences (F.1.2.1.1) so that sums stay in range.
                if class == 0 && definition[16..].iter().any(|&size| size > 11) {
                    return None;
                }
                *table = Some(HuffmanTable::new(definition)?);
                match class {
                    0 => self.lookup[slot] = Default::default(),
                    _ => self.lookup.iter_mut().for_each(|lookup| lookup[slot] = None),
                }
            }
            defined[class][slot] = true;
            segment = rest;
        }
        Some(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JpegColor {
    Grey,
    Rgb,
    YCbCr,
}

/// A component of the frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct Component {
    id: u8,
    /// Block columns and rows per MCU.
    pub(super) blocks: (usize, usize),
    quantization: usize,
    dc: usize,
    ac: usize,
}

/// Parameters for decoding a scan.
#[derive(Debug)]
pub(super) struct BaselineHeader {
    pub(super) width: usize,
    pub(super) height: usize,
    pub(super) components: Vec<Component>,
    pub(super) color: JpegColor,
    quantization: [Option<Quanta>; 4],
    /// MCUs between restart markers, or 0 if there are none.
    pub(super) restart: usize,
    /// Offset of the scan data.
    pub(super) scan: usize,
}

impl BaselineHeader {
    /// Reads the markers of an 8-bit JPEG and updates `tables`. Returns `None` for unsupported variants.
    pub(super) fn read(jpeg: &[u8], tables: &mut HuffmanCache) -> Option<Self> {
        let mut header = Self {
            width: 0,
            height: 0,
            components: Vec::new(),
            color: JpegColor::YCbCr,
            quantization: [const { None }; 4],
            restart: 0,
            scan: 0,
        };
        let (mut defined, mut jfif, mut adobe) = ([[false; 4]; 2], false, None);
        let mut at = 2;
        loop {
            let fill = jpeg.get(at..)?.iter().take_while(|&&byte| byte == 0xff).count();
            let marker = *jpeg.get(at + fill)?;
            at += fill + 1;
            let len = usize::from(u16::from_be_bytes(*jpeg.get(at..)?.first_chunk()?));
            let segment = jpeg.get(at + 2..at + len)?;
            at += len;
            match marker {
                0xc0 | 0xc1 => header.frame(segment)?,
                0xc4 => tables.define(segment, &mut defined)?,
                0xdb => header.quantization(segment)?,
                0xdd => header.restart = usize::from(u16::from_be_bytes(*segment.first_chunk()?)),
                0xe0 => jfif |= segment.starts_with(b"JFIF\0"),
                0xee if segment.starts_with(b"Adobe") => adobe = segment.get(11).copied(),
                0xda => break header.scan(segment, &defined)?,
                // Comments and application segments.
                0xe1..=0xed | 0xef | 0xfe | 0xee => {}
                _ => return None,
            }
        }
        header.scan = at;
        header.components.iter().for_each(|component| tables.prepare(component));
        let ids: Vec<u8> = header.components.iter().map(|component| component.id).collect();
        // Infer the colour space as libjpeg does (jdapimin.c).
        header.color = match adobe {
            _ if ids.len() == 1 => JpegColor::Grey,
            _ if jfif => JpegColor::YCbCr,
            Some(0) => JpegColor::Rgb,
            None if ids == *b"RGB" => JpegColor::Rgb,
            _ => JpegColor::YCbCr,
        };
        Some(header)
    }

    /// Returns the block columns and rows of an MCU's first component.
    pub(super) fn luma_blocks(&self) -> (usize, usize) {
        self.components.first().map_or((1, 1), |luma| luma.blocks)
    }

    /// Returns the number of MCU columns and rows.
    pub(super) fn mcus(&self) -> (usize, usize) {
        let (across, down) = self.luma_blocks();
        (self.width.div_ceil(8 * across), self.height.div_ceil(8 * down))
    }

    /// Returns a component's quantisation table.
    pub(super) fn quanta(&self, component: &Component) -> Option<&Quanta> {
        self.quantization[component.quantization].as_ref()
    }

    fn frame(&mut self, segment: &[u8]) -> Option<()> {
        let (&[precision, h1, h0, w1, w0, count], listed) = segment.split_first_chunk()?;
        self.width = usize::from(u16::from_be_bytes([w1, w0]));
        self.height = usize::from(u16::from_be_bytes([h1, h0]));
        let read = |entry: &[u8; 3]| {
            let &[id, sampling, quantization] = entry;
            let blocks = (usize::from(sampling >> 4), usize::from(sampling & 15));
            (quantization < 4).then_some(Component { id, blocks, quantization: quantization.into(), dc: 0, ac: 0 })
        };
        let listed = listed.get(..3 * usize::from(count))?.as_chunks().0;
        self.components = listed.iter().map(read).collect::<Option<_>>()?;
        let supported = match self.components.as_mut_slice() {
            // A single component is not interleaved, regardless of its sampling factors.
            [grey] => {
                grey.blocks = (1, 1);
                true
            }
            [luma, blue, red] => {
                let subsampled = luma.blocks != (1, 1);
                // libjpeg upsamples narrower images differently.
                matches!(luma.blocks, (1 | 2, 1 | 2))
                    && (blue.blocks, red.blocks) == ((1, 1), (1, 1))
                    && (!subsampled || self.width > 4)
            }
            _ => false,
        };
        (precision == 8 && supported && self.width > 0 && self.height > 0).then_some(())
    }

    fn quantization(&mut self, mut segment: &[u8]) -> Option<()> {
        while let Some((&kind, rest)) = segment.split_first() {
            let (wide, slot) = (kind >> 4, usize::from(kind & 15));
            let len = if wide == 0 { 64 } else { 128 };
            let (values, rest) = rest.split_at_checked(len)?;
            let mut quanta = Quanta([0; 64]);
            for (index, quantum) in quanta.0.iter_mut().enumerate() {
                *quantum = match wide {
                    0 => i16::from(values[index]),
                    1 => i16::from_be_bytes([values[2 * index], values[2 * index + 1]]),
                    _ => return None,
                };
            }
            *self.quantization.get_mut(slot)? = Some(quanta);
            segment = rest;
        }
        Some(())
    }

    /// Reads a scan header, which must list all components.
    fn scan(&mut self, segment: &[u8], defined: &[[bool; 4]; 2]) -> Option<()> {
        let (&count, rest) = segment.split_first()?;
        let (listed, rest) = rest.split_at_checked(2 * usize::from(count))?;
        if self.components.is_empty() || usize::from(count) != self.components.len() || *rest != [0, 63, 0] {
            return None;
        }
        for (component, listed) in self.components.iter_mut().zip(listed.chunks_exact(2)) {
            (component.dc, component.ac) = (usize::from(listed[1] >> 4), usize::from(listed[1] & 15));
            let ready = *defined[0].get(component.dc)? && *defined[1].get(component.ac)?;
            if listed[0] != component.id || !ready || self.quantization[component.quantization].is_none() {
                return None;
            }
        }
        Some(())
    }
}
