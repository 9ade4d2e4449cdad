//! Has the descriptions of the files of a changed case written again.

use crate::{
    changes::writing::material::store_material_alone,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        encoding::key_encoding,
        records::{cases::MaterialsByCase, materials::MaterialRecord, recovery::CasesToDescribe},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    safekeeping::recovery::descriptions::next_version,
    storage::materials::lookup::require_material,
};
use microtome_proto::Timestamp;

/// Raises the versions of the next files, which makes nodes and archives fetch their descriptions.
pub(super) fn renew(txn: &mut StateTransaction<'_>, at: Timestamp, mut records: usize) -> ApplyResult {
    for (case, last) in txn.scan_records::<CasesToDescribe>(&[], None).take(records).collect::<Result<Vec<_>, _>>()? {
        let prefix = key_encoding::numbered(case.as_str());
        let after = last.map(|sequence| (case.clone(), sequence));
        let files: Vec<_> =
            txn.scan_records::<MaterialsByCase>(&prefix, after.as_ref()).take(records).collect::<Result<_, _>>()?;
        for ((_, sequence), id) in files {
            let before = require_material(txn, &id)?;
            let description_version = next_version(at, before.description_version);
            store_material_alone(
                txn,
                at,
                &id,
                Some(&before),
                MaterialRecord { description_version, ..before.clone() },
            )?;
            records -= 1;
            if records == 0 {
                txn.put::<CasesToDescribe>(&case, &Some(sequence))?;
                return Ok(Outcome::Done);
            }
        }
        txn.remove::<CasesToDescribe>(&case);
    }
    Ok(Outcome::Done)
}
