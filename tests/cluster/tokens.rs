//! Token authentication and authorisation, and protection against token leaks.

use crate::{
    cluster::{
        forge::{Forge, Kind},
        mock_identity_provider::Provider,
    },
    support::{
        harness::{Cluster, ServerSpec, TEST_TIMEOUT, blake3, configuration, eventually, loopback, noise, token},
        slides,
    },
};
use microtome_client::Client;
use microtome_proto::{
    MaterialId,
    material::CreateMaterial,
    token::{Claims, IssuedToken, Role, Signer, Ticket, now_s},
};
use reqwest::{Method, Response, header};
use serde_json::{Value, json};
use std::{collections::BTreeMap, fs, time::Duration};
use test_servers::saw;

const SECRET: &str = "a secret for tests of tokens";
const ISSUER: &str = "https://login.lab.example";

/// Claims from [`ISSUER`] for the administrator `ada`, with overrides.
fn claims(changes: &Value) -> Value {
    let mut claims = json!({ "iss": ISSUER, "aud": "microtome", "sub": "ada", "iat": now_s(), "exp": now_s() + 600 });
    claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    claims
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

/// Uploads as the administrator.
async fn put(cluster: &Cluster, name: &str, bytes: &[u8]) -> MaterialId {
    let size = bytes.len() as u64;
    let params = CreateMaterial {
        name: name.to_owned(),
        size,
        media_type: None,
        blake3: None,
        population: Some(1),
        ..CreateMaterial::default()
    };
    let material = cluster.client.create_material(&params).await.unwrap();
    let response = send(cluster, material.upload_url.as_ref().unwrap(), 0, bytes, &token(SECRET)).await;
    assert_eq!(response.status(), 204, "{}", response.text().await.unwrap());
    cluster.wait_until_arrived(&material.id).await.id
}

/// One tus PATCH.
async fn send(cluster: &Cluster, url: &str, offset: u64, bytes: &[u8], token: &str) -> Response {
    let request = cluster.http.patch(url).bearer_auth(token);
    let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Offset", offset);
    let request = request.header(header::CONTENT_TYPE, "application/offset+octet-stream");
    request.body(bytes.to_vec()).send().await.unwrap()
}

/// Coordinators and nodes each fetch the provider's keys over TLS and accept tokens signed with any of them.
#[tokio::test(flavor = "multi_thread")]
async fn coordinators_and_nodes_accept_identity_provider_tokens() {
    let folder = tempfile::tempdir().unwrap();
    let (trusted, other) = (Forge::shared(), Forge::other());
    let provider = Provider::start(folder.path(), trusted).await;
    let trusting = |spec: ServerSpec| ServerSpec {
        environment: vec![("SSL_CERT_FILE".to_owned(), provider.authority.to_str().unwrap().to_owned())],
        ..spec
    };
    let specs: Vec<ServerSpec> = loopback(2).into_iter().map(trusting).collect();
    let auth = format!(
        "secret = \"{SECRET}\"\n[[auth.providers]]\nissuer = \"{ISSUER}\"\naudience = \"microtome\"\n\
         jwks_url = \"{}\"\nadministrators = [\"ada\"]\n",
        provider.url
    );
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &auth, Some(token(SECRET))).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let id = put(&cluster, "drawn.svs", &bytes).await;
    let (control, tile) = (
        format!("{}/v1/cluster", cluster.coordinators[0].url),
        format!("{}/tiles/{id}/0/0_0.jpg", cluster.nodes[0].url),
    );
    for url in [&control, &tile] {
        for kind in Kind::ALL {
            let of =
                async |forge: &Forge, changes: Value| get(&cluster, url, &forge.sign(kind, &claims(&changes))).await;
            assert_eq!(of(trusted, json!({})).await.0, 200, "{url} {kind:?}");
            assert_eq!(of(trusted, json!({ "sub": "bob" })).await, rejection(403, "no_rights"), "{url} {kind:?}");
            let late = json!({ "iat": now_s() - 700, "exp": now_s() - 100 });
            assert_eq!(of(trusted, late).await, rejection(401, "token_expired"), "{url} {kind:?}");
            for wrong in
                [json!({ "aud": "other" }), json!({ "iss": "https://evil.example" }), json!({ "iat": now_s() + 600 })]
            {
                assert_eq!(of(trusted, wrong.clone()).await, rejection(401, "unauthorized"), "{url} {kind:?} {wrong}");
            }
            assert_eq!(of(other, json!({})).await, rejection(401, "unauthorized"), "{url} {kind:?}");
        }
    }
    // Each of the two servers fetches the keys at startup and at most once more for the unknown key.
    assert!((2..=4).contains(&provider.requests()), "{}", provider.requests());

    // A partner may upload but not read.
    let partner = trusted.sign(Kind::Es256, &claims(&json!({ "sub": "bob", "goup_path": "partners/bob" })));
    let created = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url)).bearer_auth(&partner);
    let created = cluster.send(&created.header("Tus-Resumable", "1.0.0").header("Upload-Length", 3)).await;
    assert_eq!(created.status(), 201);
    let url = created.headers()[header::LOCATION].to_str().unwrap().to_owned();
    assert_eq!(send(&cluster, &url, 0, b"abc", &partner).await.status(), 204);
    // The partner cannot delete a completed upload, with DELETE or with the method override.
    let end = cluster.http.delete(&url).bearer_auth(&partner).header("Tus-Resumable", "1.0.0").send().await.unwrap();
    assert_eq!(status_and_code(end).await, rejection(403, "forbidden"));
    let end = cluster.http.post(&url).bearer_auth(&partner).header("Tus-Resumable", "1.0.0");
    let end = end.header("X-HTTP-Method-Override", "DELETE").send().await.unwrap();
    assert_eq!(status_and_code(end).await, rejection(403, "forbidden"));
    check_upload_ownership(&cluster, trusted, &partner).await;
    let dropped = crate::support::harness::upload_id(&url);
    for path in
        [format!("/v1/materials/{dropped}/file"), format!("/v1/materials/{dropped}"), "/v1/materials".to_owned()]
    {
        for server in [&cluster.coordinators[0], &cluster.nodes[0]] {
            let response = get(&cluster, &format!("{}{path}", server.url), &partner).await;
            assert_eq!(response, rejection(403, "forbidden"), "{path}");
        }
    }
}

