//! The events of replications and standbys.

use super::events::{
    AuditEvent,
    Coverage::{self, Entry, Exempt, Unchanged},
};
use crate::{second_sites::commands::SiteCommand, standby::commands::StandbyCommand};
use microtome_proto::ClusterId;

pub(super) fn of_site(command: &SiteCommand) -> Coverage<'static> {
    match command {
        SiteCommand::Register { id, settings } => Entry(
            AuditEvent::new("register_site", id).with(format!("{}, keeping {} s", settings.link, settings.keep_s)),
        ),
        SiteCommand::Report { .. } => Exempt("notes the progress of a replication, whose changes have their entries"),
        SiteCommand::DismissConflict { id } => Entry(AuditEvent::new("dismiss_conflict", id)),
        SiteCommand::Forget { id } => Entry(AuditEvent::new("forget_site", id)),
    }
}

pub(super) fn of_standby(command: &StandbyCommand) -> Coverage<'static> {
    match command {
        StandbyCommand::StandBy(request) => Entry(AuditEvent::new("stand_by", &request.source)),
        StandbyCommand::TakeOver { force } => {
            Entry(AuditEvent::new("take_over", "").with(if *force { "forced" } else { "" }))
        }
        StandbyCommand::Take(page) if page.entries.is_empty() => Unchanged,
        StandbyCommand::Take(page) => {
            let source = page.header.cluster.as_ref().map_or("", ClusterId::as_str);
            Entry(AuditEvent::new("mirror_records", source).with(format!("{} records", page.entries.len())))
        }
        StandbyCommand::SetAside { .. } => Exempt("is a step of standing by, which has its entry"),
        StandbyCommand::Refill { .. } => Exempt("adds a replica"),
    }
}
