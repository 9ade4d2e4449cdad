//! A small load generator: sequential requests on each of several keep-alive connections.
//!
//! It shares the CPU with the measured server, so it does as little as possible: it uses one thread, prebuilds requests
//! and parses only the status and length of responses.

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::response::{self, Framing, RESPONSE_MAX};
use crate::stats::percentile;

/// The first search among ten million materials can take more than a minute.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct LoadStats {
    pub(crate) requests: u64,
    pub(crate) bytes: u64,
    pub(crate) seconds: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) max_ms: f64,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct GetRequest {
    pub(crate) path: String,
    /// Byte range, or `None` for the whole file.
    pub(crate) range: Option<Range<u64>>,
}

impl From<String> for GetRequest {
    fn from(path: String) -> Self {
        GetRequest { path, range: None }
    }
}

impl GetRequest {
    /// Encodes the request.
    pub(crate) fn request(&self, host: SocketAddr) -> Vec<u8> {
        let range = match &self.range {
            Some(range) => format!("Range: bytes={}-{}\r\n", range.start, range.end.saturating_sub(1)),
            None => String::new(),
        };
        format!("GET {} HTTP/1.1\r\nHost: {host}\r\n{range}\r\n", self.path).into_bytes()
    }
}

/// Sends the requests with the given indexes (wrapping around) until all are sent or `duration` has elapsed.
///
/// Blocks the calling thread.
pub(crate) fn run(
    address: SocketAddr,
    requests: &Arc<Vec<Vec<u8>>>,
    numbers: Range<usize>,
    connections: usize,
    duration: Duration,
) -> io::Result<LoadStats> {
    samples(address, requests, numbers, connections, duration).map(|samples| LoadStats::of(&samples))
}

/// Like [`run`], but returns the timing of each response.
pub(crate) fn samples(
    address: SocketAddr,
    requests: &Arc<Vec<Vec<u8>>>,
    numbers: Range<usize>,
    connections: usize,
    duration: Duration,
) -> io::Result<LoadSamples> {
    block_on_local(async move {
        let mut open = Vec::new();
        for _ in 0..connections {
            open.push(HttpLoadClient { connection: Connection::open(address).await?, requests: Arc::clone(requests) });
        }
        drive_clients(open, numbers, duration).await
    })
}

/// A client that sends one request at a time.
pub(crate) trait LoadClient: 'static {
    /// Sends request `number` and returns the response length.
    async fn request(&mut self, number: usize) -> io::Result<usize>;
}

struct HttpLoadClient {
    connection: Connection,
    requests: Arc<Vec<Vec<u8>>>,
}

impl LoadClient for HttpLoadClient {
    async fn request(&mut self, number: usize) -> io::Result<usize> {
        Ok(self.connection.request(&self.requests[number % self.requests.len()]).await?.1)
    }
}

/// Raw timings of a load run.
#[derive(Debug)]
pub(crate) struct LoadSamples {
    pub(crate) started: Instant,
    /// Completion time since the start and latency of each response, in nanoseconds.
    pub(crate) times: Vec<(u64, u64)>,
    pub(crate) bytes: u64,
    pub(crate) seconds: f64,
}

/// Sends the numbered requests until all are sent or `duration` has elapsed. Must run in [`block_on_local`].
pub(crate) async fn drive_clients<C: LoadClient>(
    clients: Vec<C>,
    numbers: Range<usize>,
    duration: Duration,
) -> io::Result<LoadSamples> {
    let next = Rc::new(std::cell::RefCell::new(numbers));
    let started = Instant::now();
    let tasks: Vec<_> = clients
        .into_iter()
        .map(|mut client| {
            let next = Rc::clone(&next);
            tokio::task::spawn_local(async move {
                let (mut times, mut bytes) = (Vec::new(), 0);
                while started.elapsed() < duration {
                    let Some(number) = next.borrow_mut().next() else { break };
                    let sent_at = Instant::now();
                    bytes += client.request(number).await? as u64;
                    times.push((started.elapsed().as_nanos() as u64, sent_at.elapsed().as_nanos() as u64));
                }
                Ok::<_, io::Error>((times, bytes))
            })
        })
        .collect();
    let (mut times, mut bytes) = (Vec::new(), 0);
    for task in tasks {
        let (some, more) = task.await.map_err(io::Error::other)??;
        times.extend(some);
        bytes += more;
    }
    Ok(LoadSamples { started, times, bytes, seconds: started.elapsed().as_secs_f64() })
}

impl LoadStats {
    pub(crate) fn of(samples: &LoadSamples) -> LoadStats {
        let mut times: Vec<u64> = samples.times.iter().map(|(_, time)| *time).collect();
        times.sort_unstable();
        let milliseconds = |share| percentile(&times, share) as f64 / 1e6;
        LoadStats {
            requests: times.len() as u64,
            bytes: samples.bytes,
            seconds: samples.seconds,
            p50_ms: milliseconds(0.5),
            p99_ms: milliseconds(0.99),
            max_ms: milliseconds(1.0),
        }
    }
}

