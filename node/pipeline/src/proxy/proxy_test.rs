//! Tests the proxy against servers on loopback.

use super::*;
use std::{
    io::{Read as _, Write as _},
    net::TcpListener,
    os::unix::net,
    thread,
};

/// A host that answers each request with the text `hello` and the request itself. Returns its port.
fn host() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for connection in listener.incoming() {
            let (mut connection, mut request) = (connection.unwrap(), [0; 4096]);
            let len = connection.read(&mut request).unwrap();
            let body = [b"hello ", &request[..len]].concat();
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
            connection.write_all(&[head.as_bytes(), &body].concat()).unwrap();
        }
    });
    port
}

#[tokio::test(flavor = "multi_thread")]
async fn only_granted_hosts_are_reached_and_all_are_logged() {
    let dir = tempfile::tempdir().unwrap();
    let (socket, log) = (dir.path().join("proxy"), Log::create(&dir.path().join("log")).unwrap());
    let (granted, other) = (host(), host());
    let hosts = vec![format!("localhost:{granted}").parse().unwrap()];
    let allowed = AllowedHosts { named: hosts.clone(), hosts };
    let api = dir.path().join("api");
    let node = net::UnixListener::bind(&api).unwrap();
    let proxy = Proxy::serve(UnixListener::bind(&socket).unwrap(), allowed, Some(&api), log.clone());
    let send = |request: String| {
        let mut program = net::UnixStream::connect(&socket).unwrap();
        program.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        program.read_to_string(&mut response).unwrap();
        response
    };
    let get = |url: String| send(format!("GET {url} HTTP/1.1\r\nHost: x\r\n\r\n"));
    for _ in 0..2 {
        assert!(get(format!("http://localhost:{granted}/a")).contains("hello GET /a HTTP/1.1"));
    }
    let tunnel = send(format!("CONNECT localhost:{granted} HTTP/1.1\r\n\r\nanything"));
    assert!(tunnel.starts_with("HTTP/1.1 200") && tunnel.ends_with("hello anything"), "{tunnel}");
    for url in [format!("http://localhost:{other}/"), format!("http://127.0.0.1:{granted}/")] {
        let response = get(url);
        assert!(response.starts_with("HTTP/1.1 403") && response.contains("not granted"), "{response}");
    }
    let answering = thread::spawn(move || {
        let (mut program, mut request) = (node.accept().unwrap().0, [0; 100]);
        let len = program.read(&mut request).unwrap();
        program.write_all(&request[..len]).unwrap();
    });
    assert!(get(format!("http://127.0.0.1:{API_PORT}/notify")).starts_with("GET /notify HTTP/1.1"));
    answering.join().unwrap();

    log.close();
    let text = std::fs::read_to_string(dir.path().join("log")).unwrap();
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], format!("network: localhost:{granted}"));
    assert!(lines[1].starts_with(&format!("network: localhost:{other} is refused")) && lines.len() == 3, "{text}");
    drop(proxy);
    let gone = || net::UnixStream::connect(&socket).is_err();
    while !gone() {
        sleep(Duration::from_millis(5)).await;
    }
}
