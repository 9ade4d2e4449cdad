//! Writes attributes, in log entries that keep other writes waiting only briefly.

use crate::{
    core::{
        changes::attributes::apply::preview,
        data::{
            commands::{attributes::AttributeRows, command::Command},
            records::actor::Actor,
        },
        laboratory::attributes::entries::{check_names, check_values},
        people::access::{Action, Subject},
        safekeeping::recovery::descriptions::have_arrived,
    },
    http::{App, Shared, access::RequestActor, storage::spaces::unicode::nfc, validate::bad_request},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{auth::Caller, extract::Json};
use microtome_proto::{
    MaterialId, Problem, Timestamp,
    attributes::{AttributeChanges, SetAttributes},
    calibration::is_pixel_size,
    limits::PAGE_ITEMS_MAX,
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// Files, and bytes of values, in one log entry.
pub(super) const ENTRY_FILES_MAX: usize = 200;
const ENTRY_LEN_MAX: usize = 256 << 10;
/// A node that is down gets the size when it returns.
const NODES_AWAITED_FOR: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn set(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(mut request): Json<SetAttributes>,
) -> Result<axum::Json<AttributeChanges>, Problem> {
    if request.materials.len() > PAGE_ITEMS_MAX as usize {
        return Err(bad_request(format!("{} files: at most {PAGE_ITEMS_MAX} at once", request.materials.len())));
    }
    let names: Vec<_> = request.values.keys().map(|name| nfc(name)).collect();
    check_values(&request.values).map_err(bad_request)?;
    let values: Vec<_> = request.values.into_values().collect();
    check_names(&names).map_err(bad_request)?;
    app.group.linearize().await?;
    app.use_original_ids(&mut request.materials)?;
    let mut counts = AttributeChanges::default();
    let mut writer = AttributeWriter::new(&app, &caller, by, &names);
    let mut changed = Vec::new();
    for id in BTreeSet::from_iter(request.materials) {
        if app.read_state(|view| preview(view, &subject, &id, &names, &values, &mut counts))? {
            writer.add(id.clone(), values.clone()).await?;
            changed.push(id);
        }
    }
    writer.flush().await?;
    // Nodes describe slides, and the caller's next request should find the new size there.
    if names.iter().any(|name| is_pixel_size(name)) {
        let start = Instant::now();
        while start.elapsed() < NODES_AWAITED_FOR && !app.read_state(|view| have_arrived(view, &changed))? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(axum::Json(counts))
}

pub(super) struct AttributeWriter<'a> {
    app: &'a App,
    caller: &'a Caller,
    by: Option<Actor>,
    names: &'a [String],
    /// When the sheet was attached from which the values come.
    pub(super) sheet: Option<Timestamp>,
    rows: Vec<(MaterialId, Vec<String>)>,
    len: usize,
    written: usize,
}

impl<'a> AttributeWriter<'a> {
    pub(super) const fn new(app: &'a App, caller: &'a Caller, by: Option<Actor>, names: &'a [String]) -> Self {
        Self { app, caller, by, names, sheet: None, rows: Vec::new(), len: 0, written: 0 }
    }

    pub(super) async fn add(&mut self, id: MaterialId, values: Vec<String>) -> Result<(), Problem> {
        self.len += values.iter().map(String::len).sum::<usize>();
        self.rows.push((id, values));
        if self.rows.len() >= ENTRY_FILES_MAX || self.len >= ENTRY_LEN_MAX {
            self.flush().await?;
        }
        Ok(())
    }

    pub(super) async fn flush(&mut self) -> Result<(), Problem> {
        let count = self.rows.len();
        if count > 0
            && let Err(mut problem) = self.propose().await
        {
            if self.written > 0 {
                problem.detail = format!("after {} files, {}", self.written, problem.detail);
                problem.way_out += " Repeating the request changes the rest.";
            }
            return Err(problem);
        }
        self.written += count;
        self.len = 0;
        Ok(())
    }

    async fn propose(&mut self) -> Result<(), Problem> {
        // A long table takes minutes, in which rights may end.
        let subject = self.app.subject(self.caller)?;
        if !subject.sees_everything() {
            self.rows.iter().try_for_each(|(id, _)| self.app.require_on(&subject, Action::Change, id))?;
        }
        let table =
            AttributeRows { names: self.names.to_vec(), rows: std::mem::take(&mut self.rows), sheet: self.sheet };
        self.app.group.propose_by(self.by.clone(), Command::SetAttributes(table)).await?.into_result().map(drop)
    }
}
