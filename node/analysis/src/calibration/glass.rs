//! Finds the colour of bare glass.
//!
//! Stains only absorb, so glass is what is brightest. All limits but those of black and white are ratios, so that a dimmer lamp
//! leads to the same places.

use crate::grid::Grid;

pub(super) type Colour = [u8; 3];

/// In a picture that is full of tissue, about this share lies in its gaps.
const BRIGHTEST_SHARE: f64 = 0.02;
const WHITE_MIN: u8 = 254;
/// Anything darker was not scanned, or is the background of fluorescence.
const BLACK_MAX: u8 = 40;
const GLASS_MIN: u8 = 90;
/// The least ratio of the darkest channel of glass to its brightest.
const BALANCE_MIN: f64 = 0.75;
/// The same where there is a whiter area.
const BALANCE_WITHIN_FILL_MIN: f64 = 0.84;
/// The same for green in gaps, which are pink if they have eosin.
const GREEN_IN_GAPS_MIN: f64 = 0.9;
/// How much the brightness of an even area varies between neighbours.
const RIPPLE_MAX: f64 = 0.015;
/// An even area counts from this share of what is lit.
const EVEN_SHARE_MIN: f64 = 0.05;
/// Tissue is seldom even over this many cells to each side.
pub(super) const BARE_RADIUS: usize = 2;
/// Even glass is at least this bright, beside the brightest places.
const SHADE_MIN: f64 = 0.8;
/// A shade dims all channels alike.
const SHADE_BALANCE_MIN: f64 = 0.97;
/// So many cells in a line make a straight border.
const STRAIGHT_LEN: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Background {
    Glass,
    /// Even the brightest places are stained. A grey as bright as they are stands in.
    Hidden {
        palest: Colour,
        /// Whether much of the slide is even, and so may be glass under a coloured lamp.
        is_bare: bool,
    },
    /// Fluorescence.
    Dark,
}

pub(super) fn find(cells: &Grid<Colour>) -> (Background, Colour) {
    let (background, colour) = brightest_background(cells);
    if background == Background::Glass
        && let Some(glass) = glass_within_fill(cells, colour)
    {
        return (background, glass);
    }
    (background, colour)
}

/// Some scanners fill what they have not scanned with a light grey. Then there is a second bare area, behind straight borders.
fn glass_within_fill(cells: &Grid<Colour>, fill: Colour) -> Option<Colour> {
    let is_fill = cells.map(|colour| (0..3).all(|channel| colour[channel].abs_diff(fill[channel]) <= 1));
    if darkest(fill) != brightest(fill) || !has_straight_borders(&is_fill) {
        return None;
    }
    let scanned = is_fill.grown(1).map(|is_fill| !is_fill);
    let bare = chosen(cells, &scanned.with(&even_cells(cells), bool::min).shrunk(BARE_RADIUS));
    if bare.len() as f64 <= EVEN_SHARE_MIN * scanned.count() as f64 {
        return None;
    }
    let glass = median(bare);
    // A stroke of grey ink is bare too, but tissue beside it has brighter gaps.
    let top = brightest_of(&mut chosen(cells, &scanned));
    let is_brightest = f64::from(brightness(glass)) >= SHADE_BALANCE_MIN * f64::from(brightness(top));
    let is_pale = darkest(glass) >= GLASS_MIN
        && f64::from(darkest(glass)) >= BALANCE_WITHIN_FILL_MIN * f64::from(brightest(glass));
    if is_brightest && is_pale && brightness(glass) < brightness(fill) { Some(glass) } else { None }
}

