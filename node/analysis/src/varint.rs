//! LEB128 variable-length integers: seven bits per byte, least significant first.

use crate::error::AnalysisError;

/// Appends a number to `out`.
pub(crate) fn put(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Reads the output of [`put`]. The bytes come from another machine and are untrusted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct VarintReader<'a>(pub(crate) &'a [u8]);

impl<'a> VarintReader<'a> {
    /// Reads a number and checks that it is at most `max`.
    pub(crate) fn number(&mut self, max: u64) -> Result<u64, AnalysisError> {
        let mut number = 0_u64;
        for shift in (0..64).step_by(7) {
            let [byte] = *self.bytes(1)? else { break };
            let bits = u64::from(byte & 0x7f);
            if bits << shift >> shift != bits {
                break;
            }
            number |= bits << shift;
            if byte < 0x80 {
                return if number <= max { Ok(number) } else { Err(damaged()) };
            }
        }
        Err(damaged())
    }

    /// Reads a 32-bit number and checks that it is at most `max`.
    pub(crate) fn number_u32(&mut self, max: u32) -> Result<u32, AnalysisError> {
        u32::try_from(self.number(max.into())?).map_err(|_| damaged())
    }

    /// Reads `len` bytes.
    pub(crate) fn bytes(&mut self, len: usize) -> Result<&'a [u8], AnalysisError> {
        let (bytes, rest) = self.0.split_at_checked(len).ok_or_else(damaged)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// Whether all bytes have been read.
    pub(crate) fn is_done(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails if there are trailing bytes.
    pub(crate) fn end(&self) -> Result<(), AnalysisError> {
        if self.is_done() { Ok(()) } else { Err(damaged()) }
    }
}

/// The error for malformed input.
pub(crate) fn damaged() -> AnalysisError {
    AnalysisError::Parts("one of them is damaged".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip_and_small_ones_are_short() {
        let numbers = [0, 1, 127, 128, 300, u64::from(u32::MAX), u64::MAX - 1, u64::MAX];
        let mut bytes = Vec::new();
        numbers.iter().for_each(|&number| put(&mut bytes, number));
        let mut reader = VarintReader(&bytes);
        assert_eq!(numbers.map(|_| reader.number(u64::MAX).unwrap()), numbers);
        assert!(reader.is_done() && reader.end().is_ok());
        assert_eq!(bytes.len(), 1 + 1 + 1 + 2 + 2 + 5 + 10 + 10);
    }

    #[test]
    fn malformed_numbers_are_rejected() {
        for bytes in
            [&[][..], &[0x80], &[0xff; 10], &[0xff; 40], &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2]]
        {
            assert!(VarintReader(bytes).number(u64::MAX).is_err(), "{bytes:?}");
        }
        assert!(VarintReader(&[9]).number(8).is_err());
        assert!(VarintReader(&[9]).bytes(2).is_err());
        assert!(VarintReader(&[9]).end().is_err());
    }
}
