//! The README's first command.

use crate::support::{
    harness::{Cluster, loopback},
    slides,
};
use serde_json::Value;
use std::{fs, path::Path, process::Command};
use test_servers::Process;

fn demo(folder: &Path, port: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_microtome"));
    command.args(["demo", "--json", "--slide", "drawn.svs", "--data", "demo", "--port", port]);
    command.current_dir(folder).env("HOME", folder);
    command
}

fn refusal(folder: &Path, port: &str) -> String {
    let output = demo(folder, port).output().unwrap();
    assert!(!output.status.success());
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demonstration_takes_a_port_and_says_once_that_it_is_not_optimised() {
    let dir = tempfile::tempdir().unwrap();
    slides::generate(dir.path(), 600, 400);
    let occupant = loopback(1).remove(0);
    let port = occupant.address.rsplit(':').next().unwrap().to_owned();
    assert!(refusal(dir.path(), &port).contains(&format!("cannot listen on port {port}")));
    drop(occupant);

    let running = Process::start(&mut demo(dir.path(), &port), &dir.path().join("output.log")).unwrap();
    running.wait_for_log(r#""holders":"#).unwrap();
    let response = Cluster::fresh_http().get(format!("http://127.0.0.1:{port}/v1")).send().await;
    let notes = running.log();
    drop(running);
    let line = notes.lines().find(|line| line.contains(r#""holders":"#)).unwrap();
    let ready: Value = serde_json::from_str(line).unwrap();
    assert_eq!(ready["server"], format!("http://127.0.0.1:{port}"), "{notes}");
    assert_eq!(response.unwrap().status(), 200);

    let log = |name| fs::read_to_string(dir.path().join("demo").join(name)).unwrap();
    for text in [notes, log("coordinator-1.log"), log("node-1.log")] {
        assert_eq!(text.matches("run 'cargo install").count(), usize::from(cfg!(debug_assertions)), "{text}");
    }
    assert!(refusal(dir.path(), "9999").contains(&format!("have stored port {port}")));
}

/// Regression test: `--data .` overwrote the user's own `cluster.toml`, even if the slide did not exist.
#[test]
fn the_demonstration_leaves_another_clusters_files_alone() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("demo");
    assert!(refusal(dir.path(), "0").contains("drawn.svs"));
    assert!(!data.exists());

    fs::write(dir.path().join("drawn.svs"), "no slide").unwrap();
    fs::create_dir(&data).unwrap();
    for name in ["node-2.log", "cluster.toml"] {
        fs::write(data.join(name), "mine").unwrap();
        assert!(refusal(dir.path(), "0").contains(&format!("its {name} is not from a demo")));
        assert_eq!(fs::read_to_string(data.join(name)).unwrap(), "mine");
    }
}

/// Runs the whole demo, which kills a node while tiles are being read.
#[test]
fn the_demonstration_checks_itself() {
    let dir = tempfile::tempdir().unwrap();
    slides::generate(dir.path(), 3000, 2400);
    let mut command = Command::new(env!("CARGO_BIN_EXE_microtome"));
    let output = command
        .args(["demo", "--check", "--slide", "drawn.svs"])
        .current_dir(dir.path())
        .env("HOME", dir.path())
        .output()
        .unwrap();
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{out}\n{err}");
    assert!(out.contains("72 of them the file's own bytes") && out.contains("0 bytes moved"), "{out}");
}
