//! The tile on which a synthetic slide is painted.

use super::shape::Shape;

/// Tile size of first-generation Aperio scanners.
pub(super) const TILE: u32 = 240;

pub(super) const SIDE: usize = TILE as usize;

/// A tile's stain amounts and its position on the slide.
pub(super) struct Canvas {
    pub(super) x: i64,
    pub(super) y: i64,
    pub(crate) eosin: Vec<i16>,
    pub(crate) haematoxylin: Vec<i16>,
}

impl Canvas {
    pub(crate) fn new(x: i64, y: i64) -> Self {
        Canvas { x, y, eosin: vec![0; SIDE * SIDE], haematoxylin: vec![0; SIDE * SIDE] }
    }

    /// Both stains of `count` pixels from (x, y) of the canvas to the right.
    pub(super) fn run(&mut self, x: usize, y: usize, count: usize) -> (&mut [i16], &mut [i16]) {
        let range = y * SIDE + x..y * SIDE + x + count;
        (&mut self.eosin[range.clone()], &mut self.haematoxylin[range])
    }

    /// Both stains of one pixel.
    pub(super) fn at(&mut self, x: usize, y: usize) -> (&mut i16, &mut i16) {
        (&mut self.eosin[y * SIDE + x], &mut self.haematoxylin[y * SIDE + x])
    }

    /// Calls `paint(x, y, level, stains)` for each pixel whose [`Shape::level`] is below `limit`. x and y are slide
    /// coordinates.
    pub(crate) fn stamp(
        &mut self,
        shape: &Shape,
        limit: f64,
        mut paint: impl FnMut(i32, i32, f32, &mut i16, &mut i16),
    ) {
        let reach = shape.reach() * limit + 1.0;
        let span = |middle: f64, from: i64| {
            let from = from as f64;
            let low = (middle - reach - from).floor().clamp(0.0, f64::from(TILE)) as usize;
            let high = (middle + reach - from).ceil().clamp(0.0, f64::from(TILE)) as usize;
            low..high
        };
        let (columns, rows) = (span(shape.x, self.x), span(shape.y, self.y));
        for row in rows {
            for column in columns.clone() {
                let (x, y) = (self.x + column as i64, self.y + row as i64);
                let level = shape.level(x as f64 + 0.5, y as f64 + 0.5);
                if level < limit {
                    let (eosin, haematoxylin) = self.at(column, row);
                    paint(x as i32, y as i32, level as f32, eosin, haematoxylin);
                }
            }
        }
    }

    pub(crate) fn touches(&self, shape: &Shape) -> bool {
        let reach = shape.reach() + 10.0;
        let near = |at: f64, from: i64| at + reach > from as f64 && at - reach < (from + i64::from(TILE)) as f64;
        near(shape.x, self.x) && near(shape.y, self.y)
    }
}
