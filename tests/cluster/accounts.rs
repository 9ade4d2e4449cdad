//! Logins and access control, through the command line and the API.

mod audit_and_holds;
mod audit_history;
mod case_events;
mod grants;
mod identity_provider_users;
mod redaction;
mod registration_and_invitations;
mod s3_clients;
mod search_move_annotate;
mod share_links;
mod space_pipelines;

use crate::support::{
    harness::{Cluster, Server, ServerSpec, TEST_TIMEOUT, eventually, loopback, noise, token},
    slides,
};
use microtome_client::Client;
use microtome_proto::{Code, MaterialId, page::PageQuery};
use reqwest::Response;
use serde_json::{Value, json};
use std::{fs, process::Command};
use test_servers::{Seen as _, saw};

const SECRET: &str = "a secret for tests of accounts";
const PASSWORD: &str = "correct horse battery";

/// Starts a cluster with authentication whose first user has `PASSWORD`.
async fn start_with_auth(coordinators: usize, nodes: usize) -> Cluster {
    let specs = loopback(coordinators + nodes);
    start_with_auth_at(&specs[..coordinators], &specs[coordinators..], "").await
}

/// Like `start_with_auth`, with server specs and extra configuration that continues the `[auth]` section.
async fn start_with_auth_at(coordinators: &[ServerSpec], nodes: &[ServerSpec], more: &str) -> Cluster {
    let folder = tempfile::tempdir().unwrap();
    let password = folder.path().join("password");
    fs::write(&password, PASSWORD).unwrap();
    let auth = format!("secret = \"{SECRET}\"\nfirst_password_file = \"{}\"\n{more}", password.display());
    let cluster = Cluster::start_with(coordinators, nodes, &auth, Some(token(SECRET))).await;
    wait_for_first_user(&cluster).await;
    // The password file is only read at startup.
    drop(folder);
    cluster
}

/// Waits for the first user. Earlier logins would count as failed attempts.
async fn wait_for_first_user(cluster: &Cluster) {
    eventually("the first user", || async {
        let users = cluster.client.users(&PageQuery::default()).await.seen()?;
        (!users.items.is_empty()).then_some(())
    })
    .await;
}

async fn status_and_code(response: Response) -> (u16, String) {
    let status = response.status().as_u16();
    let code = response.json::<Value>().await.ok().and_then(|body| body["code"].as_str().map(str::to_owned));
    (status, code.unwrap_or_default())
}

async fn get(cluster: &Cluster, url: &str, token: &str) -> (u16, String) {
    status_and_code(cluster.send(&cluster.http.get(url).bearer_auth(token)).await).await
}

fn rejection(status: u16, code: &str) -> (u16, String) {
    (status, code.to_owned())
}

async fn call_api(cluster: &Cluster, token: &str, line: &str, body: Value) -> Value {
    let (method, path) = line.split_once(' ').unwrap();
    let request = cluster.http.request(method.parse().unwrap(), format!("{}{path}", cluster.coordinators[0].url));
    let response = cluster.send(&request.bearer_auth(token).json(&body)).await;
    let status = response.status();
    let text = response.text().await.unwrap();
    assert!(status.is_success(), "{line}: {status} {text}");
    serde_json::from_str(&text).unwrap_or_default()
}

/// Creates a user and returns an access token.
async fn new_user(cluster: &Cluster, name: &str) -> String {
    call_api(cluster, &token(SECRET), "POST /v1/users", json!({ "name": name, "password": PASSWORD })).await;
    let login = call_api(cluster, "", "POST /v1/login", json!({ "name": name, "password": PASSWORD })).await;
    login["access_token"].as_str().unwrap().to_owned()
}

/// Uploads with the given token.
async fn put(cluster: &Cluster, bearer: &str, params: Value, bytes: &[u8]) -> MaterialId {
    let material = call_api(cluster, bearer, "POST /v1/materials", params).await;
    let url = material["upload_url"].as_str().unwrap();
    let request = cluster.http.patch(url).bearer_auth(bearer).header("Tus-Resumable", "1.0.0");
    let request = request.header("Upload-Offset", 0).header("Content-Type", "application/offset+octet-stream");
    let response = request.body(bytes.to_vec()).send().await.unwrap();
    assert_eq!(response.status(), 204, "{}", response.text().await.unwrap());
    material["id"].as_str().unwrap().parse().unwrap()
}

