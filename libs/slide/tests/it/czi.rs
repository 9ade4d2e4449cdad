//! Zeiss CZI, on generated files.

use crate::common::{
    LZW, ZSTD,
    archives::words,
    compress,
    pixels::{all_samples, at, difference, downscaled, jpeg, little_endian, pattern, picture, whole_level},
};
use microtome_slide::{Rgb, Selection, Slide};
use std::sync::Arc;

const GREY_16: u32 = 1;
const BGR_24: u32 = 3;
const BGR_48: u32 = 4;
const XML: &str = r##"<ImageDocument><Metadata>
<Information><Image><SizeX>300</SizeX><SizeY>120</SizeY><SizeS>2</SizeS><ComponentBitCount>8</ComponentBitCount>
<ObjectiveSettings><ObjectiveRef Id="Objective:2"/></ObjectiveSettings><Dimensions>
<S><Scenes><Scene Index="1" Name="Right"/></Scenes></S>
<Channels><Channel Id="Channel:0" Name="DAPI"/><Channel Id="Channel:1" Name="Cy5"/></Channels></Dimensions></Image>
<Instrument><Objectives><Objective Id="Objective:1"><NominalMagnification>5</NominalMagnification></Objective>
<Objective Id="Objective:2"><NominalMagnification>20</NominalMagnification></Objective></Objectives></Instrument></Information>
<DisplaySetting><Channels><Channel Id="Channel:0"><Color>#FF0000FF</Color></Channel></Channels></DisplaySetting>
<Scaling><Items><Distance Id="X"><Value>2.5E-07</Value></Distance><Distance Id="Y"><Value>5E-07</Value></Distance></Items></Scaling>
</Metadata></ImageDocument>"##;

#[derive(Clone, Default)]
struct Subblock {
    pixel_type: u32,
    compression: u32,
    /// Name, start, size and stored size.
    dimensions: Vec<(char, i32, u32, u32)>,
    data: Vec<u8>,
    attachment: Vec<u8>,
}

impl Subblock {
    fn new(pixel_type: u32, compression: u32, (width, height): (u32, u32), data: Vec<u8>) -> Self {
        let dimensions = vec![('X', 0, width, width), ('Y', 0, height, height)];
        Self { pixel_type, compression, dimensions, data, attachment: Vec::new() }
    }

    fn bgr(image: &Rgb, compression: u32) -> Self {
        let raw: Vec<u8> = image.data.chunks(3).flat_map(|pixel| [pixel[2], pixel[1], pixel[0]]).collect();
        let data = match compression {
            1 => jpeg(image, true),
            2 => compress(&raw, LZW),
            5 => compress(&raw, ZSTD),
            6 => [vec![1], compress(&raw, ZSTD)].concat(),
            _ => raw,
        };
        Self::new(BGR_24, compression, (image.width, image.height), data)
    }

    fn at(mut self, x: i32, y: i32, downsample: u32) -> Self {
        for (dimension, start) in self.dimensions.iter_mut().zip([x, y]) {
            (dimension.1, dimension.2) = (start, dimension.3 * downsample);
        }
        self
    }

    fn with(mut self, dimension: char, value: i32) -> Self {
        self.dimensions.push((dimension, value, 1, 1));
        self
    }

    fn entry(&self, offset: usize) -> Vec<u8> {
        let dimensions = self
            .dimensions
            .iter()
            .flat_map(|&(name, start, size, stored)| words(&[name.into(), start as u32, size, 0, stored]));
        let fields = words(&[self.pixel_type, offset as u32, 0, 0, self.compression]);
        [b"DV".to_vec(), fields, vec![0; 6], words(&[self.dimensions.len() as u32]), dimensions.collect()].concat()
    }
}

fn padded(mut bytes: Vec<u8>, len: usize) -> Vec<u8> {
    bytes.resize(len, 0);
    bytes
}

fn segment(id: &str, content: &[Vec<u8>]) -> Vec<u8> {
    let len = content.concat().len() as u32;
    [padded(id.into(), 16), words(&[len, 0, len, 0]), content.concat()].concat()
}

