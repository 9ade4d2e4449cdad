//! Applies random valid and invalid commands and checks the invariants.

mod commands;
pub(crate) mod pipelines;
mod recovery;
mod trash_and_holds;
mod two_sites;
mod undoing;
mod webhooks;

pub(super) use pipelines::install_result;

use super::{invariants, support::*};
use crate::{
    apply::apply,
    data::{
        commands::{
            accounts::{AccountCommand, NewCase},
            command::{Command, Proposal},
            deletions::DeletionCommand,
            materials::{NewConcatenation, NewUpload},
            outcome::Outcome,
            pipelines::PipelineCommand,
            retention::RetentionCommand,
            runs::NewRun,
            worklist::WorklistCommand,
        },
        records::{
            accounts::StoredPasswordHash,
            cluster::{Meta, MetaRecord},
            materials::{MaterialRecord, Materials, replicas::ReplicaRecord, spec::MaterialSpec},
            nodes::Nodes,
            space_files::SpaceTotals,
            spaces::Spaces,
        },
        state::reader::{MemoryState, StateChange, StateReader, TableReader},
    },
};
use microtome_proto::{
    CaseId, Code, Generation, MaterialId, NodeId, RunId, TeamId, UserId,
    material::ReplicaState,
    node::Lifecycle,
    protocol::{ONE_TRASH, PROTOCOL},
};
use proptest::prelude::*;
use std::collections::{BTreeMap, HashSet};

/// One byte for the kind of command and three for its arguments.
type Step = u32;

struct Model {
    view: MemoryState,
    meta: MetaRecord,
    nodes: Vec<NodeId>,
    materials: Vec<MaterialId>,
    runs: Vec<RunId>,
    users: Vec<UserId>,
    teams: Vec<TeamId>,
    cases: Vec<CaseId>,
    removed: HashSet<NodeId>,
    ids: HashSet<String>,
    generations: HashSet<Generation>,
    /// All past assignments, which are the generations that a node may report.
    assigned: BTreeMap<(MaterialId, NodeId), Vec<Generation>>,
    steps: i64,
    /// Bytes in each space before the last step.
    used_bytes: BTreeMap<String, u64>,
}

impl Model {
    fn new() -> Self {
        Self::at_protocol(PROTOCOL)
    }

    fn at_protocol(protocol: u32) -> Self {
        let world = TestCluster::at_protocol(protocol);
        let mut model = Self {
            meta: world.view.get_record::<Meta>(&()).unwrap().unwrap(),
            view: world.view,
            nodes: Vec::new(),
            materials: Vec::new(),
            runs: Vec::new(),
            users: Vec::new(),
            teams: Vec::new(),
            cases: Vec::new(),
            removed: HashSet::new(),
            ids: HashSet::new(),
            generations: HashSet::new(),
            assigned: BTreeMap::new(),
            steps: 0,
            used_bytes: BTreeMap::new(),
        };
        let (name, password) = ("admin".to_owned(), StoredPasswordHash("x".to_owned()));
        model.step(Command::Account(AccountCommand::FirstUser { name, password }));
        model.step(Command::Deletion(DeletionCommand::SetPeriod { keep_s: Some(1) }));
        for name in ["a", "b", "c", "d"] {
            model.step(register(name, None));
        }
        model
    }

    fn record(&self, material: &MaterialId) -> Option<MaterialRecord> {
        self.view.get_record::<Materials>(material).unwrap()
    }

