//! Says for each command which entries it gets, or why it is exempt.
//!
//! No match here has a wildcard, so a new command does not compile until it is listed.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::{
    account_events::of_account,
    deletion_events::of_deletion,
    events::{
        AuditEvent,
        Coverage::{self, Entry, Exempt, OldEntry, OldEntryWithNewDetail, OwnEntries, Run, Unchanged},
        creation, field, join,
    },
    run_inputs::RunStep,
    site_events::{of_site, of_standby},
};
use crate::data::{
    commands::{
        accounts::ProviderLogin,
        admission::AdmissionCommand,
        alerts::AlertCommand,
        annotations::AnnotationEdits,
        archive::ArchiveCommand,
        arrivals::ArrivalCommand,
        audit::AuditCommand,
        command::Command,
        holds::HoldCommand,
        intake::IntakeCommand,
        materials::{NewConcatenation, NewUpload},
        nodes::DiskChange,
        outcome::Outcome,
        pipelines::PipelineCommand,
        recovery::RecoveryCommand,
        retention::RetentionCommand,
        runs::NewRun,
        s3::S3Command,
        shares::ShareCommand,
        sources::SourceCommand,
        spaces::{SpaceCommand, WebhookStep},
        worklist::WorklistCommand,
    },
    records::{materials::spec::MaterialSpec, spaces::CaseOrSpace},
};
use microtome_proto::{
    MaterialId,
    hold::{ChangePlaceHold, PatchHold},
    node::Scheduling,
    share::S3Access,
    webhook::origin_of,
};
use serde_json::json;

/// Describes a command for the server's log, if it has a single entry.
pub fn describe(command: &Command, outcome: &Outcome) -> Option<AuditEvent> {
    coverage(command, outcome).event()
}

