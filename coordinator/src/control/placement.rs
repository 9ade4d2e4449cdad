//! Upload placement.
//!
//! The best candidate is written to the log and then asked to reserve space. If it rejects the request or does not
//! respond, the upload moves to the next candidate. Once the client knows the node, the upload stays there (see
//! [`Control::reserve_again`]), until its sender asks to [leave an absent node](Control::leave_absent_node).

use super::{
    Control,
    reservations::ReserveError,
    room_from_trash::{Choice, PlaceInQueue, deadline},
    unreadable,
};
use crate::core::{
    data::{
        commands::{command::Command, materials::NewUpload, outcome::Outcome},
        encoding::stored_records::StateError,
        records::{
            actor::Actor,
            materials::{MaterialRecord, Materials, replicas::ReplicaRecord, spec::MaterialSpec},
            node_selector::NodeSelector,
            nodes::Nodes,
            requests::{RequestRecord, Requests},
        },
        state::reader::TableReader as _,
    },
    storage::{
        placement::{
            node_preference::NodePreference,
            upload_target::{NoCandidate, best_candidates},
        },
        second_copies::choice::Wanted,
        trash::room::Demand,
    },
};
use axum::http::HeaderValue;
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem, Timestamp,
    internal::{DEFERRED_ROOM, S3Checksums},
    material::Origin,
    node::{Candidate, Lifecycle},
    protocol::{KEPT_DEMANDS, ONE_TRASH},
    wording,
};
use tokio::time::Instant;

/// Maximum number of nodes tried per upload.
pub(super) const TRIES_MAX: usize = 4;
/// Enough for all tries, besides the node that an upload leaves.
const CANDIDATES_MAX: usize = TRIES_MAX + 1;

/// A validated request to create a material.
#[derive(Debug, Clone)]
pub(crate) struct NewMaterial {
    pub(crate) by: Option<Actor>,
    pub(crate) request: Option<String>,
    pub(crate) spec: MaterialSpec,
    pub(crate) expected_blake3: Option<String>,
    pub(crate) size: u64,
    pub(crate) size_deferred: bool,
    /// See [`UploadContext::is_single_request`](microtome_proto::internal::UploadContext::is_single_request).
    pub(crate) is_single_request: bool,
    pub(crate) origin: Option<Origin>,
    /// The uploader, if this is a part for later concatenation. All parts should go to the same node.
    pub(crate) part_from: Option<String>,
    /// The uploader's placement preference.
    pub(crate) preference: NodePreference,
    /// See [`Reserve::metadata`](microtome_proto::internal::Reserve::metadata).
    pub(crate) metadata: Option<String>,
    pub(crate) s3_checksums: Option<Box<S3Checksums>>,
}

/// Requirements of an upload on its node.
#[derive(Clone, Copy)]
pub(super) struct UploadRequirements<'a> {
    pub(super) size: u64,
    /// See [`NewMaterial::part_from`].
    pub(super) part_from: Option<&'a str>,
    pub(super) preference: &'a NodePreference,
}

impl<'a> UploadRequirements<'a> {
    fn demand(self) -> Demand<'a> {
        Demand { size: self.size, preference: self.preference, parts: &[], has_second_copy: false }
    }
}

impl NewMaterial {
    fn command(&self, node: NodeId, wanted: Wanted, second_node: Option<NodeId>, demands: &[NodeSelector]) -> Command {
        Command::CreateMaterial(NewUpload {
            id: Some(new_material_id()),
            request: self.request.clone(),
            spec: self.spec.clone(),
            expected_blake3: self.expected_blake3.clone(),
            size: self.size,
            size_deferred: self.size_deferred,
            is_single_request: self.is_single_request,
            demands: demands.to_vec(),
            origin: self.origin.clone(),
            partial: self.part_from.is_some(),
            node,
            awaits_second_copy: wanted == Wanted::TwoCopies,
            second_node,
            s3_checksums: self.s3_checksums.clone(),
        })
    }
}

pub(crate) struct CreatedMaterial {
    pub(crate) id: MaterialId,
    /// True if an earlier request with the same idempotency key created it.
    pub(crate) existed: bool,
    /// The node's `Upload-Expires` header.
    pub(crate) upload_expires: Option<HeaderValue>,
}

/// The node that an upload is assigned to.
pub(super) struct UploadAssignment {
    pub(super) node: NodeId,
    pub(super) url: String,
    is_member: bool,
    pub(super) generation: Generation,
}

pub(super) fn new_material_id() -> MaterialId {
    MaterialId::from_random(Timestamp::now(), rand::random())
}

