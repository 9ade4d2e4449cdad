//! Imports from web servers: URL lists and dropped connections.

use crate::support::harness::{Cluster, noise};
use std::{
    fmt::Write as _,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    thread,
};

/// An MD5 that does not match the body.
const WRONG_MD5: &str = "Content-MD5: DMF1ucDxtqgxw5niaXcmYQ==\r\n";

/// Starts a server that can drop connections mid-response. It counts requests that start at offset 0.
fn serve(bytes: Arc<Vec<u8>>) -> (String, Arc<AtomicU32>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let downloads = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&downloads);
    thread::spawn(move || {
        for connection in listener.incoming().flatten() {
            let (bytes, downloads) = (Arc::clone(&bytes), Arc::clone(&counted));
            thread::spawn(move || respond(connection, &bytes, &downloads));
        }
    });
    (address, downloads)
}

fn respond(mut connection: TcpStream, bytes: &[u8], downloads: &AtomicU32) {
    let mut lines = BufReader::new(connection.try_clone().unwrap()).lines().map_while(Result::ok);
    let path = lines.next().unwrap_or_default();
    let headers: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let range = headers
        .iter()
        .find_map(|line| line.to_ascii_lowercase().strip_prefix("range: bytes=")?.strip_suffix('-')?.parse().ok());
    let from: usize = range.unwrap_or(0);
    downloads.fetch_add(u32::from(from == 0), Ordering::Relaxed);
    let mut head = match (range, path.contains("missing")) {
        (_, true) => "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n".to_owned(),
        (Some(from), _) => format!(
            "HTTP/1.1 206 Partial Content\r\nContent-Range: bytes {from}-{}/{}\r\n",
            bytes.len() - 1,
            bytes.len()
        ),
        (None, _) => "HTTP/1.1 200 OK\r\n".to_owned(),
    };
    if path.contains("wrong") {
        head.push_str(WRONG_MD5);
    }
    if path.contains("missing") {
        let _ = write!(connection, "{head}\r\n");
        return;
    }
    if !path.contains("endless") {
        let _ = write!(head, "Content-Length: {}\r\nETag: \"1\"\r\n", bytes.len() - from);
    }
    let end = if path.contains("broken") { bytes.len().min(from + 700_000) } else { bytes.len() };
    let _ = write!(connection, "{head}Content-Type: application/pdf\r\nConnection: close\r\n\r\n");
    let _ = connection.write_all(&bytes[from..end]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_url_list_is_imported_despite_dropped_connections() {
    let cluster = Cluster::start(1, 1).await;
    let bytes = Arc::new(noise(3_000_000, 1));
    let (server, downloads) = serve(Arc::clone(&bytes));
    let list = format!(
        "# documents\n{server}/P/6/broken%20one.pdf\n{server}/get?id=7 named/7.pdf\n{server}/endless\n{server}/wrong\n{server}/wrong-and-endless\n{server}/missing\nno address\n"
    );
    fs::write(cluster.dir.path().join("list.txt"), list).unwrap();
    let import = || {
        let output = cluster.command(&["materials", "import", "list.txt", "--space", "lab"]);
        (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let (status, out, err) = import();
    assert!(status == Some(6) && out.starts_with("3 stored"), "{out} {err}");
    for reason in ["arrived with the MD5 hash", "404 Not Found", "invalid URL"] {
        assert!(err.contains(reason), "{reason}: {err}");
    }
    for key in ["P/6/broken%20one.pdf", "named/7.pdf", "endless"] {
        let stored = cluster.get(&format!("{}/v1/spaces/lab/files/{key}", cluster.coordinators[0].url)).await;
        assert!(stored == *bytes, "{key}");
    }
    assert_eq!(cluster.client.files("lab", &Default::default()).await.unwrap().items.len(), 3);
    let before = downloads.load(Ordering::Relaxed);
    let (status, out, _) = import();
    // A file without a length or ETag is fetched again.
    assert!(status == Some(6) && out.starts_with("1 stored") && out.contains("2 already present"), "{out}");
    assert_eq!(downloads.load(Ordering::Relaxed) - before, 6, "one request for each address");

    let single = cluster.command_json(&[
        "materials",
        "import",
        &format!("{server}/a.pdf"),
        "--space",
        "lab",
        "--path",
        "single/",
    ]);
    assert_eq!(single["stored"], 1);
    let file = cluster.client.file_under("lab", "single/a.pdf").await.unwrap().unwrap();
    assert_eq!(file.media_type, "application/pdf");
    assert_eq!(cluster.command(&["materials", "import", "list.txt"]).status.code(), Some(2));
}
