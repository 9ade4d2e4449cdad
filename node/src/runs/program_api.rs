//! The API that a package program uses to read pixels of its inputs and to report progress. Each attempt has its own
//! Unix socket.

use super::{
    attempt_state::{AttemptHandle, COMPUTING_FRACTION},
    input::LocalInput,
    progress_parsing::ProgressNotice,
};
use crate::pixels::{
    calibration::calibrate,
    request_params::RegionParams,
    selection::Selected,
    slide_info::{DescriptionParams, describe},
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
use microtome_incoming_http::extract::{Json, Path, Query};
use microtome_pipeline::{Pixels, PixelsError, Region};
use microtome_proto::{Code, Problem, slide::SlideDescription};
use microtome_slide::{Selection, Slide, SlideError};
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

/// Maximum number of images being rendered or sent per run, unless it has reserved more processors. Kept low so that
/// viewers take priority.
const CONCURRENT_IMAGES: usize = 2;
/// Maximum number of concurrent connections per run.
const CONNECTIONS_MAX: usize = 64;
/// Maximum number of open slides per run. Each selection of channels or planes counts as one.
const OPEN_SLIDES_MAX: usize = 64;
/// Maximum length of a progress label in bytes.
const LABEL_LEN_MAX: usize = 200;

/// Rectangles of 32 µm cover the largest slides with fewer.
const TISSUE_SHARES_MAX: f64 = 4e6;

/// The socket's name in a run's folder.
const API: &str = "api.sock";

/// Serves the socket until dropped.
pub(super) struct RunApi {
    socket: PathBuf,
    shared: Arc<RunApiState>,
    serving: JoinHandle<()>,
}

struct RunApiState {
    token: String,
    inputs: Arc<Vec<LocalInput>>,
    slides: Mutex<HashMap<(String, Selection), Arc<Slide>>>,
    permits: Arc<Semaphore>,
    handle: AttemptHandle,
}

type ApiState = State<Arc<RunApiState>>;

impl RunApi {
    /// Serves a socket in `folder`. The generated token is valid for this socket only.
    pub(super) fn serve(
        inputs: Arc<Vec<LocalInput>>,
        cpus: u32,
        folder: &FsPath,
        handle: &AttemptHandle,
    ) -> io::Result<Self> {
        let listener = bind(folder, API)?;
        let listener = LimitedListener { listener, permits: Arc::new(Semaphore::new(CONNECTIONS_MAX)) };
        let shared = Arc::new(RunApiState {
            token: format!("{:032x}", rand::random::<u128>()),
            inputs,
            slides: Mutex::default(),
            permits: Arc::new(Semaphore::new(CONCURRENT_IMAGES.max(cpus as usize))),
            handle: handle.clone(),
        });
        let router = Router::new()
            .route("/notify", post(notify))
            .route("/v1/materials/{id}/slide", get(slide))
            .route("/v1/materials/{id}/tissue", get(tissue))
            .route("/regions/{id}", get(region))
            .route_layer(middleware::from_fn_with_state(Arc::clone(&shared), require_token))
            // This route has the token in its path.
            .route("/notify/{token}", any(notify_by_url))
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

impl Drop for RunApi {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

/// Requires the run's token. Without file system isolation, other processes could reach the socket.
async fn require_token(State(shared): ApiState, request: Request, next: Next) -> Response {
    let authorization =
        request.headers().get(header::AUTHORIZATION).and_then(|authorization| authorization.to_str().ok());
    match authorization.and_then(|authorization| authorization.strip_prefix("Bearer ")) {
        Some(token) if token == shared.token => next.run(request).await,
        _ => Problem::new(Code::Unauthorized, "missing or wrong token: send the value of MICROTOME_TOKEN")
            .into_response(),
    }
}

/// Body of `POST /notify`.
#[derive(Debug, Deserialize)]
struct NotifyBody {
    #[serde(default)]
    status: Option<String>,
    #[serde(default)]
    progress: Option<f64>,
    #[serde(default)]
    label: Option<String>,
}

async fn notify(State(shared): ApiState, Json(notice): Json<NotifyBody>) -> StatusCode {
    let text: Vec<_> = [notice.status, notice.label].into_iter().flatten().filter(|text| !text.is_empty()).collect();
    shared.report_progress(notice.progress, &text.join(": "));
    StatusCode::NO_CONTENT
}

/// Accepts progress with any method and body format, for programs that can only call a URL.
async fn notify_by_url(
    State(shared): ApiState,
    Path(token): Path<String>,
    RawQuery(query): RawQuery,
    body: Bytes,
) -> Result<StatusCode, Problem> {
    if token != shared.token {
        return Err(Problem::new(Code::Unauthorized, "wrong notification URL: use the value of NOTIFY_URL"));
    }
    let ProgressNotice { progress, label: text } = ProgressNotice::parse(&query.unwrap_or_default(), &body);
    shared.report_progress(progress, &text);
    Ok(StatusCode::NO_CONTENT)
}

/// An image that holds its permit until it has been sent.
struct ImageWithPermit {
    bytes: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for ImageWithPermit {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Limits the number of connections, because each uses one of the node's file descriptors.
struct LimitedListener {
    listener: UnixListener,
    permits: Arc<Semaphore>,
}

impl Listener for LimitedListener {
    type Io = InspectReader<UnixStream, Box<dyn FnMut(&[u8]) + Send>>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let (stream, address) = Listener::accept(&mut self.listener).await;
        // The closure holds the permit until the connection is dropped.
        (InspectReader::new(stream, Box::new(move |_| _ = &permit)), address)
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        self.listener.local_addr()
    }
}

impl RunApiState {
    fn report_progress(&self, progress: Option<f64>, text: &str) {
        if let Some(value) = progress.filter(|value| value.is_finite()) {
            self.handle.set_progress(value.clamp(0.0, 1.0) * COMPUTING_FRACTION);
        }
        let mut text: String = text.chars().filter(|char| !char.is_control()).collect();
        if !text.is_empty() {
            text.truncate(text.floor_char_boundary(LABEL_LEN_MAX));
            self.handle.set_label(&text);
        }
    }

    async fn permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        permit.map_err(|_| Problem::new(Code::NotReady, "the run has ended"))
    }

    fn input(&self, id: &str) -> Result<usize, Problem> {
        let found = self.inputs.iter().position(|input| input.id.as_str() == id);
        found.ok_or_else(|| Problem::new(Code::NotFound, format!("'{id}' is not an input of this run")))
    }

    /// Returns the input's slide, opening it on first use. Blocks.
    fn slide(&self, input: &LocalInput, selection: &Selection) -> Result<Arc<Slide>, Problem> {
        let key = (input.id.to_string(), selection.clone());
        if let Some(cached) = self.slides.lock().get(&key) {
            return Ok(Arc::clone(cached));
        }
        let opened = Arc::new(input.slide(selection).map_err(|error| input.problem(&error))?);
        let mut slides = self.slides.lock();
        if slides.len() >= OPEN_SLIDES_MAX {
            slides.clear();
        }
        slides.insert(key, Arc::clone(&opened));
        Ok(opened)
    }
}

/// For WebAssembly modules, which have no sockets.
impl Pixels for RunApiState {
    fn slide(&self, input: usize) -> Result<Vec<u8>, PixelsError> {
        let input = self.inputs.get(input).ok_or(PixelsError::NoInput)?;
        let slide = self.slide(input, &Selection::default()).map_err(|_| PixelsError::NoSlide)?;
        serde_json::to_vec(&describe(&slide, &Selection::default(), &input.id, &input.name))
            .map_err(|_| PixelsError::NoSlide)
    }

    fn region(&self, input: usize, region: Region) -> Result<Vec<u8>, PixelsError> {
        let input = self.inputs.get(input).ok_or(PixelsError::NoInput)?;
        let slide = self.slide(input, &Selection::default()).map_err(|_| PixelsError::NoSlide)?;
        let Region { level, x, y, width, height } = region;
        match slide.region(x, y, level, width, height) {
            Ok(pixels) => Ok(pixels.data),
            Err(SlideError::Outside(_) | SlideError::TooLarge(_)) => Err(PixelsError::NoRegion),
            Err(error) => {
                // Called only to log errors caused by this node.
                input.problem(&error);
                Err(PixelsError::NoSlide)
            }
        }
    }

    fn progress(&self, fraction: f64, label: &str) {
        self.report_progress(Some(fraction), label);
    }
}

async fn slide(
    State(shared): ApiState,
    Path(id): Path<String>,
    Query(params): Query<DescriptionParams>,
    Selected(selection): Selected,
) -> Result<axum::Json<SlideDescription>, Problem> {
    let index = shared.input(&id)?;
    let _permit = shared.permit().await?;
    run_blocking(move || {
        let input = &shared.inputs[index];
        let slide = shared.slide(input, &selection)?;
        let mut description = describe(&slide, &selection, &input.id, &input.name);
        description.corrected_mpp = slide.given_mpp();
        if params.calibration {
            let found = calibrate(&slide, &input.memo(&selection, &slide));
            description.calibration = Some(found.map_err(|error| input.problem(&error))?);
        }
        Ok(axum::Json(description))
    })
    .await
}

/// The sides of a grid's rectangles, in pixels of level 0.
#[derive(Debug, Deserialize)]
struct GridParams {
    w: f64,
    h: f64,
}

/// The share of tissue in each rectangle of a grid, row by row.
async fn tissue(
    State(shared): ApiState,
    Path(id): Path<String>,
    Query(GridParams { w, h }): Query<GridParams>,
    Selected(selection): Selected,
) -> Result<axum::Json<Vec<Vec<f32>>>, Problem> {
    let index = shared.input(&id)?;
    let _permit = shared.permit().await?;
    run_blocking(move || {
        let input = &shared.inputs[index];
        let slide = shared.slide(input, &selection)?;
        let top = &slide.levels()[0];
        let counts = [(top.width as f64 / w).ceil(), (top.height as f64 / h).ceil()];
        let fits = counts[0] >= 1.0 && counts[1] >= 1.0 && counts[0] * counts[1] <= TISSUE_SHARES_MAX;
        if !fits {
            let detail =
                format!("a grid must have 1 to {TISSUE_SHARES_MAX} rectangles: choose other sides than {w} × {h}");
            return Err(Problem::new(Code::BadRequest, detail));
        }
        let found = input.memo(&selection, &slide).calibration(&slide).map_err(|error| input.problem(&error))?;
        Ok(axum::Json(found.tissue_shares([w, h], counts.map(|count| count as usize))))
    })
    .await
}

async fn region(
    State(shared): ApiState,
    Path(id): Path<String>,
    Query(cut): Query<RegionParams>,
    Selected(selection): Selected,
) -> Result<Response, Problem> {
    if cut.icc.is_some() {
        return Err(Problem::new(Code::BadRequest, "programs cannot use 'icc'"));
    }
    let (region, index) = (cut.validated()?, shared.input(&id)?);
    let media_type = region.format.media_type();
    let permit = shared.permit().await?;
    let bytes = run_blocking(move || {
        let input = &shared.inputs[index];
        let slide = shared.slide(input, &selection)?;
        region.check(&slide, input.id.as_str())?;
        region.render(&slide, None).map_err(|error| input.problem(&region.with_place(&slide, error)))
    });
    // Hold the permit until the image has been sent.
    let sent = ImageWithPermit { bytes: bytes.await?, _permit: permit };
    Ok(([(header::CONTENT_TYPE, media_type)], Bytes::from_owner(sent)).into_response())
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let result = tokio::task::spawn_blocking(work).await;
    result.unwrap_or_else(|_| Err(Problem::new(Code::Internal, "cannot render the image")))
}