impl Control {
    /// Creates a material and reserves space for its upload. Requests with the same idempotency key are serialised, so
    /// no client learns of a node while the first request is still choosing one.
    pub(crate) async fn create(&self, mut new: NewMaterial) -> Result<CreatedMaterial, Problem> {
        new.is_single_request &= self.group.protocol() >= ONE_TRASH;
        let size = if new.size_deferred { DEFERRED_ROOM } else { new.size };
        let needs = UploadRequirements { size, part_from: new.part_from.as_deref(), preference: &new.preference };
        let metadata = new.metadata.as_deref();
        let deadline = deadline();
        let wanted = if new.part_from.is_some() { Wanted::OneCopy } else { self.wanted(&new.spec)? };
        // Nobody else has a run's output, so one copy of it is better than a refusal.
        let needs_room_for_two = wanted != Wanted::OneCopy && new.origin.is_none();
        let demand = Demand { has_second_copy: needs_room_for_two, ..needs.demand() };
        let demands = if self.group.protocol() >= KEPT_DEMANDS { new.preference.demands() } else { &[] };
        let is_needed =
            |node: &NodeId| self.would_create(new.by.as_ref(), new.command(node.clone(), wanted, None, demands));
        let (choice, place) = self.with_room(demand, deadline, || self.candidates(needs), is_needed).await?;
        let (first, others) = match choice {
            Ok(mut best) => (best.remove(0).node, best),
            // A retry needs no real candidate, only a node id for the command.
            Err(reason) => match self.earlier_node(new.request.as_ref())? {
                Some(node) => (node, Vec::new()),
                None => return Err(reason),
            },
        };
        let mut second = None;
        if wanted == Wanted::TwoCopies && !new.size_deferred {
            second = self.second_node_of_new(&first, size)?;
        }
        let command = new.command(first, wanted, second, demands);
        let outcome = self.group.propose_by(new.by.clone(), command).await?.into_result()?;
        drop(place);
        let Outcome::Material { material, existed, .. } = outcome else { return Err(unexpected()) };
        if existed {
            return self.reserve_again(material, needs, metadata).await;
        }
        let reserving = Box::pin(self.reserve_first_copy(material.clone(), needs, metadata, others, deadline));
        let (created, second) = tokio::join!(reserving, Box::pin(self.reserve_second_copy(&material)));
        let created = created?;
        // If the trash has room to give, the planner takes it for the second copy.
        if let Err(refusal) = second
            && needs_room_for_two
            && !self.is_passing(&refusal)?
            && self.abort_upload(&material).await?
        {
            return Err(refusal);
        }
        Ok(created)
    }

    /// Has the assigned node reserve the room, or else one of `others`. Aborts the upload if none does.
    async fn reserve_first_copy(
        &self,
        material: MaterialId,
        needs: UploadRequirements<'_>,
        metadata: Option<&str>,
        mut others: Vec<Candidate>,
        deadline: Instant,
    ) -> Result<CreatedMaterial, Problem> {
        let size = needs.size;
        let mut refusals = Vec::new();
        while let Some(assigned) = self.assigned(&material)? {
            let rejection = match self.reserve(&material, &assigned, metadata).await {
                Ok(upload_expires) => return Ok(CreatedMaterial { id: material, existed: false, upload_expires }),
                Err(rejection) => rejection.into_problem(),
            };
            // An empty file completes on creation. These errors come from the cluster state, so another node would not
            // help.
            if matches!(rejection.code, Code::PreconditionFailed | Code::QuotaExceeded) {
                return Err(rejection);
            }
            tracing::warn!(%material, node = %assigned.node, %rejection, "a node did not accept an upload");
            // A node that has just started, lacks room or was silent can take a replica a moment later.
            if !matches!(rejection.code, Code::NotReady | Code::NoSpace | Code::Unavailable) {
                let now_ms = self.now_ms();
                self.observe(|observed| observed.replica_failed(&material, &assigned.node, now_ms));
            }
            refusals.push(rejection);
            if !others.is_empty() && refusals.len() < TRIES_MAX {
                self.move_upload(&material, assigned.generation, others.remove(0).node).await?;
                continue;
            }
            if Instant::now() > deadline || !self.is_passing(&combine_rejections(size, &refusals))? {
                break;
            }
            self.await_report(&assigned.node).await;
            let Ok((Ok(best), _place)) = self.candidates_with_room(needs, deadline).await else { break };
            others = best;
            refusals.clear();
            self.move_upload(&material, assigned.generation, others.remove(0).node).await?;
        }
        if !self.abort_upload(&material).await? {
            // The upload completed anyway, because the client sent the request twice.
            return Ok(CreatedMaterial { id: material, existed: true, upload_expires: None });
        }
        Err(self.unless_passing(combine_rejections(size, &refusals)))
    }

