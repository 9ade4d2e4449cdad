//! Remembers what each `Idempotency-Key` has created.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::StateError,
    records::requests::{RecentRequest, RecentRequests, RequestRecord, Requests},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, Timestamp};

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
