//! Generates random commands, mostly for existing objects.

use super::{Model, Step};
use crate::{
    data::{
        commands::{
            accounts::{AccountCommand, NewCase, ProviderLogin},
            admission::AdmissionCommand,
            command::Command,
            intake::{Filing, IntakeCommand},
            materials::{NewConcatenation, NewUpload},
            registration_and_removal::ProviderUser,
            retention::RetentionCommand,
            runs::NewRun,
            second_copies::SecondCopyCommand,
            spaces::SpaceCommand,
            worklist::WorklistCommand,
        },
        records::{
            accounts::StoredPasswordHash,
            materials::{MaterialRecord, Materials, intake::CaseRelation, spec::MaterialSpec},
            retention::MaterialsByExpiry,
            runs::{RunOptions, Runs},
            worklist::{NoteContent, Topic},
        },
        state::reader::TableReader,
    },
    tests::support::*,
};
use microtome_proto::{
    CaseId, Generation, MaterialId, NodeId, SessionId, TeamId, Timestamp, UserId,
    account::TeamRole,
    cluster::Bandwidth,
    intake::ScanReport,
    material::{CheckResult, Condition, Content, Origin, StorageOptions},
    node::Scheduling,
    protocol::TWO_COPIES,
    run::{Output, Tails},
    space::PatchSpace,
};

/// Generates storage options: no space or one of two, sometimes one of three keys, sometimes a precondition.
fn terms(b: u8, c: u8) -> StorageOptions {
    let space = c.is_multiple_of(2).then(|| format!("space {}", b % 2));
    let key = space.as_ref().filter(|_| c.is_multiple_of(4)).map(|_| format!("a/{}", b % 3));
    let condition = key.as_ref().and_then(|_| match b / 8 % 6 {
        0 => Some(Condition::Nothing),
        1 => Some(Condition::Something),
        2 => Some(Condition::AnyOf(vec!["announced".to_owned()])),
        _ => None,
    });
    let metadata = if b.is_multiple_of(5) { [("batch".to_owned(), (c % 3).to_string())].into() } else { [].into() };
    StorageOptions { space, key, condition, metadata, ..StorageOptions::default() }
}

