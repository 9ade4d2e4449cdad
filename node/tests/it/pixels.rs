//! Tiles, Deep Zoom, regions and slide metadata over HTTP.

use crate::support::{FakeCoordinator, TestNode, bytes, code, material, number};
use crate::tiff_builder;
use microtome_proto::{MaterialId, slide::SlideInfo};
use microtome_slide::{Rgb, Slide, synthetic};
use reqwest::{Response, StatusCode, header};
use std::{
    os::unix::fs::FileExt as _,
    sync::{Arc, OnceLock},
};

/// An Aperio-style slide with JPEG tiles. Its dimensions are not multiples of the tile size.
pub(crate) fn synthetic_slide() -> &'static [u8] {
    static SLIDE: OnceLock<Vec<u8>> = OnceLock::new();
    SLIDE.get_or_init(|| {
        let path = tempfile::NamedTempFile::new().unwrap();
        let options = synthetic::Options { width: 1500, height: 1100, seed: 7 };
        synthetic::write(path.path(), &options, &mut |_| {}).unwrap();
        std::fs::read(path.path()).unwrap()
    })
}

pub(crate) fn read(slide: &[u8]) -> Slide {
    Slide::open(Arc::new(slide.to_vec())).unwrap()
}

/// An uncompressed slide: none of its tiles can be passed through.
pub(crate) fn plain_slide() -> Vec<u8> {
    tiff_builder::tiff(&[(300, 200), (150, 100)], |x, y| [(x / 2) as u8, y as u8, 99])
}

/// A node that holds `slide`.
pub(crate) async fn node_with(slide: &[u8]) -> (TestNode, MaterialId) {
    let (node, id) = (TestNode::start().await, material(1));
    node.put(&id, slide).await;
    (node, id)
}

pub(crate) async fn get(node: &TestNode, path: &str) -> Response {
    node.request("GET", path).send().await.unwrap()
}

pub(crate) async fn get_error(node: &TestNode, path: &str) -> (u16, String) {
    let response = get(node, path).await;
    assert_eq!(response.headers()[header::CACHE_CONTROL], "no-store", "{path}");
    assert_eq!(response.headers()[header::CONTENT_TYPE], "application/problem+json", "{path}");
    (response.status().as_u16(), code(response).await)
}

pub(crate) fn decoded(png: &[u8]) -> Rgb {
    let image = image::load_from_memory_with_format(png, image::ImageFormat::Png).unwrap().into_rgb8();
    Rgb { width: image.width(), height: image.height(), data: image.into_raw() }
}

/// A counter in the metrics.
pub(crate) async fn counter(node: &TestNode, name: &str) -> u64 {
    metric(node, &format!("{name}_total")).await
}

async fn metric(node: &TestNode, name: &str) -> u64 {
    let text = get(node, "/metrics").await.text().await.unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(&format!("microtome_{name} ")));
    line.unwrap_or_else(|| panic!("{name} is not in the metrics")).parse().unwrap()
}

#[tokio::test]
async fn the_metrics_count_open_slides() {
    let (node, id) = node_with(synthetic_slide()).await;
    assert_eq!(metric(&node, "slides_open").await, 0);
    assert_eq!(get(&node, &format!("/v1/materials/{id}/slide")).await.status(), StatusCode::OK);
    assert_eq!(metric(&node, "slides_open").await, 1);
    let (node, id) = node_with(b"no slide, but a text").await;
    assert_ne!(get(&node, &format!("/v1/materials/{id}/slide")).await.status(), StatusCode::OK);
    assert_eq!(metric(&node, "slides_open").await, 0, "a cached failure does not count as an open slide");
}

#[tokio::test]
async fn a_native_tile_is_the_files_own_bytes() {
    let (node, id) = node_with(synthetic_slide()).await;
    let slide = read(synthetic_slide());
    for (level, shape) in slide.levels().iter().enumerate() {
        for (column, row) in [(0, 0), (shape.columns - 1, 0), (shape.columns - 1, shape.rows - 1)] {
            let mut expected = Vec::new();
            assert!(slide.native_tile(&synthetic_slide().to_vec(), level, column, row, &mut expected).unwrap());
            let path = format!("/tiles/{id}/{level}/{column}_{row}.jpg");
            // The second request takes the fast path.
            for _ in 0..2 {
                let tile = get(&node, &path).await;
                assert_eq!(tile.status(), StatusCode::OK, "{path}");
                let headers = tile.headers();
                assert_eq!(headers["microtome-tile"], "native");
                assert_eq!(headers["content-type"], "image/jpeg");
                assert_eq!(headers["cache-control"], "private, max-age=3600");
                assert_eq!(headers["access-control-allow-origin"], "*");
                let hash = crate::support::hash(synthetic_slide());
                assert_eq!(headers["etag"], format!("\"{}-{level}-{column}-{row}\"", &hash[..16]));
                assert_eq!(number(&tile, "content-length"), expected.len() as u64);
                assert!(tile.bytes().await.unwrap() == expected, "{path}");
            }
        }
    }
}

