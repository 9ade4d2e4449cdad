//! Untrusted numbers: sizes, offsets, ranges, pixels, pages.

use super::raw_http_client::{request, send_raw};
use crate::support::{harness::Cluster, slides};
use microtome_proto::page::PageQuery;
use serde_json::{Value, json};

/// A file larger than any disk gets 507 and leaves no record.
#[tokio::test(flavor = "multi_thread")]
async fn impossible_sizes_are_rejected_before_the_first_byte() {
    let cluster = Cluster::start(1, 2).await;
    let base = &cluster.coordinators[0].url;
    let create = async |body: String| {
        let typed = cluster.http.post(format!("{base}/v1/materials")).header("Content-Type", "application/json");
        let response = cluster.send(&typed.body(body)).await;
        (response.status().as_u16(), response.json::<Value>().await.unwrap()["code"].clone())
    };
    let huge = create(json!({"name": "huge", "size": 1_u64 << 40}).to_string()).await;
    assert_eq!(huge, (507, "no_space".into()));
    for (size, status) in [
        ("1099511627777", 413),
        ("9223372036854775808", 413),
        ("18446744073709551615", 413),
        ("18446744073709551616", 400),
        ("-1", 400),
        ("1.5", 400),
        ("1e9", 400),
        ("\"5\"", 400),
        ("null", 400),
    ] {
        let (got, code) = create(format!("{{\"name\":\"x\",\"size\":{size}}}")).await;
        assert_eq!(got, status, "{size}: {code}");
        assert_eq!(code, if status == 413 { "too_large" } else { "bad_request" }, "{size}");
    }
    for body in [
        json!({"name": "x", "size": 1, "population": 0}),
        json!({"name": "x", "size": 1, "population": 1000}),
        json!({"name": "x", "size": 1, "colour": "red"}),
        json!({"name": "x", "size": 1, "blake3": "zz"}),
        json!({"name": "x", "size": 1, "media_type": "x"}),
    ] {
        assert_eq!(create(body.to_string()).await.0, 400, "{body}");
    }
    for (length, status) in [
        ("1099511627777", 413),
        ("9223372036854775808", 413),
        ("18446744073709551616", 413),
        ("1e9", 400),
        ("-1", 400),
        ("1.5", 400),
        ("+5", 400),
        ("0x10", 400),
        ("", 400),
    ] {
        let headers = format!("tus-resumable: 1.0.0\r\nupload-length: {length}\r\n");
        let response = send_raw(base, &request("POST /v1/uploads", &headers, "")).await;
        assert_eq!(response.status(), status, "{length}: {}", response.body);
        response.problem();
    }
    let page = cluster.client.materials(&PageQuery::default()).await.unwrap();
    assert!(page.items.is_empty(), "{page:?}");
    assert_eq!(create(json!({"name": "nothing", "size": 0}).to_string()).await.0, 201);
}

/// PATCH headers are checked against the node's state.
pub(super) async fn upload_offsets_and_lengths_are_enforced(cluster: &Cluster) {
    let creation = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url));
    let created = cluster.send(&creation.header("Tus-Resumable", "1.0.0").header("Upload-Defer-Length", 1)).await;
    let url = created.headers()["location"].to_str().unwrap().to_owned();
    let node = &cluster.nodes[0].url;
    let path = url.strip_prefix(node.as_str()).unwrap();
    let patch = async |offset: &str, more: &str, body: &str| {
        let headers = format!(
            "tus-resumable: 1.0.0\r\nupload-offset: {offset}\r\ncontent-type: application/offset+octet-stream\r\n{more}"
        );
        send_raw(node, &request(&format!("PATCH {path}"), &headers, body)).await
    };
    for (offset, status) in [
        ("9223372036854775808", 413),
        ("1099511627776", 409),
        ("18446744073709551616", 413),
        ("-1", 400),
        ("0.5", 400),
        ("1e9", 400),
        ("", 400),
    ] {
        let response = patch(offset, "content-length: 0\r\n", "").await;
        assert_eq!(response.status(), status, "{offset}: {}", response.body);
        response.problem();
    }
    for (length, status) in
        [("1099511627777", 413), ("9223372036854775808", 413), ("-1", 400), ("1e9", 400), ("1.5", 400)]
    {
        let response = patch("0", &format!("upload-length: {length}\r\ncontent-length: 0\r\n"), "").await;
        assert_eq!(response.status(), status, "{length}: {}", response.body);
        response.problem();
    }
    let claims = patch("0", &format!("upload-length: 5\r\ncontent-length: {}\r\n", 1_u64 << 62), "").await;
    assert_eq!((claims.status(), claims.code().as_str()), (413, "too_large"));
    let chunked = patch("0", "upload-length: 5\r\ntransfer-encoding: chunked\r\n", "6\r\nabcdef\r\n0\r\n\r\n").await;
    assert_eq!((chunked.status(), chunked.code().as_str()), (413, "too_large"));
    let packed = patch("0", "content-encoding: gzip\r\ncontent-length: 5\r\n", "abcde").await;
    assert_eq!(packed.status(), 204, "the body is stored without decompression: {}", packed.body);
    let material = cluster.wait_until_arrived(&url.rsplit('/').next().unwrap().parse().unwrap()).await;
    assert_eq!(cluster.get(&format!("{node}/v1/materials/{}/file", material.id)).await, b"abcde");
}

