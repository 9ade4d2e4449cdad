use super::{
    ShapeIndex,
    dots::DOTS_LEN_MAX,
    paths::{self, Path, read_number},
    window::OUTLINES_LEN_MAX,
};
use flate2::{Compression, write::GzEncoder};
use microtome_proto::shapes::{ShapeDetails, ShapePlace, ShapeWindow};
use serde_json::{Value, json};
use std::io::{Cursor, Write as _};

fn index_of(file: impl AsRef<[u8]>) -> ShapeIndex {
    ShapeIndex::read(&mut Cursor::new(file.as_ref()), 64 << 20).unwrap()
}

fn square(x: i32, y: i32, side: i32) -> Value {
    json!([[[x, y], [x + side, y], [x + side, y + side], [x, y + side], [x, y]]])
}

fn cell(x: i32, y: i32, properties: &Value) -> Value {
    json!({ "type": "Feature", "geometry": { "type": "Polygon", "coordinates": square(x, y, 10) }, "properties": properties })
}

/// Cells of 10 pixels, 20 pixels apart. Every fifth is positive.
fn field(side: i32) -> String {
    let cells = (0..side * side).map(|nth| {
        let class = if nth % 5 == 4 { "Positive" } else { "Negative" };
        let properties = json!({ "classification": class, "measurements": { "Number": nth } });
        cell(nth % side * 20, nth / side * 20, &properties).to_string()
    });
    cells.collect()
}

struct Decoded {
    len: usize,
    /// Their paints.
    dots: Vec<u64>,
    outlines: Vec<(String, Vec<Path>)>,
}

fn window(index: &ShapeIndex, [x, y]: [i32; 2], side: u32, downsample: u32) -> Decoded {
    let window = json!({ "x": x, "y": y, "width": side, "height": side, "downsample": downsample });
    let encoded = index.window(serde_json::from_value::<ShapeWindow>(window).unwrap());
    let rest = &mut &encoded[..];
    let [_side, _columns, count] = [(); 3].map(|()| read_number(rest));
    let dots = (0..count).map(|_| [read_number(rest), read_number(rest)][1]).collect();
    let mut last = [x, y].map(|pixels| i64::from(pixels) * 8);
    let mut outlines = Vec::new();
    while !rest.is_empty() {
        let [_kind, _paint, name_len] = [(); 3].map(|()| read_number(rest));
        let name = String::from_utf8(rest.split_off(..name_len as usize).unwrap().to_vec()).unwrap();
        outlines.push((name, (0..read_number(rest)).map(|_| paths::read_path(rest, &mut last)).collect()));
    }
    Decoded { len: encoded.len(), dots, outlines }
}

fn at(index: &ShapeIndex, x: i32, y: i32) -> Option<ShapeDetails> {
    index.shape_at(serde_json::from_value::<ShapePlace>(json!({ "x": x, "y": y, "tolerance": 2 })).unwrap())
}

#[test]
fn a_window_has_exactly_the_cells_that_touch_it() {
    let index = index_of(field(100));
    let near = window(&index, [405, 1015], 100, 1);
    let mut corners: Vec<_> = near.outlines.iter().map(|(_, paths)| paths[0][0].map(|steps| steps / 8)).collect();
    corners.sort_unstable();
    let expected: Vec<_> = (20..=25).flat_map(|column| (51..=55).map(move |row| [column * 20, row * 20])).collect();
    assert_eq!((corners, near.dots.len()), (expected, 0));
    assert!(window(&index, [-500, -500], 400, 1).outlines.is_empty());
    assert_eq!(window(&index, [i32::MIN; 2], u32::MAX, u32::MAX).dots.len(), 1);
}

#[test]
fn too_many_cells_become_dots_with_the_shares_of_their_classes() {
    let index = index_of(field(240));
    let classes: Vec<_> = index.counts().classes.iter().map(|class| (class.name.as_str(), class.shapes)).collect();
    assert_eq!(classes, [("Negative", 46_080), ("Positive", 11_520)]);
    for downsample in [1, 32] {
        let all = window(&index, [0, 0], 4800, downsample);
        let positive = all.dots.iter().filter(|paint| **paint == 2).count() as f64 / all.dots.len() as f64;
        assert!(all.outlines.is_empty() && (0.17..0.23).contains(&positive), "{positive}");
        assert!(all.len <= DOTS_LEN_MAX);
    }
    const { assert!(DOTS_LEN_MAX + OUTLINES_LEN_MAX < 2_000_000) };
}

