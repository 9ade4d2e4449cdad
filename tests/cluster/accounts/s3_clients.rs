//! S3 with real clients: boto3 and rclone.

use super::{
    SECRET, new_user,
    share_links::{put, run, status},
    start_with_auth,
};
use crate::{
    cluster::{has_python, share_clients::run_script},
    support::{
        harness::{Cluster, Server, eventually, noise, token},
        slides,
    },
};
use serde_json::{Value, json};
use std::{fs, process::Command};
use test_requirements::has_program;
use test_servers::saw;

fn run_boto3(cluster: &Cluster, function: &str, keys: &Value) {
    let servers: Vec<_> = cluster.coordinators.iter().chain(&cluster.nodes).map(|server| &server.url).collect();
    run_script(
        cluster,
        include_str!("s3_clients.py"),
        &[function, &json!({ "servers": servers, "keys": keys }).to_string()],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn boto3_reads_and_writes_through_every_server() {
    if !has_python() {
        return;
    }
    let cluster = start_with_auth(3, 3).await;
    run(&cluster, &["spaces", "set", "Lab 1"]);
    let mut key = run(&cluster, &["shares", "add-key", "Lab 1", "--write"]);
    assert_eq!(key["bucket"], "lab-1");
    run_boto3(&cluster, "objects", &json!([key]));
    let ca = cluster.dir.path().join("ca.pem");
    let printed = Command::new(env!("CARGO_BIN_EXE_microtome"))
        .args(["cluster", "ca"])
        .env("MICROTOME_AUTH_SECRET", SECRET)
        .output();
    fs::write(&ca, printed.unwrap().stdout).unwrap();
    key["ca"] = json!(ca);
    run_boto3(&cluster, "chunked_over_https", &json!([key]));
    let native = format!("{}/v1/spaces/Lab 1/files/parts.bin", cluster.coordinators[0].url);
    let native = reqwest::Client::new().get(native).bearer_auth(token(SECRET)).send().await.unwrap();
    assert_eq!(native.text().await.unwrap(), "first second");
    let secret = key["secret_key"].as_str().unwrap();
    assert!(cluster.coordinators.iter().chain(&cluster.nodes).all(|server| !server.log().contains(secret)));
}

/// U+FFFF in one key made the whole listing invalid, and XML of more than 4 MiB got a 500.
#[tokio::test(flavor = "multi_thread")]
async fn responses_are_valid_xml_and_bad_xml_is_the_fault_of_the_client() {
    if !has_python() {
        return;
    }
    let cluster = start_with_auth(1, 1).await;
    put(
        &cluster,
        "a",
        b"a",
        &["--space", "lab", "--path", "a", "--attribute", "a(b)=c", "--attribute", "note=a\x1b\nb"],
    );
    run(&cluster, &["spaces", "set", "odd\u{ffff}"]);
    run_boto3(&cluster, "xml", &json!([run(&cluster, &["shares", "add-key", "--write"])]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_pair_has_the_rights_and_the_policy_of_its_creator() {
    if !has_python() {
        return;
    }
    let cluster = start_with_auth(1, 2).await;
    let slide = slides::generate(cluster.dir.path(), 500, 300).1;
    put(&cluster, "Doe.svs", &slide, &["--space", "lab", "--path", "Doe.svs", "--population", "1"]);
    put(&cluster, "loose.txt", b"loose", &["--space", "lab"]);
    put(&cluster, "secret", b"secret", &["--space", "other", "--path", "secret"]);
    let (ada, bob) = (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await);
    run(&cluster, &["spaces", "set", "lab", "--member", "user:u-2=reader", "--member", "user:u-3=writer"]);
    assert!(!cluster.command(&["shares", "add-key", "other", "--token", &ada]).status.success());
    let key = |arguments: &[&str]| run(&cluster, &[&["shares", "add-key"], arguments].concat());
    let keys = json!([
        key(&["--write"]),
        key(&["lab"]),
        key(&["--write", "--token", &ada]),
        key(&["lab", "--write", "--token", &bob]),
        key(&["lab", "--hide", "identifiers"]),
    ]);
    run_boto3(&cluster, "rights", &keys);
    run(&cluster, &["shares", "rm", keys[1]["id"].as_str().unwrap()]);
    run(&cluster, &["users", "set", "bob", "--disabled", "true"]);
    run_boto3(&cluster, "revoked", &json!([keys[1], keys[3]]));
    let as_link = format!("{}/t/{}./files/", cluster.coordinators[0].url, keys[0]["id"].as_str().unwrap());
    assert_eq!(status(&as_link).await, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_small_uploads_share_requests_between_servers() {
    if !has_python() {
        return;
    }
    let cluster = start_with_auth(1, 1).await;
    run(&cluster, &["spaces", "set", "lab"]);
    let keys =
        json!([run(&cluster, &["shares", "add-key", "lab", "--write"]), run(&cluster, &["shares", "add-key", "lab"])]);
    let has_served = async |server: &Server, route: &str| {
        let metrics = cluster.http.get(format!("{}/metrics", server.url)).bearer_auth(token(SECRET)).send().await;
        metrics.unwrap().text().await.unwrap().contains(&format!(r#"route="/internal/v1/{route}",status="200""#))
    };
    eventually("each kind of call has been combined", async || {
        run_boto3(&cluster, "concurrent", &keys);
        let is_done = saw(has_served(&cluster.coordinators[0], "s3/combined").await
            && has_served(&cluster.coordinators[0], "nodes/{id}/replicas").await
            && has_served(&cluster.nodes[0], "uploads/combined").await);
        is_done.then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rclone_synchronises_a_folder() {
    if !has_program("rclone") {
        return;
    }
    let cluster = start_with_auth(1, 2).await;
    run(&cluster, &["spaces", "set", "lab"]);
    let (key, folder) = (run(&cluster, &["shares", "add-key", "lab", "--write"]), cluster.dir.path());
    let rclone = |arguments: &[&str]| {
        let mut command = Command::new("rclone");
        command.args(arguments).args([
            "--config",
            "",
            "--retries",
            "1",
            "--s3-provider",
            "Other",
            "--s3-upload-cutoff",
            "5M",
        ]);
        for (flag, field) in
            [("--s3-endpoint", "endpoint"), ("--s3-access-key-id", "id"), ("--s3-secret-access-key", "secret_key")]
        {
            command.args([flag, key[field].as_str().unwrap()]);
        }
        let output = command.env_remove("AWS_CA_BUNDLE").current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    };
    fs::create_dir_all(folder.join("run/März 2026")).unwrap();
    for (name, len) in [("empty", 0), ("März 2026/a+b %20.txt", 100), ("large.bin", 6 << 20), ("old", 1)] {
        fs::write(folder.join("run").join(name), noise(len, 1)).unwrap();
    }
    rclone(&["sync", "run", ":s3:lab/run"]);
    fs::remove_file(folder.join("run/old")).unwrap();
    rclone(&["sync", "run", ":s3:lab/run"]);
    rclone(&["check", "--download", "run", ":s3:lab/run"]);
}
