#[path = "../../../tests/it/common/jpeg2000.rs"]
mod streams;

use super::{super::TileSize, BOXES, CodestreamHeader, decode, lossy};
use crate::codec::{Alpha, ColorModel, PixelFormat, TileEncoding};
use crate::{Compression, tiff::ByteOrder};
use sha2::{Digest as _, Sha256};
use std::time::{Duration, Instant};
use streams::{GREY, HEIGHT, LOSSY, LOSSY_SAMPLES, PLAIN, RGB, SUBSAMPLED, WIDTH, bytes, picture, pixel};

const SIZE: TileSize = TileSize { width: WIDTH as usize, height: HEIGHT as usize };

#[test]
fn lossless_streams_from_openjpeg_decode_exactly() {
    assert_eq!(decode(&bytes(RGB), SIZE, 3).unwrap(), picture());
    assert_eq!(decode(&bytes(PLAIN), SIZE, 3).unwrap(), picture());
    let grey: Vec<u8> = picture().into_iter().step_by(3).collect();
    assert_eq!(decode(&bytes(GREY), SIZE, 1).unwrap(), grey);
    assert_eq!(decode(&bytes(RGB), SIZE, 1).unwrap(), grey, "the first of three components");
    let opaque: Vec<u8> = picture().chunks_exact(3).flat_map(|rgb| [rgb[0], rgb[1], rgb[2], 255]).collect();
    assert_eq!(decode(&bytes(RGB), SIZE, 4).unwrap(), opaque);
    assert!(decode(&bytes(GREY), SIZE, 3).is_err());
}

/// With the standard's exact wavelet, two of these samples would be lower by 1.
#[test]
fn lossy_streams_decode_exactly_as_in_openjpeg() {
    let size = TileSize { width: 32, height: 24 };
    assert_eq!(decode(&bytes(LOSSY), size, 1).unwrap(), bytes(LOSSY_SAMPLES));
}

/// Returns each codestream of `test_streams.txt`, with its size and the hash of its samples.
fn lossy_streams() -> Vec<(Vec<u8>, TileSize, Vec<u8>)> {
    let stream = |block: &str| {
        let words = Vec::from_iter(block.split_once('\n').unwrap().1.split_whitespace());
        let size = TileSize { width: words[0].parse().unwrap(), height: words[1].parse().unwrap() };
        (bytes(&words[3..].concat()), size, bytes(words[2]))
    };
    include_str!("lossy/test_streams.txt").split("\n\n").skip(1).map(stream).collect()
}

#[test]
fn the_lossy_decoder_equals_openjpeg_for_each_order_of_packets() {
    assert_eq!(lossy_streams().len(), 5);
    for (index, (stream, size, hash)) in lossy_streams().into_iter().enumerate() {
        let samples = lossy::decode(&CodestreamHeader::read(&stream, size).unwrap()).unwrap();
        assert_eq!(Sha256::digest(samples)[..], hash, "{index}");
    }
}

#[test]
fn the_lossy_decoder_never_panics_on_changed_bytes() {
    for (stream, size, _) in lossy_streams() {
        for (at, mask) in (0..stream.len()).flat_map(|at| [1, 4, 0x30, 0xff].map(|mask| (at, mask))) {
            let mut changed = stream.clone();
            changed[at] ^= mask;
            let Ok(header) = CodestreamHeader::read(&changed, size) else { continue };
            assert!(
                lossy::decode(&header).is_none_or(|samples| samples.len() == size.count() * header.components.len())
            );
        }
    }
}

#[test]
fn subsampled_components_are_repeated_without_colour_conversion() {
    let whole = |x: u32, y: u32| [pixel(x, y)[0], pixel(x & !1, y & !1)[1], pixel(x & !1, y & !1)[2]];
    let want: Vec<u8> = (0..HEIGHT).flat_map(|y| (0..WIDTH).flat_map(move |x| whole(x, y))).collect();
    let have = decode(&bytes(SUBSAMPLED), SIZE, 3).unwrap();
    // This stream is not quite lossless.
    assert!(have.iter().zip(&want).all(|(have, want)| have.abs_diff(*want) <= 1));
}

#[test]
fn jp2_boxes_and_a_missing_eoc_are_accepted() {
    let file = [BOXES, &bytes(RGB)].concat();
    assert_eq!(decode(&file, SIZE, 3).unwrap(), picture());
    let stream = bytes(RGB);
    assert_eq!(decode(&stream[..stream.len() - 2], SIZE, 3).unwrap(), picture());
    for len in 0..BOXES.len() {
        assert!(decode(&file[..len], SIZE, 3).is_err(), "{len}");
    }
}

