//! Derives the audit event of each command.

use super::events::AuditEvent;
use crate::core::{
    accounts::commands::{AccountCommand, CaseChanges, NewCase},
    alerts::commands::AlertCommand,
    archive::commands::ArchiveCommand,
    command::Command,
    materials::{
        commands::{NewConcatenation, NewUpload},
        spec::MaterialSpec,
    },
    outcome::Outcome,
    pipelines::commands::PipelineCommand,
    recovery::commands::RecoveryCommand,
    retention::commands::RetentionCommand,
    runs::commands::NewRun,
    shares::commands::ShareCommand,
    spaces::commands::SpaceCommand,
};
use microtome_proto::{MaterialId, hold::PatchHold, node::Scheduling, share::S3Access};

/// Describes a command. Returns `None` for rejected, insignificant and internal commands.
pub fn describe(command: &Command, outcome: &Outcome) -> Option<AuditEvent> {
    if matches!(outcome, Outcome::Rejected { .. }) {
        return None;
    }
    Some(match command {
        Command::CreateMaterial(NewUpload { spec: MaterialSpec { name, terms, .. }, size, .. }) => {
            let location = terms.case.as_ref().map(|case| format!(", {case}"));
            let location =
                location.or(terms.space.as_ref().map(|space| format!(", space {space}"))).unwrap_or_default();
            creation_event("create_material", outcome)?.with(format!("{name}, {size} bytes{location}"))
        }
        Command::ConcatenateParts(NewConcatenation { spec: MaterialSpec { name, .. }, parts, .. }) => {
            creation_event("create_material", outcome)?.with(format!("{name}, of {} parts", parts.len()))
        }
        Command::UpdateMaterial { material, .. } => AuditEvent::new("update_material", material),
        Command::DeleteMaterial { material } => AuditEvent::new("delete_material", material),
        Command::CreateRun(NewRun { pipeline, inputs, .. }) => {
            let inputs: Vec<_> = inputs.iter().take(10).map(ToString::to_string).collect();
            creation_event("create_run", outcome)?.with(format!("{pipeline} on {}", inputs.join(", ")))
        }
        Command::MoveToCase { material, case } => {
            AuditEvent::new("move_material", material).with(case.as_ref().map_or("no case", |case| case.as_str()))
        }
        Command::TrashMaterial { material } => AuditEvent::new("trash_material", material),
        Command::RestoreMaterial { material } => AuditEvent::new("restore_material", material),
        Command::SetCaseStatus { case, patch, .. } => {
            AuditEvent::new("set_case_state", case).with(serde_json::json!(patch.state?).as_str()?)
        }
        Command::SetHold { material, patch } => describe_hold(material, patch)?,
        Command::Archive(ArchiveCommand::Start { material, .. }) => AuditEvent::new("request_archiving", material),
        Command::Archive(ArchiveCommand::Restore { material }) => AuditEvent::new("unarchive_material", material),
        Command::Alert(AlertCommand::RecordBackup) => AuditEvent::new("back_up_cluster", ""),
        Command::Recovery(RecoveryCommand::AdoptArchived { archive, manifests }) => {
            AuditEvent::new("recover_materials", archive).with(list(manifests.iter().map(|found| &found.material)))
        }
        Command::Share(ShareCommand::Create { share, record }) => {
            let hide = if record.hide.is_nothing() { String::new() } else { format!(", hiding the {}", record.hide) };
            let kind = match record.s3 {
                None => "",
                Some(S3Access::Read) => ", S3 key pair",
                Some(S3Access::Write) => ", S3 key pair that may write",
            };
            AuditEvent::new("create_share", share)
                .with(format!("{} until {}{kind}{hide}", record.target, record.expires_at))
        }
        Command::Share(ShareCommand::Revoke { share }) => AuditEvent::new("revoke_share", share),
        Command::CancelRun { run } => AuditEvent::new("cancel_run", run),
        Command::ScheduleNode { node, scheduling } => {
            let action = match scheduling {
                Scheduling::Active => "uncordon_node",
                Scheduling::Cordoned => "cordon_node",
                Scheduling::Draining => "drain_node",
            };
            AuditEvent::new(action, node)
        }
        Command::MaintainNode { node, for_ms } => match for_ms {
            Some(ms) => AuditEvent::new("begin_maintenance", node).with(format!("for {} s", ms / 1_000)),
            None => AuditEvent::new("end_maintenance", node),
        },
        Command::RemoveNode { node, force } => {
            AuditEvent::new("remove_node", node).with(if *force { "by force" } else { "" })
        }
        Command::Rebalance { wanted } => AuditEvent::new(if *wanted { "rebalance" } else { "stop_rebalance" }, ""),
        Command::Account(command) => return describe_account_command(command, outcome),
        Command::Space(SpaceCommand::Configure { space, .. }) => AuditEvent::new("describe_space", space),
        Command::Space(SpaceCommand::Delete { space }) => AuditEvent::new("delete_space", space),
        Command::Space(SpaceCommand::RemoveFile { space, key, material }) => {
            AuditEvent::new("delete_material", material).with(format!("{key}, space {space}"))
        }
        Command::Retention(RetentionCommand::Set { material, .. }) => AuditEvent::new("update_material", material),
        Command::Pipeline(command) => return describe_pipeline_command(command, outcome),
        Command::Recovery(RecoveryCommand::Adopt { materials }) => {
            AuditEvent::new("recover_materials", "").with(list(materials.iter().map(|found| &found.material)))
        }
        Command::Recovery(RecoveryCommand::Delete { materials }) => {
            AuditEvent::new("delete_unknown_materials", "").with(list(materials.iter().map(|(material, _)| material)))
        }
        _ => return None,
    })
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

/// Formats the number of materials and the first few ids.
fn list<'a>(materials: impl ExactSizeIterator<Item = &'a MaterialId>) -> String {
    let count = materials.len();
    let first: Vec<_> = materials.take(10).map(ToString::to_string).collect();
    format!("{count}: {}{}", first.join(", "), if count > 10 { ", …" } else { "" })
}

