//! HSDemo: users register, create teams and cases, and upload, view and analyse slides.

use super::cluster;
use crate::support::{
    harness::{Cluster, eventually},
    slides,
};
use serde_json::{Value, json};
use test_servers::saw;

const PASSWORD: &str = "correct horse battery";

async fn call_api(cluster: &Cluster, token: &str, line: &str, body: Value) -> (u16, Value) {
    let (method, path) = line.split_once(' ').unwrap();
    let request = cluster.http.request(method.parse().unwrap(), format!("{}{path}", cluster.coordinators[0].url));
    let request = if token.is_empty() { request } else { request.bearer_auth(token) };
    let response = cluster.send(&request.json(&body)).await;
    (response.status().as_u16(), response.json().await.unwrap_or_default())
}

/// Self-registers a user and returns an access token.
async fn register(cluster: &Cluster, name: &str) -> String {
    let account = json!({ "name": name, "password": PASSWORD });
    let (status, body) = call_api(cluster, "", "POST /v1/register", account.clone()).await;
    assert!((200..300).contains(&status), "{body}");
    let (_, login) = call_api(cluster, "", "POST /v1/login", account).await;
    login["access_token"].as_str().unwrap_or_else(|| panic!("{login}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn people_work_on_a_case_from_their_registration_to_a_finished_analysis() {
    let cluster = cluster(2, &[("MICROTOME_ACCOUNTS_REGISTRATION", "open".to_owned())]).await;
    let (ada, bob) = (register(&cluster, "ada").await, register(&cluster, "bob").await);
    let eve = register(&cluster, "eve").await;

    // A team, and a colleague who is found by a part of the name and accepts an invitation.
    let (_, team) = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let (_, people) = call_api(&cluster, &ada, "GET /v1/people?q=bo", Value::Null).await;
    assert_eq!(people["items"][0]["name"], "bob");
    let (_, invited) = call_api(&cluster, &ada, "POST /v1/invitations", json!({ "team": team["id"] })).await;
    let accepts = json!({ "token": invited["token"] });
    assert_eq!(call_api(&cluster, &bob, "POST /v1/invitations/accept", accepts).await.0, 200);

    // A case, whose creator corrects its description.
    let params = json!({ "team": team["id"], "name": "S26-1202", "description": "biopsie" });
    let (_, case) = call_api(&cluster, &bob, "POST /v1/cases", params).await;
    let one = format!("/v1/cases/{}", case["id"].as_str().unwrap());
    let (status, case) = call_api(&cluster, &bob, &format!("PATCH {one}"), json!({ "description": "biopsy" })).await;
    assert_eq!((status, &case["description"]), (200, &json!("biopsy")));

    // Two slides. The uploader deletes the wrong one.
    let (_, bytes) = slides::generate(cluster.dir.path(), 1400, 1000);
    let mut sent = Vec::new();
    for name in ["S26-1202 A1 HE.svs", "wrong.svs"] {
        let params = json!({ "name": name, "size": bytes.len(), "case": case["id"] });
        let (_, slide) = call_api(&cluster, &bob, "POST /v1/materials", params).await;
        let request = cluster.http.patch(slide["upload_url"].as_str().unwrap()).bearer_auth(&bob);
        let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Offset", 0);
        let request = request.header("Content-Type", "application/offset+octet-stream").body(bytes.clone());
        assert_eq!(cluster.send(&request).await.status(), 204);
        sent.push(slide["id"].as_str().unwrap().to_owned());
    }
    assert_eq!(call_api(&cluster, &bob, &format!("DELETE /v1/materials/{}", sent[1]), Value::Null).await.0, 202);
    let slides = eventually("the slide is in the case", || async {
        let (_, slides) = saw(call_api(&cluster, &ada, &format!("GET {one}/materials"), Value::Null).await);
        slides["items"].as_array().filter(|slides| slides.len() == 1 && slides[0]["state"] != "receiving").cloned()
    })
    .await;
    assert_eq!((slides[0]["id"].as_str(), slides[0]["owner"].as_str()), (Some(sent[0].as_str()), Some("bob")));

    // A colleague fetches the descriptor and a tile, like OpenSeadragon. Non-members are rejected.
    let at = |path: &str, token: &str| format!("{}{path}?token={token}", cluster.coordinators[0].url);
    let dzi = cluster.get(&at(&format!("/dzi/{}.dzi", sent[0]), &ada)).await;
    assert!(String::from_utf8(dzi).unwrap().contains("<Size"));
    let tile = cluster.get(&at(&format!("/dzi/{}_files/10/0_0.jpeg", sent[0]), &ada)).await;
    assert!(tile.starts_with(&[0xff, 0xd8]));
    assert_eq!(cluster.get_problem(&at(&format!("/dzi/{}.dzi", sent[0]), &eve)).await.0, 403);

    // The analysis runs where the slide is stored.
    let (_, run) =
        call_api(&cluster, &ada, "POST /v1/runs", json!({ "pipeline": "nuclei", "inputs": [sent[0]] })).await;
    let path = format!("GET /v1/runs/{}", run["id"].as_str().unwrap());
    let run = eventually("the analysis is done", || async {
        let (_, run) = saw(call_api(&cluster, &bob, &path, Value::Null).await);
        matches!(run["state"].as_str(), Some("done" | "error")).then_some(run)
    })
    .await;
    assert_eq!(run["state"], "done", "{run}");
    // Shard results may be transferred between nodes, but not the slide.
    assert!(run["bytes_moved"].as_u64().unwrap() < 10_000, "{run}");
    assert!(run["result"]["nuclei"].is_number(), "{run}");
}
