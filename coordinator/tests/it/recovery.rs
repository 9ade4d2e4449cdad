//! Recovery of replicas that are missing from the cluster state.

use crate::common::{FakeNode, SeedState, Server, code, http, post_as_server, report, send};
use microtome_proto::{
    Generation, MaterialId, Timestamp,
    internal::{Heartbeat, HeartbeatResponse, InventoryEntry, Register, Registered},
    material::StorageOptions,
    recovery::{MaterialDescription, Recover, RecoveryPage, UnknownCopy},
};
use std::sync::atomic::Ordering;

fn id(nth: usize) -> MaterialId {
    format!("m-{nth:04}").parse().unwrap()
}

fn unknown(nth: usize) -> UnknownCopy {
    let description = MaterialDescription {
        name: "slide.svs".to_owned(),
        media_type: "image/tiff".to_owned(),
        created_at: Timestamp::from_millis(1_700_000_000_000),
        population: 1,
        owner: None,
        terms: StorageOptions::default(),
        origin: None,
        package_of: None,
        embedded: Default::default(),
    };
    let held = InventoryEntry {
        material: id(nth),
        generation: Generation(0),
        size: 5,
        blake3: "ab".repeat(32),
        description: None,
    };
    UnknownCopy { held, description: description.into(), is_part: false }
}

/// Regression test: a node whose replicas were all on earlier pages kept reporting them as unknown.
#[tokio::test(flavor = "multi_thread")]
async fn recovery_requests_an_inventory_from_every_affected_node() {
    let mut server = Server::alone().await;
    let (few, many) = (FakeNode::join(&server, "few").await, FakeNode::join(&server, "many").await);
    *few.unknown.lock().unwrap() = vec![unknown(0)];
    *many.unknown.lock().unwrap() = (1..300).map(unknown).collect();
    for node in [&few, &many] {
        assert!(!node.beat(&server).await.inventory_wanted);
    }
    let (mut params, mut recovered) = (Recover::default(), 0);
    loop {
        let page: RecoveryPage = post_as_server(&server, "/v1/recovery", &params).await;
        recovered += page.items.iter().filter(|item| item.recoverable).count();
        params.after = page.next;
        if params.after.is_none() {
            break;
        }
        assert!(!few.beat(&server).await.inventory_wanted, "not before the end");
    }
    assert_eq!(recovered, 300);
    for node in [&few, &many] {
        assert!(node.beat(&server).await.inventory_wanted);
    }
    server.stop().await;
}

/// Regression test: the listing was restarted for each file.
#[tokio::test(flavor = "multi_thread")]
async fn unknown_files_are_deleted_in_a_single_pass() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "a node").await;
    *node.unknown.lock().unwrap() = (0..700).map(unknown).collect();
    let missing = Recover { after: None, delete: vec![id(100), id(800)] };
    let rejected = send(http().post(format!("{}/v1/recovery", server.url)).json(&missing)).await;
    assert_eq!(code(rejected).await, "not_found");
    let pages = node.page_requests.swap(0, Ordering::Relaxed);
    assert_eq!(pages, 3);
    let params = Recover { after: None, delete: vec![id(600), id(100), id(300)] };
    let page: RecoveryPage = post_as_server(&server, "/v1/recovery", &params).await;
    let deleted: Vec<_> = page.items.into_iter().map(|item| item.material).collect();
    assert_eq!(deleted, [id(100), id(300), id(600)]);
    assert_eq!(node.page_requests.load(Ordering::Relaxed), 3, "one for each page");
    server.stop().await;
}

/// Two nodes share a name. The first is up, and the second has an unmounted disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_is_warned_of_an_unreachable_node_with_its_name() {
    let mut state = SeedState::new(Timestamp::now());
    let instances = ["0", "1", "2"].map(|digit| digit.repeat(32));
    let (up, ..) = state.write_upload(&instances[0]);
    let (silent, ..) = state.write_upload(&instances[1]);
    let mut server = state.serve().await;
    let beat = Heartbeat { instance: instances[0].clone(), report: report(), ..Heartbeat::default() };
    let _: HeartbeatResponse = post_as_server(&server, &format!("/internal/v1/nodes/{up}/heartbeat"), &beat).await;
    let register = Register {
        instance: instances[2].clone(),
        cluster: None,
        name: "first".to_owned(),
        url: "http://127.0.0.1:2".to_owned(),
        zone: None,
        labels: Default::default(),
        version: "0.1.0".to_owned(),
        protocol: server.config.raft.protocol,
        start: None,
        report: report(),
    };
    let registered: Registered = post_as_server(&server, "/internal/v1/nodes", &register).await;
    let warning = registered.warning.unwrap();
    assert!(warning.contains(&format!("the node {silent} ")), "{warning}");
    server.stop().await;
}
