//! Places glands, vessels and cells.
//!
//! Guarantees the ground truth count: every nucleus is entirely on the slide and no two touch. A nucleus belongs to the
//! window that contains its centre, so windows that tile the slide count it exactly once.

use super::noise::{SeededRng, hash};
use super::scatter::{self, ShapeCandidate};
use super::shape::{RingPoint, Shape};
use super::tissue::{Lattice, TissueModel, TissuePoint};

/// Minimum gap between nuclei, so that an analysis can separate them.
const NUCLEUS_GAP: f64 = 3.5;
/// Maximum radius of a nucleus.
const NUCLEUS_REACH: f64 = 15.5;
const NUCLEUS_CELL: f64 = 10.5;
const STRUCTURE_GAP: f64 = 9.0;
/// Maximum radius of a gland or vessel.
const STRUCTURE_REACH: f64 = 150.0;
const STRUCTURE_CELL: f64 = 56.0;
/// Maximum distance outside the lattice at which a structure can displace a nucleus inside it.
const STRUCTURES_BEYOND: f64 = STRUCTURE_REACH + 32.0;
/// Margin that the lattice needs around a window. A multiple of the lattice step.
pub(super) const LATTICE_MARGIN: u32 = 208;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum NucleusKind {
    /// Small, round and dark.
    Lymphocyte,
    /// Like a lymphocyte, in a cell body that takes some of both stains.
    Plasma,
    /// Small, with bright red cytoplasm.
    Eosinophil,
    /// Larger and paler, with a nucleolus.
    Epithelial,
    /// Long and thin, along the fibres.
    Spindle,
}

