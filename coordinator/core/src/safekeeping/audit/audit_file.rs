//! Recognises the materials that hold old entries of the audit log.

use crate::data::records::materials::MaterialRecord;

pub(crate) const HOLD_REASON: &str = "part of the audit log";

pub(crate) fn is_audit_file(material: &MaterialRecord) -> bool {
    material.hold.legal_hold.as_deref() == Some(HOLD_REASON)
}
