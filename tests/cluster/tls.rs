//! TLS: confidentiality on the wire and certificate trust.

use crate::{
    cluster::recording_proxy::Recorder,
    support::{
        harness::{Cluster, Server, ServerSpec, TEST_TIMEOUT, blake3, eventually, loopback, noise, token},
        slides,
    },
};
use microtome_client::{Client, TlsConfig};
use microtome_proto::{
    material::CreateMaterial,
    token::{Claims, Role, Signer, now_s},
};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use reqwest::{Certificate, header, redirect::Policy};
use serde_json::{Value, json};
use std::{
    fs,
    net::{IpAddr, UdpSocket},
    path::{Path, PathBuf},
    sync::Arc,
};
use test_requirements::skip;
use test_servers::Seen as _;

const SECRET: &str = "a secret for tests of encryption";

fn secret() -> String {
    format!("secret = \"{SECRET}\"\n")
}

/// Writes the output of `microtome cluster ca` to a file.
fn authority(cluster: &Cluster) -> PathBuf {
    let printed = cluster.command(&["cluster", "ca", "--config", "cluster.toml"]);
    assert!(printed.status.success(), "{}", String::from_utf8_lossy(&printed.stderr));
    let path = cluster.dir.path().join("ca.pem");
    fs::write(&path, printed.stdout).unwrap();
    path
}

/// A client that trusts only this CA and does not follow redirects.
fn https(authority: &Path) -> reqwest::Client {
    let certificate = Certificate::from_pem(&fs::read(authority).unwrap()).unwrap();
    let builder = reqwest::Client::builder().no_proxy().tls_certs_only([certificate]).redirect(Policy::none());
    builder.timeout(TEST_TIMEOUT).build().unwrap()
}

fn encrypted(url: &str) -> String {
    url.replacen("http://", "https://", 1)
}

/// Records the traffic between servers while a file is uploaded and cloned.
async fn record_traffic(tls: &str) -> (Vec<Recorder>, Vec<u8>) {
    let mut specs = loopback(5);
    let mut recorders = Vec::new();
    for spec in &mut specs {
        let recorder = Recorder::start(&spec.address).await;
        spec.through = Some(recorder.address.clone());
        recorders.push(recorder);
    }
    let auth = secret() + tls;
    let cluster = Cluster::start_with(&specs[..3], &specs[3..], &auth, Some(token(SECRET))).await;
    let bytes = noise(3_000_000, 5);
    let file = cluster.dir.path().join("noise.bin");
    fs::write(&file, &bytes).unwrap();
    // The client uses TLS, so any recorded plaintext comes from the servers.
    let servers: Vec<_> = cluster.coordinators.iter().map(|server| encrypted(&server.url)).collect();
    let (ca, servers) = (authority(&cluster), servers.join(","));
    let put = ["put", "noise.bin", "--server", &servers, "--ca", ca.to_str().unwrap(), "--token", &token(SECRET)];
    let put = cluster.command_json(&put);
    let id = put["id"].as_str().unwrap().parse().unwrap();
    let whole = cluster.wait_until_replicated(&id).await;
    assert_eq!((whole.replicas.len(), whole.blake3), (2, Some(blake3(&bytes))));
    (recorders, bytes)
}

#[tokio::test(flavor = "multi_thread")]
async fn traffic_between_servers_is_encrypted() {
    let (recorders, bytes) = record_traffic("").await;
    for (number, recorder) in recorders.iter().enumerate() {
        let prefixes = recorder.prefixes();
        assert!(!prefixes.is_empty(), "no connection to server {number}");
        // A TLS handshake record.
        assert!(prefixes.iter().all(|prefix| prefix.starts_with(&[0x16, 3])), "{number}: {prefixes:?}");
        for needle in
            [&b"HTTP/1.1"[..], b"/internal/", b"Bearer ", b"eyJhbGciOi", b"heartbeat", &bytes[500_000..500_032]]
        {
            assert!(!recorder.contains(needle), "server {number}: {}", String::from_utf8_lossy(needle));
        }
    }
}

/// Control for the previous test: the recorder does see plaintext.
#[tokio::test(flavor = "multi_thread")]
async fn traffic_is_plaintext_when_tls_is_off() {
    let (recorders, bytes) = record_traffic("[tls]\nbetween_servers = \"off\"\n").await;
    assert!(recorders.iter().all(|recorder| recorder.contains(b"/internal/v1/") && recorder.contains(b"Bearer ")));
    assert!(recorders.iter().any(|recorder| recorder.contains(&bytes[500_000..500_032])), "the cloned bytes");
}

