//! Clients can choose the node for an upload.

use super::{cluster, token_of};
use crate::support::harness::{Cluster, eventually, loopback, token};
use microtome_proto::{Code, material::CreateMaterial, token::Role, tus::format_metadata};
use serde_json::Value;
use std::{
    fs::{self, File},
    process::Stdio,
};
use test_servers::saw;

#[tokio::test(flavor = "multi_thread")]
async fn uploads_follow_the_placement_preference() {
    let mut specs = loopback(4);
    for (spec, zone) in specs[1..].iter_mut().zip(["north", "south", "west"]) {
        let labels = format!("disk={}", if zone == "west" { "ssd" } else { "hdd" });
        spec.environment =
            vec![("MICROTOME_NODE_ZONE".to_owned(), zone.to_owned()), ("MICROTOME_NODE_LABELS".to_owned(), labels)];
    }
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(super::SECRET)).await;
    let uploader = token_of(Role::Uploader, "scanner", "lab");
    let url = format!("{}/v1/nodes/candidates?size=1000", cluster.coordinators[0].url);
    let response = cluster.send(&cluster.http.get(&url).bearer_auth(&uploader)).await;
    assert_eq!(response.status(), 200, "uploaders see where their files can go");
    let candidates = response.json::<Value>().await.unwrap()["items"].as_array().unwrap().clone();
    assert_eq!(candidates.len(), 3);
    for candidate in &candidates {
        assert!(candidate["room"].as_u64().unwrap() > 0 && candidate["cpu"].is_number(), "{candidate}");
        assert!(candidate["name"].as_str().unwrap().starts_with("node-"), "{candidate}");
    }

    // By the tus protocol, with the same token.
    let create = async |node: &str| {
        let metadata = format_metadata([("filename", "a.svs"), ("node", node)]);
        let request = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url)).bearer_auth(&uploader);
        let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Length", 5);
        cluster.send(&request.header("Upload-Metadata", metadata)).await
    };
    for node in &cluster.nodes {
        for preference in [node.name.clone(), format!("{}!", node.name)] {
            let response = create(&preference).await;
            let location = response.headers()["location"].to_str().unwrap();
            assert!(location.starts_with(&node.url), "{preference}: {location}");
        }
    }
    assert_eq!(create("node-9").await.status(), 201, "an unsatisfiable preference is ignored");
    let rejected = create("node-9!").await;
    assert_eq!(rejected.status(), 409);
    assert!(rejected.text().await.unwrap().contains("'node-9'"));

    // By the API and the command line.
    let params = |node: &str| CreateMaterial {
        name: "b.svs".to_owned(),
        size: 5,
        node: Some(node.to_owned()),
        ..CreateMaterial::default()
    };
    let created = cluster.client.create_material(&params("node-2!")).await.unwrap();
    assert!(created.upload_url.unwrap().starts_with(&cluster.nodes[1].url));
    let error = cluster.client.create_material(&params("node-9!")).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::Conflict));
    fs::write(cluster.dir.path().join("c.txt"), "chosen").unwrap();
    let token = token(super::SECRET);
    for (option, preference, node) in [
        ("--node", "node-3", "node-3"),
        ("--node", "node-1", "node-1"),
        ("--zone", "south!", "node-2"),
        ("--label", "disk=ssd!", "node-3"),
    ] {
        let stored =
            cluster.command_json(&["put", "c.txt", "--population", "1", option, preference, "--token", &token]);
        let at = stored["replicas"][0]["node"].as_str().unwrap();
        let nodes = cluster.client.nodes(&Default::default()).await.unwrap().items;
        assert_eq!(nodes.iter().find(|candidate| candidate.id.as_str() == at).unwrap().name, node);
    }
}

/// An idle upload does not block a drain.
#[tokio::test(flavor = "multi_thread")]
async fn a_drain_moves_uploads_that_have_not_started() {
    let cluster = cluster(2, &[]).await;
    let params = CreateMaterial {
        name: "later.svs".to_owned(),
        size: 6,
        population: Some(1),
        node: Some("node-1".to_owned()),
        ..CreateMaterial::default()
    };
    let upload = cluster.client.create_material(&params).await.unwrap();
    let first = upload.upload_url.clone().unwrap();
    let token = token(super::SECRET);
    let drained = cluster.command(&["nodes", "drain", "node-1", "--wait", "--token", &token]);
    assert!(drained.status.success(), "{}", String::from_utf8_lossy(&drained.stderr));
    let moved = cluster.client.material(&upload.id).await.unwrap();
    assert!(moved.upload_url.unwrap().starts_with(&cluster.nodes[1].url));
    // The client only knows the original URL, and follows no redirect.
    let http = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let send = async |url: &str| {
        let request = http.patch(url).bearer_auth(&token).header("Tus-Resumable", "1.0.0").header("Upload-Offset", 0);
        request.header("Content-Type", "application/offset+octet-stream").body("slides").send().await.unwrap()
    };
    assert_eq!(send(&first).await.status(), 204);
    cluster.wait_until_arrived(&upload.id).await;
}

/// Received bytes are not discarded. The command names the blocking upload and how to delete it.
#[tokio::test(flavor = "multi_thread")]
async fn a_drain_names_the_uploads_that_it_waits_for() {
    let cluster = cluster(2, &[]).await;
    let params = CreateMaterial {
        name: "half.svs".to_owned(),
        size: 6,
        node: Some("node-1!".to_owned()),
        ..CreateMaterial::default()
    };
    let upload = cluster.client.create_material(&params).await.unwrap();
    let token = token(super::SECRET);
    let request = cluster.http.patch(upload.upload_url.unwrap()).bearer_auth(&token);
    let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Offset", 0);
    let sent = cluster.send(&request.header("Content-Type", "application/offset+octet-stream").body("sli")).await;
    assert_eq!(sent.status(), 204);
    let log = File::create(cluster.dir.path().join("drain.log")).unwrap();
    let mut waiting = cluster
        .program(&["nodes", "drain", "node-1", "--wait", "--token", &token])
        .env("TEST_SHORT_TIMERS", "commands")
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .unwrap();
    let hint = format!("abort it with 'microtome rm {}'", upload.id);
    eventually("it names the upload", || async {
        let output = saw(fs::read_to_string(cluster.dir.path().join("drain.log")).unwrap());
        (output.contains("'half.svs'") && output.contains(&hint)).then_some(())
    })
    .await;
    cluster.client.delete_material(&upload.id).await.unwrap();
    assert!(waiting.wait().unwrap().success());
}
