//! Creates a material by concatenating parts. Space is reserved on a node before the client gets a response. The
//! planner and node orders take over from there.

use super::{
    Control,
    placement::{TRIES_MAX, combine_rejections, placement_error, preferred, unexpected},
    room_from_trash::{Choice, deadline},
    unreadable,
};
use crate::core::{
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            materials::NewConcatenation,
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::{
            actor::Actor,
            materials::{Materials, spec::MaterialSpec},
            nodes::Nodes,
        },
        state::reader::TableReader as _,
    },
    storage::{
        concatenation::node_choice::candidates,
        placement::{node_preference::NodePreference, upload_target::NoCandidate},
        second_copies::choice::Wanted,
        trash::room::Demand,
    },
};
use microtome_proto::{Code, Generation, MaterialId, NodeId, Problem, Timestamp};

/// A validated request to concatenate parts.
#[derive(Debug, Clone)]
pub(crate) struct ConcatenationRequest {
    pub(crate) by: Option<Actor>,
    pub(crate) request: Option<String>,
    pub(crate) spec: MaterialSpec,
    pub(crate) expected_blake3: Option<String>,
    pub(crate) parts: Vec<MaterialId>,
    /// The `Upload-Concat` header as received.
    pub(crate) upload_concat_header: String,
    /// The uploader's placement preference.
    pub(crate) preference: NodePreference,
    /// See [`Reserve::metadata`](microtome_proto::internal::Reserve::metadata).
    pub(crate) metadata: Option<String>,
}

impl ConcatenationRequest {
    fn command(&self, node: NodeId, wanted: Wanted) -> Command {
        let Self { request, spec, expected_blake3, parts, upload_concat_header, .. } = self.clone();
        Command::ConcatenateParts(NewConcatenation {
            id: Some(super::placement::new_material_id()),
            request,
            spec,
            expected_blake3,
            parts,
            upload_concat_header,
            node,
            awaits_second_copy: wanted == Wanted::TwoCopies,
        })
    }
}

impl Control {
    /// Claims the parts and reserves space for the result. Releases the parts if no node has enough space.
    pub(crate) async fn concatenate(&self, new: ConcatenationRequest) -> Result<MaterialId, Problem> {
        let size = self.size_of(&new.parts)?;
        let wanted = self.wanted(&new.spec)?;
        let has_second_copy = wanted != Wanted::OneCopy;
        let demand = Demand { size, preference: &new.preference, parts: &new.parts, has_second_copy };
        let is_needed = |node: &NodeId| self.would_create(new.by.as_ref(), new.command(node.clone(), wanted));
        let (choice, place) = self.with_room(demand, deadline(), || self.concat_candidates(demand), is_needed).await?;
        let mut best = match choice {
            Ok(best) => best.into_iter(),
            Err(reason) => return self.existing_or_error(&new, reason),
        };
        let first = best.next().ok_or_else(unexpected)?;
        let result = self.group.propose_by(new.by.clone(), new.command(first.node, wanted)).await?.into_result()?;
        drop(place);
        let Outcome::Material { material, existed, .. } = result else { return Err(unexpected()) };
        if existed {
            return Ok(material);
        }
        let mut refusals = Vec::new();
        let mut last = None;
        while let Some(assigned) = self.assigned(&material)? {
            let rejection = match self.reserve(&material, &assigned, new.metadata.as_deref()).await {
                Ok(_) => {
                    self.notify_nodes([&assigned.node]);
                    return Ok(material);
                }
                Err(rejection) => rejection.into_problem(),
            };
            tracing::warn!(%material, node = %assigned.node, %rejection, "a node did not accept a concatenation");
            let now_ms = self.now_ms();
            self.observe(|observed| observed.replica_failed(&material, &assigned.node, now_ms));
            refusals.push(rejection);
            last = Some(assigned.generation);
            match best.next().filter(|_| refusals.len() < TRIES_MAX) {
                Some(next) => self.move_upload(&material, assigned.generation, next.node).await?,
                None => break,
            }
        }
        let size = self.size_of(&new.parts)?;
        match last {
            Some(generation) if self.release(&material, generation).await? => {
                Err(self.unless_passing(combine_rejections(size, &refusals)))
            }
            // The node got its order first and has already finished.
            _ => Ok(material),
        }
    }

    /// Releases the parts. Returns `false` if the material has been completed or reassigned in the meantime.
    async fn release(&self, material: &MaterialId, generation: Generation) -> Result<bool, Problem> {
        let release = Command::ReleaseParts { material: material.clone(), generation };
        match self.group.propose(release).await? {
            Outcome::Rejected { code: Code::StaleGeneration, .. } => Ok(false),
            outcome => outcome.into_result().map(|_| true),
        }
    }

    /// Handles a request for which no node is available. A dry run of the command finds an existing material or invalid
    /// parts, both of which take precedence over the placement error.
    fn existing_or_error(&self, new: &ConcatenationRequest, reason: Problem) -> Result<MaterialId, Problem> {
        let no_nodes = || placement_error(NoCandidate::NoNodeUp, 0);
        let dry_run = self.group.read(|view| {
            let Some(node) = view.scan_keys::<Nodes>(&[], None).next().transpose()? else { return Ok(None) };
            let proposal = Proposal { at: Timestamp::now(), by: None, command: new.command(node, Wanted::OneCopy) };
            apply(view, &proposal).map(|(_, outcome)| Some(outcome))
        });
        let dry_run = dry_run.map_err(|error: StateError| unreadable(&error))?.ok_or_else(no_nodes)?;
        match dry_run.into_result()? {
            Outcome::Material { material, existed: true, .. } => Ok(material),
            _ => Err(reason),
        }
    }

    fn concat_candidates(&self, demand: Demand<'_>) -> Result<Choice, Problem> {
        let found = self.with_snapshot(|snapshot| {
            candidates(snapshot.view, snapshot.observations, demand.parts, snapshot.now_ms, snapshot.timing)
        });
        Ok(match found.map_err(|error| unreadable(&error))?.unwrap_or(Err(NoCandidate::Unreadable)) {
            Ok(best) => preferred(demand.preference, best),
            Err(reason) => Err(placement_error(reason, demand.size)),
        })
    }

    fn size_of(&self, parts: &[MaterialId]) -> Result<u64, Problem> {
        let size = self.group.read(|view| {
            parts.iter().try_fold(0, |sum: u64, part| {
                let record = view.get_record::<Materials>(part)?;
                Ok(sum.saturating_add(record.map_or(0, |record| record.size)))
            })
        });
        size.map_err(|error: StateError| unreadable(&error))
    }
}
