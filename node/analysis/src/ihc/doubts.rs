//! Looks closely at a sample of what was scored as positive, for signs that it is not DAB in nuclei.
//!
//! The limits lie between the values of 40 public pictures of Ki-67, and those of 21 of HER2 and lymphocytes and of drawn pigment.

use crate::{
    colour_deconvolution::{Densities, Stains, UNIT},
    colour_sample::{PIXEL_UM, fields},
    counter_grid::CellCounts,
    error::AnalysisError,
    grid::{Grid, Patch},
    nuclei::FoundNuclei,
    request::Request,
};

/// Fewer positive cells cannot move the score by more than a point.
const POSITIVE_SHARE_MIN: f64 = 0.01;
/// The optical density from which a pixel is brown.
const BROWN_MIN: f64 = 0.2;
/// Half the width of the thinnest nucleus.
const NUCLEUS_RADIUS_UM: f64 = 1.0;
/// Longer than any nucleus.
const SHEET_UM: f64 = 30.0;
const NUCLEUS_UM2: std::ops::Range<f64> = 10.0..250.0;
/// Paler pixels have the hue of the counterstain, and darker ones are black in any stain.
const TELLING_DENSITIES: std::ops::Range<f64> = 0.4..1.0;
const GREY_BALANCE_MIN: f64 = 0.85;
/// Red chromogens separate into DAB and eosin. These are the least ratios of eosin to DAB, for AEC and for fast red.
const REDDISH_MIN: f64 = 0.145;
const RED_MIN: f64 = 0.5;
/// Where the density of green lies between those of blue and red. Haematoxylin has 0.49 or more.
const COUNTERSTAIN_GREEN_MIN: f64 = 0.45;
/// The least density of brown nuclei, beside that of blue ones.
const BROWN_NUCLEI_DENSITY_MIN: f64 = 0.9;
const BROWN_NUCLEI_SHARE_MIN: f64 = 0.05;
const UNDECIDED_SHARE_MAX: f64 = 0.05;
/// A share of fewer pixels says nothing.
const PIXELS_MIN: f64 = 100.0;

#[derive(Debug, Default)]
struct Share {
    part: f64,
    all: f64,
}

impl Share {
    fn add(&mut self, part: f64, all: f64) {
        self.part += part;
        self.all += all;
    }

    fn count(&mut self, is_part: bool) {
        self.add(f64::from(is_part), 1.0);
    }

    fn exceeds(&self, limit: f64) -> bool {
        self.all >= PIXELS_MIN && self.part > limit * self.all
    }
}

/// Shares of the brown.
#[derive(Debug, Default)]
struct Signs {
    thin: Share,
    in_sheets: Share,
    /// Holes of the size of a nucleus, beside the brown.
    holes: Share,
    grey: Share,
    reddish: Share,
    red: Share,
    /// A share of the blue.
    turquoise: Share,
}

/// `counts` has all nuclei, and the positive ones.
pub(super) fn about_positives(
    request: &Request<'_>,
    nuclei: &FoundNuclei,
    counts: &CellCounts<2>,
) -> Result<Vec<&'static str>, AnalysisError> {
    let [all, positive] = counts.sums();
    let has_positives = positive as f64 >= POSITIVE_SHARE_MIN * all as f64;
    let glass = request.calibration()?.glass;
    let stains = Stains::behind(glass);
    let densities = Densities::behind(glass);
    let mut signs = Signs::default();
    for field in fields(request, &counts.typical_places(usize::from(has_positives)))? {
        signs.add_shapes(&field, &stains, &densities);
        signs.add_hues(&field, &stains, &densities);
    }
    let mut doubts = Vec::new();
    if are_brown_nuclei_paler(nuclei)? || signs.turquoise.exceeds(0.4) {
        doubts.push("The blue does not look like a counterstain of haematoxylin. If a converter has exchanged red and blue, the score is wrong: compare the colours with the glass slide.");
    }
    if signs.reddish.exceeds(0.5) || signs.red.exceeds(0.2) {
        doubts.push("The stain is redder than DAB, as a red chromogen is, but the thresholds are made for DAB. Compare the drawn cells with the slide.");
    }
    if has_positives && signs.grey.exceeds(0.2) {
        doubts.push(
            "Black or grey matter, such as carbon pigment or ink, counts as positive here. Score a region without it.",
        );
    }
    if has_positives && (signs.in_sheets.exceeds(0.75) || signs.holes.exceeds(0.06)) {
        doubts.push("The DAB lies around nuclei or over whole groups of cells, as it does on membranes or in cytoplasm. The score holds only for separate nuclei: compare the drawn cells with the slide.");
    } else if has_positives && signs.thin.exceeds(0.18) {
        doubts.push("Much of the brown is finer than nuclei, as DAB on membranes or in cytoplasm is, or a pigment such as melanin. It counts as positive: compare the drawn cells with the slide.");
    }
    Ok(doubts)
}

