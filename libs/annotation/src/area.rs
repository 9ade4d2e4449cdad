//! The one meaning of an area.
//!
//! A ring encloses all that it goes around, in either direction and however often. A polygon is its first ring without
//! the others, but one that lies wholly outside the first is a further part. Several polygons are their union.

use crate::{
    crossing_limit,
    error::Result,
    geometry::{Extent, Point, Polygon},
};
use i_overlay::{
    core::{
        fill_rule::FillRule,
        overlay::{IntOverlayOptions, Overlay},
        overlay_rule::OverlayRule,
        solver::Solver,
    },
    i_float::int::point::IntPoint,
};
use std::{cell::RefCell, collections::BTreeSet};

/// The library is exact because it computes with integers.
const STEPS_PER_PIXEL: f64 = 1e6;

pub(crate) type GridPoint = IntPoint<i64>;
/// The first corner is not repeated.
pub(crate) type Ring = Vec<GridPoint>;

thread_local! {
    /// Its buffers serve all cells of a file.
    static OVERLAY: RefCell<Overlay<i64>> = RefCell::new(Overlay::new_custom(
        0, IntOverlayOptions { ogc: true, ..IntOverlayOptions::keep_all_points() }, Solver::default()));
}

/// Valid polygons that do not overlap.
#[derive(Debug, Clone, Default)]
pub(crate) struct Area(Vec<Vec<Ring>>);

impl Area {
    pub(crate) fn of(polygons: &[Polygon]) -> Result<Self> {
        Self::of_grid(&on_grid(polygons))
    }

    fn of_grid(polygons: &[Vec<Ring>]) -> Result<Self> {
        crossing_limit::check(polygons.iter().flatten())?;
        Ok(Self::union(polygons.iter().map(|rings| Self::of_polygon(rings)).collect()))
    }

    fn of_polygon(rings: &[Ring]) -> Self {
        let mut areas =
            rings.iter().map(|ring| Self(vec![vec![ring.clone()]]).combine(OverlayRule::Subject, &Self::default()));
        let outer = areas.next().unwrap_or_default();
        if rings.len() < 2 {
            return outer;
        }
        let holes = Self::union(areas.collect());
        let inside = outer.combine(OverlayRule::Difference, &holes);
        // A hole lies wholly outside if it loses nothing to the outer ring.
        let identity = |rings: &Vec<Ring>| (rings[0].iter().min().copied(), double_area(&rings[0]));
        let whole: BTreeSet<_> = holes.0.iter().map(identity).collect();
        let mut outside = holes.combine(OverlayRule::Difference, &outer);
        outside.0.retain(|part| whole.contains(&identity(part)));
        if outside.is_empty() { inside } else { Self::union(vec![inside, outside]) }
    }

    fn union(mut areas: Vec<Self>) -> Self {
        if areas.len() < 2 {
            return areas.pop().unwrap_or_default();
        }
        Self(areas.into_iter().flat_map(|area| area.0).collect()).combine(OverlayRule::Subject, &Self::default())
    }

    fn combine(&self, rule: OverlayRule, other: &Self) -> Self {
        OVERLAY.with_borrow_mut(|overlay| {
            overlay.reinit_with_subj_and_clip(&self.0, &other.0);
            Self(overlay.overlay(rule, FillRule::NonZero))
        })
    }

    fn combine_checked(&self, rule: OverlayRule, other: &Self) -> Result<Self> {
        crossing_limit::check(self.0.iter().chain(&other.0).flatten())?;
        Ok(self.combine(rule, other))
    }

    pub(crate) fn without(&self, other: &Self) -> Result<Self> {
        self.combine_checked(OverlayRule::Difference, other)
    }

    pub(crate) fn within(&self, extent: &Extent) -> Self {
        self.combine(OverlayRule::Intersect, &Self(on_grid(&[vec![extent.ring()]])))
    }

    /// Whether the two differ only by strips that are, on average, no wider than `tolerance` pixels.
    pub(crate) fn is_near(&self, other: &Self, tolerance: f64) -> Result<bool> {
        Ok(self.combine_checked(OverlayRule::Xor, other)?.0.iter().all(|strip| {
            let border: f64 = strip
                .iter()
                .flat_map(|ring| edges(ring))
                .map(|[a, b]| ((a.x - b.x) as f64).hypot((a.y - b.y) as f64))
                .sum();
            double_area_of_polygon(strip) as f64 <= border * tolerance * STEPS_PER_PIXEL
        }))
    }

    pub(crate) fn is_smaller_than(&self, other: &Self) -> bool {
        let size = |area: &Self| area.0.iter().map(|rings| double_area_of_polygon(rings)).sum::<i128>();
        size(self) < size(other)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn into_polygons(self) -> Vec<Polygon> {
        let point = |at: &GridPoint| Point::new(at.x as f64 / STEPS_PER_PIXEL, at.y as f64 / STEPS_PER_PIXEL);
        let closed = |ring: &Ring| ring.iter().chain(ring.first()).map(point).collect();
        self.0.iter().map(|rings| rings.iter().map(closed).collect()).collect()
    }
}

/// Returns valid polygons with the same meaning, or `None` if these are valid.
pub(crate) fn repaired(polygons: &[Polygon]) -> Result<Option<Vec<Polygon>>> {
    let given = on_grid(polygons);
    let area = Area::of_grid(&given)?;
    let summary = |polygons: &[Vec<Ring>]| {
        let of_polygon =
            |rings: &Vec<Ring>| (rings.len(), rings.iter().map(Vec::len).sum::<usize>(), double_area_of_polygon(rings));
        let mut all: Vec<_> = polygons.iter().map(of_polygon).collect();
        all.sort_unstable();
        all
    };
    Ok((summary(&given) != summary(&area.0)).then(|| area.into_polygons()))
}

fn on_grid(polygons: &[Polygon]) -> Vec<Vec<Ring>> {
    let steps = |value: f64| (value * STEPS_PER_PIXEL).round() as i64;
    let ring = |points: &Vec<Point>| {
        let mut ring: Ring = points.iter().map(|point| IntPoint::new(steps(point.x), steps(point.y))).collect();
        ring.dedup();
        if ring.first() == ring.last() {
            ring.pop();
        }
        ring
    };
    polygons.iter().map(|rings| rings.iter().map(ring).collect()).collect()
}

pub(crate) fn edges(ring: &[GridPoint]) -> impl Iterator<Item = [GridPoint; 2]> {
    ring.iter().zip(ring.iter().cycle().skip(1)).map(|(from, to)| [*from, *to])
}

fn double_area(ring: &[GridPoint]) -> i128 {
    edges(ring).map(|[a, b]| i128::from(a.x) * i128::from(b.y) - i128::from(b.x) * i128::from(a.y)).sum::<i128>().abs()
}

fn double_area_of_polygon(rings: &[Ring]) -> i128 {
    rings.iter().map(|ring| double_area(ring)).reduce(|rest, hole| rest - hole).unwrap_or(0)
}
