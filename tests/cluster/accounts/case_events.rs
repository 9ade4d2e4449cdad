//! Events about cases.

use super::*;

/// Reads a stream until it has an event about `case`, and returns all that it has read.
async fn read_until_event(stream: &mut Response, case: &Value) -> String {
    let mut text = String::new();
    while !text.contains(&format!("event: case\ndata: {}", case["id"])) {
        text += &String::from_utf8_lossy(&stream.chunk().await.unwrap().unwrap());
    }
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_team_is_notified_that_a_case_has_changed() {
    let cluster = start_with_auth(1, 0).await;
    let (ada, eve) = (new_user(&cluster, "ada").await, new_user(&cluster, "eve").await);
    let events = cluster.http.get(format!("{}/v1/events", cluster.coordinators[0].url));
    let mut stream = cluster.send(&events.bearer_auth(&ada)).await;
    let mut cases = Vec::new();
    for (user, name) in [(&eve, "other"), (&ada, "own")] {
        let team = call_api(&cluster, user, "POST /v1/teams", json!({ "name": name })).await;
        cases.push(call_api(&cluster, user, "POST /v1/cases", json!({ "team": team["id"], "name": name })).await);
    }
    assert_eq!(read_until_event(&mut stream, &cases[1]).await.matches("event: case").count(), 1);
    call_api(
        &cluster,
        &ada,
        &format!("PATCH /v1/cases/{}", cases[1]["id"].as_str().unwrap()),
        json!({ "name": "B-17" }),
    )
    .await;
    read_until_event(&mut stream, &cases[1]).await;
}
