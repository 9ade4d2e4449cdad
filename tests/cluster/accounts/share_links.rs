//! Share links: who may create them, what they show, and when they stop working.

use super::{SECRET, call_api, new_user, start_with_auth, start_with_auth_at};
use crate::support::harness::{Cluster, eventually, noise, token, with_short_timers};
use reqwest::Response;
use serde_json::{Value, json};
use std::{fs, time::Duration};
use test_servers::saw;

/// Runs a command as an administrator, unless it has `--token`.
pub(super) fn run(cluster: &Cluster, arguments: &[&str]) -> Value {
    let admin = token(SECRET);
    let default: &[&str] = if arguments.contains(&"--token") { &[] } else { &["--token", &admin] };
    cluster.command_json(&[arguments, default].concat())
}

pub(super) fn put(cluster: &Cluster, name: &str, bytes: &[u8], arguments: &[&str]) -> String {
    fs::write(cluster.dir.path().join(name), bytes).unwrap();
    run(cluster, &[&["put", name], arguments].concat())["id"].as_str().unwrap().to_owned()
}

/// Makes a link that hides nothing, unless it has `--hide`.
pub(super) fn share(cluster: &Cluster, arguments: &[&str]) -> (String, String) {
    let default: &[&str] = if arguments.contains(&"--hide") { &[] } else { &["--hide", "nothing"] };
    let created = run(cluster, &[&["shares", "add"], arguments, default].concat());
    let text = |field: &str| created[field].as_str().unwrap().to_owned();
    (text("id"), text("url"))
}

/// Sends a request without a token, and follows redirects.
pub(super) async fn fetch(url: &str, headers: &[(&str, &str)]) -> Response {
    let request = reqwest::Client::new().get(url);
    headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)).send().await.unwrap()
}

pub(super) async fn status(url: &str) -> u16 {
    fetch(url, &[]).await.status().as_u16()
}

