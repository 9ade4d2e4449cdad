//! tus uploads under various interruptions.

use crate::fake_server::{FakeRequest, FakeServer, id, noise, ready, receiving};
use bytes::Bytes;
use microtome_client::{Client, ClientError, FileSource, Source, Upload};
use microtome_proto::{Code, material::Material};
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, UNIX_EPOCH},
};

const SIZE: usize = 3_000_000;

/// The bytes that a node has stored for an upload.
type StoredBytes = Arc<Mutex<Vec<u8>>>;

fn offset(request: FakeRequest, stored: &StoredBytes) {
    let offset = stored.lock().unwrap().len().to_string();
    request.respond(204, &[("upload-offset", &offset), ("tus-resumable", "1.0.0")], b"");
}

/// Stores at most `take` bytes. Responds only if that is the whole body.
fn take(mut request: FakeRequest, stored: &StoredBytes, take: usize) {
    assert_eq!(request.header("upload-offset"), stored.lock().unwrap().len().to_string());
    assert_eq!(request.header("content-type"), "application/offset+octet-stream");
    let length: usize = request.header("content-length").parse().unwrap();
    let body = request.body(take);
    stored.lock().unwrap().extend(&body);
    if body.len() == length {
        offset(request, stored);
    }
}

fn client(server: &str) -> Client {
    Client::new(vec![server.to_owned()], None)
}

async fn send(cluster: &Client, material: &Material, bytes: &[u8]) -> Result<(), ClientError> {
    send_within(Duration::from_secs(240), cluster, material, bytes).await
}

async fn send_within(
    standstill_max: Duration,
    cluster: &Client,
    material: &Material,
    bytes: &[u8],
) -> Result<(), ClientError> {
    let source: Arc<dyn Source> = Arc::new(Bytes::copy_from_slice(bytes));
    let upload = Upload::new(cluster, material, source, &|_| ()).unwrap().unwrap();
    upload.with_standstill_max(standstill_max).finish().await.map(drop)
}

#[tokio::test]
async fn a_file_is_uploaded_and_progress_is_reported() {
    let stored = StoredBytes::default();
    let node = {
        let stored = Arc::clone(&stored);
        FakeServer::start(move |request| match request.method.as_str() {
            "HEAD" => offset(request, &stored),
            _ => take(request, &stored, usize::MAX),
        })
    };
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("slide.svs");
    fs::write(&path, noise(SIZE)).unwrap();
    let durable = AtomicU64::new(0);
    let progress = |progress: microtome_client::Progress| {
        assert!(progress.durable <= progress.sent && progress.sent <= progress.size);
        durable.store(progress.durable, Ordering::SeqCst);
    };
    let material = receiving(SIZE, &format!("{}/v1/uploads/{}", node.url, id()));
    client(&node.url).upload(&material, Arc::new(FileSource::open(&path).unwrap()), &progress).await.unwrap();
    assert_eq!(*stored.lock().unwrap(), noise(SIZE));
    assert_eq!(durable.into_inner(), SIZE as u64);
}

/// After the interruption the node has fewer bytes than it received. Those that were not durable are sent again.
#[tokio::test]
async fn an_interrupted_upload_resumes_from_the_durable_offset() {
    let stored = StoredBytes::default();
    let node = {
        let stored = Arc::clone(&stored);
        FakeServer::start(move |request| match request.method.as_str() {
            "HEAD" => offset(request, &stored),
            "PATCH" if stored.lock().unwrap().is_empty() => {
                take(request, &stored, 1_500_000);
                stored.lock().unwrap().truncate(1 << 20);
            }
            "PATCH" => take(request, &stored, usize::MAX),
            _ => request.respond_json(&receiving(SIZE, &format!("http://{}/upload", "127.0.0.1:1"))),
        })
    };
    // The client looks up the upload's URL again and gets the same one.
    let url = format!("{}/v1/uploads/{}", node.url, id());
    let coordinator = {
        let url = url.clone();
        FakeServer::start(move |request| request.respond_json(&receiving(SIZE, &url)))
    };
    send(&client(&coordinator.url), &receiving(SIZE, &url), &noise(SIZE)).await.unwrap();
    assert_eq!(*stored.lock().unwrap(), noise(SIZE));
    assert_eq!(node.requests().iter().filter(|request| request.starts_with("PATCH")).count(), 2);
}

