//! The indexes and totals of the trash, of holds and of the periods of places follow from the files.

use super::Expected;
use crate::{
    data::{
        encoding::stored_records::Table as _,
        records::{
            cluster::Meta,
            deletions::{
                Deletions, KeptBytes, KeptCases, KeptFiles, KeptIds, KeptInPlace, KeptOnNode, KeptTotals, Turn,
            },
            holds::ClaimedFiles,
            materials::{Materials, replicas::TotalsRecord},
            place::Place,
            retention::{ChangedPeriods, EndsWithPlace, ExpiringWithPlace},
            spaces::CaseOrSpace,
        },
        state::reader::{MemoryState, TableReader as _},
    },
    safekeeping::retention::lifetime::Lifetime,
};
use microtome_proto::protocol::ONE_TRASH;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(view: &MemoryState) {
    let has_turns = view.get_record::<Meta>(&()).unwrap().unwrap().protocol() >= ONE_TRASH;
    let mut expected = Expected::default();
    let mut by_place = BTreeMap::<_, TotalsRecord>::new();
    let mut by_node = BTreeMap::<_, TotalsRecord>::new();
    let mut deletions: BTreeSet<_> =
        view.scan_records::<KeptCases>(&[], None).map(|it| it.unwrap().1.deletion).collect();
    for (id, file) in view.scan_records::<Materials>(&[], None).map(Result::unwrap) {
        for claim in &file.spec.lineage.claims {
            expected.add::<ClaimedFiles>(&(claim.place.clone(), id.clone()), &());
        }
        let mut end = view.get_record::<EndsWithPlace>(&id).unwrap();
        let place = CaseOrSpace::of(&file.spec.terms);
        if place.is_none_or(|place| view.get_record::<ChangedPeriods>(&place).unwrap().is_none()) {
            let has_period = Lifetime::of(view, &file).unwrap() != Lifetime::own(&file);
            end = if has_period { file.expiry_in(view).unwrap() } else { None };
        }
        if let Some(end) = end {
            expected.add::<EndsWithPlace>(&id, &end);
            expected.add::<ExpiringWithPlace>(&(end, id.clone()), &());
        }
        let Some(kept) = file.removal() else { continue };
        assert!(file.is_complete() && file.is_trashed(), "{id}: {file:?}");
        let count = |totals: &mut TotalsRecord| {
            totals.replicas += 1;
            totals.bytes += file.size;
        };
        expected.add::<KeptIds>(&id, &());
        if let Some(place) = CaseOrSpace::of(&file.spec.terms) {
            expected.add::<KeptInPlace>(&(place, id.clone()), &());
        }
        if !kept.follows_input {
            deletions.insert(kept.deletion.clone());
            expected.add::<KeptFiles>(&(kept.deletion.clone(), file.sequence), &id);
            count(by_place.entry((kept.deletion.clone(), Place::of(&file))).or_default());
        }
        for replica in file.verified().filter(|_| file.hold_reason(kept.at).is_none()) {
            let turn = if has_turns { Turn::of(kept.kind) } else { Turn::Deleted };
            expected.add::<KeptOnNode>(&(replica.node.clone(), turn, kept.at, id.clone()), &file.size);
            count(by_node.entry(replica.node.clone()).or_default());
        }
    }
    by_place.iter().for_each(|(key, totals)| expected.add::<KeptTotals>(key, totals));
    by_node.iter().for_each(|(node, totals)| expected.add::<KeptBytes>(node, totals));
    let tags = [
        ClaimedFiles::TAG,
        EndsWithPlace::TAG,
        ExpiringWithPlace::TAG,
        KeptIds::TAG,
        KeptInPlace::TAG,
        KeptFiles::TAG,
        KeptOnNode::TAG,
        KeptTotals::TAG,
        KeptBytes::TAG,
    ];
    let mut stored = view.clone();
    stored.retain(|key, _| tags.contains(&key[0]));
    assert!(stored == expected.0, "stored {stored:?}\nexpected {:?}", expected.0);
    assert_eq!(view.scan_keys::<Deletions>(&[], None).map(Result::unwrap).collect::<BTreeSet<_>>(), deletions);
}
