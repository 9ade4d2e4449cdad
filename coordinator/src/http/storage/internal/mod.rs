//! The API between servers, below `/internal/v1`.

pub(crate) mod admission;
pub(crate) mod heartbeats;
pub(crate) mod inventories;
pub(crate) mod join;
pub(crate) mod material_lookups;
pub(crate) mod node_credentials;
mod node_names;
pub(crate) mod raft;
pub(crate) mod registration;
pub(in crate::http) mod registration_checks;
pub(crate) mod replica_reports;
pub(crate) mod run_reports;

use crate::{
    control::unreadable,
    core::data::{
        records::nodes::{NodeRecord, Nodes},
        state::reader::TableReader as _,
    },
    http::{App, Shared},
};
use axum::extract::State;
use microtome_incoming_http::extract::Query;
use microtome_outgoing_http::names;
use microtome_proto::{Code, NodeId, Problem, internal::HealthReport, node::Lifecycle};
use serde::Deserialize;

/// Longest reason that a node may give, in bytes.
const REASON_LEN_MAX: usize = 4 << 10;

#[derive(Deserialize)]
pub(in crate::http) struct HealthQuery {
    /// The last log entry that the leader has applied.
    #[serde(default)]
    applied: u64,
}

/// `GET /internal/v1/health`.
pub(crate) async fn health(State(app): Shared, Query(query): Query<HealthQuery>) -> axum::Json<HealthReport> {
    let report = app.alerts.own_health(&app.auth, &app.tls, query.applied).await;
    axum::Json(HealthReport { troubled_names: names::troubled(), ..report })
}

impl App {
    fn require_member(&self, id: &NodeId) -> Result<NodeRecord, Problem> {
        let found = self.group.read(|view| view.get_record::<Nodes>(id)).map_err(|error| unreadable(&error))?;
        let record = found.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no node {id}")))?;
        match record.lifecycle {
            Lifecycle::Member => Ok(record),
            Lifecycle::Removed => Err(Problem::new(Code::Gone, format!("{id} was removed from the cluster"))),
        }
    }
}

fn truncate_reason(mut reason: String) -> String {
    reason.truncate(reason.floor_char_boundary(REASON_LEN_MAX));
    reason
}
