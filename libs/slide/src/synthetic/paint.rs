//! Paints a tile: background tissue, then glands and vessels, then nuclei. Finally converts stain amounts to colours.
//!
//! This module defines the appearance of objects. `cells` decides their positions.

use super::{
    canvas::{Canvas, SIDE, TILE},
    cell_and_gland_placement::{Cells, Nucleus, NucleusKind, Structure, StructureKind},
    noise::{SeededRng, Texture, hash},
    planar_rgb::Planes,
    stain::Transmittance,
    stroma::StromaPainter,
    tissue::{LATTICE_STEP, Lattice, TissueModel},
};

/// Interpolates `stain` towards `amount` by `weight`.
fn blend(stain: &mut i16, amount: f32, weight: f32) {
    *stain = (f32::from(*stain) * (1.0 - weight) + amount * weight) as i16;
}

/// Returns a pixel's coverage, given its distance from the edge (positive inside).
fn cover(distance: f32) -> f32 {
    (distance + 0.5).clamp(0.0, 1.0)
}

/// Textures and tables shared by all tiles of a slide.
pub(super) struct Painter {
    stroma: StromaPainter,
    grain: Texture,
    light: Transmittance,
}

impl Painter {
    pub(super) fn new(model: &TissueModel) -> Self {
        let grain = Texture::white(hash(model.seed, 9, 9));
        Painter { stroma: StromaPainter::new(model), grain, light: Transmittance::new() }
    }

    /// Paints one variant of a bare glass tile.
    pub(super) fn glass(&self, variant: u32) -> Planes {
        self.to_rgb(&Canvas::new(i64::from(variant * TILE), i64::from(variant * TILE)))
    }

    /// Paints the tile at (x, y), or returns `None` if it is only glass. `lattice_from` is the lattice's origin.
    pub(super) fn tile(
        &self,
        lattice: &Lattice,
        lattice_from: (i64, i64),
        cells: &Cells,
        x: i64,
        y: i64,
    ) -> Option<Planes> {
        let mut canvas = Canvas::new(x, y);
        let step = i64::from(LATTICE_STEP);
        let node = (((x - lattice_from.0) / step) as usize, ((y - lattice_from.1) / step) as usize);
        if !self.stroma.paint(&mut canvas, lattice, node) {
            return None;
        }
        for structure in &cells.structures {
            if canvas.touches(&structure.shape) {
                self.structure(&mut canvas, structure);
            }
        }
        let touched: Vec<_> = cells.nuclei.iter().filter(|nucleus| canvas.touches(&nucleus.shape)).collect();
        // Paint cell bodies first so that they cannot cover a neighbouring nucleus.
        touched.iter().for_each(|nucleus| self.body(&mut canvas, nucleus));
        touched.iter().for_each(|nucleus| self.nucleus(&mut canvas, nucleus));
        Some(self.to_rgb(&canvas))
    }

    fn to_rgb(&self, canvas: &Canvas) -> Planes {
        let mut planes = Planes::new(TILE, TILE);
        for y in 0..SIDE {
            // Vary the offset per tile, keeping the run inside the texture.
            let shift = ((canvas.x / i64::from(TILE) * 61) & 0xFF) as i32;
            let grain = self.grain.run(shift, (canvas.y + y as i64) as i32, SIDE);
            for (x, grain) in grain.iter().enumerate() {
                let index = y * SIDE + x;
                let noise = 128 + 3 * i32::from(*grain);
                planes.set(index, self.light.colour(canvas.eosin[index], canvas.haematoxylin[index], noise));
            }
        }
        planes
    }

    fn structure(&self, canvas: &mut Canvas, structure: &Structure) {
        match structure.kind {
            StructureKind::Crypt => self.crypt(canvas, structure),
            StructureKind::Vessel => self.vessel(canvas, structure),
        }
    }

    fn crypt(&self, canvas: &mut Canvas, crypt: &Structure) {
        let mottle = self.stroma.mottle();
        let (short, wall) = (crypt.shape.short as f32, crypt.wall as f32);
        let warm = SeededRng::new(crypt.salt).between(0.85, 1.15) as f32;
        canvas.stamp(&crypt.shape, 1.1, |x, y, level, eosin, haematoxylin| {
            let inside = (1.0 - level) * short;
            let grain = mottle.texel(x, y);
            // A thin clear line, then the basement membrane.
            blend(eosin, 18.0, 0.55 * cover(2.2 - (inside + 2.0).abs()));
            if inside < -0.5 {
                return;
            }
            let body = cover(inside);
            let apical = (inside / wall).clamp(0.0, 1.0);
            let lumen = cover(inside - wall + 2.5 * grain);
            let brim = (1.0 - (inside - wall + 3.0).abs() * 0.4).clamp(0.0, 1.0);
            blend(eosin, warm * (104.0 - 26.0 * apical + 30.0 * brim) + 20.0 * grain, body);
            blend(haematoxylin, 66.0 - 36.0 * apical + 12.0 * grain, body);
            let slime = (grain - 0.25).clamp(0.0, 0.5);
            blend(eosin, 6.0 + 50.0 * slime, lumen);
            blend(haematoxylin, 4.0 + 70.0 * slime, lumen);
        });
        for drop in &crypt.inclusions {
            let short = drop.short as f32;
            canvas.stamp(drop, 1.2, |x, y, level, eosin, haematoxylin| {
                let weight = 0.88 * cover((1.0 - level) * short);
                let grain = mottle.texel(x * 2, y * 2);
                blend(eosin, 16.0 + 10.0 * grain, weight);
                blend(haematoxylin, 34.0 + 16.0 * grain, weight);
            });
        }
    }