/// Attachments have a name, a type and their bytes.
fn czi(subblocks: &[Subblock], xml: &str, attachments: &[(&str, &str, Vec<u8>)]) -> Vec<u8> {
    let counted = |count: usize, len| padded(words(&[count as u32]), len);
    let (mut file, mut entries, mut attached) = (vec![0; 544], Vec::new(), Vec::new());
    for subblock in subblocks {
        let entry = subblock.entry(file.len());
        let lens = words(&[4, subblock.attachment.len() as u32, subblock.data.len() as u32, 0]);
        entries.extend(&entry);
        let header = padded([lens, entry].concat(), 256);
        file.extend(segment(
            "ZISRAWSUBBLOCK",
            &[header, b"<M/>".into(), subblock.data.clone(), subblock.attachment.clone()],
        ));
    }
    for (name, kind, bytes) in attachments {
        let place = padded(words(&[file.len() as u32]), 28);
        attached
            .extend([padded(b"A1".into(), 12), place, padded((*kind).into(), 8), padded((*name).into(), 80)].concat());
        file.extend(segment("ZISRAWATTACH", &[counted(bytes.len(), 256), bytes.clone()]));
    }
    let [metadata, attachments, directory] = [
        segment("ZISRAWMETADATA", &[counted(xml.len(), 256), xml.into()]),
        segment("ZISRAWATTDIR", &[counted(attachments.len(), 256), attached]),
        segment("ZISRAWDIRECTORY", &[counted(subblocks.len(), 128), entries]),
    ]
    .map(|segment| {
        file.extend(&segment);
        (file.len() - segment.len()) as u32
    });
    let header = [padded(words(&[1]), 52), words(&[directory, 0, metadata, 0, 0, attachments, 0])].concat();
    file[..544].copy_from_slice(&segment("ZISRAWFILE", &[padded(header, 512)]));
    file
}

fn tissue() -> Rgb {
    picture(300, 120)
}

/// Two scenes: four photos that overlap and differ a little there, and one photo at an odd position. Only the first
/// scene has a third level.
pub(crate) fn mosaic(compression: u32) -> Vec<u8> {
    let part = |(x, y, width, height), downsample, order: u8| {
        let mut image = downscaled(&tissue().crop(x, y, width, height), downsample);
        image.data.iter_mut().for_each(|sample| *sample += order);
        let subblock = Subblock::bgr(&image, compression).at(x as i32 - 500, y as i32 + 70, downsample);
        subblock.with('S', (x > 200).into()).with('M', order.into())
    };
    let mut subblocks: Vec<_> =
        [(80, 50, 3), (0, 0, 0), (80, 0, 1), (0, 50, 2)].map(|(x, y, order)| part((x, y, 100, 70), 1, order)).into();
    let (left, right) = ((0, 0, 180, 120), (219, 21, 80, 60));
    subblocks.extend([part(right, 1, 0), part(left, 2, 0), part(right, 2, 0), part(left, 4, 0)]);
    let label = czi(&[Subblock::bgr(&picture(40, 24), 0)], "", &[]);
    czi(&subblocks, XML, &[("Label", "CZI", label), ("Thumbnail", "JPG", jpeg(&picture(32, 16), true))])
}

/// Two channels in two focal planes. The first is JPEG XR, and the others have the high and low bytes apart.
pub(crate) fn fluorescent() -> Vec<u8> {
    let split = |value: u16| {
        let data = [vec![3, 1, 1], compress(&value.to_le_bytes().map(|byte| [byte; 40 * 24]).concat(), ZSTD)].concat();
        Subblock::new(GREY_16, 6, (40, 24), data)
    };
    let first = Subblock::new(GREY_16, 4, (40, 24), include_bytes!("../files/grey.jxr").into());
    let planes = [(first, 0, 3), (split(1000), 1, 3), (split(2000), 0, 4), (split(3000), 1, 4)];
    let xml = XML.replace("<SizeX>300</SizeX><SizeY>120</SizeY>", "");
    czi(&planes.map(|(subblock, channel, z)| subblock.with('C', channel).with('Z', z)), &xml, &[])
}

pub(crate) fn jpeg_xr() -> Vec<u8> {
    czi(&[Subblock::new(BGR_24, 4, (40, 24), include_bytes!("../files/rgb.jxr").into())], "", &[])
}

fn open(bytes: Vec<u8>, image: Option<usize>, z: Option<usize>) -> Slide {
    Slide::open_selection(Arc::new(bytes), &Selection { image, z, ..Selection::default() }).unwrap()
}

#[test]
fn scenes_are_shown_together_in_each_compression() {
    for compression in [0, 2, 5, 6] {
        let slide = open(mosaic(compression), None, None);
        assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("zeiss", Some((0.25, 0.5)), Some(20.0)));
        assert_eq!(
            slide.levels().iter().map(|level| (level.width, level.height)).collect::<Vec<_>>(),
            [(300, 120), (150, 60)]
        );
        let whole = whole_level(&slide, 0);
        assert_eq!(whole.crop(0, 0, 100, 70), tissue().crop(0, 0, 100, 70), "the first photo is on top");
        assert_eq!(at(&whole, 179, 119), at(&tissue(), 179, 119).map(|sample| sample + 3));
        assert_eq!((whole.crop(219, 21, 80, 60), at(&whole, 200, 50)), (tissue().crop(219, 21, 80, 60), [255; 3]));
        assert!(
            difference(&slide.region(222, 24, 1, 36, 26).unwrap(), &downscaled(&tissue().crop(222, 24, 72, 52), 2))
                < 1.5
        );
        assert_eq!(slide.associated_image("label").unwrap(), picture(40, 24));
        assert_eq!(slide.properties()["zeiss.Scaling.Items.X.Value"], "2.5E-07");
    }
    assert!(
        difference(&open(mosaic(1), None, None).region(0, 0, 0, 100, 70).unwrap(), &tissue().crop(0, 0, 100, 70)) < 4.0
    );
}