#[tokio::test]
async fn tiles_support_if_none_match_and_head() {
    let (node, id) = node_with(synthetic_slide()).await;
    let path = format!("/tiles/{id}/0/1_1.jpg");
    let etag = get(&node, &path).await.headers()["etag"].to_str().unwrap().to_owned();
    for known in [etag.clone(), format!("W/{etag}"), format!("\"other\", {etag}"), "*".to_owned()] {
        let again = node.request("GET", &path).header(header::IF_NONE_MATCH, &known).send().await.unwrap();
        assert_eq!(again.status(), StatusCode::NOT_MODIFIED, "{known}");
        assert_eq!(again.headers()["etag"], etag);
        assert_eq!(again.headers()["cache-control"], "private, max-age=3600");
    }
    let other = node.request("GET", &path).header(header::IF_NONE_MATCH, "\"other\"").send().await.unwrap();
    assert_eq!(other.status(), StatusCode::OK);
    let len = other.bytes().await.unwrap().len();

    let head = node.request("HEAD", &path).send().await.unwrap();
    assert_eq!((head.status(), number(&head, "content-length")), (StatusCode::OK, len as u64));
    assert_eq!(head.headers()["microtome-tile"], "native");
    assert!(head.bytes().await.unwrap().is_empty());
}

#[tokio::test]
async fn out_of_range_requests_are_distinguished_from_malformed_ones() {
    let (node, id) = node_with(synthetic_slide()).await;
    let outside = (404, "outside_slide".to_owned());
    let malformed = (400, "bad_request".to_owned());
    let columns = read(synthetic_slide()).levels()[0].columns;
    for path in [
        format!("/tiles/{id}/0/{columns}_0.jpg"),
        format!("/tiles/{id}/0/0_99999999999999.jpg"),
        format!("/tiles/{id}/9/0_0.jpg"),
        format!("/dzi/{id}_files/99/0_0.jpg"),
        format!("/dzi/{id}_files/0/1_0.jpg"),
        format!("/regions/{id}?level=9&x=0&y=0&w=1&h=1"),
        format!("/v1/materials/{id}/associated/portrait"),
    ] {
        assert_eq!(get_error(&node, &path).await, outside, "{path}");
    }
    for path in [
        format!("/tiles/{id}/0/-1_0.jpg"),
        format!("/tiles/{id}/0/0_0.gif"),
        format!("/tiles/{id}/top/0_0.jpg"),
        "/tiles/..%2F..%2Fetc/0/0_0.jpg".to_owned(),
        format!("/dzi/{id}_files/0/0-0.jpg"),
        format!("/dzi/{id}_files/0/0_0.tiff"),
        format!("/dzi/{id}.dzi?tile_size=31"),
        format!("/dzi/{id}.dzi?tile_size=2049"),
        format!("/dzi/{id}.dzi?overlap=65"),
        format!("/dzi/{id}_files/0/0_0.jpg?tile_size=big"),
        format!("/regions/{id}"),
        format!("/regions/{id}?w=0&h=5"),
        format!("/regions/{id}?w=5&h=-5"),
        format!("/regions/{id}?w=5&h=5&x=0.5"),
        format!("/regions/{id}?w=5&h=5&format=bmp"),
    ] {
        assert_eq!(get_error(&node, &path).await, malformed, "{path}");
    }
    assert_eq!(get_error(&node, &format!("/dzi/{id}.xml")).await, (404, "not_found".to_owned()));
    assert_eq!(get_error(&node, &format!("/regions/{id}?w=10000&h=10000")).await, (413, "too_large".to_owned()));
    assert_eq!(get_error(&node, &format!("/regions/{id}?w=70000&h=9")).await, (413, "too_large".to_owned()));
}

