//! OME-TIFFs whose planes are in several files.

use crate::common::{
    FILES, JPEG, NONE, TileLayout,
    archives::{Files, error, open, without, zip},
    image,
    pixels::{difference, picture, whole_level},
};
use microtome_slide::{Rgb, Selection, Slide, companion_paths};
use std::sync::Arc;

fn plane(z: u32) -> Rgb {
    picture(60, 24).crop(10 * z, 0, 32, 24)
}

fn ome(uuid: &str, content: &str) -> String {
    format!(r#"<OME xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06" UUID="urn:uuid:{uuid}">{content}</OME>"#)
}

/// Two focal planes. With a companion file, the TIFFs only point to it.
pub(crate) fn set(has_companion: bool) -> Files {
    let blocks: String = (0..2)
        .map(|z| {
            format!(r#"<TiffData FirstZ="{z}" IFD="0"><UUID FileName="z{z}.ome.tif">urn:uuid:{z}</UUID></TiffData>"#)
        })
        .collect();
    let full = format!(
        r#"<Image ID="Image:0"><Pixels ID="Pixels:0" DimensionOrder="XYCZT" Type="uint8" SizeX="32" SizeY="24" SizeC="3" SizeZ="2" SizeT="1"
           PhysicalSizeX="0.5" PhysicalSizeY="0.5"><Channel ID="Channel:0" SamplesPerPixel="3"/>{blocks}</Pixels></Image>"#
    );
    let own = if has_companion { r#"<BinaryOnly MetadataFile="zz.companion.ome" UUID="urn:uuid:c"/>"# } else { &full };
    let tiff = |z: u32| {
        let layout = TileLayout::tiles(if z == 0 { NONE } else { JPEG }, 16);
        FILES[0].write(&[image(FILES[0], &plane(z), layout).described(&ome(&z.to_string(), own))])
    };
    let companion = has_companion.then(|| ("zz.companion.ome".to_owned(), ome("c", &full).into()));
    (0..2).map(|z| (format!("z{z}.ome.tif"), tiff(z))).chain(companion).collect()
}

#[test]
fn each_plane_is_read_from_its_file() {
    for files in [set(false), set(true)] {
        let slide = open(&files, &Selection::default());
        assert_eq!((slide.focal_planes().count, slide.mpp(), whole_level(&slide, 0)), (2, Some((0.5, 0.5)), plane(0)));
        let second = open(&files, &Selection { z: Some(1), ..Selection::default() });
        assert!(difference(&whole_level(&second, 0), &plane(1)) < 4.0);
        assert!(second.native_tile(&zip(&files), 0, 1, 1, &mut Vec::new()).unwrap());
    }
}

#[test]
fn a_file_names_the_others_of_its_set() {
    let named = |(name, bytes): &(String, Vec<u8>)| companion_paths(name, bytes).unwrap().join(" ");
    assert_eq!(set(false).iter().map(named).collect::<Vec<_>>(), ["z1.ome.tif", "z0.ome.tif"]);
    assert_eq!(set(true)[1..].iter().map(named).collect::<Vec<_>>(), ["zz.companion.ome", "z0.ome.tif z1.ome.tif"]);
}

#[test]
fn missing_and_foreign_files_are_named() {
    assert_eq!(error(&without(&set(true), "z1.ome.tif")), "damaged: the slide's folder lacks z1.ome.tif");
    assert_eq!(error(&without(&set(true), ".ome")), "damaged: the slide's folder lacks zz.companion.ome");
    let alone = Slide::open(Arc::new(set(false).remove(0).1)).unwrap_err();
    assert!(alone.to_string().ends_with("several files, without z1.ome.tif"), "{alone}");
    let foreign = [set(false), vec![("zzz.ome.tif".to_owned(), set(false).remove(0).1)]].concat();
    assert!(error(&foreign).contains("not one set"));
}
