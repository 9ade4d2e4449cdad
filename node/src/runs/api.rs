//! The API that a package program uses to read pixels of its inputs and to report progress. Each attempt has its own
//! Unix socket.

use super::{attempt::COMPUTING_SHARE, input::Input, notice::Notice as Told, progress::Handle};
use crate::{
    http::{Cut, describe},
    pixels::{Format, JPEG_QUALITY},
};
use axum::{
    Router,
    extract::{RawQuery, Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse as _, Response},
    routing::{any, get, post},
    serve::Listener,
};
use bytes::Bytes;
use microtome_pipeline::{Pixels, Refused, Region};
use microtome_proto::{Code, Problem, slide::SlideInfo};
use microtome_server::extract::{Json, Path, Query};
use microtome_slide::{Slide, SlideError, encode};
use parking_lot::Mutex;
use serde::Deserialize;
use std::{
    collections::HashMap,
    io,
    os::fd::AsRawFd as _,
    path::{Path as FsPath, PathBuf},
    sync::Arc,
};
use tokio::{
    net::{UnixListener, UnixStream, unix::SocketAddr},
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinHandle,
};
use tokio_util::io::InspectReader;

/// Maximum number of images being rendered or sent per run. Kept low so that viewers take priority.
const PICTURES_AT_ONCE: usize = 2;
/// Maximum number of concurrent connections per run.
const CONNECTIONS_MAX: usize = 64;
/// Maximum length of a progress label in bytes.
const LABEL_LEN_MAX: usize = 200;

/// The socket's name in a run's folder.
const API: &str = "api.sock";

/// Serves the socket until dropped.
pub(super) struct Api {
    socket: PathBuf,
    shared: Arc<Shared>,
    serving: JoinHandle<()>,
}

struct Shared {
    token: String,
    inputs: Arc<Vec<Input>>,
    slides: Mutex<HashMap<String, Arc<Slide>>>,
    turns: Arc<Semaphore>,
    handle: Handle,
}

type Asked = State<Arc<Shared>>;

impl Api {
    /// Serves a socket in `folder`. The generated token is valid for this socket only.
    pub(super) fn serve(inputs: Arc<Vec<Input>>, folder: &FsPath, handle: &Handle) -> io::Result<Self> {
        let listener = bind(folder, API)?;
        let listener = Bounded { listener, room: Arc::new(Semaphore::new(CONNECTIONS_MAX)) };
        let shared = Arc::new(Shared {
            token: format!("{:032x}", rand::random::<u128>()),
            inputs,
            slides: Mutex::default(),
            turns: Arc::new(Semaphore::new(PICTURES_AT_ONCE)),
            handle: handle.clone(),
        });
        let router = Router::new()
            .route("/notify", post(notify))
            .route("/v1/materials/{id}/slide", get(slide))
            .route("/regions/{id}", get(region))
            .route_layer(middleware::from_fn_with_state(Arc::clone(&shared), guard))
            // This route has the token in its path.
            .route("/notify/{token}", any(notify_by_address))
            .with_state(Arc::clone(&shared));
        let serving = tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::warn!(%error, "the API socket of a run stopped serving");
            }
        });
        Ok(Self { socket: folder.join(API), shared, serving })
    }

    pub(super) fn socket(&self) -> &FsPath {
        &self.socket
    }

    pub(super) fn token(&self) -> &str {
        &self.shared.token
    }

    /// In-process access to the same API, for WebAssembly modules.
    pub(super) fn pixels(&self) -> Arc<dyn Pixels> {
        Arc::clone(&self.shared) as Arc<dyn Pixels>
    }
}

/// Binds a socket in `folder`. Goes through `/proc/self/fd`, because socket paths are limited to 108 bytes.
pub(super) fn bind(folder: &FsPath, name: &str) -> io::Result<UnixListener> {
    let opened = std::fs::File::open(folder)?;
    UnixListener::bind(format!("/proc/self/fd/{}/{name}", opened.as_raw_fd()))
}

