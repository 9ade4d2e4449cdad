//! Untrusted names and keys are never used as paths or otherwise interpreted.

use super::raw_http_client::{request, send_raw};
use crate::support::harness::{Cluster, Server};
use microtome_proto::material::ReplicaState;
use serde_json::json;
use std::{fs, path::Path};

/// Valid names, which are stored verbatim.
const ACCEPTED: [&str; 16] = [
    "../../../etc/passwd",
    "a/b/c",
    "..",
    ".",
    "/",
    "C:\\slides\\..\\7.svs",
    "日本語 Präparat.svs",
    "'; rm -rf / #",
    "\"; filename=\"other.exe",
    "%2e%2e%2f%00",
    "gpj.\u{202e}exe.svs",
    "🔬🧫.svs",
    "e\u{301}\u{327}\u{323}.svs",
    "a\u{200b}b\u{feff}",
    "a\u{2028}b",
    "${jndi:x}`id`<script>",
];

/// Names round-trip, never become file names on disk, and are escaped correctly in `Content-Disposition`.
pub(super) async fn names_never_become_paths_and_never_leave_their_header(cluster: &Cluster) {
    let base = &cluster.coordinators[0].url;
    for name in ACCEPTED {
        let material = cluster.put(name, b"x", 1).await;
        assert_eq!(material.name, name);
        assert!(Cluster::holds(&cluster.nodes[0], &material.id));
        assert_eq!(material.replicas[0].state, ReplicaState::Verified);
        let file = cluster.get_response(&format!("{base}/v1/materials/{}/file", material.id)).await;
        let disposition = file.headers()["content-disposition"].to_str().unwrap();
        let (plain, encoded) = disposition.split_once("; filename*=UTF-8''").unwrap();
        let plain = plain.strip_prefix("attachment; filename=\"").unwrap().strip_suffix('"').unwrap();
        assert!(plain.bytes().all(|byte| (0x20..0x7f).contains(&byte) && !b"\"\\/%".contains(&byte)), "{disposition}");
        assert_eq!(unescaped(encoded), name, "{disposition}");
        assert_eq!(file.headers()["x-content-type-options"], "nosniff");
    }
    for server in [&cluster.nodes[0], &cluster.coordinators[0]] {
        assert_plain_names(server, &server.data_dir);
    }
}

/// Decodes RFC 5987 percent-encoding and asserts that all other characters are allowed.
fn unescaped(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'%' {
            let digits = [rest.next().unwrap(), rest.next().unwrap()];
            bytes.push(u8::from_str_radix(std::str::from_utf8(&digits).unwrap(), 16).unwrap());
        } else {
            assert!(byte.is_ascii_alphanumeric() || b"!#$&+-.^_`|~".contains(&byte), "{text}");
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).unwrap()
}

/// Asserts that no file or folder name derives from user input.
fn assert_plain_names(server: &Server, folder: &Path) {
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        // A random id can contain any three letters.
        let own = !["passwd", ".svs", "slides", ".exe", "jndi", "script"].iter().any(|part| name.contains(part));
        assert!(plain && own && name.len() < 80, "{}: {}", server.name, entry.path().display());
        if entry.file_type().unwrap().is_dir() {
            assert_plain_names(server, &entry.path());
        }
    }
}

/// Checks material creation, renaming and run creation.
pub(super) async fn names_that_are_too_long_or_control_a_terminal_are_refused(cluster: &Cluster) {
    let base = &cluster.coordinators[0].url;
    let kept = cluster.put("kept", b"x", 1).await;
    let (long, wide) = ("x".repeat(4_000), "é".repeat(128));
    for name in ["", "a\0b", "a\u{1b}[2Jb", "a\r\nb", "a\u{7f}", "a\u{9b}b", "\t", &long, &wide] {
        let created = cluster.http.post(format!("{base}/v1/materials")).json(&json!({"name": name, "size": 1}));
        let renamed = cluster.http.patch(format!("{base}/v1/materials/{}", kept.id)).json(&json!({"name": name}));
        let run = json!({"pipeline": "tissue", "name": name, "inputs": [kept.id]});
        let run = cluster.http.post(format!("{base}/v1/runs")).json(&run);
        for call in [created, renamed, run] {
            let response = cluster.send(&call).await;
            assert_eq!(response.status(), 400, "{name:?}");
            let detail = response.json::<serde_json::Value>().await.unwrap()["detail"].as_str().unwrap().to_owned();
            assert!(detail.starts_with("name "), "{name:?}: {detail}");
        }
    }
    assert_eq!(cluster.client.material(&kept.id).await.unwrap().name, "kept");
}

