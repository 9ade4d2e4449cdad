//! Records viewings and downloads in the audit log, and as the last use of their materials.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::{
            actor::Actor,
            materials::{ArchiveStage, Materials},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::audit::{events::AuditEvent, log::append},
};
use microtome_proto::{Timestamp, internal::DetailedAccess};

pub(crate) fn record(txn: &mut StateTransaction<'_>, at: Timestamp, accesses: &[DetailedAccess]) -> ApplyResult {
    for detailed @ DetailedAccess { access, part } in accesses {
        let accessed_at = access.at.min(at);
        let mut event = AuditEvent::new(detailed.action(), &access.material);
        if part.is_none()
            && let Some(before) = txn.get_record::<Materials>(&access.material)?
        {
            event = event.with(&before.spec.name);
            let mut after = before.clone();
            after.accessed_at = after.accessed_at.max(Some(accessed_at));
            if let Some(copy) = &mut after.archive
                && matches!(copy.stage, ArchiveStage::Copying { since } if since < accessed_at)
            {
                copy.stage = ArchiveStage::OnNodes;
            }
            store_material(txn, at, &access.material, Some(&before), after)?;
        }
        let by = Actor { name: access.by.clone(), user: access.user.clone(), address: access.address.clone() };
        append(txn, accessed_at, by, event)?;
    }
    Ok(Outcome::Done)
}