/// Checked on the leader and on the followers.
#[tokio::test(flavor = "multi_thread")]
async fn redirects_and_urls_keep_the_request_scheme() {
    let specs = loopback(4);
    let cluster = Cluster::start_with(&specs[..3], &specs[3..], &secret(), Some(token(SECRET))).await;
    let (ca, token) = (authority(&cluster), token(SECRET));
    let plain = reqwest::Client::builder().no_proxy().tls_certs_only([]).redirect(Policy::none());
    let (plain, https) = (plain.timeout(TEST_TIMEOUT).build().unwrap(), https(&ca));
    let node = &cluster.nodes[0].url;
    let (_, slide) = slides::generate(cluster.dir.path(), 700, 500);
    for coordinator in &cluster.coordinators {
        for (client, base, node) in
            [(&plain, coordinator.url.clone(), node.clone()), (&https, encrypted(&coordinator.url), encrypted(node))]
        {
            let get = async |url: String| cluster.send(&client.get(url).bearer_auth(&token)).await;
            let created =
                client.post(format!("{base}/v1/uploads")).bearer_auth(&token).header("Tus-Resumable", "1.0.0");
            let created = cluster.send(&created.header("Upload-Length", slide.len())).await;
            assert_eq!(created.status(), 201);
            let upload = created.headers()[header::LOCATION].to_str().unwrap().to_owned();
            assert!(upload.starts_with(&format!("{node}/v1/uploads/")), "{upload}");
            let id = crate::support::harness::upload_id(&upload).to_string();
            let material: Value = get(format!("{base}/v1/materials/{id}")).await.json().await.unwrap();
            assert_eq!(material["upload_url"], crate::support::harness::without_ticket(&upload));
            let sent = client.patch(&upload).bearer_auth(&token).header("Tus-Resumable", "1.0.0");
            let sent = sent.header("Upload-Offset", 0).header("Content-Type", "application/offset+octet-stream");
            assert_eq!(sent.body(slide.clone()).send().await.unwrap().status(), 204);
            let tile = format!("/tiles/{id}/0/0_0.jpg");
            let redirect = get(format!("{base}{tile}")).await;
            let location = redirect.headers()[header::LOCATION].to_str().unwrap();
            assert_eq!(
                (redirect.status().as_u16(), location.split('?').next()),
                (307, Some(&*format!("{node}{tile}")))
            );
            assert_eq!(get(format!("{node}{tile}")).await.status(), 200);
            // Redirects from a node, and responses that contain their own URL.
            let back = get(format!("{node}/docs")).await;
            let scheme = base.split_once("//").unwrap().0;
            assert!(back.headers()[header::LOCATION].to_str().unwrap().starts_with(scheme));
            let iiif: Value = get(format!("{node}/iiif/3/{id}/info.json")).await.json().await.unwrap();
            assert_eq!(iiif["id"], format!("{node}/iiif/3/{id}"));
            let assert_scheme = |all: &str| {
                let other = if scheme == "http:" { "\"https://" } else { "\"http://" };
                assert!(!all.contains(other) && all.contains(&format!("\"{scheme}//")), "{all}");
            };
            for path in ["cluster", "nodes", "materials"] {
                assert_scheme(&get(format!("{base}/v1/{path}")).await.text().await.unwrap());
            }
            let post = async |path: &str, body: Value| {
                let request = client.post(format!("{base}{path}")).bearer_auth(&token).json(&body);
                let response = cluster.send(&request).await;
                assert!(response.status().is_success(), "{path}: {}", response.status());
                response.text().await.unwrap()
            };
            let id_of =
                |created: &str| serde_json::from_str::<Value>(created).unwrap()["id"].as_str().unwrap().to_owned();
            // A deduplicated file, and the materials of a case.
            let whole: Value = get(format!("{base}/v1/materials/{id}")).await.json().await.unwrap();
            let mut same = json!({ "name": "again", "size": slide.len(), "blake3": whole["blake3"], "population": 1 });
            same["skip_if_stored"] = json!(true);
            assert_scheme(&post("/v1/materials", same).await);
            let name = format!("{scheme}{}", coordinator.name);
            let user = id_of(&post("/v1/users", json!({ "name": name, "password": "correct horse" })).await);
            let team = id_of(&post("/v1/teams", json!({ "name": name, "administrator": user })).await);
            let case = id_of(&post("/v1/cases", json!({ "name": name, "team": team })).await);
            post("/v1/materials", json!({ "name": "half", "size": 1000, "case": case })).await;
            assert_scheme(&get(format!("{base}/v1/cases/{case}/materials")).await.text().await.unwrap());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_verifies_server_certificates() {
    let specs = loopback(3);
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &secret(), Some(token(SECRET))).await;
    let (ca, server, token) = (authority(&cluster), encrypted(&cluster.coordinators[0].url), token(SECRET));
    let run = |args: &[&str], ca: &Path| {
        let mut program = cluster.program(args);
        program.env("MICROTOME_SERVER", &server).env("MICROTOME_TOKEN", &token).env("MICROTOME_CA", ca);
        program.output().unwrap()
    };
    let bytes = noise(2_000_000, 6);
    fs::write(cluster.dir.path().join("noise.bin"), &bytes).unwrap();
    let put = run(&["put", "noise.bin", "--json"], &ca);
    assert!(put.status.success(), "{}", String::from_utf8_lossy(&put.stderr));
    let put: Value = serde_json::from_slice(&put.stdout).unwrap();
    for args in
        [&["get", put["id"].as_str().unwrap(), "-o", "back.bin"][..], &["ls"], &["nodes", "ls"], &["cluster", "show"]]
    {
        let output = run(args, &ca);
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
    assert!(fs::read(cluster.dir.path().join("back.bin")).unwrap() == bytes);

    let (_, foreign_ca) = foreign_certificates(cluster.dir.path(), "127.0.0.1");
    let output = run(&["ls"], &foreign_ca);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && stderr.contains("not trusted") && stderr.contains("--ca"), "{stderr}");
    let output = run(&["ls"], &cluster.dir.path().join("cluster.toml"));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && stderr.contains("cluster.toml"), "{stderr}");
}

/// Creates a certificate and key for `host`, and the certificate of their new, untrusted CA.
fn foreign_certificates(folder: &Path, host: &str) -> ((PathBuf, PathBuf), PathBuf) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let own = CertificateParams::new(vec![host.to_owned()]).unwrap().signed_by(&key, &authority).unwrap();
    let file = |name: &str, text: String| {
        let path = folder.join(name);
        fs::write(&path, text).unwrap();
        path
    };
    let pair = (file("own.pem", own.pem()), file("own-key.pem", key.serialize_pem()));
    (pair, file("own-ca.pem", authority.pem()))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_certificate_is_used_and_reloaded_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let ((certificate, key), ca) = foreign_certificates(folder.path(), "127.0.0.1");
    let auth = format!("{}[tls]\ncertificate_file = {certificate:?}\nkey_file = {key:?}\nca_file = {ca:?}\n", secret());
    let specs = loopback(5);
    let cluster = Cluster::start_with(&specs[..3], &specs[3..], &auth, Some(token(SECRET))).await;
    let printed = cluster.command(&["cluster", "ca", "--config", "cluster.toml"]).stdout;
    assert_eq!(String::from_utf8(printed).unwrap().trim(), fs::read_to_string(&ca).unwrap().trim());
    let put = async |seed: u64, ca: &Path| {
        let token = token(SECRET);
        let servers = cluster.coordinators.iter().map(|server| encrypted(&server.url)).collect();
        let client = Client::encrypted(servers, Arc::new(move || Some(token.clone())), TlsConfig::by_file(ca).unwrap());
        let bytes = noise(700_000, seed);
        let material =
            client.with_deadline(TEST_TIMEOUT).create_material(&create_request(bytes.len() as u64)).await.unwrap();
        client.upload(&material, Arc::new(crate::support::harness::Bytes(bytes)), &|_| {}).await.unwrap();
        cluster.wait_until_replicated(&material.id).await;
    };
    put(1, &ca).await;
    // Replace the files with those of a new CA.
    foreign_certificates(folder.path(), "127.0.0.1");
    let request = |server: &str| https(&ca).get(format!("{}/healthz", encrypted(server))).send();
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        eventually("the new certificate", || async { request(&server.url).await.seen() }).await;
    }
    put(2, &ca).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_another_secret_is_not_trusted() {
    let specs = loopback(2);
    let free = loopback(1).remove(0).address;
    let cluster = Cluster::start_with(&specs[..1], &specs[1..2], &secret(), Some(token(SECRET))).await;
    let other = cluster.dir.path().join("other.toml");
    fs::write(&other, "[auth]\nsecret = \"another secret for tests of encryption\"\n").unwrap();
    let command = cluster.program(&["node", "--config", "other.toml", "--coordinator", &cluster.coordinators[0].url]);
    let mut stranger = Server::new(command, cluster.dir.path(), "stranger", &free);
    stranger.start();
    eventually("the foreign node logs the error", || async {
        stranger.log().contains("certificate is not trusted").then_some(())
    })
    .await;
    stranger.kill();
    assert_eq!(cluster.client.nodes(&Default::default()).await.unwrap().items.len(), 1);
}