pub(super) fn coverage<'a>(command: &'a Command, outcome: &Outcome) -> Coverage<'a> {
    if matches!(outcome, Outcome::Rejected { .. }) {
        return Unchanged;
    }
    match command {
        Command::FoundCluster { .. } | Command::RaiseProtocol { .. } | Command::IndexScopes { .. } => {
            Exempt("sets up or upgrades the format of the cluster state")
        }
        Command::ReconcileInventory { .. }
        | Command::MoveUpload { .. }
        | Command::AddReplica { .. }
        | Command::MoveReplica { .. }
        | Command::ReplicaVerified { .. }
        | Command::SecondCopy(_)
        | Command::ReplicaDamaged { .. }
        | Command::DropReplica { .. }
        | Command::ReplicaGone { .. } => Exempt("places, verifies or repairs replicas within the cluster"),
        Command::RequireVersion { .. } => Exempt("changes nothing"),
        Command::RecordContents { .. } => Exempt("notes which files are slides"),
        Command::PurgeAnnotations { .. } => Exempt("finishes a deletion that has its entry"),

        Command::CreateMaterial(NewUpload { spec: MaterialSpec { name, terms, .. }, size, .. }) => {
            let location = terms.case.as_ref().map(|case| format!(", {case}"));
            let location =
                location.or(terms.space.as_ref().map(|space| format!(", space {space}"))).unwrap_or_default();
            creation("create_material", outcome, format!("{name}, {size} bytes{location}"))
        }
        Command::ConcatenateParts(NewConcatenation { spec: MaterialSpec { name, .. }, parts, .. }) => {
            creation("create_material", outcome, format!("{name}, of {} parts", parts.len()))
        }
        Command::ReleaseParts { material, .. } => {
            Entry(AuditEvent::new("reject_upload", material).with("no node has room"))
        }
        Command::UpdateMaterial { material, name, population } => {
            let detail = join([field("name", name.as_ref()), field("population", *population)]);
            OldEntryWithNewDetail(AuditEvent::new("update_material", material).with(detail))
        }
        Command::DeleteMaterial { material } => OldEntry(AuditEvent::new("delete_material", material)),
        Command::Deletion(command) => of_deletion(command, outcome),
        Command::MoveToCase { material, case } => OldEntry(
            AuditEvent::new("move_material", material).with(case.as_ref().map_or("no case", |case| case.as_str())),
        ),
        Command::TrashMaterial { material } => OldEntry(AuditEvent::new("trash_material", material)),
        Command::RestoreMaterial { material } => OldEntry(AuditEvent::new("restore_material", material)),
        Command::SetHold { material, patch } => describe_hold(material, patch).map_or(Unchanged, OldEntry),
        Command::Hold(HoldCommand::Change { place, change }) => {
            describe_place_hold(place, change).map_or(Unchanged, Entry)
        }
        Command::Hold(HoldCommand::Spread { .. }) => Exempt("brings a hold that has its entry to the files"),
        Command::Annotate(edits) => of_annotations(edits, outcome),
        Command::DescribeColumns(command) => {
            let names: Vec<_> = command.columns.iter().map(|column| column.name.as_str()).collect();
            Entry(AuditEvent::new("describe_columns", command.place.name()).with(format!("{:.200}", names.join(", "))))
        }
        Command::RecordAccesses { .. }
        | Command::SetAttributes(_)
        | Command::UndoSheet { .. }
        | Command::Together { .. }
        | Command::Arrival(ArrivalCommand::Settle { .. }) => OwnEntries,
        Command::Arrival(ArrivalCommand::Rename { material, from, to }) => {
            Entry(AuditEvent::new("rename_key", material).with(format!("{from} to {to}")))
        }
        Command::Arrival(ArrivalCommand::Follow { material, request }) => {
            Entry(AuditEvent::new("move_material", material).with(request.case.as_str()))
        }
        Command::Arrival(ArrivalCommand::Restate { material, .. }) => {
            Entry(AuditEvent::new("repeat_upload", material).with("with other metadata"))
        }
        Command::Arrival(ArrivalCommand::Withdraw { material }) => {
            Entry(AuditEvent::new("delete_former_key", material))
        }
        Command::Intake(command) => of_intake(command, outcome),
        Command::ProviderLogin(login) => of_provider_login(login),
        Command::Worklist(command) => of_worklist(command),
        Command::SetCaseStatus { case, patch, .. } => match (json!(patch.state).as_str(), patch.read) {
            (Some(state), _) => OldEntry(AuditEvent::new("set_case_state", case).with(state)),
            (None, Some(read)) => Entry(AuditEvent::new("mark_case", case).with(if read { "read" } else { "unread" })),
            (None, None) => Unchanged,
        },

        Command::CreateRun(NewRun { pipeline, inputs, .. }) => {
            let inputs: Vec<_> = inputs.iter().take(10).map(ToString::to_string).collect();
            creation("create_run", outcome, format!("{pipeline} on {}", inputs.join(", ")))
        }
        Command::AssignRun { run, .. } => Run(run, RunStep::Assigned),
        Command::RunStarted { run, .. } => Run(run, RunStep::Started),
        Command::RunDone { run, .. } | Command::RunFailed { run, .. } | Command::RequeueRun { run, .. } => {
            Run(run, RunStep::Ended)
        }
        Command::CancelRun { run } => OldEntry(AuditEvent::new("cancel_run", run)),

        Command::RegisterNode(registration) => {
            let Outcome::Node { node } = outcome else { return Unchanged };
            Entry(AuditEvent::new("register_node", node).with(&registration.url))
        }
        Command::ScheduleNode { node, scheduling } => {
            let action = match scheduling {
                Scheduling::Active => "uncordon_node",
                Scheduling::Cordoned => "cordon_node",
                Scheduling::Draining => "drain_node",
            };
            OldEntry(AuditEvent::new(action, node))
        }
        Command::MaintainNode { node, for_ms } => OldEntry(match for_ms {
            Some(ms) => AuditEvent::new("begin_maintenance", node).with(format!("for {} s", ms / 1_000)),
            None => AuditEvent::new("end_maintenance", node),
        }),
        Command::EndMaintenance { node } => Entry(AuditEvent::new("end_maintenance", node)),
        Command::RecordDisk { node, disk, change } => Entry(match change {
            DiskChange::InUse => AuditEvent::new("use_disk", node).with(&disk.folder),
            DiskChange::Lost { cause } => AuditEvent::new("lose_disk", node).with(format!("{} {cause}", disk.folder)),
            DiskChange::Drained => AuditEvent::new("release_disk", node).with(&disk.folder),
        }),
        Command::RemoveNode { node, force } => {
            OldEntry(AuditEvent::new("remove_node", node).with(if *force { "by force" } else { "" }))
        }
        Command::SetBandwidth { limits } => Entry(
            AuditEvent::new("set_bandwidth", "").with(join(limits.by_name().map(|(name, limit)| field(name, limit)))),
        ),
        Command::Rebalance { wanted } => {
            OldEntry(AuditEvent::new(if *wanted { "rebalance" } else { "stop_rebalance" }, ""))
        }
        Command::Alert(AlertCommand::RecordBackup) => OldEntry(AuditEvent::new("back_up_cluster", "")),
        Command::Alert(
            AlertCommand::Begin { .. }
            | AlertCommand::End { .. }
            | AlertCommand::RecordDiskUsage { .. }
            | AlertCommand::RecordActivity { .. }
            | AlertCommand::RecordSecret { .. }
            | AlertCommand::RecordJob { .. },
        ) => Exempt("notes the cluster's health"),
        Command::Audit(AuditCommand::MoveToFile { file }) => {
            let detail = format!("entries {} to {}", file.span.first, file.span.last);
            Entry(AuditEvent::new("store_audit_file", &file.material).with(detail))
        }
        Command::Audit(
            AuditCommand::ChainOlderEntries { .. } | AuditCommand::ContinueFolder | AuditCommand::RecordReads { .. },
        ) => OwnEntries,

        Command::Account(command) => of_account(command, outcome),
        Command::RecordBackupCheck { .. } => Exempt("reports on a backup that has its entry"),
        Command::Archive(command) => of_archive(command),
        Command::Source { space, step } => of_source(space, step),
        Command::Pipeline(command) => of_pipeline(command, outcome),
        Command::Recovery(command) => of_recovery(command),
        Command::Retention(command) => of_retention(command),
        Command::Once { command, .. } => coverage(command, outcome),
        Command::Admission(command) => of_admission(command, outcome),
        Command::Site(command) => of_site(command),
        Command::Standby(command) => of_standby(command),
        Command::S3(command) => of_s3(command),
        Command::Share(command) => of_share(command),
        Command::Space(command) => of_space(command),
    }
}

