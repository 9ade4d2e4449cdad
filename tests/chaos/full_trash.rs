//! A full trash refuses no upload, and a reboot costs it nothing.

use super::small_disks::{MIB, SmallDisks};
use crate::support::harness::{Cluster, eventually, noise};
use futures_util::{StreamExt as _, future::join_all, stream};
use std::io;
use test_servers::Seen as _;

const LEN: usize = 2 * MIB as usize;

/// Sends a PUT once, without the repeat that an answer may ask for.
async fn put(cluster: &Cluster, key: &str, body: reqwest::Body) {
    let url = format!("{}/v1/spaces/lab/files/{key}", cluster.coordinators[0].url);
    let response = cluster.http.put(url).body(body).send().await.unwrap();
    assert!(response.status().is_success(), "{key}: {}", response.text().await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn senders_that_overwrite_their_files_are_never_refused_and_all_is_well() {
    let Some(disks) = SmallDisks::start(1, 3, 16 * MIB).await else { return };
    let cluster = &disks.cluster;
    cluster.command_json(&["spaces", "set", "lab"]);
    let overwrite = async |sender: u64| {
        for round in 0..15 {
            put(cluster, &sender.to_string(), noise(LEN, sender * 100 + round).into()).await;
        }
    };
    join_all((0..4).map(overwrite)).await;

    eventually("every file has its second copy", || async {
        let files = cluster.client.materials(&Default::default()).await.seen()?.items;
        (files.len() == 4 && files.iter().all(|file| file.population_live == 2)).then_some(())
    })
    .await;
    let status = eventually("status finds no problem", || async {
        let output = cluster.command(&["status"]);
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    });
    let status = status.await;
    assert!(status.contains("counted as free") && status.contains("for expired or overwritten files"), "{status}");
    assert!(cluster.client.placement().await.unwrap().room > 24 * MIB);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_of_unknown_length_gets_room_as_it_grows() {
    let Some(disks) = SmallDisks::start(1, 1, 100 * MIB).await else { return };
    let cluster = &disks.cluster;
    cluster.command_json(&["spaces", "set", "lab"]);
    for round in 0..10 {
        put(cluster, "a", noise(9 * MIB as usize, round).into()).await;
    }
    let chunks = stream::iter(0..40).map(|nth| io::Result::Ok(noise(LEN, 100 + nth)));
    put(cluster, "b", reqwest::Body::wrap_stream(chunks)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reboot_and_the_uploads_meanwhile_cost_no_deleted_file() {
    let Some(mut disks) = SmallDisks::start(1, 3, 40 * MIB).await else { return };
    let cluster = &mut disks.cluster;
    let mut files = Vec::new();
    for seed in 0..21 {
        files.push(cluster.put("slide", &noise(LEN, seed), 2).await.id);
        cluster.wait_until_replicated(&files[seed as usize]).await;
    }
    let deleted = &files[..4];
    for id in deleted {
        cluster.client.delete_material(id).await.unwrap();
    }

    cluster.nodes[2].kill();
    eventually("the repair has taken the spare room", || async {
        let waits = cluster.client.placement().await.seen()?.waits;
        waits.iter().any(|wait| wait.text.contains("no room to spare beside the trash")).then_some(())
    })
    .await;
    let new = cluster.put("new", &noise(3 * LEN, 100), 2).await.id;
    cluster.wait_until_replicated(&new).await;
    cluster.nodes[2].start();
    cluster.wait_for_nodes(3).await;

    assert_eq!(cluster.client.restore_materials(deleted, false).await.unwrap().done, 4);
    for id in &files {
        cluster.wait_until_replicated(id).await;
    }
}
