//! tus concatenation on the coordinator.

use crate::common::{Cluster, FakeNode, Server, code, eventually, http, read, send};
use microtome_coordinator::Config;
use microtome_proto::{
    Code, MaterialId,
    internal::Order,
    material::{Material, MaterialState},
    page::Page,
    proxy::TrustedProxies,
};
use reqwest::{RequestBuilder, Response, StatusCode};
use std::{collections::BTreeSet, net::IpAddr};
use tokio::task::JoinHandle;

const SIZE: u64 = 1000;

fn post(coordinator: &Server) -> RequestBuilder {
    http().post(format!("{}/v1/uploads", coordinator.url)).header("Tus-Resumable", "1.0.0")
}

/// The creation of a part, by a sender behind a proxy.
fn part(coordinator: &Server, sender: &str) -> RequestBuilder {
    let creation = post(coordinator).header("Upload-Concat", "partial").header("Upload-Length", SIZE);
    creation.header("X-Forwarded-For", sender)
}

fn concatenation(coordinator: &Server, parts: &[String]) -> RequestBuilder {
    post(coordinator).header("Upload-Concat", format!("final;{}", parts.join(" ")))
}

fn location(response: &Response) -> String {
    assert_eq!(response.status(), StatusCode::CREATED);
    response.headers()["location"].to_str().unwrap().to_owned()
}

fn id(location: &str) -> MaterialId {
    location.rsplit('/').next().unwrap().parse().unwrap()
}

/// Uploads `count` complete parts to `node` and returns their URLs.
async fn complete_parts(server: &Server, node: &FakeNode, count: usize) -> Vec<String> {
    let mut parts = Vec::new();
    for _ in 0..count {
        let upload_url = location(&send(part(server, "10.0.0.7")).await);
        let reserved = node.reserved.lock().unwrap().last().unwrap().clone();
        assert_eq!((reserved.material.clone(), reserved.concat.as_deref()), (id(&upload_url), Some("partial")));
        node.verified(server, &reserved.material, reserved.generation, SIZE).await;
        parts.push(upload_url);
    }
    parts
}

/// Sends a concatenation, whose answer comes only when the whole is stored.
async fn begin(request: RequestBuilder, node: &FakeNode) -> (MaterialId, JoinHandle<Response>) {
    let earlier = node.reserved.lock().unwrap().len();
    let answer = tokio::spawn(send(request));
    let reserved = || async { Some(node.reserved.lock().unwrap().get(earlier)?.material.clone()) };
    (eventually("the reservation of the whole", reserved).await, answer)
}