#[tokio::test]
async fn concurrent_requests_render_a_tile_once() {
    let (node, id) = node_with(&plain_slide()).await;
    let path = format!("/tiles/{id}/0/1_2.jpg");
    let tiles = (0..32).map(|_| get(&node, &path));
    let tiles = futures_util::future::join_all(tiles).await;
    let mut first = None;
    for tile in tiles {
        assert_eq!((tile.status(), &tile.headers()["microtome-tile"]), (StatusCode::OK, &"rendered".parse().unwrap()));
        let bytes = tile.bytes().await.unwrap();
        assert_eq!(first.get_or_insert(bytes.clone()), &bytes);
    }
    let slide = read(&plain_slide());
    let expected = microtome_slide::encode::jpeg(&slide.tile(0, 1, 2).unwrap(), 85).unwrap();
    assert!(first.unwrap() == expected);
    assert_eq!(counter(&node, "images_rendered").await, 1);
    assert_eq!(counter(&node, "tiles_native").await, 0);
}

#[tokio::test]
async fn small_regions_are_cached_but_large_or_raw_ones_are_not() {
    let (node, id) = node_with(synthetic_slide()).await;
    let fetch = async |query: &str| get(&node, &format!("/regions/{id}?x=3&y=4&{query}")).await.bytes().await.unwrap();
    for query in ["w=100&h=90", "w=100&h=90&format=png"] {
        assert_eq!(fetch(query).await, fetch(query).await);
    }
    assert_eq!((counter(&node, "images_rendered").await, counter(&node, "images_rendered_uncached").await), (2, 0));
    for query in ["w=100&h=90&format=raw", "w=1100&h=1000"] {
        assert_eq!(fetch(query).await, fetch(query).await);
    }
    assert_eq!((counter(&node, "images_rendered").await, counter(&node, "images_rendered_uncached").await), (2, 4));
}

#[tokio::test]
async fn slide_info_lists_levels_and_associated_images() {
    let (node, id) = node_with(synthetic_slide()).await;
    let info: SlideInfo = get(&node, &format!("/v1/materials/{id}/slide")).await.json().await.unwrap();
    let tiles: SlideInfo = get(&node, &format!("/tiles/{id}/tiles.json")).await.json().await.unwrap();
    assert_eq!(info, tiles);
    assert_eq!((info.id, info.name.as_str(), info.vendor.as_str()), (id.clone(), "Präparat 7.svs", "aperio"));
    assert_eq!((info.width, info.height, info.levels[0].downsample), (1500, 1100, 1.0));
    assert!(info.mpp_x.is_some_and(|mpp| mpp > 0.0) && info.levels.iter().all(|level| level.native));
    assert_eq!(info.levels[0].compression, "jpeg");
    assert_eq!(info.tiles, format!("/tiles/{id}/{{level}}/{{col}}_{{row}}.jpg"));

    assert!(!info.associated.is_empty());
    for image in info.associated {
        let jpeg = get(&node, &image.url).await;
        assert_eq!((jpeg.status(), &jpeg.headers()["content-type"]), (StatusCode::OK, &"image/jpeg".parse().unwrap()));
        assert!(jpeg.bytes().await.unwrap().starts_with(&[0xff, 0xd8]));
        let expected = read(synthetic_slide()).associated_image(&image.name).unwrap();
        assert_eq!((u64::from(expected.width), u64::from(expected.height)), (image.width, image.height));
        let by_suffix = get(&node, &format!("{}.png", image.url)).await.bytes().await.unwrap();
        assert!(decoded(&by_suffix) == expected, "{}", image.name);
        let by_header = node.request("GET", &image.url).header(header::ACCEPT, "image/png").send().await.unwrap();
        assert_eq!(by_header.headers()["vary"], "accept");
        assert_eq!(by_header.bytes().await.unwrap(), by_suffix);
    }
}

