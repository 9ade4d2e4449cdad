//! Authorised reads must work although HTTP clients drop their token on the redirect from a coordinator to a node.

use crate::support::{
    harness::{Cluster, eventually, loopback, token},
    slides,
};
use microtome_proto::{
    page::PageQuery,
    token::{Claims, Role, Signer, now_s},
};
use reqwest::{Client, Method, redirect::Policy};
use serde_json::{Value, json};
use std::fs;
use test_servers::Seen as _;

const SECRET: &str = "a secret for tests of redirects";
const PASSWORD: &str = "correct horse battery";

/// Like curl and python-requests, `cluster.http` drops `Authorization` when the host or port changes.
#[tokio::test(flavor = "multi_thread")]
async fn every_token_that_reads_a_file_reads_it_behind_a_redirect() {
    let specs = loopback(3);
    let folder = tempfile::tempdir().unwrap();
    let password = folder.path().join("password");
    fs::write(&password, PASSWORD).unwrap();
    let auth = format!("secret = \"{SECRET}\"\nfirst_password_file = \"{}\"\n", password.display());
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &auth, Some(token(SECRET))).await;
    eventually("the first user", || async {
        let users = cluster.client.users(&PageQuery::default()).await.seen()?;
        (!users.items.is_empty()).then_some(())
    })
    .await;
    let (base, admin) = (&cluster.coordinators[0].url, token(SECRET));
    let call_api = async |who: &str, method: Method, path: &str, body: Value| -> Value {
        let request = cluster.http.request(method, format!("{base}{path}")).bearer_auth(who).json(&body);
        let response = request.send().await.unwrap();
        assert!(response.status().is_success(), "{path}: {}", response.text().await.unwrap());
        response.json().await.unwrap()
    };
    call_api(&admin, Method::PUT, "/v1/spaces/open", json!({ "visibility": "anonymous" })).await;
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    let key = format!("{base}/v1/spaces/open/files/slides/a.svs");
    let sent = cluster.http.put(&key).query(&[("population", 1)]).bearer_auth(&admin).body(slide.clone());
    let sent = sent.send().await.unwrap();
    assert_eq!(sent.status(), 201);
    let id = sent.headers()["microtome-material"].to_str().unwrap().to_owned();

    let login = call_api("", Method::POST, "/v1/login", json!({ "name": "admin", "password": PASSWORD })).await;
    let scanner = call_api(&admin, Method::POST, "/v1/users", json!({ "name": "scanner", "service": true })).await;
    let tokens = format!("/v1/users/{}/tokens", scanner["id"].as_str().unwrap());
    let service = call_api(&admin, Method::POST, &tokens, json!({ "label": "scanner", "expires_in_s": 600 })).await;
    let viewer = call_api(&admin, Method::POST, &format!("/v1/materials/{id}/tokens"), json!({})).await;
    let signed = |role, space: Option<&str>| {
        let mut claims = Claims::new("ada", role, now_s(), 600);
        claims.space = space.map(str::to_owned);
        Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap()
    };
    let text = |response: &Value, key: &str| response[key].as_str().unwrap().to_owned();
    let all = [
        ("an administrator", Some(admin.clone())),
        ("a server", Some(signed(Role::Server, None))),
        ("a member of the space", Some(signed(Role::Member, Some("open")))),
        ("a user", Some(text(&login, "access_token"))),
        ("a service account", Some(text(&service, "access_token"))),
        ("a viewer", Some(text(&viewer, "token"))),
        ("nobody", None),
    ];
    // A node without a replica also redirects.
    let holder = cluster.client.material(&id.parse().unwrap()).await.unwrap().replicas[0].url.clone();
    let other = &cluster.nodes.iter().find(|node| node.url != holder).unwrap().url;
    let strict = Client::builder().no_proxy().tls_certs_only([]).redirect(Policy::none()).build().unwrap();
    for (who, token) in &all {
        let mut urls = vec![format!("{base}/v1/materials/{id}/file"), format!("{base}/tiles/{id}/0/0_0.jpg")];
        if *who != "a viewer" {
            urls.push(key.clone());
        }
        if token.is_some() {
            urls.push(format!("{other}/v1/materials/{id}/file"));
        }
        for url in urls {
            let with_token = |client: &Client| match token {
                Some(token) => client.get(&url).bearer_auth(token),
                None => client.get(&url),
            };
            let read = cluster.send(&with_token(&cluster.http)).await;
            assert_eq!(read.status(), 200, "{who} at {url}: {}", read.text().await.unwrap());
            // The redirect points to a node and carries a separate token that only reads this material.
            let redirect = cluster.send(&with_token(&strict)).await;
            let location = redirect.headers()["location"].to_str().unwrap().to_owned();
            assert!(location.starts_with(&format!("{holder}/")), "{who} at {url}: {location}");
            let url_token = location.split_once("token=").unwrap().1;
            assert!(*who == "a viewer" || Some(url_token) != token.as_deref(), "{who}");
            let list = strict.get(format!("{base}/v1/materials?token={url_token}")).send().await.unwrap();
            assert_eq!(list.status(), 403, "{who}: {}", list.text().await.unwrap());
        }
    }
}
