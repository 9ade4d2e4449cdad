//! A JPEG that is cut from the stored tiles in YCbCr must show the same as one that is rendered in RGB.

use crate::common::{
    DEFLATE, FILES, JPEG, TiffImage, TileLayout, image,
    pixels::{decode_jpeg, difference, downscaled, jpeg_tile, max_difference, picture},
};
use microtome_slide::{
    Rgb, Slide, SlideError,
    deep_zoom::DeepZoom,
    encode,
    iiif::{Plan, Request, Version},
};
use std::sync::Arc;

const QUALITY: u8 = 95;
const WIDTH: u32 = 604;
const HEIGHT: u32 = 412;

fn ycbcr(side: u32) -> TileLayout {
    TileLayout { ycbcr: true, ..TileLayout::tiles(JPEG, side) }
}

fn levels(top: &Rgb, layout: TileLayout) -> Vec<TiffImage> {
    [1, 2, 4].map(|by| image(FILES[0], &downscaled(top, by), layout).described("Aperio")).into()
}

fn open(levels: &[TiffImage]) -> Slide {
    Slide::open(Arc::new(FILES[0].write(levels))).unwrap()
}

fn plan(slide: &Slide, address: &str) -> Plan {
    let parts: Vec<&str> = address.split('/').collect();
    Plan::new(slide, &Request::parse(Version::V3, parts[0], parts[1], parts[2], parts[3]).unwrap()).unwrap()
}

/// The error of encoding the rendered image is the reference. An offset of half a pixel would exceed it.
fn assert_shows(jpeg: &[u8], rendered: &Rgb, what: &str) {
    let (transcoded, reference) = (decode_jpeg(jpeg), decode_jpeg(&encode::jpeg(rendered, QUALITY).unwrap()));
    let (mean, reference_mean) = (difference(&transcoded, rendered), difference(&reference, rendered));
    // At the edges, the two repeat chroma in different ways. A narrow image is mostly edge.
    let margin = if rendered.width.min(rendered.height) < 16 { 16.0 } else { 0.3 };
    assert!(mean < reference_mean + margin, "{what}: {mean} and {reference_mean}");
    let inner = |image: &Rgb| image.crop(2, 2, image.width.saturating_sub(4), image.height.saturating_sub(4));
    let max = |image: &Rgb| max_difference(&inner(image), &inner(rendered));
    assert!(max(&transcoded) <= max(&reference) + 12, "{what}: {} and {}", max(&transcoded), max(&reference));
}

#[test]
fn iiif_images_match_the_rendered_ones_at_every_offset() {
    let slide = open(&levels(&picture(WIDTH, HEIGHT), ycbcr(48)));
    for by in [1, 2, 4] {
        for step in 0..34 {
            let (width, height) = ([1, 15, 16, 17, 63, 100][step as usize % 6], [64, 33, 1, 48, 79][step as usize % 5]);
            let corners = [(step * 5, step * 2 + 1), (WIDTH - width * by, HEIGHT - height * by - step % 3)];
            for (x, y) in corners {
                let address = format!("{x},{y},{},{}/{width},{height}/0/default.jpg", width * by, height * by);
                let plan = plan(&slide, &address);
                assert_shows(&plan.transcode(&slide, QUALITY).unwrap().unwrap(), &plan.draw(&slide).unwrap(), &address);
            }
        }
    }
}

#[test]
fn deep_zoom_tiles_with_an_overlap_match_the_rendered_ones() {
    let slide = open(&levels(&picture(WIDTH, HEIGHT), ycbcr(240)));
    let zoom = DeepZoom::new(&slide, Some(254), 1);
    for level in zoom.levels() - 3..zoom.levels() {
        let (columns, rows) = zoom.grid(level).unwrap();
        for (column, row) in (0..rows).flat_map(|row| (0..columns).map(move |column| (column, row))) {
            let jpeg = zoom.transcode(&slide, level, column, row, QUALITY).unwrap().unwrap();
            assert_shows(&jpeg, &zoom.tile(&slide, level, column, row).unwrap(), &format!("{level} {column} {row}"));
        }
    }
}

/// Threads reuse their buffer, which then has pixels of another slide.
#[test]
fn nothing_of_an_earlier_image_gets_into_the_result() {
    let slide = open(&levels(&picture(WIDTH, HEIGHT), ycbcr(48)));
    let others = [[255, 0, 0], [0, 255, 255]].map(|colour| {
        let data = colour.repeat((WIDTH * HEIGHT) as usize);
        open(&levels(&Rgb { width: WIDTH, height: HEIGHT, data }, ycbcr(48)))
    });
    for step in 0..64 {
        let side = 1 + step * 7 % 50;
        let address = format!("{step},{},{},{}/{side},{side}/0/default.jpg", 63 - step, 2 * side, 2 * side);
        let [first, second] = others.each_ref().map(|other| {
            plan(other, "full/max/0/default.jpg").transcode(other, QUALITY).unwrap().unwrap();
            plan(&slide, &address).transcode(&slide, QUALITY).unwrap().unwrap()
        });
        assert!(first == second, "{address}");
    }
}

#[test]
fn other_requests_and_other_tiles_are_left_to_rendering() {
    let (top, plain) = (picture(WIDTH, HEIGHT), "10,10,200,200/max/0/default.jpg");
    let is_transcoded = |slide: &Slide, address| plan(slide, address).transcode(slide, QUALITY).unwrap().is_some();
    let slide = open(&levels(&top, ycbcr(48)));
    assert!(is_transcoded(&slide, plain));
    for address in [
        "10,10,200,200/199,200/0/default.jpg",
        "10,10,200,200/25,25/0/default.jpg",
        "10,10,200,200/max/90/default.jpg",
        "10,10,200,200/max/!0/default.jpg",
        "10,10,200,200/max/0/gray.jpg",
        "10,10,200,200/max/0/default.png",
    ] {
        assert!(!is_transcoded(&slide, address), "{address}");
    }
    for layout in [TileLayout::tiles(DEFLATE, 48), TileLayout { ycbcr: false, ..ycbcr(48) }, ycbcr(40)] {
        assert!(!is_transcoded(&open(&levels(&top, layout)), plain));
    }
    let missing_and_not_subsampled = [Vec::new(), jpeg_tile(&picture(48, 48), false).1];
    for tile in missing_and_not_subsampled {
        let mut levels = levels(&top, ycbcr(48));
        levels[0].tiles[1] = tile;
        assert!(!is_transcoded(&open(&levels), plain));
    }
}

#[test]
fn a_truncated_tile_is_an_error() {
    let mut levels = levels(&picture(WIDTH, HEIGHT), ycbcr(48));
    let tile = &mut levels[0].tiles[1];
    tile.drain(tile.len() / 2..tile.len() - 2);
    let slide = open(&levels);
    let transcoded = plan(&slide, "10,10,200,200/max/0/default.jpg").transcode(&slide, QUALITY);
    assert!(matches!(transcoded, Err(SlideError::Damaged(_))), "{transcoded:?}");
}
