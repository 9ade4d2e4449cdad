//! Tests TLS handshakes and the encryption requirement.

use super::*;
use crate::{ClientIp, Proxies, Scheme, listen, serve};
use axum::{Extension, Router, body::Body, http::Request, middleware, routing::get};
use microtome_proto::{
    tls::CertificateFiles,
    token::{Secret, Settings as AuthSettings},
};
use rustls::pki_types::ServerName;
use std::{fs, net::SocketAddr, path::Path};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
};
use tokio_rustls::TlsConnector;

const SECRET: &str = "a secret of some length";

fn of(auth: &AuthSettings) -> Tls {
    Tls::open(&Settings::default(), auth, ["http://127.0.0.1:7500"]).unwrap()
}

async fn served(tls: &Tls) -> SocketAddr {
    let listener = listen("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let router = Router::new().route("/scheme", get(|scheme: Extension<Scheme>| async move { scheme.as_str() }));
    tokio::spawn(serve(listener, tls.acceptor(), Proxies::default(), None, None, router, CancellationToken::new()));
    address
}

async fn response(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> String {
    stream.write_all(b"GET /scheme HTTP/1.1\r\nhost: here\r\nconnection: close\r\n\r\n").await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// Returns the response from `address`, or an error if `caller` does not trust the server.
async fn fetch(caller: &Tls, address: SocketAddr, name: &str) -> Result<String, String> {
    fetch_from(caller, Peer::Server, address, name).await
}

async fn fetch_from(caller: &Tls, peer: Peer, address: SocketAddr, name: &str) -> Result<String, String> {
    let connector = TlsConnector::from(Arc::new(caller.client_config(peer).unwrap()));
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let stream = connector.connect(name, stream).await.map_err(|error| error.to_string())?;
    Ok(response(stream).await)
}

#[tokio::test]
async fn one_port_serves_http_and_https() {
    let tls = of(&AuthSettings::of_secret(SECRET));
    let address = served(&tls).await;
    assert_eq!(response(TcpStream::connect(address).await.unwrap()).await, "http");
    assert_eq!(fetch(&tls, address, "127.0.0.1").await.unwrap(), "https");
}

/// Covers all three steps of a secret rotation.
#[tokio::test]
async fn servers_that_share_a_secret_trust_each_other() {
    let with = |secret: &str, previous: Option<&str>| {
        of(&AuthSettings { previous_secret: previous.map(Secret::new), ..AuthSettings::of_secret(secret) })
    };
    let (old, new) = (SECRET, "another secret of some length");
    let steps = [with(old, None), with(old, Some(new)), with(new, Some(old)), with(new, None)];
    for pair in steps.windows(2) {
        for (caller, server) in [(&pair[0], &pair[1]), (&pair[1], &pair[0])] {
            let address = served(server).await;
            // The host name does not matter for a cluster certificate.
            assert_eq!(fetch(caller, address, "forwarded.example").await.unwrap(), "https");
        }
    }
    let stranger = fetch(&steps[0], served(&steps[3]).await, "127.0.0.1").await.unwrap_err();
    assert!(stranger.contains("UnknownIssuer"), "{stranger}");
}

/// Covers a key rotation, in which the public key is distributed first.
#[tokio::test]
async fn a_signing_key_is_trusted_through_its_public_key() {
    let folder = tempfile::tempdir().unwrap();
    let pem = || Secret::new(rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap().serialize_pem());
    let with = |key: &Secret, known: Option<(&str, &Secret)>| {
        let known = known.map(|(name, known)| {
            let path = folder.path().join(name);
            let jwks = token::Signer::from_pem(known.as_str()).unwrap().jwks().unwrap();
            fs::write(&path, jwks.to_string()).unwrap();
            path
        });
        of(&AuthSettings { signing_key: Some(key.clone()), verifying_keys: known, ..AuthSettings::default() })
    };
    let (old, new) = (pem(), pem());
    let steps = [
        with(&old, None),
        with(&old, Some(("new.json", &new))),
        with(&new, Some(("old.json", &old))),
        with(&new, None),
    ];
    for pair in steps.windows(2) {
        for (caller, server) in [(&pair[0], &pair[1]), (&pair[1], &pair[0])] {
            assert_eq!(fetch(caller, served(server).await, "here").await.unwrap(), "https");
        }
    }
    assert!(fetch(&steps[0], served(&steps[2]).await, "here").await.is_err());
    // The key set is reloaded, as for tokens.
    fs::write(folder.path().join("new.json"), "{\"keys\":[]}").unwrap();
    steps[1].reload().unwrap();
    assert!(fetch(&steps[1], served(&steps[2]).await, "here").await.is_err());
}

/// Creates an authority and a certificate for `host`.
fn create_certificates(folder: &Path, host: &str) -> (CertificateFiles, std::path::PathBuf) {
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let authority = rcgen::CertifiedIssuer::self_signed(params, rcgen::KeyPair::generate().unwrap()).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let params = rcgen::CertificateParams::new(vec![host.to_owned()]).unwrap();
    let certificate = params.signed_by(&key, &authority).unwrap();
    let at = |name: &str, text: String| {
        let path = folder.join(name);
        fs::write(&path, text).unwrap();
        path
    };
    let files = CertificateFiles { certificate: at("c.pem", certificate.pem()), key: at("k.pem", key.serialize_pem()) };
    (files, at("ca.pem", authority.pem()))
}

#[tokio::test]
async fn an_operators_certificate_is_trusted_only_for_its_host() {
    let folder = tempfile::tempdir().unwrap();
    let (files, ca) = create_certificates(folder.path(), "node.example");
    let auth = AuthSettings::of_secret(SECRET);
    let settings = Settings { certificate: Some(files), ca_file: Some(ca.clone()), ..Settings::default() };
    let own = Tls::open(&settings, &auth, []).unwrap();
    let address = served(&own).await;
    assert_eq!(fetch(&own, address, "node.example").await.unwrap(), "https");
    let error = fetch(&own, address, "other.example").await.unwrap_err();
    assert!(error.contains("not valid for name"), "{error}");
    assert!(fetch(&of(&auth), address, "node.example").await.unwrap_err().contains("UnknownIssuer"));
    // Cluster certificates are still trusted.
    assert_eq!(fetch(&own, served(&of(&auth)).await, "other.example").await.unwrap(), "https");

    // Replace the authority without a restart.
    create_certificates(folder.path(), "node.example");
    own.reload().unwrap();
    assert_eq!(fetch(&own, address, "node.example").await.unwrap(), "https");
    let mut stranger = rcgen::CertificateParams::new(["node.example".to_owned()]).unwrap();
    stranger.distinguished_name.push(rcgen::DnType::CommonName, "Stranger");
    let key = rcgen::KeyPair::from_pem(&fs::read_to_string(folder.path().join("k.pem")).unwrap()).unwrap();
    let trusted = fs::read(folder.path().join("c.pem")).unwrap();
    fs::write(folder.path().join("c.pem"), stranger.self_signed(&key).unwrap().pem()).unwrap();
    assert!(own.reload().unwrap_err().to_string().contains("intermediate"));
    assert_eq!(fetch(&own, address, "node.example").await.unwrap(), "https");
    fs::write(folder.path().join("c.pem"), trusted).unwrap();
    fs::write(&ca, "nothing").unwrap();
    assert!(own.reload().unwrap_err().to_string().contains("ca.pem"));
    assert_eq!(fetch(&own, address, "node.example").await.unwrap(), "https");
}

#[tokio::test]
async fn an_invalid_handshake_closes_the_connection() {
    let address = served(&of(&AuthSettings::of_secret(SECRET))).await;
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(b"\x16GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let mut received = Vec::new();
    let _ = stream.read_to_end(&mut received).await;
    assert!(!received.starts_with(b"HTTP"), "{received:?}");
}

#[tokio::test]
async fn without_a_secret_there_is_no_tls() {
    let none = of(&AuthSettings::default());
    assert!(none.acceptor().is_none() && !none.encrypts());
    assert_eq!(none.request_url("http://a:1/x"), "http://a:1/x");
    assert_eq!(of(&AuthSettings::of_secret(SECRET)).request_url("http://a:1/x"), "https://a:1/x");
    let on = Settings { between_servers: Some(BetweenServers::On), ..Settings::default() };
    assert!(Tls::open(&on, &AuthSettings::default(), []).is_err());
}

#[tokio::test]
async fn unencrypted_remote_requests_are_rejected_when_tls_is_on() {
    use hyper::service::Service as _;
    let verdict = async |between: BetweenServers, from: &str, scheme: Scheme| {
        let settings = Settings { between_servers: Some(between), ..Settings::default() };
        let tls = Tls::open(&settings, &AuthSettings::of_secret(SECRET), []).unwrap();
        let guard = middleware::from_fn_with_state(tls, require_tls);
        let router = Router::new().route("/internal", get(|| async {})).layer(guard);
        let router = hyper_util::service::TowerToHyperService::new(router);
        let request = Request::get("/internal").extension(ClientIp(from.parse().unwrap())).extension(scheme);
        router.call(request.body(Body::empty()).unwrap()).await.unwrap().status().as_u16()
    };
    use BetweenServers::{Off, On, Prefer};
    assert_eq!(verdict(On, "10.0.0.7", Scheme::Http).await, 403);
    assert_eq!(verdict(On, "::ffff:10.0.0.7", Scheme::Http).await, 403);
    assert_eq!(verdict(On, "10.0.0.7", Scheme::Https).await, 200);
    assert_eq!(verdict(On, "127.0.0.1", Scheme::Http).await, 200);
    assert_eq!(verdict(On, "::ffff:127.0.0.1", Scheme::Http).await, 200);
    for between in [Prefer, Off] {
        assert_eq!(verdict(between, "10.0.0.7", Scheme::Http).await, 200);
    }
}

#[tokio::test]
async fn the_certificate_of_a_node_counts_only_for_that_node() {
    let coordinator = of(&AuthSettings::of_secret(SECRET));
    let node = Tls::open_protected(&Settings::default(), &AuthSettings::default(), true, []).unwrap();
    let address = served(&node).await;
    assert!(fetch(&coordinator, address, "node-1").await.is_err());
    assert!(fetch_from(&coordinator, Peer::Unverified, address, "node-1").await.is_ok());

    let key = CertificateKey::generate().unwrap();
    let credential = serde_json::json!({
        "certificate": coordinator.certify_node(&key.public, ["http://node-1:7500"].into_iter()).unwrap(),
        "authorities": coordinator.own_authorities(), "public_keys": r#"{"keys": []}"#, "pass": "", "keys_digest": "",
    });
    node.set_credential(&serde_json::from_value(credential).unwrap(), &key.private).unwrap();
    assert!(fetch(&coordinator, address, "node-1").await.is_ok());
    assert!(fetch(&coordinator, address, "node-2").await.is_err());
    assert!(fetch_from(&coordinator, Peer::Coordinator, address, "node-1").await.is_err());
    assert!(fetch_from(&node, Peer::Coordinator, served(&coordinator).await, "any").await.is_ok());
    assert!(node.certify_node(&key.public, [].into_iter()).is_err());
}