/// A removed member loses tile access on every server. Deleting a case deletes all its replicas.
#[tokio::test(flavor = "multi_thread")]
async fn team_members_can_read_its_cases_until_removed() {
    let cluster = start_with_auth(3, 2).await;
    let (team_admin, member, stranger) =
        (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await, new_user(&cluster, "eve").await);
    let team = call_api(&cluster, &team_admin, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let members = format!("/v1/teams/{}/members", team["id"].as_str().unwrap());
    call_api(&cluster, &team_admin, &format!("PUT {members}/bob"), json!({ "role": "member" })).await;
    let case = call_api(&cluster, &member, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    let params = json!({ "name": "drawn.svs", "size": slide.len(), "population": 2, "case": case["id"] });
    let id = put(&cluster, &member, params, &slide).await;
    cluster.wait_until_idle().await;
    let servers: Vec<&Server> = cluster.coordinators.iter().chain(&cluster.nodes).collect();
    // API clients keep their token across redirects.
    let tile = async |server: &Server, bearer: &str| {
        let client = Client::new(vec![server.url.clone()], Some(bearer.to_owned())).with_deadline(TEST_TIMEOUT);
        client.tile(Some(&server.url), &id, 0, 0, 0).await.map(|_| ()).map_err(|error| error.code())
    };
    // Browsers drop it.
    let plain = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
    let browser_tile = async |server: &Server, bearer: &str| {
        let tile = format!("{}/tiles/{id}/0/0_0.jpg", server.url);
        status_and_code(plain.get(tile).bearer_auth(bearer).send().await.unwrap()).await
    };
    let forbidden = Err(Some(Code::Forbidden));
    for server in &servers {
        for bearer in [&team_admin, &member] {
            assert_eq!(tile(server, bearer).await, Ok(()), "{}", server.name);
            assert_eq!(browser_tile(server, bearer).await.0, 200, "{}", server.name);
        }
        assert_eq!(browser_tile(server, &stranger).await, rejection(403, "forbidden"), "{}", server.name);
        assert_eq!(tile(server, &stranger).await, forbidden, "{}", server.name);
    }
    // Nodes verify the viewer's URL tokens locally until they expire, so these are short-lived.
    let short =
        call_api(&cluster, &member, &format!("POST /v1/materials/{id}/tokens"), json!({ "expires_in_s": 30 })).await;
    let short = format!("{}/tiles/{id}/0/0_0.jpg?token={}", cluster.nodes[0].url, short["token"].as_str().unwrap());
    let url_token_tile = async || status_and_code(cluster.get_response(&short).await).await;
    assert_eq!(url_token_tile().await.0, 200);
    call_api(&cluster, &team_admin, &format!("DELETE {members}/bob"), Value::Null).await;
    for server in &servers {
        // Nodes cache access decisions briefly.
        eventually("the next tile is refused", || async {
            (saw(browser_tile(server, &member).await) == rejection(403, "forbidden")).then_some(())
        })
        .await;
        assert_eq!(tile(server, &member).await, forbidden, "{}", server.name);
        assert_eq!(tile(server, &team_admin).await, Ok(()), "{}", server.name);
    }
    let again = format!("{}/v1/materials/{id}/tokens", cluster.coordinators[0].url);
    let again = cluster.send(&cluster.http.post(again).bearer_auth(&member)).await;
    assert_eq!(status_and_code(again).await, rejection(403, "forbidden"));
    eventually("the end of the tile's token", || async {
        let result = saw(url_token_tile().await);
        assert!(result.0 == 200 || ["forbidden", "material_token_expired"].contains(&result.1.as_str()), "{result:?}");
        (result.0 == 403).then_some(())
    })
    .await;
    // Deleting the case for good deletes its materials and all their replicas.
    call_api(
        &cluster,
        &team_admin,
        &format!("DELETE /v1/cases/{}?for_good=true", case["id"].as_str().unwrap()),
        Value::Null,
    )
    .await;
    cluster.wait_until_gone(&id).await;
}

/// The audit log names the user, not the node that acted for them.
#[tokio::test(flavor = "multi_thread")]
async fn audit_log_names_the_user_who_terminates_an_upload_at_a_node() {
    let cluster = start_with_auth(1, 1).await;
    let ada = new_user(&cluster, "ada").await;
    let material = call_api(&cluster, &ada, "POST /v1/materials", json!({ "name": "half.bin", "size": 1000 })).await;
    let end = cluster.http.delete(material["upload_url"].as_str().unwrap()).bearer_auth(&ada);
    assert_eq!(end.header("Tus-Resumable", "1.0.0").send().await.unwrap().status(), 204);
    let me = call_api(&cluster, &ada, "GET /v1/me", Value::Null).await;
    let audit_log = call_api(&cluster, &token(SECRET), "GET /v1/audit", Value::Null).await;
    let event = &audit_log["items"][0];
    assert_eq!((&event["act"], &event["object"]), (&json!("delete_material"), &material["id"]));
    assert_eq!(event["by"], me["user"]["id"]);
}

/// Coordinators reject a revoked token at once, nodes after their next heartbeat.
#[tokio::test(flavor = "multi_thread")]
async fn coordinators_and_nodes_reject_a_revoked_token() {
    let mut cluster = start_with_auth(1, 1).await;
    let administrator = token(SECRET);
    let (_, slide) = slides::generate(cluster.dir.path(), 300, 200);
    let params = json!({ "name": "drawn.svs", "size": slide.len(), "population": 1 });
    let id = put(&cluster, &administrator, params, &slide).await;
    let route = format!("POST /v1/materials/{id}/tokens");
    let create_token = async || {
        call_api(&cluster, &administrator, &route, json!({ "expires_in_s": 900 })).await["token"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let (stolen, other) = (create_token().await, create_token().await);
    let (control, tile) = (
        format!("{}/v1/materials/{id}", cluster.coordinators[0].url),
        format!("{}/tiles/{id}/0/0_0.jpg", cluster.nodes[0].url),
    );
    for url in [&control, &tile] {
        assert_eq!(get(&cluster, url, &stolen).await.0, 200);
    }
    let revoked = cluster
        .program(&["cluster", "token", "revoke", &stolen])
        .env("MICROTOME_TOKEN", &administrator)
        .output()
        .unwrap();
    assert!(revoked.status.success(), "{}", String::from_utf8_lossy(&revoked.stderr));
    assert_eq!(get(&cluster, &control, &stolen).await, rejection(403, "token_revoked"));
    eventually("the node rejects the token", || async {
        let result = saw(get(&cluster, &tile, &stolen).await);
        (result == rejection(403, "token_revoked")).then_some(())
    })
    .await;
    assert_eq!(get(&cluster, &tile, &other).await.0, 200);
    // A restarted node receives all revocations.
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    eventually("the restarted node rejects the token", || async {
        (saw(get(&cluster, &tile, &stolen).await) == rejection(403, "token_revoked")).then_some(())
    })
    .await;
    assert_eq!(get(&cluster, &tile, &other).await.0, 200);
}

/// From the first password to a case with a file, using only the command line.
#[tokio::test(flavor = "multi_thread")]
async fn accounts_work_from_the_command_line() {
    let cluster = start_with_auth(1, 1).await;
    let file = |name: &str, text: &[u8]| {
        let path = cluster.dir.path().join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (password, new) = (file("password", PASSWORD.as_bytes()), file("new", b"another password\n"));
    let run = |program: &mut Command| {
        let output = program.output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(err.trim().to_owned()) }
    };
    let as_user = |home: &str, args: &[&str]| {
        let home = cluster.dir.path().join(home);
        run(cluster.program(args).env("HOME", home))
    };
    let admin = |args: &[&str]| as_user("admin", args);
    let ada = |args: &[&str]| as_user("ada", args);
    assert!(ada(&["account", "show"]).unwrap_err().contains("unauthorized"));
    admin(&["login", "admin", "--password-file", &password]).unwrap();
    let kept = cluster.dir.path().join("admin/.config/microtome/credentials.json");
    let mode = std::os::unix::fs::PermissionsExt::mode(&fs::metadata(&kept).unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
    assert!(admin(&["account", "show"]).unwrap().contains("administrator of the cluster"));
    admin(&["users", "add", "ada", "--password-file", &password]).unwrap();
    admin(&["users", "add", "robot", "--service"]).unwrap();
    let service = admin(&["users", "token", "robot", "--label", "nightly"]).unwrap();
    assert!(run(&mut cluster.program(&["account", "show", "--token", &service])).unwrap().contains("robot"));

    ada(&["login", "ada", "--password-file", &password]).unwrap();
    assert!(ada(&["users", "ls"]).unwrap_err().contains("forbidden"));
    ada(&["account", "passwd", "--old-file", &password, "--new-file", &new]).unwrap();
    assert!(ada(&["login", "ada", "--password-file", &password]).unwrap_err().contains("wrong_login"));
    let team: Value = serde_json::from_str(&ada(&["teams", "add", "pathology", "--json"]).unwrap()).unwrap();
    let team = team["id"].as_str().unwrap();
    let case: Value = serde_json::from_str(&ada(&["cases", "add", team, "B-17", "--json"]).unwrap()).unwrap();
    let case = case["id"].as_str().unwrap();
    let bytes = file("a.bin", &noise(100_000, 3));
    let put = ada(&["put", "--case", case, &bytes]).unwrap();
    let id = put.split_whitespace().next().unwrap();
    assert!(ada(&["cases", "ls", case]).unwrap().contains(id));
    assert!(admin(&["cluster", "audit"]).unwrap().contains("create_case"));

    // An expired access token is refreshed automatically.
    let kept = cluster.dir.path().join("ada/.config/microtome/credentials.json");
    let mut document: Value = serde_json::from_slice(&fs::read(&kept).unwrap()).unwrap();
    let before = document["logins"][0].clone();
    document["logins"][0]["access_ends_at"] = json!("2020-01-01T00:00:00.000Z");
    fs::write(&kept, document.to_string()).unwrap();
    assert!(ada(&["account", "show"]).unwrap().contains("pathology"));
    let after: Value = serde_json::from_slice(&fs::read(&kept).unwrap()).unwrap();
    assert_ne!(after["logins"][0]["refresh_token"], before["refresh_token"]);
    ada(&["cases", "rm", case]).unwrap();
    ada(&["account", "logout"]).unwrap();
    assert!(ada(&["account", "show"]).unwrap_err().contains("unauthorized"));
    // No password and no token is in any log.
    let refresh = after["logins"][0]["refresh_token"].as_str().unwrap();
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        let log = server.log();
        for secret in [PASSWORD, "another password", "argon2id$", &service, refresh] {
            assert!(!log.contains(secret), "{}: {secret}", server.name);
        }
    }
}

/// Despite repeated leader kills there is exactly one first user, and the password file is theirs.
#[tokio::test(flavor = "multi_thread")]
async fn first_user_is_created_once_despite_leader_kills() {
    let specs = loopback(3);
    let auth = format!("secret = \"{SECRET}\"\n");
    let mut cluster = Cluster::start_with(&specs, &[], &auth, Some(token(SECRET))).await;
    for at in 0..3 {
        cluster.coordinators[at].kill();
        cluster.coordinators[at].start();
    }
    let paths: Vec<_> = cluster.coordinators.iter().map(|one| one.data_dir.join("first-password")).collect();
    wait_for_first_user(&cluster).await;
    // Unused password files are deleted.
    let password = eventually("one password is left", || async {
        let kept: Vec<_> = paths.iter().filter_map(|path| fs::read_to_string(path).seen()).collect();
        kept.first().filter(|_| kept.len() == 1).cloned()
    })
    .await;
    let logged_in = cluster.client.log_in("admin", password.trim()).await.unwrap();
    assert_eq!(logged_in.user.id.as_str(), "u-1");
    let users = cluster.client.users(&PageQuery::default()).await.unwrap();
    assert_eq!(users.items.len(), 1);
}