fn describe_pipeline_command(command: &PipelineCommand, outcome: &Outcome) -> Option<AuditEvent> {
    Some(match command {
        PipelineCommand::Install { package, .. } => {
            creation_event("install_pipeline", outcome)?.with(package.to_string())
        }
        PipelineCommand::Uninstall { pipeline } => AuditEvent::new("remove_pipeline", pipeline),
        PipelineCommand::Pause { run } => AuditEvent::new("pause_run", run),
        PipelineCommand::Resume { run } => AuditEvent::new("resume_run", run),
        PipelineCommand::Batch { batch, .. } => creation_event("create_batch", outcome)?.with(format!(
            "{} on {} materials",
            batch.pipeline,
            batch.inputs.len()
        )),
        PipelineCommand::CancelBatch { batch } => AuditEvent::new("cancel_batch", batch),
        PipelineCommand::Schedule { definition: wanted, .. } => creation_event("create_schedule", outcome)?
            .with(format!("{}: {} at {}", wanted.name, wanted.batch.pipeline, wanted.cron)),
        PipelineCommand::SetSchedule { schedule, enabled, .. } => {
            AuditEvent::new("update_schedule", schedule).with(if *enabled { "enabled" } else { "disabled" })
        }
        PipelineCommand::Unschedule { schedule } => AuditEvent::new("delete_schedule", schedule),
        PipelineCommand::Fire { schedule, .. } => AuditEvent::new("fire_schedule", schedule),
        PipelineCommand::Finalizing { .. }
        | PipelineCommand::Split { .. }
        | PipelineCommand::NotificationSent { .. }
        | PipelineCommand::NotificationFailed { .. } => return None,
        PipelineCommand::Notify { to, .. } => AuditEvent::new("send_message", "").with(to.join(", ")),
    })
}