#[tokio::test]
async fn deep_zoom_passes_whole_tiles_through_and_renders_the_rest() {
    let (node, id) = node_with(synthetic_slide()).await;
    let info: SlideInfo = get(&node, &format!("/tiles/{id}/tiles.json")).await.json().await.unwrap();
    let side = info.levels[0].tile_width;
    let descriptor = get(&node, &info.deep_zoom).await;
    assert_eq!(descriptor.headers()["content-type"], "application/xml");
    let xml = descriptor.text().await.unwrap();
    for part in
        [format!("TileSize=\"{side}\""), "Overlap=\"0\"".into(), "Width=\"1500\"".into(), "Height=\"1100\"".into()]
    {
        assert!(xml.contains(&part), "{part} is not in {xml}");
    }

    // The top level has 2^11 ≥ 1500 pixels across.
    let own = get(&node, &format!("/tiles/{id}/0/1_2.jpg")).await.bytes().await.unwrap();
    for suffix in ["jpg", "jpeg"] {
        let whole = get(&node, &format!("/dzi/{id}_files/11/1_2.{suffix}")).await;
        assert_eq!(whole.headers()["microtome-tile"], "native");
        assert_eq!(whole.bytes().await.unwrap(), own);
    }
    let png = get(&node, &format!("/dzi/{id}_files/11/1_2.png")).await;
    assert_eq!(
        (&png.headers()["microtome-tile"], &png.headers()["content-type"]),
        (&"rendered".parse().unwrap(), &"image/png".parse().unwrap())
    );
    assert!(decoded(&png.bytes().await.unwrap()) == read(synthetic_slide()).tile(0, 1, 2).unwrap());

    // Edge tiles, intermediate levels and other grids are rendered.
    let last = info.levels[0].columns - 1;
    for (path, width) in [
        (format!("/dzi/{id}_files/11/{last}_0.png"), 1500 - last * side),
        (format!("/dzi/{id}_files/10/0_0.png"), side),
        (format!("/dzi/{id}_files/0/0_0.png"), 1),
        (format!("/dzi/{id}_files/11/0_0.png?tile_size=254&overlap=1&token=x"), 255),
        (format!("/dzi/{id}_files/11/1_0.png?tile_size=254&overlap=1"), 256),
    ] {
        let tile = get(&node, &path).await;
        assert_eq!(tile.headers()["microtome-tile"], "rendered", "{path}");
        assert_eq!(decoded(&tile.bytes().await.unwrap()).width, width, "{path}");
    }
    let other = get(&node, &format!("/dzi/{id}.dzi?tile_size=254&overlap=1")).await.text().await.unwrap();
    assert!(other.contains("TileSize=\"254\"") && other.contains("Overlap=\"1\""), "{other}");
}

#[tokio::test]
async fn regions_in_microns_are_means_of_the_slides_pixels() {
    let (node, id) = node_with(synthetic_slide()).await;
    let slide = read(synthetic_slide());
    let mpp = slide.mpp().unwrap().0;
    let fetch =
        async |query: String| get(&node, &format!("/regions/{id}?w=60&h=40&{query}")).await.bytes().await.unwrap();
    let same = fetch(format!("mpp={mpp}&x=301&y=-7&format=raw")).await;
    assert!(same == slide.region(301, -7, 0, 60, 40).unwrap().data);

    // Each pixel covers 1.5 × 1.5 of level 0, which are 3 × 3 half pixels.
    let corners = [(500, 400), (-10, 333)];
    let array = fetch(format!("mpp={}&at=500,400;-10,333&format=npy", mpp * 1.5)).await;
    let (header, pixels) = array.split_at(128);
    assert_eq!((&header[..10], header[127]), (b"\x93NUMPY\x01\x00\x76\x00".as_slice(), b'\n'));
    let text = str::from_utf8(&header[10..]).unwrap().trim_end();
    assert_eq!(text, "{'descr': '|u1', 'fortran_order': False, 'shape': (2, 40, 60, 3)}");
    assert_eq!(pixels.len(), 2 * 40 * 60 * 3);
    for ((x, y), region) in corners.into_iter().zip(pixels.chunks(40 * 60 * 3)) {
        let source = slide.region(x, y, 0, 90, 60).unwrap().data;
        for (index, sample) in region.iter().enumerate() {
            let (row, column, colour) = (index / 180, index / 3 % 60, index % 3);
            let half = |nth: usize| source[((row * 3 + nth / 3) / 2 * 90 + (column * 3 + nth % 3) / 2) * 3 + colour];
            let mean = (0..9).map(|nth| f64::from(half(nth))).sum::<f64>() / 9.0;
            assert!((f64::from(*sample) - mean).abs() <= 0.51, "{sample} is not {mean} at {column}, {row}");
        }
    }

    let coarse = fetch(format!("mpp={}&format=raw", mpp * slide.levels()[1].downsample)).await;
    assert!(coarse == slide.region(0, 0, 1, 60, 40).unwrap().data);
    let stored = fetch("at=3,4&bits=16&format=npy".to_owned()).await;
    assert!(stored[128..] == slide.samples(3, 4, 0, 60, 40).unwrap().to_le_bytes());
}

