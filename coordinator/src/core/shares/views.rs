//! Permissions for shares, validity of their links, and their API representation.

use super::records::{ShareRecord, Shares};
use crate::core::{
    access::{Principal, subject_name},
    accounts::records::Users,
    materials::records::Materials,
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    ShareId, Timestamp,
    account::TeamRole,
    share::{Share, ShareTarget},
};
use std::cmp::Reverse;

/// Sharing takes the right to manage the space, to edit the case or to change the material.
pub(crate) fn may_share(
    view: &dyn StateReader,
    (principal, subject): (&Principal, &str),
    target: &ShareTarget,
) -> Result<bool, StateError> {
    Ok(match target {
        ShareTarget::Space(name) => principal.rights_in(view, name)?.manage,
        ShareTarget::Case(id) => principal
            .role_in_case(view, id)?
            .is_some_and(|(role, case)| role == TeamRole::Administrator || case.created_by == subject),
        ShareTarget::Material(id) => match view.get_record::<Materials>(id)? {
            Some(record) if !record.is_deleted() && !record.is_partial() => {
                principal.rights_on(view, id, &record)?.change
            }
            _ => false,
        },
    })
}

/// A share whose link works.
#[derive(Debug, Clone)]
pub(crate) struct ValidShare {
    pub(crate) id: ShareId,
    pub(crate) record: ShareRecord,
    pub(crate) creator: Principal,
}

impl ValidShare {
    pub(crate) fn find(
        view: &dyn StateReader,
        id: &ShareId,
        token_hash: &str,
        at: Timestamp,
    ) -> Result<Option<Self>, StateError> {
        let record = view.get_record::<Shares>(id)?;
        let Some(record) = record.filter(|record| record.token_hash == token_hash && at < record.expires_at) else {
            return Ok(None);
        };
        if let Some(account) = &record.account
            && view.get_record::<Users>(account)?.is_none_or(|user| user.disabled)
        {
            return Ok(None);
        }
        let creator = Principal::of_owner(view, record.owner.as_ref())?;
        let is_allowed = may_share(view, (&creator, &record.created_by), &record.target)?;
        Ok(is_allowed.then(|| Self { id: id.clone(), record, creator }))
    }
}

/// A share is seen and revoked by its creator, and by everyone who may share its target.
pub(crate) fn may_revoke(
    view: &dyn StateReader,
    (principal, subject): (&Principal, &str),
    record: &ShareRecord,
) -> Result<bool, StateError> {
    Ok(principal.owns(record.owner.as_ref())
        || principal.is_administrator(view)?
        || may_share(view, (principal, subject), &record.target)?)
}

/// Lists the unexpired shares that the caller may revoke, the newest first.
pub(crate) fn list(
    view: &dyn StateReader,
    caller: (&Principal, &str),
    at: Timestamp,
) -> Result<Vec<Share>, StateError> {
    let mut shares = Vec::new();
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, record) = entry?;
        if at < record.expires_at && may_revoke(view, caller, &record)? {
            shares.push(present(view, id, record)?);
        }
    }
    shares.sort_by_key(|share| Reverse(share.created_at));
    Ok(shares)
}

pub(crate) fn present(view: &dyn StateReader, id: ShareId, record: ShareRecord) -> Result<Share, StateError> {
    let ShareRecord { target, label, created_by, created_at, expires_at, used_at, .. } = record;
    Ok(Share { id, target, label, created_by: subject_name(view, &created_by)?, created_at, expires_at, used_at })
}
