//! Links as people use them in a browser: their slides, and the link through which a reader under a policy reads.

use super::validity::ValidShare;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::Found,
            shares::{ShareRecord, Shares},
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, Subject, decide},
    storage::materials::slide_detection::is_slide,
};
use microtome_proto::{MaterialId, ShareId, Timestamp, redaction::Redaction};

impl ValidShare {
    /// Returns the id under which this share shows a file, if the file is a slide.
    pub fn slide_id(&self, view: &dyn StateReader, found: &Found) -> Result<Option<MaterialId>, StateError> {
        if !is_slide(&found.1) {
            return Ok(None);
        }
        Ok(Some(self.show(view, found)?.shown_id()))
    }
}

/// Returns what a reader's own link to a space hides. `None` unless a policy keeps them from reading with their login.
pub fn reader_policy(view: &dyn StateReader, reader: &Subject, space: &str) -> Result<Option<Redaction>, StateError> {
    if reader.may(view, Action::Read, Resource::Space(space))? {
        return Ok(None);
    }
    Ok(decide(view, reader, Action::Share, Resource::Space(space))?.ok())
}

/// Returns the link that `record` would be, if its creator may have it. Nothing is stored.
pub fn as_link(
    view: &dyn StateReader,
    id: &ShareId,
    record: ShareRecord,
    at: Timestamp,
) -> Result<Option<ValidShare>, StateError> {
    Ok(ValidShare::check(view, id, record, at)?.ok())
}

/// Returns the working links that give the same login the same view as `wanted` would.
pub fn equal_links(view: &dyn StateReader, wanted: &ShareRecord, at: Timestamp) -> Result<Vec<ValidShare>, StateError> {
    let mut links = Vec::new();
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, record) = entry?;
        // The seed stands for the space and the policy.
        if record.seed == wanted.seed && is_of_same_login(&record, wanted) && at < record.expires_at {
            links.extend(as_link(view, &id, record, at)?);
        }
    }
    Ok(links)
}

fn is_of_same_login(one: &ShareRecord, other: &ShareRecord) -> bool {
    if one.owner != other.owner || one.parent.session != other.parent.session {
        return false;
    }
    // A session gets a new token every few minutes.
    one.parent.session.is_some() || one.parent.token == other.parent.token
}
