//! Joining with a token: the cluster's secret reaches only the holder of a valid token, and the token only the cluster.

use crate::{
    cluster::recording_proxy::Recorder,
    support::harness::{Cluster, loopback},
};
use microtome_coordinator::join::{JOIN_PATH, JoinToken, authorities};
use microtome_proto::token::{Secret, Settings, now_s};
use serde_json::json;
use std::{fs, process::Output};
use tokio::net::{TcpListener, TcpStream};

const SECRET: &str = "the secret of the cluster to join";
const OTHER_SECRET: &str = "the secret of an impostor";

async fn cluster(secret: &str) -> (Cluster, String) {
    let specs = loopback(1);
    (Cluster::start_at(&specs, &[], Some(secret)).await, specs[0].address.clone())
}

fn token(secret: &str, issued_s: u64) -> String {
    let authority = authorities(&Default::default(), &Settings::of_secret(SECRET)).unwrap();
    JoinToken::issue(&Secret::new(secret), &authority, issued_s).to_string()
}

/// Runs setup for a new server whose files are in the cluster's folder `new`.
async fn join(cluster: &Cluster, invitation: &str) -> Output {
    let ports: Vec<_> = loopback(2).iter().map(|spec| spec.address.replace("127.0.0.1:", "")).collect();
    let mut setup = cluster.program(&[
        "cluster",
        "setup",
        "--join",
        invitation,
        "--config",
        "new/cluster.toml",
        "--data-dir",
        "new",
    ]);
    setup.args(["--address", "127.0.0.2", "--port", &ports[0], "--node-port", &ports[1]]);
    tokio::process::Command::from(setup).output().await.unwrap()
}

async fn assert_rejected(cluster: &Cluster, invitation: &str, reason: &str) {
    let output = join(cluster, invitation).await;
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && message.contains(reason), "{message}");
    assert_eq!(fs::read_dir(cluster.dir.path().join("new")).unwrap().count(), 0, "nothing is written");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_eavesdropper_sees_neither_the_secret_nor_the_token() {
    let (cluster, address) = cluster(SECRET).await;
    let recorder = Recorder::start(&address).await;
    let invitation = cluster.command_json(&["cluster", "setup", "--invite", "--config", "cluster.toml"]);
    let token = invitation["join"].as_str().unwrap().strip_prefix(&format!("{address}/")).unwrap();
    let output = join(&cluster, &format!("{}/{token}", recorder.address)).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("microtome nodes serve --config"),
        "no service reads this file"
    );
    assert_eq!(fs::read_to_string(cluster.dir.path().join("new/secrets/cluster")).unwrap().trim(), SECRET);
    assert!(recorder.contains(b"BEGIN CERTIFICATE"), "the recorder sees plaintext");
    assert!(!recorder.contains(SECRET.as_bytes()) && !recorder.contains(token.as_bytes()));

    let other = join(&cluster, &format!("{address}/{}", self::token(OTHER_SECRET, now_s()))).await;
    assert!(String::from_utf8_lossy(&other.stderr).contains("belongs to another cluster"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_impostor_does_not_receive_the_token() {
    let ((cluster, address), (impostor, impostor_address)) = tokio::join!(cluster(SECRET), cluster(OTHER_SECRET));
    let token = token(SECRET, now_s());
    assert_rejected(&cluster, &format!("{impostor_address}/{token}"), "does not belong to the cluster").await;

    // This one shows the real cluster's authority, and takes over the TLS connection.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let invitation = format!("{}/{token}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        loop {
            let (mut caller, mut first) = (listener.accept().await.unwrap().0, [0]);
            caller.peek(&mut first).await.unwrap();
            let mut server =
                TcpStream::connect(if first == [0x16] { &impostor_address } else { &address }).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut caller, &mut server).await });
        }
    });
    assert_rejected(&cluster, &invitation, "it is from another authority").await;
    assert!(!impostor.coordinators[0].log().contains("join token"));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_valid_token_of_the_last_hour_obtains_the_secret_and_only_over_tls() {
    let (cluster, address) = cluster(SECRET).await;
    let valid = token(SECRET, now_s() - 3_000);
    for (token, reason) in [
        (token(SECRET, now_s() - 3_601), "has expired"),
        (token(OTHER_SECRET, now_s()), "not issued by this cluster"),
        (valid[..49].to_owned(), "incomplete"),
    ] {
        assert_rejected(&cluster, &format!("{address}/{token}"), reason).await;
    }
    assert!(cluster.coordinators[0].log().contains("rejected a join token"));

    let plain =
        cluster.http.post(format!("http://{address}{JOIN_PATH}")).json(&json!({ "token": valid, "wants": "secret" }));
    let text = plain.send().await.unwrap().text().await.unwrap();
    assert!(text.contains("encryption_needed") && !text.contains(SECRET), "{text}");
    let as_access_token = cluster.http.get(format!("http://{address}/v1/cluster")).bearer_auth(&valid);
    assert_eq!(as_access_token.send().await.unwrap().status(), 401);
    assert!(join(&cluster, &format!("{address}/{valid}")).await.status.success());
}
