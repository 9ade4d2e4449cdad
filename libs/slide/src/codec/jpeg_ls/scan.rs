//! Decodes one scan of a JPEG-LS image, as in annexes A and B of the standard.

use std::ops::Range;

/// Log2 of the samples that one bit of a run stands for, by run index.
const RUN_ORDERS: [u8; 32] =
    [0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5, 5, 6, 6, 7, 7, 8, 9, 10, 11, 12, 13, 14, 15];
const REGULAR_CONTEXTS: usize = 365;
/// No valid code stands for more.
const CODE_MAX: i64 = 1 << 17;

#[derive(Clone, Copy)]
pub(super) struct Parameters {
    max: i64,
    /// The largest error of a sample.
    near: i64,
    thresholds: [i64; 3],
    /// Statistics are halved after this many samples.
    reset: i64,
    /// The number of distinct errors.
    range: i64,
    /// The longest code, in bits.
    limit: i64,
}

impl Parameters {
    /// `presets` has the maximum, three thresholds and the reset value. 0 means the default.
    pub(super) fn new(precision: u8, near: u8, presets: [u16; 5]) -> Result<Self, String> {
        let preset = |index: usize, default: i64| if presets[index] == 0 { default } else { presets[index].into() };
        let (max, near) = (preset(0, (1 << precision) - 1), i64::from(near));
        if max >= 1 << precision || near > max / 2 {
            return Err("its coding parameters are invalid".into());
        }
        let (mut thresholds, mut least) = ([0; 3], near + 1);
        for (index, (basic, base, per_near)) in [(3, 2, 3), (7, 3, 5), (21, 4, 7)].into_iter().enumerate() {
            let default = match max {
                128.. => (max.min(4095) + 128) / 256 * (basic - base) + base + per_near * near,
                _ => (basic / (256 / (max + 1)) + per_near * near).max(base),
            };
            least = if (least..=max).contains(&default) { default } else { least };
            thresholds[index] = preset(index + 1, least);
        }
        let (range, bits) = ((max + 2 * near) / (2 * near + 1) + 1, bits_for(max + 1).max(2));
        Ok(Self { max, near, thresholds, reset: preset(4, 64), range, limit: 2 * (bits + bits.max(8)) })
    }

    /// Maps a gradient to -4 to 4.
    fn quantize(&self, gradient: i64) -> i64 {
        let size = gradient.abs();
        let above = self.thresholds.iter().filter(|threshold| size >= **threshold).count() as i64;
        if size <= self.near { 0 } else { gradient.signum() * (1 + above) }
    }

    fn reconstruct(&self, predicted: i64, error: i64) -> i64 {
        let step = 2 * self.near + 1;
        let value = match predicted + error * step {
            value if value < -self.near => value + self.range * step,
            value if value > self.max + self.near => value - self.range * step,
            value => value,
        };
        value.clamp(0, self.max)
    }
}

/// Returns the bits needed to tell `count` values apart.
fn bits_for(count: i64) -> i64 {
    (64 - (count - 1).leading_zeros()).into()
}

/// The statistics of the errors in one kind of neighbourhood.
#[derive(Clone, Copy)]
struct Context {
    magnitudes: i64,
    /// The sum of the errors. At the end of runs, the number of negative ones.
    bias: i64,
    correction: i64,
    count: i64,
}

impl Context {
    fn code_bits(&self, magnitudes: i64) -> i64 {
        (0..32).find(|bits| self.count << bits >= magnitudes).unwrap_or(32)
    }

    fn add(&mut self, magnitude: i64, bias: i64, reset: i64) {
        (self.magnitudes, self.bias) = (self.magnitudes + magnitude, self.bias + bias);
        if self.count == reset {
            (self.magnitudes, self.bias, self.count) = (self.magnitudes >> 1, self.bias >> 1, self.count >> 1);
        }
        self.count += 1;
    }
}

pub(super) struct ScanDecoder<'a> {
    bytes: std::slice::Iter<'a, u8>,
    byte: u8,
    bits_left: u32,
    parameters: Parameters,
    /// The last two are for the samples that end runs.
    contexts: [Context; REGULAR_CONTEXTS + 2],
}

impl<'a> ScanDecoder<'a> {
    pub(super) fn new(bytes: &'a [u8], parameters: Parameters) -> Self {
        let context = Context { magnitudes: ((parameters.range + 32) / 64).max(2), bias: 0, correction: 0, count: 1 };
        Self { bytes: bytes.iter(), byte: 0, bits_left: 0, parameters, contexts: [context; REGULAR_CONTEXTS + 2] }
    }

    /// Fills in `components` of an image with `count` samples per pixel. They are coded together if `by_sample`, and
    /// otherwise line by line.
    pub(super) fn decode(
        &mut self,
        image: &mut [u16],
        width: usize,
        count: usize,
        components: Range<usize>,
        by_sample: bool,
    ) -> Option<()> {
        let together = if by_sample { components.len() } else { 1 };
        // Lines have a pixel of margin at each end.
        let line = vec![0; (width + 2) * together];
        let mut groups: Vec<_> =
            components.step_by(together).map(|first| (first, line.clone(), line.clone(), 0)).collect();
        for row in image.chunks_exact_mut(width * count) {
            for (first, above, line, run_index) in &mut groups {
                std::mem::swap(above, line);
                above.copy_within(width * together..(width + 1) * together, (width + 1) * together);
                line[..together].copy_from_slice(&above[together..2 * together]);
                self.line(above, line, together, run_index)?;
                for (to, from) in row.chunks_exact_mut(count).zip(line[together..].chunks_exact(together)) {
                    to[*first..].iter_mut().zip(from).for_each(|(to, from)| *to = *from as u16);
                }
            }
        }
        Some(())
    }

