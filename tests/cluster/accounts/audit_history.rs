//! A slide's history over all ways to read it, the files of a long audit log, and `audit verify`.

use super::{
    audit_and_holds::{as_admin, audit},
    *,
};
use test_servers::saw;

async fn wait_for_entry(cluster: &Cluster, filter: &[&str]) -> Value {
    eventually(&format!("an entry for {filter:?}"), || async { audit(cluster, filter).pop() }).await
}

/// Returns the output of a verification that must fail.
fn faults(cluster: &Cluster, arguments: &[&str]) -> String {
    let mut command = cluster.program(&[&["cluster", "audit", "verify"], arguments].concat());
    let output = command.env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Labels, thumbnails, descriptions and runs left no entry, and a revoked link was only an id.
#[tokio::test(flavor = "multi_thread")]
async fn every_way_to_see_a_slide_is_in_its_history_with_names() {
    let mut cluster = start_with_auth(1, 1).await;
    let (ada, server) = (new_user(&cluster, "ada").await, cluster.coordinators[0].url.clone());
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let case = call_api(&cluster, &ada, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    let id = put(&cluster, &ada, json!({ "name": "a.svs", "size": slide.len(), "case": case["id"] }), &slide).await;
    cluster.wait_until_idle().await;

    for path in ["associated/label", "associated/thumbnail", "slide"] {
        assert_eq!(get(&cluster, &format!("{server}/v1/materials/{id}/{path}"), &ada).await.0, 200);
    }
    call_api(&cluster, &ada, "POST /v1/batches", json!({ "pipeline": "tissue", "inputs": [id] })).await;
    for action in ["view_label", "view_thumbnail", "view_metadata", "analyse_material"] {
        let entry = wait_for_entry(&cluster, &["--case", "B-17", "--action", action]).await;
        assert_eq!([&entry["by_name"], &entry["object_name"]], ["ada", "a.svs"]);
    }

    let mut expected = Vec::new();
    for (path, action) in [
        ("files/a.svs", "download_material"),
        ("refs/a.svs.json", "view_metadata"),
        ("slides/a.svs/-/associated/label", "view_label"),
        ("slides/a.svs/-/tiles/0/0_0.jpg", "view_material"),
        ("zarr3/a.svs.zarr/0/c/0/0/0", "view_material"),
        ("SERIES/metadata", "view_metadata"),
        ("SERIES/rendered", "view_material"),
        ("SERIES/thumbnail", "view_thumbnail"),
        ("slides/a.svs/-/dzi/8/0_0.jpg", "view_thumbnail"),
    ] {
        let params = json!({ "target": { "material": id }, "hide": "nothing", "expires_in_s": 600 });
        let share = call_api(&cluster, &ada, "POST /v1/shares", params).await;
        let link = format!("{server}{}", share["path"].as_str().unwrap().split("files/").next().unwrap());
        let found: Value = serde_json::from_slice(&cluster.get(&format!("{link}dicomweb/series")).await).unwrap();
        let [study, series] = ["0020000D", "0020000E"].map(|tag| found[0][tag]["Value"][0].as_str().unwrap());
        cluster.get(&(link + &path.replace("SERIES", &format!("dicomweb/studies/{study}/series/{series}")))).await;
        let share = share["id"].as_str().unwrap().to_owned();
        call_api(&cluster, &ada, &format!("DELETE /v1/shares/{share}"), Value::Null).await;
        expected.push((share, action));
    }
    for (share, action) in &expected {
        let entry = wait_for_entry(&cluster, &["--file", "a.svs", "--user", share, "--action", action]).await;
        assert_eq!(entry["by_name"], "link of ada");
    }
    for action in ["create_share", "revoke_share"] {
        assert_eq!(audit(&cluster, &["--material", id.as_str(), "--action", action]).len(), expected.len());
    }

    // A node that was killed while it had no coordinator lost its entries.
    cluster.coordinators[0].kill();
    assert_eq!(get(&cluster, &format!("{}/v1/materials/{id}/file", cluster.nodes[0].url), &token(SECRET)).await.0, 200);
    cluster.nodes[0].kill();
    cluster.coordinators[0].start();
    cluster.nodes[0].start();
    wait_for_entry(&cluster, &["--user", "story", "--action", "download_material"]).await;
}

/// A full log dropped its oldest entries.
#[tokio::test(flavor = "multi_thread")]
async fn old_entries_move_to_held_files_where_they_are_still_found_and_verified() {
    let mut specs = loopback(2);
    specs[0].environment.push(("MICROTOME_CLUSTER_AUDIT_ENTRIES_MAX".to_owned(), "20".to_owned()));
    let mut cluster = start_with_auth_at(&specs[..1], &specs[1..], "").await;
    let (ada, admin) = (new_user(&cluster, "ada").await, token(SECRET));
    let id = put(&cluster, &ada, json!({ "name": "first", "size": 1 }), b"x").await;
    cluster.nodes[0].kill();
    for number in 0..30 {
        call_api(&cluster, &ada, &format!("PATCH /v1/materials/{id}"), json!({ "name": format!("={number}") })).await;
    }
    let has_alert = async |cluster: &Cluster| {
        cluster
            .client
            .alerts()
            .await
            .unwrap()
            .items
            .iter()
            .any(|alert| alert.kind.topic() == "audit_log" && alert.subject.is_empty())
    };
    eventually("the alert", || async { has_alert(&cluster).await.then_some(()) }).await;
    let history = audit(&cluster, &["--file", "first"]);
    assert_eq!(history.len(), 31);

    cluster.nodes[0].start();
    let files = eventually("two files", || async {
        Some(saw(audit(&cluster, &["--action", "store_audit_file"]))).filter(|files| files.len() >= 2)
    })
    .await;
    assert!(!has_alert(&cluster).await);
    assert_eq!(audit(&cluster, &["--file", "first"]), history);
    let (mut paged, mut query) = (Vec::new(), PageQuery { limit: Some(3), cursor: None });
    while paged.is_empty() || query.cursor.is_some() {
        let page = cluster.client.audit(&query).await.unwrap();
        paged.extend(page.items.iter().map(|entry| entry.sequence));
        query.cursor = page.next_cursor;
    }
    assert_eq!(paged, (1..=paged[0]).rev().collect::<Vec<_>>());

    let verified = as_admin(&cluster, &["cluster", "audit", "verify"]);
    let hash = verified.split_whitespace().last().unwrap();
    assert!(faults(&cluster, &["--contains", &"0".repeat(64)]).contains("no entry has the hash"));
    let path = cluster.dir.path().join("export").display().to_string();
    for format in ["csv", "jsonl"] {
        let export = as_admin(&cluster, &["cluster", "audit", "--export", format]);
        fs::write(&path, &export).unwrap();
        as_admin(&cluster, &["cluster", "audit", "verify", &path, "--contains", hash]);
        fs::write(&path, export.replacen("\"ada\"", "\"eve\"", 1)).unwrap();
        assert!(faults(&cluster, &[&path]).contains("was changed"));
    }
    fs::write(&path, noise(1_000, 1)).unwrap();
    assert!(faults(&cluster, &[&path]).contains("is not an entry"));

    let oldest = files.last().unwrap()["object"].as_str().unwrap();
    let url = format!("{}/v1/materials/{oldest}", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &format!("{url}/file"), &ada).await.0, 403);
    let file = cluster.send(&cluster.http.get(format!("{url}/file")).bearer_auth(&admin)).await;
    fs::write(&path, file.bytes().await.unwrap()).unwrap();
    assert!(as_admin(&cluster, &["cluster", "audit", "verify", &path]).contains("a part of the log"));
    let deletion = cluster.send(&cluster.http.delete(url).bearer_auth(&admin)).await;
    assert_eq!(status_and_code(deletion).await, rejection(409, "on_hold"));
    as_admin(&cluster, &["materials", "release", oldest]);
    as_admin(&cluster, &["rm", oldest, "--for-good"]);
    assert!(faults(&cluster, &[]).contains("the entries before 11 are missing"));
}
