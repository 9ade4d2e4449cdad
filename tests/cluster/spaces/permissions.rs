//! Read and write permissions in spaces, with and without tokens.

use super::{address, build_request, rejection, status_and_code};
use crate::support::{
    harness::{Cluster, loopback, token},
    slides,
};
use microtome_proto::{
    token::{Claims, Role, Signer, now_s},
    tus::format_metadata,
};
use reqwest::{Method, header};
use serde_json::{Value, json};

const SECRET: &str = "a secret for tests of spaces";

fn in_space(role: Role, name: &str, space: &str) -> String {
    let mut claims = Claims::new(name, role, now_s(), 3_600);
    claims.space = Some(space.to_owned());
    Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap()
}

async fn cluster() -> Cluster {
    let specs = loopback(2);
    Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await
}

/// Sends a request and returns its status and error code.
async fn outcome(cluster: &Cluster, method: Method, url: &str, token: Option<&str>) -> (u16, String) {
    let request = build_request(cluster, method.clone(), url, token);
    let request = if method == Method::PUT { request.body("bytes") } else { request };
    status_and_code(cluster.send(&request).await).await
}

async fn status(cluster: &Cluster, method: Method, url: &str, token: Option<&str>) -> u16 {
    outcome(cluster, method, url, token).await.0
}

#[tokio::test(flavor = "multi_thread")]
async fn members_read_their_space_and_the_public_one_and_uploaders_read_nothing() {
    let cluster = cluster().await;
    let (ada, bob) = (in_space(Role::Member, "ada", "a"), in_space(Role::Member, "bob", "b"));
    let uploader = in_space(Role::Uploader, "dan", "a");
    let (of_a, of_public) = (address(&cluster, 0, "a", "x/1"), address(&cluster, 0, "public", "x/1"));
    assert_eq!(status(&cluster, Method::PUT, &of_a, Some(&ada)).await, 201);
    assert_eq!(status(&cluster, Method::PUT, &of_public, Some(&ada)).await, 201);
    let (lists_a, at_node) = (
        format!("{}/v1/spaces/a/files", cluster.coordinators[0].url),
        of_a.replace(&cluster.coordinators[0].url, &cluster.nodes[0].url),
    );
    for url in [&of_a, &lists_a] {
        assert_eq!(status(&cluster, Method::GET, url, Some(&ada)).await, 200, "{url}");
        assert_eq!(outcome(&cluster, Method::GET, url, Some(&bob)).await, rejection(403, "forbidden"), "{url}");
        assert_eq!(outcome(&cluster, Method::GET, url, Some(&uploader)).await, rejection(403, "forbidden"), "{url}");
        assert_eq!(outcome(&cluster, Method::GET, url, None).await, rejection(401, "unauthorized"), "{url}");
    }
    // A node redirects the request. The caller's URL token must not shadow the ticket.
    let by_query = format!("{at_node}?token={ada}");
    assert_eq!(status(&cluster, Method::GET, &by_query, None).await, 200);
    assert_eq!(status(&cluster, Method::GET, &of_public, Some(&bob)).await, 200);
    assert_eq!(outcome(&cluster, Method::PUT, &of_a, Some(&bob)).await, rejection(403, "forbidden"));
    assert_eq!(outcome(&cluster, Method::DELETE, &of_a, Some(&bob)).await, rejection(403, "forbidden"));
    assert_eq!(outcome(&cluster, Method::DELETE, &of_public, Some(&bob)).await, rejection(403, "forbidden"));

    // Uploaders can neither overwrite other users' files nor read.
    let dropped = address(&cluster, 0, "a", "drop");
    assert_eq!(status(&cluster, Method::PUT, &dropped, Some(&uploader)).await, 201);
    assert_eq!(outcome(&cluster, Method::PUT, &of_a, Some(&uploader)).await, rejection(412, "precondition_failed"));
    for method in [Method::GET, Method::HEAD, Method::DELETE] {
        assert_eq!(status(&cluster, method, &dropped, Some(&uploader)).await, 403);
    }
    assert_eq!(status(&cluster, Method::GET, &dropped, Some(&ada)).await, 200);
    assert_eq!(outcome(&cluster, Method::PUT, &address(&cluster, 0, "b", "x"), Some(&uploader)).await.0, 403);

    // Lists contain only what the caller may read.
    let listed = async |token: &str, query: &str| {
        let url = format!("{}/v1/materials{query}", cluster.coordinators[0].url);
        let page: Value = cluster.send(&cluster.http.get(url).bearer_auth(token)).await.json().await.unwrap();
        let items = page["items"].as_array().unwrap().iter();
        items
            .map(|item| format!("{}/{}", item["space"].as_str().unwrap(), item["key"].as_str().unwrap()))
            .collect::<Vec<_>>()
    };
    assert_eq!(listed(&ada, "").await, ["a/drop", "public/x/1", "a/x/1"]);
    assert_eq!(listed(&bob, "").await, ["public/x/1"]);
    assert_eq!(listed(&token(SECRET), "?space=a").await, ["a/drop", "a/x/1"]);
    let of_other = format!("{}/v1/materials?space=a", cluster.coordinators[0].url);
    assert_eq!(outcome(&cluster, Method::GET, &of_other, Some(&bob)).await, rejection(403, "forbidden"));
    check_only_admins_configure(&cluster, &ada).await;
}

