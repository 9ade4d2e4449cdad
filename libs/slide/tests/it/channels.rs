//! Channels, focal planes, time points and several images in one file, and regions of stored samples.

use crate::{
    common::{
        DEFLATE, FILES, NONE, TiffImage, TiffKind, TileLayout, Value, compress, image,
        pixels::{at, picture},
    },
    ome::ome,
};
use microtome_slide::{Axis, Selection, Slide, SlideError, encode};
use std::sync::Arc;

const FILE: TiffKind = FILES[0];
const WIDTH: u32 = 40;
const HEIGHT: u32 = 20;

/// A 16-bit image in tiles of 32 pixels. Their padding is brighter than any pixel.
fn wide(count: u16, value: impl Fn(u32, u32, u16) -> u16) -> TiffImage {
    let tile = |left: u32| {
        let pixels = (0..32).flat_map(|y| (left..left + 32).map(move |x| (x, y)));
        let samples = pixels.flat_map(|(x, y)| (0..count).map(move |sample| (x, y, sample)));
        let values = samples.map(|(x, y, sample)| if x < WIDTH && y < HEIGHT { value(x, y, sample) } else { u16::MAX });
        compress(&values.flat_map(u16::to_le_bytes).collect::<Vec<_>>(), DEFLATE)
    };
    let photometric = if count == 3 { 2 } else { 1 };
    let tags = [
        (256, WIDTH as u16),
        (257, HEIGHT as u16),
        (258, 16),
        (259, DEFLATE),
        (262, photometric),
        (277, count),
        (322, 32),
        (323, 32),
    ];
    TiffImage {
        fields: tags.map(|(tag, value)| (tag, Value::Short(vec![value]))).into(),
        tiles: vec![tile(0), tile(32)],
        striped: false,
    }
}

fn file(pixels: &str, mut planes: Vec<TiffImage>) -> Vec<u8> {
    planes[0] = planes[0].clone().described(&ome(&format!("<Image><Pixels {pixels}</Pixels></Image>")));
    FILE.write(&planes)
}

/// The first channel brightens to the right, up to 975. The second tells the plane.
fn value(channel: u16, z: u16, t: u16, x: u32) -> u16 {
    if channel == 0 { 25 * x as u16 } else { 1000 + 100 * z + 10 * t }
}

/// Two channels of 12 bits, three focal planes and two time points.
pub(crate) fn stack() -> Vec<u8> {
    let planes = (0..12).map(|index| wide(1, move |x, _, _| value(index % 2, index / 4, index / 2 % 2, x)));
    let pixels = "SizeC=\"2\" SizeZ=\"3\" SizeT=\"2\" DimensionOrder=\"XYCTZ\" SignificantBits=\"12\">\
                  <Channel Name=\"DAPI\" Color=\"65535\"/><Channel Fluor=\"Cy3\" Color=\"4278190335\"/>";
    file(pixels, planes.collect())
}

fn open(bytes: Vec<u8>, selection: &Selection) -> Result<Slide, SlideError> {
    Slide::open_selection(Arc::new(bytes), selection)
}

fn channels(list: &str) -> Selection {
    Selection { channels: Some(list.parse().unwrap()), ..Selection::default() }
}

fn pixel(slide: &Slide, x: i64) -> [u8; 3] {
    at(&slide.region(x, 5, 0, 1, 1).unwrap(), 0, 0)
}

#[test]
fn channels_are_scaled_to_their_own_brightest_values() {
    let slide = open(stack(), &Selection::default()).unwrap();
    let listed: Vec<_> = slide
        .channels()
        .iter()
        .map(|channel| (channel.name.as_str(), channel.color, channel.bits, channel.max))
        .collect();
    assert_eq!(listed, [("DAPI", [0, 0, 255], 12, 975), ("Cy3", [255, 0, 0], 12, 1100)]);
    assert_eq!([0, 13, 39].map(|x| pixel(&slide, x)), [[255, 0, 0], [255, 0, 85], [255, 0, 255]]);
}