/// A non-loopback address of this machine.
fn external_address() -> Option<IpAddr> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect("192.0.2.1:9").ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|address| !address.is_loopback() && !address.is_unspecified())
}

/// Two rolling restarts turn TLS on while files are uploaded and cloned.
#[tokio::test(flavor = "multi_thread")]
async fn tls_can_be_enabled_by_rolling_restarts() {
    const BETWEEN: &str = "MICROTOME_TLS_BETWEEN_SERVERS";
    // Plaintext is only rejected on non-loopback addresses.
    let address = external_address().unwrap_or(IpAddr::from([127, 0, 0, 1])).to_string();
    let spec = |spec: ServerSpec| ServerSpec {
        address: spec.address.replace("127.0.0.1", &address),
        environment: vec![(BETWEEN.to_owned(), "off".to_owned())],
        ..spec
    };
    let specs: Vec<ServerSpec> = loopback(5).into_iter().map(spec).collect();
    let mut cluster = Cluster::start_with(&specs[..3], &specs[3..], &secret(), Some(token(SECRET))).await;
    let mut seed = 0;
    for between in ["prefer", "on"] {
        for number in 0..5 {
            let server = cluster.coordinators.iter_mut().chain(&mut cluster.nodes).nth(number).unwrap();
            server.kill();
            server.with_environment(BETWEEN, between);
            server.start();
            cluster.wait_for_nodes(2).await;
            seed += 1;
            let own = token(SECRET);
            let servers = cluster.coordinators.iter().map(|server| server.url.clone()).collect();
            let client = Client::new(servers, Some(own)).with_deadline(TEST_TIMEOUT);
            let material = client.create_material(&create_request(400_000)).await.unwrap();
            let bytes = crate::support::harness::Bytes(noise(400_000, seed));
            client.upload(&material, Arc::new(bytes), &|_| {}).await.unwrap();
            cluster.wait_until_replicated(&material.id).await;
        }
    }
}