#[test]
fn a_wrong_size_and_truncation_are_errors() {
    let why = decode(&bytes(RGB), TileSize { height: 13, ..SIZE }, 3).unwrap_err();
    assert!(why.contains("an image of 16 × 12 pixels in a tile of 16 × 13"), "{why}");
    for stream in [RGB, GREY, SUBSAMPLED].map(bytes) {
        for len in 0..stream.len() - 2 {
            assert!(decode(&stream[..len], SIZE, 1).is_err(), "{len} of {}", stream.len());
        }
    }
}

#[test]
fn changed_bytes_neither_panic_nor_hang() {
    let samples =
        PixelFormat { count: 3, bits: 8, order: ByteOrder::Big, color: ColorModel::Rgb, alpha: Alpha::Ignored };
    let layout = TileEncoding {
        compression: Compression::Jpeg2000,
        predicted: false,
        lsb_first: false,
        stored_bits: 8,
        samples,
    };
    let mut changed_pixels = 0;
    for stream in [RGB, PLAIN, SUBSAMPLED].map(bytes) {
        for at in 0..stream.len() {
            for value in [0, 1, 0x7f, 0xff, stream[at] ^ 0x10] {
                let mut changed = stream.clone();
                changed[at] = value;
                let start = Instant::now();
                changed_pixels += usize::from(layout.rgb(changed, SIZE.width, SIZE.height).is_ok());
                assert!(start.elapsed() < Duration::from_secs(2), "{at} {value}");
            }
        }
    }
    assert!(changed_pixels > 0);
}

/// Returns the RGB stream with bytes replaced at offset `at` from a marker.
fn patched(marker: u8, at: usize, with: &[u8]) -> Vec<u8> {
    let mut stream = bytes(RGB);
    let start = stream.windows(2).position(|pair| pair == [0xff, marker]).unwrap() + at;
    stream[start..start + with.len()].copy_from_slice(with);
    stream
}

#[test]
fn oversized_headers_are_rejected_before_allocating() {
    const SIZ: u8 = 0x51;
    const COD: u8 = 0x52;
    let assert_rejected = |stream: Vec<u8>, part: &str| {
        let why = decode(&stream, SIZE, 3).unwrap_err();
        assert!(why.contains(part), "{why}");
    };
    assert_rejected(patched(SIZ, 6, &[0, 0, 0xff, 0xf0]), "in a tile of 16 × 12");
    assert_rejected(patched(SIZ, 22, &[0, 0, 0, 0]), "more than 1024 tiles");
    assert_rejected(patched(SIZ, 41, &[2]), "the first is subsampled");
    assert_rejected(patched(COD, 9, &[33]), "coding style");
    // Declare 8 Mi pixels in a few bytes, first as one tile and then as many.
    let large = TileSize { width: 4096, height: 2048 };
    let sizes = |stream: &mut [u8], tile: u32| {
        for (at, side) in [(8, 4096), (12, 2048), (24, tile), (28, tile)] {
            stream[at..at + 4].copy_from_slice(&u32::to_be_bytes(side));
        }
    };
    let assert_large_rejected = |mut stream: Vec<u8>, tile: u32, part: &str| {
        sizes(&mut stream, tile);
        let why = decode(&stream, large, 3).unwrap_err();
        assert!(why.contains(part), "{why}");
    };

    assert_large_rejected(bytes(RGB), 16, "more than 1024 tiles");
    // Blocks of 4 × 4 samples in 32 layers.
    let mut blocks = patched(COD, 6, &[0, 32]);
    let cod = blocks.windows(2).position(|pair| pair == [0xff, COD]).unwrap();
    blocks[cod + 10..cod + 12].copy_from_slice(&[0, 0]);
    assert_large_rejected(blocks, 4096, "too many precincts and blocks");
    // Precincts of one sample, for each of the resolutions.
    let mut precincts = patched(COD, 4, &[1]);
    let levels = usize::from(precincts[cod + 9]);
    precincts[cod + 3] += levels as u8 + 1;
    let end = cod + 14;
    precincts.splice(end..end, vec![0; levels + 1]);
    assert_large_rejected(precincts, 4096, "too many precincts and blocks");
}

/// Only tiles of TIFF files had their headers checked.
#[test]
fn a_standalone_image_has_the_same_limits() {
    let mut stream = bytes(RGB);
    for (at, side) in [(8, 1024), (12, 1024), (24, 8), (28, 8)] {
        stream[at..at + 4].copy_from_slice(&u32::to_be_bytes(side));
    }
    let error = crate::Slide::open(std::sync::Arc::new(stream)).unwrap().tile(0, 0, 0).unwrap_err();
    assert!(error.to_string().contains("more than 1024 tiles"), "{error}");
}