impl Drop for Api {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

/// Requires the run's token. Without file system isolation, other processes could reach the socket.
async fn guard(State(shared): Asked, request: Request, next: Next) -> Response {
    let given = request.headers().get(header::AUTHORIZATION).and_then(|given| given.to_str().ok());
    match given.and_then(|given| given.strip_prefix("Bearer ")) {
        Some(token) if token == shared.token => next.run(request).await,
        _ => Problem::new(Code::Unauthorized, "missing or wrong token: send the value of MICROTOME_TOKEN").into_response(),
    }
}

/// Body of `POST /notify`.
#[derive(Debug, Deserialize)]
struct Notice {
    #[serde(default)]
    status: Option<String>,
    #[serde(default)]
    progress: Option<f64>,
    #[serde(default)]
    label: Option<String>,
}

async fn notify(State(shared): Asked, Json(notice): Json<Notice>) -> StatusCode {
    let words: Vec<_> = [notice.status, notice.label].into_iter().flatten().filter(|text| !text.is_empty()).collect();
    shared.told(notice.progress, &words.join(": "));
    StatusCode::NO_CONTENT
}

/// Accepts progress with any method and body format, for programs that can only call a URL.
async fn notify_by_address(
    State(shared): Asked,
    Path(token): Path<String>,
    RawQuery(query): RawQuery,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    if token != shared.token {
        return Err(Problem::new(Code::Unauthorized, "wrong notification URL: use the value of NOTIFY_URL"));
    }
    let Told { progress, words } = Told::of(&query.unwrap_or_default(), &body);
    shared.told(progress, &words);
    Ok(StatusCode::NO_CONTENT)
}

/// An image that holds its permit until it has been sent.
struct Sent {
    bytes: Vec<u8>,
    _turn: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Sent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Limits the number of connections, because each uses one of the node's file descriptors.
struct Bounded {
    listener: UnixListener,
    room: Arc<Semaphore>,
}

impl Listener for Bounded {
    type Io = InspectReader<UnixStream, Box<dyn FnMut(&[u8]) + Send>>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        let place = Arc::clone(&self.room).acquire_owned().await;
        let (stream, address) = Listener::accept(&mut self.listener).await;
        // The closure holds the permit until the connection is dropped.
        (InspectReader::new(stream, Box::new(move |_| _ = &place)), address)
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        self.listener.local_addr()
    }
}

impl Shared {
    fn told(&self, progress: Option<f64>, words: &str) {
        if let Some(value) = progress.filter(|value| value.is_finite()) {
            self.handle.is_at(value.clamp(0.0, 1.0) * COMPUTING_SHARE);
        }
        let mut words: String = words.chars().filter(|char| !char.is_control()).collect();
        if !words.is_empty() {
            words.truncate(words.floor_char_boundary(LABEL_LEN_MAX));
            self.handle.begin(&words);
        }
    }

    async fn turn(&self) -> Result<OwnedSemaphorePermit, Problem> {
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        turn.map_err(|_| Problem::new(Code::NotReady, "the run has ended"))
    }

    fn input(&self, id: &str) -> Result<usize, Problem> {
        let found = self.inputs.iter().position(|input| input.id.as_str() == id);
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("'{id}' is not an input of this run")))
    }

    /// Returns the input's slide, opening it on first use. Blocks.
    fn slide(&self, input: &Input) -> Result<Arc<Slide>, Problem> {
        if let Some(known) = self.slides.lock().get(input.id.as_str()) {
            return Ok(Arc::clone(known));
        }
        let opened = Arc::new(input.slide().map_err(|error| input.problem(&error))?);
        self.slides.lock().insert(input.id.to_string(), Arc::clone(&opened));
        Ok(opened)
    }
}

/// For WebAssembly modules, which have no sockets.
impl Pixels for Shared {
    fn slide(&self, input: usize) -> Result<Vec<u8>, Refused> {
        let input = self.inputs.get(input).ok_or(Refused::NoInput)?;
        let slide = self.slide(input).map_err(|_| Refused::NoSlide)?;
        serde_json::to_vec(&describe(&slide, &input.id, &input.name)).map_err(|_| Refused::NoSlide)
    }

    fn region(&self, input: usize, region: Region) -> Result<Vec<u8>, Refused> {
        let input = self.inputs.get(input).ok_or(Refused::NoInput)?;
        let slide = self.slide(input).map_err(|_| Refused::NoSlide)?;
        let Region { level, x, y, width, height } = region;
        match slide.region(x, y, level, width, height) {
            Ok(pixels) => Ok(pixels.data),
            Err(SlideError::Outside(_) | SlideError::TooLarge(_)) => Err(Refused::NoRegion),
            Err(error) => {
                // Called only to log errors caused by this node.
                input.problem(&error);
                Err(Refused::NoSlide)
            }
        }
    }

    fn progress(&self, fraction: f64, label: &str) {
        self.told(Some(fraction), label);
    }
}

async fn slide(State(shared): Asked, Path(id): Path<String>) -> Result<axum::Json<SlideInfo>, Problem> {
    let index = shared.input(&id)?;
    let _turn = shared.turn().await?;
    on_a_thread(move || {
        let input = &shared.inputs[index];
        Ok(axum::Json(describe(&*shared.slide(input)?, &input.id, &input.name)))
    })
    .await
}

async fn region(State(shared): Asked, Path(id): Path<String>, Query(cut): Query<Cut>) -> Result<Response, Problem> {
    let (region, index) = (cut.checked()?, shared.input(&id)?);
    let turn = shared.turn().await?;
    let bytes = on_a_thread(move || {
        let input = &shared.inputs[index];
        let slide = shared.slide(input)?;
        if region.level >= slide.levels().len() {
            let detail = format!("{} has {} levels, not {}", input.id, slide.levels().len(), region.level);
            return Err(Problem::new(Code::OutsideSlide, detail));
        }
        let cut =
            slide.region(region.x, region.y, region.level, region.width, region.height).and_then(|pixels| match region
                .format
            {
                Some(Format::Jpeg) => encode::jpeg(&pixels, JPEG_QUALITY),
                Some(Format::Png) => encode::png(&pixels),
                None => Ok(pixels.data),
            });
        cut.map_err(|error| input.problem(&error))
    });
    let media_type = region.format.map_or("application/octet-stream", Format::media_type);
    // Hold the permit until the image has been sent.
    let sent = Sent { bytes: bytes.await?, _turn: turn };
    Ok(([(header::CONTENT_TYPE, media_type)], Bytes::from_owner(sent)).into_response())
}

async fn on_a_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let worked = tokio::task::spawn_blocking(work).await;
    worked.unwrap_or_else(|_| Err(Problem::new(Code::Internal, "cannot render the image")))
}
