//! Has a node take the bytes of a file whose record is here already.

use super::{Control, placement::UploadRequirements, room_from_trash::deadline};
use crate::{
    control::NewMaterial,
    core::{
        data::{
            commands::{command::Command, standby::StandbyCommand},
            records::materials::{MaterialRecord, lineage::Lineage, spec::MaterialSpec},
        },
        storage::placement::node_preference::NodePreference,
    },
};
use microtome_proto::{Code, MaterialId, Problem, material::StorageOptions};

impl Control {
    /// Returns the upload that a node now waits for, unless none is needed.
    pub(crate) async fn refill(&self, id: &MaterialId) -> Result<Option<MaterialId>, Problem> {
        let is_missing = || self.look(|state| Ok(state.missing_file(&state.statuses()?, id)?.is_some()));
        if !is_missing()? {
            return Ok(None);
        }
        let file = self.record(id)?;
        if file.receiving().is_none()
            && let Some((twin, record)) =
                self.look(|state| state.twin_in_trash(file.blake3.as_deref().unwrap_or_default()))?
            && self.is_intact(&twin, &record).await?
            && Box::pin(self.return_bytes(&twin, &record, id, &file)).await.is_ok()
            && !is_missing()?
        {
            return Ok(None);
        }
        let goes_on = self.look(|state| {
            let statuses = state.statuses()?;
            Ok(file.receiving().is_some_and(|replica| statuses.is(&replica.node, |node| node.accepts_work())))
        })?;
        if goes_on && self.reserve_refill(id).await.is_ok() {
            return Ok(Some(id.clone()));
        }
        let needs = UploadRequirements { size: file.size, part_from: None, preference: &NodePreference::default() };
        let nodes = self.candidates_with_room(needs, deadline()).await?.0?;
        let Some(free) = nodes.into_iter().find(|candidate| file.replica(&candidate.node).is_none()) else {
            return Ok(Some(Box::pin(self.create(repeat_of(id, file))).await?.id));
        };
        self.group
            .propose(Command::Standby(StandbyCommand::Refill { material: id.clone(), node: free.node }))
            .await?
            .into_result()?;
        self.reserve_refill(id).await?;
        Ok(Some(id.clone()))
    }

    async fn reserve_refill(&self, id: &MaterialId) -> Result<(), Problem> {
        let Some(assigned) = self.assigned(id)? else {
            return Err(Problem::new(Code::NotReady, format!("the replicas of {id} have just changed")));
        };
        self.reserve(id, &assigned, None).await.map(drop).map_err(|refusal| self.unless_passing(refusal.into_problem()))
    }
}

/// A node that has a damaged replica takes the bytes as a repeat, which then mends it.
fn repeat_of(id: &MaterialId, file: MaterialRecord) -> NewMaterial {
    let lineage = Box::new(Lineage { continues: Some(id.clone()), is_repeat: true, ..Lineage::default() });
    let spec = MaterialSpec { lineage, population: 1, owner: None, terms: StorageOptions::default(), ..file.spec };
    NewMaterial {
        by: None,
        request: None,
        spec,
        expected_blake3: file.blake3,
        size: file.size,
        size_deferred: false,
        is_single_request: false,
        origin: None,
        part_from: None,
        preference: NodePreference::default(),
        metadata: None,
        s3_checksums: None,
    }
}
