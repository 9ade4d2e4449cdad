//! A team's daily work: searching, moving, deleting and annotating slides.

use super::{SECRET, call_api, new_user, start_with_auth};
use crate::support::{
    harness::{Cluster, eventually, token},
    slides,
};
use serde_json::{Value, json};
use std::{fs, process::Output};
use test_servers::saw;

/// Ada administers a team with two cases, Bob is a member, and Eve is not.
struct Department {
    cluster: Cluster,
    ada: String,
    bob: String,
    eve: String,
    slide: Vec<u8>,
}

impl Department {
    async fn start() -> Self {
        let cluster = start_with_auth(1, 1).await;
        let (ada, bob, eve) =
            (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await, new_user(&cluster, "eve").await);
        call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
        call_api(&cluster, &token(SECRET), "PUT /v1/teams/t-1/members/bob", json!({ "role": "member" })).await;
        for (name, description) in [("S26-1202", "Müller, colon"), ("S26-12", "skin")] {
            call_api(
                &cluster,
                &ada,
                "POST /v1/cases",
                json!({ "team": "t-1", "name": name, "description": description }),
            )
            .await;
        }
        let (_, slide) = slides::generate(cluster.dir.path(), 900, 700);
        Self { cluster, ada, bob, eve, slide }
    }

    /// Uploads a file and waits until it has been inspected.
    async fn upload(&self, user: &str, name: &str, case: Option<&str>, bytes: &[u8]) -> String {
        let params = json!({ "name": name, "size": bytes.len(), "case": case, "population": 1 });
        let material = call_api(&self.cluster, user, "POST /v1/materials", params).await;
        let request = self
            .cluster
            .http
            .patch(material["upload_url"].as_str().unwrap())
            .bearer_auth(user)
            .header("Tus-Resumable", "1.0.0")
            .header("Upload-Offset", 0)
            .header("Content-Type", "application/offset+octet-stream");
        assert_eq!(self.cluster.send(&request.body(bytes.to_vec())).await.status(), 204);
        self.cluster.wait_until_idle().await;
        material["id"].as_str().unwrap().to_owned()
    }

    /// Runs a command as Ada.
    fn command(&self, arguments: &[&str]) -> Output {
        self.cluster.command(&[arguments, &["--token", &self.ada]].concat())
    }

    fn command_json(&self, arguments: &[&str]) -> Value {
        self.cluster.command_json(&[arguments, &["--token", &self.ada]].concat())
    }

    async fn get(&self, user: &str, path: &str) -> Value {
        call_api(&self.cluster, user, &format!("GET /v1/{path}"), Value::Null).await
    }

    async fn status(&self, user: &str, method: &str, path: &str, body: Value) -> u16 {
        let request = self
            .cluster
            .http
            .request(method.parse().unwrap(), format!("{}/v1/{path}", self.cluster.coordinators[0].url));
        self.cluster.send(&request.bearer_auth(user).json(&body)).await.status().as_u16()
    }