    fn step(&mut self, mut command: Command) {
        self.steps += 1;
        // Older coordinators propose no ids.
        if let Command::CreateMaterial(NewUpload { id, .. }) | Command::ConcatenateParts(NewConcatenation { id, .. }) =
            &mut command
            && self.steps % 4 != 0
        {
            *id = Some(MaterialId::from_random(self.at(), self.steps.unsigned_abs().into()));
        }
        let proposal = Proposal { at: self.at(), by: None, command };
        let (changes, outcome) = apply(&self.view, &proposal).unwrap();
        if self.steps % 8 == 0 {
            let again = apply(&self.view, &proposal).unwrap();
            assert_eq!(again, (changes.clone(), outcome.clone()), "not deterministic");
        }
        if let Outcome::Rejected { code, .. } = &outcome {
            let may_change = matches!(code, Code::HashMismatch | Code::PreconditionFailed | Code::QuotaExceeded);
            let is_report = matches!(proposal.command, Command::ReplicaVerified { .. } | Command::SecondCopy(_));
            assert!(changes.is_empty() || may_change && is_report, "refused, and changed: {proposal:?}");
        }
        self.used_bytes = self
            .view
            .scan_records::<SpaceTotals>(&[], None)
            .map(|entry| entry.unwrap())
            .map(|(space, sum)| (space, sum.bytes))
            .collect();
        let (before, parts) = (self.touched(&changes), self.claimed_parts(&changes));
        let earlier = before.values().any(MaterialRecord::is_complete).then(|| self.view.clone());
        for (key, record) in changes {
            match record {
                Some(record) => self.view.insert(key, record),
                None => self.view.remove(&key),
            };
        }
        self.check_counters();
        self.check_deletion_is_final(&proposal.command, &before);
        if let Some(earlier) = &earlier {
            self.check_undoing(&proposal.command, earlier, &before);
        }
        self.check_no_data_loss(&proposal.command, before);
        self.check_node_removal(&proposal.command, &outcome);
        self.check_parts_kept(&proposal.command, &parts);
        self.check_quotas(&proposal.command);
        if self.steps % 4 == 0 {
            self.check_idempotence(&proposal);
        }
        self.remember(&proposal.command, &outcome);
    }

    /// Returns the previous records of the changed materials.
    fn touched(&self, changes: &[StateChange]) -> BTreeMap<MaterialId, MaterialRecord> {
        use crate::data::encoding::stored_records::Table;
        changes
            .iter()
            .filter(|(key, _)| key[0] == Materials::TAG)
            .filter_map(|(key, _)| Materials::decode(&key[1..]))
            .filter_map(|id| Some((id.clone(), self.record(&id)?)))
            .collect()
    }

    /// Returns the changed parts that were claimed, each with its concatenation.
    fn claimed_parts(&self, changes: &[StateChange]) -> Vec<(MaterialId, MaterialId)> {
        let touched = self.touched(changes).into_iter();
        touched.filter_map(|(id, part)| Some((id, part.taken_by()?.clone()))).collect()
    }

    /// A pending concatenation keeps its parts until it is complete or deleted.
    fn check_parts_kept(&self, command: &Command, taken_before: &[(MaterialId, MaterialId)]) {
        for (part, taker) in taken_before {
            let after = self.record(part).filter(|record| !record.is_deleted());
            if after.is_some_and(|after| after.taken_by() == Some(taker)) {
                continue;
            }
            let taker_after = self.record(taker);
            let is_whole = taker_after.as_ref().is_some_and(|record| record.blake3.is_some());
            let is_deleted = taker_after.as_ref().is_none_or(MaterialRecord::is_deleted);
            let is_intended = match command {
                Command::DeleteMaterial { material }
                | Command::ReleaseParts { material, .. }
                | Command::Retention(RetentionCommand::RejectUpload { material, .. }) => material == taker,
                Command::Retention(RetentionCommand::Expire { due }) => {
                    due.iter().any(|(material, _)| material == taker)
                }
                // A hash mismatch.
                Command::ReplicaVerified { material, .. } => material == taker,
                Command::ReconcileInventory { .. } | Command::SecondCopy(_) => is_whole,
                Command::Deletion(_) => is_deleted,
                // The pending concatenation was the pipeline's package.
                Command::Pipeline(PipelineCommand::Uninstall { .. }) => is_deleted,
                _ => false,
            };
            assert!(is_intended && (is_whole || is_deleted), "{command:?} took {part} from {taker}: {taker_after:?}");
        }
    }

    fn check_counters(&mut self) {
        let after = self.view.get_record::<Meta>(&()).unwrap().unwrap();
        let before = std::mem::replace(&mut self.meta, after.clone());
        assert!(after.cluster == before.cluster);
        for (before, after) in [
            (before.node_last, after.node_last),
            (before.material_last, after.material_last),
            (before.run_last, after.run_last),
            (before.generation_last, after.generation_last),
            (before.user_last, after.user_last),
            (before.team_last, after.team_last),
            (before.case_last, after.case_last),
            (before.pipeline_last, after.pipeline_last),
            (before.batch_last, after.batch_last),
            (before.schedule_last, after.schedule_last),
        ] {
            assert!(after >= before, "a counter went back");
        }
    }

