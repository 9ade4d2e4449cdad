//! Reads the cluster's settings and its stage of recovery.

use crate::data::{
    encoding::stored_records::StateError,
    records::cluster::Meta,
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{Timestamp, cluster::Bandwidth};

/// See [`awaits_review`](crate::data::records::cluster::MetaRecord::awaits_review).
pub fn awaits_review<V: StateReader + ?Sized>(view: &V) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.is_some_and(|meta| meta.awaits_review()))
}

/// Whether a credential of this age may have been revoked in the time that a restore has undone.
pub(crate) fn is_from_before_restore<V: StateReader + ?Sized>(
    view: &V,
    created_at: Timestamp,
) -> Result<bool, StateError> {
    Ok(Some(created_at) < view.get_record::<Meta>(&())?.and_then(|meta| meta.credentials_from()))
}

pub fn bandwidth<V: StateReader + ?Sized>(view: &V) -> Result<Bandwidth, StateError> {
    Ok(view.get_record::<Meta>(&())?.unwrap_or_default().bandwidth)
}