#[tokio::test]
async fn a_node_that_comes_back_at_another_address_is_found() {
    let stored = StoredBytes::default();
    let second = {
        let stored = Arc::clone(&stored);
        FakeServer::start(move |request| match request.method.as_str() {
            "HEAD" => offset(request, &stored),
            _ => take(request, &stored, usize::MAX),
        })
    };
    let first = {
        let stored = Arc::clone(&stored);
        FakeServer::start(move |request| match request.method.as_str() {
            "HEAD" if stored.lock().unwrap().is_empty() => offset(request, &stored),
            "PATCH" => take(request, &stored, 1 << 20),
            _ => request.reject(Code::NotReady),
        })
    };
    let (here, present) = (format!("{}/up", first.url), format!("{}/up", second.url));
    let coordinator = FakeServer::start(move |request| request.respond_json(&receiving(SIZE, &present)));
    let cluster = client(&coordinator.url);
    let source: Arc<dyn Source> = Arc::new(Bytes::from(noise(SIZE)));
    cluster.upload(&receiving(SIZE, &here), source, &|_| ()).await.unwrap();
    assert_eq!(*stored.lock().unwrap(), noise(SIZE));
}

#[tokio::test]
async fn an_offset_mismatch_refetches_the_offset() {
    let stored: StoredBytes = Arc::new(Mutex::new(noise(SIZE)[..1000].to_vec()));
    let node = {
        let stored = Arc::clone(&stored);
        let patches = AtomicU64::new(0);
        FakeServer::start(move |request| match request.method.as_str() {
            "PATCH" if patches.fetch_add(1, Ordering::SeqCst) == 0 => {
                stored.lock().unwrap().extend(&noise(SIZE)[1000..5000]);
                request.reject(Code::OffsetMismatch);
            }
            "PATCH" => take(request, &stored, usize::MAX),
            _ => offset(request, &stored),
        })
    };
    send(&client(&node.url), &receiving(SIZE, &format!("{}/up", node.url)), &noise(SIZE)).await.unwrap();
    assert_eq!(*stored.lock().unwrap(), noise(SIZE));
}

#[tokio::test]
async fn a_deleted_upload_is_reported_as_gone() {
    let node = FakeServer::start(|request| request.reject(Code::Gone));
    let url = format!("{}/up", node.url);
    let error = send(&client(&node.url), &receiving(9, &url), &noise(9)).await.unwrap_err();
    assert!(matches!(error, ClientError::UploadGone { url: gone } if gone == url));
}

/// The final response is lost, and the node no longer knows the upload because it has completed.
#[tokio::test]
async fn an_upload_with_a_lost_final_response_succeeds() {
    let stored = StoredBytes::default();
    let node = {
        let stored = Arc::clone(&stored);
        FakeServer::start(move |mut request| match request.method.as_str() {
            "PATCH" => stored.lock().unwrap().extend(request.body(usize::MAX)),
            "HEAD" if stored.lock().unwrap().is_empty() => offset(request, &stored),
            "HEAD" => request.reject(Code::NotFound),
            _ => request.respond_json(&ready(&noise(SIZE), &[])),
        })
    };
    send(&client(&node.url), &receiving(SIZE, &format!("{}/up", node.url)), &noise(SIZE)).await.unwrap();
    assert_eq!(stored.lock().unwrap().len(), SIZE);
}

#[tokio::test]
async fn a_permanent_error_is_returned_unchanged() {
    let node = FakeServer::start(|mut request| match request.method.as_str() {
        "HEAD" => offset(request, &StoredBytes::default()),
        _ => {
            let _ = request.body(usize::MAX);
            request.reject(Code::HashMismatch);
        }
    });
    let error = send(&client(&node.url), &receiving(9, &format!("{}/up", node.url)), &noise(9)).await.unwrap_err();
    assert_eq!(error.code(), Some(Code::HashMismatch));
}

#[tokio::test]
async fn a_stalled_upload_fails_with_a_remedy() {
    let node = FakeServer::start(|request| match request.method.as_str() {
        "HEAD" => offset(request, &StoredBytes::default()),
        "PATCH" => drop(request),
        _ => request.reject(Code::NotFound),
    });
    let material = receiving(9, &format!("{}/up", node.url));
    let sent = send_within(Duration::from_secs(3), &client(&node.url), &material, &noise(9)).await;
    let error = sent.unwrap_err();
    assert!(matches!(error, ClientError::UploadStopped { offset: 0, .. }), "{error}");
    assert!(error.to_string().contains("repeat the command"), "{error}");
    assert!(error.to_string().contains("repeat the command to resume"), "{error}");
}