    /// Aborts an upload that no node accepts and deletes its material. Returns `false` if the upload has completed.
    ///
    /// The generation is incremented first, which only succeeds for an upload in progress, so a completed one is never
    /// deleted.
    async fn abort_upload(&self, material: &MaterialId) -> Result<bool, Problem> {
        let Some(UploadAssignment { node, generation, .. }) = self.assigned(material)? else {
            // The node may have ended the upload by reporting an inventory without it.
            return self.is_complete(material).map(|is_complete| !is_complete);
        };
        let again = Command::MoveUpload { material: material.clone(), generation, node: node.clone() };
        let generation = match self.group.propose(again).await? {
            Outcome::Assigned { generation } => generation,
            Outcome::Rejected { code: Code::StaleGeneration, .. } => return Ok(false),
            Outcome::Rejected { code: Code::NotFound | Code::Gone, .. } => return Ok(true),
            other => return other.into_result().and_then(|_| Err(unexpected())),
        };
        let gone = Command::ReplicaGone { material: material.clone(), node, generation };
        match self.group.propose(gone).await? {
            Outcome::Rejected { code: Code::NotFound | Code::Gone, .. } => Ok(true),
            outcome => outcome.into_result().map(|_| true),
        }
    }

    fn is_complete(&self, material: &MaterialId) -> Result<bool, Problem> {
        let found =
            self.group.read(|view| view.get_record::<Materials>(material)).map_err(|error| unreadable(&error))?;
        Ok(found.is_some_and(|record| !record.is_deleted() && record.blake3.is_some()))
    }

    pub(super) async fn move_upload(
        &self,
        material: &MaterialId,
        generation: Generation,
        node: NodeId,
    ) -> Result<(), Problem> {
        let now_ms = self.now_ms();
        self.observe(|observed| observed.upload_moved(material, now_ms));
        let command = Command::MoveUpload { material: material.clone(), generation, node };
        match self.group.propose(command).await? {
            // The upload has ended or moved in the meantime, or the node has yet to delete a second copy of it.
            Outcome::Rejected {
                code: Code::StaleGeneration | Code::Gone | Code::NotFound | Code::Conflict,
                detail,
            } => Err(Problem::new(Code::NotReady, detail)),
            outcome => outcome.into_result().map(|_| ()),
        }
    }

    /// Handles a retried create request.
    ///
    /// The client may have started or even finished the upload without the coordinator knowing. So the upload only
    /// moves if its node was removed, or reports `NoSpace`, which implies that it has none of the data. An unreachable
    /// node keeps the upload. After any other error, the same node is tried on the client's next retry.
    async fn reserve_again(
        &self,
        material: MaterialId,
        needs: UploadRequirements<'_>,
        metadata: Option<&str>,
    ) -> Result<CreatedMaterial, Problem> {
        let size = self.record(&material)?.size.max(needs.size).max(1);
        let deadline = deadline();
        let (mut tried, mut refusals, mut upload_expires) = (Vec::new(), Vec::new(), None);
        while let Some(assigned) = self.assigned(&material)? {
            let node = assigned.node.clone();
            if assigned.is_member {
                match self.reserve(&material, &assigned, metadata).await {
                    Ok(expires) => {
                        upload_expires = expires;
                        break;
                    }
                    Err(ReserveError::Rejected(rejection)) if rejection.code == Code::NoSpace => {
                        refusals.push(rejection);
                    }
                    Err(ReserveError::Rejected(rejection)) => {
                        return Err(Problem::new(
                            Code::NotReady,
                            format!("{node} returned an error: {}", rejection.detail),
                        ));
                    }
                    Err(ReserveError::Unreachable(silence)) => {
                        tracing::warn!(%material, %node, %silence, "the node of an upload does not respond; keeping the assignment");
                        break;
                    }
                }
            } else {
                refusals.push(Problem::new(Code::Gone, format!("{node} was removed from the cluster")));
            }
            tried.push(node);
            let (choice, _place) = self.candidates_with_room(UploadRequirements { size, ..needs }, deadline).await?;
            let candidates = choice.unwrap_or_default();
            let has_room_again = candidates.iter().any(|other| other.node == assigned.node);
            if has_room_again && Instant::now() < deadline && self.is_passing(&combine_rejections(size, &refusals))? {
                self.await_report(&assigned.node).await;
                tried.clear();
                refusals.clear();
                continue;
            }
            let mut others = candidates.into_iter().filter(|other| !tried.contains(&other.node));
            match others.next().filter(|_| refusals.len() < TRIES_MAX) {
                Some(next) => self.move_upload(&material, assigned.generation, next.node).await?,
                None => return Err(self.unless_passing(combine_rejections(size, &refusals))),
            }
        }
        Ok(CreatedMaterial { id: material, existed: true, upload_expires })
    }

    /// Returns the node that receives the upload, or `None` if no upload is in progress.
    pub(super) fn assigned(&self, material: &MaterialId) -> Result<Option<UploadAssignment>, Problem> {
        let record = self.look(|state| state.view.get_record::<Materials>(material))?;
        self.assignment_of(record.as_ref().and_then(MaterialRecord::uploaded_to))
    }