pub(super) struct Nucleus {
    pub(super) kind: NucleusKind,
    pub(super) shape: Shape,
    /// Random seed for its appearance.
    pub(super) salt: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum StructureKind {
    /// A tubular gland of the mucosa: columnar cells, some filled with mucus, around a narrow lumen.
    Crypt,
    /// A blood vessel, empty or full of red cells.
    Vessel,
}

pub(super) struct Structure {
    pub(super) kind: StructureKind,
    pub(super) shape: Shape,
    /// Thickness of the wall around the lumen.
    pub(super) wall: f64,
    /// Mucus drops of a crypt, red cells of a vessel.
    pub(super) inclusions: Vec<Shape>,
    nuclei: Vec<Nucleus>,
    pub(super) salt: u64,
}

/// The structures and nuclei that intersect a square window.
pub(super) struct Cells {
    pub(super) structures: Vec<Structure>,
    pub(super) nuclei: Vec<Nucleus>,
    /// Number of nuclei whose centre is in the window.
    pub(super) owned: u64,
}

impl Cells {
    /// Generates the contents of the square of `size` pixels at (x, y). `lattice` must cover it, including the margin.
    pub(super) fn in_window(model: &TissueModel, lattice: &Lattice, x: i64, y: i64, size: u32) -> Self {
        let mut structures = structures(model, x, y, size);
        let mut nuclei = loose_nuclei(model, lattice, &structures, x, y, size);
        for structure in &mut structures {
            nuclei.append(&mut structure.nuclei);
        }
        let span = |from: i64| from as f64..(from + i64::from(size)) as f64;
        let (columns, rows) = (span(x), span(y));
        let touches = |shape: &Shape| {
            let reach = shape.reach() + 8.0;
            let clear = |at: f64, span: &std::ops::Range<f64>| at + reach < span.start || at - reach > span.end;
            !clear(shape.x, &columns) && !clear(shape.y, &rows)
        };
        structures.retain(|structure| touches(&structure.shape));
        nuclei.retain(|nucleus| touches(&nucleus.shape));
        let owned = nuclei.iter().filter(|n| columns.contains(&n.shape.x) && rows.contains(&n.shape.y)).count();
        Cells { structures, nuclei, owned: owned as u64 }
    }
}

/// Returns true if the shape is at least one pixel inside the slide.
fn on_slide(model: &TissueModel, shape: &Shape) -> bool {
    let reach = shape.reach() + 1.0;
    shape.x > reach && shape.y > reach && shape.x < model.width - reach && shape.y < model.height - reach
}

fn structures(model: &TissueModel, x: i64, y: i64, size: u32) -> Vec<Structure> {
    let conflict = 2.0 * STRUCTURE_REACH + STRUCTURE_GAP;
    let near = f64::from(LATTICE_MARGIN) + STRUCTURES_BEYOND;
    let around = scatter::margin(conflict) + near;
    let candidates = scatter::cells(x, y, size, around, STRUCTURE_CELL)
        .filter_map(|(column, row)| {
            let mut rng = SeededRng::new(hash(model.seed ^ 0x57A7, column, row));
            let (x, y) = ((column as f64 + rng.unit()) * STRUCTURE_CELL, (row as f64 + rng.unit()) * STRUCTURE_CELL);
            let (kind, shape) = structure_at(model, x, y, &mut rng)?;
            let fits = shape.reach() <= STRUCTURE_REACH && on_slide(model, &shape);
            fits.then(|| ShapeCandidate { column, row, rank: rng.bits(), shape, payload: kind })
        })
        .collect();
    let near = |at: f64, from: i64| at > from as f64 - near && at < from as f64 + f64::from(size) + near;
    scatter::thin(candidates, STRUCTURE_CELL, STRUCTURE_GAP)
        .into_iter()
        .filter(|kept| near(kept.shape.x, x) && near(kept.shape.y, y))
        .map(|kept| populate(kept.payload, kept.shape, kept.rank))
        .collect()
}

/// Proposes a gland or vessel at this point, if one fits.
fn structure_at(model: &TissueModel, x: f64, y: f64, rng: &mut SeededRng) -> Option<(StructureKind, Shape)> {
    let tissue = model.tissue(x, y);
    if tissue.depth < 40.0 {
        return None;
    }
    if tissue.mucosa > 0.8 {
        let short = rng.between(45.0, 60.0);
        let lengthwise = tissue.cut > 0.0;
        let long = if lengthwise { short * rng.between(1.6, 2.2) } else { short * rng.between(1.0, 1.3) };
        let step = 12.0;
        let here = f64::from(tissue.depth);
        let right = f64::from(model.tissue(x + step, y).depth) - here;
        let below = f64::from(model.tissue(x, y + step).depth) - here;
        let inward = super::noise::unit_vector(right, below);
        let axis = if lengthwise { inward } else { rng.direction() };
        let half = if lengthwise { long } else { short };
        let fits = here > half + 36.0 && here + half < f64::from(tissue.mucosa_floor) + 12.0;
        let shape = Shape::new(x, y, axis, long, short, 0.22, rng);
        return (fits && tissue.is_solid(short + 4.0)).then_some((StructureKind::Crypt, shape));
    }
    if tissue.submucosa > 0.7 && rng.chance(0.05) {
        let size = rng.unit();
        let short = 16.0 + 52.0 * size * size;
        let axis = rng.direction();
        let shape = Shape::new(x, y, axis, short * rng.between(1.1, 1.9), short, 0.3, rng);
        return tissue.is_solid(shape.reach() + 10.0).then_some((StructureKind::Vessel, shape));
    }
    None
}

/// Adds the cells of a gland or vessel.
fn populate(kind: StructureKind, shape: Shape, salt: u64) -> Structure {
    let mut rng = SeededRng::new(salt);
    let mut structure =
        Structure { kind, shape, wall: 0.0, inclusions: Vec::new(), nuclei: Vec::new(), salt: rng.bits() };
    match kind {
        StructureKind::Crypt => populate_crypt(&mut structure, &mut rng),
        StructureKind::Vessel => populate_vessel(&mut structure, &mut rng),
    }
    structure
}

fn populate_crypt(crypt: &mut Structure, rng: &mut SeededRng) {
    crypt.wall = crypt.shape.short * rng.between(0.70, 0.80);
    let mucus = rng.between(0.35, 0.75);
    for point in crypt.shape.ring(13.0, 14.0, rng) {
        let (long, short) = (rng.between(6.6, 8.8), rng.between(4.2, 5.0));
        let position = moved(&point, rng.between(-2.0, 1.0));
        let nucleus = Shape::new(position.0, position.1, jitter(point.normal, 0.15, rng), long, short, 0.12, rng);
        add_if_clear(&mut crypt.nuclei, NucleusKind::Epithelial, nucleus, rng.bits());
        if rng.chance(mucus) && crypt.wall > 34.0 {
            let (long, short) = (rng.between(7.5, 10.5), rng.between(5.0, 6.6));
            let position = moved(&point, -19.0);
            crypt.inclusions.push(Shape::new(position.0, position.1, point.normal, long, short, 0.1, rng));
        }
    }
}

fn populate_vessel(vessel: &mut Structure, rng: &mut SeededRng) {
    let short = vessel.shape.short;
    vessel.wall = (short * rng.between(0.14, 0.3)).clamp(5.0, 13.0);
    let lining = vessel.wall + 3.5;
    for point in vessel.shape.ring(lining, 42.0, rng) {
        let (long, short) = (rng.between(7.0, 9.0), rng.between(3.1, 3.5));
        let along = (-point.normal.1, point.normal.0);
        let nucleus = Shape::new(point.x, point.y, along, long, short, 0.1, rng);
        if vessel.shape.short > 14.0 {
            add_if_clear(&mut vessel.nuclei, NucleusKind::Spindle, nucleus, rng.bits());
        }
    }
    if rng.chance(0.6) {
        let (reach, cell) = (vessel.shape.reach(), 11.0);
        let steps = (reach / cell) as i32;
        for (column, row) in (-steps..=steps).flat_map(|row| (-steps..=steps).map(move |column| (column, row))) {
            let x = vessel.shape.x + (f64::from(column) + rng.between(-0.3, 0.3)) * cell;
            let y = vessel.shape.y + (f64::from(row) + rng.between(-0.3, 0.3)) * cell;
            let inside = 1.0 - (lining + 9.0) / short;
            let clear = vessel.nuclei.iter().all(|nucleus| nucleus.shape.level(x, y) > 2.2);
            if vessel.shape.level(x, y) < inside && clear && rng.chance(0.86) {
                let (long, short) = (rng.between(5.2, 6.4), rng.between(4.4, 5.6));
                vessel.inclusions.push(Shape::new(x, y, rng.direction(), long, short, 0.2, rng));
            }
        }
    }
}

fn moved(point: &RingPoint, outwards: f64) -> (f64, f64) {
    (point.x + point.normal.0 * outwards, point.y + point.normal.1 * outwards)
}

/// Rotates a unit vector randomly by up to about `by` radians.
fn jitter(direction: (f64, f64), by: f64, rng: &mut SeededRng) -> (f64, f64) {
    let t = rng.between(-by, by);
    super::noise::unit_vector(direction.0 - direction.1 * t, direction.1 + direction.0 * t)
}

fn add_if_clear(nuclei: &mut Vec<Nucleus>, kind: NucleusKind, shape: Shape, salt: u64) {
    if nuclei.iter().all(|other| other.shape.is_separated_from(&shape, NUCLEUS_GAP)) {
        nuclei.push(Nucleus { kind, shape, salt });
    }
}

/// The nuclei outside glands and vessels.
fn loose_nuclei(
    model: &TissueModel,
    lattice: &Lattice,
    built: &[Structure],
    x: i64,
    y: i64,
    size: u32,
) -> Vec<Nucleus> {
    let around = scatter::margin(2.0 * NUCLEUS_REACH + NUCLEUS_GAP) + NUCLEUS_REACH;
    let candidates = scatter::cells(x, y, size, around, NUCLEUS_CELL)
        .filter_map(|(column, row)| {
            let mut rng = SeededRng::new(hash(model.seed ^ 0xCE11, column, row));
            let (x, y) = ((column as f64 + rng.unit()) * NUCLEUS_CELL, (row as f64 + rng.unit()) * NUCLEUS_CELL);
            let tissue = lattice.at(x, y);
            let (kind, shape) = nucleus_at(&tissue, lattice, x, y, &mut rng)?;
            let fits = tissue.is_solid(shape.reach() * 0.8 + 2.0)
                && on_slide(model, &shape)
                && built.iter().all(|structure| clear_of(structure, &shape));
            fits.then(|| ShapeCandidate { column, row, rank: rng.bits(), shape, payload: kind })
        })
        .collect();
    scatter::thin(candidates, NUCLEUS_CELL, NUCLEUS_GAP)
        .into_iter()
        .map(|kept| Nucleus { kind: kept.payload, shape: kept.shape, salt: kept.rank })
        .collect()
}

/// Whether a nucleus stays outside a structure, and apart from the nuclei in its wall.
fn clear_of(structure: &Structure, nucleus: &Shape) -> bool {
    let outline = &structure.shape;
    let room = nucleus.reach() + NUCLEUS_GAP;
    let (dx, dy) = (nucleus.x - outline.x, nucleus.y - outline.y);
    let reach = outline.reach() + room;
    if dx * dx + dy * dy > reach * reach {
        return true;
    }
    outline.level(nucleus.x, nucleus.y) > 1.0 + room / outline.short
        && structure.nuclei.iter().all(|inner| inner.shape.is_separated_from(nucleus, NUCLEUS_GAP))
}

/// Proposes a nucleus at this point, depending on the tissue layer.
fn nucleus_at(
    tissue: &TissuePoint,
    lattice: &Lattice,
    x: f64,
    y: f64,
    rng: &mut SeededRng,
) -> Option<(NucleusKind, Shape)> {
    if tissue.depth < 6.0 {
        return None;
    }
    let roll = rng.unit();
    let round = |rng: &mut SeededRng| {
        let radius = rng.between(5.0, 6.6);
        Shape::new(x, y, rng.direction(), radius * rng.between(1.0, 1.15), radius, 0.16, rng)
    };
    let spindle = |rng: &mut SeededRng| {
        let axis = jitter(lattice.fibre(x, y), 0.25, rng);
        Shape::new(x, y, axis, rng.between(9.0, 13.5), rng.between(3.2, 3.9), 0.12, rng)
    };
    if tissue.surface > 0.5 {
        let row = (tissue.depth - 16.0).abs() < 6.0;
        let axis = jitter(lattice.inward(x, y), 0.15, rng);
        let shape = Shape::new(x, y, axis, rng.between(7.5, 9.5), rng.between(4.2, 5.0), 0.14, rng);
        return row.then_some((NucleusKind::Epithelial, shape));
    }
    if tissue.lymphoid > 0.5 {
        return (roll < 0.9).then(|| (NucleusKind::Lymphocyte, round(rng)));
    }
    if tissue.mucosa > 0.5 {
        return match roll {
            r if r < 0.15 => Some((NucleusKind::Lymphocyte, round(rng))),
            r if r < 0.30 => Some((NucleusKind::Plasma, round(rng))),
            r if r < 0.34 => Some((NucleusKind::Eosinophil, round(rng))),
            r if r < 0.44 => Some((NucleusKind::Spindle, spindle(rng))),
            _ => None,
        };
    }
    let density = 0.07 * tissue.muscle + 0.035 * tissue.submucosa;
    if roll < f64::from(density) {
        return Some((NucleusKind::Spindle, spindle(rng)));
    }
    (tissue.submucosa > 0.5 && roll > 0.99).then(|| (NucleusKind::Lymphocyte, round(rng)))
}

#[cfg(test)]
mod tests {
    use super::super::Options;
    use super::*;

