//! Redacted files of every format: no hidden value or pixel remains, and the tissue is the same.

use crate::{
    argos_and_huron, channels,
    common::{
        DEFLATE, FILES, JPEG, NONE, TiffImage, TileLayout, Value,
        archives::zip,
        image,
        pixels::{downscaled, picture},
        real_slide_files,
    },
    czi, dicom,
    mirax::{self, Positions},
    ndpi, ome, philips, qptiff, sakura, scn, ventana_and_trestle, vms, vsi,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use jpeg_encoder::SamplingFactor;
use microtome_slide::{
    ReadAt, Rgb, Slide, SlideError,
    redaction::{self, Hidden, Overlay},
};
use std::sync::Arc;

pub(crate) fn redact(file: &[u8], hidden: Hidden) -> Result<Vec<u8>, SlideError> {
    let mut redacted = file.to_vec();
    Overlay::new(&source(file), hidden)?.apply(&mut redacted, 0);
    Ok(redacted)
}

pub(crate) fn source(file: &[u8]) -> Arc<dyn ReadAt> {
    Arc::new(file.to_vec())
}

fn contains(file: &[u8], part: &[u8]) -> bool {
    file.windows(part.len()).any(|window| window == part)
}

/// Searches UTF-8, both UTF-16s, and Base64 at each alignment.
pub(crate) fn reveals(file: &[u8], value: &str) -> bool {
    let utf16 = |bytes: fn(u16) -> [u8; 2]| value.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
    let mut forms = vec![value.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
    let whole_groups =
        (0..3).filter_map(|skipped| value.as_bytes().get(skipped..)).map(|rest| &rest[..rest.len() / 3 * 3]);
    forms.extend(
        whole_groups.filter(|groups| groups.len() >= 3).map(|groups| BASE64_STANDARD.encode(groups).into_bytes()),
    );
    forms.iter().any(|form| contains(file, form))
}

fn assert_same_tissue(name: &str, original: &[u8], redacted: &[u8]) -> Slide {
    let [original, redacted] = [original, redacted].map(|file| Slide::open(source(file)).unwrap());
    for (index, level) in original.levels().iter().enumerate() {
        let whole =
            |slide: &Slide| slide.region(0, 0, index, level.width.min(700) as u32, level.height.min(700) as u32).ok();
        assert!(whole(&original) == whole(&redacted), "{name}, level {index}");
    }
    assert_eq!(original.icc_profile().ok(), redacted.icc_profile().ok(), "{name}");
    for image in redacted.associated().iter().filter(|image| image.name != "thumbnail") {
        assert!(redacted.associated_image(&image.name).is_err(), "{name} has its {}", image.name);
    }
    redacted
}

const SECRETS: [&str; 9] = [
    "S26-1202 Müller",
    "2026-03-17",
    "SS5302",
    "operator-jl",
    "private tag text",
    "UTF-16 title",
    "an old description",
    "comment in a tile",
    "label pixels",
];

/// Returns an uncompressed image whose bytes are text.
fn label() -> Rgb {
    Rgb { width: 20, height: 8, data: "label pixels".repeat(40).into_bytes() }
}

fn aperio(kind: crate::common::TiffKind) -> Vec<u8> {
    let description = "Aperio Image Library v12 SS5302\r\n300x200 (64x64) JPEG/RGB Q=70|AppMag = 20|MPP = 0,499\
        |Filename = S26-1202 Müller|Date = 2026-03-17|ScanScope ID = SS5302|User = operator-jl|OriginalWidth = SS5302";
    let top = picture(300, 200);
    let level = |picture: &Rgb| image(kind, picture, TileLayout::tiles(JPEG, 64)).described(description);
    let title = "UTF-16 title".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let mut first = level(&top)
        .with(306, Value::Text("2026-03-17".into()))
        .with(700, Value::Bytes(format!("<x>{}</x>", BASE64_STANDARD.encode("S26-1202 Müller")).into()))
        .with(34675, Value::Bytes(b"colour profile".to_vec()))
        .with(40091, Value::Bytes(title))
        .with(50000, Value::Text("private tag text".into()));
    for tile in &mut first.tiles {
        tile.splice(2..2, *b"\xff\xfe\x00\x13comment in a tile");
    }
    let strips = |picture: &Rgb, text: &str| image(kind, picture, TileLayout::strips(NONE, 8)).described(text);
    let images = [
        first,
        strips(&downscaled(&top, 5), description),
        level(&downscaled(&top, 2)),
        strips(&label(), "Aperio\nlabel 20x8").with(254, Value::Long(vec![1])),
        strips(&label(), "Aperio\nmacro 20x8").with(254, Value::Long(vec![9])),
    ];
    [kind.write(&images), b"an old description".to_vec()].concat()
}

#[test]
fn an_svs_loses_its_label_and_every_identifier() {
    for kind in FILES {
        let file = aperio(kind);
        assert!(SECRETS.iter().all(|secret| reveals(&file, secret)));
        let redacted = redact(&file, Hidden::Identifiers).unwrap();
        assert_eq!(SECRETS.iter().find(|secret| reveals(&redacted, secret)), None);
        let slide = assert_same_tissue("aperio", &file, &redacted);
        assert_eq!(slide.properties()["openslide.comment"], "Aperio Image Library|AppMag = 20|MPP = 0,499");
        assert_eq!(slide.associated().iter().map(|image| &*image.name).collect::<Vec<_>>(), ["thumbnail"]);

        let unlabelled = redact(&file, Hidden::Label).unwrap();
        assert!(!reveals(&unlabelled, "label pixels"));
        assert_eq!(assert_same_tissue("aperio", &file, &unlabelled).properties()["aperio.User"], "operator-jl");
    }
}

#[test]
fn identifiers_are_listed_by_name() {
    let listed = redaction::identifiers(&source(&aperio(FILES[0]))).unwrap();
    let value = |name: &str| listed.found.iter().find(|found| found.name == name).map(|found| &*found.value);
    assert_eq!(value("Filename"), Some("S26-1202 Müller"));
    assert_eq!(value("tiff.DateTime"), Some("2026-03-17"));
    assert_eq!(value("JPEG comment"), Some("comment in a tile"));
    assert_eq!((value("label image"), value("MPP"), &listed.no_overlay), (Some("20 × 8 pixels"), None, &None));
}

#[test]
fn native_tiles_lose_their_comments() {
    let file = source(&aperio(FILES[0]));
    let (slide, mut tiles) = (Slide::open(Arc::clone(&file)).unwrap(), [Vec::new(), Vec::new()]);
    assert!((0..2).all(|level| slide.native_tile(&*file, level, 0, 0, &mut tiles[level]).unwrap()));
    assert!(reveals(&tiles[0], "comment in a tile"));
    assert!(!reveals(&redaction::without_comments(&tiles[0]).unwrap(), "comment in a tile"));
    assert_eq!(redaction::without_comments(&tiles[1]), None);
}

fn ome_with_label(is_label_first: bool) -> Vec<u8> {
    let element = |name: &str, (width, height): (u32, u32), directory: bool| {
        format!(
            "<Image ID=\"urn:lsid:SS5302:Image:{directory}\" Name=\"{name}\"><AcquisitionDate>2026-03-17</AcquisitionDate>\
             <Pixels DimensionOrder=\"XYCZT\" Type=\"uint8\" SizeX=\"{width}\" SizeY=\"{height}\" SizeC=\"3\" \
             PhysicalSizeX=\"0.5\" PhysicalSizeY=\"0.5\"><Channel SamplesPerPixel=\"3\"/><TiffData IFD=\"{}\"/></Pixels></Image>",
            u8::from(directory)
        )
    };
    let images =
        element("S26-1202 Müller", (100, 80), is_label_first) + &element("label image", (20, 8), !is_label_first);
    let xml = ome::ome(&format!("<Experimenter UserName=\"operator-jl\"/>{images}"));
    let mut images: Vec<TiffImage> = [(picture(100, 80), DEFLATE), (label(), NONE)]
        .map(|(rgb, codec)| image(FILES[0], &rgb, TileLayout::strips(codec, 8)))
        .into();
    images.rotate_left(usize::from(is_label_first));
    images[0] = images[0].clone().described(&xml);
    FILES[0].write(&images)
}

#[test]
fn every_tiff_format_keeps_its_tissue_and_loses_the_rest() {
    let ome_secrets = ["S26-1202 Müller", "2026-03-17", "SS5302", "operator-jl", "label pixels"];
    let formats: [(&str, Vec<u8>, &[&str]); 11] = [
        ("ndpi", ndpi::fixture(SamplingFactor::F_1_1), &["2020/01/02", "Product=Made"]),
        ("philips", philips::file().0, &["Uy0xNw==", "sourceFilename", "LABELIMAGE", "/9j/"]),
        ("leica", scn::file().0, &["UzE3", "2011-01-01", "SCN400"]),
        ("ventana", ventana_and_trestle::file(), &["UnitNumber", "Label Image"]),
        ("trestle", ventana_and_trestle::trestle(), &[]),
        ("qptiff", qptiff::file(), &[">Label<"]),
        ("argos", argos_and_huron::argos(), &["B-17"]),
        ("huron", argos_and_huron::huron(), &["LE176", "Bright Field"]),
        ("ome", ome_with_label(false), &ome_secrets),
        ("ome, label first", ome_with_label(true), &ome_secrets),
        ("ome stack", channels::stack(), &[]),
    ];
    for (name, file, secrets) in formats {
        let [unlabelled, redacted] = [Hidden::Label, Hidden::Identifiers]
            .map(|hidden| redact(&file, hidden).unwrap_or_else(|error| panic!("{name}, {hidden:?}: {error}")));
        assert_same_tissue(name, &file, &unlabelled);
        assert_same_tissue(name, &file, &redacted);
        assert!(!reveals(&unlabelled, "label pixels") && !contains(&unlabelled, b"/9j/"), "{name}");
        for secret in secrets {
            assert!(reveals(&file, secret) && !reveals(&redacted, secret), "{name}: {secret}");
        }
    }
}

#[test]
fn other_formats_and_files_with_several_images_have_no_overlay() {
    let page = |width| image(FILES[0], &picture(width, 40), TileLayout::strips(DEFLATE, 8));
    let files = [
        zip(&mirax::files(Positions::Compressed, "JPEG")),
        zip(&dicom::series()),
        zip(&vms::vms()),
        zip(&vsi::brightfield()),
        czi::mosaic(0),
        sakura::FILE.into(),
        FILES[0].write(&[page(50), page(90)]),
    ];
    for file in files {
        assert!(matches!(redact(&file, Hidden::Label), Err(SlideError::Unsupported(_))));
        assert!(redaction::identifiers(&source(&file)).unwrap().no_overlay.is_some());
    }
}

#[test]
#[ignore = "needs real slides"]
fn real_slides_reveal_none_of_their_identifiers() {
    let Some(folder) = real_slide_files::folder() else { return };
    for name in ["CMU-1-Small-Region.svs", "tcga-j2k-cut.svs", "hamamatsu-test3-DAPI.ndpi", "OS-1-detail.ome.tif"] {
        let file = std::fs::read(folder.join(name)).unwrap();
        let redacted = redact(&file, Hidden::Identifiers).unwrap_or_else(|error| panic!("{name}: {error}"));
        let profile = assert_same_tissue(name, &file, &redacted).icc_profile().unwrap().unwrap_or_default();
        let found = redaction::identifiers(&source(&file)).unwrap().found;
        // Shorter values occur in compressed pixels by chance.
        let values: Vec<_> = found.iter().map(|found| &found.value).filter(|value| value.len() >= 8).collect();
        assert!(!values.is_empty(), "{name}");
        // Aperio's description repeats the name of the colour profile.
        assert_eq!(
            values.into_iter().find(|value| reveals(&redacted, value) && !reveals(&profile, value)),
            None,
            "{name}"
        );
    }
}

/// A Philips TIFF that another program had saved kept its label, because only Philips' own files were searched for it.
#[test]
fn pictures_inside_texts_are_removed_in_every_format() {
    let encoded = BASE64_STANDARD.encode("label pixels".repeat(9000) + ".");
    let short = &encoded[encoded.len() - 400..];
    let pixels = "<Pixels SizeX=\"64\" SizeY=\"64\" SizeC=\"3\"><Channel SamplesPerPixel=\"3\"/><TiffData/></Pixels>";
    for (tag, text) in [
        (
            270,
            format!(
                "<DataObject Stain=\"eosin\"><Attribute Name=\"PIM_DP_IMAGE_DATA\">{encoded}</Attribute></DataObject>"
            ),
        ),
        (270, format!("Aperio|Stain = eosin|Label = {short}|{short}")),
        (
            270,
            ome::ome(&format!(
                "<Image Name=\"eosin\">{pixels}</Image><XMLAnnotation><Value>{short}</Value></XMLAnnotation>"
            )),
        ),
        (270, "eosin\0label pixels".to_owned()),
        (700, format!("<x a=\"eosin\"><xmpGImg:image>{}</xmpGImg:image></x>", [&encoded[..72]; 9].join("&#xA;"))),
    ] {
        let mut level = image(FILES[0], &picture(64, 64), TileLayout::tiles(JPEG, 64)).with(tag, Value::Text(text));
        level.tiles[0].splice(2..2, [b"\xff\xe1\x00\xf8Exif\0\0", "label pixels".repeat(20).as_bytes()].concat());
        let file = FILES[0].write(&[level]);
        let redacted = redact(&file, Hidden::Label).unwrap();
        assert!(reveals(&redacted, "eosin") && !reveals(&redacted, "label pixels"));
        assert_same_tissue("text", &file, &redacted);
        let properties = redaction::visible_properties(Slide::open(source(&file)).unwrap().properties(), Hidden::Label);
        assert!(!reveals(format!("{properties:?}").as_bytes(), "label pixels"));
    }
}

/// Regression test: such a text grows when it is decoded, and as many bytes behind its terminator were kept.
#[test]
fn nothing_is_kept_behind_a_text_in_windows_1252() {
    let placeholder = "~".repeat(20);
    let text = Value::Text(format!("eosin {placeholder}\0label pixels"));
    let mut file = FILES[0].write(&[image(FILES[0], &picture(64, 64), TileLayout::tiles(JPEG, 64)).with(270, text)]);
    let at = file.windows(20).position(|window| window == placeholder.as_bytes()).unwrap();
    file[at..at + 20].fill(0xb5);
    let redacted = redact(&file, Hidden::Label).unwrap();
    assert!(reveals(&redacted, "eosin") && !reveals(&redacted, "label pixels"));
}
