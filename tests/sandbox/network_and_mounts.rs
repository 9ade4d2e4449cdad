//! Tests the sandbox's loopback interface and custom paths.

use crate::harness::{SandboxHarness, has_curl, has_python, mock_node, mount};
use microtome_pipeline::{API_PORT, AllowedHosts, Log, PROXY_PORT, Package, ProgramExit, Proxy};
use microtome_proto::pipeline::Resources;
use std::{fs, net::TcpListener};
use tokio::net::UnixListener;

/// Plain `curl` reaches the node's socket and, through the proxy, the granted host.
#[tokio::test(flavor = "multi_thread")]
async fn ports_lead_to_the_node_and_to_granted_hosts() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_curl() {
        return;
    }
    let [socket, proxy_socket] = ["socket", "proxy"].map(|name| harness.dir.path().join(name));
    let requests = mock_node(&socket);
    let [granted, other] = [(), ()].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [at, other_at] = [&granted, &other].map(|host| format!("localhost:{}", host.local_addr().unwrap().port()));
    std::thread::spawn(move || {
        let (mut program, mut request) = (granted.accept().unwrap().0, [0; 4096]);
        assert!(std::io::Read::read(&mut program, &mut request).unwrap() > 0);
        std::io::Write::write_all(&mut program, b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n").unwrap();
    });
    let hosts = vec![at.parse().unwrap()];
    let log = Log::create(&harness.dir.path().join("network")).unwrap();
    let allowed = AllowedHosts { named: hosts.clone(), hosts };
    let _proxy = Proxy::serve(UnixListener::bind(&proxy_socket).unwrap(), allowed, Some(&socket), log);
    let script = format!(
        "curl -s 'http://127.0.0.1:{API_PORT}/notify?direct'; export http_proxy=http://127.0.0.1:{PROXY_PORT}; \
         curl -s 'http://127.0.0.1:{API_PORT}/notify?by-proxy'; curl -s http://{at}/; curl -s -w '%{{http_code}}' http://{other_at}/; \
         unset http_proxy; curl -s http://{at}/ || echo no network"
    );
    let outcome = harness
        .with(&["sh", "-c", &script], |task| {
            task.socket = Some(socket);
            task.proxy = Some(proxy_socket);
        })
        .await;
    assert_eq!((outcome.ended, &*outcome.stderr), (ProgramExit::Code(0), ""));
    assert!(
        outcome.stdout.starts_with("hello\nlocalhost:") && outcome.stdout.ends_with("403no network"),
        "{}",
        outcome.stdout
    );
    for words in ["?direct ", "?by-proxy "] {
        let request = requests.recv().unwrap();
        assert!(request.contains(words), "{request}");
    }
    other.set_nonblocking(true).unwrap();
    assert!(other.accept().is_err(), "it was not granted");
}

/// Workers of R, Dask and PyTorch need this.
#[tokio::test]
async fn processes_can_connect_to_each_other() {
    let Some(harness) = SandboxHarness::new().await else { return };
    if !has_python() {
        return;
    }
    let script = "import socket; host = socket.create_server(('127.0.0.1', 0)); \
                  one = socket.create_connection(host.getsockname()); one.send(b'hello'); print(host.accept()[0].recv(5))";
    let outcome = harness.python(script, Resources::default()).await;
    assert_eq!((outcome.ended, &*outcome.stdout, &*outcome.stderr), (ProgramExit::Code(0), "b'hello'", ""));
}

/// Custom paths also apply to the process backend.
#[tokio::test]
async fn folders_are_mounted_at_the_manifests_paths() {
    let Some(mut harness) = SandboxHarness::new().await else { return };
    let folder = harness.package.folder.clone();
    let paths = "\n[paths]\ninputs = '/data/in'\noutputs = '/pipeline/out'\nlogs = '/data/log'\n";
    let manifest = fs::read_to_string(folder.join("pipeline.toml")).unwrap() + paths;
    fs::write(folder.join("pipeline.toml"), manifest).unwrap();
    harness.package = Package::open(&folder).unwrap();
    let file = harness.dir.path().join("file");
    fs::write(&file, "|file|").unwrap();
    let script = "cat /pipeline/data /data/in/a.svs /data/in/run.json; echo made > out/made; echo one > /data/log/a; \
                  printf two > /data/log/b; (echo > /pipeline/new) 2> /dev/null || echo; ls -d /inputs /outputs 2> /dev/null; exit 3";
    let outcome = harness.with(&["sh", "-c", script], |task| task.inputs = vec![mount(&file, "a.svs").unwrap()]).await;
    let stdout = "of the package|file|{}\n==> a <==\none\n==> b <==\ntwo";
    assert_eq!((outcome.ended, &*outcome.stdout, &*outcome.stderr), (ProgramExit::Code(3), stdout, ""));
    assert_eq!(fs::read_to_string(harness.outputs().join("made")).unwrap(), "made\n");
}
