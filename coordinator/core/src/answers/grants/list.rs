//! The list of grants.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{Sessions, SessionsOfUser},
            shares::{ShareRecord, Shares},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::shares::validity::ValidShare,
    people::{
        access::{Action, Resource, Subject},
        owners::subject_name,
    },
};
use microtome_proto::{
    ShareId, Timestamp,
    grant::{Grant, GrantKind},
    redaction::Redaction,
    share::S3Access,
};
use std::cmp::Reverse;

/// Lists the unexpired grants that the caller may end, the newest first.
pub fn list(view: &dyn StateReader, caller: &Subject, at: Timestamp) -> Result<Vec<Grant>, StateError> {
    let mut grants = Vec::new();
    let own = caller.user().filter(|_| !caller.sees_everything()).map(|user| key_encoding::numbered(user.as_str()));
    for entry in view.scan_keys::<SessionsOfUser>(&own.unwrap_or_default(), None) {
        let (user, id) = entry?;
        if caller.may(view, Action::See, Resource::User(&user))?
            && let Some(session) = view.get_record::<Sessions>(&id)?.filter(|session| at < session.ends_at)
        {
            grants.push(Grant {
                id: id.to_string(),
                kind: if session.refresh.is_some() { GrantKind::Session } else { GrantKind::ServiceToken },
                parent: subject_name(view, user.as_str())?,
                scope: "all that the user may do".to_owned(),
                label: session.label,
                created_at: session.created_at,
                expires_at: session.ends_at,
                used_at: None,
                suspended: None,
            });
        }
    }
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, share) = entry?;
        if at < share.expires_at && caller.may(view, Action::See, Resource::Share(&share))? {
            grants.push(of_share(view, &id, share, at)?);
        }
    }
    grants.sort_by_key(|grant| Reverse(grant.created_at));
    Ok(grants)
}

pub(super) fn of_share(
    view: &dyn StateReader,
    id: &ShareId,
    share: ShareRecord,
    at: Timestamp,
) -> Result<Grant, StateError> {
    let valid = ValidShare::check(view, id, share.clone(), at)?;
    let verb = match &share.consultation {
        Some(terms) => [("view", true), ("annotate", terms.annotates), ("download", terms.downloads)]
            .iter()
            .filter_map(|(verb, may)| may.then_some(*verb))
            .collect::<Vec<_>>()
            .join(" and "),
        None if share.s3 == Some(S3Access::Write)
            && valid.as_ref().map_or(share.hide, |valid| valid.hide).is_nothing() =>
        {
            "read and write".to_owned()
        }
        None => "read".to_owned(),
    };
    Ok(Grant {
        id: id.to_string(),
        kind: match share.s3 {
            Some(_) => GrantKind::S3Key,
            None if share.consultation.is_some() => GrantKind::Consultation,
            None => GrantKind::ShareLink,
        },
        parent: subject_name(view, &share.created_by)?,
        scope: match valid.as_ref().map_or(share.hide, |valid| valid.hide) {
            Redaction::Nothing => format!("{verb} {}", share.target),
            hide => format!("{verb} {}, hiding the {hide}", share.target),
        },
        label: share.label,
        created_at: share.created_at,
        expires_at: share.expires_at,
        used_at: share.used_at,
        suspended: valid.err().map(|refusal| format!("its creator is refused: {}", refusal.reason)),
    })
}
