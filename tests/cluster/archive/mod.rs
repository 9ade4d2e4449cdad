//! Archives in a folder and on an S3 server.

mod folder;
mod s3;
mod s3_test_server;

use crate::support::harness::{Cluster, eventually};
use microtome_proto::{MaterialId, archive::ArchiveState, material::Material};

async fn wait_until_freed(cluster: &Cluster, id: &MaterialId) -> Material {
    let material = eventually("the replicas are deleted", || async {
        cluster.client.material(id).await.ok().filter(|material| material.replicas.is_empty())
    })
    .await;
    assert_eq!(material.archive.as_ref().unwrap().state, ArchiveState::Archived);
    assert!(!cluster.nodes.iter().any(|node| Cluster::holds(node, id)));
    material
}

/// Waits until archiving fails with an error that contains `cause`, and checks that no replica was deleted.
async fn wait_for_failure(cluster: &Cluster, id: &MaterialId, cause: &str) {
    wait_for_alert(cluster, cause).await;
    assert!(cluster.client.material(id).await.unwrap().archive.unwrap().failing);
    assert!(cluster.nodes.iter().all(|node| Cluster::holds(node, id)));
}

async fn wait_for_alert(cluster: &Cluster, cause: &str) {
    eventually(&format!("the error '{cause}'"), || async {
        cluster.client.alerts().await.ok()?.items.into_iter().find(|alert| alert.summary.to_lowercase().contains(cause))
    })
    .await;
}

fn download(cluster: &Cluster, id: &MaterialId) -> Vec<u8> {
    let output = cluster.command(&["get", id.as_str(), "-o", "-"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}