#[test]
fn channels_take_the_chosen_colours_and_ranges() {
    let shown = |list: &str| [0, 20, 39].map(|x| pixel(&open(stack(), &channels(list)).unwrap(), x));
    assert_eq!(shown("0:00ff80:250-750"), [[0, 0, 0], [0, 128, 64], [0, 255, 128]]);
    assert_eq!(shown("1:0-4400"), [[64, 0, 0]; 3]);
    assert_eq!(shown("none"), [[0; 3]; 3]);
}

#[test]
fn many_bright_channels_do_not_add_up_to_white() {
    // Each is at a third of its range, except in one corner.
    let planes = (0..40).map(|_| wide(1, |x, y, _| if x + y == 0 { 3000 } else { 1000 }));
    let slide = open(file("SizeC=\"40\">", planes.collect()), &Selection::default()).unwrap();
    assert_eq!(pixel(&slide, 9), [85; 3]);
    assert_eq!(slide.channels().iter().filter(|channel| channel.shown).count(), 6);
    assert_eq!(slide.samples(9, 5, 0, 1, 1).unwrap().data, [1000; 40]);
}

#[test]
fn an_rgb_image_with_unused_bits_keeps_its_colours() {
    let rgb = wide(3, |_, _, sample| [4095, 2048, 0][usize::from(sample)]);
    let slide = open(file("SizeC=\"3\" SignificantBits=\"12\">", vec![rgb]), &Selection::default()).unwrap();
    assert_eq!(pixel(&slide, 3), [255, 128, 0]);
    assert_eq!(slide.samples(3, 3, 0, 1, 1).unwrap().data, [4095, 2048, 0]);
}

#[test]
fn channels_with_palettes_have_their_colours() {
    let plane = |ramp: usize, index: u8| {
        let palette = (0..768).map(|entry| if entry / 256 == ramp { entry as u16 % 256 * 256 } else { 0 });
        let tags = [(256, 4), (257, 8), (258, 8), (262, 3)].map(|(tag, value)| (tag, Value::Short(vec![value])));
        TiffImage { fields: tags.into(), tiles: vec![vec![index; 32]], striped: true }
            .with(320, Value::Short(palette.collect()))
    };
    let slide = open(file("SizeC=\"2\">", vec![plane(1, 200), plane(2, 50)]), &Selection::default()).unwrap();
    assert_eq!(pixel(&slide, 0), [0, 200, 50]);
}

#[test]
fn focal_planes_and_time_points_are_selected() {
    let slide = open(stack(), &Selection::default()).unwrap();
    assert_eq!((slide.focal_planes(), slide.time_points()), (Axis { count: 3, index: 1 }, Axis { count: 2, index: 0 }));
    for (z, t) in [(0, 0), (0, 1), (2, 0), (2, 1)] {
        let slide = open(stack(), &Selection { z: Some(z.into()), t: Some(t.into()), ..channels("1") }).unwrap();
        assert_eq!(slide.samples(0, 0, 0, 1, 1).unwrap().data, [value(1, z, t, 0)]);
    }
}

#[test]
fn focal_planes_of_an_aperio_slide_are_ordered_by_their_offsets() {
    let plane = |shift: u32| picture(100, 40).crop(shift, 0, 64, 40);
    let planes = [(10, "0"), (20, "1,5"), (0, "-1,5")].map(|(shift, offset)| {
        image(FILE, &plane(shift), TileLayout::tiles(NONE, 64)).described(&format!("Aperio |OffsetZ = {offset}"))
    });
    for (z, shift) in [(None, 10), (Some(0), 0), (Some(2), 20)] {
        let slide = open(FILE.write(&planes), &Selection { z, ..Selection::default() }).unwrap();
        assert_eq!(slide.region(0, 0, 0, 64, 40).unwrap(), plane(shift));
    }
}

