//! Reads Data Matrix, QR and Code 128 from the label or the macro picture.

use image::{GrayImage, Luma, RgbImage, imageops};
use microtome_slide::Slide;
use rxing::{BarcodeFormat, DecodeHints, helpers::detect_multiple_in_luma_with_hints};
use std::{collections::BTreeSet, panic};

/// Larger pictures are reduced to this many pixels.
const PIXELS_MAX: f32 = 1.5e6;
/// Degrees, scale and blur, tried in turn. The readers manage quarter turns and a few degrees themselves. A blur closes
/// the gaps that a worn printer leaves.
const ATTEMPTS: [(f32, f32, f32); 9] = [
    (0.0, 1.0, 0.0),
    (0.0, 1.0, 1.2),
    (0.0, 2.0, 0.0),
    (0.0, 0.5, 1.2),
    (45.0, 1.5, 0.0),
    (15.0, 1.5, 0.0),
    (75.0, 1.5, 0.0),
    (30.0, 1.5, 0.0),
    (60.0, 1.5, 0.0),
];
/// The space that a code needs around it, which a label's edge may lack.
const MARGIN: f32 = 40.0;

/// Returns the barcodes of the label, or else of the macro picture.
pub fn label_barcodes(slide: &Slide) -> BTreeSet<String> {
    let pictures = ["label", "macro"].into_iter().filter_map(|name| slide.associated_image(name).ok());
    let pictures = pictures.filter_map(|picture| RgbImage::from_raw(picture.width, picture.height, picture.data));
    pictures.map(|picture| read(&with_full_contrast(&picture))).find(|codes| !codes.is_empty()).unwrap_or_default()
}

/// Etched codes are light on dark, and a camera under the glass sees a mirror image.
fn read(picture: &GrayImage) -> BTreeSet<String> {
    let codes = read_with(&ATTEMPTS, picture);
    if !codes.is_empty() {
        return codes;
    }
    let mut inverted = picture.clone();
    imageops::invert(&mut inverted);
    [inverted, imageops::flip_horizontal(picture)].iter().flat_map(|other| read_with(&ATTEMPTS[..2], other)).collect()
}

/// Goes on after the first code, because a second label may contradict it.
fn read_with(attempts: &[(f32, f32, f32)], picture: &GrayImage) -> BTreeSet<String> {
    let attempt = |(degrees, scale, blur): (f32, f32, f32)| {
        let blurred = (blur > 0.0).then(|| imageops::fast_blur(picture, blur));
        decode(turned(blurred.as_ref().unwrap_or(picture), degrees, scale.min(scale_max(picture))))
    };
    attempts.iter().copied().flat_map(attempt).collect()
}

fn decode(picture: GrayImage) -> Vec<String> {
    let (width, height) = picture.dimensions();
    // The library panics on some pictures without a code.
    let found = panic::catch_unwind(|| {
        let formats = [BarcodeFormat::DATA_MATRIX, BarcodeFormat::QR_CODE, BarcodeFormat::CODE_128];
        let mut hints = DecodeHints { PossibleFormats: Some(formats.into()), ..DecodeHints::default() };
        detect_multiple_in_luma_with_hints(picture.into_raw(), width, height, &mut hints).unwrap_or_default()
    });
    found.unwrap_or_default().iter().map(|code| code.getText().to_owned()).collect()
}

fn scale_max(picture: &GrayImage) -> f32 {
    let (width, height) = (picture.width() as f32, picture.height() as f32);
    // A long strip becomes a large square when it is turned.
    (PIXELS_MAX / (width * height).max((width + height).powi(2) / 6.0)).sqrt()
}

fn with_full_contrast(picture: &RgbImage) -> GrayImage {
    let mut grey = imageops::grayscale(picture);
    let scale = scale_max(&grey);
    if scale < 1.0 {
        let [width, height] = [grey.width(), grey.height()].map(|side| (side as f32 * scale).ceil() as u32);
        grey = imageops::thumbnail(&grey, width, height);
    }
    let mut sorted = grey.to_vec();
    sorted.sort_unstable();
    let [dark, light] =
        [2, 990].map(|permille| f32::from(sorted.get(sorted.len() * permille / 1000).copied().unwrap_or(0)));
    for value in grey.iter_mut() {
        *value = ((f32::from(*value) - dark) * 255.0 / (light - dark).max(24.0)) as u8;
    }
    grey
}

fn turned(picture: &GrayImage, degrees: f32, scale: f32) -> GrayImage {
    let ((sin, cos), width, height) = (degrees.to_radians().sin_cos(), picture.width() as f32, picture.height() as f32);
    let [across, down] = [width * cos + height * sin, width * sin + height * cos].map(|side| side * scale + MARGIN);
    GrayImage::from_fn(across as u32, down as u32, |x, y| {
        let (x, y) = ((x as f32 - across / 2.0) / scale, (y as f32 - down / 2.0) / scale);
        Luma([brightness_at(picture, x * cos + y * sin + width / 2.0, y * cos - x * sin + height / 2.0)])
    })
}

/// Interpolates between four pixels, and is white outside the picture. The generic `imageops::interpolate_bilinear`
/// takes as long as the search for the codes.
fn brightness_at(picture: &GrayImage, x: f32, y: f32) -> u8 {
    let is_inside = |at: f32, len: u32| at >= 0.0 && at <= len as f32 - 1.0;
    if !is_inside(x, picture.width()) || !is_inside(y, picture.height()) {
        return u8::MAX;
    }
    let left = x as u32;
    let top = y as u32;
    let right = (left + 1).min(picture.width() - 1);
    let bottom = (top + 1).min(picture.height() - 1);
    let pixel = |column: u32, row: u32| f32::from(picture.as_raw()[(row * picture.width() + column) as usize]);
    let mix = |from: f32, to: f32, share: f32| from + (to - from) * share;
    let above = mix(pixel(left, top), pixel(right, top), x - left as f32);
    let below = mix(pixel(left, bottom), pixel(right, bottom), x - left as f32);
    (mix(above, below, y - top as f32) + 0.5) as u8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brightness_is_that_of_the_image_library_also_at_the_edges() {
        for (width, height) in [(7, 5), (1, 1), (0, 0)] {
            let picture = GrayImage::from_fn(width, height, |x, y| Luma([(x * 97 + y * y * 53) as u8]));
            // Eighths are exact, so both round alike.
            let places = || (-9_i8..65).map(|eighths| f32::from(eighths) / 8.0);
            for x in places() {
                for y in places() {
                    let expected = imageops::interpolate_bilinear(&picture, x, y).unwrap_or(Luma([u8::MAX]));
                    assert_eq!(brightness_at(&picture, x, y), expected[0], "at {x}, {y} of {width} × {height}");
                }
            }
        }
    }
}
