//! The HTTP server: binding, accepting connections and graceful shutdown.

use crate::{
    base_path::BasePath,
    connection_slots::ConnectionSlots,
    connection_threads::{ConnectionThreads, InRuntime},
    direct_body::{SharedStream, StreamHandle},
    forwarded_headers::Proxies,
    header_timer::ReusableTimer,
    http2, iiif_address,
    linger::Lingering,
    owner_only::{OwnerOnly, let_page_name_its_origin},
    scheme::Scheme,
    tls::{AcceptedStream, Acceptor},
    unread_body::{UnreadRest, WatchedBody},
};
use axum::{Router, body::Body, response::IntoResponse as _};
use bytes::Bytes;
use futures_util::{FutureExt as _, future};
use http::{HeaderValue, Request, Response, header};
use http_body_util::{Either, Full};
use hyper::{
    body::{Body as _, Incoming},
    server::conn::http1,
    service::{Service as _, service_fn},
};
use hyper_util::{
    rt::TokioIo,
    server::graceful::{GracefulShutdown, Watcher},
    service::TowerToHyperService,
};
use microtome_proto::{Problem, internal::timer::Timer};
use rustix::net::{Shutdown, shutdown, sockopt::socket_acceptconn};
use std::{
    convert::Infallible,
    error::Error,
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    os::fd::AsFd as _,
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    runtime::Handle,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// Maximum size of a request head, including the URL, in bytes.
pub(crate) const HEAD_LEN_MAX: usize = 64 << 10;
/// Timeout for the TLS handshake and for a request's headers. Protects against slow clients.
const HEADER_TIMEOUT: Timer = Timer::from_secs(20).in_tests_of("slow_clients", 4);
/// A connection's buffer grows to this while a body arrives quickly. Each read costs a system call and an acknowledgement.
const BUFFER_LEN_MAX: usize = 256 << 10;
/// `TCP_USER_TIMEOUT`. The kernel closes a connection whose client stops reading, which releases the response's memory.
const STALL_TIMEOUT_MS: u32 = 120_000;
/// `TCP_NOTSENT_LOWAT`. Without it the kernel takes megabytes of a download that the client never reads.
const UNSENT_LEN_MAX: u32 = 128 << 10;
/// Bodies up to this size are always read through hyper.
const SMALL_BODY_LEN: u64 = 4096;
/// Time for requests in progress to finish at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Responds without blocking, before the router is called. Returning `None` passes the request to the router.
///
/// This is for the few routes where routing would dominate the cost, and must respond exactly as the router would. When
/// it responds, it may take the request's header map for the response. hyper reuses that map for the next request, so
/// nothing is allocated.
pub type FastPath = Arc<dyn Fn(&mut Request<Incoming>) -> Option<Response<Bytes>> + Send + Sync>;

/// Request extension with the client's IP address: the socket's peer, or the address reported by a trusted proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientIp(pub IpAddr);

/// Error from [`listen`].
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The address does not resolve.
    #[error("'{0}' is not a valid listen address: use HOST:PORT, such as 127.0.0.1:7400")]
    Address(String),
    /// The port is in use.
    #[error("{0} is taken by another program: stop that one, or choose another port with --listen")]
    InUse(SocketAddr),
    /// Any other I/O error.
    #[error("cannot listen on {0}: {1}")]
    Io(SocketAddr, io::Error),
}

/// Binds `address` (`HOST:PORT`; port 0 lets the system choose). Uses standard input instead if it is a socket that
/// already listens there.
///
/// # Errors
/// See [`ListenError`].
pub async fn listen(address: &str) -> Result<TcpListener, ListenError> {
    let resolved = address.to_socket_addrs().ok().and_then(|mut all| all.next());
    let address = resolved.ok_or_else(|| ListenError::Address(address.to_owned()))?;
    if let Some(listener) = take_passed_listener(address).map_err(|error| ListenError::Io(address, error))? {
        return TcpListener::from_std(listener).map_err(|error| ListenError::Io(address, error));
    }
    TcpListener::bind(address).await.map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => ListenError::InUse(address),
        _ => ListenError::Io(address, error),
    })
}

