//! Which images are known to be tissue.

use crate::{
    argos_and_huron,
    common::{FILES, NONE, TiffImage, TileLayout, Value, archives::zip, image, pixels::picture},
    czi, dicom,
    mirax::{self, Positions},
    ndpi, ome, philips, qptiff,
    redaction::{redact, reveals, source},
    sakura, scn, ventana_and_trestle, vms, vsi,
};
use jpeg_encoder::SamplingFactor;
use microtome_slide::{Rgb, Slide, redaction::Hidden};

fn open(images: &[TiffImage]) -> Slide {
    Slide::open(source(&FILES[0].write(images))).unwrap()
}

fn tiled(width: u32, height: u32) -> TiffImage {
    image(FILES[0], &picture(width, height), TileLayout::tiles(NONE, 64))
}

fn at_dpi(image: TiffImage, dpi: u32) -> TiffImage {
    image.with(282, Value::Ratio(dpi, 1)).with(283, Value::Ratio(dpi, 1))
}

/// Takes the names and sides of square images.
fn ome_tiff(images: &[(&str, u32)]) -> Slide {
    let element = |(index, (name, side)): (usize, &(&str, u32))| {
        format!(
            "<Image Name=\"{name}\"><Pixels SizeX=\"{side}\" SizeY=\"{side}\" SizeC=\"3\" PhysicalSizeX=\"0.5\" \
             PhysicalSizeY=\"0.5\"><Channel SamplesPerPixel=\"3\"/><TiffData IFD=\"{index}\"/></Pixels></Image>"
        )
    };
    let xml = ome::ome(&images.iter().enumerate().map(element).collect::<String>());
    open(&images.iter().map(|(_, side)| tiled(*side, *side).described(&xml)).collect::<Vec<_>>())
}

#[test]
fn the_files_of_scanners_are_tissue() {
    for file in [
        ndpi::fixture(SamplingFactor::F_1_1),
        philips::file().0,
        scn::file().0,
        ventana_and_trestle::file(),
        ventana_and_trestle::trestle(),
        qptiff::file(),
        argos_and_huron::argos(),
        argos_and_huron::huron(),
        zip(&mirax::files(Positions::Compressed, "JPEG")),
        zip(&dicom::series()),
        zip(&vms::vms()),
        zip(&vsi::brightfield()),
        czi::mosaic(0),
        sakura::FILE.into(),
    ] {
        let slide = Slide::open(source(&file)).unwrap();
        assert_eq!(slide.doubt_about_tissue(), None, "{}", slide.vendor());
    }
}

/// Every picture passed for a slide, so policies gave out scanned reports.
#[test]
fn a_plain_tiff_is_tissue_only_if_it_is_built_like_a_slide() {
    let (top, half) = (|| tiled(200, 120), || tiled(100, 60));
    for (what, is_tissue, pages) in [
        ("levels", true, vec![top(), half()]),
        ("levels and a default resolution", true, vec![at_dpi(top(), 72), half()]),
        ("a microscope's pixels", true, vec![at_dpi(top(), 50_800)]),
        ("strips", false, vec![image(FILES[0], &picture(200, 120), TileLayout::strips(NONE, 8))]),
        ("only tiles", false, vec![top()]),
        ("pages", false, vec![top(), top()]),
        ("paper with levels", false, vec![at_dpi(top(), 300), half()]),
        ("a small picture first", false, vec![at_dpi(tiled(40, 40), 50_800), top(), half()]),
        ("an extracted label", false, vec![top().described("Label Image"), half()]),
        ("a picture with the same proportions", false, vec![top(), tiled(80, 48)]),
    ] {
        assert_eq!(open(&pages).doubt_about_tissue().is_none(), is_tissue, "{what}");
    }
}

/// "CD68 macrophages" became the macro, and the label became the slide.
#[test]
fn a_part_of_a_name_gives_an_ome_image_no_role() {
    for (label, tissue) in [
        ("label", "CD68 macrophages"),
        ("label image", "double labelled"),
        ("a.svs [label image]", "label-free kidney"),
        ("a.vsi - Label", "overview of the margin"),
    ] {
        let slide = ome_tiff(&[(label, 30), (tissue, 100)]);
        assert_eq!((&*slide.images()[0].name, &*slide.associated()[0].name), (tissue, "label"));
        assert_eq!(slide.doubt_about_tissue(), None);
    }
}

#[test]
fn an_ome_image_with_an_unknown_role_is_not_tissue() {
    let files: [&[_]; 3] =
        [&[("Etikett", 30), ("HE", 100)], &[("label", 30), ("macro", 100)], &[("Slide label 2", 30)]];
    for images in files {
        assert!(ome_tiff(images).doubt_about_tissue().is_some(), "{images:?}");
    }
}

/// A label in tiles became the smallest level. A GT 450 marks its label and macro only with subfile types.
#[test]
fn a_label_is_neither_a_level_nor_the_thumbnail() {
    for layout in [TileLayout::tiles(NONE, 64), TileLayout::strips(NONE, 8)] {
        let label = |height: u32| {
            image(
                FILES[0],
                &Rgb { width: 40, height, data: "label pixels".repeat(10 * height as usize).into() },
                layout,
            )
        };
        for (description, label) in [
            ("Aperio", label(24).described("Aperio\nlabel 40x24")),
            ("Aperio", label(40).with(254, Value::Long(vec![1]))),
            ("Aperio", label(24).with(254, Value::Long(vec![9]))),
            ("converted", label(24).described("Label").with(254, Value::Long(vec![1]))),
        ] {
            let pages = [tiled(200, 120).described(description), label, tiled(100, 60)];
            assert_eq!(open(&pages).levels().iter().map(|level| level.width).collect::<Vec<_>>(), [200, 100]);
            assert!(!reveals(&redact(&FILES[0].write(&pages), Hidden::Label).unwrap(), "label pixels"));
        }
    }
    assert!(open(&[tiled(200, 120).described("Aperio"), tiled(40, 40)]).doubt_about_tissue().is_some());
}
