//! A PUT frees its room and its quota when it is cut, whichever server dies.

use crate::support::{
    aws_signature::signed,
    harness::{Cluster, eventually},
};
use reqwest::Request;
use std::{fs, io::Write as _, net::TcpStream};
use test_servers::Seen as _;

const LEN: usize = 8 << 20;

fn unfinished_on_node(cluster: &Cluster) -> usize {
    fs::read_dir(cluster.nodes[0].data_dir.join("incoming")).unwrap().count()
}

fn has_first_bytes(cluster: &Cluster) -> bool {
    let mut uploads = fs::read_dir(cluster.nodes[0].data_dir.join("incoming")).unwrap();
    uploads.any(|upload| fs::read(upload.unwrap().path().join("file")).is_ok_and(|bytes| bytes.first() == Some(&7)))
}

/// Sends half of a file.
async fn begin(cluster: &Cluster, put: &Request) -> TcpStream {
    let address = put.url().authority();
    let mut connection = TcpStream::connect(address).unwrap();
    write!(connection, "PUT {} HTTP/1.1\r\nHost: {address}\r\n", put.url().path()).unwrap();
    for (name, value) in put.headers() {
        write!(connection, "{name}: {}\r\n", value.to_str().unwrap()).unwrap();
    }
    write!(connection, "Content-Length: {LEN}\r\n\r\n").unwrap();
    connection.write_all(&vec![7; LEN / 2]).unwrap();
    // Its folder appears earlier, while the coordinator still waits for the reservation and would give up by itself.
    eventually("the node has the first bytes", || async { has_first_bytes(cluster).then_some(()) }).await;
    connection
}

async fn wait_until_the_quota_is_free(cluster: &Cluster) {
    eventually("the upload is gone", || async { (cluster.client.cluster().await.seen()?.bytes == 0).then_some(()) })
        .await;
}

async fn wait_until_the_disk_is_free(cluster: &Cluster) {
    eventually("the node has deleted it", || async { (unfinished_on_node(cluster) == 0).then_some(()) }).await;
    cluster.wait_for_nodes(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_put_leaves_nothing() {
    let mut cluster = Cluster::start(1, 1).await;
    cluster.command_json(&["spaces", "set", "lab", "--quota", "12MiB"]);
    let url = format!("{}/v1/spaces/lab/files/a", cluster.coordinators[0].url);
    let put = cluster.http.put(&url).build().unwrap();

    let _connection = begin(&cluster, &put).await;
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    wait_until_the_quota_is_free(&cluster).await;
    wait_until_the_disk_is_free(&cluster).await;

    let _connection = begin(&cluster, &put).await;
    cluster.coordinators[0].kill();
    cluster.coordinators[0].start();
    wait_until_the_quota_is_free(&cluster).await;
    wait_until_the_disk_is_free(&cluster).await;

    // The node stays away, and no server is left that has seen the request.
    let _connection = begin(&cluster, &put).await;
    cluster.nodes[0].kill();
    cluster.coordinators[0].kill();
    cluster.coordinators[0].start();
    wait_until_the_quota_is_free(&cluster).await;
    cluster.nodes[0].start();
    wait_until_the_disk_is_free(&cluster).await;

    assert_eq!(cluster.send(&Cluster::fresh_http().put(url).body(vec![7; LEN])).await.status(), 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_put_by_s3_leaves_nothing() {
    let mut cluster = Cluster::start(1, 1).await;
    cluster.command_json(&["spaces", "set", "lab"]);
    let key = cluster.command_json(&["shares", "add-key", "lab", "--write"]);
    let put = cluster.http.put(format!("{}/lab/a", cluster.coordinators[0].url)).build().unwrap();
    let put = signed(put, key["id"].as_str().unwrap(), key["secret_key"].as_str().unwrap());

    let _connection = begin(&cluster, &put).await;
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    wait_until_the_quota_is_free(&cluster).await;
    wait_until_the_disk_is_free(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn terminating_a_complete_upload_leaves_its_only_replica_in_the_trash() {
    let cluster = Cluster::start(1, 1).await;
    let id = cluster.put("a", b"slide", 1).await.id;
    cluster.client.terminate_upload(&format!("{}/v1/uploads/{id}", cluster.nodes[0].url)).await.unwrap();
    assert_eq!(cluster.client.restore_materials(std::slice::from_ref(&id), false).await.unwrap().done, 1);
    assert_eq!(cluster.get(&format!("{}/v1/materials/{id}/file", cluster.nodes[0].url)).await, b"slide");
}