/// Others get 404 for an upload. Its owner can resume or terminate it with any of their tokens.
async fn check_upload_ownership(cluster: &Cluster, trusted: &Forge, partner: &str) {
    let create = async |token: &str| {
        let request = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url)).bearer_auth(token);
        let created = cluster.send(&request.header("Tus-Resumable", "1.0.0").header("Upload-Length", 6)).await;
        created.headers()[header::LOCATION].to_str().unwrap().to_owned()
    };
    let call = async |method: Method, url: &str, token: &str| {
        let request = cluster.http.request(method, url).bearer_auth(token).header("Tus-Resumable", "1.0.0");
        request.send().await.unwrap()
    };
    let administrators = create(&token(SECRET)).await;
    let own = create(partner).await;
    assert_eq!(send(cluster, &own, 0, b"abc", partner).await.status(), 204);
    let others = [
        (&own, json!({ "sub": "eve", "goup_path": "partners/bob" })),
        (&own, json!({ "sub": "bob", "goup_path": "partners/eve" })),
        (&administrators, json!({ "sub": "bob", "goup_path": "partners/bob" })),
    ];
    for (url, changes) in others {
        let other = trusted.sign(Kind::Es256, &claims(&changes));
        assert_eq!(call(Method::HEAD, url, &other).await.status(), 404, "{changes}");
        assert_eq!(
            status_and_code(call(Method::DELETE, url, &other).await).await,
            rejection(404, "not_found"),
            "{changes}"
        );
        assert_eq!(
            status_and_code(send(cluster, url, 3, b"def", &other).await).await,
            rejection(404, "not_found"),
            "{changes}"
        );
    }
    let later = trusted.sign(Kind::Rs256, &claims(&json!({ "sub": "bob", "space": "partners/bob" })));
    assert_eq!(call(Method::HEAD, &own, &later).await.headers()["upload-offset"], "3");
    assert_eq!(call(Method::HEAD, &own, &token(SECRET)).await.headers()["upload-offset"], "3");
    assert_eq!(call(Method::DELETE, &own, &later).await.status(), 204);
    assert!([404, 410].contains(&call(Method::HEAD, &own, &later).await.status().as_u16()));
}