/// Sends one request on a new connection and returns the body.
///
/// Blocks the calling thread.
pub(crate) fn once(address: SocketAddr, request: &[u8]) -> io::Result<Vec<u8>> {
    block_on_local(async move {
        let mut connection = Connection::open(address).await?;
        let (head, _) = connection.request(request).await?;
        Ok(match head.framing {
            Framing::Length(len) => connection.buffer[head.len..head.len + len].to_vec(),
            Framing::Chunked => {
                let chunks = response::chunks(&connection.buffer, head.len)?;
                let pieces = chunks.map_or_else(Vec::new, |chunks| chunks.pieces);
                pieces.into_iter().flat_map(|piece| connection.buffer[piece].iter().copied()).collect()
            }
        })
    })
}

/// Runs `work` on a single-threaded runtime.
pub(crate) fn block_on_local<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    tokio::task::LocalSet::new().block_on(&runtime, work)
}

/// An HTTP/1.1 keep-alive connection.
pub(crate) struct Connection {
    address: SocketAddr,
    stream: TcpStream,
    buffer: Vec<u8>,
    /// The server sent `Connection: close`.
    closed: bool,
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr) -> io::Result<Self> {
        let stream = connect(address).await?;
        Ok(Connection { address, stream, buffer: vec![0; 64 * 1024], closed: false })
    }

    /// Sends a request and reads the response into the buffer. Returns the head and the body length.
    pub(crate) async fn request(&mut self, request: &[u8]) -> io::Result<(response::ResponseHead, usize)> {
        if self.closed {
            self.stream = connect(self.address).await?;
        }
        let result = tokio::time::timeout(RESPONSE_TIMEOUT, self.exchange(request)).await;
        let (head, body) = result.map_err(|_| io::Error::other("request timed out"))??;
        self.closed = head.closes;
        Ok((head, body))
    }

    async fn exchange(&mut self, request: &[u8]) -> io::Result<(response::ResponseHead, usize)> {
        self.stream.write_all(request).await?;
        let mut filled = 0;
        let head = loop {
            filled += self.read(filled).await?;
            if let Some(head) = response::head(&self.buffer[..filled])? {
                break head;
            }
        };
        match head.framing {
            Framing::Length(body) => {
                let whole = head.len + body;
                if self.buffer.len() < whole {
                    self.buffer.resize(whole, 0);
                }
                while filled < whole {
                    filled += self.read(filled).await?;
                }
                Ok((head, body))
            }
            Framing::Chunked => loop {
                if let Some(chunks) = response::chunks(&self.buffer[..filled], head.len)? {
                    return Ok((head, chunks.pieces.iter().map(Range::len).sum()));
                }
                if filled == self.buffer.len() && filled < RESPONSE_MAX {
                    self.buffer.resize(filled * 2, 0);
                }
                filled += self.read(filled).await?;
            },
        }
    }

    async fn read(&mut self, filled: usize) -> io::Result<usize> {
        match self.stream.read(&mut self.buffer[filled..]).await? {
            0 => Err(io::Error::other("the server closed the connection, or the response is too long")),
            count => Ok(count),
        }
    }
}

pub(crate) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    /// Starts a server that responds to every request with `head` and `body`, in two writes.
    fn server(head: String, body: Vec<u8>) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let (mut stream, head, body) = (stream.unwrap(), head.clone(), body.clone());
                std::thread::spawn(move || {
                    let mut request = [0; 1024];
                    while stream.read(&mut request).is_ok_and(|count| count > 0) {
                        if stream.write_all(head.as_bytes()).is_err()
                            || stream.write_all(&body).is_err()
                            || head.contains("close")
                        {
                            break;
                        }
                    }
                });
            }
        });
        address
    }

    fn two_requests(address: SocketAddr) -> Arc<Vec<Vec<u8>>> {
        Arc::new(["/a", "/b"].map(|path| GetRequest::from(path.to_owned()).request(address)).into())
    }

    #[test]
    fn responses_and_bytes_are_counted() {
        let address = server("HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n".into(), vec![7; 100_000]);
        let stats = run(address, &two_requests(address), 1..usize::MAX, 3, Duration::from_millis(300)).unwrap();
        assert!(stats.requests >= 3);
        assert_eq!(stats.bytes, stats.requests * 100_000);
        assert!(stats.p50_ms > 0.0 && stats.p99_ms >= stats.p50_ms && stats.seconds >= 0.3);
    }

    #[test]
    fn a_finite_run_sends_each_request_once() {
        let address = server("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n".into(), vec![7]);
        let stats = run(address, &two_requests(address), 3..10, 2, Duration::from_secs(10)).unwrap();
        assert_eq!((stats.requests, stats.bytes), (7, 7));
    }

    #[test]
    fn reconnects_when_the_server_closes_the_connection() {
        let address =
            server("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\n".into(), b"abc".to_vec());
        assert_eq!(run(address, &two_requests(address), 0..5, 1, Duration::from_secs(10)).unwrap().requests, 5);
    }

    #[test]
    fn a_chunked_body_is_reassembled() {
        let body = b"3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n".to_vec();
        let address = server("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n".into(), body);
        assert_eq!(once(address, &two_requests(address)[0]).unwrap(), b"abcde");
        assert_eq!(run(address, &two_requests(address), 0..4, 1, Duration::from_secs(10)).unwrap().bytes, 20);
    }

    #[test]
    fn range_header_is_inclusive() {
        let address = SocketAddr::from(([127, 0, 0, 1], 80));
        let request = GetRequest { path: "/x".into(), range: Some(10..20) }.request(address);
        assert_eq!(request, b"GET /x HTTP/1.1\r\nHost: 127.0.0.1:80\r\nRange: bytes=10-19\r\n\r\n");
    }
}