/// A creation request with population 2.
fn create_request(size: u64) -> CreateMaterial {
    CreateMaterial { name: "noise".to_owned(), size, population: Some(2), ..CreateMaterial::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn plaintext_internal_requests_from_other_machines_are_rejected() {
    let Some(address) = external_address() else {
        skip("an address besides loopback");
        return;
    };
    let external =
        |spec: ServerSpec| ServerSpec { address: spec.address.replace("127.0.0.1", &address.to_string()), ..spec };
    let specs: Vec<ServerSpec> = loopback(3).into_iter().map(external).collect();
    let cluster = Cluster::start_with(&specs[..1], &specs[1..], &secret(), Some(token(SECRET))).await;
    let claims = Claims::new("node test", Role::Server, now_s(), 600);
    let own = Signer::from_secret(SECRET).unwrap().sign(&claims).unwrap();
    let https = https(&authority(&cluster));
    for (server, path) in
        [(&cluster.coordinators[0], "/internal/v1/materials/m-1"), (&cluster.nodes[0], "/internal/v1/blobs/m-1/leaves")]
    {
        let url = format!("{}{path}", server.url);
        let plain = cluster.send(&cluster.http.get(&url).bearer_auth(&own)).await;
        assert_eq!(plain.status(), 403);
        let problem: Value = plain.json().await.unwrap();
        assert_eq!(problem["code"], "encryption_needed", "{problem}");
        let response = cluster.send(&https.get(encrypted(&url)).bearer_auth(&own)).await;
        assert_eq!(response.status(), 404, "{}", response.text().await.unwrap());
    }
    // The public API still accepts plaintext.
    let request = cluster.http.get(format!("{}/v1/cluster", cluster.coordinators[0].url)).bearer_auth(token(SECRET));
    let response = cluster.send(&request).await;
    assert_eq!(response.status(), 200);
}