/// Returns standard input if it listens on `address`, as with inetd. This lets a parent choose a free port without a
/// race against other programs.
fn take_passed_listener(address: SocketAddr) -> io::Result<Option<std::net::TcpListener>> {
    let stdin = io::stdin();
    if !socket_acceptconn(&stdin).unwrap_or(false) {
        return Ok(None);
    }
    let listener = std::net::TcpListener::from(stdin.as_fd().try_clone_to_owned()?);
    if listener.local_addr()? != address {
        return Ok(None);
    }
    listener.set_nonblocking(true)?;
    Ok(Some(listener))
}

/// Serves `router` until `stop` is cancelled, then gives requests in progress a few seconds to finish.
///
/// With a `fast_path`, connections run on dedicated threads that stop when this returns. With an acceptor, the port also
/// accepts TLS. Forwarding headers are accepted from the proxies. Boxed so that the HTTP server is compiled only once.
#[inline(never)]
pub fn serve(
    listener: TcpListener,
    tls: Option<Acceptor>,
    proxies: Proxies,
    owner_only: Option<OwnerOnly>,
    fast_path: Option<FastPath>,
    router: Router,
    stop: CancellationToken,
) -> future::BoxFuture<'static, ()> {
    Box::pin(serve_unboxed(listener, tls, proxies, owner_only, fast_path, router, stop))
}

async fn serve_unboxed(
    listener: TcpListener,
    tls: Option<Acceptor>,
    proxies: Proxies,
    owner_only: Option<OwnerOnly>,
    fast_path: Option<FastPath>,
    router: Router,
    stop: CancellationToken,
) {
    let threads =
        if fast_path.is_some() { ConnectionThreads::start() } else { ConnectionThreads::on_current_runtime() };
    let (router, proxies) = (TowerToHyperService::new(router), Arc::new(proxies));
    let slots = ConnectionSlots::new();
    let graceful = GracefulShutdown::new();
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            accepted = accept(&listener, &slots) => accepted,
        };
        let (stream, peer, slot) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably out of file descriptors. Wait instead of spinning.
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let (fast_path, router, runtime) = (fast_path.clone(), router.clone(), Handle::current());
        let proxies = Arc::clone(&proxies);
        let owner_only = owner_only.clone();
        let dispatcher =
            Dispatcher { fast_path, router, runtime, peer, scheme: Scheme::Http, proxies, owner_only, refusal: None };
        let (watcher, tls, stop) = (graceful.watcher(), tls.clone(), stop.clone());
        threads.spawn(async move {
            if let Err(error) = connection(stream, tls, dispatcher, watcher, stop).await {
                tracing::debug!(error, "connection ended early");
            }
            drop(slot);
        });
    }
    // Refuse new clients immediately so that they fail over. Dropping the listener is not enough if standard input is
    // the same socket.
    let _ = shutdown(&listener, Shutdown::Both);
    let _ = timeout(SHUTDOWN_TIMEOUT, graceful.shutdown()).await;
}

async fn accept(
    listener: &TcpListener,
    slots: &ConnectionSlots,
) -> io::Result<(std::net::TcpStream, ClientIp, tokio::sync::OwnedSemaphorePermit)> {
    let slot = slots.take().await?;
    let (stream, from) = listener.accept().await?;
    let _ = stream.set_nodelay(true);
    let _ = rustix::net::sockopt::set_tcp_user_timeout(&stream, STALL_TIMEOUT_MS);
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_LEN_MAX);
    // Deregister the socket, so that the connection thread's runtime can take it over.
    Ok((stream.into_std()?, ClientIp(from.ip()), slot))
}

/// Serves one connection to its end.
async fn connection(
    stream: std::net::TcpStream,
    tls: Option<Acceptor>,
    mut dispatcher: Dispatcher,
    watcher: Watcher,
    stop: CancellationToken,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let stream = TcpStream::from_std(stream)?;
    if let Some(owner_only) = &dispatcher.owner_only {
        dispatcher.refusal = owner_only.check_connection(&stream).err().map(Arc::new);
    }
    let Some(tls) = tls else { return serve_http(Lingering::new(stream), dispatcher, watcher).await };
    match stop.run_until_cancelled(timeout(HEADER_TIMEOUT.get(), tls.open(stream))).await {
        None => Ok(()),
        Some(opened) => match opened?? {
            AcceptedStream::Plain(stream) => serve_http(stream, dispatcher, watcher).await,
            AcceptedStream::Encrypted(stream) => {
                dispatcher.scheme = Scheme::Https;
                if stream.get_ref().1.alpn_protocol() == Some(http2::ALPN) {
                    let (respond, stall_timeout) = (
                        move |request| dispatcher.dispatch(request, None),
                        Duration::from_millis(STALL_TIMEOUT_MS.into()),
                    );
                    return Ok(
                        Box::pin(http2::serve(stream, respond, watcher, stall_timeout, tls.stream_window)).await?
                    );
                }
                Box::pin(serve_http(stream, dispatcher, watcher)).await
            }
        },
    }
}

