//! Describes commands for the audit log.

use super::command::{AccountCommand, Command, Life, Outcome, RecoveryCommand, SpaceCommand, Work};
use microtome_proto::{MaterialId, node::Scheduling};
use std::borrow::Cow;

/// The audit log's description of an applied command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deed {
    /// The action, such as `delete_material`.
    pub act: Cow<'static, str>,
    /// Id or name of the affected object.
    pub object: String,
    /// Additional information.
    pub detail: String,
}

impl Deed {
    fn new(act: impl Into<Cow<'static, str>>, object: &(impl ToString + ?Sized)) -> Self {
        Self { act: act.into(), object: object.to_string(), detail: String::new() }
    }

    fn with(mut self, detail: impl Into<String>) -> Self {
        self.detail = detail.into();
        self
    }
}

/// Describes a command. Returns `None` for rejected, insignificant and internal commands.
pub fn describe(command: &Command, outcome: &Outcome) -> Option<Deed> {
    if matches!(outcome, Outcome::Refused { .. }) {
        return None;
    }
    Some(match command {
        Command::CreateMaterial { name, size, terms, .. } => {
            let place = terms.case.as_ref().map(|case| format!(", {case}"));
            let place = place.or(terms.space.as_ref().map(|space| format!(", space {space}"))).unwrap_or_default();
            made("create_material", outcome)?.with(format!("{name}, {size} bytes{place}"))
        }
        Command::JoinParts { name, parts, .. } => {
            made("create_material", outcome)?.with(format!("{name}, of {} parts", parts.len()))
        }
        Command::UpdateMaterial { material, .. } => Deed::new("update_material", material),
        Command::DeleteMaterial { material } => Deed::new("delete_material", material),
        Command::CreateRun { pipeline, inputs, .. } => {
            let inputs: Vec<_> = inputs.iter().take(10).map(ToString::to_string).collect();
            made("create_run", outcome)?.with(format!("{pipeline} on {}", inputs.join(", ")))
        }
        Command::CancelRun { run } => Deed::new("cancel_run", run),
        Command::ScheduleNode { node, scheduling } => {
            let act = match scheduling {
                Scheduling::Active => "uncordon_node",
                Scheduling::Cordoned => "cordon_node",
                Scheduling::Draining => "drain_node",
            };
            Deed::new(act, node)
        }
        Command::MaintainNode { node, for_ms } => match for_ms {
            Some(ms) => Deed::new("begin_maintenance", node).with(format!("for {} s", ms / 1_000)),
            None => Deed::new("end_maintenance", node),
        },
        Command::RemoveNode { node, force } => {
            Deed::new("remove_node", node).with(if *force { "by force" } else { "" })
        }
        Command::Rebalance { wanted } => Deed::new(if *wanted { "rebalance" } else { "stop_rebalance" }, ""),
        Command::Account(command) => return of_accounts(command, outcome),
        Command::Space(SpaceCommand::Describe { space, .. }) => Deed::new("describe_space", space),
        Command::Space(SpaceCommand::Forget { space }) => Deed::new("delete_space", space),
        Command::Space(SpaceCommand::RemoveFile { space, key, material }) => {
            Deed::new("delete_material", material).with(format!("{key}, space {space}"))
        }
        Command::Life(Life::Set { material, .. }) => Deed::new("update_material", material),
        Command::Work(command) => return of_work(command, outcome),
        Command::Recovery(RecoveryCommand::Adopt { materials }) => {
            Deed::new("recover_materials", "").with(list(materials.iter().map(|found| &found.material)))
        }
        Command::Recovery(RecoveryCommand::Delete { materials }) => {
            Deed::new("delete_unknown_materials", "").with(list(materials.iter().map(|(material, _)| material)))
        }
        _ => return None,
    })
}

/// Formats the number of materials and the first few ids.
fn list<'a>(materials: impl ExactSizeIterator<Item = &'a MaterialId>) -> String {
    let count = materials.len();
    let first: Vec<_> = materials.take(10).map(ToString::to_string).collect();
    format!("{count}: {}{}", first.join(", "), if count > 10 { ", …" } else { "" })
}

