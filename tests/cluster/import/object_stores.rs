//! Imports from real object stores: moto in place of Amazon S3, and OpenStack Swift.

use crate::{
    cluster::{has_python, python},
    support::harness::{Cluster, noise},
};
use reqwest::Method;
use serde_json::Value;
use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

const MOTO: &[&str] = &["moto[server]==5.2.7"];
const SWIFT: &[&str] = &["swift==2.38.3"];
const MOTO_SERVER: &str = "import time; from moto.server import ThreadedMotoServer as S; s = S(ip_address='127.0.0.1', port=0, \
                           verbose=False); s.start(); print(s.get_host_and_port()[1], flush=True); time.sleep(100000)";

/// A Python server, killed on drop.
struct PythonServer {
    child: Child,
    url: String,
}

impl PythonServer {
    /// Prints a skip message and returns `None` if Python is missing.
    fn start(packages: &[&str], arguments: &[&str], folder: &Path) -> Option<Self> {
        if !has_python() {
            return None;
        }
        let python = python::venv(packages).unwrap();
        let mut command = Command::new(python);
        command.args(["-W", "ignore"]).args(arguments).current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let mut port = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut port).unwrap();
        assert!(port.trim().parse::<u16>().is_ok(), "the server of {packages:?} has not started: '{port}'");
        Some(Self { child, url: format!("http://127.0.0.1:{}", port.trim()) })
    }
}

impl Drop for PythonServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Typical object names, including an empty file and a folder marker.
const KEYS: [&str; 5] = ["P/6/a%20b%2Bc.pdf", "P/6//%C3%BC.txt", "P/empty", "other.bin", "P/folder/"];

fn content(key: &str) -> Vec<u8> {
    if key.ends_with("empty") || key.ends_with('/') { Vec::new() } else { noise(100_000, key.len() as u64) }
}

/// Runs the import twice and checks the result.
async fn import(cluster: &Cluster, source: &str, more: &[&str], variables: &[(&str, &str)]) {
    let import = |space: &str, source: &str| -> Value {
        let args = ["materials", "import", source, "--space", space, "--json"];
        let output = cluster.program(&[&args, more].concat()).envs(variables.iter().copied()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    };
    let first = import("lab", source);
    assert_eq!((&first["stored"], &first["left_out"]["folder markers"]), (&4.into(), &1.into()), "{first}");
    let files = cluster.client.files("lab", &Default::default()).await.unwrap().items;
    let keys: Vec<_> = files.iter().map(|file| file.key.as_str()).collect();
    assert_eq!(keys, ["P/6/a b+c.pdf", "P/6/\u{fc}.txt", "P/empty", "other.bin"]);
    for (key, file) in [(KEYS[0], &files[0]), (KEYS[1], &files[1]), (KEYS[3], &files[3])] {
        assert_eq!(file.etag, blake3::hash(&content(key)).to_hex().to_string(), "{key}");
    }
    let again = import("lab", source);
    assert_eq!((&again["stored"], &again["already_there"]), (&0.into(), &4.into()));
    let part = import("part", &format!("{source}/P/6/"));
    assert_eq!(part["stored"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_s3_bucket_is_imported() {
    let cluster = Cluster::start(1, 1).await;
    let Some(server) = PythonServer::start(MOTO, &["-c", MOTO_SERVER], cluster.dir.path()) else { return };
    let put = async |path: &str, bytes: Vec<u8>| {
        let url = format!("{}/bucket{path}", server.url);
        // moto identifies a bucket's owner by the credentials.
        let authorization =
            "AWS4-HMAC-SHA256 Credential=id/20260101/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=0";
        let response =
            cluster.http.request(Method::PUT, url).header("authorization", authorization).body(bytes).send().await;
        assert!(response.unwrap().status().is_success(), "{path}");
    };
    put("", Vec::new()).await;
    for key in KEYS {
        put(&format!("/{key}"), content(key)).await;
    }
    let credentials = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")];
    import(&cluster, "s3://bucket", &["--endpoint", &server.url], &credentials).await;
    let missing =
        cluster.command(&["materials", "import", "s3://nothing", "--space", "lab", "--endpoint", &server.url]);
    let err = String::from_utf8(missing.stderr).unwrap();
    assert!(missing.status.code() == Some(1) && err.contains("NoSuchBucket"), "{err}");
}

/// A Swift container. Its server is killed on drop.
pub struct Container {
    /// Authentication URL.
    pub auth: String,
    token: String,
    url: String,
    _server: PythonServer,
}

/// Starts a Swift server with a container that has these files; `None` without Python.
pub async fn swift_container(cluster: &Cluster, name: &str, keys: &[&str]) -> Option<Container> {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/import/swift_server.py");
    let folder = cluster.dir.path().to_str().unwrap();
    let server = PythonServer::start(SWIFT, &[script, folder], cluster.dir.path())?;
    let auth = format!("{}/auth/v1.0", server.url);
    let login = cluster.http.get(&auth).header("x-auth-user", "test:tester").header("x-auth-key", "testing");
    let token = login.send().await.unwrap().headers()["x-auth-token"].to_str().unwrap().to_owned();
    let url = format!("{}/v1/AUTH_test/{name}", server.url);
    let put = async |path: &str, bytes: Vec<u8>| {
        let put = cluster.http.put(format!("{url}{path}")).header("x-auth-token", &token);
        let response = put.header("content-length", bytes.len()).body(bytes).send().await.unwrap();
        assert!(response.status().is_success(), "{path}: {}", response.status());
    };
    put("", Vec::new()).await;
    for key in keys {
        put(&format!("/{key}"), content(key)).await;
    }
    Some(Container { auth, token, url, _server: server })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_swift_container_is_imported() {
    let cluster = Cluster::start(1, 1).await;
    let Some(container) = swift_container(&cluster, "files", &KEYS).await else { return };
    let login = [("ST_AUTH", container.auth.as_str()), ("ST_USER", "test:tester"), ("ST_KEY", "testing")];
    import(&cluster, "swift://files", &[], &login).await;
    let source = format!("swift+{}/other.bin", container.url);
    let rejected = cluster.command(&["materials", "import", &source, "--space", "second"]);
    let err = String::from_utf8(rejected.stderr).unwrap();
    assert!(rejected.status.code() == Some(1) && err.contains("check the credentials"), "{err}");
    let mut allowed = cluster.program(&["materials", "import", &source, "--space", "second"]);
    assert!(allowed.env("OS_AUTH_TOKEN", &container.token).output().unwrap().status.success());
}