/// Serves HTTP/1.1 on a stream.
async fn serve_http(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    dispatcher: Dispatcher,
    watcher: Watcher,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let (stream, handle) = SharedStream::new(stream);
    let (stream, service) = (TokioIo::new(stream), service_fn(|request| dispatcher.dispatch(request, Some(&handle))));
    let mut builder = http1::Builder::new();
    builder.timer(ReusableTimer::default()).header_read_timeout(HEADER_TIMEOUT.get());
    builder.max_buf_size(BUFFER_LEN_MAX).max_header_size(HEAD_LEN_MAX);
    Ok(watcher.watch(builder.serve_connection(stream, service)).await?)
}

type DispatchResult = Result<Response<Either<Full<Bytes>, InRuntime<Body>>>, Infallible>;

/// Dispatches the requests of one connection.
#[derive(Clone)]
struct Dispatcher {
    fast_path: Option<FastPath>,
    router: TowerToHyperService<Router>,
    /// Runtime for the tasks that handlers spawn.
    runtime: Handle,
    peer: ClientIp,
    scheme: Scheme,
    proxies: Arc<Proxies>,
    owner_only: Option<OwnerOnly>,
    /// The answer to every request, if the connection is a stranger's.
    refusal: Option<Arc<Problem>>,
}

impl Dispatcher {
    fn check_stranger(&self, request: &Request<Incoming>) -> Result<(), Problem> {
        if let Some(refusal) = &self.refusal {
            return Err(Problem::clone(refusal));
        }
        match &self.owner_only {
            Some(owner_only) => owner_only.check_request(request.method(), request.headers()),
            None => Ok(()),
        }
    }