/// Absurd ranges, images and pages cost nothing.
pub(super) async fn ranges_images_and_pages_have_limits(cluster: &Cluster) {
    let (_, bytes) = slides::generate(cluster.dir.path(), 1500, 1000);
    let id = cluster.put("drawn.svs", &bytes, 1).await.id;
    let (node, coordinator) = (&cluster.nodes[0].url, &cluster.coordinators[0].url);
    let several = format!("bytes={}", (0..2_000).map(|at| format!("{at}-{at}")).collect::<Vec<_>>().join(","));
    for (range, status) in [
        ("bytes=0-9223372036854775807", 206),
        ("bytes=0-99999999999999999999999", 206),
        ("bytes=18446744073709551616-", 416),
        ("bytes=-0", 416),
        ("bytes=-18446744073709551616", 206),
        ("bytes=1e9-", 200),
        (&several, 200),
    ] {
        let ranged = cluster.http.get(format!("{node}/v1/materials/{id}/file")).header("Range", range);
        let response = cluster.send(&ranged).await;
        assert_eq!(response.status(), status, "{range:.40}");
        if status < 300 {
            assert_eq!(response.bytes().await.unwrap(), bytes, "{range:.40}");
        }
    }
    let region = |query: &str| format!("{node}/regions/{id}?{query}");
    let image = |parts: &str| format!("{node}/iiif/3/{id}/{parts}/0/default.jpg");
    for (url, status) in [
        (region("level=0&x=0&y=0&w=65535&h=65535"), 413),
        (region("level=0&x=0&y=0&w=70000&h=1"), 413),
        (region("level=0&x=0&y=0&w=4294967296&h=1"), 400),
        (region("level=0&x=0&y=0&w=0&h=1"), 400),
        (region("level=0&x=0&y=0&w=-1&h=1"), 400),
        (region("level=0&x=0.5&y=0&w=9&h=9"), 400),
        (region("level=0&x=0&y=0&w=1e3&h=9"), 400),
        (region("level=9999999999&x=0&y=0&w=9&h=9"), 404),
        (region("level=0&x=9223372036854775808&y=0&w=9&h=9"), 400),
        (image("full/99999999999999999999,"), 400),
        (image("full/5000,5000"), 400),
        (image("full/^5000,5000"), 501),
        (image("0,0,0,0/max"), 400),
        (image("pct:0,0,1e400,1/max"), 400),
        (image(&format!("{}/max", "9".repeat(4_000))), 400),
        (format!("{node}/dzi/{id}.dzi?tile_size=1000000000"), 400),
        (format!("{node}/dzi/{id}.dzi?tile_size=256&overlap=65"), 400),
        (format!("{node}/dzi/{id}_files/99999999999/0_0.jpg"), 404),
        (format!("{node}/tiles/{id}/0/4294967296_0.jpg"), 404),
        (format!("{node}/tiles/{id}/18446744073709551616/0_0.jpg"), 404),
        (format!("{coordinator}/v1/materials?limit=0"), 400),
        (format!("{coordinator}/v1/materials?limit=1001"), 400),
        (format!("{coordinator}/v1/materials?limit=1e3"), 400),
        (format!("{coordinator}/v1/materials?limit=-1"), 400),
        (format!("{coordinator}/v1/materials?cursor=zz"), 400),
        (format!("{coordinator}/v1/materials?cursor={}", "0".repeat(8_000)), 400),
        (format!("{coordinator}/v1/nodes/candidates?size=1e9"), 400),
    ] {
        let (got, problem) = cluster.get_problem(&url).await;
        assert_eq!(got, status, "{url:.200}: {problem}");
        assert!(!problem["way_out"].as_str().unwrap().is_empty());
    }
    // A region far outside the slide is white, and its cost depends only on its size.
    let outside = cluster.get_response(&region("level=0&x=-9223372036854775808&y=9223372036854775807&w=9&h=9")).await;
    assert_eq!(outside.status(), 200);
}