    /// A replica marked for deletion stays marked until its node reports it gone.
    fn check_deletion_is_final(&self, command: &Command, before: &BTreeMap<MaterialId, MaterialRecord>) {
        for (id, before) in before {
            let after = self.record(id);
            for leaving in before.replicas.iter().filter(|replica| replica.state == ReplicaState::Dropping) {
                let lost = (id.clone(), leaving.generation);
                if matches!(command, Command::ReconcileInventory { lost: all, .. } if all.contains(&lost)) {
                    continue;
                }
                let left = after.as_ref().and_then(|after| after.replica(&leaving.node));
                let is_unchanged =
                    |left: &ReplicaRecord| (left.state, left.generation) == (leaving.state, leaving.generation);
                assert!(left.is_none_or(is_unchanged), "{command:?} took {leaving:?} of {id} to {left:?}");
            }
        }
    }

    /// Only a report of loss or damage, or a deletion for good, may remove the last verified or readable replica. A hash never
    /// changes.
    fn check_no_data_loss(&self, command: &Command, before: BTreeMap<MaterialId, MaterialRecord>) {
        let is_loss = matches!(command, Command::ReplicaGone { .. } | Command::ReconcileInventory { .. });
        let is_disk_report = is_loss || matches!(command, Command::ReplicaDamaged { .. });
        // The sender of a file that has only arrived still has it.
        for (id, before) in before.into_iter().filter(|(_, before)| before.arrived_blake3().is_none()) {
            let after = self.record(&id);
            if let (Some(old), Some(new)) = (&before.blake3, after.as_ref().and_then(|after| after.blake3.as_ref())) {
                assert_eq!(old, new, "the hash of {id} changed");
            }
            let is_deleted = after.as_ref().is_none_or(MaterialRecord::is_deleted_for_good);
            let verified = after.iter().flat_map(|after| after.verified()).count();
            // A file in the trash holds up no drain, so one replica of it is enough.
            let needed = if before.was_removed() { 1 } else { before.spec.population as usize };
            if before.verified().count() > verified && matches!(command, Command::DropReplica { .. }) {
                let on_members = after.iter().flat_map(|after| after.verified()).filter(|it| self.is_member(&it.node));
                assert!(on_members.count() >= needed, "{command:?} took {before:?} to {after:?}");
            }
            if before.verified().count() > verified && !is_disk_report && !is_deleted {
                assert!(verified >= needed, "{command:?} took {before:?} to {after:?}");
                assert!(verified >= 1);
            }
            if before.readable().next().is_some() && !is_loss && !is_deleted {
                let readable = after.iter().flat_map(|after| after.readable()).count();
                assert!(readable >= 1, "{command:?} took {before:?} to {after:?}");
            }
        }
    }

    /// A new material never exceeds the quota. Lowering a quota deletes nothing.
    fn check_quotas(&self, command: &Command) {
        let space = match command {
            Command::CreateMaterial(NewUpload { spec: MaterialSpec { terms, .. }, .. })
            | Command::ConcatenateParts(NewConcatenation { spec: MaterialSpec { terms, .. }, .. }) => {
                terms.space.clone()
            }
            _ => None,
        };
        let Some(space) = space else { return };
        let quota = self.view.get_record::<Spaces>(&space).unwrap().and_then(|space| space.settings.quota_bytes);
        let used_bytes = self.view.get_record::<SpaceTotals>(&space).unwrap().unwrap_or_default().bytes;
        let before = self.used_bytes.get(&space).copied().unwrap_or_default();
        assert!(
            quota.is_none_or(|quota| used_bytes <= quota) || used_bytes <= before,
            "{command:?}: {used_bytes} of {quota:?}"
        );
    }

    /// A node with a sole replica is only removed by force.
    fn check_node_removal(&self, command: &Command, outcome: &Outcome) {
        let (Command::RemoveNode { node, force: false }, Outcome::Done) = (command, outcome) else { return };
        for entry in self.view.scan_records::<Materials>(&[], None) {
            let (id, record) = entry.unwrap();
            let existed = record.verified().any(|replica| replica.node == *node);
            let is_elsewhere = record.verified().any(|replica| self.is_member(&replica.node));
            assert!(!existed || is_elsewhere || self.removed.contains(node), "{command:?} took {id} along: {record:?}");
        }
    }

    fn is_member(&self, node: &NodeId) -> bool {
        self.view.get_record::<Nodes>(node).unwrap().is_some_and(|record| record.lifecycle == Lifecycle::Member)
    }