    /// Answers without reading the request's body.
    fn refuse(&self, mut response: Response<Body>, stream: Option<&StreamHandle>) -> future::Ready<DispatchResult> {
        if stream.is_some() {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        future::ready(Ok(response.map(|body| Either::Right(InRuntime::new(self.runtime.clone(), body)))))
    }

    /// Tries the fast path, then the router. `stream` is the connection, if the request has it to itself.
    fn dispatch(
        &self,
        mut request: Request<Incoming>,
        stream: Option<&StreamHandle>,
    ) -> impl Future<Output = DispatchResult> + Send + use<> {
        if let Err(problem) = self.check_stranger(&request) {
            return self.refuse(problem.into_response(), stream).left_future();
        }
        if let Some(base_path) = &self.proxies.base_path {
            base_path.remove_from(&mut request);
        }
        match self.fast_path.as_ref().and_then(|fast_path| fast_path(&mut request)) {
            Some(ready) => future::ready(Ok(ready.map(|bytes| Either::Left(Full::new(bytes))))).left_future(),
            None => {
                self.proxies.resolve(self.peer, self.scheme, &mut request);
                let mut location_base = None;
                if let Some(base_path) = &self.proxies.base_path {
                    if let Some(refusal) = base_path.s3_refusal(&request) {
                        return self.refuse(refusal, stream).left_future();
                    }
                    if BasePath::applies_to(request.headers()) {
                        location_base = Some(base_path.clone());
                    }
                }
                if let Some(uri) = iiif_address::usual_form(request.uri()) {
                    *request.uri_mut() = uri;
                }
                let lacks_logins = self.owner_only.is_some();
                let mut request = request.map(WatchedBody::new);
                let watch = stream.and_then(|stream| watch_body(&mut request, stream));
                let routed = self.router.call(request);
                let runtime = self.runtime.clone();
                let finished = async move {
                    let mut response = routed.await?;
                    if let Some(base_path) = location_base {
                        base_path.add_to_location(response.headers_mut());
                    }
                    if lacks_logins {
                        let_page_name_its_origin(response.headers_mut());
                    }
                    if let Some((stream, rest)) = watch
                        && (stream.is_taken_over() || !rest.discard().await)
                    {
                        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
                    }
                    Ok(response.map(|body| Either::Right(InRuntime::new(runtime, body))))
                };
                InRuntime::new(self.runtime.clone(), Box::pin(finished)).right_future()
            }
        }
    }
}

/// Lets the handler read a large body directly, and returns what tells afterwards whether the connection must close.
fn watch_body(request: &mut Request<WatchedBody>, stream: &StreamHandle) -> Option<(StreamHandle, UnreadRest)> {
    let rest = UnreadRest::of(request)?;
    if request.body().size_hint().lower() > SMALL_BODY_LEN {
        request.extensions_mut().insert(stream.clone());
    }
    Some((stream.clone(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, post};
    use std::thread;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        sync::Notify,
        task::JoinHandle,
    };

    fn thread_name() -> String {
        thread::current().name().unwrap_or_default().to_owned()
    }

    /// A server that responds with thread names.
    struct TestServer {
        address: SocketAddr,
        /// Notified when `/slow` starts.
        begun: Arc<Notify>,
        stop: CancellationToken,
        serving: JoinHandle<()>,
    }

    async fn started(fast_path: Option<FastPath>) -> TestServer {
        let elsewhere = || async {
            let (task, blocking) = (tokio::spawn(async { thread_name() }), tokio::task::spawn_blocking(thread_name));
            tokio::time::sleep(Duration::from_millis(1)).await;
            format!("{}, {}", task.await.unwrap(), blocking.await.unwrap())
        };
        let begun = Arc::new(Notify::new());
        let slow = {
            let begun = Arc::clone(&begun);
            || async move {
                begun.notify_one();
                tokio::time::sleep(Duration::from_millis(50)).await;
                "done"
            }
        };
        let rejected = || async { http::StatusCode::INSUFFICIENT_STORAGE };
        let router =
            Router::new().route("/routed", get(elsewhere)).route("/slow", get(slow)).route("/refused", post(rejected));
        let listener = listen("127.0.0.1:0").await.unwrap();
        let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
        TestServer {
            address,
            begun,
            stop: stop.clone(),
            serving: tokio::spawn(serve(listener, None, Proxies::default(), None, fast_path, router, stop)),
        }
    }

    fn fast_path() -> Option<FastPath> {
        Some(Arc::new(|request| (request.uri().path() == "/fast").then(|| Response::new(thread_name().into()))))
    }

    async fn fetch(address: SocketAddr, path: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nhost: here\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_fast_path_runs_on_connection_threads_and_spawned_tasks_do_not() {
        let TestServer { address, .. } = started(fast_path()).await;
        assert!(fetch(address, "/fast").await.starts_with("connections-"));
        let routed = fetch(address, "/routed").await;
        assert!(routed.len() > 4 && !routed.contains("connections-"), "{routed}");
    }

    #[tokio::test]
    async fn without_a_fast_path_no_threads_are_started() {
        let TestServer { address, .. } = started(None).await;
        assert!(!fetch(address, "/routed").await.contains("connections-"));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_rejection_reaches_a_client_that_sends_a_large_body() {
        let TestServer { address, .. } = started(None).await;
        let mut stream = TcpStream::connect(address).await.unwrap();
        let body = vec![0; 32 << 20];
        let head = format!("POST /refused HTTP/1.1\r\nhost: here\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(head.as_bytes()).await.unwrap();
        stream.write_all(&body).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with("HTTP/1.1 507"), "{response}");
        assert!(response.contains("connection: close"), "the client must not send its next request there: {response}");
    }

    #[tokio::test]
    async fn shutdown_finishes_active_requests_and_closes_idle_connections() {
        let TestServer { address, begun, stop, serving } = started(fast_path()).await;
        let mut idle = TcpStream::connect(address).await.unwrap();
        idle.write_all(b"GET /fast HTTP/1.1\r\nhost: here\r\n\r\n").await.unwrap();
        assert!(idle.read(&mut [0; 1024]).await.unwrap() > 0);
        let in_progress = tokio::spawn(fetch(address, "/slow"));
        begun.notified().await;
        stop.cancel();
        assert_eq!(in_progress.await.unwrap(), "done");
        assert_eq!(idle.read(&mut [0; 1024]).await.unwrap(), 0);
        timeout(SHUTDOWN_TIMEOUT / 2, serving).await.unwrap().unwrap();
    }
}
