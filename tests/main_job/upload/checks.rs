//! Upload checks, with a fake `clamdscan` that follows its manual.

use crate::support::harness::{Cluster, eventually, loopback};
use microtome_proto::{
    material::{CheckResult, CreateMaterial, Material},
    page::PageQuery,
};
use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Stdio};
use test_servers::{Seen as _, saw};

/// Exits with 2 while `clamd` is down, and otherwise with 1 and the signature name for an oversized file.
const CLAMDSCAN: &str = r#"#!/bin/sh
[ -e "$(dirname "$0")/clamd" ] || { echo "ERROR: Could not connect to clamd"; exit 2; }
echo "$1: Heuristics.Limits.Exceeded.MaxFileSize FOUND"
exit 1
"#;

/// A cluster of one node that has its uploads checked by the stand-in in `folder`.
async fn start_with_scanner(folder: &Path) -> Cluster {
    let program = folder.join("clamdscan");
    fs::write(&program, CLAMDSCAN).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let mut specs = loopback(2);
    specs[1].environment = [
        ("MICROTOME_CHECKS_PROGRAM", format!("{},{{file}}", program.display())),
        ("MICROTOME_CHECKS_REFUSE_ON", "1".to_owned()),
        ("MICROTOME_CHECKS_NOT_SCANNED", "Heuristics.Limits.Exceeded".to_owned()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .to_vec();
    Cluster::start_at(&specs[..1], &specs[1..], None).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_waits_for_the_scanner_and_records_that_it_was_not_scanned() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start_with_scanner(folder.path()).await;
    let request =
        CreateMaterial { name: "a.svs".to_owned(), size: 5, population: Some(1), ..CreateMaterial::default() };
    let material = cluster.client.create_material(&request).await.unwrap();
    let url = material.upload_url.unwrap();
    let response = cluster.patch(&url, 0, b"bytes".to_vec()).await;
    assert_eq!(response.status(), 503);
    // A tus client would take the full offset for success, and any other error for a lost upload.
    let head = cluster.http.head(&url).header("Tus-Resumable", "1.0.0").send().await.unwrap();
    assert_eq!(head.status(), 423);

    fs::write(folder.path().join("clamd"), "").unwrap();
    cluster.wait_until_arrived(&material.id).await;
    let CheckResult { by, not_scanned } =
        eventually("its check", || async { cluster.client.material(&material.id).await.seen()?.check }).await;
    assert_eq!(by, ["clamdscan"]);
    assert!(not_scanned.unwrap().ends_with("Heuristics.Limits.Exceeded.MaxFileSize FOUND"));
}

/// The scanner is down for longer than `put` waits, and the file changes. Regression test: the completed upload used to
/// be deleted.
#[tokio::test(flavor = "multi_thread")]
async fn put_leaves_an_earlier_upload_that_only_waits_for_its_check() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start_with_scanner(folder.path()).await;
    let file = cluster.dir.path().join("a.svs");
    let start_put = || cluster.program(&["put", "a.svs"]).stdout(Stdio::null()).spawn().unwrap();
    let uploads = async || cluster.client.materials(&PageQuery::default()).await.unwrap().items;
    fs::write(&file, "the first slide").unwrap();
    let mut first = start_put();
    let waits = |material: &Material| material.replicas.iter().any(|replica| replica.check.is_some());
    let waiting =
        eventually("it waits for its check", || async { uploads().await.into_iter().find(|one| waits(one)) }).await;
    first.kill().unwrap();
    first.wait().unwrap();

    fs::write(&file, "a second one").unwrap();
    let mut second = start_put();
    eventually("both wait", || async {
        (saw(uploads().await.iter().filter(|material| waits(material)).count()) == 2).then_some(())
    })
    .await;
    // A third slide replaces the file, so the upload is now the only copy of the second.
    fs::write(file.with_extension("new"), "another slide altogether").unwrap();
    fs::rename(file.with_extension("new"), &file).unwrap();
    fs::write(folder.path().join("clamd"), "").unwrap();
    let ended = tokio::task::spawn_blocking(move || second.wait()).await.unwrap().unwrap();
    assert_eq!(ended.code(), Some(1), "the file has changed");
    assert_eq!(cluster.wait_until_arrived(&waiting.id).await.size, 15);
    let mut sizes: Vec<_> = uploads().await.into_iter().map(|material| material.size).collect();
    sizes.sort_unstable();
    assert_eq!(sizes, [12, 15]);
}
