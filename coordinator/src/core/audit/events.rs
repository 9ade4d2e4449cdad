//! One event of the audit log.

use std::borrow::Cow;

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
