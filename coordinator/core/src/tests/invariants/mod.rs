//! Invariants of the cluster state. Recomputes all indexes and totals from the primary tables.

mod listing;
mod pipelines;
mod trash_and_holds;
mod worklist;

use crate::{
    changes::set_aside::FIRST_SEQUENCE,
    data::{
        encoding::{
            key_encoding,
            stored_records::{Table, stored_key, stored_record},
        },
        records::{
            accounts::{Sessions, SessionsByExpiry, SessionsOfUser, Teams, TeamsOfUser, Users, UsersByName},
            arrivals::{Departures, FormerIds, InheritedAliases, InheritedIdentities, SlideParts, UnsettledUploads},
            cases::{Cases, CasesByNumber, CasesOfTeam, DeletedCases, MaterialsByCase},
            cluster::Meta,
            intake::AwaitedKeys,
            materials::{
                ConcatRole, MaterialRecord, Materials, MaterialsByAge, PendingConcatenations, PendingInspections,
                replicas::{
                    DamagedReplicas, IncomingReplicaRecord, IncomingReplicas, NodeTotals, NotFullyReplicated,
                    ReplicasByNode, ReplicasToDelete, TotalsRecord,
                },
                state::FileState,
            },
            nodes::Nodes,
            requests::{RequestRecord, Requests},
            retention::MaterialsByExpiry,
            runs::{Runs, RunsOnNode, SuspendedRuns, WaitingRuns},
            schedules::{DueSchedules, TriggeredSchedules},
            second_copies::{AwaitedCopies, SingleCopies},
            second_sites::Conflicts,
            space_files::{FilesByKey, MaterialsByHash, MaterialsBySpace, OwnerTotals, SpaceTotals},
            spaces::{FormerAddresses, Spaces, owner_text},
            tombstones::{DeletedByAge, DeletedMaterials},
        },
        state::{
            index_updates::{IndexEntries, reindex},
            reader::{MemoryState, TableReader},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::{
        arrivals::{self, index::add_to_index},
        cases::numbers::number_in_team,
        intake,
    },
};
use microtome_proto::{
    Generation, MaterialId, Timestamp, account::TeamRole, material::ReplicaState, protocol::ONE_TRASH, run::RunState,
    site::REPLICATED_FROM, source::SourceFileState,
};
use std::collections::{BTreeMap, HashSet};

#[derive(Default)]
pub(super) struct Expected(MemoryState);

impl Expected {
    pub(super) fn add<T: Table>(&mut self, key: &T::Key, record: &T::Record) {
        let key = stored_key::<T>(key);
        let record = stored_record::<T>(&key, record).unwrap();
        assert!(self.0.insert(key, record).is_none(), "two records with one key in {}", std::any::type_name::<T>());
    }
}

/// Panics if an invariant is violated.
pub(super) fn check(view: &MemoryState) {
    check_site(view, false);
}

/// A run that is mirrored leaves the files of its last attempt to the next one.
pub(super) fn check_site(view: &MemoryState, is_mirrored: bool) {
    let meta = view.get_record::<Meta>(&()).unwrap().unwrap_or_default();
    let nodes: HashSet<_> = view.scan_keys::<Nodes>(&[], None).map(Result::unwrap).collect();
    let mut expected = Expected::default();
    let mut generations = HashSet::new();
    let (mut materials, mut bytes) = (0, 0);
    let mut totals = BTreeMap::<_, TotalsRecord>::new();
    let mut spaces = BTreeMap::<String, TotalsRecord>::new();
    let mut owners = BTreeMap::<(String, String), TotalsRecord>::new();
    for entry in view.scan_records::<Materials>(&[], None) {
        let (id, material) = entry.unwrap();
        assert!(material.sequence % FIRST_SEQUENCE <= meta.material_last, "{id} is not from the counter");
        if material.is_partial() {
            assert_eq!(material.spec.population, 1, "{id}");
        } else {
            expected.add::<MaterialsByAge>(&material.sequence, &id);
        }
        if let Some(case) = material.spec.terms.case.as_ref().filter(|_| !material.is_deleted()) {
            assert!(view.get_record::<Cases>(case).unwrap().is_some(), "{id} is in {case}, which is not there");
            expected.add::<MaterialsByCase>(&(case.clone(), material.sequence), &id);
        }
        if material.pending_parts().is_some() {
            expected.add::<PendingConcatenations>(&id, &());
        }
        check_part_claims(view, &id, &material);
        if view.get_record::<PendingInspections>(&id).unwrap().is_some() {
            assert!(material.is_complete_upload() && material.shows_tissue.is_none(), "{id}");
        }
        let counts = material.blake3.is_some() && material.spec.terms.idle_s.is_some();
        assert!(material.used_at.is_some() == counts || material.in_place_since.is_some(), "{id}: {material:?}");
        let is_pending = !material.is_complete() && !material.is_deleted();
        let has_arrived = material.arrived_blake3().is_some();
        assert_eq!(material.state == FileState::Receiving || has_arrived, is_pending, "{id}: {material:?}");
        assert!(
            !has_arrived || (material.awaits_second_copy && material.verified().count() == 1),
            "{id}: {material:?}"
        );
        let lacks_node = material.second_copy().is_none() && !material.lacks_size();
        if is_pending && material.awaits_second_copy && (has_arrived || lacks_node) {
            expected.add::<AwaitedCopies>(&(has_arrived, id.clone()), &());
        }
        if material.accepted_with_one_copy && !material.is_deleted() {
            assert!(material.is_complete() && material.verified().count() < 2, "{id}: {material:?}");
            expected.add::<SingleCopies>(&id, &());
        }
        let has_one_trash = meta.protocol() >= ONE_TRASH;
        assert!(!has_one_trash || !matches!(material.state, FileState::Hidden(_)), "{id}: {material:?}");
        if let Some(at) = expected_expiry(&material, has_one_trash) {
            expected.add::<MaterialsByExpiry>(&(at, id.clone()), &());
        }
        if let Some(request) = &material.request {
            expected.add::<Requests>(request, &RequestRecord::Material(id.clone()));
        }
        let deleted = material.is_deleted_for_good();
        if deleted {
            assert!(!material.replicas.is_empty(), "{id} is deleted and has no replicas, but still has a record");
        } else if !material.is_partial() && !material.was_removed() {
            materials += 1;
            bytes += material.size;
        }
        if let Some(space) = &material.spec.terms.space
            && !material.was_removed()
        {
            expected.add::<MaterialsBySpace>(&(space.clone(), material.sequence), &id);
            if !deleted {
                let owner = material.spec.owner.as_ref().map(|owner| (space.clone(), owner_text(owner)));
                let sums = owner.map(|owner| owners.entry(owner).or_default());
                for sum in sums.into_iter().chain([spaces.entry(space.clone()).or_default()]) {
                    sum.replicas += 1;
                    sum.bytes += material.size;
                }
            }
        }
        let is_copy = material.is_set_aside() || material.spec.terms.metadata.contains_key(REPLICATED_FROM);
        let is_removed_copy = has_one_trash && is_copy && material.removal().is_some();
        if let Some(hash) = material.blake3.clone()
            && (is_removed_copy || (!material.is_deleted() && !material.is_partial()))
        {
            expected.add::<MaterialsByHash>(
                &(material.spec.terms.space.clone().unwrap_or_default(), hash, id.clone()),
                &(),
            );
        }
        let count = |state| material.replicas.iter().filter(|replica| replica.state == state).count();
        let receiving = count(ReplicaState::Receiving);
        let (verified, damaged) = (count(ReplicaState::Verified), count(ReplicaState::Damaged));
        assert!(
            receiving <= 1 && (verified + damaged == 0 || material.blake3.is_some() || has_arrived),
            "{id}: {material:?}"
        );
        assert!(!deleted || count(ReplicaState::Dropping) == material.replicas.len(), "{id}: {material:?}");
        let waits = receiving == 1 || has_arrived || material.pending_parts().is_some();
        assert!(deleted || material.is_complete() || waits, "{id} waits for nothing: {material:?}");
        let population = if material.is_archived() { 0 } else { material.spec.population as usize };
        assert!(!material.is_archived() || material.verified_archive().is_some(), "{id}: {material:?}");
        if deleted || verified != population || material.replicas.len() != population {
            expected.add::<NotFullyReplicated>(&id, &());
        }
        for replica in &material.replicas {
            let replica_key = (replica.node.clone(), id.clone());
            assert!(nodes.contains(&replica.node), "{id} is on an unknown node");
            assert!(replica.generation.0 <= meta.generation_last, "{id} has a generation that was never assigned");
            // A repeat gives its replica to a lost original under the same generation.
            assert!(
                material.spec.lineage.is_repeat || generations.insert(replica.generation),
                "generation {} twice",
                replica.generation
            );
            let replaces = replica.replaces.as_ref();
            assert!(replaces.is_none_or(|from| *from != replica.node && material.replica(from).is_some()), "{id}");
            expected.add::<ReplicasByNode>(&replica_key, &());
            let arriving = |copying| IncomingReplicaRecord {
                generation: replica.generation,
                size: material.size,
                copying,
                is_second_copy: copying && material.awaits_second_copy,
            };
            match replica.state {
                ReplicaState::Receiving => expected.add::<IncomingReplicas>(&replica_key, &arriving(false)),
                ReplicaState::Copying => expected.add::<IncomingReplicas>(&replica_key, &arriving(true)),
                ReplicaState::Damaged => expected.add::<DamagedReplicas>(&replica_key, &replica.generation),
                ReplicaState::Dropping => expected.add::<ReplicasToDelete>(&replica_key, &replica.generation),
                ReplicaState::Verified => {
                    let totals = totals.entry(replica.node.clone()).or_default();
                    totals.replicas += 1;
                    totals.bytes += material.size;
                }
            }
        }
    }
    assert_eq!((meta.materials, meta.bytes), (materials, bytes));
    for (node, totals) in totals {
        expected.add::<NodeTotals>(&node, &totals);
    }
    spaces.iter().for_each(|(space, sum)| expected.add::<SpaceTotals>(space, sum));
    owners.iter().for_each(|(owner, sum)| expected.add::<OwnerTotals>(owner, sum));
    check_keys(view);
    for entry in view.scan_records::<DeletedMaterials>(&[], None) {
        let (id, deleted) = entry.unwrap();
        let record = view.get_record::<Materials>(&id).unwrap();
        assert!(record.is_none_or(|record| record.is_deleted()), "{id} has a tombstone");
        expected.add::<DeletedByAge>(&(deleted.deleted_at, id), &());
    }
    for entry in view.scan_records::<Runs>(&[], None) {
        let (id, run) = entry.unwrap();
        if let Some(request) = &run.request {
            expected.add::<Requests>(request, &RequestRecord::Run(id.clone()));
        }
        pipelines::check_shards(view, &id, &run);
        if run.state.is_final() {
            assert!(run.created_materials.is_empty(), "{id}: {run:?}");
        } else if run.node.is_none() {
            assert!((run.created_materials.is_empty() || is_mirrored) && run.attempt == Generation(0), "{id}: {run:?}");
            match run.state {
                RunState::Waiting => expected.add::<WaitingRuns>(&(run.queue_priority(), id), &()),
                _ => expected.add::<SuspendedRuns>(&id, &()),
            }
        } else {
            assert!(run.state != RunState::Waiting, "{id}: {run:?}");
            assert!(generations.insert(run.attempt) && run.attempt.0 <= meta.generation_last, "{id}: {run:?}");
            let node = run.node.clone().unwrap();
            expected.add::<RunsOnNode>(&(node, id.clone()), &run.attempt);
            for created in &run.created_materials {
                let origin = view.get_record::<Materials>(created).unwrap().and_then(|material| material.origin);
                assert!(origin.is_none_or(|origin| origin.run == id && (is_mirrored || origin.attempt == run.attempt)));
            }
        }
    }
    for entry in view.scan_records::<Spaces>(&[], None) {
        let (name, space) = entry.unwrap();
        for address in &space.settings.former_addresses {
            expected.add::<FormerAddresses>(address, &name);
        }
    }
    listing::check(view);
    check_accounts(view, &mut expected, is_mirrored);
    pipelines::check(view, &mut expected);
    worklist::check(view, is_mirrored);
    check_arrivals(view);
    trash_and_holds::check(view);
    let derived = [
        DeletedByAge::TAG,
        MaterialsByCase::TAG,
        UsersByName::TAG,
        SessionsOfUser::TAG,
        SessionsByExpiry::TAG,
        TeamsOfUser::TAG,
        CasesOfTeam::TAG,
        CasesByNumber::TAG,
        DeletedCases::TAG,
        MaterialsByAge::TAG,
        ReplicasByNode::TAG,
        IncomingReplicas::TAG,
        ReplicasToDelete::TAG,
        DamagedReplicas::TAG,
        NotFullyReplicated::TAG,
        AwaitedCopies::TAG,
        SingleCopies::TAG,
        PendingConcatenations::TAG,
        MaterialsByExpiry::TAG,
        NodeTotals::TAG,
        WaitingRuns::TAG,
        SuspendedRuns::TAG,
        DueSchedules::TAG,
        TriggeredSchedules::TAG,
        RunsOnNode::TAG,
        Requests::TAG,
        MaterialsBySpace::TAG,
        MaterialsByHash::TAG,
        SpaceTotals::TAG,
        OwnerTotals::TAG,
        FormerAddresses::TAG,
    ];
    let kept: MemoryState =
        view.iter().filter(|(key, _)| derived.contains(&key[0])).map(|(k, r)| (k.clone(), r.clone())).collect();
    assert!(kept == expected.0, "indexes or totals are wrong:\nstored {kept:?}\nexpected {:?}", expected.0);
}

/// Every key maps to a complete, undeleted material created for it. Every complete material with a key has that key
/// unless it was overwritten or is in the trash.
fn check_keys(view: &MemoryState) {
    for entry in view.scan_records::<FilesByKey>(&[], None) {
        let ((space, key), id) = entry.unwrap();
        let material = view.get_record::<Materials>(&id).unwrap().unwrap_or_else(|| panic!("{key} leads to no {id}"));
        assert_eq!(
            (material.spec.terms.space.as_ref(), material.spec.terms.key.as_ref()),
            (Some(&space), Some(&key)),
            "{id}"
        );
        assert!(material.is_complete() && !material.is_deleted(), "{key}: {material:?}");
    }
    for entry in view.scan_records::<Materials>(&[], None) {
        let (id, material) = entry.unwrap();
        let (Some(space), Some(key)) = (material.spec.terms.space.clone(), material.spec.terms.key.clone()) else {
            continue;
        };
        // A run output gets its key when the run finishes.
        let is_output = material.origin.is_some();
        // The key of a file in a source goes to the bytes that are at its path.
        let is_replaced = material.source.as_ref().is_some_and(|file| file.state == SourceFileState::Changed);
        if material.is_complete()
            && !is_replaced
            && !material.is_deleted()
            && material.spec.terms.expires_at.or(material.trashed_until()).is_none()
            && !is_output
        {
            assert_eq!(view.get_record::<FilesByKey>(&(space, key)).unwrap(), Some(id.clone()), "{id}: {material:?}");
        }
    }
}

/// Team members and session owners exist, and every team has an administrator, unless a merge has removed them.
fn check_accounts(view: &MemoryState, expected: &mut Expected, is_mirrored: bool) {
    let (mut users, mut admins) = (0, 0);
    for entry in view.scan_records::<Users>(&[], None) {
        let (id, user) = entry.unwrap();
        expected.add::<UsersByName>(&user.name.to_lowercase(), &id);
        if let Some(request) = &user.request {
            expected.add::<Requests>(request, &RequestRecord::User(id));
        }
        users += 1;
        admins += usize::from(user.administrator && !user.disabled && !user.service);
    }
    let is_listed =
        view.scan_records::<Conflicts>(&[], None).any(|it| format!("{it:?}").contains("last administrator"));
    assert!(admins > 0 || users == 0 || is_listed, "the cluster has no administrator");
    for entry in view.scan_records::<Sessions>(&[], None) {
        let (id, session) = entry.unwrap();
        let user = view.get_record::<Users>(&session.user).unwrap();
        assert!(user.is_some_and(|user| !user.disabled || user.service), "{id}: {session:?}");
        expected.add::<SessionsOfUser>(&(session.user, id.clone()), &());
        expected.add::<SessionsByExpiry>(&(session.ends_at, id), &());
    }
    for entry in view.scan_records::<Teams>(&[], None) {
        let (id, team) = entry.unwrap();
        assert!(
            team.members.values().any(|role| *role == TeamRole::Administrator) || is_mirrored,
            "{id} has no administrator: {team:?}"
        );
        for (user, role) in team.members {
            assert!(view.get_record::<Users>(&user).unwrap().is_some(), "{user} of {id} is not there");
            expected.add::<TeamsOfUser>(&(user, id.clone()), &role);
        }
        if let Some(request) = &team.request {
            expected.add::<Requests>(request, &RequestRecord::Team(id));
        }
    }
    for entry in view.scan_records::<Cases>(&[], None) {
        let (id, case) = entry.unwrap();
        if let Some(request) = &case.request {
            expected.add::<Requests>(request, &RequestRecord::Case(id.clone()));
        }
        if case.deleted_at.is_some() {
            let prefix = key_encoding::numbered(id.as_str());
            assert!(
                view.scan_keys::<MaterialsByCase>(&prefix, None).next().is_some(),
                "{id} is deleted and empty, and still there"
            );
            expected.add::<DeletedCases>(&id, &());
        } else {
            assert!(view.get_record::<Teams>(&case.team).unwrap().is_some(), "{id} is of no team");
            if since::has_grants(view).unwrap() {
                expected
                    .add::<CasesByNumber>(&(number_in_team(view, &case.team, &case.name).unwrap(), id.clone()), &());
            }
            expected.add::<CasesOfTeam>(&(case.team, id), &());
        }
    }
}

/// Recomputes the time of the expiry check: the expiry date, or the idle deadline including the read resolution.
/// Packages never expire.
fn expected_expiry(material: &MaterialRecord, has_one_trash: bool) -> Option<Timestamp> {
    let idle = material.spec.terms.idle_s.zip(material.used_at).map(|(idle_s, used_at)| {
        let tenth_ms = (idle_s * 100).clamp(1_000, 3_600_000);
        used_at.plus_millis(idle_s * 1_000 + tenth_ms)
    });
    let mut ends = vec![material.trashed_until()];
    if !has_one_trash || material.state == FileState::Live {
        ends.extend([material.spec.terms.expires_at, idle]);
    }
    let ends = ends.into_iter().flatten();
    let hold = material.whole_hold();
    if hold.legal_hold.is_some() || material.is_deleted_for_good() || material.package_of.is_some() {
        return None;
    }
    ends.min().map(|end| hold.keep_until.map_or(end, |until| end.max(until)))
}

/// A pending concatenation has an exclusive claim on all its parts, which are complete. Every claim belongs to a
/// pending concatenation.
fn check_part_claims(view: &MemoryState, id: &MaterialId, material: &MaterialRecord) {
    let record = |id: &MaterialId| view.get_record::<Materials>(id).unwrap();
    if let Some(taker) = material.taken_by() {
        let taker = record(taker).unwrap_or_else(|| panic!("{id} is a part of {taker}, which is not there"));
        assert!(taker.pending_parts().is_some_and(|parts| parts.contains(id)), "{id} is not a part of {taker:?}");
        assert!(material.blake3.is_some() && !material.is_deleted(), "{id} is taken up: {material:?}");
    }
    let size = |part: &MaterialId| {
        let part = record(part).unwrap_or_else(|| panic!("{id} lacks {part}"));
        assert_eq!(part.taken_by(), Some(id), "{part:?}");
        part.size
    };
    match (material.pending_parts(), &material.concat) {
        (Some(parts), _) => assert_eq!(material.size, parts.iter().map(size).sum::<u64>(), "{id}: {material:?}"),
        (None, Some(ConcatRole::Final { parts, .. })) => assert!(parts.is_empty(), "{id}: {material:?}"),
        _ => {}
    }
}

fn check_arrivals(view: &MemoryState) {
    let mut index = IndexEntries::default();
    for (id, record) in view.scan_records::<Materials>(&[], None).map(Result::unwrap) {
        add_to_index(&mut index, &id, &record).unwrap();
        if view.get_record::<Meta>(&()).unwrap().unwrap().protocol() >= ONE_TRASH {
            arrivals::index::add_removed_copy_to_index(&mut index, &id, &record).unwrap();
        }
        intake::index::add_to_index(&mut index, &id, &record).unwrap();
    }
    let mut rebuilt = StateTransaction::new(view);
    reindex(&mut rebuilt, &IndexEntries::default(), index);
    let tags = [
        Departures::TAG,
        FormerIds::TAG,
        InheritedAliases::TAG,
        AwaitedKeys::TAG,
        InheritedIdentities::TAG,
        SlideParts::TAG,
        UnsettledUploads::TAG,
    ];
    let stored =
        view.iter().filter(|(key, _)| tags.contains(&key[0])).map(|(key, record)| (key.clone(), Some(record.clone())));
    let mut rebuilt = rebuilt.into_changes();
    rebuilt.retain(|(key, _)| tags.contains(&key[0]));
    assert_eq!(stored.collect::<Vec<_>>(), rebuilt);
}
