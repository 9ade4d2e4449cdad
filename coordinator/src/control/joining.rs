//! Creates a material by concatenating parts. Space is reserved on a node before the client gets a response. The
//! planner and node orders take over from there.

use super::{
    Control,
    placing::{TRIES_MAX, no_place, preferred, told_by_all, unexpected},
    unreadable,
};
use crate::core::{
    apply::apply,
    command::{Actor, Command, Outcome, Proposal},
    joins::candidates,
    placement::NoCandidate,
    preference::Preference,
    tables::{Materials, Nodes},
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem, Timestamp,
    material::{Owner, Terms},
    node::Candidate,
};

/// A validated request to concatenate parts.
#[derive(Debug, Clone)]
pub(crate) struct NewJoin {
    pub(crate) by: Option<Actor>,
    pub(crate) request: Option<String>,
    pub(crate) name: String,
    pub(crate) media_type: String,
    pub(crate) blake3: Option<String>,
    pub(crate) population: u32,
    pub(crate) parts: Vec<MaterialId>,
    /// The `Upload-Concat` header as received.
    pub(crate) given: String,
    pub(crate) owner: Option<Owner>,
    pub(crate) terms: Terms,
    /// The uploader's address, notified when the upload ends.
    pub(crate) notify: Option<String>,
    /// The uploader's placement preference.
    pub(crate) preference: Preference,
    /// See [`Reserve::metadata`](microtome_proto::internal::Reserve::metadata).
    pub(crate) metadata: Option<String>,
}

impl NewJoin {
    fn command(&self, id: Option<MaterialId>, node: NodeId) -> Command {
        let Self { request, name, media_type, blake3, population, parts, given, owner, terms, notify, .. } =
            self.clone();
        Command::JoinParts {
            id,
            request,
            name,
            media_type,
            blake3,
            population,
            parts,
            given,
            owner,
            terms,
            notify,
            node,
        }
    }
}

impl Control {
    /// Claims the parts and reserves space for the result. Releases the parts if no node has enough space.
    pub(crate) async fn join(&self, new: NewJoin) -> Result<MaterialId, Problem> {
        let mut best = match self.places(&new.parts)? {
            Some(Ok(best)) => preferred(&new.preference, best)?.into_iter(),
            Some(Err(why)) => return self.made_before(&new, Some(why)),
            None => return self.made_before(&new, None),
        };
        let first = best.next().ok_or_else(unexpected)?;
        let made = self
            .group
            .propose_by(new.by.clone(), new.command(self.draw_material_id(), first.node))
            .await?
            .accepted()?;
        let Outcome::Material { material, existed, .. } = made else { return Err(unexpected()) };
        if existed {
            return Ok(material);
        }
        let mut refusals = Vec::new();
        let mut last = None;
        while let Some(assigned) = self.assigned(&material)? {
            let refusal = match self.reserve(&material, &assigned, new.metadata.as_deref()).await {
                Ok(_) => {
                    self.prompt([&assigned.node]);
                    return Ok(material);
                }
                Err(refusal) => refusal.into_problem(),
            };
            tracing::warn!(%material, node = %assigned.node, %refusal, "a node did not accept a concatenation");
            let now_ms = self.now_ms();
            self.hear(|observed| observed.replica_failed(&material, &assigned.node, now_ms));
            refusals.push(refusal);
            last = Some(assigned.generation);
            match best.next().filter(|_| refusals.len() < TRIES_MAX) {
                Some(next) => self.move_upload(&material, assigned.generation, next.node).await?,
                None => break,
            }
        }
        let size = self.size_of(&new.parts)?;
        match last {
            Some(generation) if self.release(&material, generation).await? => Err(told_by_all(size, &refusals)),
            // The node got its order first and has already finished.
            _ => Ok(material),
        }
    }

    /// Releases the parts. Returns `false` if the material has been completed or reassigned in the meantime.
    async fn release(&self, material: &MaterialId, generation: Generation) -> Result<bool, Problem> {
        let release = Command::ReleaseParts { material: material.clone(), generation };
        match self.group.propose(release).await? {
            Outcome::Refused { code: Code::StaleGeneration, .. } => Ok(false),
            outcome => outcome.accepted().map(|_| true),
        }
    }

    /// Handles a request for which no node is available. A dry run of the command finds an existing material or invalid
    /// parts, both of which take precedence over the placement error.
    fn made_before(&self, new: &NewJoin, why: Option<NoCandidate>) -> Result<MaterialId, Problem> {
        let silent = || no_place(NoCandidate::Silent, 0);
        let foreseen = self.group.read(|view| {
            let Some(node) = view.scan_keys::<Nodes>(&[], None).next().transpose()? else { return Ok(None) };
            let proposal = Proposal { at: Timestamp::now(), by: None, command: new.command(None, node) };
            apply(view, &proposal).map(|(_, outcome)| Some(outcome))
        });
        let foreseen = foreseen.map_err(|error: ViewError| unreadable(&error))?.ok_or_else(silent)?;
        match foreseen.accepted()? {
            Outcome::Material { material, existed: true, .. } => Ok(material),
            _ => Err(no_place(why.unwrap_or(NoCandidate::Unreadable), self.size_of(&new.parts)?)),
        }
    }

    fn places(&self, parts: &[MaterialId]) -> Result<Option<Result<Vec<Candidate>, NoCandidate>>, Problem> {
        self.scene(|scene| candidates(scene.view, scene.observed, parts, scene.now_ms, scene.timing))
            .map_err(|error| unreadable(&error))
    }

    fn size_of(&self, parts: &[MaterialId]) -> Result<u64, Problem> {
        let size = self.group.read(|view| {
            parts.iter().try_fold(0, |sum: u64, part| {
                let record = view.get_record::<Materials>(part)?;
                Ok(sum.saturating_add(record.map_or(0, |record| record.size)))
            })
        });
        size.map_err(|error: ViewError| unreadable(&error))
    }
}