    fn vessel(&self, canvas: &mut Canvas, vessel: &Structure) {
        let mottle = self.stroma.mottle();
        let (short, wall) = (vessel.shape.short as f32, vessel.wall as f32);
        canvas.stamp(&vessel.shape, 1.15, |x, y, level, eosin, haematoxylin| {
            let inside = (1.0 - level) * short;
            let grain = mottle.texel(x, y);
            let layers = mottle.texel((inside * 5.0) as i32, 77);
            let lumen = cover(inside - wall + 1.2 * grain);
            blend(eosin, 135.0 + 40.0 * layers + 20.0 * grain, cover(inside));
            blend(haematoxylin, 20.0 + 6.0 * grain, cover(inside));
            blend(eosin, 3.0, lumen);
            blend(haematoxylin, 0.0, lumen);
        });
        for cell in &vessel.inclusions {
            let short = cell.short as f32;
            canvas.stamp(cell, 1.3, |_, _, level, eosin, haematoxylin| {
                let weight = 0.95 * cover((1.0 - level) * short);
                blend(eosin, 205.0 + 60.0 * level * level, weight);
                blend(haematoxylin, 0.0, weight);
            });
        }
    }

    /// Paints the cytoplasm of a free cell.
    fn body(&self, canvas: &mut Canvas, nucleus: &Nucleus) {
        let (size, red, blue, strength) = match nucleus.kind {
            NucleusKind::Plasma => (1.75, 100.0, 72.0, 0.75),
            NucleusKind::Eosinophil => (1.75, 250.0, 8.0, 0.9),
            _ => return,
        };
        let mottle = self.stroma.mottle();
        let mut rng = SeededRng::new(nucleus.salt);
        let (dx, dy) = rng.direction();
        let mut body = nucleus.shape;
        body.x += dx * 2.6;
        body.y += dy * 2.6;
        let short = body.short as f32;
        canvas.stamp(&body, size, |x, y, level, eosin, haematoxylin| {
            let weight = strength * ((size as f32 - level) * short * 0.5).clamp(0.0, 1.0);
            let grain = mottle.texel(x * 3, y * 3);
            blend(eosin, red + 50.0 * grain, weight);
            blend(haematoxylin, blue, weight);
        });
    }

    fn nucleus(&self, canvas: &mut Canvas, nucleus: &Nucleus) {
        let (dark, clumps, hollow) = match nucleus.kind {
            NucleusKind::Lymphocyte => (365.0, 110.0, 40.0),
            NucleusKind::Plasma => (335.0, 130.0, 60.0),
            NucleusKind::Eosinophil => (350.0, 90.0, 20.0),
            NucleusKind::Epithelial => (262.0, 100.0, 80.0),
            NucleusKind::Spindle => (290.0, 90.0, 40.0),
        };
        let mottle = self.stroma.mottle();
        let mut rng = SeededRng::new(nucleus.salt ^ 0xD1CE);
        let dark = dark * rng.between(0.88, 1.15) as f32;
        let (shift_x, shift_y) = (rng.bits() as i32 >> 8, rng.bits() as i32 >> 8);
        let spot = (nucleus.kind == NucleusKind::Epithelial && rng.chance(0.6)).then(|| {
            let (dx, dy) = rng.direction();
            (nucleus.shape.x + 1.8 * dx, nucleus.shape.y + 1.8 * dy)
        });
        let short = nucleus.shape.short as f32;
        canvas.stamp(&nucleus.shape, 1.35, |x, y, level, eosin, haematoxylin| {
            let weight = cover((1.0 - level) * short * 0.7);
            if weight <= 0.0 {
                return;
            }
            let grain = mottle.texel(x * 2 + shift_x, y * 2 + shift_y);
            // Chromatin gathers at the envelope, more so in large pale nuclei.
            let envelope = level * level * level;
            let mut amount = dark + clumps * grain + hollow * (envelope - 0.6);
            if let Some((sx, sy)) = spot {
                let (dx, dy) = (f64::from(x) + 0.5 - sx, f64::from(y) + 0.5 - sy);
                let square = (dx * dx + dy * dy) as f32;
                amount += 130.0 * (1.0 - square * 0.22).max(0.0);
            }
            blend(eosin, 74.0 + 16.0 * grain, weight);
            blend(haematoxylin, amount, weight);
        });
    }
}
