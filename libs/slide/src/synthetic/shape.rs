//! Outlines of cells and glands as slightly perturbed ellipses, with containment and separation tests and points along
//! the outline. Lengths are level 0 pixels.

use super::noise::{SeededRng, unit_vector};

/// An ellipse whose radius is perturbed by second and third harmonics.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    pub(super) x: f64,
    pub(super) y: f64,
    /// Unit vector of the major axis.
    pub(super) axis: (f64, f64),
    /// Semi-axes.
    pub(super) long: f64,
    pub(super) short: f64,
    wobble: [f64; 4],
}

/// A point of an outline with the outward normal there.
#[derive(Clone, Copy)]
pub(super) struct RingPoint {
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) normal: (f64, f64),
}

impl Shape {
    /// Creates an ellipse whose radius varies by up to the fraction `wobble`.
    pub(super) fn new(
        x: f64,
        y: f64,
        axis: (f64, f64),
        long: f64,
        short: f64,
        wobble: f64,
        rng: &mut SeededRng,
    ) -> Self {
        let mut part = || rng.between(-wobble, wobble) * 0.25;
        Shape { x, y, axis, long, short, wobble: [part(), part(), part(), part()] }
    }

    fn bulge(&self) -> f64 {
        1.0 + self.wobble.iter().map(|part| part.abs()).sum::<f64>()
    }

    /// Radius, relative to the ellipse's, in the direction of a unit vector of the ellipse's own frame.
    fn radius(&self, u: f64, v: f64) -> f64 {
        let (cos2, sin2) = (u * u - v * v, 2.0 * u * v);
        let (cos3, sin3) = (u * cos2 - v * sin2, u * sin2 + v * cos2);
        let [a, b, c, d] = self.wobble;
        1.0 + a * cos2 + b * sin2 + c * cos3 + d * sin3
    }

    /// Returns the normalised distance from the centre: 1 on the outline and greater outside.
    pub(super) fn level(&self, x: f64, y: f64) -> f64 {
        let (dx, dy) = (x - self.x, y - self.y);
        let u = (dx * self.axis.0 + dy * self.axis.1) / self.long;
        let v = (dy * self.axis.0 - dx * self.axis.1) / self.short;
        let length = (u * u + v * v).sqrt();
        if length < 1e-6 { 0.0 } else { length / self.radius(u / length, v / length) }
    }

    /// Returns the radius of a bounding circle.
    pub(super) fn reach(&self) -> f64 {
        self.long.max(self.short) * self.bulge()
    }

    /// Returns the maximum extent along a unit vector.
    fn extent(&self, dx: f64, dy: f64) -> f64 {
        let u = self.long * (dx * self.axis.0 + dy * self.axis.1);
        let v = self.short * (dy * self.axis.0 - dx * self.axis.1);
        (u * u + v * v).sqrt() * self.bulge()
    }

    /// Returns true if the shapes are at least `gap` apart along the line between their centres. The test is
    /// conservative and exactly symmetric, so all windows agree.
    pub(super) fn is_separated_from(&self, other: &Shape, gap: f64) -> bool {
        let (dx, dy) = (other.x - self.x, other.y - self.y);
        let distance = (dx * dx + dy * dy).sqrt();
        if distance >= self.reach() + other.reach() + gap {
            return true;
        }
        if distance < 1e-6 {
            return false;
        }
        let (dx, dy) = (dx / distance, dy / distance);
        distance >= self.extent(dx, dy) + other.extent(dx, dy) + gap
    }

    /// Returns points about `spacing` apart on the outline inset by `inset`, starting at a random phase.
    pub(super) fn ring(&self, inset: f64, spacing: f64, rng: &mut SeededRng) -> Vec<RingPoint> {
        type Pair = (f64, f64);
        const STEPS: usize = 256;
        const TURN: Pair = (0.999_698_818_696_204, 0.024_541_228_522_912_3);
        let (long, short) = (self.long - inset, self.short - inset);
        if long < 2.0 || short < 2.0 {
            return Vec::new();
        }
        // Arc length, position and normal in the ellipse's frame.
        let mut walk: Vec<(f64, Pair, Pair)> = Vec::with_capacity(STEPS + 1);
        let (mut u, mut v) = (1.0, 0.0);
        let mut length = 0.0;
        for _ in 0..=STEPS {
            let radius = self.radius(u, v);
            let position = (long * radius * u, short * radius * v);
            if let Some((_, last, _)) = walk.last() {
                let (dx, dy) = (position.0 - last.0, position.1 - last.1);
                length += (dx * dx + dy * dy).sqrt();
            }
            walk.push((length, position, unit_vector(u / long, v / short)));
            (u, v) = (u * TURN.0 - v * TURN.1, u * TURN.1 + v * TURN.0);
        }
        let count = (length / spacing).floor();
        let phase = rng.unit();
        let mut ring = Vec::with_capacity(count as usize);
        let turn = |(u, v): (f64, f64)| (u * self.axis.0 - v * self.axis.1, u * self.axis.1 + v * self.axis.0);
        let mut step = 0;
        for index in 0..count as usize {
            let target = (index as f64 + phase) * length / count;
            while step < STEPS && walk[step].0 < target {
                step += 1;
            }
            let (_, position, normal) = walk[step];
            let (dx, dy) = turn(position);
            ring.push(RingPoint { x: self.x + dx, y: self.y + dy, normal: turn(normal) });
        }
        ring
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separated_shapes_do_not_overlap() {
        let mut rng = SeededRng::new(3);
        let mut checked = 0;
        while checked < 300 {
            let mut draw = |range: f64| {
                let (x, y) = (rng.between(0.0, range), rng.between(0.0, range));
                let axis = rng.direction();
                Shape::new(x, y, axis, rng.between(4.0, 14.0), rng.between(3.0, 6.0), 0.2, &mut rng)
            };
            let (one, other) = (draw(30.0), draw(30.0));
            assert_eq!(one.is_separated_from(&other, 2.0), other.is_separated_from(&one, 2.0));
            if !one.is_separated_from(&other, 2.0) {
                continue;
            }
            checked += 1;
            for step in 0..4900 {
                let (x, y) = (f64::from(step % 70) - 20.0, f64::from(step / 70) - 20.0);
                assert!(one.level(x, y) > 1.0 || other.level(x, y) > 1.0);
            }
        }
    }

    #[test]
    fn ring_points_are_inside_and_evenly_spaced() {
        let mut rng = SeededRng::new(8);
        let shape = Shape::new(100.0, 100.0, (0.8, 0.6), 90.0, 50.0, 0.1, &mut rng);
        let ring = shape.ring(12.0, 15.0, &mut rng);
        assert!(ring.len() > 15);
        for (index, point) in ring.iter().enumerate() {
            assert!(shape.level(point.x, point.y) < 1.0);
            assert!(shape.level(point.x + 14.0 * point.normal.0, point.y + 14.0 * point.normal.1) > 1.0);
            let next = ring[(index + 1) % ring.len()];
            let distance = ((next.x - point.x).powi(2) + (next.y - point.y).powi(2)).sqrt();
            assert!((11.0..19.0).contains(&distance), "{distance}");
        }
    }
}
