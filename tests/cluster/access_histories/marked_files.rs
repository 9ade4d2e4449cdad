//! The names and bytes of uploads. Images are not compressed, so the markers in their pixels can be found as text.

use super::{
    markers::{Marker, Part},
    world::Kind,
};

/// The width and height of all images.
const SIDE: u32 = 16;

pub fn name(file: usize, kind: Kind) -> String {
    match kind {
        Kind::Slide => format!("{}.svs", Marker(Part::Name, file)),
        Kind::Report => format!("{}.txt", Marker(Part::Name, file)),
        Kind::ScannedReport => format!("{}.tif", Marker(Part::Name, file)),
        Kind::ResultOf(_) => "copy.txt".to_owned(),
    }
}

pub fn folder(file: usize, kind: Kind) -> Marker {
    if let Kind::ResultOf(run) = kind { Marker(Part::OutputKey, run) } else { Marker(Part::Folder, file) }
}

pub fn key(file: usize, kind: Kind) -> String {
    format!("{}/{}", folder(file, kind), name(file, kind))
}

pub fn bytes(file: usize, kind: Kind) -> Vec<u8> {
    let content = Marker(Part::Content, file);
    let aperio = |text: &str| format!("Aperio Image Library v12\n{text}");
    match kind {
        Kind::Slide => tiff(&[
            (content, true, aperio(&format!("16x16|AppMag = 20|MPP = 0.5|User = {}", Marker(Part::Property, file)))),
            (content, false, aperio("16x16 -> 16x16")),
            (Marker(Part::Label, file), false, aperio("label 16x16")),
        ]),
        Kind::ScannedReport => tiff(&[(content, false, "A scanned page".to_owned())]),
        _ => format!("Diagnosis: {content}\n").into_bytes(),
    }
}

/// Each image is the marker in its first pixels, whether it is tiled, and its description.
fn tiff(images: &[(Marker, bool, String)]) -> Vec<u8> {
    const ASCII: u16 = 2;
    const SHORT: u16 = 3;
    const LONG: u16 = 4;
    let len = 3 * SIDE * SIDE;
    let mut file = b"II*\0\0\0\0\0".to_vec();
    for (marker, is_tiled, description) in images {
        let pointer = file.len() - 4;
        let mut append = |bytes: &[u8]| {
            let offset = file.len() as u32;
            file.extend(bytes);
            file.resize(file.len().next_multiple_of(2), 0);
            offset
        };
        let pixels = append(format!("{:1$}", marker.to_string(), len as usize).as_bytes());
        let mut tags = vec![
            (256_u16, LONG, 1, SIDE),
            (257, LONG, 1, SIDE),
            (258, SHORT, 3, append(&[8, 0, 8, 0, 8, 0])),
            (259, SHORT, 1, 1),
            (262, SHORT, 1, 2),
            (270, ASCII, description.len() as u32 + 1, append(format!("{description}\0").as_bytes())),
            (277, SHORT, 1, 3),
        ];
        let tile = [(322, SIDE), (323, SIDE), (324, pixels), (325, len)];
        let strip = [(273, pixels), (278, SIDE), (279, len)];
        tags.extend(if *is_tiled { &tile[..] } else { &strip }.iter().map(|&(tag, value)| (tag, LONG, 1, value)));
        tags.sort_unstable();
        let directory = append(&(tags.len() as u16).to_le_bytes());
        file[pointer..pointer + 4].copy_from_slice(&directory.to_le_bytes());
        for (tag, kind, count, value) in tags {
            file.extend([tag, kind].map(u16::to_le_bytes).as_flattened());
            file.extend([count, value].map(u32::to_le_bytes).as_flattened());
        }
        file.extend([0; 4]);
    }
    file
}