/// DAB adds to the counterstain, so in true colours they are darker than the blue ones.
fn are_brown_nuclei_paler(nuclei: &FoundNuclei) -> Result<bool, AnalysisError> {
    let mut brown = Share::default();
    let mut blue = Share::default();
    nuclei.for_each(|nucleus| {
        let density = nucleus.haematoxylin() + nucleus.dab();
        if density < TELLING_DENSITIES.end {
            let kind = if nucleus.dab() > nucleus.haematoxylin() { &mut brown } else { &mut blue };
            kind.add(density, 1.0);
        }
        Ok(())
    })?;
    Ok(brown.all > BROWN_NUCLEI_SHARE_MIN * blue.all
        && brown.part * blue.all < BROWN_NUCLEI_DENSITY_MIN * blue.part * brown.all)
}

/// Gaps in the tissue may owe their tint to the lamp or to a little DAB. This says when that matters.
pub(super) fn about_gaps(request: &Request<'_>, nuclei: &FoundNuclei) -> Result<Option<&'static str>, AnalysisError> {
    let calibration = request.calibration()?;
    let [red, ..] = calibration.glass;
    let [_, _, tint] = Stains::behind([red; 3]).of(calibration.glass);
    if tint <= 0 || calibration.overview.has_bare_glass {
        return Ok(None);
    }
    let threshold = request.parameters.dab_weak;
    let undecided = threshold - f64::from(tint) * UNIT..threshold;
    let mut share = Share::default();
    nuclei.for_each(|nucleus| {
        share.count(undecided.contains(&nucleus.dab()));
        Ok(())
    })?;

    Ok(if share.exceeds(UNDECIDED_SHARE_MAX) {
        Some(
            "There is no bare glass, and the gaps in the tissue are brownish. If that is DAB and not the lamp, the score is more than 5 points too low. Scan some glass with the tissue.",
        )
    } else {
        None
    })
}

impl Signs {
    fn add_shapes(&mut self, field: &Grid<[u8; 3]>, stains: &Stains, densities: &Densities) {
        let brown = field.map(|pixel| is_brown(stains.of(pixel)));
        // DAB absorbs blue most, and haematoxylin least.
        let darkness = field.map(|pixel| (densities.of(pixel)[2] / UNIT) as u8);
        let radius = (NUCLEUS_RADIUS_UM / PIXEL_UM) as usize;
        let wide = darkness.shrunk(radius).grown(radius);
        let is_hole = |patch: &Patch| {
            !patch.reaches_border(field.sides())
                && NUCLEUS_UM2.contains(&(patch.places.len() as f64 * PIXEL_UM * PIXEL_UM))
        };
        let in_holes: usize =
            brown.map(|is_brown| !is_brown).patches().filter(is_hole).map(|hole| hole.places.len()).sum();
        self.holes.add(in_holes as f64, brown.count() as f64);
        for patch in brown.patches() {
            let is_sheet = patch.sides[0].max(patch.sides[1]) as f64 * PIXEL_UM > SHEET_UM;
            for place in patch.places {
                let own = darkness.values[place];
                self.thin.add(f64::from(own - wide.values[place]) * UNIT, f64::from(own) * UNIT);
                self.in_sheets.count(is_sheet);
            }
        }
    }

    fn add_hues(&mut self, field: &Grid<[u8; 3]>, stains: &Stains, densities: &Densities) {
        for pixel in &field.values {
            let [red, green, blue] = densities.of(*pixel);
            let most = red.max(green).max(blue);
            if !TELLING_DENSITIES.contains(&most) {
                continue;
            }
            let amounts = stains.of(*pixel);
            if is_brown(amounts) {
                self.grey.count(red.min(green).min(blue) > GREY_BALANCE_MIN * most);
            }
            if red > 1.25 * blue {
                self.turquoise.count(green - blue < COUNTERSTAIN_GREEN_MIN * (red - blue));
            }
            // Haematoxylin absorbs more red.
            if red < 0.75 * green {
                let [_, eosin, dab] = amounts.map(f64::from);
                self.reddish.count(eosin > REDDISH_MIN * dab);
                self.red.count(eosin > RED_MIN * dab);
            }
        }
    }
}

fn is_brown([_, _, dab]: [i32; 3]) -> bool {
    f64::from(dab) * UNIT > BROWN_MIN
}