#[tokio::test]
async fn an_empty_file_is_completed_by_a_patch() {
    let node = FakeServer::start(|request| offset(request, &StoredBytes::default()));
    send(&client(&node.url), &receiving(0, &format!("{}/up", node.url)), b"").await.unwrap();
    assert_eq!(node.requests(), ["HEAD /up", "PATCH /up"]);
}

/// Reports more bytes than it has, like a file that is truncated during the upload.
struct Shrunk(Bytes);

impl Source for Shrunk {
    fn name(&self) -> String {
        "shrunk.svs".to_owned()
    }
    fn size(&self) -> u64 {
        self.0.len() as u64 + 1
    }
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(buf, offset)
    }
}

#[tokio::test]
async fn a_file_that_shrinks_is_noticed() {
    let node = FakeServer::start(|request| match request.method.as_str() {
        "HEAD" => offset(request, &StoredBytes::default()),
        _ => take(request, &StoredBytes::default(), SIZE / 2),
    });
    let material = receiving(SIZE + 1, &format!("{}/up", node.url));
    let source = Arc::new(Shrunk(noise(SIZE).into()));
    let error = client(&node.url).upload(&material, source, &|_| ()).await.unwrap_err();
    assert!(matches!(&error, ClientError::SourceChanged { name, .. } if name == "shrunk.svs"), "{error}");
}

/// All bytes have arrived and only the check is pending, so changing the file does not affect them.
#[tokio::test]
async fn a_file_that_changes_after_it_has_arrived_is_stored_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("slide.svs");
    fs::write(&path, noise(SIZE)).unwrap();
    let stored = StoredBytes::default();
    let node = {
        let (path, stored) = (path.clone(), Arc::clone(&stored));
        FakeServer::start(move |mut request| match request.method.as_str() {
            "HEAD" => offset(request, &stored),
            "PATCH" if stored.lock().unwrap().is_empty() => {
                let body = request.body(usize::MAX);
                stored.lock().unwrap().extend(body);
                fs::write(&path, "another slide").unwrap();
                request.reject(Code::NotChecked);
            }
            "PATCH" => take(request, &stored, usize::MAX),
            _ => request.reject(Code::NotFound),
        })
    };
    let material = receiving(SIZE, &format!("{}/up", node.url));
    client(&node.url).upload(&material, Arc::new(FileSource::open(&path).unwrap()), &|_| ()).await.unwrap();
    assert_eq!(*stored.lock().unwrap(), noise(SIZE));
}

/// The file grows, is overwritten in place, or is replaced. The last chunk is never sent in any of these cases.
#[tokio::test]
async fn an_upload_of_a_changing_file_never_completes() {
    const LEN: u64 = 48 << 20;
    type Change = fn(&Path);
    let changes: [Change; 3] = [
        |path| File::options().append(true).open(path).unwrap().write_all(b"the last directory").unwrap(),
        |path| File::options().write(true).open(path).unwrap().write_all(b"II*").unwrap(),
        |path| {
            let temporary = path.with_extension("new");
            File::create(&temporary).unwrap().set_len(LEN).unwrap();
            fs::rename(temporary, path).unwrap();
        },
    ];
    for change in changes {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("slide.svs");
        File::create(&path).unwrap().set_len(LEN).unwrap();
        // Two writes within one tick of the kernel's clock cannot be distinguished.
        File::options().write(true).open(&path).unwrap().set_modified(UNIX_EPOCH).unwrap();
        let received = Arc::new(AtomicU64::new(0));
        let node = {
            let (path, received) = (path.clone(), Arc::clone(&received));
            FakeServer::start(move |request| match request.method.as_str() {
                "HEAD" => offset(request, &StoredBytes::default()),
                _ => {
                    change(&path);
                    received.fetch_add(request.drain(), Ordering::SeqCst);
                }
            })
        };
        let material = receiving(LEN as usize, &format!("{}/up", node.url));
        let source = Arc::new(FileSource::open(&path).unwrap());
        let error = client(&node.url).upload(&material, source, &|_| ()).await.unwrap_err();
        assert!(matches!(&error, ClientError::SourceChanged { expected: LEN, .. }), "{error}");
        assert!(error.to_string().contains("changed while it was sent"), "{error}");
        assert!(received.load(Ordering::SeqCst) < LEN);
    }
}
