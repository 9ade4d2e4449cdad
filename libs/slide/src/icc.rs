//! ICC profiles (ISO 15076-1): reads the description and converts pixels to sRGB.
//!
//! The rest of the crate returns pixels in the file's colour space. Profiles are untrusted, so their table sizes are
//! checked against limits before use.

use crate::{Rgb, SlideError, error::Result, limits::ICC_PROFILE_LEN_MAX};
use moxcms::{
    ColorProfile, DataColorSpace, Layout, ParsingOptions, ProfileText, Transform8BitExecutor, TransformOptions,
};
use std::{fmt, sync::Arc};

/// Bytes converted per call. The converter needs an output buffer, and a small one stays in the CPU cache.
const CHUNK_LEN: usize = 3 * (4 << 10);
/// Maximum size of a colour lookup table: a grid of 65³ points with three output channels.
const TABLE_LEN_MAX: usize = 65 * 65 * 65 * 3 * 2;
/// Maximum number of entries in a tone curve.
const CURVE_LEN_MAX: usize = 40_000;
/// Maximum length of a description in characters.
const DESCRIPTION_LEN_MAX: usize = 200;

/// A transform from a slide's colour space to sRGB. It can take a few megabytes and is worth reusing.
#[derive(Clone)]
pub struct ToSrgb(Arc<Transform8BitExecutor>);

impl fmt::Debug for ToSrgb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ToSrgb")
    }
}

impl ToSrgb {
    /// Creates a transform from an RGB profile, using the profile's rendering intent.
    ///
    /// # Errors
    /// `BadProfile` if the profile is damaged or not an RGB profile.
    pub fn new(profile: &[u8]) -> Result<Self> {
        let profile = parse_profile(profile)?;
        if profile.color_space != DataColorSpace::Rgb {
            return Err(SlideError::BadProfile(format!("its colour space is {:?}, not RGB", profile.color_space)));
        }
        let options = TransformOptions { rendering_intent: profile.rendering_intent, ..TransformOptions::default() };
        let srgb = ColorProfile::new_srgb();
        let transform = profile.create_transform_8bit(Layout::Rgb, &srgb, Layout::Rgb, options);
        transform.map(Self).map_err(|error| SlideError::BadProfile(error.to_string()))
    }

    /// Converts an image in place.
    ///
    /// # Errors
    /// `BadProfile` if the profile's tables cannot be applied.
    pub fn apply(&self, image: &mut Rgb) -> Result<()> {
        let mut converted = [0; CHUNK_LEN];
        for chunk in image.data.chunks_mut(CHUNK_LEN) {
            let into = &mut converted[..chunk.len()];
            self.0.transform(chunk, into).map_err(|error| SlideError::BadProfile(error.to_string()))?;
            chunk.copy_from_slice(into);
        }
        Ok(())
    }
}

/// Returns the profile's description, if it has one.
///
/// # Errors
/// `BadProfile` if the profile cannot be parsed.
pub fn description(profile: &[u8]) -> Result<Option<String>> {
    let text = match parse_profile(profile)?.description {
        Some(ProfileText::PlainString(text)) => Some(text),
        Some(ProfileText::Description(text)) => Some(text.ascii_string),
        Some(ProfileText::Localizable(texts)) => {
            let english = texts.iter().position(|text| text.language.eq_ignore_ascii_case("en")).unwrap_or(0);
            texts.into_iter().nth(english).map(|text| text.value)
        }
        None => None,
    };
    let text = text.map(|text| text.trim_matches(char::from(0)).trim().chars().take(DESCRIPTION_LEN_MAX).collect());
    Ok(text.filter(|text: &String| !text.is_empty()))
}