#[test]
fn each_image_of_a_file_is_listed_and_can_be_selected() {
    let pictures = [picture(70, 50), picture(90, 30)];
    let pages = pictures.each_ref().map(|picture| image(FILE, picture, TileLayout::tiles(NONE, 64)));
    let xml = ome(
        "<Image Name=\"left\"><Pixels SizeX=\"70\" SizeC=\"3\"/></Image><Image Name=\"right\"><Pixels SizeX=\"90\" SizeC=\"3\"/></Image>",
    );
    let described = [pages[0].clone().described(&xml), pages[1].clone()];
    for (pages, names) in [(described, ["left", "right"]), (pages, ["", ""])] {
        let slide = open(FILE.write(&pages), &Selection { image: Some(1), ..Selection::default() }).unwrap();
        let listed: Vec<_> = slide.images().iter().map(|image| (image.name.as_str(), image.width)).collect();
        assert_eq!((slide.image(), listed), (1, vec![(names[0], 70), (names[1], 90)]));
        assert_eq!(slide.region(0, 0, 0, 90, 30).unwrap(), pictures[1]);
    }
}

#[test]
fn a_selection_of_what_the_file_lacks_is_named() {
    let plain = || FILE.write(&[image(FILE, &picture(8, 8), TileLayout::strips(NONE, 8))]);
    let index = |image, z, t| Selection { image, z, t, channels: None };
    for (bytes, selection, reason) in [
        (stack(), index(Some(1), None, None), "image 1; the last is 0"),
        (stack(), index(None, Some(3), None), "focal plane 3; the last is 2"),
        (stack(), index(None, None, Some(2)), "time point 2; the last is 1"),
        (stack(), channels("0,2"), "channel 2; the last is 1"),
        (plain(), index(None, Some(1), None), "focal plane 1; the last is 0"),
        (plain(), channels("0"), "channel 0; the image has no channels"),
    ] {
        assert_eq!(open(bytes, &selection).unwrap_err().to_string(), format!("outside the slide: {reason}"));
    }
}

#[test]
fn samples_are_unscaled_across_tiles_and_zero_outside() {
    let slide = open(stack(), &channels("1,0")).unwrap();
    let samples = slide.samples(30, -1, 0, 12, 2).unwrap();
    let row = (30..42).flat_map(|x| if x < WIDTH { [1100, value(0, 1, 0, x)] } else { [0, 0] });
    assert_eq!((samples.count, &samples.data), (2, &[0; 24].into_iter().chain(row).collect()));
    assert!(matches!(slide.samples(0, 0, 0, 8192, 8192), Err(SlideError::TooLarge(_))));
    let mirrored = FILE.write(&[wide(1, |_, _, _| 1000).with(274, Value::Short(vec![2]))]);
    assert!(matches!(Slide::open(Arc::new(mirrored)).unwrap().samples(0, 0, 0, 1, 1), Err(SlideError::Unsupported(_))));
    assert!(matches!(encode::png_samples(&samples), Err(SlideError::Unsupported(_))));
}

#[test]
fn samples_survive_png_and_tiff() {
    for (list, count) in [("0", 1), ("0,1", 2)] {
        let samples = open(stack(), &channels(list)).unwrap().samples(0, 0, 0, WIDTH, HEIGHT).unwrap();
        let tiff = encode::tiff_samples(&samples).unwrap();
        assert_eq!(tiff[8..][..samples.data.len() * 2], samples.to_le_bytes());
        let first: Vec<u16> = samples.data.iter().copied().step_by(count).collect();
        assert_eq!(Slide::open(Arc::new(tiff)).unwrap().samples(0, 0, 0, WIDTH, HEIGHT).unwrap().data, first);
        if count == 1 {
            let png = image::load_from_memory(&encode::png_samples(&samples).unwrap()).unwrap();
            assert_eq!(png.into_luma16().into_raw(), first);
        }
    }
}
