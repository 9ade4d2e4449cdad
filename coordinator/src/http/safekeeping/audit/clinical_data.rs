//! What a route gives out about patients, and how that reaches the audit log.

use super::read_log::note_read;
use crate::{
    core::{
        data::{
            records::{actor::Actor, runs::Runs},
            state::reader::TableReader as _,
        },
        laboratory::{search::rows::SelectedFile, shares::validity::ValidShare},
        safekeeping::audit::reads::{place, place_of},
    },
    http::{App, access::RequestActor},
};
use axum::{
    RequestPartsExt as _,
    extract::{FromRequestParts, RawPathParams, Request, State},
    http::request::Parts,
    middleware::Next,
    response::Response,
};
use microtome_proto::{
    MaterialId, Problem,
    account::Case,
    material::{Material, StorageOptions},
    run::Run,
};
use std::{collections::BTreeSet, sync::Arc};

pub(crate) const READ_ANNOTATIONS: &str = "read_annotations";
pub(crate) const READ_ATTRIBUTES: &str = "read_attributes";
/// Its description, announcement or consultations.
pub(crate) const READ_CASE: &str = "read_case";
pub(crate) const READ_NOTES: &str = "read_notes";
/// Many records at once, for another site or a recovery.
pub(crate) const READ_RECORDS: &str = "read_records";
pub(crate) const READ_RESULTS: &str = "read_results";
const READ_TABLE: &str = "read_table";

/// What the answers of a route can say about a patient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gives {
    Nothing,
    /// Only what files, cases and holds are known by, such as names and barcodes. That gets no entry.
    Names,
    /// Clinical data. The entry comes from a node, from the change that is made, or from the handler's [`Reader`].
    Recorded,
    /// Clinical data in every answer. [`record`] records this action, for what the path names.
    Always(&'static str),
}

impl Gives {
    /// For the API description.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Names => "names",
            Self::Recorded | Self::Always(_) => "clinical data",
        }
    }
}

/// Extractor by which a handler says what its answer has. The answer waits until that is in the audit log.
pub(crate) struct Reader {
    app: Arc<App>,
    /// `None` for a server.
    by: Option<Actor>,
}

impl FromRequestParts<Arc<App>> for Reader {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        Ok(Self::new(app, RequestActor::of(app, parts).await?.0))
    }
}

impl Reader {
    fn new(app: &Arc<App>, by: Option<Actor>) -> Self {
        // A handler may use it on another thread.
        note_read();
        Self { app: Arc::clone(app), by }
    }

    pub(in crate::http) fn of_link(app: &Arc<App>, share: &ValidShare, address: String) -> Self {
        Self::new(app, Some(Actor { name: share.id.to_string(), user: None, address }))
    }

    fn got<'a>(&self, action: &str, things: impl IntoIterator<Item = (&'a str, String)>) {
        if let Some(by) = &self.by {
            self.app.reads.add_new(by, action, things);
        }
    }

    /// Records a read of the files or cases with these ids.
    pub(in crate::http) fn got_all<'a>(&self, action: &str, ids: impl IntoIterator<Item = &'a str>) {
        self.got(action, ids.into_iter().map(|id| (id, id.to_owned())));
    }

    pub(in crate::http) fn got_file(&self, file: &Material) {
        if !file.terms.metadata.is_empty() {
            self.got_all(READ_ATTRIBUTES, [file.id.as_str()]);
        }
    }

    pub(in crate::http) fn got_files<'a>(&self, files: impl IntoIterator<Item = &'a Material>) {
        let described = files.into_iter().filter(|file| !file.terms.metadata.is_empty());
        self.got_attributes(described.map(|file| (&file.id, &file.terms)));
    }

    pub(in crate::http) fn got_attributes<'a>(
        &self,
        files: impl IntoIterator<Item = (&'a MaterialId, &'a StorageOptions)>,
    ) {
        self.got(READ_ATTRIBUTES, files.into_iter().map(|(id, terms)| (id.as_str(), place_of(id, terms))));
    }

    pub(in crate::http) fn got_rows<'a>(&self, files: impl IntoIterator<Item = &'a SelectedFile>) {
        self.got(READ_ATTRIBUTES, files.into_iter().map(|file| (file.id.as_str(), place_of_row(file))));
    }

    pub(in crate::http) fn got_results<'a>(&self, files: impl IntoIterator<Item = &'a SelectedFile>) {
        self.got(READ_RESULTS, files.into_iter().map(|file| (file.id.as_str(), place_of_row(file))));
    }

    pub(in crate::http) fn got_cases<'a>(&self, cases: impl IntoIterator<Item = &'a Case>) {
        let described = cases.into_iter().filter(|case| !case.description.is_empty());
        self.got_all(READ_CASE, described.map(|case| case.id.as_str()));
    }

    pub(in crate::http) fn got_runs<'a>(&self, runs: impl IntoIterator<Item = &'a Run>) {
        let has_region =
            |run: &Run| run.parameters.as_object().is_some_and(|all| all.values().any(|one| one.is_object()));
        let telling = runs.into_iter().filter(|run| run.result.is_some() || has_region(run));
        self.got_all(READ_RESULTS, telling.flat_map(|run| &run.inputs).map(MaterialId::as_str));
    }

    /// Each table gets an entry, because its filter may differ from the last.
    pub(in crate::http) fn got_table(&self, places: BTreeSet<String>, detail: &str) {
        if let Some(by) = &self.by {
            self.app.reads.add(by, READ_TABLE, places, detail);
        }
    }
}

pub(in crate::http) fn places_of_rows(files: &[SelectedFile]) -> BTreeSet<String> {
    files.iter().map(place_of_row).collect()
}

fn place_of_row(file: &SelectedFile) -> String {
    place(file.case_id.as_ref(), Some(&file.space), &file.id)
}

/// Middleware for [`Gives::Always`]. A run stands for its inputs.
pub(crate) async fn record(
    State((app, action)): State<(Arc<App>, &'static str)>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let reader = Reader::from_request_parts(&mut parts, &app).await?;
    let params = parts.extract::<RawPathParams>().await.ok();
    let id = params.iter().flatten().find(|(name, _)| *name == "id").map_or("", |(_, id)| id);
    let run = match id.parse() {
        Ok(run) => app.read_state(|view| view.get_record::<Runs>(&run))?,
        Err(_) => None,
    };
    let response = next.run(Request::from_parts(parts, body)).await;
    if response.status().is_success() || response.status().is_redirection() {
        match run.filter(|run| !run.inputs.is_empty()) {
            Some(run) => reader.got_all(action, run.inputs.iter().map(MaterialId::as_str)),
            None => reader.got_all(action, [id]),
        }
    }
    Ok(response)
}
