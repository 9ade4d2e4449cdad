//! Huffman decoding tables (ITU-T T.81: DHT, annexes C and F.2.2.3).

/// Index width of the lookup table.
const LOOKUP_BITS: u32 = 10;
/// Step count that represents end of block. Larger than any coefficient index.
pub(super) const END: usize = 128;
/// Longest code in bits.
const CODE_LEN_MAX: u32 = 16;

pub(super) struct HuffmanTable {
    /// The code counts and symbols from the DHT segment.
    definition: Vec<u8>,
    codes: [PrefixEntry; 1 << LOOKUP_BITS],
    /// Per code length, the smallest 16-bit prefix that belongs to a longer code.
    ends: [u32; CODE_LEN_MAX as usize + 1],
    /// Per code length, the offset from a code to its symbol index.
    first: [i32; CODE_LEN_MAX as usize + 1],
    symbols: [u8; 256],
}

/// The code that matches a bit prefix.
#[derive(Debug, Clone, Copy, Default)]
struct PrefixEntry {
    /// Code length, or 0 if it exceeds [`LOOKUP_BITS`].
    len: u8,
    symbol: u8,
}

/// A decoded Huffman symbol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Symbol {
    /// Code length in bits.
    pub(super) len: u32,
    /// Zeros before the value.
    pub(super) run: u32,
    /// Value length in bits.
    pub(super) size: u32,
    /// Coefficients to advance, including this one, or [`END`] for end of block.
    pub(super) steps: usize,
}

impl HuffmanTable {
    /// Builds a table from 16 code counts followed by the symbols. Returns `None` if they are invalid.
    pub(super) fn new(definition: &[u8]) -> Option<Self> {
        let (counts, values) = definition.split_first_chunk::<16>()?;
        let mut symbols = [0; 256];
        symbols.get_mut(..values.len())?.copy_from_slice(values);
        let mut codes = [PrefixEntry::default(); 1 << LOOKUP_BITS];
        let (mut ends, mut first) = ([0; CODE_LEN_MAX as usize + 1], [0; CODE_LEN_MAX as usize + 1]);
        let (mut code, mut index) = (0u32, 0usize);
        for (len, &count) in (1..).zip(counts) {
            first[len as usize] = index as i32 - code as i32;
            for &symbol in values.get(index..index + usize::from(count))? {
                if let Some(rest) = LOOKUP_BITS.checked_sub(len) {
                    let prefixes = (code << rest) as usize..((code + 1) << rest) as usize;
                    codes.get_mut(prefixes)?.fill(PrefixEntry { len: len as u8, symbol });
                }
                code += 1;
            }
            index += usize::from(count);
            if code > 1 << len {
                return None;
            }
            ends[len as usize] = code << (CODE_LEN_MAX - len);
            code <<= 1;
        }
        (index == values.len()).then(|| Self { definition: definition.into(), codes, ends, first, symbols })
    }

    pub(super) fn has_definition(&self, definition: &[u8]) -> bool {
        self.definition == definition
    }

    /// Decodes the code at the top of `bits`. Returns `None` if it is invalid.
    #[inline]
    pub(super) fn symbol(&self, bits: u64) -> Option<Symbol> {
        self.short(bits).or_else(|| self.search(bits))
    }

    /// Decodes a code of at most [`LOOKUP_BITS`] bits.
    #[inline]
    pub(super) fn short(&self, bits: u64) -> Option<Symbol> {
        let PrefixEntry { len, symbol } = self.codes[(bits >> (u64::BITS - LOOKUP_BITS)) as usize];
        (len > 0).then(|| Symbol::new(len.into(), symbol))
    }

    #[cold]
    fn search(&self, bits: u64) -> Option<Symbol> {
        let bits = (bits >> (u64::BITS - CODE_LEN_MAX)) as u32;
        let len = (1..=CODE_LEN_MAX).find(|&len| bits < self.ends[len as usize])?;
        let code = (bits >> (CODE_LEN_MAX - len)) as i32;
        let symbol = *self.symbols.get(usize::try_from(code + self.first[len as usize]).ok()?)?;
        Some(Symbol::new(len, symbol))
    }
}

impl Symbol {
    /// Extracts the value from `bits`, which must start with this symbol's code.
    #[inline(always)]
    pub(super) fn value(self, bits: u64) -> i32 {
        if self.size == 0 { 0 } else { extend(bits << (self.len & 63), self.size) }
    }

    #[inline(always)]
    fn new(len: u32, symbol: u8) -> Self {
        let (run, size) = (u32::from(symbol >> 4), u32::from(symbol & 15));
        let steps = if size == 0 && run < 15 { END } else { run as usize + 1 };
        Self { len, run, size, steps }
    }
}

/// Decodes the top `size` bits (at least one) as a signed value (F.2.2.1, EXTEND). A leading 0 means negative.
#[inline(always)]
fn extend(bits: u64, size: u32) -> i32 {
    let value = (bits >> (u64::BITS.wrapping_sub(size) & 63)) as i32;
    // All ones if the first bit is 1.
    let positive = (bits as i64 >> (u64::BITS - 1)) as i32;
    value + (!positive & NEGATIVE_OFFSETS[(size & 15) as usize])
}

/// Offset for negative values, by size.
const NEGATIVE_OFFSETS: [i32; 16] = {
    let mut offsets = [0; 16];
    let mut size = 0;
    while size < 16 {
        offsets[size] = 1 - (1 << size);
        size += 1;
    }
    offsets
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_extended_as_the_standard_does() {
        let extended = |bits: u64, size: u32| extend(bits << (64 - size) | 1, size);
        assert_eq!([0, 1].map(|bits| extended(bits, 1)), [-1, 1]);
        assert_eq!([0, 3, 4, 7].map(|bits| extended(bits, 3)), [-7, -4, 4, 7]);
        assert_eq!((extended(0, 10), extended(1023, 10), extended(512, 10)), (-1023, 1023, 512));
    }

    #[test]
    fn lookup_and_search_agree_on_every_code() {
        // Codes of 2, 3, 4 … 16 bits.
        let mut definition = vec![0; 16];
        let symbols = [0x01, 0x00, 0x52, 0xf0, 0x1a, 0x03, 0x11, 0x21, 0x31, 0x41, 0x51, 0x61, 0x71, 0x81, 0x91];
        definition[1..].fill(1);
        definition.extend(symbols);
        let table = HuffmanTable::new(&definition).unwrap();
        for (len, symbol) in (2..=16u32).zip(symbols) {
            let first = (2..len).fold(0u64, |code, _| (code + 1) << 1);
            let found = table.search(first << (64 - len)).unwrap();
            assert_eq!(table.symbol(first << (64 - len)).unwrap(), found);
            assert_eq!((found.len, found.size), (len, u32::from(symbol & 15)), "{symbol:#x}");
        }
        assert!(table.symbol(u64::MAX).is_none(), "no code is all ones");
    }

    #[test]
    fn inconsistent_tables_are_rejected() {
        let table = |counts: &[u8], symbols: usize| {
            let mut definition = counts.to_vec();
            definition.resize(16 + symbols, 0);
            HuffmanTable::new(&definition).is_some()
        };
        assert!(table(&[2], 2));
        assert!(!table(&[3], 3), "three codes of one bit");
        assert!(!table(&[2, 1], 3), "no prefix is left for a longer code");
        assert!(!table(&[1], 2) && !table(&[2], 1), "more or fewer symbols than codes");
        assert!(!table(&[0, 0, 0, 0, 0, 0, 0, 0, 200, 200], 400));
        assert!(HuffmanTable::new(&[0; 15]).is_none());
    }
}