async fn check_only_admins_configure(cluster: &Cluster, member: &str) {
    let url = format!("{}/v1/spaces/a", cluster.coordinators[0].url);
    let change = async |method: Method, token: &str, body: Value| {
        status_and_code(cluster.send(&cluster.http.request(method, &url).bearer_auth(token).json(&body)).await).await
    };
    let admin = token(SECRET);
    for method in [Method::PUT, Method::PATCH] {
        assert_eq!(
            change(method.clone(), member, json!({ "visibility": "anonymous" })).await,
            rejection(403, "forbidden")
        );
        assert_eq!(change(method, &admin, json!({ "visability": "public" })).await, rejection(400, "bad_request"));
    }
    assert_eq!(change(Method::PUT, &admin, json!({ "members": { "user:u-7": "reader" } })).await.0, 201);
    assert_eq!(change(Method::PUT, &admin, json!({ "expires_in_s": 0 })).await, rejection(400, "bad_request"));
    // Only those who may change the members can see them.
    let get_space = async |token: &str| {
        let response = cluster.send(&cluster.http.get(&url).bearer_auth(token)).await;
        response.json::<Value>().await.unwrap()
    };
    assert_eq!(get_space(&admin).await["members"], json!({ "user:u-7": "reader" }));
    assert_eq!(get_space(member).await.get("members"), None);
    let other = in_space(Role::Member, "bob", "b");
    assert_eq!(outcome(cluster, Method::GET, &url, Some(&other)).await, rejection(404, "not_found"));
}

/// An upload with a token for one space went to `public`, where everybody with a login read it.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_claim_of_goup_on_the_route_of_goup_makes_an_upload_public() {
    let cluster = cluster().await;
    let space_of = async |claim: &str, server: &str, path: &str, metadata: &[(&str, &str)]| {
        let claims = json!({ "sub": "dan", "iat": now_s(), "exp": now_s() + 3_600, claim: "lab" });
        let key = jsonwebtoken::EncodingKey::from_secret(SECRET.as_bytes());
        let token = jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key).unwrap();
        let request = cluster.http.post(format!("{server}{path}")).bearer_auth(token);
        let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Length", 5);
        let metadata = format_metadata([("filename", "a")].into_iter().chain(metadata.iter().copied()));
        let created = cluster.send(&request.header("Upload-Metadata", metadata)).await;
        assert_eq!(created.status(), 201);
        let id = crate::support::harness::upload_id(created.headers()[header::LOCATION].to_str().unwrap());
        cluster.client.material(&id).await.unwrap().terms.space.unwrap()
    };
    for (claim, path, metadata, space) in [
        ("goup_path", "/files/", &[][..], "public"),
        ("goup-path", "/files/", &[("private", "false")], "public"),
        ("goup-path", "/files/", &[("private", "true")], "lab"),
        ("goup-path", "/files/", &[("space", "lab")], "lab"),
        ("goup-path", "/v1/uploads", &[("private", "false")], "lab"),
        ("space", "/files/", &[], "lab"),
        ("space", "/files/", &[("private", "false")], "lab"),
        ("space", "/v1/uploads", &[], "lab"),
        ("space", "/v1/uploads", &[("space", "public")], "public"),
    ] {
        let found = space_of(claim, &cluster.coordinators[0].url, path, metadata).await;
        assert_eq!(found, space, "{claim} {path} {metadata:?}");
    }
}

