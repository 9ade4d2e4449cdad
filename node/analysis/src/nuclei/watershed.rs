//! Finds peaks that are separated by valleys, using a watershed.
//!
//! Pixels are visited from the highest value down. An isolated pixel starts a new blob, and a pixel that touches a blob
//! joins it. When two blobs meet, the lower one is merged into the higher. It counts as a separate peak only if the
//! valley between them is deep enough.

/// The least that a blob must have.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BlobLimits {
    pub(super) contrast: u8,
    /// The depth of a valley below the lower peak.
    pub(super) valley: u8,
    /// In pixels.
    pub(super) area: u32,
    /// The area of each of two blobs above the valley between them.
    pub(super) part_area: u32,
}

/// Number of pixels skipped at once if none is high enough.
const STEP: usize = 32;

/// Blob detector with reusable buffers.
#[derive(Debug, Default)]
pub(super) struct BlobDetector {
    limits: BlobLimits,
    /// The highest pixel of each blob that counts.
    pub(super) peaks: Vec<usize>,
    /// Index and height of the pixels above the threshold, in image order.
    high: Vec<(u32, u8)>,
    /// The same indices, stably sorted by descending height.
    order: Vec<u32>,
    /// For each pixel, the blob that its steepest way up ends in, or 0 for none.
    labels: Vec<u32>,
    blobs: Vec<PeakBlob>,
}

#[derive(Debug, Clone, Copy, Default)]
struct PeakBlob {
    /// Union-find parent: the blob that this one was merged into, or itself.
    parent: u32,
    /// The neighbour that gets its pixels if it does not count.
    heir: u32,
    /// Its index in `peaks`.
    counted: Option<usize>,
    peak: u8,
    /// The peak's pixel.
    at: u32,
    area: u32,
    /// The height of its latest pixel, and the area that is higher.
    lowest: u8,
    higher_area: u32,
}

impl PeakBlob {
    /// Pixels of one height are visited row by row. If they counted at a valley, a turned slide would have other nuclei.
    fn descend_to(&mut self, height: u8) -> &mut Self {
        if self.lowest != height {
            self.lowest = height;
            self.higher_area = self.area;
        }
        self
    }
}

impl BlobDetector {
    pub(super) fn new(limits: BlobLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// The index in `peaks` of the blob that has this pixel.
    pub(super) fn blob_at(&self, at: usize) -> Option<usize> {
        let mut blob = &self.blobs[self.labels[at] as usize];
        while blob.heir != 0 {
            blob = &self.blobs[blob.heir as usize];
        }
        blob.counted
    }

    /// All pixels of blobs, each with its blob.
    pub(super) fn pixels(&self) -> impl Iterator<Item = (usize, usize)> {
        self.high.iter().filter_map(|&(at, _)| Some((at as usize, self.blob_at(at as usize)?)))
    }

    /// Finds the blobs, in no particular order. Border pixels are excluded.
    pub(super) fn find(&mut self, image: &[u8], width: usize) {
        self.sort(image, width);
        self.labels.clear();
        self.labels.resize(image.len(), 0);
        self.blobs.clear();
        self.blobs.push(PeakBlob::default());
        self.peaks.clear();
        for index in 0..self.order.len() {
            let at = self.order[index] as usize;
            let height = image[at];
            let (above, below) = (at - width, at + width);
            let (mut own, mut highest) = (0, 0);
            for near in [above, at - 1, at + 1, below, above - 1, above + 1, below - 1, below + 1] {
                let label = self.labels[near];
                if label == 0 {
                    continue;
                }
                if own != 0 && label != own {
                    self.merge(own, label, height);
                }
                if image[near] > highest {
                    (own, highest) = (label, image[near]);
                }
            }
            if own == 0 {
                own = self.blobs.len() as u32;
                self.blobs.push(PeakBlob { parent: own, peak: height, at: at as u32, ..PeakBlob::default() });
            }
            let root = self.root(own);
            self.blobs[root as usize].descend_to(height).area += 1;
            self.labels[at] = own;
        }
        for blob in 1..self.blobs.len() {
            if self.blobs[blob].parent as usize == blob && self.blobs[blob].area >= self.limits.area {
                self.count(blob);
            }
        }
    }

    fn count(&mut self, blob: usize) {
        self.blobs[blob].counted = Some(self.peaks.len());
        self.peaks.push(self.blobs[blob].at as usize);
    }

    /// Counting sort of the pixels above the threshold.
    fn sort(&mut self, image: &[u8], width: usize) {
        self.high.clear();
        let inner = 1..(image.len() / width).saturating_sub(1);
        for start in inner.map(|row| row * width + 1) {
            let row = &image[start..start + width.saturating_sub(2)];
            // Most pixels are background, so skip them in chunks that vectorise.
            for (nth, pixels) in row.chunks(STEP).enumerate() {
                if pixels.iter().fold(0, |max, &height| max.max(height)) >= self.limits.contrast {
                    let at = start + nth * STEP;
                    let high = (at as u32..).zip(pixels).filter(|(_, height)| **height >= self.limits.contrast);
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

    /// Merges what the blobs on the two sides of a valley belong to.
    fn merge(&mut self, one_side: u32, other_side: u32, height: u8) {
        let (own, other) = (self.root(one_side), self.root(other_side));
        if own == other {
            return;
        }
        let rank = |blob: u32| (self.blobs[blob as usize].peak, std::cmp::Reverse(self.blobs[blob as usize].at));
        let (higher, lower, heir) =
            if rank(own) > rank(other) { (own, other, one_side) } else { (other, own, other_side) };
        let PeakBlob { peak, area, higher_area, .. } = *self.blobs[lower as usize].descend_to(height);
        let part_area = higher_area.min(self.blobs[higher as usize].descend_to(height).higher_area);
        if peak - height >= self.limits.valley && part_area >= self.limits.part_area {
            self.count(lower as usize);
        } else {
            self.blobs[lower as usize].heir = heir;
        }
        self.blobs[higher as usize].area += area;
        self.blobs[higher as usize].higher_area += higher_area;
        self.blobs[lower as usize].parent = higher;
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
        let (width, mut blobs) =
            (rows[0].len(), BlobDetector::new(BlobLimits { contrast: 26, valley: 10, area: 8, part_area: 3 }));
        for _ in 0..2 {
            blobs.find(&image, width);
        }
        let mut all: Vec<_> = blobs.peaks.iter().map(|at| (at % width, at / width)).collect();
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