#[test]
fn each_scene_is_an_image_with_its_own_levels() {
    let (left, right) = (open(mosaic(0), Some(1), None), open(mosaic(0), Some(2), None));
    assert_eq!(left.images().iter().map(|image| &*image.name).collect::<Vec<_>>(), ["All scenes", "Scene 0", "Right"]);
    assert_eq!(whole_level(&left, 2), downscaled(&tissue().crop(0, 0, 180, 120), 4));
    assert_eq!(whole_level(&right, 0), tissue().crop(219, 21, 80, 60));
}

#[test]
fn channels_have_their_names_colours_and_stored_values() {
    let slide = open(fluorescent(), None, None);
    let channels: Vec<_> =
        slide.channels().iter().map(|channel| (&*channel.name, channel.color, channel.bits)).collect();
    assert_eq!(channels, [("DAPI", [0, 0, 255], 16), ("Cy5", [0, 255, 0], 16)]);
    assert_eq!(
        all_samples(&slide),
        pattern(40, 24, 1, 16).into_iter().flat_map(|value| [value, 1000]).collect::<Vec<_>>()
    );
    assert_eq!(all_samples(&open(fluorescent(), None, Some(1)))[..2], [2000, 3000]);
}

#[test]
fn colours_are_right_in_jpeg_xr_and_in_16_bits() {
    assert_eq!(all_samples(&open(jpeg_xr(), None, None)), pattern(40, 24, 3, 8));
    let wide = czi(&[Subblock::new(BGR_48, 0, (1, 1), little_endian(&[0x01ff, 0x02ff, 0x03ff]))], "", &[]);
    let slide = open(wide, None, None);
    assert_eq!((whole_level(&slide, 0).data, all_samples(&slide)), (vec![3, 2, 1], vec![0x03ff, 0x02ff, 0x01ff]));
    assert!(slide.warnings()[0].contains("metadata is ignored"));
}

#[test]
fn a_jpeg_xr_of_another_size_is_cut_or_padded() {
    let file = czi(&[Subblock::new(GREY_16, 4, (41, 2), include_bytes!("../files/grey.jxr").into())], "", &[]);
    let expected = pattern(40, 2, 1, 16);
    assert_eq!(all_samples(&open(file, None, None)), [&expected[..40], &[0], &expected[40..], &[0]].concat());
}

pub(crate) fn masked() -> Vec<u8> {
    let id = b"\x67\xea\xe3\xcb\xfc\x5b\x2b\x49\xa1\x6a\xec\xe3\x78\x03\x14\x48";
    let front = Subblock {
        attachment: [&id[..], &words(&[17, 2, 1, 0, 1]), &[0x40]].concat(),
        ..Subblock::new(BGR_24, 0, (2, 1), vec![1; 6])
    };
    czi(&[front.with('M', 0), Subblock::new(BGR_24, 0, (2, 1), vec![2; 6]).with('M', 1)], "", &[])
}

#[test]
fn masked_pixels_do_not_hide_other_subblocks() {
    let slide = open(masked(), None, None);
    assert_eq!((whole_level(&slide, 0).data, all_samples(&slide)), (vec![2, 2, 2, 1, 1, 1], vec![2, 2, 2, 1, 1, 1]));
}

#[test]
fn a_small_subblock_at_the_edge_joins_the_level_of_the_large_ones() {
    let mut edge = Subblock::bgr(&picture(2, 2), 0).at(90, 0, 9);
    (edge.dimensions[0].2, edge.dimensions[1].2) = (25, 25);
    let file =
        czi(&[Subblock::bgr(&picture(115, 90), 0), edge, Subblock::bgr(&picture(10, 10), 0).at(0, 0, 9)], "", &[]);
    let slide = open(file, None, None);
    assert_eq!(slide.levels().iter().map(|level| level.downsample).collect::<Vec<_>>(), [1.0, 9.0]);
    assert_eq!(whole_level(&slide, 1).crop(10, 0, 2, 2), picture(2, 2));
}

#[test]
fn what_cannot_be_shown_is_named() {
    let whole = mosaic(0);
    for (bytes, reason) in [
        (whole[..whole.len() / 2].to_vec(), "cut short"),
        (whole[..whole.len() - 10].to_vec(), "cut short"),
        (czi(&[Subblock::new(2, 0, (1, 1), vec![0; 4])], "", &[]), "pixel type 2"),
        (czi(&[Subblock::new(BGR_24, 100, (1, 1), vec![0; 3])], "", &[]), "compression 100"),
    ] {
        let error = Slide::open(Arc::new(bytes)).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
