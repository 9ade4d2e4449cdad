//! Refuses scribbles before they are repaired. A ring of n corners can cross itself n²/2 times, and each takes memory.

use crate::{
    area::{GridPoint, Ring, edges},
    error::{ReadError, Result},
};

const CORNERS_MAX: usize = 1_000_000;
const CROSSINGS_ALWAYS_ALLOWED: usize = 10_000;
const CROSSINGS_PER_CORNER_MAX: usize = 20;
const CROSSINGS_MAX: usize = 500_000;
/// Pairs of edges that are compared. Takes a few seconds.
const PAIRS_MAX: usize = 2_000_000_000;

pub(crate) fn check_corners(corners: usize) -> Result<()> {
    if corners > CORNERS_MAX {
        return Err(ReadError::too_large(format!("a shape has more than {CORNERS_MAX} corners: simplify it")));
    }
    Ok(())
}

pub(crate) fn check<'a>(rings: impl Iterator<Item = &'a Ring> + Clone) -> Result<()> {
    let corners: usize = rings.clone().map(Vec::len).sum();
    check_corners(corners)?;
    let allowed = (CROSSINGS_ALWAYS_ALLOWED + CROSSINGS_PER_CORNER_MAX * corners).min(CROSSINGS_MAX);
    if corners * corners / 2 <= allowed {
        return Ok(());
    }
    let mut sorted: Vec<_> = rings.flat_map(|ring| edges(ring)).map(|[a, b]| [a.min(b), a.max(b)]).collect();
    sorted.sort_unstable();
    let (mut meetings, mut pairs) = (0, 0);
    for (nth, edge) in sorted.iter().enumerate() {
        let later = &sorted[nth + 1..];
        let beside = &later[..later.partition_point(|other| other[0].x <= edge[1].x)];
        meetings += beside.iter().filter(|other| meet(*edge, **other)).count();
        pairs += beside.len();
        // Neighbours meet at each corner.
        if meetings > allowed + corners || pairs > PAIRS_MAX {
            return Err(ReadError::too_large(format!(
                "an outline is too tangled (the limit is {allowed} crossings): check the order of its corners"
            )));
        }
    }
    Ok(())
}

/// For edges whose ranges of x overlap.
fn meet([a, b]: [GridPoint; 2], [c, d]: [GridPoint; 2]) -> bool {
    let side = |from: GridPoint, to: GridPoint, at: GridPoint| {
        (i128::from(to.x - from.x) * i128::from(at.y - from.y) - i128::from(to.y - from.y) * i128::from(at.x - from.x))
            .signum()
    };
    a.y.min(b.y) <= c.y.max(d.y)
        && c.y.min(d.y) <= a.y.max(b.y)
        && side(a, b, c) * side(a, b, d) <= 0
        && side(c, d, a) * side(c, d, b) <= 0
}
