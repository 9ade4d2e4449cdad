//! Archives in a folder and on an S3 server.

mod encryption;
mod faults;
mod folder;
mod restore;
mod s3;
mod s3_test_server;

use crate::support::harness::{Cluster, eventually, loopback};
use microtome_proto::{MaterialId, archive::ArchiveState, evidence::EvidenceState, material::Material};
use std::{fs, path::Path};
use test_servers::Seen as _;

async fn wait_until_freed(cluster: &Cluster, id: &MaterialId) -> Material {
    let material = eventually("the replicas are deleted", || async {
        cluster.client.material(id).await.seen().filter(|material| material.replicas.is_empty())
    })
    .await;
    assert_eq!(material.archive.as_ref().unwrap().state, ArchiveState::Archived);
    assert!(!cluster.nodes.iter().any(|node| Cluster::holds(node, id)));
    material
}

/// Waits until archiving fails with an error that contains `cause`, and checks that no replica was deleted.
async fn wait_for_failure(cluster: &Cluster, id: &MaterialId, cause: &str) {
    wait_for_alert(cluster, cause).await;
    eventually("the transfer fails", || async {
        cluster.client.material(id).await.seen()?.archive.filter(|copy| copy.failing)
    })
    .await;
    assert!(cluster.nodes.iter().all(|node| Cluster::holds(node, id)));
}

async fn wait_for_alert(cluster: &Cluster, cause: &str) {
    eventually(&format!("the error '{cause}'"), || async {
        cluster
            .client
            .alerts()
            .await
            .seen()?
            .items
            .into_iter()
            .find(|alert| alert.summary.to_lowercase().contains(cause))
    })
    .await;
}

fn download(cluster: &Cluster, id: &MaterialId) -> Vec<u8> {
    let output = cluster.command(&["get", id.as_str(), "-o", "-"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Starts a coordinator and one node, with the archive 'cold' in the folder `first` of `parent`.
async fn start_with_folder(parent: &Path, settings: &str) -> Cluster {
    let (specs, first) = (loopback(2), parent.join("first"));
    fs::create_dir(&first).unwrap();
    let config =
        format!("[alerts]\ndelay = '1s'\ndisk_percent = 100\n[archives.cold]\nlocation = {first:?}\n{settings}\n");
    Cluster::start_with(&specs[..1], &specs[1..], &config, None).await
}

async fn put_archived(cluster: &Cluster, name: &str, bytes: &[u8]) -> MaterialId {
    let id = cluster.put(name, bytes, 1).await.id;
    cluster.client.archive_material(&id).await.unwrap();
    wait_until_freed(cluster, &id).await.id
}

/// Waits for evidence, and for an alert about it if and only if it has failed.
async fn wait_for_evidence(cluster: &Cluster, topic: &str, state: EvidenceState, text: &str) {
    eventually(&format!("the {topic} is {state:?}: {text}"), || async {
        let seen = cluster.client.alerts().await.seen()?;
        seen.evidence.iter().find(|one| one.topic == topic && one.state == state && one.summary.contains(text))?;
        let has_alert =
            seen.items.iter().any(|alert| alert.kind.topic() == topic && ["", "cold"].contains(&&*alert.subject));
        (has_alert == (state == EvidenceState::Failed)).then_some(())
    })
    .await;
}

async fn wait_until(what: &str, holds: impl Fn() -> bool) {
    eventually(what, || async { holds().then_some(()) }).await;
}

/// Replaces text in the configuration, and restarts the servers.
async fn reconfigure(cluster: &mut Cluster, old: &str, new: &str) {
    let path = cluster.dir.path().join("cluster.toml");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace(old, new)).unwrap();
    cluster.coordinators.iter_mut().chain(&mut cluster.nodes).for_each(|server| server.kill());
    cluster.coordinators.iter_mut().chain(&mut cluster.nodes).for_each(|server| server.start());
    cluster.wait_for_nodes(1).await;
}

fn flip_bit(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
}

fn error_of(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(arguments);
    assert!(!output.status.success(), "{arguments:?} succeeded");
    String::from_utf8(output.stderr).unwrap()
}