/// An upload can outlast its token. Bytes already received are not sent again.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_resumes_with_a_new_token_after_expiry() {
    let specs = loopback(2);
    let mut cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let signer = Signer::from_secret(SECRET).unwrap();
    let uploader = |issued_s: u64| {
        let mut claims = Claims::new("bob", Role::Uploader, issued_s, 60);
        claims.space = Some("partners/bob".to_owned());
        signer.sign(&claims).unwrap()
    };
    let (expired, fresh) = (uploader(now_s() - 600), uploader(now_s()));
    let bytes = noise(1_000_000, 7);
    let created = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url)).bearer_auth(&fresh);
    let created = created.header("Tus-Resumable", "1.0.0").header("Upload-Length", bytes.len());
    let created = cluster.send(&created).await;
    let url = crate::support::harness::without_ticket(created.headers()[header::LOCATION].to_str().unwrap()).to_owned();
    assert_eq!(send(&cluster, &url, 0, &bytes[..400_000], &fresh).await.status(), 204);
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_nodes(1).await;
    let head = |token: &str| cluster.http.head(&url).bearer_auth(token).header("Tus-Resumable", "1.0.0").send();
    assert_eq!(head(&expired).await.unwrap().status(), 401);
    let rejected = send(&cluster, &url, 400_000, &bytes[400_000..], &expired).await;
    assert_eq!(status_and_code(rejected).await, rejection(401, "token_expired"));
    let offset = head(&fresh).await.unwrap().headers()["upload-offset"].to_str().unwrap().parse::<u64>().unwrap();
    assert_eq!(offset, 400_000);
    assert_eq!(send(&cluster, &url, offset, &bytes[400_000..], &fresh).await.status(), 204);
    let arrived = cluster.wait_until_arrived(&url.rsplit('/').next().unwrap().parse().unwrap()).await;
    assert_eq!(arrived.blake3.as_deref(), Some(blake3(&bytes).as_str()));
}

/// The web page puts these tokens into URLs, so a leak must expose only one slide, for a few minutes.
#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_reads_only_its_material_and_expires() {
    let specs = loopback(3);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let id = put(&cluster, "drawn.svs", &bytes).await;
    let other = put(&cluster, "other.svs", &bytes).await;
    let call = async |id: &str, body: &str| {
        let url = format!("{}/v1/materials/{id}/tokens", cluster.coordinators[0].url);
        cluster.send(&cluster.http.post(url).bearer_auth(token(SECRET)).body(body.to_owned())).await
    };
    assert_eq!(status_and_code(call("m-nobody", "").await).await, rejection(404, "not_found"));
    for wrong in ["{\"expires_in_s\":901}", "{\"expires_in_s\":0}", "{\"for\":1}", "x"] {
        assert_eq!(status_and_code(call(id.as_str(), wrong).await).await, rejection(400, "bad_request"), "{wrong}");
    }
    let response = call(id.as_str(), "").await;
    assert_eq!(
        (response.status().as_u16(), &response.headers()[header::CACHE_CONTROL]),
        (201, &"no-store".parse().unwrap())
    );
    let issued: IssuedToken = response.json().await.unwrap();

    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        for path in
            ["/tiles/ID/0/0_0.jpg", "/dzi/ID.dzi", "/iiif/3/ID/info.json", "/regions/ID?level=0&x=0&y=0&w=9&h=9"]
        {
            let of = |id: &MaterialId| format!("{}{}", server.url, path.replace("ID", id.as_str()));
            let join = if path.contains('?') { '&' } else { '?' };
            for (carrier, request) in [
                ("query", cluster.http.get(format!("{}{join}token={}", of(&id), issued.token))),
                ("header", cluster.http.get(of(&id)).bearer_auth(&issued.token)),
                (
                    "cookie",
                    cluster.http.get(of(&id)).header(header::COOKIE, format!("microtome_token={}", issued.token)),
                ),
            ] {
                // Only the query token survives a redirect to another port.
                let moved = server.url != cluster.client.material(&id).await.unwrap().replicas[0].url;
                if moved && carrier != "query" {
                    continue;
                }
                assert_eq!(cluster.send(&request).await.status(), 200, "{carrier} {}", of(&id));
            }
            assert_eq!(get(&cluster, &of(&other), &issued.token).await, rejection(403, "forbidden"), "{}", of(&other));
            assert_eq!(
                status_and_code(cluster.http.get(of(&id)).send().await.unwrap()).await,
                rejection(401, "unauthorized")
            );
        }
        for path in
            ["/v1/materials".to_owned(), "/v1/nodes".to_owned(), "/metrics".to_owned(), format!("/v1/uploads/{id}")]
        {
            let response = get(&cluster, &format!("{}{path}", server.url), &issued.token).await;
            assert_eq!(response, rejection(403, "forbidden"), "{path}");
        }
        for (method, path) in [
            (Method::DELETE, format!("/v1/materials/{id}")),
            (Method::PATCH, format!("/v1/materials/{id}")),
            (Method::POST, format!("/v1/materials/{id}/tokens")),
            (Method::POST, "/v1/uploads".to_owned()),
        ] {
            let request = cluster.http.request(method.clone(), format!("{}{path}", server.url)).body("{}");
            let response = request.try_clone().unwrap().bearer_auth(&issued.token).send().await.unwrap();
            assert_eq!(status_and_code(response).await, rejection(403, "forbidden"), "{method} {path}");
            // Browsers send cookies automatically, so a cookie must not authorise changes.
            let cookie = format!("microtome_token={}", token(SECRET));
            let response = request.header(header::COOKIE, cookie).send().await.unwrap();
            assert_eq!(status_and_code(response).await, rejection(401, "unauthorized"), "{method} {path}");
        }
    }

    // A ticket that ends during the test.
    let mut ending = Claims::new("page", Role::Ticket, now_s() - 300, 300 + 6);
    ending.ticket = Some(Ticket::for_whole_file(id.clone()));
    let ending = Signer::from_secret(SECRET).unwrap().sign(&ending).unwrap();
    let holder = cluster.client.material(&id).await.unwrap().replicas[0].url.clone();
    let tile = format!("{holder}/tiles/{id}/0/0_0.jpg?token={ending}");
    assert_eq!(cluster.get_response(&tile).await.status(), 200);
    let ended = eventually("the token has expired", || async {
        let response = saw(cluster.get_response(&tile).await);
        (response.status() != 200).then_some(response)
    })
    .await;
    // No login challenge: the user only needs to request another ticket.
    assert!(!ended.headers().contains_key(header::WWW_AUTHENTICATE));
    assert_eq!(status_and_code(ended).await, rejection(403, "material_token_expired"));
}