    /// Returns the names that a search finds, fetched in pages of two.
    async fn find(&self, user: &str, search: &str) -> String {
        let (mut names, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = self.get(user, &format!("search/{search}&limit=2{cursor}")).await;
            let name =
                |item: &Value| item.get("material").unwrap_or(&item["case"])["name"].as_str().unwrap().to_owned();
            names.extend(page["items"].as_array().unwrap().iter().map(name));
            let Some(next) = page["next_cursor"].as_str() else {
                assert_eq!(page["total"], names.len());
                return names.join(", ");
            };
            cursor = format!("&cursor={next}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_cover_exactly_what_the_caller_may_read() {
    let lab = Department::start().await;
    let Department { ada, bob, eve, slide, .. } = &lab;
    let whole = lab.upload(bob, "B HE.svs", Some("case-2"), slide).await;
    assert_eq!(lab.find(ada, "cases?").await, "S26-12, S26-1202");
    let cut = lab.upload(ada, "a cut.svs", Some("case-1"), &slide[..slide.len() * 2 / 3]).await;
    let text = lab.upload(ada, "C text.SVS", None, b"no slide, whatever its name says").await;
    lab.upload(ada, "report.pdf", Some("case-1"), b"%PDF-1.7 and so on").await;
    lab.upload(eve, "HE of Eve.svs", None, slide).await;
    assert_eq!(lab.get(ada, &format!("materials/{whole}")).await["content"], json!({ "kind": "slide" }));
    for (id, reason) in [(&cut, "cut short"), (&text, "not a slide file")] {
        let content = &lab.get(ada, &format!("materials/{id}")).await["content"];
        assert!(content["reason"].as_str().unwrap().contains(reason), "{content}");
    }
    for (user, search, expected) in [
        (ada, "materials?kind=slide", "C text.SVS, a cut.svs, B HE.svs"),
        (ada, "materials?sort=name", "a cut.svs, B HE.svs, C text.SVS, report.pdf"),
        (ada, "materials?sort=case", "C text.SVS, B HE.svs, report.pdf, a cut.svs"),
        (bob, "materials?sort=oldest", "B HE.svs, a cut.svs, report.pdf"),
        (bob, "materials?sort=sender", "report.pdf, a cut.svs, B HE.svs"),
        (ada, "materials?kind=other", "report.pdf"),
        (ada, "materials?in_case=false", "C text.SVS"),
        (ada, "materials?q=he BOB s26", "B HE.svs"),
        (ada, "materials?before=2020-01-01T00:00:00Z", ""),
        (eve, "materials?q=he", "HE of Eve.svs"),
        (eve, "materials?case=case-1", ""),
        (eve, "cases?", ""),
        (bob, "cases?from=2020-01-01T00:00:00Z", "S26-1202, S26-12"),
        (bob, "cases?q=MULLER cut", "S26-1202"),
        (ada, "cases?person=bob", "S26-12"),
        (ada, "cases?for_name=s26_1202 B1.svs", "S26-1202"),
    ] {
        assert_eq!(lab.find(user, search).await, expected, "{search}");
    }

    let status = json!({ "read": true, "state": "closed" });
    assert_eq!(lab.status(eve, "PATCH", "cases/case-1/status", status.clone()).await, 404);
    assert_eq!(lab.status(bob, "PATCH", "cases/case-1/status", status).await, 204);
    assert_eq!(lab.find(bob, "cases?read=false").await, "S26-12");
    assert_eq!(lab.find(ada, "cases?read=false&state=closed").await, "S26-1202");
    lab.upload(ada, "recut.svs", Some("case-1"), slide).await;
    assert_eq!(lab.find(bob, "cases?read=true").await, "");
    assert!(lab.command(&["cases", "mark", "case-2", "--state", "In-Progress"]).status.success());
    assert_eq!(lab.command_json(&["cases", "find", "--state", "in-progress"])["items"][0]["slide_count"], 1);

    call_api(&lab.cluster, ada, "DELETE /v1/teams/t-1/members/bob", Value::Null).await;
    assert_eq!(lab.find(bob, "materials?").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slide_is_moved_with_its_results_and_restored_from_the_trash() {
    let lab = Department::start().await;
    let Department { cluster, ada, bob, eve, slide } = &lab;
    let id = lab.upload(ada, "scan.svs", None, slide).await;
    let path = format!("materials/{id}");
    let region = json!({ "type": "Polygon", "coordinates": [[[0, 0], [9, 0], [0, 9]]] });
    call_api(
        cluster,
        ada,
        "POST /v1/runs",
        json!({ "pipeline": "nuclei", "inputs": [id], "parameters": { "region": region } }),
    )
    .await;
    let run = eventually("the run", || async {
        Some(saw(lab.get(ada, "runs/r-1").await)).filter(|run| run["state"] == "done")
    })
    .await;
    assert_eq!(run["result"]["nuclei"], 0, "the corner is bare glass");

    assert!(
        String::from_utf8(lab.command(&["materials", "mv", &id, "--by-name"]).stderr)
            .unwrap()
            .contains("no case matches")
    );
    lab.command_json(&["materials", "rename", &id, "S26-1202 B1 HE.svs"]);
    assert_eq!(lab.command_json(&["materials", "mv", &id, "--by-name"])["case"], "case-1");
    assert_eq!(lab.find(bob, "materials?kind=slide").await, "S26-1202 B1 HE.svs");
    assert_eq!(lab.get(bob, "search/materials?kind=output&case=case-1").await["total"], 5);
    assert_eq!(lab.get(bob, "runs").await["items"][0]["id"], "r-1");
    let foreign = lab.upload(eve, "eve.txt", None, b"text").await;
    assert_eq!(lab.status(eve, "PUT", &format!("materials/{foreign}/case"), json!({ "case": "case-1" })).await, 404);
    assert_eq!(lab.status(bob, "PUT", &format!("{path}/case"), json!({ "case": "case-2" })).await, 403);
    assert_eq!(lab.status(bob, "POST", &format!("{path}/trash"), Value::Null).await, 403);

    lab.command_json(&["materials", "trash", &id]);
    assert_eq!(lab.status(bob, "GET", &format!("{path}/file"), Value::Null).await, 404);
    assert_eq!(lab.find(ada, "materials?kind=slide").await + &lab.find(bob, "materials?trashed=true").await, "");
    assert!(!lab.get(ada, "cases/case-1/materials").await.to_string().contains(&id));
    assert_eq!(lab.command_json(&["find", "--trashed", "--kind", "slide"])["items"][0]["material"]["id"], id);
    lab.command_json(&["materials", "untrash", &id]);
    assert_eq!(cluster.get(&format!("{}/v1/{path}/file?token={bob}", cluster.coordinators[0].url)).await, *slide);
}

#[tokio::test(flavor = "multi_thread")]
async fn annotations_follow_the_case_and_survive_an_import_and_export_unchanged() {
    let lab = Department::start().await;
    let Department { cluster, ada, bob, eve, slide } = &lab;
    let id = lab.upload(ada, "scan.svs", Some("case-1"), slide).await;
    let path = format!("materials/{id}/annotations");
    let feature = |x: u32| {
        json!({
            "type": "Feature", "id": format!("{x:08x}-0000-4000-8000-000000000000"),
            "geometry": { "type": "Point", "coordinates": [f64::from(x) / 7.0, 5] },
            "properties": { "classification": { "name": "Tumör", "color": [200, 0, 0] } },
        })
    };
    let change = |feature: Value| json!({ "changes": [{ "id": feature["id"], "feature": feature }] });
    let guest = call_api(cluster, ada, &format!("POST /v1/materials/{id}/tokens"), json!({})).await;
    let guest = guest["token"].as_str().unwrap();
    for (user, expected) in [(bob.as_str(), [200, 200, 200]), (guest, [403, 200, 403]), (eve, [403, 403, 403])] {
        let write = lab.status(user, "POST", &path, change(feature(0))).await;
        let read = lab.status(user, "GET", &path, Value::Null).await;
        assert_eq!(
            [write, read, lab.status(user, "GET", &format!("{path}?history=true"), Value::Null).await],
            expected
        );
    }
    assert_eq!(lab.get(ada, &path).await["items"][0]["author"], "bob");
    let flat = json!({ "type": "Feature", "id": "a", "geometry": { "type": "Polygon", "coordinates": [[1, 2]] } });
    assert_eq!(lab.status(bob, "POST", &path, change(flat)).await, 400);

    // More than one request and one page, in a file with a byte-order mark.
    let mut features: Vec<_> = (0..2_100).map(feature).collect();
    features[0]["properties"]["name"] = "edited elsewhere".into();
    let file = cluster.dir.path().join("cells.geojson");
    fs::write(&file, format!("\u{feff}{:#}", json!(features))).unwrap();
    let import = ["slides", "import-annotations", &id, file.to_str().unwrap(), "--replace"];
    assert!(String::from_utf8(lab.command(&import[..4]).stderr).unwrap().contains("1 of 2100 annotations differ"));
    assert_eq!(lab.command_json(&import)["imported"], 2_100);
    assert_eq!(lab.command_json(&["slides", "export-annotations", &id])["features"], json!(features));
}
