//! The events of replications and standbys.

use super::events::{
    AuditEvent,
    Coverage::{self, Entry, Exempt, Unchanged},
};
use crate::data::commands::{second_sites::SiteCommand, standby::StandbyCommand};
use microtome_proto::{
    ClusterId,
    copies::{CopiedItem, CopiedWork},
};
use std::collections::BTreeSet;

pub(super) fn of_site(command: &SiteCommand) -> Coverage<'static> {
    match command {
        SiteCommand::Register { id, settings } => Entry(
            AuditEvent::new("register_site", id).with(format!("{}, keeping {} s", settings.link, settings.keep_s)),
        ),
        SiteCommand::Report { .. } => Exempt("notes the progress of a replication, whose changes have their entries"),
        SiteCommand::CopyWork { work, .. } => of_copied_work(work),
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

fn of_copied_work(work: &CopiedWork) -> Coverage<'static> {
    let mut parts = BTreeSet::new();
    for item in &work.items {
        parts.insert(match item {
            CopiedItem::Tie { .. } => continue,
            CopiedItem::Note { on, .. } | CopiedItem::DeletedNote { on, .. } => format!("notes of {on}"),
            CopiedItem::Annotation { on, .. } => format!("annotations of {on}"),
            CopiedItem::Run(run) => format!("a run of {}", run.pipeline),
            CopiedItem::Conflict(_) => "a conflict".to_owned(),
        });
    }
    if parts.is_empty() {
        return Exempt("only notes which copies agree with their originals");
    }
    Entry(AuditEvent::new("copy_work", &work.scope).with(Vec::from_iter(parts).join(", ")))
}
