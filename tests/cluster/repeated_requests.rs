//! The client repeats a request whose response was lost. That used to create a second link, token or invitation.

use crate::support::harness::{Cluster, client, loopback, token};
use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, StatusCode, Uri},
};
use serde_json::{Value, from_value, json};
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;

const SECRET: &str = "the secret of the repeating cluster";

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_request_gets_what_the_first_attempt_has_created() {
    let specs = loopback(2);
    let mut cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let (url, lost) = (cluster.coordinators[0].url.clone(), Arc::new(Mutex::new(Value::Null)));
    let (upstream, seen, http) = (url.clone(), Arc::clone(&lost), cluster.http.clone());
    let lose_response = async move |uri: Uri, headers: HeaderMap, body: Bytes| {
        let response = http.post(format!("{upstream}{uri}")).headers(headers).body(body).send().await.unwrap();
        let body = response.json().await.unwrap();
        *seen.lock().unwrap() = body;
        StatusCode::BAD_GATEWAY
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().fallback(lose_response)).into_future());
    let client = || client(vec![proxy.clone(), url.clone()], Some(SECRET));
    let first = || lost.lock().unwrap().take();

    cluster.client.put_space("lab", &from_value(json!({})).unwrap()).await.unwrap();
    std::fs::write(cluster.dir.path().join("a"), "text").unwrap();
    cluster.command_json(&["put", "a", "--space", "lab", "--population", "1", "--token", &token(SECRET)]);
    let link = json!({ "target": { "space": "lab" }, "hide": "nothing", "expires_in_s": 600 });
    let keys = json!({ "target": "all_spaces", "expires_in_s": 600, "s3": "read" });
    for share in [&link, &keys] {
        assert_eq!(json!(client().create_share(&from_value(share.clone()).unwrap()).await.unwrap()), first());
    }
    assert_eq!(json!(client().invite(&from_value(json!({})).unwrap()).await.unwrap()), first());
    let robot = client().create_user(&from_value(json!({ "name": "robot", "service": true })).unwrap()).await.unwrap();
    let wanted = from_value(json!({ "label": "a", "expires_in_s": 600 })).unwrap();
    assert_eq!(json!(client().create_access_token(&robot.id, &wanted).await.unwrap().session), first()["session"]);

    let post = async |body: &Value| {
        let request = Cluster::fresh_http().post(format!("{url}/v1/shares")).bearer_auth(token(SECRET));
        request.header("idempotency-key", "1").json(body).send().await.unwrap().json::<Value>().await.unwrap()
    };
    let created = post(&link).await;
    cluster.coordinators[0].kill();
    cluster.coordinators[0].start();
    cluster.wait_for_nodes(1).await;
    assert_eq!(post(&link).await, created);
    assert_eq!(post(&keys).await["code"], "conflict");
    let shares = cluster.client.shares().await.unwrap().items;
    assert_eq!(shares.len(), 3);
    for share in shares {
        cluster.client.revoke_share(&share.id).await.unwrap();
    }
    assert_eq!(post(&link).await["code"], "conflict", "a revoked link does not come back");
}