/// Counts the edits. Their texts stay out of the log, which outlives the slide.
fn of_annotations(AnnotationEdits { material, edits, .. }: &AnnotationEdits, outcome: &Outcome) -> Coverage<'static> {
    let Outcome::Annotated { versions } = outcome else { return Unchanged };
    let (mut added, mut changed, mut deleted) = (0, 0, 0);
    for (edit, _) in edits.iter().zip(versions).filter(|(_, version)| version.is_some()) {
        match (&edit.feature, edit.replaces) {
            (Some(_), None) => added += 1,
            (Some(_), Some(_)) => changed += 1,
            (None, _) => deleted += 1,
        }
    }
    let counts = [("added", added), ("changed", changed), ("deleted", deleted)];
    let detail = join(counts.map(|(verb, count)| field(verb, (count > 0).then_some(count))));
    if detail.is_empty() { Unchanged } else { Entry(AuditEvent::new("annotate_material", material).with(detail)) }
}

fn of_archive(command: &ArchiveCommand) -> Coverage<'static> {
    match command {
        ArchiveCommand::Start { material, .. } => OldEntry(AuditEvent::new("request_archiving", material)),
        ArchiveCommand::Verified { .. } => OwnEntries,
        ArchiveCommand::Restore { material } => OldEntry(AuditEvent::new("unarchive_material", material)),
        ArchiveCommand::Described { .. }
        | ArchiveCommand::SetDamage { .. }
        | ArchiveCommand::SetUsedLocations { .. }
        | ArchiveCommand::SetScrub { .. }
        | ArchiveCommand::Compared { .. } => Exempt("records what was seen in an archive"),
        ArchiveCommand::Deleted { .. } => Exempt("finishes a deletion that has its entry"),
    }
}

