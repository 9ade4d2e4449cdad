//! A small image of any values, with the filters that find shapes in it.

use std::ops::Range;

#[derive(Debug, Clone)]
pub(crate) struct Grid<T> {
    pub(crate) width: usize,
    /// Row by row.
    pub(crate) values: Vec<T>,
}

/// Places of a grid that hang together.
#[derive(Debug)]
pub(crate) struct Patch {
    pub(crate) places: Vec<usize>,
    /// The first column and row.
    pub(crate) start: [usize; 2],
    pub(crate) sides: [usize; 2],
}

impl Patch {
    pub(crate) fn reaches_border(&self, sides: [usize; 2]) -> bool {
        (0..2).any(|axis| self.start[axis] == 0 || self.start[axis] + self.sides[axis] == sides[axis])
    }
}

impl<T: Copy> Grid<T> {
    pub(crate) fn sides(&self) -> [usize; 2] {
        [self.width, self.values.len() / self.width]
    }

    pub(crate) fn position(&self, place: usize) -> [usize; 2] {
        [place % self.width, place / self.width]
    }

    pub(crate) fn map<U>(&self, convert: impl FnMut(T) -> U) -> Grid<U> {
        Grid { width: self.width, values: self.values.iter().copied().map(convert).collect() }
    }

    pub(crate) fn with<U: Copy, V>(&self, other: &Grid<U>, join: impl Fn(T, U) -> V) -> Grid<V> {
        let pairs = self.values.iter().zip(&other.values);
        Grid { width: self.width, values: pairs.map(|(own, others)| join(*own, *others)).collect() }
    }

    pub(crate) fn part(&self, [columns, rows]: [Range<usize>; 2]) -> Self {
        let lines = self.values.chunks(self.width).take(rows.end).skip(rows.start);
        Self { width: columns.len(), values: lines.flat_map(|line| &line[columns.clone()]).copied().collect() }
    }

    pub(crate) fn fill(&mut self, patch: &Patch, value: T) {
        patch.places.iter().for_each(|place| self.values[*place] = value);
    }
}

impl<T: Copy + Ord> Grid<T> {
    /// The highest value in the square around each place.
    pub(crate) fn grown(&self, radius: usize) -> Self {
        self.filtered(radius, T::max)
    }

    /// The lowest value in the square around each place.
    pub(crate) fn shrunk(&self, radius: usize) -> Self {
        self.filtered(radius, T::min)
    }

    fn filtered(&self, radius: usize, pick: impl Fn(T, T) -> T) -> Self {
        let mut values = self.values.clone();
        let mut before = Vec::new();
        for line in values.chunks_mut(self.width) {
            spread(line, &mut before, 1, radius, &pick);
        }
        spread(&mut values, &mut before, self.width, radius, &pick);
        Self { width: self.width, values }
    }
}

/// Lets each value reach `radius` others on each side, which are `step` apart. The reach doubles with each pass.
fn spread<T: Copy>(values: &mut [T], before: &mut Vec<T>, step: usize, radius: usize, pick: &impl Fn(T, T) -> T) {
    let mut reach = 0;
    while reach < radius {
        let further = (reach + 1).min(radius - reach);
        let shift = (further * step).min(values.len() - step);
        before.clear();
        before.extend_from_slice(values);
        values.iter_mut().zip(&before[shift..]).for_each(|(own, next)| *own = pick(*own, *next));
        values[shift..].iter_mut().zip(before.iter()).for_each(|(own, last)| *own = pick(*own, *last));
        reach += further;
    }
}

impl Grid<bool> {
    /// Fills the gaps into which no square of this radius fits. Beyond the grid, nothing is set.
    pub(crate) fn closed(&self, radius: usize) -> Self {
        let [width, height] = self.sides();
        let padded_width = width + 2 * radius;
        let mut padded = Self { width: padded_width, values: vec![false; padded_width * (height + 2 * radius)] };
        for (to, from) in padded.values.chunks_mut(padded_width).skip(radius).zip(self.values.chunks(width)) {
            to[radius..][..width].copy_from_slice(from);
        }
        padded.grown(radius).shrunk(radius).part([radius..radius + width, radius..radius + height])
    }

    pub(crate) fn count(&self) -> usize {
        self.values.iter().filter(|is_set| **is_set).count()
    }

    pub(crate) fn count_in(&self, patch: &Patch) -> usize {
        patch.places.iter().filter(|place| self.values[**place]).count()
    }

    pub(crate) fn patches(mut self) -> impl Iterator<Item = Patch> {
        (0..self.values.len()).filter_map(move |place| self.take_patch(place))
    }

    fn take_patch(&mut self, first: usize) -> Option<Patch> {
        if !std::mem::take(&mut self.values[first]) {
            return None;
        }
        let mut places = vec![first];
        let mut start = self.position(first);
        let mut end = start;
        let mut visited = 0;
        while let Some(&place) = places.get(visited) {
            visited += 1;
            let [x, y] = self.position(place);
            start = [start[0].min(x), start[1].min(y)];
            end = [end[0].max(x), end[1].max(y)];
            let beside = [place - usize::from(x > 0), place + usize::from(x + 1 < self.width)];
            for next in [beside[0], beside[1], place.wrapping_sub(self.width), place + self.width] {
                if self.values.get_mut(next).is_some_and(std::mem::take) {
                    places.push(next);
                }
            }
        }
        Some(Patch { places, start, sides: [0, 1].map(|axis| end[axis] - start[axis] + 1) })
    }
}