#[test]
fn a_long_outline_is_cut_to_the_window() {
    let angles = (0..100_000).map(|nth| f64::from(nth) * std::f64::consts::TAU / 1e5);
    let ring: Vec<_> = angles.map(|angle| [angle.cos() * 1e5, angle.sin() * 1e5]).collect();
    let geometry = json!({ "type": "Polygon", "coordinates": [ring] });
    let index = index_of(json!({ "geometry": geometry, "properties": { "name": "Rand ä" } }).to_string());
    let (name, paths) = &window(&index, [-500, 99_500], 1000, 1).outlines[0];
    assert_eq!(name, "Rand ä");
    assert!((159..175).contains(&paths[0].len()), "{}", paths[0].len());
}

#[test]
fn each_part_is_a_shape_also_in_a_packed_file() {
    let polygons: Vec<_> = (0..1600).map(|nth| square(nth * 20, 0, 10)).collect();
    let file = json!({ "type": "FeatureCollection", "features": [
        { "geometry": { "type": "MultiPolygon", "coordinates": polygons }, "properties": { "classification": { "names": ["A", "B"], "colorRGB": -65536 } } },
        { "type": "MultiPoint", "coordinates": [[1, 1], [2, 2]] },
        { "geometry": null, "properties": { "objectType": "root", "childObjects": [cell(0, 50, &json!({}))] } },
        { "type": "Feature", "geometry": null },
    ] });
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(file.to_string().as_bytes()).unwrap();
    let classes = json!([{ "name": "A: B", "colour": [255, 0, 0], "shapes": 1600 }, { "name": "", "shapes": 3 }]);
    assert_eq!(
        json!(index_of(packed.finish().unwrap()).counts()),
        json!({ "shapes": 1603, "left_out": 1, "classes": classes })
    );
}

#[test]
fn a_place_gives_the_smallest_shape_with_its_measurements() {
    let region = json!({ "geometry": { "type": "Polygon", "coordinates": square(0, 0, 3000) }, "properties": { "name": "All" } });
    let mut with_nucleus = cell(5000, 0, &json!({ "score": 0.5, "measurements": [{ "name": "Area", "value": 3 }] }));
    with_nucleus["nucleusGeometry"] = json!({ "type": "Polygon", "coordinates": square(5001, 1, 8) });
    let index = index_of(format!("{region}{}{with_nucleus}", field(100)));
    for (x, y, number) in [(5, 5, "0"), (85, 1005, "5004"), (1985, 1985, "9999")] {
        assert_eq!(at(&index, x, y).unwrap().measurements, [["Number", number]]);
    }
    assert_eq!(at(&index, 2500, 2500).unwrap().measurements, [["name", "All"]]);
    assert_eq!(at(&index, 5005, 5).unwrap().measurements, [["score", "0.5"], ["Area", "3"]]);
    assert_eq!(at(&index, 5011, 5).unwrap().paths.len(), 2);
    assert_eq!(at(&index, 5015, 5), None);
}

#[test]
fn measurements_that_do_not_fit_are_said_to_be_missing() {
    let index = ShapeIndex::read(&mut Cursor::new(field(40)), 150_000).unwrap();
    assert!(at(&index, 5, 5).unwrap().has_all_measurements);
    let last = at(&index, 785, 785).unwrap();
    assert!(!last.has_all_measurements && last.measurements.is_empty());
}

#[test]
fn bad_and_oversized_files_are_refused_with_the_reason() {
    let classes: String = (0..=10_000).map(|nth| cell(0, 0, &json!({ "classification": nth })).to_string()).collect();
    for (file, memory_max, reason) in [
        ("II*".to_owned(), 1 << 20, "it is not GeoJSON"),
        (field(2)[..200].to_owned(), 1 << 20, "cut short"),
        (r#"{"type":"Point","coordinates":[1e12,0]}"#.to_owned(), 1 << 20, "at object 1"),
        (field(40), 10_000, "of the node's memory"),
        (classes, 64 << 20, "more than 10000 classes"),
    ] {
        let error = ShapeIndex::read(&mut Cursor::new(file), memory_max).err().unwrap().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