fn of_pipeline<'a>(command: &'a PipelineCommand, outcome: &Outcome) -> Coverage<'a> {
    match command {
        PipelineCommand::Install { package, .. } => creation("install_pipeline", outcome, package.as_str()),
        PipelineCommand::Uninstall { pipeline } => OldEntry(AuditEvent::new("remove_pipeline", pipeline)),
        PipelineCommand::Pause { run } => OldEntry(AuditEvent::new("pause_run", run)),
        PipelineCommand::Resume { run } => OldEntry(AuditEvent::new("resume_run", run)),
        PipelineCommand::Split { run, .. } => Run(run, RunStep::Split),
        PipelineCommand::Finalizing { .. } => Exempt("notes the progress of a run, whose start and end have entries"),
        PipelineCommand::Batch { batch, .. } => {
            let count = batch.backlog.as_ref().map_or(batch.inputs.len(), |backlog| backlog.sequences.len());
            creation("create_batch", outcome, format!("{} on {count} materials", batch.pipeline))
        }
        PipelineCommand::ContinueBatch(_) => Exempt("queues the runs of a batch that has its entry"),
        PipelineCommand::CancelBatch { batch } => OldEntry(AuditEvent::new("cancel_batch", batch)),
        PipelineCommand::Schedule { definition: wanted, .. } => creation(
            "create_schedule",
            outcome,
            format!("{}: {} at {}", wanted.name, wanted.batch.pipeline, wanted.cron),
        ),
        PipelineCommand::SetSchedule { schedule, enabled, .. } => {
            OldEntry(AuditEvent::new("update_schedule", schedule).with(if *enabled { "enabled" } else { "disabled" }))
        }
        PipelineCommand::Unschedule { schedule } => OldEntry(AuditEvent::new("delete_schedule", schedule)),
        PipelineCommand::Fire { schedule, .. } => OldEntry(AuditEvent::new("fire_schedule", schedule)),
        PipelineCommand::Notify { to, .. } => OldEntry(AuditEvent::new("send_message", "").with(to.join(", "))),
        PipelineCommand::NotificationSent { .. } | PipelineCommand::NotificationFailed { .. } => {
            Exempt("maintains the queue of notifications")
        }
    }
}

fn of_recovery(command: &RecoveryCommand) -> Coverage<'static> {
    match command {
        RecoveryCommand::AdoptArchived { archive, manifests } => OldEntry(
            AuditEvent::new("recover_materials", archive).with(list(manifests.iter().map(|found| &found.material))),
        ),
        RecoveryCommand::Adopt { materials } => {
            OldEntry(AuditEvent::new("recover_materials", "").with(list(materials.iter().map(|found| &found.material))))
        }
        RecoveryCommand::Delete { materials } => {
            OldEntry(AuditEvent::new("delete_unknown_materials", "").with(list(materials.iter().map(|(id, _)| id))))
        }
        RecoveryCommand::EndReview { revoke } => {
            Entry(AuditEvent::new("end_review", "").with(if *revoke { "revoked earlier credentials" } else { "" }))
        }
        RecoveryCommand::MergeDescriptions { .. } => Exempt("writes an entry for each material that changes"),
        RecoveryCommand::DescriptionsStored { .. } | RecoveryCommand::DescribeCases { .. } => {
            Exempt("changes no material")
        }
        RecoveryCommand::RaiseCounters { .. } => {
            Exempt("skips numbers after a restore, which the log's own numbers show")
        }
    }
}

