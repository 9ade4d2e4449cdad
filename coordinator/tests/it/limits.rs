//! Boundary tests for request limits.

use crate::common::{FakeNode, Server, code, http, ready, report, send};
use microtome_proto::limits::{
    LABELS_MAX, LIFE_S_MAX, MEDIA_TYPE_LEN_MAX, NAME_LEN_MAX, NOTIFY_MAX, PAGE_ITEMS_MAX, PASSWORD_LEN_MAX,
    PASSWORD_LEN_MIN, POPULATION_MAX, PRIORITY_MAX, RUN_PARTS_MAX, UPLOAD_METADATA_LEN_MAX, USER_NAME_CHARS_MAX,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[tokio::test(flavor = "multi_thread")]
async fn values_at_the_limit_are_accepted_and_beyond_it_rejected() {
    let mut server = Server::alone().await;
    let node = FakeNode::join(&server, "node").await;
    let input = ready(&server, &node, "slide.svs").await.id;
    let post = |path: &str, body: &Value| send(http().post(format!("{}{path}", server.url)).json(body));
    let material = |field: &str, value: Value| {
        let mut body = json!({ "name": "a", "size": 1, "population": 1 });
        body[field] = value;
        ("/v1/materials", body)
    };
    let run = |field: &str, value: Value| {
        let mut body = json!({ "pipeline": "tissue", "inputs": [input] });
        body[field] = value;
        ("/v1/runs", body)
    };
    let user = |name: &str, password: String| ("/v1/users", json!({ "name": name, "password": password }));
    let labelled = |count: usize| {
        let labels: BTreeMap<_, _> = (0..count).map(|nth| (format!("label {nth}"), "")).collect();
        let body = json!({
            "instance": format!("{count:032x}"), "name": "n", "url": format!("http://127.0.0.1:{}", 1 + count),
            "version": "1", "report": report(), "protocol": report().protocol, "labels": labels,
        });
        ("/internal/v1/nodes", body)
    };
    let addresses = |count: usize| json!(vec!["mailto:ada@lab.example"; count]);
    let media_type = |len: usize| json!(format!("a/{}", "b".repeat(len - 2)));
    let pairs = [
        (material("name", json!("n".repeat(NAME_LEN_MAX))), material("name", json!("n".repeat(NAME_LEN_MAX + 1)))),
        (material("population", json!(POPULATION_MAX)), material("population", json!(POPULATION_MAX + 1))),
        (material("population", json!(1)), material("population", json!(0))),
        (
            material("media_type", media_type(MEDIA_TYPE_LEN_MAX)),
            material("media_type", media_type(MEDIA_TYPE_LEN_MAX + 1)),
        ),
        (material("expires_in_s", json!(LIFE_S_MAX)), material("expires_in_s", json!(LIFE_S_MAX + 1))),
        (material("idle_expires_in_s", json!(1)), material("idle_expires_in_s", json!(0))),
        (run("priority", json!(PRIORITY_MAX)), run("priority", json!(PRIORITY_MAX + 1))),
        (run("priority", json!(-PRIORITY_MAX)), run("priority", json!(-PRIORITY_MAX - 1))),
        (run("parts", json!(1)), run("parts", json!(RUN_PARTS_MAX + 1))),
        (run("notify", json!([])), run("notify", addresses(NOTIFY_MAX + 1))),
        (
            user(&"é".repeat(USER_NAME_CHARS_MAX), "p".repeat(PASSWORD_LEN_MAX)),
            user(&"e".repeat(USER_NAME_CHARS_MAX + 1), "p".repeat(PASSWORD_LEN_MAX)),
        ),
        (user("ada", "p".repeat(PASSWORD_LEN_MIN)), user("eve", "p".repeat(PASSWORD_LEN_MIN - 1))),
        (user("bob", "p".repeat(PASSWORD_LEN_MAX)), user("eve", "p".repeat(PASSWORD_LEN_MAX + 1))),
        (labelled(LABELS_MAX), labelled(LABELS_MAX + 1)),
    ];
    for ((path, fits), (_, beyond)) in &pairs {
        let accepted = post(path, fits).await;
        assert!(accepted.status().is_success(), "{fits}: {}", accepted.text().await.unwrap());
        assert_eq!(code(post(path, beyond).await).await, "bad_request", "{beyond}");
    }
    let keyed = |len: usize| {
        let create = http().post(format!("{}/v1/materials", server.url)).json(&json!({ "name": "a", "size": 1 }));
        send(create.header("idempotency-key", "k".repeat(len)))
    };
    assert!(keyed(128).await.status().is_success());
    assert_eq!(code(keyed(129).await).await, "bad_request");
    let described = |len: usize| {
        let create = http().post(format!("{}/v1/uploads", server.url)).header("tus-resumable", "1.0.0");
        send(create.header("upload-length", 1).header("upload-metadata", format!("note {}", "YWFh".repeat(len / 4))))
    };
    assert_eq!(described(UPLOAD_METADATA_LEN_MAX - 8).await.status(), 201);
    assert_eq!(code(described(UPLOAD_METADATA_LEN_MAX).await).await, "bad_request");
    let page = |limit: u32| send(http().get(format!("{}/v1/materials?limit={limit}", server.url)));
    assert!(page(PAGE_ITEMS_MAX).await.status().is_success());
    for limit in [0, PAGE_ITEMS_MAX + 1] {
        assert_eq!(code(page(limit).await).await, "bad_request");
    }
    let foreign = http().get(format!("{}/v1/materials?cursor=00ff", server.url));
    assert_eq!(code(send(foreign).await).await, "bad_request");
    server.stop().await;
}
