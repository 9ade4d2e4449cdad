//! Decides whether a sender may be told that its file is stored. Every protocol and every kind of retry asks here.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::materials::{MaterialRecord, Materials, replicas::ReplicaRecord},
        state::reader::TableReader as _,
    },
    laboratory::arrivals::lookup::original_id,
    storage::{
        nodes::snapshot::ClusterSnapshot, placement::room::Room, replicas::classification::ReplicaSummary,
        second_copies::choice::SecondNode,
    },
};
use microtome_proto::{Code, MaterialId, Problem, internal::refused_upload, material::ReplicaState};

/// What the sender of a file may be told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// Nothing yet.
    Waiting,
    /// It has the copies that it asks for, which may be one.
    Stored { has_two_copies: bool },
    /// It asks for two copies and has one, and no other node can take it now.
    StoredAlone,
}

impl Standing {
    /// Returns the value of the header [`COPIES`](microtome_proto::tus::COPIES), or `None` while it waits.
    pub const fn copies(self) -> Option<u32> {
        match self {
            Self::Waiting => None,
            Self::Stored { has_two_copies: true } => Some(2),
            Self::Stored { has_two_copies: false } | Self::StoredAlone => Some(1),
        }
    }
}

impl ClusterSnapshot<'_> {
    /// Returns the standing of an upload, or why it will not be stored. A repeat has that of its original.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn standing(&self, id: &MaterialId) -> Result<Result<Standing, Problem>, StateError> {
        let mut found = self.view.get_record::<Materials>(id)?;
        let original = match &found {
            Some(upload) if upload.spec.lineage.is_repeat && upload.is_complete() => {
                upload.spec.lineage.continues.clone()
            }
            Some(_) => None,
            None => Some(original_id(self.view, id)?),
        };
        if let Some(original) = &original {
            found = self.view.get_record::<Materials>(original)?;
        }
        let Some(file) = found else { return Ok(Err(ended(id))) };
        if let Some(code) = file.refused_for
            && file.is_deleted()
        {
            return Ok(Err(refused_upload(id, code)));
        }
        if file.is_complete() {
            return self.standing_of_complete(original.as_ref().unwrap_or(id), &file).map(Ok);
        }
        if file.is_deleted() {
            return Ok(Err(ended(id)));
        }
        let statuses = self.holder_statuses([&file])?;
        let mut holders = file.receiving().into_iter().chain(file.verified());
        if let Some(first) = file.uploaded_to()
            && !holders.any(|replica| statuses.is(&replica.node, |status| status.counts()))
        {
            let node = statuses.name_and_id(&first.node);
            let detail = format!("{id} is not stored, because its node {node} is down: send the file again");
            return Ok(Err(Problem::new(Code::Unavailable, detail)));
        }
        Ok(Ok(Standing::Waiting))
    }

    /// A live file can have one copy: after a loss, or because it was accepted so. Its sender waits if a clone will come.
    fn standing_of_complete(&self, id: &MaterialId, file: &MaterialRecord) -> Result<Standing, StateError> {
        // Somebody has overwritten or deleted it since.
        if file.is_deleted() {
            return Ok(Standing::Stored { has_two_copies: file.verified().count() >= 2 });
        }
        if !self.is_present(id, file)? && file.present_source().is_none() {
            return Ok(Standing::Waiting);
        }
        if !self.lacks_second_copy(file)? {
            return Ok(Standing::Stored { has_two_copies: self.copies_that_count(file)? >= 2 });
        }
        let statuses = self.statuses()?;
        let summary = ReplicaSummary::of(file, &statuses);
        if summary.cloning.iter().any(|clone| statuses.is(&clone.node, |status| !status.lacks_second_copies())) {
            return Ok(Standing::Waiting);
        }
        // Such a node repairs its copy, or takes a new one as soon as it has deleted that.
        let will_mend = |replica: &ReplicaRecord| {
            matches!(replica.state, ReplicaState::Damaged | ReplicaState::Dropping)
                && statuses.is(&replica.node, |status| status.accepts_work())
        };
        if !file.accepted_with_one_copy && file.replicas.iter().any(will_mend) {
            return Ok(Standing::Waiting);
        }
        let room = Room::load(self.view, &statuses)?;
        let request = summary.clone_request(file, &statuses, &room);
        if request.missing == 0 {
            return Ok(Standing::StoredAlone);
        }
        Ok(match room.second_node(&request, file.size, &self.observations.failed_on(id)) {
            SecondNode::Found(_) => Standing::Waiting,
            // Its upload has waited for that node already.
            SecondNode::Expected if !file.accepted_with_one_copy => Standing::Waiting,
            SecondNode::Expected | SecondNode::LacksRoom(_) | SecondNode::Nobody => Standing::StoredAlone,
        })
    }
}

fn ended(id: &MaterialId) -> Problem {
    Problem::new(Code::Gone, format!("the upload of {id} was deleted, lost or rejected by the upload check"))
}
