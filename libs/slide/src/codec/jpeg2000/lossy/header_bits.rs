//! The codes of packet headers (ISO/IEC 15444-1, B.10). `None` means that the data ends too early.

/// Reads bits most significant first. The byte after 0xff has only seven.
pub(super) struct HeaderBits<'a> {
    rest: &'a [u8],
    byte: u8,
    unread: u32,
}

impl<'a> HeaderBits<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, byte: 0, unread: 0 }
    }

    pub(super) fn bit(&mut self) -> Option<bool> {
        if self.unread == 0 {
            self.unread = if self.byte == 0xff { 7 } else { 8 };
            self.byte = *self.rest.split_off_first()?;
        }
        self.unread -= 1;
        Some(self.byte >> self.unread & 1 == 1)
    }

    pub(super) fn number(&mut self, bits: u32) -> Option<u32> {
        (0..bits).try_fold(0_u32, |number, _| Some(number.checked_mul(2)? | u32::from(self.bit()?)))
    }

    /// Reads a number of coding passes (table B.4).
    pub(super) fn passes(&mut self) -> Option<u32> {
        let mut passes = 1;
        for bits in [1, 1, 2, 5, 7] {
            let more = self.number(bits)?;
            passes += more;
            if more != (1 << bits) - 1 {
                break;
            }
        }
        Some(passes)
    }

    /// Returns the bytes after the header, which never ends with 0xff.
    pub(super) fn finish(self) -> Option<&'a [u8]> {
        self.rest.get(usize::from(self.byte == 0xff)..)
    }
}

/// A number for each code-block of a grid, coded as a quadtree of minima that is read only as far as needed.
pub(super) struct TagTree {
    columns: usize,
    /// From the leaves to the root: each node's lower bound, and whether that is its value.
    levels: Vec<Vec<(u32, bool)>>,
}

impl TagTree {
    pub(super) fn new(columns: usize, rows: usize) -> Self {
        let depth = columns.max(rows).next_power_of_two().ilog2();
        let level = |level: u32| vec![(0, false); columns.div_ceil(1 << level) * rows.div_ceil(1 << level)];
        Self { columns, levels: (0..=depth).map(level).collect() }
    }

    /// Returns the number of the block at `index`, or `limit` if it is not below that.
    pub(super) fn read(&mut self, bits: &mut HeaderBits<'_>, index: usize, limit: u32) -> Option<u32> {
        let (column, row, mut bound) = (index % self.columns, index / self.columns, 0);
        for (level, nodes) in self.levels.iter_mut().enumerate().rev() {
            let (value, is_known) = &mut nodes[(row >> level) * self.columns.div_ceil(1 << level) + (column >> level)];
            *value = bound.max(*value);
            while !*is_known && *value < limit {
                *is_known = bits.bit()?;
                *value += u32::from(!*is_known);
            }
            bound = *value;
        }
        Some(bound)
    }
}