/// Covers ids in URLs, in several encodings.
pub(super) async fn path_traversal_in_urls_is_rejected(cluster: &Cluster) {
    let kept = cluster.put("kept", b"x", 1).await;
    let long = "a".repeat(4_000);
    for server in [&cluster.coordinators[0], &cluster.nodes[0]] {
        let mut paths = Vec::new();
        for key in [
            "..",
            "%2e%2e",
            "..%2f..%2fetc%2fpasswd",
            "m-..",
            "m-%2e%2e",
            "m-AAAA",
            "m-%00",
            "%F0%9F%94%AC",
            "m-%80",
            "%E2%80%AE",
            &long,
        ] {
            paths.extend([
                format!("/v1/materials/{key}/file"),
                format!("/v1/materials/{key}/slide"),
                format!("/v1/uploads/{key}"),
                format!("/tiles/{key}/0/0_0.jpg"),
                format!("/dzi/{key}.dzi"),
                format!("/iiif/3/{key}/info.json"),
                format!("/regions/{key}?level=0&x=0&y=0&w=9&h=9"),
            ]);
        }
        for key in ["../file", "..%2ffile", "%00", "\u{7f}", "é", &long] {
            paths.push(format!("/v1/materials/{}/associated/{key}", kept.id));
            paths.push(format!("/tiles/{}/0/{key}.jpg", kept.id));
            paths.push(format!("/tiles/{}/{key}/0_0.jpg", kept.id));
        }
        for path in paths {
            let response =
                send_raw(&server.url, &request(&format!("GET {path}"), "tus-resumable: 1.0.0\r\n", "")).await;
            let status = response.status();
            // A server may redirect to the one that handles the route.
            assert!((307..=308).contains(&status) || (400..500).contains(&status), "{}: {path}: {status}", server.name);
            // With a control character it is no HTTP, whose refusal has no body.
            if status >= 400 && !path.contains('\u{7f}') {
                response.problem();
            }
        }
    }
}

/// Without a secret, any local process can call the internal API.
pub(super) async fn invalid_node_registrations_are_rejected(cluster: &Cluster) {
    let report: serde_json::Map<_, _> = [
        "disk_total",
        "disk_free",
        "disk_reserve",
        "disk_promised",
        "stored",
        "materials",
        "cpu",
        "memory_total",
        "memory_free",
        "load",
        "protocol",
        "requests_active",
        "tiles_served",
        "uptime_s",
    ]
    .map(|key| (key.to_owned(), json!(0)))
    .into_iter()
    .collect();
    let register = json!({
        "instance": "0".repeat(32), "name": "absurd", "url": "http://127.0.0.1:1", "labels": {}, "version": "1",
        "protocol": 10, "report": report,
    });
    let labels: serde_json::Map<_, _> = (0..33).map(|number| (format!("label-{number}"), json!("x"))).collect();
    for (key, value, part) in [
        ("labels", json!(labels), "at most 32"),
        ("labels", json!({"a\u{0}": "x"}), "a label's name"),
        ("labels", json!({"a": "x".repeat(4_000)}), "a label's value"),
        ("name", json!("../\u{1b}"), "name"),
        ("zone", json!("z".repeat(4_000)), "zone"),
        ("instance", json!("../../../../../etc/passwd0000000"), "instance"),
        ("url", json!(format!("http://{}:1", "a".repeat(4_000))), "url"),
        ("url", json!("http://a/../b"), "url"),
    ] {
        let mut body = register.clone();
        body[key] = value;
        let call = cluster.http.post(format!("{}/internal/v1/nodes", cluster.coordinators[0].url)).json(&body);
        let response = cluster.send(&call).await;
        let (status, problem) = (response.status(), response.json::<serde_json::Value>().await.unwrap());
        assert_eq!(status, 400, "{key}: {problem}");
        assert!(problem["detail"].as_str().unwrap().contains(part), "{key}: {problem}");
    }
    assert_eq!(cluster.client.nodes(&microtome_proto::page::PageQuery::default()).await.unwrap().items.len(), 1);
}

/// Escape sequences in a file's metadata cleared the screen of whoever looked at it, and a line break forged a line.
#[tokio::test(flavor = "multi_thread")]
async fn commands_print_no_control_character_of_a_name_or_of_metadata() {
    let cluster = Cluster::start(1, 1).await;
    let (name, text) = ("a\u{202e}b\u{2028}.txt", "ä\x1b[2J\u{9b}\r\nforged");
    fs::write(cluster.dir.path().join(name), text).unwrap();
    let stored = cluster.command_json(&["put", name, "--attribute", &format!("note={text}")]);
    let id = stored["id"].as_str().unwrap();
    let commands: [&[&str]; 4] =
        [&["materials", "show", id], &["materials", "show", id, "--json"], &["ls"], &["put", text]];
    for arguments in commands {
        let output = cluster.command(arguments);
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.contains("\\u") && !printed.contains("\nforged"), "{printed:?}");
        assert!(!printed.contains(['\x1b', '\r', '\u{9b}', '\u{202e}', '\u{2028}']), "{printed:?}");
    }
    let shown = cluster.command_json(&["materials", "show", id]).to_string();
    assert!(shown.contains(&json!(text).to_string()) && shown.contains(name), "{shown}");
    assert_eq!(cluster.command(&["get", id, "--output", "-"]).stdout, text.as_bytes());
}