async fn get_material(server: &Server, material: &MaterialId) -> Response {
    send(http().get(format!("{}/v1/materials/{material}", server.url))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_are_concatenated_on_their_node() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "node").await;
    let parts = complete_parts(&server, &node, 3).await;
    let listed: Page<Material> = server.get("/v1/materials").await;
    assert!(listed.items.is_empty());
    let one = id(&parts[0]);
    for path in [format!("materials/{one}"), format!("materials/{one}/file"), format!("materials/{one}/slide")] {
        assert_eq!(code(send(http().get(format!("{}/v1/{path}", server.url))).await).await, "not_found", "{path}");
    }
    let head =
        send(http().head(format!("{}/v1/uploads/{one}", server.url)).header("microtome-addresses", "direct")).await;
    assert_eq!(head.status(), StatusCode::TEMPORARY_REDIRECT, "the uploader can still query the offset");

    // By absolute and relative addresses, in this order.
    let urls = [parts[2].clone(), format!("/v1/uploads/{one}"), parts[1].clone()];
    let ids: Vec<_> = urls.iter().map(|part| id(part)).collect();
    let described =
        concatenation(&server, &urls).header("Upload-Metadata", "filename YS5zdnM=,filetype aW1hZ2UvdGlmZg==");
    let keyed = described.header("Idempotency-Key", "k");
    let (whole, answer) = begin(keyed.try_clone().unwrap(), &node).await;
    let reserved = node.reserved.lock().unwrap().last().unwrap().clone();
    assert_eq!((reserved.size, reserved.concat), (3 * SIZE, Some(format!("final;{}", urls.join(" ")))));
    let material: Material = read(get_material(&server, &whole).await, StatusCode::OK).await;
    assert_eq!((material.name.as_str(), material.media_type.as_str()), ("a.svs", "image/tiff"));
    assert_eq!((material.state, material.size, material.upload_url), (MaterialState::Receiving, 3 * SIZE, None));
    for taken in &ids {
        let deleted = send(http().delete(format!("{}/v1/materials/{taken}", server.url))).await;
        assert_eq!(code(deleted).await, "conflict");
    }

    let ordered = || async {
        let orders = node.beat(&server).await.orders;
        orders.into_iter().find_map(|order| match order {
            Order::Join { wanted, parts } if wanted.material == whole => Some((wanted.generation, parts)),
            _ => None,
        })
    };
    let (generation, ordered_parts) = eventually("an order to join", ordered).await;
    assert_eq!(ordered_parts, ids);
    assert!(!answer.is_finished());
    node.verified(&server, &whole, generation, 3 * SIZE).await;
    let upload_url = location(&answer.await.unwrap());
    assert_eq!(upload_url, format!("{}/v1/uploads/{whole}", node.url));
    let material: Material = read(get_material(&server, &whole).await, StatusCode::OK).await;
    assert_eq!(material.population_live, 1);
    let mut dropped = BTreeSet::new();
    while dropped.len() < 3 {
        dropped.insert(node.handle_delete_order(&server, &[]).await);
    }
    assert_eq!(dropped, ids.iter().cloned().collect());
    assert_eq!(location(&send(keyed).await), upload_url, "a retry returns the same URL");
    assert_eq!(code(send(concatenation(&server, &urls)).await).await, "not_found", "its parts are gone");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_concatenations_are_rejected() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "node").await;
    let parts = complete_parts(&server, &node, 2).await;
    let incomplete = location(&send(part(&server, "10.0.0.7")).await);
    let plain = location(&send(post(&server).header("Upload-Length", SIZE)).await);
    let rejected = async |creation: RequestBuilder| {
        let problem: serde_json::Value = send(creation).await.json().await.unwrap();
        (problem["code"].as_str().unwrap().to_owned(), problem["detail"].as_str().unwrap().to_owned())
    };
    let (code, detail) = rejected(concatenation(&server, &[parts[0].clone(), incomplete.clone()])).await;
    assert!(code == "conflict" && detail.contains(id(&incomplete).as_str()), "{code}: {detail}");
    let unknown = format!("{}/v1/uploads/m-none", node.url);
    for (list, expected) in [
        (vec![parts[0].clone(), unknown], "not_found"),
        (vec![parts[0].clone(), plain], "bad_request"),
        (vec![parts[0].clone(), parts[0].clone()], "bad_request"),
        (vec!["nowhere".to_owned()], "bad_request"),
        (vec![], "bad_request"),
    ] {
        assert_eq!(rejected(concatenation(&server, &list)).await.0, expected, "{list:?}");
    }
    let with_length = concatenation(&server, &parts).header("Upload-Length", 2 * SIZE);
    assert_eq!(rejected(with_length).await.0, "bad_request");
    let typed = concatenation(&server, &parts).header("Content-Type", "application/offset+octet-stream").body("bytes");
    assert_eq!(rejected(typed).await.0, "bad_request");
    assert_eq!(rejected(post(&server).header("Upload-Concat", "whole")).await.0, "bad_request");
    // None of these requests claimed a part.
    begin(concatenation(&server, &parts), &node).await.1.abort();
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_are_kept_when_there_is_no_free_space() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "node").await;
    let parts = complete_parts(&server, &node, 2).await;
    node.reject(Code::NoSpace);
    assert_eq!(code(send(concatenation(&server, &parts)).await).await, "no_space");
    node.respond_with(StatusCode::NO_CONTENT);
    let (whole, answer) = begin(concatenation(&server, &parts), &node).await;
    let deleted = send(http().delete(format!("{}/v1/materials/{whole}", server.url))).await;
    assert_eq!(deleted.status(), StatusCode::ACCEPTED);
    assert!(answer.await.unwrap().status().is_client_error());
    let mut dropped = BTreeSet::new();
    while dropped.len() < 3 {
        dropped.insert(node.handle_delete_order(&server, &[]).await);
    }
    assert!(dropped.contains(&whole) && dropped.contains(&id(&parts[0])), "{dropped:?}");
    server.stop().await;
}

/// Holds for every coordinator, because followers forward the client address.
#[tokio::test(flavor = "multi_thread")]
async fn a_senders_parts_go_to_one_node_and_other_senders_to_others() {
    let trusted = TrustedProxies::parse(["127.0.0.1"]).unwrap();
    let trust = |config: &mut Config| config.proxy.trusted = trusted.clone();
    let mut cluster = Cluster::start(3, crate::common::small(), trust).await;
    let leader = &cluster.servers[cluster.leader().await];
    let mut nodes = Vec::new();
    for name in ["a", "b", "c", "d"] {
        nodes.push(FakeNode::join(leader, name).await);
    }
    let node_index = |url: &str| nodes.iter().position(|node| url.starts_with(&node.url)).unwrap();
    let mut all = BTreeSet::new();
    for sender in 0..12 {
        let mut indexes = BTreeSet::new();
        for server in &cluster.servers {
            for node in &nodes {
                node.beat(leader).await;
            }
            indexes.insert(node_index(&location(&send(part(server, &format!("10.0.0.{sender}"))).await)));
        }
        assert_eq!(indexes.len(), 1, "{sender}");
        all.extend(indexes);
    }
    assert!(all.len() > 1);
    all.clear();
    // Without a proxy, the connection's address is used.
    let direct = async |server: &Server, from: [u8; 4]| {
        let client =
            reqwest::Client::builder().no_proxy().tls_certs_only([]).local_address(IpAddr::from(from)).build().unwrap();
        let creation = client.post(format!("{}/v1/uploads", server.url)).header("Tus-Resumable", "1.0.0");
        node_index(&location(&send(creation.header("Upload-Concat", "partial").header("Upload-Length", SIZE)).await))
    };
    for last in 2..8 {
        let mut indexes = BTreeSet::new();
        for server in &cluster.servers {
            for node in &nodes {
                node.beat(leader).await;
            }
            indexes.insert(direct(server, [127, 0, 0, last]).await);
        }
        assert_eq!(indexes.len(), 1, "127.0.0.{last}");
        all.extend(indexes);
    }
    assert!(all.len() > 1);
    cluster.stop().await;
}
