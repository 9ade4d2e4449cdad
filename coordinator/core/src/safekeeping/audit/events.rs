//! The events of the audit log, and the ways in which a command can get them.

use super::run_inputs::RunStep;
use crate::data::commands::outcome::Outcome;
use microtome_proto::RunId;
use std::{borrow::Cow, fmt::Display};

/// The audit log's description of an applied command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditEvent {
    /// The action, such as `delete_material`.
    pub action: Cow<'static, str>,
    /// Id or name of the affected object.
    pub object: String,
    /// Additional information.
    pub detail: String,
}

impl AuditEvent {
    pub(crate) fn new(action: impl Into<Cow<'static, str>>, object: &(impl ToString + ?Sized)) -> Self {
        Self { action: action.into(), object: object.to_string(), detail: String::new() }
    }

    pub(crate) fn with(mut self, detail: impl Into<String>) -> Self {
        self.detail = detail.into();
        self
    }
}

/// What the audit log says about a command.
pub(super) enum Coverage<'a> {
    /// One entry.
    Entry(AuditEvent),
    /// One entry that was also written before the protocol `GRANTS`. Logs from then are replayed, so it must not change.
    OldEntry(AuditEvent),
    /// Like [`Self::OldEntry`], but it had no detail then.
    OldEntryWithNewDetail(AuditEvent),
    /// Entries for the run and for each of its inputs.
    Run(&'a RunId, RunStep),
    /// The command appends its entries itself, because they depend on the state.
    OwnEntries,
    /// The command was rejected or repeated, or asked for nothing.
    Unchanged,
    /// No entry, for this reason. Only for the cluster's housekeeping, never for what a person or a client changes.
    Exempt(#[expect(dead_code, reason = "it is for the reader of the code")] &'static str),
}

impl Coverage<'_> {
    pub(super) fn event(self) -> Option<AuditEvent> {
        match self {
            Self::Entry(event) | Self::OldEntry(event) | Self::OldEntryWithNewDetail(event) => Some(event),
            Self::Run(..) | Self::OwnEntries | Self::Unchanged | Self::Exempt(_) => None,
        }
    }

    pub(super) fn event_before_grants(self) -> Option<AuditEvent> {
        match self {
            Self::OldEntry(event) => Some(event),
            Self::OldEntryWithNewDetail(event) => Some(event.with("")),
            Self::Entry(_) | Self::Run(..) | Self::OwnEntries | Self::Unchanged | Self::Exempt(_) => None,
        }
    }
}

/// Describes the creation of an object, unless it is a material that existed already.
pub(super) fn creation(action: &'static str, outcome: &Outcome, detail: impl Into<String>) -> Coverage<'static> {
    let object = match outcome {
        Outcome::Material { material, existed: false, .. } => material.as_str(),
        Outcome::Run { run } => run.as_str(),
        Outcome::Pipeline { pipeline } => pipeline.as_str(),
        Outcome::Batch { batch } => batch.as_str(),
        Outcome::Schedule { schedule } => schedule.as_str(),
        Outcome::User { user } => user.as_str(),
        Outcome::Team { team } => team.as_str(),
        Outcome::Case { case } => case.as_str(),
        _ => return Coverage::Unchanged,
    };
    Coverage::OldEntry(AuditEvent::new(action, object).with(detail))
}

/// Formats a field's new value, if it has one.
pub(super) fn field(name: &str, value: Option<impl Display>) -> Option<String> {
    value.map(|value| format!("{name} {value}"))
}

/// Joins the parts of a detail that are present.
pub(super) fn join(parts: impl IntoIterator<Item = Option<String>>) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
