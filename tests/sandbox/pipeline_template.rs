//! Runs the pipeline template against a mock node, both whole and split into shards.

use crate::harness::{SandboxHarness, has_python, mount};
use microtome_pipeline::{Mount, ProgramExit, Template, UnpackLimits, new_package, pack, unpack};
use microtome_proto::pipeline::{Kind, Manifest};
use serde_json::{Value, json};
use std::{
    collections::HashMap,
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::unix::net::{UnixListener, UnixStream},
    path::Path,
    sync::mpsc::{Receiver, Sender, channel},
    thread,
};

const WIDTH: u64 = 1250;
const HEIGHT: u64 = 730;
const DOWNSAMPLE: u64 = 16;

/// A slide of dark squares.
fn is_tissue(x: u64, y: u64) -> bool {
    (x / 50 + y / 30).is_multiple_of(3)
}

fn region(query: &str) -> Vec<u8> {
    let query: HashMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
    assert_eq!((query["format"], query["level"]), ("raw", "1"));
    let [x, y, w, h] = ["x", "y", "w", "h"].map(|name| query[name].parse::<u64>().unwrap());
    let (x, y) = (x / DOWNSAMPLE, y / DOWNSAMPLE);
    assert!(x + w <= WIDTH && y + h <= HEIGHT);
    let pixels = (y..y + h).flat_map(|y| (x..x + w).map(move |x| is_tissue(x, y)));
    pixels.flat_map(|tissue| if tissue { [200, 100, 200] } else { [250, 240, 250] }).collect()
}

fn calibration() -> Value {
    json!({"fat": {}, "warnings": ["There is ink."]})
}

/// Calls a fifth of each tile row tissue, which differs from the slide's dark share.
fn tissue_shares(query: &str) -> Value {
    assert_eq!(query.split('&').next(), Some(format!("w={}", WIDTH * DOWNSAMPLE).as_str()));
    json!(vec![[0.2]; 8])
}

/// Handles one request like a node, and forwards progress reports.
fn respond(mut stream: UnixStream, progress: &Sender<Value>) {
    let mut reader = BufReader::new(stream.try_clone().unwrap());
    let (mut request, mut length, mut is_known) = (String::new(), 0, false);
    reader.read_line(&mut request).unwrap();
    loop {
        let mut header = String::new();
        reader.read_line(&mut header).unwrap();
        let Some((name, value)) = header.trim().split_once(": ") else { break };
        match name.to_lowercase().as_str() {
            "content-length" => length = value.parse().unwrap(),
            "authorization" => is_known = value == "Bearer secret",
            _ => {}
        }
    }
    assert!(is_known, "{request}");
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    let level = |width, height, downsample| json!({"width": width, "height": height, "downsample": downsample, "tile_width": 100, "tile_height": 100});
    let path = request.split(' ').nth(1).unwrap();
    let (status, content) = match path.split_once('?') {
        Some(("/regions/m-1", query)) => ("200 OK", region(query)),
        Some(("/v1/materials/m-1/slide", "calibration=true")) => {
            let levels = [level(WIDTH * DOWNSAMPLE, HEIGHT * DOWNSAMPLE, 1.0), level(WIDTH, HEIGHT, DOWNSAMPLE as f64)];
            let slide = json!({"id": "m-1", "width": WIDTH * DOWNSAMPLE, "height": HEIGHT * DOWNSAMPLE, "levels": levels, "calibration": calibration()});
            ("200 OK", slide.to_string().into_bytes())
        }
        Some(("/v1/materials/m-1/tissue", query)) => ("200 OK", tissue_shares(query).to_string().into_bytes()),
        None if path == "/notify" => {
            progress.send(serde_json::from_slice(&body).unwrap()).unwrap();
            ("204 No Content", Vec::new())
        }
        _ => ("404 Not Found", Vec::new()),
    };
    let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", content.len());
    stream.write_all(&[head.as_bytes(), &content].concat()).unwrap();
}

fn node(path: &Path) -> Receiver<Value> {
    let (socket, (progress, reports)) = (UnixListener::bind(path).unwrap(), channel());
    thread::spawn(move || socket.incoming().for_each(|stream| respond(stream.unwrap(), &progress)));
    reports
}

