//! Remembers what each `Idempotency-Key` has created.

use super::{
    apply_error::{ApplyError, reject},
    state::{
        reader::{StateError, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{BatchId, CaseId, Code, MaterialId, PipelineId, RunId, ScheduleId, TeamId, UserId};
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
    |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);

/// Returns the object previously created with this `Idempotency-Key`.
pub(crate) fn previous_request(
    txn: &StateTransaction<'_>,
    request: Option<&str>,
) -> Result<Option<RequestRecord>, StateError> {
    match request {
        Some(request) => txn.get_record::<Requests>(&request.to_owned()),
        None => Ok(None),
    }
}

pub(crate) fn key_reused<T>() -> Result<T, ApplyError> {
    reject(Code::Conflict, "the Idempotency-Key was already used for a different request")
}