    /// Decodes a line of pixels with `count` samples each.
    fn line(&mut self, above: &[i64], line: &mut [i64], count: usize, run_index: &mut usize) -> Option<()> {
        let (mut at, end) = (count, line.len() - count);
        while at < end {
            let mut contexts = [0; 3];
            for (context, at) in contexts.iter_mut().zip(at..at + count) {
                let gradients = [
                    above[at + count] - above[at],
                    above[at] - above[at - count],
                    above[at - count] - line[at - count],
                ];
                *context = gradients.into_iter().fold(0, |sum, gradient| 9 * sum + self.parameters.quantize(gradient));
            }
            if contexts == [0; 3] {
                let run_end = at + count * self.run_len((end - at) / count, run_index)?;
                (at..run_end).for_each(|at| line[at] = line[at - count]);
                at = run_end;
                if at == end {
                    break;
                }
                for at in at..at + count {
                    line[at] = self.run_end(line[at - count], above[at], count == 1, *run_index)?;
                }
                *run_index = run_index.saturating_sub(1);
            } else {
                for (context, at) in contexts.into_iter().zip(at..at + count) {
                    let (left, top) = (line[at - count], above[at]);
                    let predicted = (left + top - above[at - count]).clamp(left.min(top), left.max(top));
                    line[at] = self.regular(context, predicted)?;
                }
            }
            at += count;
        }
        Some(())
    }

    fn regular(&mut self, signed_context: i64, predicted: i64) -> Option<i64> {
        let (index, sign) = (signed_context.unsigned_abs() as usize, if signed_context < 0 { -1 } else { 1 });
        let (mut context, parameters) = (self.contexts[index], self.parameters);
        let predicted = (predicted + sign * context.correction).clamp(0, parameters.max);
        let bits = context.code_bits(context.magnitudes);
        let code = self.code(bits, parameters.limit)?;
        let is_mirrored = bits == 0 && parameters.near == 0 && 2 * context.bias <= -context.count;
        let error = if (code & 1 == 1) == is_mirrored { code >> 1 } else { !(code >> 1) };
        context.add(error.abs(), error * (2 * parameters.near + 1), parameters.reset);
        if context.bias <= -context.count {
            context.bias = (context.bias + context.count).max(1 - context.count);
            context.correction = (context.correction - 1).max(-128);
        } else if context.bias > 0 {
            context.bias = (context.bias - context.count).min(0);
            context.correction = (context.correction + 1).min(127);
        }
        self.contexts[index] = context;
        Some(parameters.reconstruct(predicted, sign * error))
    }

    /// Reads the length of a run of equal pixels, in a line that has `left` more.
    fn run_len(&mut self, left: usize, run_index: &mut usize) -> Option<usize> {
        let mut len = 0;
        while len < left {
            let order = RUN_ORDERS[*run_index];
            if self.bits(1)? == 0 {
                return Some(len + self.bits(order.into())? as usize).filter(|len| *len < left);
            }
            len += 1 << order;
            if len <= left {
                *run_index = (*run_index + 1).min(RUN_ORDERS.len() - 1);
            }
        }
        Some(left)
    }

    /// Decodes a sample of the pixel that ends a run.
    fn run_end(&mut self, left: i64, top: i64, is_single: bool, run_index: usize) -> Option<i64> {
        let parameters = self.parameters;
        let is_flat = i64::from(is_single && (left - top).abs() <= parameters.near);
        let index = REGULAR_CONTEXTS + is_flat as usize;
        let mut context = self.contexts[index];
        let bits = context.code_bits(context.magnitudes + is_flat * (context.count >> 1));
        let code = self.code(bits, parameters.limit - i64::from(RUN_ORDERS[run_index]) - 1)?;
        let is_negative = (bits != 0 || 2 * context.bias >= context.count) == ((code + is_flat) & 1 == 1);
        let error = ((code + is_flat + 1) >> 1) * if is_negative { -1 } else { 1 };
        context.add((code + 1 - is_flat) >> 1, (error < 0).into(), parameters.reset);
        self.contexts[index] = context;
        Some(match is_flat {
            1 => parameters.reconstruct(left, error),
            _ => parameters.reconstruct(top, if top < left { -error } else { error }),
        })
    }

    /// Reads a Golomb code with `low_bits`, of at most `limit` bits.
    fn code(&mut self, low_bits: i64, limit: i64) -> Option<i64> {
        let (mut high, escape_bits) = (0, bits_for(self.parameters.range));
        while self.bits(1)? == 0 {
            high += 1;
        }
        let code = if high < limit - escape_bits - 1 {
            high << low_bits | self.bits(low_bits)?
        } else {
            self.bits(escape_bits)? + 1
        };
        (code <= CODE_MAX).then_some(code)
    }

    fn bits(&mut self, count: i64) -> Option<i64> {
        let (mut value, mut count) = (0, count as u32);
        while count > 0 {
            if self.bits_left == 0 {
                // A zero bit follows each byte 0xff.
                self.bits_left = if self.byte == 0xff { 7 } else { 8 };
                self.byte = *self.bytes.next()?;
            }
            let taken = count.min(self.bits_left);
            (self.bits_left, count) = (self.bits_left - taken, count - taken);
            value = value << taken | i64::from(self.byte >> self.bits_left) & ((1 << taken) - 1);
        }
        Some(value)
    }
}