fn of_retention(command: &RetentionCommand) -> Coverage<'static> {
    match command {
        RetentionCommand::Expire { .. } => OwnEntries,
        RetentionCommand::Set { material, name, population, expires_at, idle_s } => {
            OldEntryWithNewDetail(AuditEvent::new("update_material", material).with(join([
                field("name", name.as_ref()),
                field("population", *population),
                field("expires_at", expires_at.map(|at| json!(at))),
                field("idle_expires_in_s", idle_s.map(|seconds| json!(seconds))),
            ])))
        }
        RetentionCommand::FollowPlace { material } => {
            Entry(AuditEvent::new("update_material", material).with("expires with its case or space"))
        }
        RetentionCommand::IndexPeriods { .. } => Exempt("follows a change of a period, which has its entry"),
        RetentionCommand::RejectUpload { material, reason, .. } => {
            Entry(AuditEvent::new("reject_upload", material).with(reason.clone().unwrap_or_default()))
        }
        RetentionCommand::RecordReads { .. } => Exempt("restarts idle timers after reads that have their entries"),
        RetentionCommand::Check { .. } => Exempt("notes that an upload, which has its entry, passed the check"),
    }
}

fn of_s3(command: &S3Command) -> Coverage<'static> {
    match command {
        S3Command::BeginMultipart { upload, record } => Entry(
            AuditEvent::new("begin_multipart_upload", upload).with(format!("{}/{}", record.space, record.file.key)),
        ),
        S3Command::RecordPart { upload, part } => {
            Entry(AuditEvent::new("upload_part", upload).with(format!("part {}, {}", part.number, part.material)))
        }
        S3Command::EndMultipart { upload } => Entry(AuditEvent::new("end_multipart_upload", upload)),
        S3Command::MarkFolder { space, key, exists, .. } => {
            Entry(AuditEvent::new(if *exists { "create_folder" } else { "delete_folder" }, &format!("{space}/{key}")))
        }
        S3Command::RecordChecksums { .. } => Exempt("notes the checksums of an upload that has its entry"),
    }
}

fn of_share(command: &ShareCommand) -> Coverage<'static> {
    match command {
        ShareCommand::Create { share, record } => {
            let hide = if record.hide.is_nothing() { String::new() } else { format!(", hiding the {}", record.hide) };
            let kind = match record.s3 {
                None => "",
                Some(S3Access::Read) => ", S3 key pair",
                Some(S3Access::Write) => ", S3 key pair that may write",
            };
            let mut detail = format!("{} until {}{kind}{hide}", record.target, record.expires_at);
            if record.annotations {
                detail.push_str(", with annotations");
            }
            if !record.pictures.is_empty() {
                let pictures: Vec<_> = record.pictures.iter().map(ToString::to_string).collect();
                detail = format!("{detail}, including the pictures {}", pictures.join(", "));
            }
            OldEntry(AuditEvent::new("create_share", share).with(detail))
        }
        ShareCommand::Revoke { share } => OldEntry(AuditEvent::new("revoke_share", share)),
        ShareCommand::RecordUse { .. } => Exempt("notes when a share was last used; its reads have their entries"),
    }
}

fn of_admission(command: &AdmissionCommand, outcome: &Outcome) -> Coverage<'static> {
    match command {
        AdmissionCommand::CreateKey { key } => Entry(AuditEvent::new("create_admission_key", &key.id).with(format!(
            "for {} until {}",
            key.admits.as_str(),
            key.expires_at
        ))),
        AdmissionCommand::EndKey { id } => Entry(AuditEvent::new("end_admission_key", id)),
        AdmissionCommand::Admit { key, .. } => {
            let Outcome::Node { node } = outcome else { return Unchanged };
            Entry(
                AuditEvent::new("admit_node", node)
                    .with(format!("with {}", key.as_ref().map_or("the secret", |key| &key.id))),
            )
        }
        AdmissionCommand::GiveSecret { key } => Entry(AuditEvent::new("give_secret", &key.id)),
        AdmissionCommand::SetCredential { .. } => Exempt("belongs to a registration, which has its entry"),
        AdmissionCommand::GiveKeyPair { .. } => Exempt("notes which node serves a key pair"),
    }
}