    fn check_idempotence(&self, proposal: &Proposal) {
        let is_idempotent = match &proposal.command {
            Command::CreateMaterial(NewUpload { request, .. })
            | Command::CreateRun(NewRun { request, .. })
            | Command::Account(
                AccountCommand::CreateTeam { request, .. } | AccountCommand::CreateCase(NewCase { request, .. }),
            )
            | Command::Pipeline(PipelineCommand::Batch { request, .. } | PipelineCommand::Schedule { request, .. }) => {
                request.is_some()
            }
            Command::Pipeline(PipelineCommand::Fire { due, .. }) => due.is_some(),
            // Its handler recognises a repeated request.
            Command::Worklist(WorklistCommand::AddNote { .. }) => false,
            // Each one is recorded, and has the coordinators rewrite their folders.
            Command::Deletion(DeletionCommand::Erase { .. }) => false,
            // Each one takes the next files.
            Command::Retention(RetentionCommand::IndexPeriods { .. }) => false,
            // Each attempt is counted.
            Command::Pipeline(PipelineCommand::NotificationFailed { .. }) => false,
            // Its parts are now claimed, so a repeat returns the same material.
            Command::ConcatenateParts(_) => true,
            _ => true,
        };
        if is_idempotent {
            for (key, record) in apply(&self.view, proposal).unwrap().0 {
                assert_eq!(
                    StateReader::get(&self.view, &key).unwrap(),
                    record,
                    "a repeat changed something: {proposal:?}"
                );
            }
        }
    }

    fn remember(&mut self, command: &Command, outcome: &Outcome) {
        let assigned = match (command, outcome) {
            (
                Command::CreateMaterial(NewUpload { node, .. })
                | Command::ConcatenateParts(NewConcatenation { node, .. }),
                Outcome::Material { material, generation, existed: false },
            ) => Some((material, node, generation)),
            (
                Command::AddReplica { material, node }
                | Command::MoveReplica { material, node, .. }
                | Command::MoveUpload { material, node, .. },
                Outcome::Assigned { generation },
            ) => Some((material, node, generation)),
            _ => None,
        };
        if let Some((material, node, generation)) = assigned {
            self.assigned.entry((material.clone(), node.clone())).or_default().push(*generation);
        }
        if let (Command::RemoveNode { node, .. }, Outcome::Done) = (command, outcome) {
            self.removed.insert(node.clone());
        }
        match outcome {
            Outcome::Node { node } if !self.nodes.contains(node) => {
                assert!(self.ids.insert(node.to_string()));
                self.nodes.push(node.clone());
            }
            Outcome::Material { material, generation, existed: false } => {
                assert!(self.ids.insert(material.to_string()), "{material} was used before");
                assert!(self.generations.insert(*generation), "generation {generation} was used before");
                self.materials.push(material.clone());
            }
            Outcome::Adopted { materials } => {
                let adopted = materials.iter().filter(|adoption| adoption.adopted);
                self.materials.extend(adopted.map(|adoption| adoption.material.clone()));
            }
            Outcome::User { user } if !self.users.contains(user) => self.users.push(user.clone()),
            Outcome::Team { team } if !self.teams.contains(team) => self.teams.push(team.clone()),
            Outcome::Case { case } if !self.cases.contains(case) => self.cases.push(case.clone()),
            _ => {}
        }
        // Include the runs created by batches and splits.
        while (self.runs.len() as u64) < self.meta.run_last {
            let run = RunId::from_counter(self.runs.len() as u64 + 1);
            assert!(self.ids.insert(run.to_string()));
            self.runs.push(run);
        }
    }
}

proptest! {
    #![proptest_config(histories(24, 64))]

    /// Histories of up to 400 commands; with `PROPTEST_CASES=512` more than 100,000 commands in all.
    #[test]
    fn invariants_hold_after_any_history(steps in proptest::collection::vec(any::<Step>(), 0..=400)) {
        let mut model = Model::new();
        for (nth, step) in steps.iter().enumerate() {
            model.step(model.command(*step));
            // The full check costs more than the commands.
            if nth % 32 == 0 {
                invariants::check(&model.view);
            }
        }
        invariants::check(&model.view);
    }

    #[test]
    fn the_two_trashes_of_any_history_become_one(steps in proptest::collection::vec(any::<Step>(), 0..=300)) {
        let mut model = Model::at_protocol(ONE_TRASH - 1);
        for (nth, step) in steps.iter().enumerate() {
            if nth == steps.len() * 3 / 4 {
                invariants::check(&model.view);
                model.step(Command::RaiseProtocol { protocol: ONE_TRASH });
                invariants::check(&model.view);
            }
            let command = model.command(*step);
            if command.protocol() <= model.meta.protocol() {
                model.step(command);
            }
        }
        invariants::check(&model.view);
    }
}