#[tokio::test]
async fn a_region_request_that_cannot_be_obeyed_names_its_parameter() {
    let (node, id) = node_with(synthetic_slide()).await;
    let many = format!("format=raw&at={}0,0", "0,0;".repeat(256));
    for (query, status, named) in [
        ("magnification=20", 400, "magnification"),
        ("mpp=0,5", 400, "mpp"),
        ("mpp=NaN", 400, "mpp"),
        ("mpp=0.01", 400, "at least"),
        ("mpp=1&level=0", 400, "either"),
        ("mpp=1&format=tiff", 400, "stored values"),
        ("mpp=1e300", 413, "pixels of level"),
        ("at=0,0", 400, "raw or npy"),
        ("at=0,0;1&format=raw", 400, "X,Y"),
        (&many, 400, "256"),
    ] {
        let response = node.request("GET", &format!("/regions/{id}?w=8&h=8&{query}")).send().await.unwrap();
        let (found, text) = (response.status().as_u16(), response.text().await.unwrap());
        assert!(found == status && text.contains(named), "{query}: {found} {text}");
    }
}

#[tokio::test]
async fn regions_are_the_slides_pixels() {
    let (node, id) = node_with(synthetic_slide()).await;
    let slide = read(synthetic_slide());
    for (x, y, level, width, height) in
        [(0, 0, 0, 300, 200), (777, 333, 0, 241, 99), (400, 400, 1, 100, 80), (-50, 1000, 0, 200, 200)]
    {
        let expected = slide.region(x, y, level, width, height).unwrap();
        let path = format!("/regions/{id}?level={level}&x={x}&y={y}&w={width}&h={height}");
        let raw = get(&node, &format!("{path}&format=raw")).await;
        assert_eq!(
            (number(&raw, "microtome-width"), number(&raw, "microtome-height")),
            (u64::from(width), u64::from(height))
        );
        assert_eq!(raw.headers()["content-type"], "application/octet-stream");
        assert!(raw.bytes().await.unwrap() == expected.data, "{path}");
        let png = get(&node, &format!("{path}&format=png")).await;
        assert!(decoded(&png.bytes().await.unwrap()) == expected, "{path}");
        let jpeg = get(&node, &path).await;
        assert_eq!(jpeg.headers()["content-type"], "image/jpeg");
        let etag = jpeg.headers()["etag"].clone();
        let again = node.request("GET", &path).header(header::IF_NONE_MATCH, etag).send().await.unwrap();
        assert_eq!(again.status(), StatusCode::NOT_MODIFIED);
    }
    for far in [i64::MAX, i64::MIN] {
        let outside = get(&node, &format!("/regions/{id}?x={far}&y={far}&w=4&h=4&format=raw")).await;
        assert_eq!(
            (outside.status(), outside.bytes().await.unwrap().to_vec()),
            (StatusCode::OK, vec![255; 48]),
            "{far}"
        );
    }
}

#[tokio::test]
async fn the_fast_path_responds_exactly_like_the_router() {
    let (node, id) = node_with(synthetic_slide()).await;
    for path in [format!("/tiles/{id}/0/1_1.jpg"), format!("/dzi/{id}_files/11/1_1.jpg")] {
        let first = get(&node, &path).await.bytes().await.unwrap();
        let before = counter(&node, "tiles_fast_path").await;
        let fast = get(&node, &path).await;
        assert_eq!(counter(&node, "tiles_fast_path").await, before + 1, "{path}");
        // HEAD goes through the router.
        let mut heads = [node.request("HEAD", &path).send().await.unwrap(), fast];
        let [routed, own] = heads.each_mut().map(|response| {
            let mut headers = response.headers().clone();
            headers.remove(header::DATE);
            headers
        });
        assert_eq!(routed, own, "{path}");
        let [_, fast] = heads;
        assert_eq!(fast.bytes().await.unwrap(), first, "{path}");
        let known = node.request("GET", &path).header(header::IF_NONE_MATCH, &own[header::ETAG]).send().await.unwrap();
        assert_eq!(known.status(), StatusCode::NOT_MODIFIED, "{path}");
    }
}