    const SIZE: u32 = 960;

    fn window(model: &TissueModel, x: i64, y: i64, size: u32) -> Cells {
        let margin = i64::from(LATTICE_MARGIN);
        let lattice = Lattice::over(model, x - margin, y - margin, size + 2 * LATTICE_MARGIN);
        Cells::in_window(model, &lattice, x, y, size)
    }

    #[test]
    fn windows_that_tile_the_slide_agree_with_one_that_covers_it() {
        let model = TissueModel::new(&Options { width: 2 * SIZE, height: SIZE, seed: 11 });
        let key = |n: &Nucleus| (n.shape.x.to_bits(), n.shape.y.to_bits());
        let mut parts: Vec<_> = [0, i64::from(SIZE)]
            .into_iter()
            .flat_map(|x| {
                let end = x as f64 + f64::from(SIZE);
                let cells = window(&model, x, 0, SIZE);
                cells.nuclei.into_iter().filter(move |n| n.shape.x >= x as f64 && n.shape.x < end)
            })
            .map(|nucleus| key(&nucleus))
            .collect();
        let mut whole: Vec<_> = window(&model, 0, 0, 2 * SIZE).nuclei.iter().map(key).collect();
        parts.sort_unstable();
        whole.sort_unstable();
        assert!(whole.len() > 300, "{} nuclei", whole.len());
        assert_eq!(parts, whole);
    }

    #[test]
    fn no_two_nuclei_touch_and_none_leaves_the_slide() {
        let model = TissueModel::new(&Options { width: 2 * SIZE, height: 2 * SIZE, seed: 5 });
        let cells = window(&model, 0, 0, 2 * SIZE);
        assert_eq!(cells.owned, cells.nuclei.len() as u64);
        for (index, one) in cells.nuclei.iter().enumerate() {
            assert!(one.shape.reach() <= NUCLEUS_REACH);
            assert!(on_slide(&model, &one.shape));
            for other in &cells.nuclei[..index] {
                assert!(one.shape.is_separated_from(&other.shape, NUCLEUS_GAP - 1e-9));
            }
        }
    }

    #[test]
    fn no_structure_exceeds_the_maximum_radius() {
        let model = TissueModel::new(&Options { width: 6000, height: 6000, seed: 2 });
        let structures = structures(&model, 0, 0, 6000);
        assert!(structures.len() > 50, "{} structures", structures.len());
        assert!(structures.iter().all(|structure| structure.shape.reach() <= STRUCTURE_REACH));
    }
}