fn of_space(command: &SpaceCommand) -> Coverage<'static> {
    match command {
        SpaceCommand::Configure { space, patch, replace } => {
            let settings = serde_json::to_string(patch).unwrap_or_default();
            let detail = format!("{} {settings}", if *replace { "set to" } else { "changed" });
            OldEntryWithNewDetail(AuditEvent::new("describe_space", space).with(detail))
        }
        SpaceCommand::SkipTrash { space, skips } => {
            Entry(AuditEvent::new("describe_space", space).with(format!("changed {}", json!({ "skips_trash": skips }))))
        }
        SpaceCommand::Webhook { space, step: WebhookStep::Set { url } } => {
            let change = json!({ "webhook_origin": url.as_deref().and_then(origin_of) });
            Entry(AuditEvent::new("describe_space", space).with(format!("changed {change}")))
        }
        SpaceCommand::Webhook { step: WebhookStep::Tried { .. } | WebhookStep::ForgetLosses, .. } => {
            Exempt("maintains the queue of a space's webhook")
        }
        SpaceCommand::Delete { space } => OldEntry(AuditEvent::new("delete_space", space)),
        SpaceCommand::RemoveFile { space, key, material } => {
            OldEntry(AuditEvent::new("delete_material", material).with(format!("{key}, space {space}")))
        }
    }
}

fn describe_hold(material: &MaterialId, patch: &PatchHold) -> Option<AuditEvent> {
    let legal = patch.legal_hold.as_ref().map(|reason| match reason {
        Some(reason) => format!("legal hold: {reason}"),
        None => "no legal hold".to_owned(),
    });
    let date = patch.keep_until.map(|until| until.map_or("no date".to_owned(), |until| format!("keep until {until}")));
    let detail = legal.into_iter().chain(date).reduce(|legal, date| format!("{legal}; {date}"))?;
    let releases = patch.legal_hold == Some(None) || patch.keep_until == Some(None);
    Some(AuditEvent::new(if releases { "release_material" } else { "hold_material" }, material).with(detail))
}

fn describe_place_hold(place: &CaseOrSpace, change: &ChangePlaceHold) -> Option<AuditEvent> {
    let mut parts = Vec::new();
    parts.extend(change.legal_hold.as_ref().map(|reason| format!("legal hold: {reason}")));
    parts.extend(change.keep_until.map(|until| format!("keep until {until}")));
    parts.extend(change.release.as_ref().map(|reason| format!("end of legal hold: {reason}")));
    parts.extend(change.release_date.then(|| "no date".to_owned()));
    if parts.is_empty() {
        return None;
    }
    let event = match (place, change.release.is_some() || change.release_date) {
        (CaseOrSpace::Case(id), false) => AuditEvent::new("hold_case", id),
        (CaseOrSpace::Case(id), true) => AuditEvent::new("release_case", id),
        (CaseOrSpace::Space(name), false) => AuditEvent::new("hold_space", name),
        (CaseOrSpace::Space(name), true) => AuditEvent::new("release_space", name),
    };
    Some(event.with(parts.join("; ")))
}

/// Formats the number of materials and the first few ids.
fn list<'a>(materials: impl ExactSizeIterator<Item = &'a MaterialId>) -> String {
    let count = materials.len();
    let first: Vec<_> = materials.take(10).map(ToString::to_string).collect();
    format!("{count}: {}{}", first.join(", "), if count > 10 { ", …" } else { "" })
}