fn of_work(command: &Work, outcome: &Outcome) -> Option<Deed> {
    Some(match command {
        Work::Install { package, .. } => made("install_pipeline", outcome)?.with(package.to_string()),
        Work::Uninstall { pipeline } => Deed::new("remove_pipeline", pipeline),
        Work::Pause { run } => Deed::new("pause_run", run),
        Work::Resume { run } => Deed::new("resume_run", run),
        Work::Batch { batch, .. } => {
            made("create_batch", outcome)?.with(format!("{} on {} materials", batch.pipeline, batch.inputs.len()))
        }
        Work::CancelBatch { batch } => Deed::new("cancel_batch", batch),
        Work::Schedule { wanted, .. } => made("create_schedule", outcome)?
            .with(format!("{}: {} at {}", wanted.name, wanted.batch.pipeline, wanted.cron)),
        Work::SetSchedule { schedule, enabled, .. } => {
            Deed::new("update_schedule", schedule).with(if *enabled { "enabled" } else { "disabled" })
        }
        Work::Unschedule { schedule } => Deed::new("delete_schedule", schedule),
        Work::Fire { schedule, .. } => Deed::new("fire_schedule", schedule),
        Work::Finalizing { .. } | Work::Part { .. } | Work::Told { .. } | Work::NotTold { .. } => return None,
        Work::Tell { to, .. } => Deed::new("send_message", "").with(to.join(", ")),
    })
}

fn of_accounts(command: &AccountCommand, outcome: &Outcome) -> Option<Deed> {
    Some(match command {
        AccountCommand::FirstUser { name, .. } => made("create_user", outcome)?.with(name),
        AccountCommand::CreateUser { name, service, administrator, .. } => {
            let kind = if *service { ", service account" } else { "" };
            let rank = if *administrator { ", administrator" } else { "" };
            made("create_user", outcome)?.with(format!("{name}{kind}{rank}"))
        }
        AccountCommand::UpdateUser { user, name, password, administrator, disabled } => {
            let told = [
                name.as_ref().map(|name| format!("name {name}")),
                password.as_ref().map(|_| "password".to_owned()),
                administrator.map(|is_so| format!("administrator {is_so}")),
                disabled.map(|is_so| format!("disabled {is_so}")),
            ];
            Deed::new("update_user", user).with(told.into_iter().flatten().collect::<Vec<_>>().join(", "))
        }
        AccountCommand::ChangePassword { user, .. } => Deed::new("change_password", user),
        AccountCommand::DeleteUser { user } => Deed::new("delete_user", user),
        AccountCommand::StartSession { session, .. } => Deed::new("login", session),
        AccountCommand::StartTokenSession { session, user, label, .. } => {
            Deed::new("create_token", user).with(format!("{label}, {session}"))
        }
        AccountCommand::RefreshSession { session, .. } => match outcome {
            Outcome::Stolen { user } => Deed::new("end_session", user)
                .with(format!("{session}: its refresh token came a second time, and may be stolen")),
            _ => return None,
        },
        AccountCommand::EndSession { user, session } => Deed::new("end_session", user).with(session.to_string()),
        AccountCommand::RevokeToken { bearer, .. } => Deed::new("revoke_token", bearer),
        AccountCommand::Note { act, object } => Deed::new(act.clone(), object),
        AccountCommand::Tidy => return None,
        AccountCommand::CreateTeam { name, .. } => made("create_team", outcome)?.with(name),
        AccountCommand::UpdateTeam { team, .. } => Deed::new("update_team", team),
        AccountCommand::DeleteTeam { team } => Deed::new("delete_team", team),
        AccountCommand::SetMember { team, user, role } => Deed::new("set_member", team).with(format!("{user}: {role}")),
        AccountCommand::RemoveMember { team, user } => Deed::new("remove_member", team).with(user.to_string()),
        AccountCommand::CreateCase { team, name, .. } => made("create_case", outcome)?.with(format!("{name}, {team}")),
        AccountCommand::UpdateCase { case, .. } => Deed::new("update_case", case),
        AccountCommand::DeleteCase { case } => Deed::new("delete_case", case),
        AccountCommand::People(command) => return command.describe(outcome),
    })
}

/// Describes the creation of an object. Returns `None` if the material existed already.
fn made(act: &'static str, outcome: &Outcome) -> Option<Deed> {
    Some(match outcome {
        Outcome::Material { existed: true, .. } => return None,
        Outcome::Material { material, .. } => Deed::new(act, material),
        Outcome::Run { run } => Deed::new(act, run),
        Outcome::Pipeline { pipeline } => Deed::new(act, pipeline),
        Outcome::Batch { batch } => Deed::new(act, batch),
        Outcome::Schedule { schedule } => Deed::new(act, schedule),
        Outcome::User { user } => Deed::new(act, user),
        Outcome::Team { team } => Deed::new(act, team),
        Outcome::Case { case } => Deed::new(act, case),
        _ => return None,
    })
}
