//! API tests for users, teams, cases and tokens.

use crate::common::{Cluster, FakeNode, Server, alone, code, eventually, http, read, send, small};
use microtome_coordinator::Config;
use microtome_proto::{
    account::{Case, CreatedAccessToken, LoggedIn, Me, Team, User},
    material::Material,
    page::Page,
    tls,
    token::{Claims, Role, Secret, Settings, Signer, now_s},
};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::PermissionsExt as _, time::Duration};
use test_servers::{Seen as _, saw};

const SECRET: &str = "a secret for tests of accounts";
const PASSWORD: &str = "correct horse battery";

/// Starts a coordinator with authentication and waits for its first user.
async fn start_with_auth() -> (Server, tempfile::TempDir) {
    let root = tempfile::tempdir().unwrap();
    let config = with_auth(alone(root.path().join("one")));
    let server = Server::start(config).await.unwrap();
    server.ready().await;
    first_user(&server).await;
    (server, root)
}

/// Waits for the first user. Earlier logins would count as failures.
async fn first_user(server: &Server) {
    let administrator = sign_token("operator", Role::Administrator, None);
    eventually("the first user", || async {
        let users: Page<User> = call(server, &administrator, "GET /v1/users", Value::Null).await.json().await.seen()?;
        (!users.items.is_empty()).then_some(())
    })
    .await;
}

fn with_auth(config: Config) -> Config {
    // The fake node does not support TLS.
    let tls = tls::Settings { between_servers: Some(tls::BetweenServers::Off), ..tls::Settings::default() };
    Config { auth: Settings::of_secret(SECRET), tls, first_password: Some(Secret::new(PASSWORD)), ..config }
}

fn sign_token(name: &str, role: Role, space: Option<&str>) -> String {
    let mut claims = Claims::new(name, role, now_s(), 600);
    claims.space = space.map(str::to_owned);
    Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap()
}

fn request(server: &Server, method: &str, path: &str, token: &str) -> RequestBuilder {
    let method = method.parse::<Method>().unwrap();
    http().request(method, format!("{}{path}", server.url)).bearer_auth(token)
}

async fn call(server: &Server, token: &str, line: &str, body: Value) -> Response {
    let (method, path) = line.split_once(' ').unwrap();
    let request = request(server, method, path, token);
    send(if body.is_null() { request } else { request.json(&body) }).await
}

async fn call_error(server: &Server, token: &str, line: &str, body: Value) -> (u16, String) {
    let response = call(server, token, line, body).await;
    (response.status().as_u16(), code(response).await)
}

async fn post_open(server: &Server, path: &str, body: Value) -> Response {
    send(http().post(format!("{}{path}", server.url)).json(&body)).await
}

async fn login(server: &Server, name: &str, password: &str) -> Result<LoggedIn, (u16, String)> {
    let response = post_open(server, "/v1/login", json!({ "name": name, "password": password })).await;
    match response.status() {
        StatusCode::OK => Ok(response.json().await.unwrap()),
        status => Err((status.as_u16(), code(response).await)),
    }
}

async fn refresh(server: &Server, token: &str) -> Result<LoggedIn, (u16, String)> {
    let response = post_open(server, "/v1/login/refresh", json!({ "refresh_token": token })).await;
    match response.status() {
        StatusCode::OK => Ok(response.json().await.unwrap()),
        status => Err((status.as_u16(), code(response).await)),
    }
}

/// Creates a user and logs in. Returns the id and the access token.
async fn new_user(server: &Server, name: &str) -> (String, String) {
    let administrator = sign_token("operator", Role::Administrator, None);
    let created_item =
        call(server, &administrator, "POST /v1/users", json!({ "name": name, "password": PASSWORD })).await;
    let user: User = read(created_item, StatusCode::CREATED).await;
    (user.id.to_string(), login(server, name, PASSWORD).await.unwrap().access_token.0)
}