fn of_intake(command: &IntakeCommand, outcome: &Outcome) -> Coverage<'static> {
    match command {
        IntakeCommand::SetRule { team, rule } => Entry(AuditEvent::new("set_intake_rule", team).with(format!(
            "spaces {:?}, from members {}{}",
            rule.spaces,
            rule.from_members,
            if rule.from_administrators == Some(true) { ", from administrators" } else { "" }
        ))),
        IntakeCommand::Expect { case, slides } => {
            Entry(AuditEvent::new("expect_slides", case).with(join([field("slides", slides.as_ref())])))
        }
        IntakeCommand::Announce { announcement, .. } => {
            let Outcome::Case { case } = outcome else { return Unchanged };
            Entry(AuditEvent::new("announce_slides", case).with(format!("slides {}", announcement.slides.len())))
        }
        IntakeCommand::File(filing) => {
            let source = filing.relation.filed_by.map(|source| format!("{source:?}").to_lowercase());
            Entry(
                AuditEvent::new("file_material", &filing.material)
                    .with(join([field("from", filing.from.as_ref()), field("by", source.as_ref())])),
            )
        }
        IntakeCommand::Settle { .. } => Exempt("notes the verdict on a scan"),
    }
}

fn of_provider_login(login: &ProviderLogin) -> Coverage<'_> {
    let teams = login.teams.iter().filter_map(|(team, role)| Some(format!("{:?} of {team}", (*role)?).to_lowercase()));
    let rights: Vec<_> =
        (login.administrator == Some(true)).then(|| "administrator".to_owned()).into_iter().chain(teams).collect();
    Entry(
        AuditEvent::new(if login.session.is_some() { "provider_login" } else { "confirm_groups" }, &login.person.user)
            .with(rights.join(", ")),
    )
}

/// The log outlives a case, so it has no text of a note.
fn of_worklist(command: &WorklistCommand) -> Coverage<'_> {
    match command {
        WorklistCommand::Assign { case, assignee } => {
            Entry(AuditEvent::new("assign_case", case).with(assignee.as_ref().map_or("nobody", |user| user.as_str())))
        }
        WorklistCommand::SetPriority { case, priority } => {
            Entry(AuditEvent::new("set_case_priority", case).with(json!(priority).as_str().unwrap_or_default()))
        }
        WorklistCommand::AddNote { topic, content } => {
            Entry(AuditEvent::new("add_note", topic.id()).with(join([field("to", content.to.as_ref())])))
        }
        WorklistCommand::DeleteNote { topic, .. } => Entry(AuditEvent::new("delete_note", topic.id())),
        WorklistCommand::DismissNotice { .. } | WorklistCommand::MarkSeen { .. } => {
            Exempt("changes only the caller's own lists")
        }
    }
}

fn of_source<'a>(space: &'a str, command: &'a SourceCommand) -> Coverage<'a> {
    match command {
        SourceCommand::Attach(settings) => Entry(AuditEvent::new("attach_source", space).with(&settings.location)),
        SourceCommand::Detach => Entry(AuditEvent::new("detach_source", space)),
        SourceCommand::RequestScan(request) => {
            Entry(AuditEvent::new("request_scan", space).with(serde_json::json!(request).to_string()))
        }
        SourceCommand::Record { .. } | SourceCommand::EndScan { .. } => OwnEntries,
        SourceCommand::Answer { finding, answer, .. } => {
            // A path may name a patient.
            let file = if finding.parse::<MaterialId>().is_ok() { finding } else { "a path" };
            let detail = format!("{file}: {}", serde_json::json!(answer).as_str().unwrap_or_default());
            Entry(AuditEvent::new("answer_scan", space).with(detail))
        }
        SourceCommand::Checked(_) | SourceCommand::Doubt(_) | SourceCommand::Sampled(_) | SourceCommand::Read(..) => {
            Exempt("the next scan has an entry if a file has changed")
        }
    }
}
