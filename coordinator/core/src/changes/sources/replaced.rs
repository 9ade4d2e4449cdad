//! What becomes of a slide whose path has got other bytes.

use super::{files::FileWriter, merging};
use crate::{
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{materials::source_file::Question, sources::SourceQuestions},
        state::{reader::TableReader as _, since},
    },
    laboratory::sources::work::{Served, has_handwork, has_links, has_work_or_links},
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, internal::sources::NewFile, share::ShareTarget};

impl FileWriter<'_, '_> {
    /// An earlier version is kept for its work or its replicas, and for nothing else.
    pub(super) fn remove_if_idle(&mut self, id: &MaterialId) -> Result<(), ApplyError> {
        if let Some(served) = Served::load(self.txn, id)?
            && served.is_gone
            && served.record.is_only_in_source()
            && !has_work_or_links(self.txn, id, &served.record)?
        {
            merging::remove(self.txn, self.at, &served)?;
        }
        Ok(())
    }

    /// A file that is replaced twice is still compared with the slide that has the work.
    fn question_about(&self, id: &MaterialId) -> Result<Option<Question>, StateError> {
        self.txn.get_record::<SourceQuestions>(&(self.space.clone(), id.clone()))
    }

    pub(super) fn ask_if_replaced(
        &mut self,
        id: &MaterialId,
        mut earlier: MaterialId,
        picture: Option<[u64; 2]>,
    ) -> Result<(), ApplyError> {
        if meta(self.txn)?.protocol() < since::FINDINGS {
            return Ok(());
        }
        let Some(replaced) = Served::load(self.txn, &earlier)? else { return Ok(()) };
        if !has_handwork(self.txn, &earlier, &replaced.record)?
            && !has_links(self.txn, &ShareTarget::Material(earlier.clone()))?
        {
            let Some(open) = self.question_about(&earlier)? else { return Ok(()) };
            earlier = open.earlier;
        }
        let reason = "it has replaced a slide that somebody has worked on".to_owned();
        let question = Question { earlier, reason, picture, withheld: None };
        Ok(self.txn.put::<SourceQuestions>(&(self.space.clone(), id.clone()), &question)?)
    }

    pub(super) fn ask_about_withheld(&mut self, id: &MaterialId, new: &NewFile) -> Result<(), StateError> {
        let Some(mut earlier) = new.earlier.clone() else { return Ok(()) };
        if Served::load(self.txn, &earlier)?.is_none()
            && let Some(open) = self.question_about(&earlier)?
            && open.withheld.is_some()
        {
            earlier = open.earlier;
        }
        let fate = if Served::load(self.txn, &earlier)?.is_some() { "moved to a case" } else { "deleted" };
        let reason = format!("it has replaced a slide that was {fate}, and is not listed yet");
        let question = Question { earlier, reason, picture: new.picture, withheld: Some(new.clone()) };
        self.txn.put::<SourceQuestions>(&(self.space.clone(), id.clone()), &question)
    }

    /// Returns the version to which a new file links. One that is about to be removed passes on its own link.
    pub(super) fn earlier_version(&self, new: &NewFile) -> Result<Option<MaterialId>, StateError> {
        if let Some(id) = &new.earlier
            && meta(self.txn)?.protocol() >= since::FINDINGS
            && let Some(Served { record, file, .. }) = Served::load(self.txn, id)?
            && record.is_only_in_source()
            && !has_work_or_links(self.txn, id, &record)?
        {
            return Ok(file.earlier);
        }
        Ok(new.earlier.clone())
    }
}
