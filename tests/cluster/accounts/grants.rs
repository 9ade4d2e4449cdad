//! Grants end with their parents, are listed together, and spare the leader.

use super::{
    SECRET, call_api, get, new_user, rejection,
    share_links::{fetch, put, run, share, status},
    start_with_auth,
};
use crate::support::{
    harness::{Cluster, eventually, token},
    slides,
};
use microtome_proto::Timestamp;
use serde_json::{Value, json};
use std::time::Instant;
use test_servers::saw;

async fn until_refused(url: &str) {
    eventually(url, || async { (saw(status(url).await) == 403).then_some(()) }).await;
}

/// Returns the address of a file on the node, with a new token from `route`.
async fn on_node(cluster: &Cluster, maker: &str, id: &str, route: &str) -> String {
    let wanted = json!({ "scope": ["original"] });
    let issued = call_api(cluster, maker, &format!("POST /v1/materials/{id}/{route}"), wanted).await;
    let url = format!("{}/v1/materials/{id}/file?token={}", cluster.nodes[0].url, issued["token"].as_str().unwrap());
    assert_eq!(status(&url).await, 200);
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn grants_are_listed_and_end_with_their_parents() {
    let mut cluster = start_with_auth(1, 1).await;
    let (admin, ada, bob) = (token(SECRET), new_user(&cluster, "ada").await, new_user(&cluster, "bob").await);
    run(&cluster, &["users", "add", "scanner", "--service"]);
    let members = json!({ "user:u-2": "manager", "user:u-3": "writer", "user:u-4": "manager" });
    call_api(&cluster, &admin, "PUT /v1/spaces/lab", json!({ "members": members })).await;
    let id = put(&cluster, "a", b"text", &["--space", "lab"]);
    let (link_id, link) = share(&cluster, &["lab", "--token", &ada]);
    let (_, to_file) = share(&cluster, &[&id, "--token", &ada]);
    run(&cluster, &["shares", "add-key", "lab", "--token", &ada]);
    let listed = |by: &str, field: &str| -> Vec<String> {
        let grants = run(&cluster, &["account", "grants", "--token", by]);
        grants.as_array().unwrap().iter().map(|grant| grant[field].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(listed(&ada, "kind"), ["s3_key", "share_link", "share_link", "session"]);
    assert_eq!(listed(&bob, "parent"), ["bob"]);
    let ids = listed(&ada, "id");
    for foreign in [&link_id, &ids[3]] {
        cluster.command(&["account", "grants", "--end", foreign, "--token", &bob]);
    }
    assert_eq!(listed(&admin, "parent"), ["ada", "ada", "ada", "bob", "ada"]);

    run(&cluster, &["account", "grants", "--end", &ids[3], "--token", &ada]);
    assert_eq!(
        get(&cluster, &format!("{}/v1/me", cluster.coordinators[0].url), &ada).await,
        rejection(403, "token_revoked")
    );
    assert_eq!(status(&link).await, 200, "a link outlasts the login");
    run(&cluster, &["account", "grants", "--end", &ids[1]]);
    until_refused(&to_file).await;

    // What a service token makes ends with it.
    let service =
        call_api(&cluster, &admin, "POST /v1/users/u-4/tokens", json!({ "label": "x", "expires_in_s": 3_600 })).await;
    let scanner = service["access_token"].as_str().unwrap();
    let made = run(&cluster, &["shares", "add", "lab", "--hide", "nothing", "--for", "90d", "--token", scanner]);
    let end = |time: &Value| serde_json::from_value::<Timestamp>(time.clone()).unwrap();
    assert!(end(&made["expires_at"]).millis_since(end(&made["created_at"])) <= 3_600_000, "{made}");
    let schedule = json!({ "name": "yearly", "cron": "0 0 1 7 *", "batch": { "pipeline": "tissue", "space": "lab" } });
    let mut schedules = Vec::new();
    for submitter in [scanner, &bob] {
        schedules.push(call_api(&cluster, submitter, "POST /v1/schedules", schedule.clone()).await);
    }
    let (of_scanner, of_bob) =
        (on_node(&cluster, scanner, &id, "tokens").await, on_node(&cluster, &bob, &id, "tokens").await);
    let upload =
        call_api(&cluster, &bob, "POST /v1/materials", json!({ "name": "b", "size": 1, "space": "lab" })).await;
    run(&cluster, &["account", "grants", "--end", service["session"]["id"].as_str().unwrap()]);
    call_api(&cluster, &admin, "PATCH /v1/spaces/lab", json!({ "members": { "user:u-3": null }, "hide": "label" }))
        .await;
    for url in [made["url"].as_str().unwrap(), &of_scanner, &of_bob] {
        until_refused(url).await;
    }
    until_refused_upload(&cluster, upload["upload_url"].as_str().unwrap(), &bob).await;
    for (schedule, reason) in schedules.iter().zip(["has ended", "may not read in the space"]) {
        let schedule = schedule["id"].as_str().unwrap();
        let fired = call_api(&cluster, &admin, &format!("POST /v1/schedules/{schedule}/run"), Value::Null).await;
        assert!(fired["last_batch"].is_null() && fired["reason"].as_str().unwrap().contains(reason), "{fired}");
    }

    let viewer = on_node(&cluster, &admin, &id, "tokens").await;
    cluster.coordinators[0].kill();
    let start = Instant::now();
    while start.elapsed().as_secs() < 3 {
        assert_eq!(cluster.get(&viewer).await, b"text", "viewing goes on without a coordinator");
    }
}

async fn until_refused_upload(cluster: &Cluster, url: &str, uploader: &str) {
    let request = cluster.http.head(url).bearer_auth(uploader);
    eventually("the end of the upload", || async { (saw(cluster.send(&request).await.status()) == 403).then_some(()) })
        .await;
}

/// Counts the requests that all coordinators have answered on routes with this beginning.
async fn answered(cluster: &Cluster, route: &str) -> u64 {
    let mut count = 0;
    for server in &cluster.coordinators {
        let text = cluster
            .send(&cluster.http.get(format!("{}/metrics", server.url)).bearer_auth(token(SECRET)))
            .await
            .text()
            .await
            .unwrap();
        let lines = text.lines().filter(|line| line.contains("requests_total") && line.contains(&format!("\"{route}")));
        count += lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum::<u64>();
    }
    count
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_asks_the_leader_once_a_second_and_notices_a_new_file() {
    const REQUESTS: u64 = 50;
    let cluster = start_with_auth(3, 1).await;
    let in_lab = ["--space", "lab", "--path", "a"];
    put(&cluster, "a", b"first", &in_lab);
    let (_, link) = share(&cluster, &["lab"]);
    let start = Instant::now();
    for server in &cluster.coordinators {
        for _ in 0..REQUESTS {
            assert_eq!(cluster.get(&format!("{}{}a", server.url, &link[link.find("/t/").unwrap()..])).await, b"first");
        }
    }
    // A follower also asks until it has learnt of the link.
    let expected = 1..=start.elapsed().as_secs() + 10;
    let (by_node, by_followers) =
        (answered(&cluster, "/internal/v1/shares").await, answered(&cluster, "/t/").await - 3 * REQUESTS);
    assert!(expected.contains(&by_node) && expected.contains(&by_followers), "{by_node} {by_followers}");
    put(&cluster, "a", b"second", &in_lab);
    eventually("the new file", || async {
        (saw(fetch(&format!("{link}a"), &[]).await.text().await.unwrap()) == "second").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trash_and_rm_say_how_many_results_go() {
    let cluster = start_with_auth(1, 1).await;
    let id = put(&cluster, "a.svs", &slides::generate(cluster.dir.path(), 700, 500).1, &[]);
    let says = |arguments: &[&str]| {
        let output = cluster.command(&[arguments, &[&id, "--token", &token(SECRET)]].concat());
        assert!(output.status.success(), "{output:?}");
        String::from_utf8([output.stderr, output.stdout].concat()).unwrap()
    };
    says(&["run", "--follow", "tissue"]);
    let listed =
        || run(&cluster, &["ls"]).as_array().unwrap().iter().filter(|file| file["state"] != "deleting").count();
    let results = listed() - 1;
    assert!(results > 1);
    for (command, text, left) in [
        (&["rm", "--dry-run"][..], format!("and {results} of its results"), results + 1),
        (&["materials", "trash"], format!("{results} results of"), 0),
        (&["materials", "untrash"], "restored".to_owned(), results + 1),
        (&["rm"], format!("{results} results of"), 0),
    ] {
        assert!(says(command).contains(&text), "{command:?}");
        assert_eq!(listed(), left, "{command:?}");
    }
}