fn parse_profile(profile: &[u8]) -> Result<ColorProfile> {
    let limits = ParsingOptions {
        max_profile_size: ICC_PROFILE_LEN_MAX as usize + 1,
        max_allowed_clut_size: TABLE_LEN_MAX,
        max_allowed_trc_size: CURVE_LEN_MAX,
    };
    ColorProfile::new_from_slice_with_options(profile, limits)
        .map_err(|error| SlideError::BadProfile(error.to_string()))
}

/// Returns sRGB as the profile of an input device, which is the class that DICOM asks for.
pub fn srgb_input_profile() -> Vec<u8> {
    let mut profile = ColorProfile::new_srgb();
    profile.profile_class = moxcms::ProfileClass::InputDevice;
    let mut bytes = profile.encode().unwrap_or_default();
    // The encoder writes the current time, but all nodes must give the same bytes.
    if let Some(created_at) = bytes.get_mut(24..36) {
        created_at.copy_from_slice([2000, 1, 1, 0, 0, 0].map(u16::to_be_bytes).as_flattened());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(profile: &[u8], pixels: &[[u8; 3]]) -> Vec<[u8; 3]> {
        let mut image = Rgb { width: pixels.len() as u32, height: 1, data: pixels.as_flattened().to_vec() };
        ToSrgb::new(profile).unwrap().apply(&mut image).unwrap();
        image.data.as_chunks().0.to_vec()
    }

    #[test]
    fn adobe_rgb_is_converted_to_srgb_and_grey_stays_grey() {
        let adobe = ColorProfile::new_adobe_rgb().encode().unwrap();
        // From the definitions of the two spaces: Adobe RGB reds need higher values in sRGB, and pure green is clipped.
        let found = converted(&adobe, &[[0, 0, 0], [255, 255, 255], [128, 128, 128], [0, 255, 0], [200, 100, 100]]);
        assert_eq!(found[0], [0, 0, 0]);
        assert!(found[1].iter().all(|&value| value >= 254), "{found:?}");
        assert!(found[2].iter().all(|&value| value.abs_diff(128) <= 2), "{found:?}");
        assert_eq!((found[3][0], found[3][1]), (0, 255), "{found:?}");
        assert!(found[4][0] > 215 && found[4][1].abs_diff(99) <= 3, "{found:?}");
    }

    #[test]
    fn srgb_is_unchanged_across_chunks() {
        let srgb = ColorProfile::new_srgb().encode().unwrap();
        let pixels: Vec<[u8; 3]> = (0..10_000u32).map(|i| [i as u8, (i / 7) as u8, (i / 40) as u8]).collect();
        for (own, found) in pixels.iter().zip(converted(&srgb, &pixels)) {
            assert!(own.iter().zip(found).all(|(own, found)| own.abs_diff(found) <= 1), "{own:?} {found:?}");
        }
    }

    /// Builds a lookup table profile, the kind that scanners use instead of a matrix and curves. The table (`mft2`, 17
    /// points per axis) maps sRGB to CIE L*a*b* in the version 2 encoding.
    fn table_profile() -> Vec<u8> {
        const STEPS: usize = 17;
        let linear = |value: f64| if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) };
        let lab = |colour: [f64; 3]| {
            let [red, green, blue] = colour.map(linear);
            let of = |[r, g, b]: [f64; 3], white: f64| {
                let share = (r * red + g * green + b * blue) / white;
                if share > 216.0 / 24389.0 { share.cbrt() } else { (24389.0 / 27.0 * share + 16.0) / 116.0 }
            };
            let x = of([0.43607, 0.38515, 0.14307], 0.9642);
            let y = of([0.22249, 0.71687, 0.06061], 1.0);
            let z = of([0.01392, 0.09708, 0.71410], 0.82491);
            let sample = |value: f64| (value.round().clamp(0.0, 65535.0) as u16).to_be_bytes();
            let light = 116.0 * y - 16.0;
            [
                sample(light * 652.8),
                sample((500.0 * (x - y) + 128.0) * 256.0),
                sample((200.0 * (y - z) + 128.0) * 256.0),
            ]
        };
        let mut table = b"mft2\0\0\0\0\x03\x03\x11\0".to_vec();
        let one = |on: bool| (i32::from(on) << 16).to_be_bytes();
        table.extend((0..9).flat_map(|at| one(at % 4 == 0)));
        table.extend([0, 2, 0, 2]);
        let straight = [0, 0, 255, 255].repeat(3);
        table.extend(&straight);
        let step = |at: usize| at as f64 / (STEPS - 1) as f64;
        for at in 0..STEPS.pow(3) {
            table.extend(lab([step(at / STEPS / STEPS), step(at / STEPS % STEPS), step(at % STEPS)]).concat());
        }
        table.extend(&straight);
        let mut profile = ((128 + 16 + table.len()) as u32).to_be_bytes().to_vec();
        profile.extend(b"\0\0\0\0\x02\x40\0\0scnrRGB Lab ");
        profile.extend([2020_u16, 1, 1, 0, 0, 0].map(u16::to_be_bytes).concat());
        profile.extend(b"acsp");
        profile.resize(68, 0);
        profile.extend([0x0000_f6d6_u32, 0x0001_0000, 0x0000_d32d].map(u32::to_be_bytes).concat());
        profile.resize(128, 0);
        profile.extend([1, u32::from_be_bytes(*b"A2B0"), 144, table.len() as u32].map(u32::to_be_bytes).concat());
        profile.extend(table);
        profile
    }

    #[test]
    fn a_lookup_table_profile_is_applied() {
        let pixels: Vec<[u8; 3]> = (0..4096u32).map(|i| [i >> 8, i >> 4 & 15, i & 15].map(|v| v as u8 * 17)).collect();
        let found = converted(&table_profile(), &pixels);
        let difference = |(own, found): (&[u8; 3], &[u8; 3])| (0..3).map(|i| own[i].abs_diff(found[i])).max().unwrap();
        let difference: Vec<u8> = pixels.iter().zip(&found).map(difference).collect();
        let far = difference.iter().filter(|&&difference| difference > 3).count();
        assert!(
            far < 80 && difference.iter().all(|&apart| apart < 16),
            "{far} far, {:?} at most",
            difference.iter().max()
        );
    }

    #[test]
    fn the_description_is_read() {
        let mut profile = ColorProfile::new_srgb();
        assert!(description(&profile.encode().unwrap()).unwrap().is_some_and(|name| name.contains("sRGB")));
        profile.description = None;
        assert_eq!(description(&profile.encode().unwrap()).unwrap(), None);
    }

    #[test]
    fn invalid_profiles_are_rejected_and_mutations_do_not_panic() {
        let whole = ColorProfile::new_display_p3().encode().unwrap();
        let grey = ColorProfile::new_gray_with_gamma(2.2).encode().unwrap();
        for profile in [&b""[..], b"not a profile", &[0; 4096], &whole[..100], &grey] {
            assert!(matches!(ToSrgb::new(profile), Err(SlideError::BadProfile(_))), "{} bytes", profile.len());
        }
        let mut image = Rgb { width: 2, height: 1, data: vec![9, 200, 31, 255, 0, 4] };
        let mut used = 0;
        // In the table profile, mutate only the structure: header, tag, grid size and curve lengths.
        for (whole, header_len) in [(&whole, whole.len()), (&table_profile(), 210)] {
            for at in (0..header_len).step_by(test_requirements::quick_or_long(7, 3)) {
                for value in [0x00, 0xff] {
                    let mut changed = whole.clone();
                    changed[at] = value;
                    let _ = description(&changed);
                    if let Ok(to_srgb) = ToSrgb::new(&changed) {
                        used += usize::from(to_srgb.apply(&mut image).is_ok());
                    }
                }
                let _ = ToSrgb::new(&whole[..at]).map(|to_srgb| to_srgb.apply(&mut image));
            }
        }
        assert!(used > 0);
    }
}