#[tokio::test]
async fn a_file_that_is_not_a_slide_can_be_downloaded_but_not_viewed() {
    let junk = bytes(70_000, 3);
    let (node, id) = node_with(&junk).await;
    for path in [
        format!("/tiles/{id}/0/0_0.jpg"),
        format!("/tiles/{id}/tiles.json"),
        format!("/v1/materials/{id}/slide"),
        format!("/v1/materials/{id}/associated/label"),
        format!("/dzi/{id}.dzi"),
        format!("/dzi/{id}_files/0/0_0.jpg"),
        format!("/regions/{id}?w=5&h=5"),
        format!("/iiif/3/{id}/info.json"),
        format!("/iiif/2/{id}/full/full/0/default.jpg"),
        format!("/v1/materials/{id}/icc"),
    ] {
        assert_eq!(get_error(&node, &path).await, (422, "not_a_slide".to_owned()), "{path}");
    }
    assert!(node.file(&id).await.bytes().await.unwrap() == junk);
}

#[tokio::test]
async fn a_truncated_slide_is_reported_as_invalid() {
    let slide = plain_slide();
    for len in [3, 8, 9, slide.len() / 2, slide.len() - 5] {
        let (node, id) = node_with(&slide[..len]).await;
        let (status, code) = get_error(&node, &format!("/tiles/{id}/1/0_0.jpg")).await;
        assert!(status == 422 && ["damaged_slide", "not_a_slide"].contains(&code.as_str()), "{len}: {status} {code}");
    }
}

#[tokio::test]
async fn requests_for_remote_materials_are_redirected() {
    let node = TestNode::start().await;
    let id = material(7);
    assert_eq!(get_error(&node, &format!("/tiles/{id}/0/0_0.jpg")).await.0, 404);
    let remote = material(8);
    node.coordinator.locate(&remote, &["http://127.0.0.1:9"]);
    for path in [
        format!("/tiles/{remote}/0/1_2.jpg?token=x"),
        format!("/dzi/{remote}.dzi?overlap=1"),
        format!("/regions/{remote}?w=1&h=2"),
    ] {
        let redirect = get(&node, &path).await;
        assert_eq!(redirect.status(), StatusCode::TEMPORARY_REDIRECT);
        assert_eq!(redirect.headers()["location"], format!("http://127.0.0.1:9{path}"));
    }
}

#[tokio::test]
async fn a_damaged_tile_is_never_served() {
    let (node, id) = node_with(&plain_slide()).await;
    // This offset is in the tile at column 3, row 1, far from the data needed to open the slide.
    let file = node.folder.path().join("materials").join(id.as_str()).join("file");
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(b"\x42", 100_000).unwrap();
    // Restart, so that the replica is verified again.
    let (folder, _) = node.stop().await;
    let node = TestNode::start_on(folder, FakeCoordinator::start().await).await;
    let path = format!("/tiles/{id}/0/3_1.jpg");
    let (status, code) = get_error(&node, &path).await;
    assert!((status, code.as_str()) == (503, "unavailable"), "{status} {code}");
    assert_eq!(get(&node, &format!("/tiles/{id}/1/0_0.jpg")).await.status(), StatusCode::OK);

    node.coordinator.locate(&id, &[node.url.as_str(), "http://127.0.0.1:9"]);
    // The previous location stays cached for a moment.
    let located = async {
        loop {
            let response = get(&node, &path).await;
            if response.status() == StatusCode::TEMPORARY_REDIRECT {
                return response;
            }
            tokio::task::yield_now().await;
        }
    };
    let response = tokio::time::timeout(crate::support::TEST_TIMEOUT, located).await.unwrap();
    let location = response.headers()["location"].to_str().unwrap();
    assert!(location.starts_with(&format!("http://127.0.0.1:9{path}?failed=")), "{location}");
}

#[tokio::test]
async fn a_deleted_replica_serves_no_tiles() {
    let (node, id) = node_with(synthetic_slide()).await;
    let path = format!("/tiles/{id}/0/0_0.jpg");
    // Repeat, so that the connection threads cache the slide.
    for _ in 0..4 {
        assert_eq!(get(&node, &path).await.status(), StatusCode::OK);
    }
    node.coordinator.order(microtome_proto::internal::Order::Drop {
        material: id.clone(),
        generation: microtome_proto::Generation(1),
        half: false,
        blake3: None,
        keeps_upload: false,
    });
    node.coordinator
        .wait_for_report(&id, |report| matches!(report, microtome_proto::internal::ReplicaReport::Dropped { .. }))
        .await;
    assert_eq!(get(&node, &path).await.status(), StatusCode::NOT_FOUND);
}
