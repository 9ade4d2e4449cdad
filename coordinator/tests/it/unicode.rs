//! Names in NFD (macOS) and NFC.

use crate::common::{FakeNode, Server, http, read, send};
use microtome_proto::{batch::Batch, material::Material, page::Page};
use reqwest::StatusCode;
use serde_json::json;

/// 'é' as two characters and as one.
const FORMS: [&str; 2] = ["Cafe\u{301}", "Caf\u{e9}"];

#[tokio::test(flavor = "multi_thread")]
async fn a_space_and_a_prefix_are_found_in_both_forms_of_unicode() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "a node").await;
    let body = json!({ "name": "slide", "size": 1000, "space": FORMS[0], "key": format!("{}/1.svs", FORMS[0]) });
    let material = send(http().post(format!("{}/v1/materials", server.url)).json(&body)).await;
    let material: Material = read(material, StatusCode::CREATED).await;
    node.verified(&server, &material.id, material.replicas[0].generation, 1000).await;
    for form in FORMS {
        let request = http().get(format!("{}/v1/materials", server.url)).query(&[("space", form)]);
        let listed: Page<Material> = read(send(request).await, StatusCode::OK).await;
        assert_eq!(listed.items.len(), 1, "{form:?}");
        let batch = json!({ "pipeline": "tissue", "space": form, "prefix": format!("{form}/"), "force": true });
        let started = send(http().post(format!("{}/v1/batches", server.url)).json(&batch)).await;
        let _: Batch = read(started, StatusCode::CREATED).await;
        let nightly = json!({ "name": form, "cron": "30 2 * * *", "batch": batch });
        let schedule = send(http().post(format!("{}/v1/schedules", server.url)).json(&nightly)).await;
        let schedule: serde_json::Value = read(schedule, StatusCode::CREATED).await;
        assert_eq!(schedule["batch"]["space"], FORMS[1]);
    }
    server.stop().await;
}