pub(super) async fn links(url: &str) -> Vec<String> {
    let page = fetch(url, &[]).await.error_for_status().unwrap().text().await.unwrap();
    page.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_server_gives_the_files_of_a_space_with_exact_ranges() {
    let cluster = start_with_auth(3, 2).await;
    let (bytes, in_lab) = (noise(100_000, 1), ["--space", "lab", "--population", "1"]);
    put(&cluster, "a", &bytes, &[&in_lab[..], &["--path", "2026/<b> ä?.html"]].concat());
    let keyless = put(&cluster, "loose.svs", b"loose", &in_lab);
    let trashed = put(&cluster, "old", b"old", &[&in_lab[..], &["--path", "old"]].concat());
    run(&cluster, &["materials", "trash", &trashed]);
    let foreign = put(&cluster, "other.svs", b"other", &["--space", "other"]);
    let (id, url) = share(&cluster, &["lab", "--for", "30d", "--label", "QuPath"]);
    assert_eq!(run(&cluster, &["shares", "ls"])[0].get("used_at"), None);

    let path = &url[url.find("/t/").unwrap()..];
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        let link = format!("{}{path}", server.url);
        assert_eq!(links(&link).await, ["2026/", "loose.svs"]);
        assert_eq!(fetch(&format!("{link}loose.{keyless}.svs"), &[]).await.text().await.unwrap(), "loose");
        assert!(!fetch(&format!("{link}2026/"), &[]).await.text().await.unwrap().contains("<b>"));
        let file = format!("{link}2026/{}", links(&format!("{link}2026")).await[0]);
        let (head, whole) = (reqwest::Client::new().head(&file).send().await.unwrap(), fetch(&file, &[]).await);
        for name in ["accept-ranges", "content-length", "content-type", "etag", "last-modified"] {
            assert_eq!(head.headers()[name], whole.headers()[name], "{name}");
        }
        assert!(!whole.headers().contains_key("content-disposition"));
        assert_eq!(whole.bytes().await.unwrap(), bytes);
        for (range, expected) in [("5-9", 5..10), ("99990-", 99_990..100_000), ("-3", 99_997..100_000)] {
            let part = fetch(&file, &[("range", &format!("bytes={range}"))]).await;
            assert_eq!(
                part.headers()["content-range"],
                format!("bytes {}-{}/100000", expected.start, expected.end - 1)
            );
            assert_eq!(part.bytes().await.unwrap(), bytes[expected]);
        }
        assert_eq!(fetch(&file, &[("range", "bytes=100000-")]).await.status(), 416);
        assert_eq!(fetch(&file, &[("if-match", "\"other\"")]).await.status(), 412);
        assert_eq!(status(&format!("{file}?material={foreign}")).await, 412);
        assert_eq!(reqwest::Client::new().delete(&file).send().await.unwrap().status(), 405);
        for missing in ["old", ".zarray", "2027/", &format!("other.{foreign}.svs"), &"a/".repeat(1_500)] {
            assert_eq!(status(&format!("{link}{missing}")).await, 404, "{missing}");
        }
        assert_eq!(status(&link.replace("/files/", "0/files/")).await, 403);
    }

    let listed = &run(&cluster, &["shares", "ls"])[0];
    assert!(listed["used_at"].is_string() && listed["label"] == "QuPath" && listed.get("path").is_none(), "{listed}");
    eventually("the download in the audit log", || async {
        let log = saw(call_api(&cluster, &token(SECRET), "GET /v1/audit", Value::Null).await);
        log["items"]
            .as_array()
            .unwrap()
            .iter()
            .any(|entry| entry["by"] == id && entry["object"] == keyless)
            .then_some(())
    })
    .await;
    let secret = path.split(['.', '/']).nth(3).unwrap();
    assert!(cluster.coordinators.iter().chain(&cluster.nodes).all(|server| !server.log().contains(secret)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_works_only_while_its_creator_may_share() {
    let cluster = start_with_auth(1, 1).await;
    let admin = token(SECRET);
    let (ada, bob) = (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await);
    call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    call_api(&cluster, &admin, "PUT /v1/teams/t-1/members/bob", json!({ "role": "member" })).await;
    call_api(&cluster, &ada, "POST /v1/cases", json!({ "team": "t-1", "name": "S26-12" })).await;
    let adas = put(&cluster, "HE.svs", b"first", &["--case", "case-1", "--token", &ada]);
    let bobs = put(&cluster, "HE.svs", b"second", &["--case", "case-1", "--token", &bob]);
    put(&cluster, "a", b"a", &["--space", "lab"]);
    for target in ["case-1", &adas, "lab", "case-9"] {
        let refused = cluster.command(&["shares", "add", target, "--token", &bob]);
        assert!(String::from_utf8_lossy(&refused.stderr).contains("you may not share"), "{refused:?}");
    }

    let (case_share, case) = share(&cluster, &["case-1", "--token", &ada]);
    let (_, material) = share(&cluster, &[&bobs, "--token", &bob]);
    assert_eq!(links(&case).await, [format!("HE.{bobs}.svs"), "HE.svs".to_owned()]);
    assert_eq!(fetch(&format!("{case}HE.svs"), &[]).await.text().await.unwrap(), "first");
    assert_eq!(fetch(&format!("{material}HE.svs"), &[]).await.text().await.unwrap(), "second");
    for (user, count) in [(&ada, 2), (&bob, 1)] {
        assert_eq!(run(&cluster, &["shares", "ls", "--token", user]).as_array().unwrap().len(), count);
    }
    cluster.command(&["shares", "rm", &case_share, "--token", &bob]);
    assert_eq!(status(&case).await, 200);

    call_api(&cluster, &ada, "DELETE /v1/teams/t-1/members/bob", Value::Null).await;
    assert_eq!(status(&format!("{material}HE.svs")).await, 403);
    let issued = call_api(&cluster, &ada, &format!("POST /v1/materials/{adas}/tokens"), json!({})).await;
    let on_node =
        format!("{}/v1/materials/{adas}/file?token={}", cluster.nodes[0].url, issued["token"].as_str().unwrap());
    assert_eq!(status(&on_node).await, 200);
    run(&cluster, &["users", "set", "ada", "--disabled", "true"]);
    assert_eq!(status(&case).await, 403);
    eventually("the end of the ticket", || async { (saw(status(&on_node).await) == 403).then_some(()) }).await;
    run(&cluster, &["users", "set", "ada", "--disabled", "false"]);
    assert_eq!(status(&case).await, 403, "it has ended for good");

    let (_, brief) = share(&cluster, &["lab", "--for", "1s"]);
    eventually("the expiry", || async { (saw(status(&brief).await) == 403).then_some(()) }).await;

    // The name looks like the id of a case.
    call_api(&cluster, &admin, "PUT /v1/spaces/case-studies", json!({})).await;
    let only_file = put(&cluster, "b", b"b", &["--space", "case-studies"]);
    let (_, space) = share(&cluster, &["case-studies"]);
    assert_eq!(status(&space).await, 200);
    run(&cluster, &["rm", &only_file, "--for-good", "--yes"]);
    for request in ["DELETE /v1/spaces/case-studies", "PUT /v1/spaces/case-studies"] {
        call_api(&cluster, &admin, request, json!({})).await;
    }
    assert_eq!(status(&space).await, 403, "another space of the same name");
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_link_ends_a_running_download() {
    let specs = with_short_timers("links", 2);
    let cluster = start_with_auth_at(&specs[..1], &specs[1..], "").await;
    let material = put(&cluster, "large", &vec![0; 64 << 20], &[]);
    let (id, url) = share(&cluster, &[&material]);
    let mut download = fetch(&format!("{url}large"), &[]).await;
    run(&cluster, &["shares", "rm", &id]);
    assert_eq!(status(&format!("{url}large")).await, 403);
    // At this rate, the whole file would take 64 s.
    while let Ok(chunk) = download.chunk().await {
        let len = chunk.expect("the download was completed").len();
        tokio::time::sleep(Duration::from_secs(1).mul_f64(len as f64 / f64::from(1 << 20))).await;
    }
}