fn describe_account_command(command: &AccountCommand, outcome: &Outcome) -> Option<AuditEvent> {
    Some(match command {
        AccountCommand::FirstUser { name, .. } => creation_event("create_user", outcome)?.with(name),
        AccountCommand::CreateUser { name, service, administrator, .. } => {
            let kind = if *service { ", service account" } else { "" };
            let rank = if *administrator { ", administrator" } else { "" };
            creation_event("create_user", outcome)?.with(format!("{name}{kind}{rank}"))
        }
        AccountCommand::UpdateUser { user, name, password, administrator, disabled } => {
            let changes = [
                name.as_ref().map(|name| format!("name {name}")),
                password.as_ref().map(|_| "password".to_owned()),
                administrator.map(|value| format!("administrator {value}")),
                disabled.map(|value| format!("disabled {value}")),
            ];
            AuditEvent::new("update_user", user).with(changes.into_iter().flatten().collect::<Vec<_>>().join(", "))
        }
        AccountCommand::ChangePassword { user, .. } => AuditEvent::new("change_password", user),
        AccountCommand::DeleteUser { user } => AuditEvent::new("delete_user", user),
        AccountCommand::StartSession { session, .. } => AuditEvent::new("login", session),
        AccountCommand::StartTokenSession { session, user, label, .. } => {
            AuditEvent::new("create_token", user).with(format!("{label}, {session}"))
        }
        AccountCommand::RefreshSession { session, .. } => match outcome {
            Outcome::RefreshTokenReused { user } => AuditEvent::new("end_session", user)
                .with(format!("{session}: its refresh token came a second time, and may be stolen")),
            _ => return None,
        },
        AccountCommand::EndSession { user, session } => AuditEvent::new("end_session", user).with(session.to_string()),
        AccountCommand::RevokeToken { bearer, .. } => AuditEvent::new("revoke_token", bearer),
        AccountCommand::Audit { act: action, object } => AuditEvent::new(action.clone(), object),
        AccountCommand::PruneExpired => return None,
        AccountCommand::CreateTeam { name, .. } => creation_event("create_team", outcome)?.with(name),
        AccountCommand::UpdateTeam { team, .. } => AuditEvent::new("update_team", team),
        AccountCommand::DeleteTeam { team } => AuditEvent::new("delete_team", team),
        AccountCommand::SetMember { team, user, role } => {
            AuditEvent::new("set_member", team).with(format!("{user}: {role}"))
        }
        AccountCommand::RemoveMember { team, user } => AuditEvent::new("remove_member", team).with(user.to_string()),
        AccountCommand::CreateCase(NewCase { team, name, .. }) => {
            creation_event("create_case", outcome)?.with(format!("{name}, {team}"))
        }
        AccountCommand::UpdateCase(CaseChanges { case, .. }) => AuditEvent::new("update_case", case),
        AccountCommand::DeleteCase { case } => AuditEvent::new("delete_case", case),
        AccountCommand::Lifecycle(command) => return command.describe(outcome),
    })
}

/// Describes the creation of an object. Returns `None` if the material existed already.
fn creation_event(action: &'static str, outcome: &Outcome) -> Option<AuditEvent> {
    Some(match outcome {
        Outcome::Material { existed: true, .. } => return None,
        Outcome::Material { material, .. } => AuditEvent::new(action, material),
        Outcome::Run { run } => AuditEvent::new(action, run),
        Outcome::Pipeline { pipeline } => AuditEvent::new(action, pipeline),
        Outcome::Batch { batch } => AuditEvent::new(action, batch),
        Outcome::Schedule { schedule } => AuditEvent::new(action, schedule),
        Outcome::User { user } => AuditEvent::new(action, user),
        Outcome::Team { team } => AuditEvent::new(action, team),
        Outcome::Case { case } => AuditEvent::new(action, case),
        _ => return None,
    })
}