impl Model {
    /// Generates a command, usually with an existing id and the current generation.
    pub(super) fn command(&self, step: Step) -> Command {
        let [kind, a, b, c] = step.to_le_bytes();
        let pick = |n: u8, len: usize| usize::from(n) % len.max(1);
        let node = self.nodes[pick(b, self.nodes.len())].clone();
        // Prefer recent materials, since old ones are fully replicated or gone.
        let recent = self.materials.len().saturating_sub(12);
        let material = self.materials.get(recent + pick(a, self.materials.len() - recent)).cloned();
        let material = material.unwrap_or_else(|| "m-none".parse().unwrap());
        let recent = self.runs.len().saturating_sub(4);
        let run = self.runs.get(recent + pick(a, self.runs.len() - recent)).cloned();
        let run = run.unwrap_or_else(|| "r-99999".parse().unwrap());
        let record = self.record(&material);
        let of_replica = record.as_ref().and_then(|record| record.replica(&node)).map(|replica| replica.generation);
        let generation = match of_replica {
            Some(generation) if c % 8 != 0 => generation,
            _ => Generation(u64::from(c) % (self.meta.generation_last + 2)),
        };
        let running = self.view.get_record::<Runs>(&run).unwrap();
        let attempt = match &running {
            Some(running) if c % 8 != 0 => running.attempt,
            _ => Generation(u64::from(c) % (self.meta.generation_last + 2)),
        };
        let size = record.as_ref().map_or(3, |record| record.size);
        let request = (c % 4 == 0).then(|| format!("key {}", b % 16));
        if kind >= 244 {
            return self.trash_or_hold(kind, material, b, c);
        }
        let kind = kind % 110;
        if kind >= 106 {
            return self.recovery(node, material, b, c);
        }
        if kind >= 86 {
            return self.pipeline_command(kind, (material, run, attempt), b, c, request);
        }
        if kind >= 62 {
            return self.account(kind, a, b, c, request);
        }
        let awaits_second_copy = b % 2 == 0 && self.meta.protocol() >= TWO_COPIES;
        match kind {
            0..=3 => Command::CreateMaterial(NewUpload {
                id: None,
                s3_checksums: None,
                request,
                expected_blake3: (c % 5 == 0).then(|| "announced".to_owned()),
                spec: MaterialSpec {
                    lineage: Default::default(),
                    name: "x".to_owned(),
                    media_type: "a/b".to_owned(),
                    population: u32::from(c % 4),
                    owner: (c % 5 == 0).then(lab),
                    terms: self.terms(b, c),
                    notify: None,
                },
                size: u64::from(c % 3),
                size_deferred: c % 7 == 0,
                is_single_request: false,
                demands: Vec::new(),
                awaits_second_copy: awaits_second_copy && c % 4 >= 2,
                second_node: None,
                origin: (c % 6 == 0).then_some(Origin { run, attempt }),
                partial: false,
                node,
            }),
            4 => Command::MoveUpload { material, generation, node: self.nodes[pick(c, self.nodes.len())].clone() },
            5 => Command::UpdateMaterial { material, name: None, population: Some(u32::from(c % 4)) },
            6 => Command::DeleteMaterial { material },
            7..=8 if awaits_second_copy => Command::SecondCopy(SecondCopyCommand::Assign { material, node }),
            9 if awaits_second_copy => Command::SecondCopy(SecondCopyCommand::GoWithout { material }),
            7..=12 => Command::AddReplica { material, node },
            13..=20 => Command::ReplicaVerified {
                blake3: if c % 16 == 1 { "wrong".to_owned() } else { hash(&material) },
                size: if c % 16 == 2 { size + 1 } else { size },
                material,
                node,
                generation,
            },
            21..=23 => Command::DropReplica { material, node, generation },
            24 => Command::ReplicaGone { material, node, generation },
            25 => Command::ReplicaDamaged { material, node, generation },
            26 => {
                let had = self.assigned.get(&(material.clone(), node.clone()));
                let had = had.and_then(|had| had.get(pick(c, had.len()))).filter(|_| c % 3 != 0);
                Command::ReconcileInventory {
                    held: had.map(|generation| inventory_entry(&material, *generation, size)).into_iter().collect(),
                    lost: if c % 2 == 0 { vec![(material, generation)] } else { Vec::new() },
                    node,
                }
            }
            27 => Command::CreateRun(NewRun {
                request,
                pipeline: "p".to_owned(),
                name: "p".to_owned(),
                inputs: vec![material],
                parameters: serde_json::Value::Null,
                owner: (c % 3 == 0).then(lab),
                options: RunOptions {
                    priority: (b % 3).cast_signed() - 1,
                    shards_max: u32::from(c % 4),
                    ..RunOptions::default()
                },
            }),
            28..=30 => Command::AssignRun { run, node },
            31 => Command::RequeueRun { run, attempt, reason: "x".to_owned() },
            32 => Command::RunStarted { run, attempt },
            33..=34 => Command::RunDone {
                run,
                attempt,
                outputs: match running.map(|running| running.created_materials) {
                    Some(created) if c % 2 == 0 => {
                        created.into_iter().map(|material| Output { name: "o".to_owned(), material }).collect()
                    }
                    _ => Vec::new(),
                },
                result: serde_json::Value::Null,
                bytes_moved: 0,
                logs: Tails::default(),
            },
            35 => Command::RunFailed { run, attempt, reason: "x".to_owned(), logs: Tails::default() },
            36 if c % 3 == 0 => Command::CancelRun { run },
            37 if self.nodes.len() < 12 => register(&format!("node-{}", b % 16), None),
            38 => Command::ScheduleNode {
                node,
                scheduling: [Scheduling::Active, Scheduling::Cordoned, Scheduling::Draining][pick(c, 3)],
            },
            39 if c % 64 == 0 => Command::RemoveNode { node, force: c % 128 == 0 },
            39 if c % 8 == 1 => Command::Admission(Box::new(AdmissionCommand::SetCredential {
                node,
                credential: Some(Default::default()),
            })),
            40 => Command::MoveReplica { material, from: node, node: self.nodes[pick(c, self.nodes.len())].clone() },
            41 if c % 5 == 0 => Command::MaintainNode { node, for_ms: (c % 2 == 0).then_some(5_000) },
            41 if c % 7 == 0 => Command::SetBandwidth {
                limits: Bandwidth { clones: (c % 2 == 0).then_some(Bandwidth::MIN), ..Bandwidth::default() },
            },
            41 => Command::Rebalance { wanted: c % 2 == 0 },
            42..=43 => Command::CreateMaterial(NewUpload {
                id: None,
                s3_checksums: None,
                request,
                expected_blake3: None,
                spec: MaterialSpec {
                    lineage: Default::default(),
                    name: "part".to_owned(),
                    media_type: "a/b".to_owned(),
                    population: 1,
                    owner: (c % 4 == 0).then(lab),
                    terms: StorageOptions::default(),
                    notify: None,
                },
                size: u64::from(c % 3),
                size_deferred: c % 7 == 0,
                is_single_request: false,
                demands: Vec::new(),
                awaits_second_copy: false,
                second_node: None,
                origin: None,
                partial: true,
                node,
            }),
            // Mostly complete parts, sometimes with a material that is not a part.
            44..=45 => Command::ConcatenateParts(NewConcatenation {
                id: None,
                request,
                expected_blake3: (c % 5 == 0).then(|| "announced".to_owned()),
                spec: MaterialSpec {
                    lineage: Default::default(),
                    name: "joined".to_owned(),
                    media_type: "a/b".to_owned(),
                    population: u32::from(c % 4),
                    owner: (c % 8 == 0).then(lab),
                    terms: self.terms(b, c),
                    notify: None,
                },
                parts: self.parts(usize::from(1 + c % 3), (c % 8 == 0).then_some(material)),
                upload_concat_header: format!("final;{}", c % 3),
                awaits_second_copy: awaits_second_copy && c % 4 >= 2,
                node,
            }),
            46 if c % 4 == 0 => Command::ReleaseParts { material, generation },
            47..=49 => self.complete_upload(c, true).unwrap_or_else(|| add(&material, &node)),
            50 => self.complete_upload(c, false).unwrap_or_else(|| add(&material, &node)),
            51..=52 => self.claimed_part_command(c, node.clone()).unwrap_or_else(|| add(&material, &node)),
            53 => Command::Space(SpaceCommand::Configure {
                space: format!("space {}", b % 2),
                patch: PatchSpace {
                    quota_bytes: Some((c % 3 != 0).then(|| u64::from(a % 16))),
                    quota_bytes_per_owner: (c % 2 == 0).then(|| Some(u64::from(a % 8))),
                    former_addresses: (a % 3 == 0).then(|| vec![format!("/old/{}/", a % 2)]),
                    ..PatchSpace::default()
                },
                replace: c % 8 < 6,
            }),
            54 => Command::Space(SpaceCommand::Delete { space: format!("space {}", b % 2) }),
            55 => self.file_removed(c).unwrap_or(Command::AddReplica { material, node }),
            56 => self.complete_keyed_upload(c).unwrap_or(Command::AddReplica { material, node }),
            57 => Command::Retention(RetentionCommand::Expire { due: self.due(c) }),
            58..=59 => {
                Command::Retention(RetentionCommand::RecordReads { reads: vec![(material, self.later(c % 16))] })
            }
            60 => Command::Retention(RetentionCommand::Set {
                material,
                name: None,
                population: None,
                expires_at: (c % 3 == 0).then(|| (c % 2 == 0).then(|| self.later(c % 32))),
                idle_s: (c % 4 == 0).then(|| (c % 8 == 0).then_some(1 + u64::from(c % 3))),
            }),
            61 => Command::Retention(RetentionCommand::RejectUpload { material, node, generation, reason: None }),
            62 => {
                let result = CheckResult { by: vec!["scanner".to_owned()], not_scanned: None };
                Command::Retention(RetentionCommand::Check { material, node, generation, result })
            }
            _ => Command::AddReplica { material, node },
        }
    }

