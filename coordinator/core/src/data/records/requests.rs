//! Tables for what each `Idempotency-Key` has created.

use crate::data::encoding::tables::table;
use microtome_proto::{BatchId, CaseId, MaterialId, PipelineId, RunId, ScheduleId, TeamId, UserId};
use serde::{Deserialize, Serialize};

/// The object created with an `Idempotency-Key`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "id", rename_all = "snake_case")]
pub enum RequestRecord {
    Material(MaterialId),
    Run(RunId),
    User(UserId),
    Team(TeamId),
    Case(CaseId),
    Pipeline(PipelineId),
    Batch(BatchId),
    Schedule(ScheduleId),
}

table!(
    /// Created objects by `Idempotency-Key`. An entry is removed with its object.
    Requests, b'q', String => RequestRecord,
    |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("an entry goes with the object that its request has made"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

/// A request that leaves no object to remember its key, or whose key must stay secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentRequest {
    /// Hash of the caller and the key.
    pub id: String,
    /// Hash of the path and the body.
    pub content: String,
    /// With the key, it gives the request's ids and secrets.
    pub salt: String,
}

table!(
    /// Requests by period and id.
    RecentRequests, b'^', (u64, String) => RecentRequest,
    |key| [&key.0.to_be_bytes(), key.1.as_bytes()].concat(),
    |bytes| {
        let (period, id) = bytes.split_first_chunk()?;
        Some((u64::from_be_bytes(*period), String::from_utf8(id.to_vec()).ok()?))
    },
    deleted_with: Nothing("it is pruned by age"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
