//! Finds fat, of which a section shows only the walls: wide clear spaces in a net of thin tissue.

use super::{cells::Cells, surfaces::Surface};
use crate::grid::Grid;

/// Half the width from which tissue is no wall. The lumen of a gland or a vessel lies in such tissue.
const SOLID_RADIUS_UM: f64 = 12.0;
/// Loose cells and crumbs are shorter.
const WALL_UM_MIN: f64 = 100.0;
/// A square of twice this does not fit into the largest fat cell.
const CELL_RADIUS_UM_MAX: f64 = 64.0;
/// The gaps in loose stroma are narrower than twice this.
const CELL_RADIUS_UM_MIN: f64 = 8.0;

pub(super) fn mark(surfaces: &mut Grid<Surface>, cells: &Cells) {
    let tissue = surfaces.map(Surface::is_tissue);
    let solid_radius = cells.across(SOLID_RADIUS_UM);
    let beside_solid = tissue.shrunk(solid_radius).grown(2 * solid_radius);
    let thin = tissue.with(&beside_solid, |is_tissue, is_beside| is_tissue && !is_beside);
    let mut walls = thin.map(|_| false);
    // A wall is often too pale to show everywhere.
    for patch in thin.grown(1).patches() {
        if patch.sides[0].max(patch.sides[1]) >= cells.across(WALL_UM_MIN) {
            walls.fill(&patch, true);
        }
    }
    if walls.count() == 0 {
        return;
    }
    let enclosed = walls.with(&thin, bool::min).closed(cells.across(CELL_RADIUS_UM_MAX));
    let clear = surfaces.with(&enclosed, |surface, is_enclosed| is_enclosed && surface == Surface::Glass);
    let radius = cells.across(CELL_RADIUS_UM_MIN);
    // Twice as far back, to fill the cells' corners.
    let fat = clear.shrunk(radius).grown(2 * radius).with(&clear, bool::min);
    *surfaces = surfaces.with(&fat, |surface, is_fat| if is_fat { Surface::Fat } else { surface });
}
