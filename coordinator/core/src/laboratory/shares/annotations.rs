//! The annotations that the readers of a link or consultation see.

use super::validity::ValidShare;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            annotations::Annotations,
            materials::{Found, Materials},
        },
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::annotations::pages,
    people::access::{Action, Resource},
};
use microtome_proto::{
    annotation::{AnnotationPage, AnnotationVersion},
    redaction::Redaction,
    share::ShareTarget,
};
use serde_json::Value;

const TEAM: &str = "The team";
const SHOWN_MEMBERS: [&str; 5] = ["type", "id", "geometry", "nucleusGeometry", "properties"];
const SHOWN_PROPERTIES: [&str; 4] = ["objectType", "classification", "color", "isLocked"];

impl ValidShare {
    /// Returns whether the link was made with annotations, and its creator still reads them.
    pub fn shows_annotations(&self, view: &dyn StateReader) -> Result<bool, StateError> {
        if !self.record.annotations {
            return Ok(false);
        }
        match &self.record.target {
            ShareTarget::AllSpaces => Ok(false),
            ShareTarget::Space(name) => self.creator.may(view, Action::Read, Resource::Space(name)),
            ShareTarget::Case(id) => self.creator.may(view, Action::Read, Resource::Case(id)),
            ShareTarget::Material(id) => match view.get_record::<Materials>(id)? {
                Some(record) => self.creator.may(view, Action::ReadAnnotations, Resource::Material(id, &record)),
                None => Ok(false),
            },
        }
    }

    /// Returns the changes of a slide's annotations after `since`. `None` if the link does not show them.
    pub fn annotations(
        &self,
        view: &dyn StateReader,
        (id, record): &Found,
        since: u64,
    ) -> Result<Option<AnnotationPage>, StateError> {
        if !self.record.annotations
            || !self.creator.may(view, Action::ReadAnnotations, Resource::Material(id, record))?
        {
            return Ok(None);
        }
        let mut page = pages::page::<Annotations>(view, id, since, false)?;
        if self.hide == Redaction::Identifiers {
            for annotation in &mut page.items {
                hide_texts(annotation);
                TEAM.clone_into(&mut annotation.created_by);
            }
        }
        Ok(Some(page))
    }
}

/// Like [`hide_texts`], but a guest keeps what they have written.
pub(super) fn hide_texts_of_others(annotation: &mut AnnotationVersion, guest: &str) {
    // A colleague may have added a comment to the guest's own.
    if annotation.author != guest {
        hide_texts(annotation);
        if annotation.created_by != guest {
            TEAM.clone_into(&mut annotation.created_by);
        }
    }
}

/// Leaves only the outline and the class, because names and comments could identify the patient.
fn hide_texts(annotation: &mut AnnotationVersion) {
    TEAM.clone_into(&mut annotation.author);
    let Some(feature) = &mut annotation.feature else { return };
    feature.retain(|member, _| SHOWN_MEMBERS.contains(&member.as_str()));
    if let Some(Value::Object(properties)) = feature.get_mut("properties") {
        properties.retain(|name, _| SHOWN_PROPERTIES.contains(&name.as_str()));
    }
}