    /// Deletes a file by key, sometimes one that was already overwritten.
    fn file_removed(&self, c: u8) -> Option<Command> {
        let (material, record) = self.one_of(c, |record| record.spec.terms.key.is_some())?;
        let (space, key) = (record.spec.terms.space?, record.spec.terms.key?);
        Some(Command::Space(SpaceCommand::RemoveFile { space, key, material }))
    }

    fn complete_keyed_upload(&self, c: u8) -> Option<Command> {
        let is_selected = |record: &MaterialRecord| record.spec.terms.key.is_some() && record.receiving().is_some();
        let (material, record) = self.one_of(c, is_selected)?;
        let target = record.receiving()?;
        Some(verified(&material, &target.node, target.generation, record.size))
    }

    /// Returns a time near the current one. A step takes 10 ms.
    fn later(&self, tens: u8) -> Timestamp {
        self.at().plus_millis(u64::from(tens) * 100).minus_millis(500)
    }

    pub(super) fn at(&self) -> Timestamp {
        Timestamp::from_millis(self.steps * 10)
    }

    pub(super) fn terms(&self, b: u8, c: u8) -> StorageOptions {
        let expires_at = c.is_multiple_of(3).then(|| self.later(c % 32));
        StorageOptions { expires_at, idle_s: c.is_multiple_of(4).then_some(1), ..terms(b, c) }
    }

