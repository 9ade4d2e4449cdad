//! The validity and policy of shares, and their API representation.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::{Found, Materials},
            shares::{ShareRecord, Shares},
            spaces::Spaces,
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::attributes::visibility::VisibleAttributes,
    people::{
        access::{Action, Decision, Refusal, Resource, Scope, Subject, decide},
        owners::subject_name,
    },
    storage::cluster::lookup::is_from_before_restore,
};
use microtome_proto::{
    Code, ShareId, Timestamp,
    redaction::Redaction,
    share::{S3Access, Share, ShareTarget},
};
use std::{cmp::Reverse, collections::BTreeMap};

/// Asks whether `creator` may have this share. Returns the policy in force.
pub fn policy(view: &dyn StateReader, creator: &Subject, record: &ShareRecord) -> Result<Decision, StateError> {
    let action = if record.s3.is_some() || record.is_guest_link { Action::Delegate } else { Action::Share };
    let ask = |resource: Resource<'_>| decide(view, creator, action, resource);
    let decision = match &record.target {
        ShareTarget::AllSpaces => ask(Resource::Cluster)?,
        // A key pair that writes reads back what it has written.
        ShareTarget::Space(name)
            if record.s3 == Some(S3Access::Write) && creator.may(view, Action::Read, Resource::Space(name))? =>
        {
            Ok(Redaction::Nothing)
        }
        ShareTarget::Space(name) => ask(Resource::Space(name))?,
        ShareTarget::Case(id) => ask(Resource::Case(id))?,
        ShareTarget::Material(id) => match view.get_record::<Materials>(id)? {
            Some(material) if !material.is_deleted() && !material.is_partial() => {
                ask(Resource::Material(id, &material))?
            }
            _ => Err(Refusal { code: Code::NotFound, reason: format!("there is no material {id}") }),
        },
    };
    Ok(decision.map(|required| required.max(record.hide)))
}

/// A share that works.
#[derive(Debug, Clone)]
pub struct ValidShare {
    pub id: ShareId,
    pub record: ShareRecord,
    pub(super) creator: Subject,
    /// The policy in force.
    pub hide: Redaction,
}

impl ValidShare {
    /// Finds a link by the hash of its token, or an S3 key pair without one.
    pub fn find(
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
        Ok(Self::check(view, id, record, at)?.ok())
    }

    /// Returns the share if its parent lasts and still has the right to it.
    pub(crate) fn check(
        view: &dyn StateReader,
        id: &ShareId,
        record: ShareRecord,
        at: Timestamp,
    ) -> Result<Result<Self, Refusal>, StateError> {
        if is_from_before_restore(view, record.created_at)? {
            let reason = "it is suspended until an administrator has reviewed the restored cluster".to_owned();
            return Ok(Err(Refusal { code: Code::TokenRevoked, reason }));
        }
        Ok(match Subject::of_grant(view, record.owner.as_ref(), &record.parent(), at)? {
            Ok(creator) => policy(view, &creator, &record)?.map(|hide| Self { id: id.clone(), record, creator, hide }),
            Err(refusal) => Err(refusal),
        })
    }

    /// Returns the subject of the requests that use this share.
    pub fn subject(&self) -> Subject {
        self.subject_hiding(self.hide)
    }

    pub(super) fn subject_hiding(&self, hide: Redaction) -> Subject {
        let (target, writes) = (self.record.target.clone(), self.record.s3 == Some(S3Access::Write));
        self.creator.clone().within(Scope::Share { target, writes, hide, attributes: self.record.attributes })
    }

    /// Returns a file's metadata as this share gives it out.
    pub fn metadata(
        &self,
        view: &dyn StateReader,
        (id, record): &Found,
    ) -> Result<BTreeMap<String, String>, StateError> {
        if self.hide == Redaction::Identifiers {
            return Ok(BTreeMap::new());
        }
        let visible = match self.record.s3 {
            // S3 tools compare what they have sent with what is stored.
            Some(S3Access::Write) => VisibleAttributes::Sent,
            _ => VisibleAttributes::of(view, &self.subject(), Resource::Material(id, record))?,
        };
        Ok(visible.shown(&record.spec.terms.metadata))
    }

    /// Narrows an S3 key pair to one space, if it covers that.
    pub fn in_space(&self, view: &dyn StateReader, name: &str) -> Result<Option<Self>, StateError> {
        let target = ShareTarget::Space(name.to_owned());
        if self.record.target != target && self.record.target != ShareTarget::AllSpaces {
            return Ok(None);
        }
        let record = ShareRecord { target, ..self.record.clone() };
        Ok(policy(view, &self.creator, &record)?.ok().map(|hide| Self { record, hide, ..self.clone() }))
    }
}

/// Lists the unexpired shares that the caller may revoke, the newest first.
pub fn list(view: &dyn StateReader, caller: &Subject, at: Timestamp) -> Result<Vec<Share>, StateError> {
    let mut shares = Vec::new();
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, record) = entry?;
        if at < record.expires_at && !record.is_guest_link && caller.may(view, Action::See, Resource::Share(&record))? {
            shares.push(present(view, id, record)?);
        }
    }
    shares.sort_by_key(|share| Reverse(share.created_at));
    Ok(shares)
}

pub fn present(view: &dyn StateReader, id: ShareId, record: ShareRecord) -> Result<Share, StateError> {
    let hide = match policy(view, &Subject::of_owner(view, record.owner.as_ref())?, &record)? {
        Ok(hide) => hide,
        Err(_) => record.hide.max(policy_of_space(view, &record)?),
    };
    Ok(Share {
        id,
        target: record.target,
        label: record.label,
        hide,
        s3: record.s3,
        attributes: record.attributes,
        annotations: record.annotations,
        pictures: record.pictures,
        created_by: subject_name(view, &record.created_by)?,
        created_at: record.created_at,
        expires_at: record.expires_at,
        used_at: record.used_at,
    })
}

/// Returns what a share's space makes it hide, whatever rights its creator has.
fn policy_of_space(view: &dyn StateReader, record: &ShareRecord) -> Result<Redaction, StateError> {
    let name = match &record.target {
        ShareTarget::Space(name) if record.s3 != Some(S3Access::Write) => Some(name.clone()),
        ShareTarget::Material(id) => view.get_record::<Materials>(id)?.and_then(|file| file.spec.terms.space),
        _ => None,
    };
    let Some(name) = name else { return Ok(Redaction::Nothing) };
    Ok(view.get_record::<Spaces>(&name)?.map_or(Redaction::Nothing, |space| space.settings.hide))
}
