//! Viewings and downloads in the audit log, its exports, and holds.

use super::*;
use test_servers::saw;

pub(super) fn as_admin(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.program(arguments).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

pub(super) fn audit(cluster: &Cluster, filter: &[&str]) -> Vec<Value> {
    let lines = as_admin(cluster, &[&["cluster", "audit", "--export", "jsonl"], filter].concat());
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_viewing_is_one_audit_entry_and_a_held_slide_cannot_be_deleted() {
    let cluster = start_with_auth(1, 2).await;
    let (ada, eve) = (new_user(&cluster, "ada").await, new_user(&cluster, "eve").await);
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let case = call_api(&cluster, &ada, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let case = case["id"].as_str().unwrap();
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    let id = put(&cluster, &ada, json!({ "name": "=1+1, \"Ä\".svs", "size": slide.len(), "case": case }), &slide).await;
    cluster.wait_until_idle().await;

    // The administrator's tiles open the slide, so that Ada's first one could take the fast path.
    let viewer = call_api(&cluster, &ada, &format!("POST /v1/materials/{id}/tokens"), json!({})).await;
    for (bearer, status) in [(token(SECRET).as_str(), 200), (viewer["token"].as_str().unwrap(), 200), (&eve, 403)] {
        for node in &cluster.nodes {
            assert_eq!(get(&cluster, &format!("{}/v1/materials/{id}/slide", node.url), bearer).await.0, status);
            for _ in 0..5 {
                assert_eq!(get(&cluster, &format!("{}/tiles/{id}/0/0_0.jpg", node.url), bearer).await.0, status);
            }
        }
    }
    // Each node reports in order, so all viewings are recorded when these are.
    for (node, bearer) in cluster.nodes.iter().zip([&ada, &token(SECRET)]) {
        assert_eq!(get(&cluster, &format!("{}/v1/materials/{id}/file", node.url), bearer).await.0, 200);
    }
    eventually("both downloads", || async {
        (saw(audit(&cluster, &["--action", "download_material"]).len()) == 2).then_some(())
    })
    .await;
    assert_eq!(audit(&cluster, &["--action", "view_material"]).len(), 2);
    let [viewing] = &audit(
        &cluster,
        &["--user", "ADA", "--action", "view_material", "--material", id.as_str(), "--from", "1h"],
    )[..] else {
        panic!()
    };
    assert_eq!((&viewing["by_name"], &viewing["address"]), (&json!("ada"), &json!("127.0.0.1")));
    assert_eq!(audit(&cluster, &["--user", "eve", "--material", id.as_str()]), [] as [Value; 0]);
    assert_eq!(audit(&cluster, &["--before", "2020-01-01"]), [] as [Value; 0]);
    let csv =
        as_admin(&cluster, &["cluster", "audit", "--export", "csv", "--user", "ada", "--action", "view_material"]);
    assert!(csv.lines().count() == 2 && csv.contains(",\"'=1+1, \"\"Ä\"\".svs\","), "{csv}");
    assert!(cluster.client.material(&id).await.unwrap().used_at.is_some());
    let url = |path: &str| format!("{}{path}", cluster.coordinators[0].url);
    for path in ["/v1/audit/exports/csv", "/v1/alerts"] {
        assert_eq!(get(&cluster, &url(path), &ada).await, rejection(403, "forbidden"));
    }

    as_admin(&cluster, &["materials", "hold", "--case", case, "--legal", "Claim 17", "--until", "10y"]);
    let hold = cluster.http.patch(url(&format!("/v1/materials/{id}/hold"))).json(&json!({ "legal_hold": null }));
    assert_eq!(status_and_code(cluster.send(&hold.bearer_auth(&ada)).await).await, rejection(403, "forbidden"));
    for release in [&["materials", "release", "--case", case][..], &["materials", "release", "--case", case, "--date"]]
    {
        for request in [
            cluster.http.delete(url(&format!("/v1/materials/{id}"))),
            cluster.http.post(url(&format!("/v1/materials/{id}/trash"))),
            cluster.http.delete(url(&format!("/v1/cases/{case}"))),
            cluster.http.delete(format!("{}/v1/uploads/{id}", cluster.nodes[0].url)).header("Tus-Resumable", "1.0.0"),
        ] {
            let request = request.bearer_auth(token(SECRET));
            assert_eq!(status_and_code(cluster.send(&request).await).await, rejection(409, "on_hold"), "{request:?}");
        }
        assert!(cluster.nodes.iter().all(|node| Cluster::holds(node, &id)));
        as_admin(&cluster, release);
    }
    let releases = audit(&cluster, &["--action", "release_case"]);
    assert!(releases.len() == 2 && releases.iter().all(|entry| entry["by"] == "story"), "{releases:?}");
    as_admin(&cluster, &["rm", id.as_str(), "--for-good"]);
    cluster.wait_until_gone(&id).await;
}