    /// Returns due materials, and sometimes ones that are not due.
    fn due(&self, c: u8) -> Vec<(MaterialId, Timestamp)> {
        let mut due: Vec<_> = self.view.scan_keys::<MaterialsByExpiry>(&[], None).map(|key| key.unwrap()).collect();
        due.retain(|(ends_at, _)| c.is_multiple_of(4) || *ends_at <= self.at());
        due.into_iter()
            .take(2)
            .map(|(ends_at, id)| (id, ends_at.minus_millis(u64::from(c.is_multiple_of(5)))))
            .collect()
    }

    /// Generates an account command, mostly for existing objects.
    fn account(&self, kind: u8, a: u8, b: u8, c: u8, request: Option<String>) -> Command {
        fn pick<T: Clone>(all: &[T], n: u8) -> Option<T> {
            all.get(usize::from(n) % all.len().max(1)).cloned()
        }
        let user = pick(&self.users, a).unwrap_or_else(|| UserId::from_counter(9_999));
        let team = pick(&self.teams, b).unwrap_or_else(|| TeamId::from_counter(9_999));
        let case = pick(&self.cases, b).unwrap_or_else(|| CaseId::from_counter(9_999));
        let session = SessionId::from_random(u128::from(c % 16));
        let flag = |bit: u8| (c & bit != 0).then_some(c & 16 != 0);
        let role = if c.is_multiple_of(2) { TeamRole::Member } else { TeamRole::Administrator };
        Command::Account(match kind {
            62..=63 => AccountCommand::CreateUser {
                request,
                name: format!("user {}", c % 32),
                service: c.is_multiple_of(4),
                administrator: c.is_multiple_of(3),
                password: (!c.is_multiple_of(4)).then(|| StoredPasswordHash("x".to_owned())),
            },
            64 => AccountCommand::UpdateUser {
                user,
                name: c.is_multiple_of(5).then(|| format!("USER {}", b % 32)),
                password: None,
                administrator: flag(1),
                disabled: flag(2),
            },
            65 if c.is_multiple_of(4) => AccountCommand::DeleteUser { user },
            66 => AccountCommand::StartTokenSession {
                session,
                user,
                label: "x".to_owned(),
                ends_at: Timestamp::from_millis(self.steps + i64::from(b)),
            },
            67 => AccountCommand::EndSession { user, session },
            68 => AccountCommand::PruneExpired,
            69..=70 => AccountCommand::CreateTeam { request, name: "team".to_owned(), administrator: user },
            74 if b.is_multiple_of(2) => {
                let subject = format!("person {}", a % 3);
                let person = ProviderUser {
                    user: UserId::from_counter(8_000 + u64::from(a % 3)),
                    issuer: "https://login.example".to_owned(),
                    name: subject.clone(),
                    subject,
                    display_name: None,
                    email: None,
                    owner: None,
                    rights: None,
                };
                let teams = [(team, (!c.is_multiple_of(3)).then_some(role))].into();
                let session = Some((session, "hash".to_owned(), Timestamp::from_millis(self.steps + i64::from(b))));
                return Command::ProviderLogin(Box::new(ProviderLogin {
                    person,
                    administrator: flag(1),
                    teams,
                    session,
                }));
            }
            71..=74 => AccountCommand::SetMember { team, user, role },
            75..=76 => AccountCommand::RemoveMember { team, user },
            77 if c.is_multiple_of(4) => AccountCommand::DeleteTeam { team },
            78..=79 => AccountCommand::CreateCase(NewCase {
                identity: None,
                request,
                team,
                name: format!("case{}{}", ["-", " "][usize::from(c % 2)], a % 32),
                description: String::new(),
                created_by: "x".to_owned(),
                expires_in_s: None,
                idle_expires_in_s: None,
            }),
            80 if c.is_multiple_of(4) => AccountCommand::DeleteCase { case },
            65 | 77 if c.is_multiple_of(3) && self.one_of(a, MaterialRecord::is_complete_upload).is_some() => {
                let (material, record) = self.one_of(a, MaterialRecord::is_complete_upload).unwrap();
                let (from, relation) = (record.spec.terms.case.clone(), CaseRelation::default());
                return Command::Intake(match b % 4 {
                    _ if record.content.is_none() => {
                        return Command::RecordContents {
                            contents: vec![(material.clone(), Content::Slide { barcode: None })],
                            shows_tissue: vec![(material, true)],
                            dicom: Vec::new(),
                        };
                    }
                    0 => IntakeCommand::Expect { case, slides: Some(1) },
                    1 => IntakeCommand::Settle { material, case: from, scan: None, relation },
                    _ => IntakeCommand::File(Box::new(Filing {
                        material,
                        from,
                        team,
                        accession: format!("S26-{}", b % 3),
                        created_by: user.to_string(),
                        scan: Some(ScanReport::default()),
                        relation,
                    })),
                });
            }
            65 | 77 => {
                let material = self.one_of(a, |_| true).filter(|_| b.is_multiple_of(2));
                let topic = material.map_or(Topic::Case(case.clone()), |(id, _)| Topic::Material(id));
                let content = NoteContent {
                    text: "?".to_owned(),
                    by: user.to_string(),
                    signature: "x".to_owned(),
                    annotation: None,
                    to: pick(&self.users, c),
                };
                return Command::Worklist(match (c % 8, topic) {
                    (1, Topic::Material(material)) => WorklistCommand::MarkSeen { material, reader: content.by },
                    (1, _) => WorklistCommand::Assign { case, assignee: content.to },
                    (2, topic) => WorklistCommand::DeleteNote { topic, number: self.meta.message_last },
                    (_, topic) => WorklistCommand::AddNote { topic, content },
                });
            }
            _ => {
                let node = self.nodes[usize::from(a) % self.nodes.len()].clone();
                let mut command = create(u64::from(c % 3), u32::from(c % 3), &node);
                if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { terms, .. }, .. }) = &mut command {
                    terms.case = Some(case);
                }
                return command;
            }
        })
    }

    /// Returns the latest `count` unclaimed parts, followed by `other`.
    fn parts(&self, count: usize, other: Option<MaterialId>) -> Vec<MaterialId> {
        let is_free = |id: &&MaterialId| {
            let record = self.record(id).filter(|record| record.is_partial() && !record.is_deleted());
            record.is_some_and(|record| record.blake3.is_some() && record.taken_by().is_none())
        };
        self.materials.iter().rev().filter(is_free).take(count).cloned().chain(other).collect()
    }

    /// Picks a material that matches `kind`. A random pick would rarely hit one before it is deleted.
    fn one_of(&self, c: u8, kind: impl Fn(&MaterialRecord) -> bool) -> Option<(MaterialId, MaterialRecord)> {
        let all = self.view.scan_records::<Materials>(&[], None).map(Result::unwrap);
        let all: Vec<_> = all.filter(|(_, record)| !record.is_deleted() && kind(record)).collect();
        all.get(usize::from(c) % all.len().max(1)).cloned()
    }

    /// Completes a partial upload or a concatenation.
    fn complete_upload(&self, c: u8, is_part: bool) -> Option<Command> {
        let is_selected = |record: &MaterialRecord| {
            if is_part { record.is_partial() && record.receiving().is_some() } else { record.pending_parts().is_some() }
        };
        let (material, record) = self.one_of(c, is_selected)?;
        Some(match record.receiving() {
            Some(target) => verified(&material, &target.node, target.generation, record.size),
            None => add(&material, &self.nodes[usize::from(c) % self.nodes.len()]),
        })
    }

    /// Generates a valid or invalid command for a claimed part.
    fn claimed_part_command(&self, c: u8, node: NodeId) -> Option<Command> {
        let (material, record) = self.one_of(c, |record| record.taken_by().is_some())?;
        let replica = record.replicas.get(usize::from(c) % record.replicas.len().max(1));
        Some(match (c / 8 % 5, replica) {
            (0, Some(it)) => drop_replica(&material, &it.node, it.generation),
            (1, Some(it)) => replica_gone(&material, &it.node, it.generation),
            (2, Some(it)) => Command::ReconcileInventory {
                node: it.node.clone(),
                lost: vec![(material, it.generation)],
                held: Vec::new(),
            },
            (3, _) => delete(&material),
            _ => add(&material, &node),
        })
    }
}