/// URLs end up in server and proxy logs, and in excerpts that people copy.
#[tokio::test(flavor = "multi_thread")]
async fn tokens_never_appear_in_logs_or_responses() {
    let verbose = "debug,microtome=trace,microtome_incoming_http=trace,microtome_node=trace,microtome_coordinator=trace,hyper=trace,\
                hyper_util=trace,reqwest=trace,openraft=warn,sled=warn";
    let chatty =
        |spec: ServerSpec| ServerSpec { environment: vec![("MICROTOME_LOG".to_owned(), verbose.to_owned())], ..spec };
    let specs: Vec<ServerSpec> = loopback(5).into_iter().map(chatty).collect();
    let mut cluster = Cluster::start_at(&specs[..3], &specs[3..], Some(SECRET)).await;
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let id = put(&cluster, "drawn.svs", &bytes).await;
    let good = token(SECRET);
    let wrong = Signer::from_secret("another secret, as long").unwrap();
    let wrong = wrong.sign(&Claims::new("x", Role::Administrator, now_s(), 60)).unwrap();
    let old = Signer::from_secret(SECRET).unwrap().sign(&Claims::new("x", Role::Administrator, 1_000, 60)).unwrap();
    let garbage = format!("c2VjcmV0LW1hcms{}", "x".repeat(40));
    let tokens = [&good, &wrong, &old, &garbage];
    let plain = reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .redirect(reqwest::redirect::Policy::none())
        .timeout(TEST_TIMEOUT);
    let plain = plain.build().unwrap();
    let mut responses = Vec::new();
    let all = |cluster: &Cluster| -> Vec<String> {
        cluster.coordinators.iter().chain(&cluster.nodes).filter(|one| one.runs()).map(|one| one.url.clone()).collect()
    };
    let paths = [
        format!("/tiles/{id}/0/0_0.jpg"),
        format!("/tiles/{id}/0/99_0.jpg"),
        format!("/tiles/{id}/0/0_0.jpg?icc=nonsense"),
        format!("/iiif/3/{id}"),
        format!("/regions/{id}?level=x"),
        format!("/v1/materials/{id}"),
        format!("/v1/uploads/{id}"),
        "/v1/materials?limit=nonsense".to_owned(),
        "/v1/materials?cursor=nonsense".to_owned(),
        "/v1/nodes/n-99".to_owned(),
        "/v1/cluster".to_owned(),
        "/internal/v1/raft/standing?of=x".to_owned(),
        "/nothing/here".to_owned(),
        "/".to_owned(),
        "/metrics".to_owned(),
    ];
    let request_all = async |cluster: &Cluster, responses: &mut Vec<(String, Response)>| {
        for server in all(cluster) {
            for path in &paths {
                for token in tokens {
                    let join = if path.contains('?') { '&' } else { '?' };
                    for method in [Method::GET, Method::POST] {
                        let request = plain.request(method, format!("{server}{path}{join}token={token}"));
                        responses.push((path.clone(), request.send().await.unwrap()));
                    }
                }
                let cookie = format!("microtome_token={good}");
                let request = plain.get(format!("{server}{path}")).header(header::COOKIE, cookie);
                responses.push((path.clone(), request.send().await.unwrap()));
            }
        }
    };
    request_all(&cluster, &mut responses).await;
    // Make forwarded requests fail by stopping the leader and a node.
    let leader = cluster.client.cluster().await.unwrap().leader as usize - 1;
    cluster.coordinators[leader].signal("STOP");
    cluster.nodes[0].kill();
    let follower = cluster.coordinators[(leader + 1) % 3].url.clone();
    let call =
        |path: String| plain.get(format!("{follower}{path}?token={good}")).timeout(Duration::from_secs(30)).send();
    responses.extend(call("/v1/cluster".to_owned()).await.ok().map(|response| ("stopped".to_owned(), response)));
    cluster.coordinators[leader].signal("CONT");
    cluster.coordinators[leader].kill();
    responses.push(("killed".to_owned(), call(format!("/v1/materials/{id}")).await.unwrap()));
    let creation = plain.post(format!("{follower}/v1/uploads?token={good}")).header("Tus-Resumable", "1.0.0");
    let creation = creation.header("Upload-Length", 9).header(header::CONTENT_TYPE, "application/offset+octet-stream");
    responses.push(("creation".to_owned(), creation.body(vec![0; 3]).send().await.unwrap()));

    let parts: Vec<&str> =
        tokens.iter().flat_map(|token| token.split('.').skip(usize::from(token.contains('.')))).collect();
    let mut statuses = BTreeMap::<u16, u32>::new();
    for (path, response) in responses {
        *statuses.entry(response.status().as_u16()).or_default() += 1;
        for (name, value) in response.headers() {
            // A redirect's ticket shares parts with other tokens. test_passing_on.py checks that it is no more.
            if name != header::LOCATION {
                assert!(
                    !parts.iter().any(|part| String::from_utf8_lossy(value.as_bytes()).contains(part)),
                    "{path} {name}"
                );
            }
        }
        let body = response.bytes().await.unwrap_or_default();
        let body = String::from_utf8_lossy(&body).into_owned();
        assert!(!parts.iter().any(|part| body.contains(part)), "{path}: {body}");
    }
    for expected in [200, 307, 401, 403, 404, 405] {
        assert!(statuses.contains_key(&expected), "{statuses:?}");
    }
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        let log = server.log();
        assert!(log.lines().count() > 20, "{} logs little: {log}", server.name);
        if let Some(line) =
            log.lines().find(|line| parts.iter().any(|part| line.contains(part)) || line.contains(SECRET))
        {
            panic!("{}: {line}", server.name);
        }
    }
}

