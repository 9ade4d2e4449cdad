//! What a link gives out and what it leaves out, and the plain pictures that its creator includes.

use super::validity::ValidShare;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{Found, MaterialRecord, Materials},
        state::reader::{StateReader, TableReader as _},
    },
    people::access::{Action, Resource, decide},
    storage::materials::slide_detection::is_known_slide,
};
use microtome_proto::{
    MaterialId,
    limits::SHARED_BY_NAME_MAX,
    link_contents::{LEFT_OUT_NAMES_MAX, LeftOutFile, LeftOutReason, LinkContents},
    material::Content,
    redaction::Redaction,
    share::ShareTarget,
};
use std::collections::BTreeSet;

impl ValidShare {
    /// Returns what the creator is told.
    pub fn contents(&self, view: &dyn StateReader) -> Result<LinkContents, StateError> {
        let mut left_out = 0;
        let mut named = BTreeSet::new();
        let files = self.survey(view, |(id, record), reason| {
            left_out += 1;
            // A reader under a policy makes links too, and must not learn names in this way.
            if !self.creator.may(view, Action::Read, Resource::Material(id, record))? {
                return Ok(());
            }
            named.insert(LeftOutFile {
                reason,
                name: record.spec.terms.key.as_ref().unwrap_or(&record.spec.name).clone(),
                material: id.clone(),
                may_include: reason == LeftOutReason::Picture && self.may_include(view, id, record)?,
            });
            if named.len() > LEFT_OUT_NAMES_MAX {
                named.pop_last();
            }
            Ok(())
        })?;
        Ok(LinkContents { hide: self.hide, files, left_out, left_out_files: named.into_iter().collect() })
    }

    /// Returns what the readers are told.
    pub fn count_left_out(&self, view: &dyn StateReader) -> Result<u64, StateError> {
        // Mounts ask often, and such a link has every path of the space.
        if self.hide.is_nothing() && matches!(self.record.target, ShareTarget::Space(_)) {
            return Ok(0);
        }
        let mut count = 0;
        self.survey(view, |_, _| {
            count += 1;
            Ok(())
        })?;
        Ok(count)
    }

    /// Reports each file that is left out, and returns the number of the others.
    fn survey(
        &self,
        view: &dyn StateReader,
        mut leave_out: impl FnMut(&Found, LeftOutReason) -> Result<(), StateError>,
    ) -> Result<u64, StateError> {
        let mut given = 0;
        let mut slides_of_case = Vec::new();
        for (position, id) in self.ids_in_target(view, usize::MAX)?.into_iter().enumerate() {
            let Some(record) = view.get_record::<Materials>(&id)? else { continue };
            if !self.concerns(view, &id, &record)? {
                continue;
            }
            let is_listed_by_key = self.keyed_space().is_some() && record.spec.terms.key.is_some();
            if !self.gives_out(view, &id, &record)? {
                let reason = self.reason_against(&record);
                leave_out(&(id, record), reason)?;
            } else if position >= SHARED_BY_NAME_MAX && !is_listed_by_key {
                leave_out(&(id, record), LeftOutReason::TooMany)?;
            } else if matches!(self.record.target, ShareTarget::Case(_)) {
                slides_of_case.push((id, record));
            } else {
                given += 1;
            }
        }
        let in_doubt = self.in_doubt(view, &slides_of_case)?;
        for found in &slides_of_case {
            if in_doubt.contains(&found.0) {
                leave_out(found, LeftOutReason::OtherPatient)?;
            } else {
                given += 1;
            }
        }
        Ok(given)
    }

    /// Returns whether somebody who looks at the target would expect this file in the link.
    fn concerns(&self, view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
        let is_replaced = record.is_complete_upload() && !record.is_current_upload();
        Ok(!is_replaced && !record.is_package() && self.is_in_tree(view, id, record)?)
    }

    fn reason_against(&self, record: &MaterialRecord) -> LeftOutReason {
        let has_only_slides = !self.hide.is_nothing() || self.record.consultation.is_some();
        if !has_only_slides || is_known_slide(record) {
            return LeftOutReason::NotAllowed;
        }
        match &record.content {
            Some(Content::Slide { .. }) => LeftOutReason::Picture,
            None if record.is_complete_upload() => LeftOutReason::NotReadYet,
            _ => LeftOutReason::NotASlide,
        }
    }

    /// Returns whether the share shows a picture only because its creator has included it.
    pub(super) fn includes_picture(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        if self.hide.is_nothing() || !self.record.pictures.contains(id) {
            return Ok(false);
        }
        let is_picture = matches!(record.content, Some(Content::Slide { .. })) && !is_known_slide(record);
        Ok(is_picture && self.may_include(view, id, record)?)
    }

    /// A policy of the space withholds pictures. Only those who may take a file out of the space can make an exception.
    fn may_include(
        &self,
        view: &dyn StateReader,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<bool, StateError> {
        let file = Resource::Material(id, record);
        let is_without_policy = matches!(decide(view, &self.creator, Action::Delegate, file)?, Ok(Redaction::Nothing));
        Ok(is_without_policy || self.creator.may(view, Action::Publish, file)?)
    }

    /// Returns a picture that the creator has named, but that the share does not give out.
    pub fn refused_picture(&self, view: &dyn StateReader) -> Result<Option<MaterialId>, StateError> {
        for id in &self.record.pictures {
            let Some((_, record)) = self.shared(view, id.clone())? else { return Ok(Some(id.clone())) };
            // Otherwise a reader under a policy could find out which ids are slides of the space.
            if !self.creator.may(view, Action::Read, Resource::Material(id, &record))? {
                return Ok(Some(id.clone()));
            }
        }
        Ok(None)
    }
}