/// Runs a command of the package and returns its outputs.
async fn outputs_of(
    harness: &SandboxHarness,
    command: &[String],
    run: &Value,
    inputs: Vec<Mount>,
) -> [Option<Value>; 2] {
    let words: Vec<&str> = command.iter().map(String::as_str).collect();
    let outcome = harness
        .with(&words, |task| {
            task.run_json = run.to_string().into_bytes();
            task.inputs = inputs;
            task.socket = Some(harness.dir.path().join("socket"));
            task.resources = task.package.manifest.resources;
            for (name, value) in [
                ("MICROTOME_API", "/run/microtome/api.sock"),
                ("MICROTOME_TOKEN", "secret"),
                ("MICROTOME_NOTIFY", "http+unix://%2Frun%2Fmicrotome%2Fapi.sock/notify"),
            ] {
                task.environment.push((name.to_owned(), value.to_owned()));
            }
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), ""));
    let read = |name| fs::read(harness.outputs().join(name)).ok().map(|bytes| serde_json::from_slice(&bytes).unwrap());
    ["rows.json", "result.json"].map(read)
}

async fn measures_the_same_whole_and_in_parts(mut harness: SandboxHarness) {
    let reports = node(&harness.dir.path().join("socket"));
    let (source, archive) = (harness.dir.path().join("source"), harness.dir.path().join("new.zip"));
    new_package(&source, "measure", Template::Python).unwrap();
    pack(&source, &archive).unwrap();
    harness.package = unpack(&archive, &harness.dir.path().join("p-1"), &UnpackLimits::default()).unwrap();
    let (harness, Manifest { command, merge, .. }) = (&harness, &harness.package.manifest);
    let run = |share: Value, parts: &[Value]| {
        json!({"run": "r-1", "pipeline": "measure", "parameters": {}, "databases": [], "share": share, "parts": parts,
            "inputs": [{"id": "m-1", "name": "slide.svs", "path": "/inputs/slide.svs", "size": 1, "media_type": "image/tiff"}]})
    };

    let [rows, whole] = outputs_of(harness, command, &run(Value::Null, &[]), vec![]).await;
    assert_eq!(whole, Some(json!({"tissue_fraction": 0.2, "rows": 8, "warnings": ["There is ink."]})));
    let progress: Vec<Value> = reports.try_iter().collect();
    assert_eq!((progress.len(), &progress[7]), (8, &json!({"progress": 1.0, "label": "row 8 of 8"})));

    let mut with_threshold = run(Value::Null, &[]);
    with_threshold["parameters"]["background"] = json!(220);
    let [_, by_threshold] = outputs_of(harness, command, &with_threshold, vec![]).await;
    let dark = (0..HEIGHT).flat_map(|y| (0..WIDTH).map(move |x| is_tissue(x, y))).filter(|tissue| *tissue).count();
    let fraction = by_threshold.unwrap()["tissue_fraction"].as_f64().unwrap();
    assert!((fraction - dark as f64 / (WIDTH * HEIGHT) as f64).abs() < 1e-6, "{fraction}");

    let (mut parts, mut inputs) = (Vec::new(), Vec::new());
    for index in 0..3 {
        let [rows, result] = outputs_of(harness, command, &run(json!({"index": index, "count": 3}), &[]), vec![]).await;
        assert_eq!(result, None);
        let name = format!("rows-{index}.json");
        let kept = harness.dir.path().join(&name);
        fs::write(&kept, rows.unwrap().to_string()).unwrap();
        parts.push(json!([{"name": "rows", "path": format!("/inputs/{name}")}]));
        inputs.push(mount(&kept, &name).unwrap());
    }
    let merged = outputs_of(harness, merge, &run(Value::Null, &parts), inputs).await;
    assert_eq!(merged, [rows, whole]);
}

#[tokio::test]
async fn the_template_gives_the_same_result_whole_and_split() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    measures_the_same_whole_and_in_parts(harness).await;
}

#[tokio::test]
async fn the_template_also_works_unconfined() {
    let without = |settings: &mut microtome_pipeline::SandboxSettings| {
        settings.bwrap = "/no/bwrap".into();
        settings.unconfined = true;
    };
    let Some(harness) = SandboxHarness::of(Kind::Process, without).await else { return };
    if !has_python() {
        return;
    }
    measures_the_same_whole_and_in_parts(harness).await;
}