/// Three rolling restarts: accept both secrets, sign with the new one, drop the old one. Servers in different stages
/// must keep working together.
#[tokio::test(flavor = "multi_thread")]
async fn a_secret_is_rotated_while_the_cluster_works() {
    let specs = loopback(2);
    let mut cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let id = put(&cluster, "noise", &noise(100_000, 1)).await;
    let new = "the secret of the time after";
    let urls = vec![cluster.coordinators[0].url.clone()];
    let stages = [
        format!("secret = \"{SECRET}\"\nprevious_secret = \"{new}\"\n"),
        format!("secret = \"{new}\"\nprevious_secret = \"{SECRET}\"\n"),
        format!("secret = \"{new}\"\n"),
    ];
    for (stage, auth) in stages.iter().enumerate() {
        fs::write(cluster.dir.path().join("cluster.toml"), configuration(&urls, auth)).unwrap();
        let by = if stage == 0 { SECRET } else { new };
        cluster.client = Client::new(urls.clone(), Some(token(by))).with_deadline(TEST_TIMEOUT);
        for restarted in [true, false] {
            let server = if restarted { &mut cluster.coordinators[0] } else { &mut cluster.nodes[0] };
            server.kill();
            server.start();
            // The coordinator must accept the node's heartbeats and inventory.
            cluster.wait_for_nodes(1).await;
            if stage < 2 {
                // A node that has not restarted yet only knows the old secret.
                let known = if stage == 0 && restarted { vec![SECRET] } else { vec![SECRET, new] };
                for secret in known {
                    let url = format!("{}/v1/materials/{id}/file", cluster.nodes[0].url);
                    assert_eq!(get(&cluster, &url, &token(secret)).await.0, 200, "stage {stage}");
                }
            }
        }
    }
    for server in [&cluster.coordinators[0], &cluster.nodes[0]] {
        let url = format!("{}/v1/materials/{id}", server.url);
        assert_eq!(get(&cluster, &url, &token(SECRET)).await, rejection(401, "unauthorized"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_uses_its_signing_key_and_the_command_line_issues_tokens() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key.pem");
    fs::write(&key, Forge::ed25519_pem()).unwrap();
    let auth = format!("signing_key_file = \"{}\"\n", key.display());
    let signer = Signer::from_pem(&fs::read_to_string(&key).unwrap()).unwrap();
    let administrator = signer.sign(&Claims::new("story", Role::Administrator, now_s(), 86_400)).unwrap();
    let specs = loopback(4);
    let cluster = Cluster::start_with(&specs[..3], &specs[3..], &auth, Some(administrator.clone())).await;
    let issue = |arguments: &[&str]| {
        let output = cluster.command(&[&["cluster", "token", "--config", "cluster.toml"], arguments].concat());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let bearer = |token: &str| {
        let ring = microtome_proto::token::KeyRing::new(vec![signer.key()], []);
        ring.check(token, now_s()).unwrap()
    };
    assert_eq!(bearer(&issue(&[])).role, Role::Administrator);
    let viewer = bearer(&issue(&["--role", "viewer", "--material", "m-1", "--expires-in", "90s"]));
    assert_eq!((viewer.role, viewer.ticket.unwrap().material), (Role::Ticket, "m-1".parse().unwrap()));
    assert!((60..=90).contains(&(viewer.validity.until_s - now_s())));
    let uploader = bearer(&issue(&["--space", "lab", "--name", "bob", "--expires-in", "1h"]));
    assert_eq!(
        (uploader.role, uploader.space.as_deref(), uploader.name.as_str()),
        (Role::Uploader, Some("lab"), "bob")
    );
    let keys: Value = serde_json::from_str(&issue(&["--public-key"])).unwrap();
    assert_eq!(keys, signer.jwks().unwrap());
    for wrong in [&["--role", "uploader"][..], &["--role", "viewer"], &["--role", "administrator", "--space", "x"]] {
        let output = cluster.command(&[&["cluster", "token", "--config", "cluster.toml"], wrong].concat());
        assert_eq!(output.status.code(), Some(2), "{wrong:?}");
    }
    let url = format!("{}/v1/cluster", cluster.coordinators[1].url);
    let response = cluster.send(&cluster.http.get(&url).bearer_auth(issue(&[]))).await;
    assert_eq!(response.json::<Value>().await.unwrap()["auth"], "on");
    assert_eq!(get(&cluster, &url, &token(SECRET)).await, rejection(401, "unauthorized"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_without_authentication_says_so_and_makes_no_tokens() {
    let cluster = Cluster::start(1, 1).await;
    assert_eq!(cluster.command_json(&["cluster", "show"])["auth"], "off");
    let output = String::from_utf8(cluster.command(&["cluster", "show"]).stdout).unwrap();
    assert!(output.contains("only the user who runs the servers"), "{output}");
    let url = format!("{}/v1/materials/m-1/tokens", cluster.coordinators[0].url);
    let response = cluster.send(&cluster.http.post(url)).await;
    assert_eq!(status_and_code(response).await, rejection(404, "not_found"));
}

/// Identity providers include a user's groups and roles in the token.
#[tokio::test(flavor = "multi_thread")]
async fn coordinators_and_nodes_accept_a_30_kb_token() {
    let specs = loopback(2);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let signed = |len: usize| {
        let claims = Claims::new(&"a".repeat(len), Role::Administrator, now_s(), 600);
        Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap()
    };
    let (long, too_long) = (signed(22_000), signed(30_000));
    assert!(long.len() > 29_000 && too_long.len() > 32 << 10);
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        let url = format!("{}/metrics", server.url);
        assert_eq!(cluster.http.get(&url).bearer_auth(&long).send().await.unwrap().status(), 200, "{}", server.name);
        assert_eq!(get(&cluster, &url, &too_long).await, rejection(401, "unauthorized"), "{}", server.name);
    }
}
