//! Finds peaks that are separated by valleys, using a watershed.
//!
//! Pixels are visited from the highest value down. An isolated pixel starts a new blob, and a pixel that touches a blob
//! joins it. When two blobs meet, the lower one is merged into the higher. It counts as a separate peak only if the
//! valley between them is deep enough.

/// Minimum contrast of a blob, in units of 1/256 optical density.
const CONTRAST_MIN: u8 = 26;
/// Minimum depth of a valley below the lower peak, in the same unit.
const VALLEY_MIN: u8 = 10;
/// Minimum area of a blob, in pixels.
const AREA_MIN: u32 = 8;
/// Minimum area of each of two blobs above the valley between them.
const PART_AREA_MIN: u32 = 3;
/// Number of pixels skipped at once if none is high enough.
const STEP: usize = 32;

/// Blob detector with reusable buffers.
#[derive(Debug, Default)]
pub(super) struct BlobDetector {
    /// Index and height of the pixels above the threshold, in image order.
    high: Vec<(u32, u8)>,
    /// The same indices, stably sorted by descending height.
    order: Vec<u32>,
    /// Blob index of each pixel, or 0 for none.
    labels: Vec<u32>,
    blobs: Vec<PeakBlob>,
}

#[derive(Debug, Clone, Copy, Default)]
struct PeakBlob {
    /// Union-find parent: the blob that this one was merged into, or itself.
    parent: u32,
    peak: u8,
    /// The peak's pixel.
    at: u32,
    area: u32,
}

impl BlobDetector {
    /// Calls `found` with the column and row of each peak, in no particular order. Border pixels are excluded.
    pub(super) fn find(&mut self, image: &[u8], width: usize, mut found: impl FnMut(usize, usize)) {
        self.sort(image, width);
        self.labels.clear();
        self.labels.resize(image.len(), 0);
        self.blobs.clear();
        self.blobs.push(PeakBlob::default());
        let mut found = |at: u32| found(at as usize % width, at as usize / width);
        for index in 0..self.order.len() {
            let at = self.order[index] as usize;
            let height = image[at];
            let (above, below) = (at - width, at + width);
            let mut own = 0;
            for near in [above - 1, above, above + 1, at - 1, at + 1, below - 1, below, below + 1] {
                let label = self.labels[near];
                if label != 0 && label != own {
                    own = self.merge(own, label, height, &mut found);
                }
            }
            if own == 0 {
                own = self.blobs.len() as u32;
                self.blobs.push(PeakBlob { parent: own, peak: height, at: at as u32, area: 0 });
            }
            self.blobs[own as usize].area += 1;
            self.labels[at] = own;
        }
        let roots = self.blobs.iter().enumerate().skip(1).filter(|(index, blob)| blob.parent as usize == *index);
        roots.filter(|(_, blob)| blob.area >= AREA_MIN).for_each(|(_, blob)| found(blob.at));
    }

    /// Counting sort of the pixels above the threshold.
    fn sort(&mut self, image: &[u8], width: usize) {
        self.high.clear();
        let inner = 1..(image.len() / width).saturating_sub(1);
        for start in inner.map(|row| row * width + 1) {
            let row = &image[start..start + width.saturating_sub(2)];
            // Most pixels are background, so skip them in chunks that vectorise.
            for (nth, pixels) in row.chunks(STEP).enumerate() {
                if pixels.iter().fold(0, |max, &height| max.max(height)) >= CONTRAST_MIN {
                    let at = start + nth * STEP;
                    let high = (at as u32..).zip(pixels).filter(|(_, height)| **height >= CONTRAST_MIN);
                    self.high.extend(high.map(|(at, &height)| (at, height)));
                }
            }
        }
        let mut starts = [0_u32; 256];
        self.high.iter().for_each(|&(_, height)| starts[usize::from(height)] += 1);
        let mut all = 0;
        for count in starts.iter_mut().rev() {
            all += std::mem::replace(count, all);
        }
        self.order.resize(self.high.len(), 0);
        for &(at, height) in &self.high {
            let next = &mut starts[usize::from(height)];
            self.order[*next as usize] = at;
            *next += 1;
        }
    }

    /// Merges a pixel's blob `own` (0 for none) with the neighbouring blob `label` and returns the result.
    fn merge(&mut self, own: u32, label: u32, height: u8, found: &mut impl FnMut(u32)) -> u32 {
        let other = self.root(label);
        if own == 0 || own == other {
            return other;
        }
        let rank = |blob: u32| (self.blobs[blob as usize].peak, std::cmp::Reverse(self.blobs[blob as usize].at));
        let (higher, lower) = if rank(own) > rank(other) { (own, other) } else { (other, own) };
        let PeakBlob { peak, at, area, .. } = self.blobs[lower as usize];
        let merged = &mut self.blobs[higher as usize];
        if peak - height >= VALLEY_MIN && area.min(merged.area) >= PART_AREA_MIN {
            found(at);
        }
        merged.area += area;
        self.blobs[lower as usize].parent = higher;
        higher
    }

    fn root(&mut self, mut label: u32) -> u32 {
        while self.blobs[label as usize].parent != label {
            let next = self.blobs[label as usize].parent;
            self.blobs[label as usize].parent = self.blobs[next as usize].parent;
            label = next;
        }
        label
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(rows: &[&str]) -> Vec<(usize, usize)> {
        // Heights from 0 to 9, ten apart.
        let image: Vec<u8> = rows.iter().flat_map(|row| row.bytes().map(|digit| (digit - b'0') * 10)).collect();
        let mut all = Vec::new();
        let mut blobs = BlobDetector::default();
        for _ in 0..2 {
            all.clear();
            blobs.find(&image, rows[0].len(), |column, row| all.push((column, row)));
        }
        all.sort_unstable();
        all
    }

    #[test]
    fn only_a_deep_valley_separates_two_blobs() {
        assert_eq!(found(&["000000000", "055505550", "058505950", "055505550", "000000000"]), [(2, 2), (6, 2)]);
        assert_eq!(found(&["000000000", "057777770", "058676790", "057777770", "000000000"]), [(7, 2)]);
        assert_eq!(found(&["000000000", "088848880", "088848980", "088848880", "000000000"]), [(1, 1), (6, 2)]);
    }

    #[test]
    fn small_and_faint_blobs_are_ignored() {
        assert_eq!(found(&["0000000", "0222220", "0222220", "0222220", "0000000"]), []);
        assert_eq!(found(&["0000000", "0990000", "0990000", "0000000", "0000000"]), []);
        // A speck on a blob's edge is a part of it.
        assert_eq!(found(&["00000000", "07770000", "07774900", "07770000", "00000000"]), [(5, 2)]);
        // Border pixels are handled by the neighbouring strip.
        assert_eq!(found(&["9999", "9999", "9999", "9999"]), []);
    }
}
