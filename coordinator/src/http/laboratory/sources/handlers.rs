//! Attaches, shows, scans and detaches sources.

use crate::{
    core::{
        data::{
            commands::{command::Command, sources::SourceCommand},
            records::{
                actor::Actor,
                nodes::Nodes,
                sources::{SourceRecord, Sources},
            },
            state::reader::TableReader as _,
        },
        laboratory::sources::roots,
    },
    http::{App, Shared, access::RequestActor, validate},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, Problem,
    limits::{FILE_KEY_LEN_MAX, POPULATION_MAX, SOURCE_PATTERNS_MAX},
    source::{AttachSource, RequestScan, Source},
};

type Shown = Result<axum::Json<Source>, Problem>;

pub(super) async fn list(State(app): Shared) -> Result<axum::Json<Vec<Source>>, Problem> {
    app.read(|snapshot| snapshot.sources()).await.map(axum::Json)
}

pub(super) async fn show(State(app): Shared, Extension(caller): Extension<Caller>, Path(space): Path<String>) -> Shown {
    app.group.linearize_by_lease().await?;
    app.shown_source(app.stored_space(&caller, &space)?)
}

pub(super) async fn attach(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    RequestActor(by): RequestActor,
    Json(request): Json<AttachSource>,
) -> Shown {
    let space = app.stored_space(&caller, &space)?;
    validate::space_name(&space)?;
    if request.location.len() > FILE_KEY_LEN_MAX {
        return Err(validate::bad_request(format!("location has more than {FILE_KEY_LEN_MAX} bytes")));
    }
    let patterns = request.exclude.as_deref().unwrap_or_default();
    if patterns.len() > SOURCE_PATTERNS_MAX || patterns.iter().any(|it| !(1..=FILE_KEY_LEN_MAX).contains(&it.len())) {
        let limit = format!("exclude takes up to {SOURCE_PATTERNS_MAX} patterns of 1 to {FILE_KEY_LEN_MAX} bytes");
        return Err(validate::bad_request(limit));
    }
    if request.population > Some(POPULATION_MAX) {
        return Err(validate::bad_request(format!("population must be at most {POPULATION_MAX}")));
    }
    for node in request.nodes.iter().flatten() {
        if app.read_state(|view| view.get_record::<Nodes>(node))?.is_none() {
            return Err(Problem::new(Code::NotFound, format!("there is no node {node}")));
        }
    }
    let earlier = app.read(|snapshot| snapshot.view.get_record::<Sources>(&space)).await?;
    let settings = roots::resolve(&app.config.source_roots.get(), request, earlier.map(|source| source.settings))?;
    app.administer_source(by, space, SourceCommand::Attach(settings)).await
}

pub(super) async fn scan(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    RequestActor(by): RequestActor,
    Json(request): Json<RequestScan>,
) -> Shown {
    app.administer_source(by, app.stored_space(&caller, &space)?, SourceCommand::RequestScan(request)).await
}

pub(super) async fn detach(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    RequestActor(by): RequestActor,
) -> Shown {
    app.administer_source(by, app.stored_space(&caller, &space)?, SourceCommand::Detach).await
}

impl App {
    pub(super) fn require_source(&self, space: &String) -> Result<SourceRecord, Problem> {
        let source = self.read_state(|view| view.get_record::<Sources>(space))?;
        source.ok_or_else(|| Problem::new(Code::NotFound, format!("the space '{space}' has no source")))
    }

    fn shown_source(&self, space: String) -> Shown {
        let source = self.require_source(&space)?;
        self.read_local(|snapshot| snapshot.source(space, source)).map(axum::Json)
    }

    async fn administer_source(&self, by: Option<Actor>, space: String, step: SourceCommand) -> Shown {
        let keeps_its_place = match &step {
            SourceCommand::Attach(settings) => {
                let earlier = self.read_state(|view| view.get_record::<Sources>(&space))?;
                earlier.is_some_and(|it| {
                    (it.settings.place, it.settings.nodes) == (settings.place.clone(), settings.nodes.clone())
                })
            }
            step => *step != SourceCommand::Detach,
        };
        self.change_source(by, &space, step).await?;
        if !keeps_its_place {
            self.control.observe(|observed| observed.sources.remove(&space));
        }
        self.control.notify_nodes(self.control.nodes_up()?.iter().map(|(node, _)| node));
        self.shown_source(space)
    }

    pub(super) async fn change_source(
        &self,
        by: Option<Actor>,
        space: &str,
        step: SourceCommand,
    ) -> Result<(), Problem> {
        self.group.propose_by(by, Command::Source { space: space.to_owned(), step }).await?.into_result().map(drop)
    }
}
