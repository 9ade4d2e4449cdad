//! Gives files the claims of their places.

use super::places;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            holds::PlaceHolds,
            materials::{
                MaterialRecord,
                holds::{Claim, HoldRecord},
            },
            runs::Runs,
            spaces::CaseOrSpace,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::cluster::role::is_standby,
};
use microtome_proto::MaterialId;

/// Gives a file that is about to be stored the claims of the places from which and to which it goes.
pub(crate) fn update(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: &mut MaterialRecord,
) -> Result<(), StateError> {
    recover_holds(txn, before, after)?;
    let place = CaseOrSpace::of(&after.spec.terms);
    let former =
        before.and_then(|before| CaseOrSpace::of(&before.spec.terms)).filter(|former| Some(former) != place.as_ref());
    for place in former.into_iter().chain(place) {
        if let Some(hold) = txn.get_record::<PlaceHolds>(&place)?
            && can_be_held(txn, id, after)?
            && !is_standby(txn)?
        {
            set(after, &place, Some(hold));
        }
    }
    Ok(())
}

/// A claim that a file brings along comes from its description, which knows more than a restored backup.
fn recover_holds(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: &MaterialRecord,
) -> Result<(), StateError> {
    for claim in &after.spec.lineage.claims {
        if before.is_some_and(|before| before.spec.lineage.claims.contains(claim)) || is_standby(txn)? {
            continue;
        }
        let known = txn.get_record::<PlaceHolds>(&claim.place)?.unwrap_or_default();
        let mut hold = known.clone();
        hold.strengthen(&claim.hold);
        if hold != known {
            places::write(txn, &claim.place, &hold)?;
        }
    }
    Ok(())
}

/// The cluster must stay free to delete what is unfinished, or only a step of its own work.
fn can_be_held(txn: &StateTransaction<'_>, id: &MaterialId, file: &MaterialRecord) -> Result<bool, StateError> {
    let is_own_work = file.is_partial() || file.spec.lineage.is_repeat || file.package_of.is_some();
    if is_own_work || !file.is_complete() || file.is_deleted_for_good() || file.is_set_aside() {
        return Ok(false);
    }
    let Some(origin) = &file.origin else { return Ok(true) };
    let Some(run) = txn.get_record::<Runs>(&origin.run)? else { return Ok(true) };
    Ok(run.ended_at.is_some() && run.shard_of().is_none() && run.outputs.iter().any(|output| output.material == *id))
}

fn set(file: &mut MaterialRecord, place: &CaseOrSpace, hold: Option<HoldRecord>) {
    let claims = &mut file.spec.lineage.claims;
    claims.retain(|claim| claim.place != *place);
    claims.extend(hold.map(|hold| Claim { place: place.clone(), hold }));
    claims.sort_by(|one, other| one.place.cmp(&other.place));
}

/// Has a file take over the claims of the one whose place it takes. The caller stores it.
pub(crate) fn inherit(
    txn: &StateTransaction<'_>,
    file: &mut MaterialRecord,
    earlier: &MaterialRecord,
) -> Result<(), StateError> {
    for claim in &earlier.spec.lineage.claims {
        set(file, &claim.place, txn.get_record::<PlaceHolds>(&claim.place)?);
    }
    Ok(())
}