fn brightest_background(cells: &Grid<Colour>) -> (Background, Colour) {
    let white = cells.map(|colour| darkest(colour) >= WHITE_MIN);
    let left_out = if has_straight_borders(&white) { white.grown(1) } else { white.map(|_| false) };
    let is_lit = cells.with(&left_out, |colour, is_left_out| darkest(colour) > BLACK_MAX && !is_left_out);
    let mut lit = chosen(cells, &is_lit);
    let top = brightest_of(&mut lit);
    let is_flat = is_lit.with(&even_cells(cells), bool::min);
    let is_bare = is_flat.shrunk(BARE_RADIUS).count() as f64 > EVEN_SHARE_MIN * lit.len() as f64;
    let mut even = chosen(cells, &is_flat);
    even.retain(|colour| f64::from(brightness(*colour)) >= SHADE_MIN * f64::from(brightness(top)));
    // Sharpening and JPEG leave bright, tinted fringes around tissue, so the hue comes from even places.
    let even_top = brightest_of(&mut even);
    even.retain(|colour| is_shade_of(even_top, *colour));
    let is_even = even.len() as f64 > EVEN_SHARE_MIN * lit.len() as f64;
    let colour = if is_even { median(even) } else { top };
    let peak = f64::from(brightest(colour));
    let is_pale = brightest(colour) >= GLASS_MIN && f64::from(darkest(colour)) >= BALANCE_MIN * peak;
    let is_pink = f64::from(colour[1]) < GREEN_IN_GAPS_MIN * peak && colour[1] == darkest(colour);
    let is_glass = is_pale && (is_bare || !is_pink);
    let has_white = white.count() as f64 > EVEN_SHARE_MIN * cells.values.len() as f64;
    // Dense H&E lets no green through either, but it is nowhere black, and has gaps.
    let black = cells.map(|colour| brightest(colour) <= BLACK_MAX).count();
    let is_stain = 10 * black < cells.values.len() && 10 * lit.len() > cells.values.len();
    let is_mostly_black = 2 * (lit.len() + left_out.count()) < cells.values.len() && !is_stain;
    if is_mostly_black && !(is_glass && is_even) && !has_white {
        (Background::Dark, [u8::MAX; 3])
    } else if is_glass {
        (Background::Glass, colour)
    } else if has_white {
        (Background::Glass, [u8::MAX; 3])
    } else {
        (
            Background::Hidden { palest: colour.map(|value| value.max(BLACK_MAX)), is_bare },
            [brightest(colour).max(GLASS_MIN); 3],
        )
    }
}

pub(super) fn darkest([red, green, blue]: Colour) -> u8 {
    red.min(green).min(blue)
}

pub(super) fn brightest([red, green, blue]: Colour) -> u8 {
    red.max(green).max(blue)
}

pub(super) fn brightness(colour: Colour) -> u16 {
    colour.map(u16::from).iter().sum()
}

/// Tells the white that fills what was not scanned from glass that is too bright for the camera, which follows the tissue.
fn has_straight_borders(white: &Grid<bool>) -> bool {
    let mut border = 0;
    let mut straight = 0;
    for (across, along) in [(1, white.width), (white.width, 1)] {
        let is_border = |place: usize| {
            let is_end_of_row = across == 1 && (place + 1).is_multiple_of(white.width);
            white.values.get(place + across).is_some_and(|next| *next != white.values[place]) && !is_end_of_row
        };
        for place in (0..white.values.len()).filter(|place| is_border(*place)) {
            border += 1;
            straight += usize::from((1..STRAIGHT_LEN).all(|nth| is_border(place + nth * along)));
        }
    }
    3 * straight > border
}

fn chosen(cells: &Grid<Colour>, choice: &Grid<bool>) -> Vec<Colour> {
    cells.values.iter().zip(&choice.values).filter(|(_, is_chosen)| **is_chosen).map(|(colour, _)| *colour).collect()
}

pub(super) fn brightest_of(colours: &mut [Colour]) -> Colour {
    if colours.is_empty() {
        return [0; 3];
    }
    let first = (colours.len() as f64 * (1.0 - BRIGHTEST_SHARE)) as usize;
    colours.select_nth_unstable_by_key(first, |colour| (brightness(*colour), *colour));
    median(colours[first..].to_vec())
}

pub(super) fn bare_cells(cells: &Grid<Colour>) -> Grid<bool> {
    even_cells(cells).shrunk(BARE_RADIUS)
}

pub(super) fn even_cells(cells: &Grid<Colour>) -> Grid<bool> {
    let sums = cells.map(brightness);
    sums.grown(1).with(&sums.shrunk(1), |high, low| f64::from(high - low) <= RIPPLE_MAX * f64::from(high))
}

fn is_shade_of(top: Colour, colour: Colour) -> bool {
    let [red, green, blue] = [0, 1, 2].map(|channel| f64::from(colour[channel]) / f64::from(top[channel]));
    red.min(green).min(blue) >= SHADE_BALANCE_MIN * red.max(green).max(blue)
}

fn median(mut colours: Vec<Colour>) -> Colour {
    let middle = colours.len() / 2;
    [0, 1, 2].map(|channel| colours.select_nth_unstable_by_key(middle, |colour| colour[channel]).1[channel])
}