    pub(super) fn assignment_of(&self, replica: Option<&ReplicaRecord>) -> Result<Option<UploadAssignment>, Problem> {
        let Some(replica) = replica else { return Ok(None) };
        let found = self.group.read(|view| {
            let (node, generation) = (replica.node.clone(), replica.generation);
            let Some(record) = view.get_record::<Nodes>(&node)? else { return Ok(None) };
            let is_member = record.lifecycle == Lifecycle::Member;
            Ok(Some(UploadAssignment { node, url: record.url, is_member, generation }))
        });
        found.map_err(|error: StateError| unreadable(&error))
    }

    /// Returns a node of the material already created with this idempotency key.
    fn earlier_node(&self, request: Option<&String>) -> Result<Option<NodeId>, Problem> {
        let Some(key) = request else { return Ok(None) };
        let found = self.group.read(|view| {
            let Some(RequestRecord::Material(id)) = view.get_record::<Requests>(key)? else { return Ok(None) };
            let record = view.get_record::<Materials>(&id)?;
            Ok(record.and_then(|record| record.replicas.into_iter().next()).map(|replica| replica.node))
        });
        found.map_err(|error: StateError| unreadable(&error))
    }

    /// Chooses nodes for bytes whose material exists.
    pub(super) async fn candidates_with_room(
        &self,
        needs: UploadRequirements<'_>,
        deadline: Instant,
    ) -> Result<(Choice, PlaceInQueue<'_>), Problem> {
        self.with_room(needs.demand(), deadline, || self.candidates(needs), |_| Ok(true)).await
    }

    pub(super) fn candidates(&self, needs: UploadRequirements<'_>) -> Result<Choice, Problem> {
        let UploadRequirements { size, part_from, preference } = needs;
        let found =
            self.with_snapshot(|snapshot| best_candidates(&snapshot, size, part_from, preference, CANDIDATES_MAX));
        let found = found.map_err(|error| unreadable(&error))?;
        Ok(found.map_err(|reason| placement_error(reason, size)).and_then(|all| preferred(preference, all)))
    }

    pub(super) fn record(&self, material: &MaterialId) -> Result<MaterialRecord, Problem> {
        let record =
            self.group.read(|view| view.get_record::<Materials>(material)).map_err(|error| unreadable(&error))?;
        record.ok_or_else(|| {
            Problem::new(Code::NotReady, format!("{material} was deleted in the meantime: create it again"))
        })
    }
}

/// Applies the uploader's preference to the candidates.
pub(super) fn preferred(preference: &NodePreference, candidates: Vec<Candidate>) -> Result<Vec<Candidate>, Problem> {
    preference.sort(candidates).map_err(|reason| Problem::new(Code::Conflict, reason))
}

pub(super) fn placement_error(reason: NoCandidate, size: u64) -> Problem {
    match reason {
        NoCandidate::NoNodeUp => {
            Problem::new(Code::NotReady, "no storage node is reachable: start one with 'microtome nodes serve'")
        }
        NoCandidate::Uncallable => Problem::new(
            Code::NotReady,
            "the storage nodes run, but the network cuts them off: 'microtome status' names the calls that fail",
        ),
        NoCandidate::InventoryPending => {
            Problem::new(Code::NotReady, "a storage node has just started or is still reporting its inventory")
        }
        NoCandidate::Maintenance => {
            Problem::new(Code::NotReady, "every reachable storage node is in maintenance: see 'microtome nodes ls'")
        }
        NoCandidate::Unchecked => Problem::new(
            Code::NotReady,
            "no node with the cluster's upload check is available, and the others take no uploads: bring one back, or \
             copy [checks] to the nodes that 'microtome status' names",
        ),
        NoCandidate::Full => {
            Problem::new(Code::NoSpace, format!("no available node has {} of free space", wording::size(size)))
        }
        NoCandidate::Unreadable => Problem::new(Code::Unavailable, "one of the parts is not on any reachable node"),
    }
}

pub(super) fn combine_rejections(size: u64, refusals: &[Problem]) -> Problem {
    let details: Vec<&str> = refusals.iter().map(|rejection| rejection.detail.as_str()).collect();
    let all_have = |code| !refusals.is_empty() && refusals.iter().all(|rejection| rejection.code == code);
    // An empty file is verified on creation, so every node would report the same hash mismatch.
    let common_code = [Code::NoSpace, Code::HashMismatch].into_iter().find(|code| all_have(*code));
    let code = common_code.unwrap_or(Code::NotReady);
    Problem::new(code, format!("no node accepted an upload of {}: {}", wording::size(size), details.join("; ")))
}

pub(super) fn unexpected() -> Problem {
    Problem::new(Code::Internal, "a command returned an unexpected outcome")
}
