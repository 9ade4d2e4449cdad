//! Moves an upload in progress off a node that is draining or absent.

use super::{
    Control,
    placement::{TRIES_MAX, UploadRequirements, combine_rejections},
    reservations::ReserveError,
    room_from_trash::deadline,
};
use crate::core::{
    data::{encoding::key_encoding, records::materials::replicas::IncomingReplicas, state::reader::TableReader as _},
    storage::placement::{absent_receiver, node_preference::NodePreference},
};
use microtome_proto::{Code, Generation, MaterialId, NodeId, Problem, node::Candidate};
use std::time::Duration;

/// The outcome of [`Control::leave_absent_node`].
pub(crate) enum UploadPlace {
    /// The node is there, or the upload is complete.
    Unchanged,
    /// The node is away, and may only be restarting.
    Awaited,
    Moved,
}

impl Control {
    /// Moves uploads that have no data yet off a draining node. Their clients are redirected to the new nodes.
    /// One stays if no other node meets its sender's demands.
    pub(crate) async fn move_empty_uploads(&self, node: &NodeId) {
        let arriving = self.group.read(|view| {
            let prefix = key_encoding::node(node);
            let uploads = view.scan_records::<IncomingReplicas>(&prefix, None);
            let uploads = uploads.filter(|entry| !entry.as_ref().is_ok_and(|(_, arriving)| arriving.copying));
            uploads.map(|entry| entry.map(|((_, material), _)| material)).collect::<Result<Vec<_>, _>>()
        });
        for material in arriving.unwrap_or_default() {
            if let Err(problem) = self.move_if_empty(&material, node).await {
                tracing::warn!(%material, %node, %problem, "cannot move an upload off a draining node");
            }
        }
    }

    async fn move_if_empty(&self, material: &MaterialId, node: &NodeId) -> Result<(), Problem> {
        let record = self.record(material)?;
        let here = self.assigned(material)?.filter(|assigned| assigned.node == *node);
        let Some(here) = here.filter(|_| !record.is_partial() && record.pending_parts().is_none()) else {
            return Ok(());
        };
        let preference = NodePreference::default().demanding(&record.demands);
        let needs = UploadRequirements { size: record.size.max(1), part_from: None, preference: &preference };
        let others = match self.candidates(needs)? {
            Err(problem) if problem.code == Code::Conflict => return Ok(()),
            found => found?,
        };
        match self.send_reserve(material, &here, None, true).await {
            Err(ReserveError::Rejected(rejection)) if rejection.code == Code::NoSpace => {}
            // The node already has data, or did not respond.
            _ => return Ok(()),
        }
        self.move_to_any(material, here.generation, others).await
    }

    /// Lets an upload begin again on another node, if its own has been away for long enough: without heartbeats, or
    /// with calls that were `unanswered` for that long.
    ///
    /// Only the sender may ask for this. Nobody else knows that the absent node has not acknowledged the whole file.
    pub(crate) async fn leave_absent_node(
        &self,
        material: &MaterialId,
        received: u64,
        preference: NodePreference,
    ) -> Result<UploadPlace, Problem> {
        let Some(here) = self.assigned(material)? else { return Ok(UploadPlace::Unchanged) };
        let failed = self.group.peers().node_calls.failure_from_now_on(&here.url).await;
        let now_ms = self.now_ms();
        let absence_ms = self.observe(|observed| observed.absence_ms(&here.node, now_ms, self.timing()));
        let absence = Duration::from_millis(absence_ms.max(failed.as_ref().map_or(0, |failed| failed.first_age_ms)));
        if absence < Duration::from_millis(self.timing().unreachable_after_ms) {
            return Ok(if failed.is_some() { UploadPlace::Awaited } else { UploadPlace::Unchanged });
        }
        // The second node has all of it, and completes it.
        let file = self.record(material)?;
        let is_elsewhere = file.arrived_blake3().is_some() && file.receiving().is_some();
        if is_elsewhere || absence < absent_receiver::patience(received) {
            return Ok(UploadPlace::Awaited);
        }
        let preference = preference.demanding(&file.demands);
        let needs = UploadRequirements { size: file.size.max(1), part_from: None, preference: &preference };
        let choice = self.candidates_with_room(needs, deadline()).await?.0;
        let mut others = match choice {
            // Only the absent node meets the sender's demands.
            Err(problem) if problem.code == Code::Conflict => Vec::new(),
            found => found?,
        };
        others.retain(|other| other.node != here.node);
        if others.is_empty() {
            let cause = match failed {
                Some(failed) => self.group.describe_failure(&here.url, &failed.failure),
                None => "'microtome status' says what is wrong with it".to_owned(),
            };
            return Err(Problem::new(Code::Conflict, format!("only {} may take the upload, and {cause}", here.url)));
        }
        tracing::info!(%material, node = %here.node, "an upload leaves its absent node");
        self.move_to_any(material, here.generation, others).await?;
        Ok(UploadPlace::Moved)
    }

    /// Moves an upload to the first of `others` that reserves space for it.
    async fn move_to_any(
        &self,
        material: &MaterialId,
        mut generation: Generation,
        others: Vec<Candidate>,
    ) -> Result<(), Problem> {
        let mut refusals = Vec::new();
        for other in others.into_iter().take(TRIES_MAX) {
            self.move_upload(material, generation, other.node).await?;
            let Some(assigned) = self.assigned(material)? else { return Ok(()) };
            match self.reserve(material, &assigned, None).await {
                Ok(_) => return Ok(()),
                Err(rejection) => refusals.push(rejection.into_problem()),
            }
            generation = assigned.generation;
        }
        Err(self.unless_passing(combine_rejections(self.record(material)?.size, &refusals)))
    }
}
