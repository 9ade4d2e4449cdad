//! Remembers what each `Idempotency-Key` has created.

use super::{
    apply_error::{ApplyError, reject},
    state::{
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{BatchId, CaseId, Code, MaterialId, PipelineId, RunId, ScheduleId, TeamId, Timestamp, UserId};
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

/// A request is remembered in the period in which it was applied, and in the next.
const PERIOD_MS: u64 = 3_600_000;
/// Number of old requests that a new one removes.
const PRUNED_MAX: usize = 16;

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

fn period_of(at: Timestamp) -> u64 {
    at.millis_since(Timestamp::default()) / PERIOD_MS
}

pub fn recent_request<V: StateReader + ?Sized>(
    view: &V,
    at: Timestamp,
    id: &str,
) -> Result<Option<RecentRequest>, StateError> {
    let get = |period| view.get_record::<RecentRequests>(&(period, id.to_owned()));
    // The previous leader's clock may have been ahead.
    let period = period_of(at);
    Ok(get(period)?.or(get(period.saturating_sub(1))?).or(get(period + 1)?))
}

/// Rejects a request that another attempt has overtaken. Its next attempt gets the response of that one.
pub(crate) fn remember(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: &RecentRequest,
) -> Result<(), ApplyError> {
    if recent_request(txn, at, &request.id)?.is_some() {
        return reject(Code::Unavailable, "a request with this Idempotency-Key was in progress: repeat it");
    }
    let oldest = txn.scan_keys::<RecentRequests>(&[], None).take(PRUNED_MAX).collect::<Result<Vec<_>, _>>()?;
    for key in oldest.iter().filter(|(period, _)| period + 1 < period_of(at)) {
        txn.remove::<RecentRequests>(key);
    }
    Ok(txn.put::<RecentRequests>(&(period_of(at), request.id.clone()), request)?)
}