fn problem(status: u16, code: &str) -> (u16, String) {
    (status, code.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_gives_tokens_that_are_refreshed_and_end_with_it() {
    let (mut server, _root) = start_with_auth().await;
    let first = login(&server, "ADMIN", PASSWORD).await.unwrap();
    assert_eq!((first.token_type.as_str(), first.user.administrator), ("Bearer", true));
    let me: Me = read(call(&server, &first.access_token.0, "GET /v1/me", Value::Null).await, StatusCode::OK).await;
    assert_eq!((me.role.as_str(), me.administrator, me.user.unwrap().name.as_str()), ("user", true, "admin"));
    // Access and refresh tokens are not interchangeable.
    assert_eq!(
        call_error(&server, &first.refresh_token.0, "GET /v1/me", Value::Null).await,
        problem(401, "unauthorized")
    );
    assert_eq!(refresh(&server, &first.access_token.0).await.unwrap_err(), problem(401, "unauthorized"));
    // A refresh token works once, plus one retry in case the response was lost.
    let second = refresh(&server, &first.refresh_token.0).await.unwrap();
    let third = refresh(&server, &first.refresh_token.0).await.unwrap();
    assert_eq!(refresh(&server, &second.refresh_token.0).await.unwrap_err(), problem(403, "token_revoked"), "stolen");
    assert_eq!(refresh(&server, &first.refresh_token.0).await.unwrap_err(), problem(401, "unauthorized"));
    for ended in [&first, &second, &third] {
        let token = &ended.access_token.0;
        assert_eq!(call_error(&server, token, "GET /v1/me", Value::Null).await, problem(403, "token_revoked"));
    }
    // Logging out ends both.
    let again = login(&server, "admin", PASSWORD).await.unwrap();
    assert_eq!(call(&server, &again.access_token.0, "POST /v1/logout", Value::Null).await.status(), 204);
    assert_eq!(
        call_error(&server, &again.access_token.0, "GET /v1/me", Value::Null).await,
        problem(403, "token_revoked")
    );
    assert_eq!(refresh(&server, &again.refresh_token.0).await.unwrap_err(), problem(401, "unauthorized"));
    // Tokens without a session can call `/v1/me` but cannot log out.
    let administrator = sign_token("operator", Role::Administrator, None);
    let me: Me = read(call(&server, &administrator, "GET /v1/me", Value::Null).await, StatusCode::OK).await;
    assert_eq!((me.role.as_str(), me.name.as_str(), me.administrator), ("administrator", "operator", true));
    let member = sign_token("ada", Role::Member, Some("lab"));
    let me: Me = read(call(&server, &member, "GET /v1/me", Value::Null).await, StatusCode::OK).await;
    assert_eq!((me.role.as_str(), me.space.as_deref(), me.administrator), ("member", Some("lab"), false));
    assert_eq!(call_error(&server, &administrator, "POST /v1/logout", Value::Null).await, problem(409, "conflict"));
    server.stop().await;
}

/// Neither the response nor the hashing work reveals whether a name exists.
#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_user_gets_the_same_response_as_a_wrong_password() {
    let (mut server, _root) = start_with_auth().await;
    let (eve, token) = new_user(&server, "eve").await;
    let administrator = sign_token("operator", Role::Administrator, None);
    call(&server, &administrator, &format!("PATCH /v1/users/{eve}"), json!({ "disabled": true })).await;
    assert_eq!(call_error(&server, &token, "GET /v1/me", Value::Null).await, problem(403, "token_revoked"));
    let created_item =
        call(&server, &administrator, "POST /v1/users", json!({ "name": "robot", "service": true })).await;
    assert_eq!(created_item.status(), 201);
    let mut bodies = Vec::new();
    for (name, password) in
        [("admin", "another password"), ("nobody", PASSWORD), ("eve", PASSWORD), ("robot", PASSWORD)]
    {
        let before = server.metric("passwords_hashed").await.unwrap();
        let response = post_open(&server, "/v1/login", json!({ "name": name, "password": password })).await;
        assert_eq!(response.status(), 401, "{name}");
        bodies.push(response.text().await.unwrap());
        let after = server.metric("passwords_hashed").await.unwrap();
        assert_eq!(after - before, 1, "{name}");
    }
    assert!(bodies.iter().all(|text| *text == bodies[0]) && bodies[0].contains("wrong_login"), "{bodies:?}");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_logins_are_rate_limited() {
    let (mut server, _root) = start_with_auth().await;
    new_user(&server, "ada").await;
    for nth in 0..10 {
        let name = if nth % 2 == 0 { "ada" } else { "ADA" };
        assert_eq!(login(&server, name, "another password").await.unwrap_err(), problem(401, "wrong_login"));
    }
    // The limit also applies to the correct password and to a forged forwarding header.
    let response = http().post(format!("{}/v1/login", server.url)).header("microtome-forwarded", "1");
    let response =
        response.header("microtome-peer", "10.0.0.1:1").json(&json!({ "name": "ada", "password": PASSWORD }));
    let response = response.send().await.unwrap();
    assert_eq!(response.status(), 429);
    let wait_s: u64 = response.headers()["retry-after"].to_str().unwrap().parse().unwrap();
    assert!((600..=900).contains(&wait_s), "{wait_s}");
    assert!(login(&server, "admin", PASSWORD).await.is_ok(), "others log in");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_administrators_manage_other_users() {
    let (mut server, _root) = start_with_auth().await;
    let administrator = sign_token("operator", Role::Administrator, None);
    let (ada, token) = new_user(&server, "ada").await;
    let other = login(&server, "ada", PASSWORD).await.unwrap();
    for line in
        ["GET /v1/users", "POST /v1/users", "GET /v1/audit", &format!("DELETE /v1/users/{ada}"), "GET /v1/users/u-1"]
    {
        assert_eq!(call_error(&server, &token, line, Value::Null).await, problem(403, "forbidden"), "{line}");
    }
    let own: User =
        read(call(&server, &token, &format!("GET /v1/users/{ada}"), Value::Null).await, StatusCode::OK).await;
    assert_eq!(own.name, "ada");
    // Changing the password ends all other sessions.
    let change = |old: &str, new: &str| json!({ "old": old, "new": new });
    let path = "PUT /v1/me/password";
    assert_eq!(
        call_error(&server, &token, path, change("not this one", "a new password")).await,
        problem(401, "wrong_login")
    );
    assert_eq!(call_error(&server, &token, path, change(PASSWORD, "short")).await, problem(400, "bad_request"));
    assert_eq!(call(&server, &token, path, change(PASSWORD, "a new password")).await.status(), 204);
    assert_eq!(
        call_error(&server, &other.access_token.0, "GET /v1/me", Value::Null).await,
        problem(403, "token_revoked")
    );
    assert_eq!(call(&server, &token, "GET /v1/me", Value::Null).await.status(), 200);
    assert_eq!(login(&server, "ada", PASSWORD).await.unwrap_err(), problem(401, "wrong_login"));
    let sessions: Page<Value> =
        read(call(&server, &token, &format!("GET /v1/users/{ada}/sessions"), Value::Null).await, StatusCode::OK).await;
    assert_eq!(sessions.items.len(), 1);
    let session = sessions.items[0]["id"].as_str().unwrap();
    let end = format!("DELETE /v1/users/{ada}/sessions/{session}");
    assert_eq!(call(&server, &administrator, &end, Value::Null).await.status(), 204);
    assert_eq!(call_error(&server, &token, "GET /v1/me", Value::Null).await, problem(403, "token_revoked"));
    // Tokens of a service account expire or are revoked individually.
    let created_item =
        call(&server, &administrator, "POST /v1/users", json!({ "name": "robot", "service": true })).await;
    let robot: User = read(created_item, StatusCode::CREATED).await;
    let make = format!("POST /v1/users/{}/tokens", robot.id);
    let created_item = call(&server, &administrator, &make, json!({ "label": "nightly", "expires_in_s": 3600 })).await;
    let created_item: CreatedAccessToken = read(created_item, StatusCode::CREATED).await;
    let me: Me =
        read(call(&server, &created_item.access_token.0, "GET /v1/me", Value::Null).await, StatusCode::OK).await;
    assert!(me.user.unwrap().service);
    let person = format!("POST /v1/users/{ada}/tokens");
    let rejected = call_error(&server, &administrator, &person, json!({ "label": "x", "expires_in_s": 60 })).await;
    assert_eq!(rejected, problem(409, "conflict"));
    let end = format!("DELETE /v1/users/{}/sessions/{}", robot.id, created_item.session.id);
    assert_eq!(call(&server, &administrator, &end, Value::Null).await.status(), 204);
    assert_eq!(
        call_error(&server, &created_item.access_token.0, "GET /v1/me", Value::Null).await,
        problem(403, "token_revoked")
    );
    // The last active administrator cannot be removed.
    for (line, body) in [
        ("DELETE /v1/users/u-1", Value::Null),
        ("PATCH /v1/users/u-1", json!({ "disabled": true })),
        ("PATCH /v1/users/u-1", json!({ "administrator": false })),
    ] {
        assert_eq!(call_error(&server, &administrator, line, body).await, problem(409, "conflict"), "{line}");
    }
    // The audit log has all actions and no secrets.
    let audit_log = call(&server, &administrator, "GET /v1/audit?limit=1000", Value::Null).await.text().await.unwrap();
    for action in ["create_user", "login", "change_password", "end_session", "create_token"] {
        assert!(audit_log.contains(&format!("\"{action}\"")), "{action}: {audit_log}");
    }
    assert!(
        !audit_log.contains(PASSWORD)
            && !audit_log.contains("argon2")
            && !audit_log.contains(&created_item.access_token.0)
    );
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn teams_and_cases_role_by_role() {
    let (mut server, _root) = start_with_auth().await;
    let (ada, team_admin) = new_user(&server, "ada").await;
    let (_, member) = new_user(&server, "bob").await;
    let (_, outsider) = new_user(&server, "eve").await;
    let administrator = sign_token("operator", Role::Administrator, None);

    let created_item = call(&server, &team_admin, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let team: Team = read(created_item, StatusCode::CREATED).await;
    assert_eq!(
        (team.members.len(), team.members[0].user.as_str(), team.members[0].role.as_str()),
        (1, ada.as_str(), "administrator")
    );
    let (path, members) = (format!("/v1/teams/{}", team.id), format!("/v1/teams/{}/members", team.id));
    // By name, since only cluster administrators can list users.
    let put = call(&server, &team_admin, &format!("PUT {members}/Bob"), json!({ "role": "member" })).await;
    let team: Team = read(put, StatusCode::OK).await;
    assert_eq!(team.members.len(), 2);
    for (token, line, body, expected) in [
        (&member, format!("PATCH {path}"), json!({ "name": "x" }), problem(403, "forbidden")),
        (&member, format!("DELETE {path}"), Value::Null, problem(403, "forbidden")),
        (&member, format!("PUT {members}/eve"), json!({ "role": "member" }), problem(403, "forbidden")),
        (&member, format!("DELETE {members}/ada"), Value::Null, problem(403, "forbidden")),
        (&outsider, format!("GET {path}"), Value::Null, problem(404, "not_found")),
        (&outsider, format!("PUT {members}/eve"), json!({ "role": "administrator" }), problem(404, "not_found")),
        (&team_admin, format!("DELETE {members}/ada"), Value::Null, problem(409, "conflict")),
        (&team_admin, format!("PUT {members}/ada"), json!({ "role": "member" }), problem(409, "conflict")),
        (&administrator, format!("DELETE /v1/users/{ada}"), Value::Null, problem(409, "conflict")),
        (&administrator, "POST /v1/teams".to_owned(), json!({ "name": "x" }), problem(400, "bad_request")),
        (
            &outsider,
            "POST /v1/teams".to_owned(),
            json!({ "name": "x", "administrator": "ada" }),
            problem(403, "forbidden"),
        ),
    ] {
        assert_eq!(call_error(&server, token, &line, body).await, expected, "{line}");
    }

    // Members create and read cases and edit their own. Team administrators edit and delete all.
    let (_, other) = new_user(&server, "carl").await;
    call(&server, &team_admin, &format!("PUT {members}/carl"), json!({ "role": "member" })).await;
    let created_item =
        call(&server, &member, "POST /v1/cases", json!({ "team": team.id, "name": "B-17", "expires_in_s": 3600 }))
            .await;
    let case: Case = read(created_item, StatusCode::CREATED).await;
    assert_eq!(case.expires_in_s, Some(3600));
    let rejected = call_error(&server, &outsider, "POST /v1/cases", json!({ "team": team.id, "name": "x" })).await;
    assert_eq!(rejected, problem(404, "not_found"));
    let path = format!("/v1/cases/{}", case.id);
    for token in [&team_admin, &member, &administrator] {
        let fetched: Case = read(call(&server, token, &format!("GET {path}"), Value::Null).await, StatusCode::OK).await;
        assert_eq!(fetched, case);
        let list = format!("GET /v1/cases?team={}", team.id);
        let listed: Page<Case> = read(call(&server, token, &list, Value::Null).await, StatusCode::OK).await;
        assert_eq!(listed.items, std::slice::from_ref(&case));
    }
    assert_eq!(call_error(&server, &outsider, &format!("GET {path}"), Value::Null).await, problem(404, "not_found"));
    assert_eq!(
        call_error(&server, &outsider, &format!("GET {path}/materials"), Value::Null).await,
        problem(404, "not_found")
    );
    let all: Page<Case> = read(call(&server, &outsider, "GET /v1/cases", Value::Null).await, StatusCode::OK).await;
    assert!(all.items.is_empty());
    assert_eq!(call_error(&server, &member, &format!("DELETE {path}"), Value::Null).await, problem(403, "forbidden"));
    assert_eq!(
        call_error(&server, &other, &format!("PATCH {path}"), json!({ "name": "x" })).await,
        problem(403, "forbidden")
    );
    let patched =
        call(&server, &team_admin, &format!("PATCH {path}"), json!({ "description": "liver", "expires_in_s": null }))
            .await;
    let case: Case = read(patched, StatusCode::OK).await;
    assert_eq!((case.description.as_str(), case.expires_in_s), ("liver", None));

    // A member who leaves loses access.
    assert_eq!(call(&server, &member, &format!("DELETE {members}/bob"), Value::Null).await.status(), 204);
    assert_eq!(call_error(&server, &member, &format!("GET {path}"), Value::Null).await, problem(404, "not_found"));
    assert_eq!(
        call_error(&server, &team_admin, &format!("DELETE /v1/teams/{}", team.id), Value::Null).await,
        problem(409, "conflict")
    );
    assert_eq!(call(&server, &team_admin, &format!("DELETE {path}?for_good=true"), Value::Null).await.status(), 202);
    assert_eq!(call_error(&server, &team_admin, &format!("GET {path}"), Value::Null).await, problem(404, "not_found"));
    assert_eq!(call(&server, &team_admin, &format!("DELETE /v1/teams/{}", team.id), Value::Null).await.status(), 204);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn materials_and_runs_of_a_case_belong_to_its_team() {
    let (mut server, _root) = start_with_auth().await;
    let (_, team_admin) = new_user(&server, "ada").await;
    let (_, member) = new_user(&server, "bob").await;
    let (_, outsider) = new_user(&server, "eve").await;
    let node = FakeNode::join(&server, "node").await;
    let team: Team =
        read(call(&server, &team_admin, "POST /v1/teams", json!({ "name": "t" })).await, StatusCode::CREATED).await;
    call(&server, &team_admin, &format!("PUT /v1/teams/{}/members/bob", team.id), json!({ "role": "member" })).await;
    let created_item = call(&server, &team_admin, "POST /v1/cases", json!({ "team": team.id, "name": "c" })).await;
    let case: Case = read(created_item, StatusCode::CREATED).await;
    let value = json!({ "name": "a.svs", "size": 1000, "population": 1, "case": case.id });
    assert_eq!(call_error(&server, &outsider, "POST /v1/materials", value.clone()).await, problem(404, "not_found"));
    let created_item = call(&server, &member, "POST /v1/materials", value.clone()).await;
    let material: Material = read(created_item, StatusCode::CREATED).await;
    node.verified(&server, &material.id, material.replicas[0].generation, 1000).await;
    let path = format!("/v1/materials/{}", material.id);
    let list = format!("GET /v1/cases/{}/materials", case.id);
    let listed: Page<Material> = read(call(&server, &member, &list, Value::Null).await, StatusCode::OK).await;
    assert_eq!(listed.items[0].id, material.id);
    // The uploader can delete the material. Other members can only read it.
    let (_, other) = new_user(&server, "carl").await;
    call(&server, &team_admin, &format!("PUT /v1/teams/{}/members/carl", team.id), json!({ "role": "member" })).await;
    for (token, line, value) in [
        (&other, format!("DELETE {path}"), problem(403, "forbidden")),
        (&outsider, format!("GET {path}"), problem(403, "forbidden")),
        (&outsider, format!("POST {path}/tokens"), problem(403, "forbidden")),
    ] {
        assert_eq!(call_error(&server, token, &line, Value::Null).await, value, "{line}");
    }
    assert_eq!(call(&server, &member, &format!("POST {path}/tokens"), Value::Null).await.status(), 201);
    let run = json!({ "pipeline": "tissue", "inputs": [material.id], "parameters": {} });
    assert_eq!(call_error(&server, &outsider, "POST /v1/runs", run.clone()).await, problem(403, "forbidden"));
    let run: Value = read(call(&server, &member, "POST /v1/runs", run).await, StatusCode::CREATED).await;
    let run = format!("/v1/runs/{}", run["id"].as_str().unwrap());
    assert_eq!(call_error(&server, &outsider, &format!("GET {run}"), Value::Null).await, problem(404, "not_found"));
    assert_eq!(
        call_error(&server, &outsider, &format!("POST {run}/cancel"), Value::Null).await,
        problem(404, "not_found")
    );
    let runs: Page<Value> = read(call(&server, &outsider, "GET /v1/runs", Value::Null).await, StatusCode::OK).await;
    assert!(runs.items.is_empty());
    assert_eq!(call(&server, &member, &format!("POST {run}/cancel"), Value::Null).await.status(), 200);
    // Deleting the case deletes its materials.
    let line = format!("DELETE /v1/cases/{}?for_good=true", case.id);
    assert_eq!(call(&server, &team_admin, &line, Value::Null).await.status(), 202);
    assert_eq!(call_error(&server, &member, "POST /v1/materials", value).await, problem(404, "not_found"));
    let administrator = sign_token("operator", Role::Administrator, None);
    eventually("the material is deleted", || async {
        let fetched: Material =
            saw(read(call(&server, &administrator, &format!("GET {path}"), Value::Null).await, StatusCode::OK).await);
        (serde_json::to_value(fetched.state).unwrap() == "deleting").then_some(())
    })
    .await;
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_token_is_rejected_by_every_coordinator() {
    let mut cluster = Cluster::start(3, small(), |config| *config = with_auth(config.clone())).await;
    let server = &cluster.servers[0];
    let administrator = sign_token("operator", Role::Administrator, None);
    let (stolen, others) = (sign_token("ada", Role::Member, Some("lab")), sign_token("bob", Role::Member, Some("lab")));
    let revoke = |token: &str| json!({ "token": token });
    assert_eq!(call_error(server, &others, "POST /v1/tokens/revoke", revoke(&stolen)).await, problem(403, "forbidden"));
    assert_eq!(
        call_error(server, &others, "POST /v1/tokens/revoke", revoke("no token")).await,
        problem(400, "bad_request")
    );
    assert_eq!(call(server, &stolen, "GET /v1/me", Value::Null).await.status(), 200);
    // A token's owner or an administrator can revoke it.
    assert_eq!(call(server, &stolen, "POST /v1/tokens/revoke", revoke(&stolen)).await.status(), 204);
    assert_eq!(call(server, &administrator, "POST /v1/tokens/revoke", revoke(&others)).await.status(), 204);
    assert_eq!(call(server, &administrator, "POST /v1/tokens/revoke", revoke(&others)).await.status(), 204);
    for server in &cluster.servers {
        for token in [&stolen, &others] {
            assert_eq!(call_error(server, token, "GET /v1/me", Value::Null).await, problem(403, "token_revoked"));
        }
        assert_eq!(call(server, &administrator, "GET /v1/me", Value::Null).await.status(), 200);
    }
    cluster.stop().await;
}

/// Only the leader that created the first user has the password file.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_user_is_created_once_with_one_password_file() {
    let change = |config: &mut Config| config.auth = Settings::of_secret(SECRET);
    let mut cluster = Cluster::start(3, small(), change).await;
    let kept = || {
        cluster.servers.iter().map(|server| server.config.data_dir.join("first-password")).filter(|path| path.exists())
    };
    first_user(&cluster.servers[0]).await;
    let path = eventually("one password is left", || async {
        let mut kept = kept();
        kept.next().filter(|_| kept.next().is_none())
    })
    .await;
    let password = fs::read_to_string(&path).unwrap();
    assert!(login(&cluster.servers[0], "admin", password.trim()).await.is_ok());
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(kept().count(), 1);
    // After a restart the user is unchanged, and a stale password file is removed.
    cluster.stop().await;
    let misleading = cluster.servers.iter().map(|server| server.config.data_dir.join("first-password"));
    let misleading = misleading.filter(|other| *other != path).collect::<Vec<_>>();
    fs::write(&misleading[0], "a password of nobody's").unwrap();
    for server in &mut cluster.servers {
        server.restart().await.unwrap();
    }
    for server in &cluster.servers {
        server.ready().await;
    }
    eventually("it is gone", || async { (!misleading[0].exists()).then_some(()) }).await;
    let password = fs::read_to_string(&path).unwrap();
    assert_eq!(login(&cluster.servers[2], "admin", password.trim()).await.unwrap().user.id.as_str(), "u-1");
    cluster.stop().await;
}

/// The leader crashed after saving the password but before proposing the user.
#[tokio::test(flavor = "multi_thread")]
async fn a_saved_first_password_is_reused_after_a_crash() {
    let root = tempfile::tempdir().unwrap();
    let config = Config { auth: Settings::of_secret(SECRET), ..alone(root.path().join("one")) };
    fs::create_dir_all(&config.data_dir).unwrap();
    fs::write(config.data_dir.join("first-password"), "written before the end\n").unwrap();
    let mut server = Server::start(config).await.unwrap();
    server.ready().await;
    first_user(&server).await;
    assert!(login(&server, "admin", "written before the end").await.is_ok());
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn login_is_unavailable_without_authentication() {
    let mut server = Server::alone().await;
    let response = post_open(&server, "/v1/login", json!({ "name": "admin", "password": PASSWORD })).await;
    assert_eq!(response.status(), 409);
    let text = response.text().await.unwrap();
    assert!(text.contains("cluster.toml"), "{text}");
    assert_eq!(post_open(&server, "/v1/login/refresh", json!({ "refresh_token": "x" })).await.status(), 409);
    // Teams and cases still work, for any caller.
    let administrator = "none";
    let created_item =
        call(&server, administrator, "POST /v1/users", json!({ "name": "ada", "password": PASSWORD })).await;
    assert_eq!(created_item.status(), 201);
    let created_item =
        call(&server, administrator, "POST /v1/teams", json!({ "name": "t", "administrator": "ada" })).await;
    assert_eq!(created_item.status(), 201);
    tokio::time::timeout(Duration::from_secs(60), server.stop()).await.unwrap();
}
