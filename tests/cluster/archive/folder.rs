//! An archive in a folder.

use super::{download, wait_for_alert, wait_for_failure, wait_until_freed};
use crate::support::{
    harness::{Cluster, eventually, loopback, noise},
    slides,
};
use microtome_proto::{Code, material::MaterialState};
use microtome_slide::Slide;
use std::{fs, path::Path, sync::Arc};
use test_servers::saw;

async fn start(archive: &Path, settings: &str) -> Cluster {
    let specs = loopback(3);
    Cluster::start_with(
        &specs[..1],
        &specs[1..],
        &format!("[alerts]\ndelay = '3s'\n[archives.cold]\nlocation = {archive:?}\n{settings}"),
        None,
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unused_slide_is_archived_stays_listed_and_is_restored_by_a_tile_or_a_run() {
    let archive = tempfile::tempdir().unwrap();
    let cluster = start(archive.path(), "after = '4s'\nspaces = ['lab']\n").await;
    let elsewhere = cluster.put("elsewhere", b"in no space", 2).await.id;
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    let id = cluster.command_json(&["put", "drawn.svs", "--space", "lab"])["id"].as_str().unwrap().parse().unwrap();
    wait_until_freed(&cluster, &id).await;
    assert_eq!(fs::read(archive.path().join(format!("{id}/file"))).unwrap(), slide);
    assert!(String::from_utf8(cluster.command(&["ls"]).stdout).unwrap().contains("archived"));
    assert_eq!(cluster.command_json(&["find", "drawn", "--unused-since", "1s"])["total"], 1);
    assert_eq!(cluster.command_json(&["find", "drawn", "--unused-since", "1d"])["total"], 0);
    for (preview, size) in [("thumbnail", (512, 366)), ("overview", (700, 500))] {
        let jpeg = cluster.get(&format!("{}/v1/materials/{id}/previews/{preview}", cluster.nodes[0].url)).await;
        let level = Slide::open(Arc::new(jpeg)).unwrap().levels()[0].clone();
        assert_eq!((level.width, level.height), size);
    }
    assert_eq!(cluster.client.material(&id).await.unwrap().state, MaterialState::Archived);

    let tile = format!("{}/tiles/{id}/0/0_0.jpg", cluster.nodes[0].url);
    assert!(cluster.get(&tile).await.starts_with(&[0xff, 0xd8]));
    wait_until_freed(&cluster, &id).await;
    let run = cluster.command(&["run", "tissue", id.as_str(), "--follow"]);
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&run.stderr));
    wait_until_freed(&cluster, &id).await;
    assert_eq!(cluster.client.material(&elsewhere).await.unwrap().archive, None);
    assert_eq!(cluster.client.archive_material(&elsewhere).await.unwrap_err().code(), Some(Code::Conflict));

    cluster.delete_for_good(&id).await;
    eventually("the copy is deleted", || async { (!archive.path().join(id.as_str()).exists()).then_some(()) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_damaged_archive_frees_nothing_and_serves_no_wrong_byte() {
    let parent = tempfile::tempdir().unwrap();
    let archive = parent.path().join("mount");
    let cluster = start(&archive, "").await;
    let bytes = noise(100_000, 1);
    let id = cluster.put("reads.bam", &bytes, 2).await.id;
    cluster.wait_until_idle().await;
    let output = cluster.command(&["materials", "archive", id.as_str()]);
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("'cold' fails"));
    wait_for_failure(&cluster, &id, "does not exist").await;
    assert!(String::from_utf8(cluster.command(&["status"]).stdout).unwrap().contains("The archive 'cold' fails"));
    fs::create_dir(&archive).unwrap();
    wait_until_freed(&cluster, &id).await;

    let (file, wrong) = (archive.join(format!("{id}/file")), noise(bytes.len(), 2));
    fs::write(&file, &wrong).unwrap();
    let url = format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url);
    eventually("the damage is reported", || async {
        let response = cluster.http.get(&url).send().await.unwrap();
        assert_eq!(response.status(), 503);
        Some(saw(response.text().await.unwrap())).filter(|text| text.contains("archive_unavailable"))
    })
    .await;
    wait_for_alert(&cluster, "wrong bytes").await;
    fs::write(&file, &bytes).unwrap();
    assert_eq!(cluster.get(&url).await, bytes);
    cluster.wait_until_replicated(&id).await;

    // A copy that was damaged since is not trusted.
    fs::write(&file, &wrong).unwrap();
    cluster.command_json(&["materials", "archive", id.as_str()]);
    assert_eq!(fs::read(&file).unwrap(), bytes);
    assert_eq!(download(&cluster, &id), bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_recovers_the_files_of_an_archive() {
    let archive = tempfile::tempdir().unwrap();
    let lost = start(archive.path(), "").await;
    let files = [("empty", Vec::new()), ("report.pdf", noise(50_000, 3))];
    for (name, bytes) in &files {
        fs::write(lost.dir.path().join(name), bytes).unwrap();
        let put = lost.command_json(&["put", name, "--space", "lab", "--path", name]);
        let id = lost.wait_until_arrived(&put["id"].as_str().unwrap().parse().unwrap()).await.id;
        lost.command_json(&["materials", "archive", id.as_str()]);
    }
    drop(lost);
    let cluster = start(archive.path(), "").await;
    assert_eq!(
        cluster.command_json(&["cluster", "recover", "--archive", "cold", "--dry-run"]).as_array().unwrap().len(),
        2
    );
    cluster.command_json(&["cluster", "recover", "--archive", "cold"]);
    assert_eq!(cluster.command_json(&["cluster", "recover", "--archive", "cold"]), serde_json::json!([]));
    for (name, bytes) in &files {
        let output = cluster.command(&["get", name, "--space", "lab", "-o", "-"]);
        assert!(output.status.success() && output.stdout == *bytes, "{}", String::from_utf8_lossy(&output.stderr));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_only_one_node_sees_frees_nothing() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut specs = loopback(3);
    for (spec, folder) in specs[1..].iter_mut().zip(&folders) {
        spec.prefix = ["env", "-C", folder.path().to_str().unwrap()].map(str::to_owned).to_vec();
    }
    let cluster =
        Cluster::start_with(&specs[..1], &specs[1..], "[archives.cold]\nlocation = '/proc/self/cwd'\n", None).await;
    let id = cluster.put("a", b"bytes", 2).await.id;
    cluster.wait_until_idle().await;
    cluster.client.archive_material(&id).await.unwrap();
    wait_for_failure(&cluster, &id, "cannot read the copy").await;
}