/// goup's name for a space is ignored, and ours must be allowed.
#[tokio::test(flavor = "multi_thread")]
async fn the_token_takes_precedence_over_upload_metadata() {
    let cluster = cluster().await;
    let uploader = in_space(Role::Uploader, "dan", "partners/dan");
    let send = async |metadata: &str| {
        let request = cluster.http.post(format!("{}/v1/uploads", cluster.coordinators[0].url)).bearer_auth(&uploader);
        let request = request.header("Tus-Resumable", "1.0.0").header("Upload-Length", 5);
        cluster.send(&request.header("Upload-Metadata", metadata)).await
    };
    assert_eq!(send("private dHJ1ZQ==,space b3RoZXI=").await.status(), 403);
    let create = async |metadata: &str| {
        let created = send(metadata).await;
        assert_eq!(created.status(), 201);
        crate::support::harness::without_ticket(created.headers()[header::LOCATION].to_str().unwrap()).to_owned()
    };
    let space_of = async |upload: &str| {
        let id = upload.rsplit('/').next().unwrap().parse().unwrap();
        cluster.client.material(&id).await.unwrap().terms.space.unwrap()
    };
    // goup-path other
    assert_eq!(space_of(&create("goup-path b3RoZXI=").await).await, "partners/dan");
    // Only the uploader can continue the upload, but cannot read it back.
    let own = create("filename YQ==").await;
    let others = [
        in_space(Role::Uploader, "eve", "partners/dan"),
        in_space(Role::Member, "dan", "other"),
        in_space(Role::Member, "x", "public"),
    ];
    for other in &others {
        assert_eq!(build_request(&cluster, Method::HEAD, &own, Some(other)).send().await.unwrap().status(), 404);
        let patch = build_request(&cluster, Method::PATCH, &own, Some(other)).header("Tus-Resumable", "1.0.0");
        let patch = patch.header("Upload-Offset", 0).header(header::CONTENT_TYPE, "application/offset+octet-stream");
        assert_eq!(status_and_code(patch.body("bytes").send().await.unwrap()).await, rejection(404, "not_found"));
    }
    let patch = build_request(&cluster, Method::PATCH, &own, Some(&uploader)).header("Tus-Resumable", "1.0.0");
    let patch = patch.header("Upload-Offset", 0).header(header::CONTENT_TYPE, "application/offset+octet-stream");
    assert_eq!(patch.body("bytes").send().await.unwrap().status(), 204);
    let id = own.rsplit('/').next().unwrap();
    let file = format!("{}/v1/materials/{id}/file", cluster.coordinators[0].url);
    assert_eq!(outcome(&cluster, Method::GET, &file, Some(&uploader)).await, rejection(403, "forbidden"));
    assert_eq!(outcome(&cluster, Method::GET, &file, Some(&others[1])).await, rejection(403, "forbidden"));
    let member = in_space(Role::Member, "mia", "partners/dan");
    assert_eq!(status(&cluster, Method::GET, &file, Some(&member)).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_anonymous_space_is_readable_without_a_token() {
    let cluster = cluster().await;
    let admin = token(SECRET);
    let run = cluster
        .program(&["spaces", "set", "open", "--visibility", "anonymous"])
        .env("MICROTOME_TOKEN", &admin)
        .output();
    assert!(run.unwrap().status.success());
    let (_, bytes) = slides::generate(cluster.dir.path(), 700, 500);
    let (open, closed) = (address(&cluster, 0, "open", "slides/a.svs"), address(&cluster, 0, "closed", "slides/a.svs"));
    let mut ids = Vec::new();
    for url in [&open, &closed] {
        let sent = build_request(&cluster, Method::PUT, url, Some(&admin)).body(bytes.clone()).send().await.unwrap();
        assert_eq!(sent.status(), 201);
        ids.push(sent.headers()["microtome-material"].to_str().unwrap().to_owned());
    }
    let base = &cluster.coordinators[0].url;
    let of = |id: &str| {
        [
            format!("{base}/v1/materials/{id}"),
            format!("{base}/v1/materials/{id}/file"),
            format!("{base}/v1/materials/{id}/slide"),
            format!("{base}/tiles/{id}/0/0_0.jpg"),
            format!("{base}/dzi/{id}.dzi"),
        ]
    };
    assert_eq!(cluster.get(&open).await, bytes);
    for url in of(&ids[0]).into_iter().chain([format!("{base}/v1/spaces/open/files"), format!("{base}/v1/spaces/open")])
    {
        assert_eq!(status(&cluster, Method::GET, &url, None).await, 200, "{url}");
        assert_eq!(status(&cluster, Method::HEAD, &url, None).await, 200, "{url}");
    }
    // All other reads get 401, whether or not the target exists, and so do writes.
    let others =
        ["/v1/materials", "/v1/spaces", "/v1/spaces/closed", "/v1/spaces/closed/files", "/v1/cluster", "/metrics"];
    let others = others.map(|path| format!("{base}{path}")).into_iter().chain(of(&ids[1])).chain(of("m-none"));
    for url in others.chain([closed.clone(), format!("{}/v1/materials/{}/file", cluster.nodes[0].url, ids[0])]) {
        assert_eq!(outcome(&cluster, Method::GET, &url, None).await, rejection(401, "unauthorized"), "{url}");
    }
    for method in [Method::PUT, Method::DELETE] {
        assert_eq!(outcome(&cluster, method, &open, None).await, rejection(401, "unauthorized"));
    }
    let tokens = format!("{base}/v1/materials/{}/tokens", ids[0]);
    assert_eq!(outcome(&cluster, Method::POST, &tokens, None).await, rejection(401, "unauthorized"));
}
