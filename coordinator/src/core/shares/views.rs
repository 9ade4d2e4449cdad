//! Permissions for shares, their validity and policy, and their API representation.

use super::records::{ShareRecord, Shares};
use crate::core::{
    access::{self, Principal, SpaceRights, subject_name},
    accounts::records::Users,
    materials::records::Materials,
    state::reader::{StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    ShareId, Timestamp,
    account::TeamRole,
    redaction::Redaction,
    share::{S3Access, Share, ShareTarget},
};
use std::cmp::Reverse;

/// Sharing takes the right to manage the space, to edit the case or to change the material.
pub(crate) fn may_share(
    view: &dyn StateReader,
    (principal, subject): (&Principal, &str),
    target: &ShareTarget,
) -> Result<bool, StateError> {
    Ok(match target {
        ShareTarget::AllSpaces => false,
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

/// Returns the policy in force, or `None` if the share's creator lacks the right to it.
///
/// Those from whom a space hides something read it through links, so they may create them. An S3 key pair is a personal
/// credential, which every reader may have.
pub(crate) fn policy(
    view: &dyn StateReader,
    creator: &Principal,
    record: &ShareRecord,
) -> Result<Option<Redaction>, StateError> {
    let of_space = |name: &str| access::space(view, name).map(|space| space.settings.hide);
    let required = match &record.target {
        ShareTarget::AllSpaces => Some(Redaction::Nothing),
        ShareTarget::Space(name) => match (creator.rights_in(view, name)?, record.s3) {
            (SpaceRights { read: true, .. }, Some(S3Access::Write)) => Some(Redaction::Nothing),
            (SpaceRights { read: true, .. }, Some(S3Access::Read)) | (SpaceRights { manage: true, .. }, _) => {
                Some(of_space(name)?)
            }
            (SpaceRights { redacted: Some(hide), .. }, _) => Some(hide.max(of_space(name)?)),
            _ => None,
        },
        target if !may_share(view, (creator, &record.created_by), target)? => None,
        ShareTarget::Case(_) => Some(Redaction::Nothing),
        ShareTarget::Material(id) => match view.get_record::<Materials>(id)?.and_then(|found| found.spec.terms.space) {
            Some(name) => Some(of_space(&name)?.max(creator.rights_in(view, &name)?.redacted.unwrap_or_default())),
            None => Some(Redaction::Nothing),
        },
    };
    Ok(required.map(|required| required.max(record.hide)))
}

/// A share that works.
#[derive(Debug, Clone)]
pub(crate) struct ValidShare {
    pub(crate) id: ShareId,
    pub(crate) record: ShareRecord,
    pub(crate) creator: Principal,
    /// The policy in force.
    pub(crate) hide: Redaction,
}

impl ValidShare {
    /// Finds a link by the hash of its token, or an S3 key pair without one.
    pub(crate) fn find(
        view: &dyn StateReader,
        id: &ShareId,
        token_hash: Option<&str>,
        at: Timestamp,
    ) -> Result<Option<Self>, StateError> {
        let is_named = |record: &ShareRecord| record.s3.is_none().then_some(&*record.token_hash) == token_hash;
        let Some(record) = view.get_record::<Shares>(id)?.filter(|record| is_named(record) && at < record.expires_at)
        else {
            return Ok(None);
        };
        if let Some(account) = &record.account
            && view.get_record::<Users>(account)?.is_none_or(|user| user.disabled)
        {
            return Ok(None);
        }
        let creator = Principal::of_owner(view, record.owner.as_ref())?;
        Ok(policy(view, &creator, &record)?.map(|hide| Self { id: id.clone(), record, creator, hide }))
    }

    /// Narrows an S3 key pair to one space, if it covers that.
    pub(crate) fn in_space(&self, view: &dyn StateReader, name: &str) -> Result<Option<Self>, StateError> {
        let target = ShareTarget::Space(name.to_owned());
        if self.record.target != target && self.record.target != ShareTarget::AllSpaces {
            return Ok(None);
        }
        let record = ShareRecord { target, ..self.record.clone() };
        Ok(policy(view, &self.creator, &record)?.map(|hide| Self { record, hide, ..self.clone() }))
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
    let hide = policy(view, &Principal::of_owner(view, record.owner.as_ref())?, &record)?.unwrap_or(record.hide);
    let ShareRecord { target, label, s3, created_by, created_at, expires_at, used_at, .. } = record;
    Ok(Share {
        id,
        target,
        label,
        hide,
        s3,
        created_by: subject_name(view, &created_by)?,
        created_at,
        expires_at,
        used_at,
    })
}
