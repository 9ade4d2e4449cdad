//! Users from an identity provider get ordinary accounts.

use super::{
    share_links::{share, status},
    *,
};
use crate::cluster::{
    forge::{Forge, Kind},
    mock_identity_provider::Provider,
};
use microtome_proto::token::now_s;
use std::collections::BTreeSet;
use test_servers::saw;

const ISSUER: &str = "https://login.lab.example";

fn signed(changes: &Value) -> String {
    let mut claims = json!({ "iss": ISSUER, "aud": "microtome", "iat": now_s(), "exp": now_s() + 600 });
    claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    Forge::shared().sign(Kind::Es256, &claims)
}

/// The first request creates the account. Teams, cases and files then work on coordinators and nodes.
#[tokio::test(flavor = "multi_thread")]
async fn provider_members_get_an_account_and_uploaders_do_not() {
    let folder = tempfile::tempdir().unwrap();
    let provider = Provider::start(folder.path(), Forge::shared()).await;
    let trusting = |spec: ServerSpec| ServerSpec {
        environment: vec![("SSL_CERT_FILE".to_owned(), provider.authority.to_str().unwrap().to_owned())],
        ..spec
    };
    let specs: Vec<ServerSpec> = loopback(2).into_iter().map(trusting).collect();
    let more = format!(
        "space_claim = \"folder\"\n[[auth.providers]]\nissuer = \"{ISSUER}\"\naudience = \"microtome\"\njwks_url = \"{}\"\n\
         role_claim = \"roles\"\nmember_role = \"member\"\nadministrator_role = \"head\"\n",
        provider.url
    );
    let cluster = start_with_auth_at(&specs[..1], &specs[1..], &more).await;
    let ada = signed(&json!({ "sub": "7", "preferred_username": "ada", "name": "Ada L.", "roles": ["member"] }));
    let me = call_api(&cluster, &ada, "GET /v1/me", Value::Null).await;
    assert_eq!((&me["user"]["name"], &me["user"]["issuer"]), (&json!("ada"), &json!(ISSUER)));
    assert!(me["user"]["last_login_at"].is_string(), "{me}");
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let case = call_api(&cluster, &ada, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let params = json!({ "name": "a.bin", "size": 3, "population": 1, "case": case["id"] });
    let in_case = put(&cluster, &ada, params, b"abc").await;
    let own = put(&cluster, &ada, json!({ "name": "b.bin", "size": 3, "population": 1 }), b"abd").await;

    // A second member, whose token also names a space, is found by name and added to the team.
    let claims = json!({ "sub": "8", "preferred_username": "bob", "roles": ["member"], "goup-path": "lab" });
    let bob = signed(&claims);
    let file = |server: &Server, id: &MaterialId| format!("{}/v1/materials/{id}/file", server.url);
    for server in [&cluster.coordinators[0], &cluster.nodes[0]] {
        assert_eq!(get(&cluster, &file(server, &own), &ada).await.0, 200, "{}", server.name);
        assert_eq!(get(&cluster, &file(server, &in_case), &bob).await, rejection(403, "forbidden"), "{}", server.name);
    }
    let found = call_api(&cluster, &ada, "GET /v1/people?q=bob", Value::Null).await;
    let member =
        format!("PUT /v1/teams/{}/members/{}", team["id"].as_str().unwrap(), found["items"][0]["id"].as_str().unwrap());
    call_api(&cluster, &ada, &member, json!({ "role": "member" })).await;
    for server in [&cluster.coordinators[0], &cluster.nodes[0]] {
        eventually("a member of the team reads", || async {
            (saw(get(&cluster, &file(server, &in_case), &bob).await.0) == 200).then_some(())
        })
        .await;
    }
    // An upload goes to the token's space.
    let private = json!({ "name": "c.bin", "size": 3, "population": 1 });
    let private = put(&cluster, &bob, private, b"abe").await;
    let material = call_api(&cluster, &bob, &format!("GET /v1/materials/{private}"), Value::Null).await;
    assert_eq!(material["space"], "lab");

    // Upload-only tokens get no account, whichever claim names the space.
    for claim in ["goup_path", "goup-path", "folder"] {
        let partner = signed(&json!({ "sub": "9", claim: "partners" }));
        let url = format!("{}/v1/me", cluster.coordinators[0].url);
        assert_eq!(get(&cluster, &url, &partner).await, rejection(403, "forbidden"), "{claim}");
        let sent = json!({ "name": "d.bin", "size": 3, "population": 1 });
        let sent = put(&cluster, &partner, sent, b"abf").await;
        let material = call_api(&cluster, &token(SECRET), &format!("GET /v1/materials/{sent}"), Value::Null).await;
        assert_eq!(material["space"], "partners", "{claim}");
    }
    let users = call_api(&cluster, &token(SECRET), "GET /v1/users", Value::Null).await;
    let names = users["items"].as_array().unwrap().iter().map(|user| user["name"].as_str().unwrap());
    assert_eq!(names.collect::<BTreeSet<_>>(), BTreeSet::from(["ada", "admin", "bob"]));

    // A provider administrator also gets an account and can disable users.
    let admin = signed(&json!({ "sub": "1", "preferred_username": "root", "roles": ["head"] }));
    call_api(&cluster, &admin, "POST /v1/teams", json!({ "name": "heads" })).await;
    let bob_id = found["items"][0]["id"].as_str().unwrap();
    call_api(&cluster, &admin, &format!("PATCH /v1/users/{bob_id}"), json!({ "disabled": true })).await;
    let url = format!("{}/v1/me", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &url, &bob).await, rejection(403, "forbidden"));

    // A link loses a role that the provider takes away, even if an older token is still in use.
    let (_, link) = share(&cluster, &["partners", "--token", &admin]);
    assert_eq!(status(&link).await, 200);
    for token in [signed(&json!({ "sub": "1", "roles": ["member"], "iat": now_s() + 1 })), admin] {
        call_api(&cluster, &token, "GET /v1/me", Value::Null).await;
        assert_eq!(status(&link).await, 403);
    }
}
