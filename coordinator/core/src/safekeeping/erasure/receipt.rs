//! Says what an erasure does not reach: what it is, where, and until when.

use super::{patients::Patients, scope::Scope};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            cluster::Meta,
            deletions::{KeptIds, KeptInPlace},
            materials::Materials,
            nodes::Nodes,
            runs::Runs,
            spaces::CaseOrSpace,
        },
        state::reader::{StateReader, TableReader as _},
        wording::{some_of::some_of, time_in_words::time},
    },
    laboratory::listing::runs_on::runs_on,
    safekeeping::second_sites::lookup::all_sites,
    storage::{
        cluster::role::role,
        materials::same_bytes::{hash_of, same_bytes},
        nodes::snapshot::ClusterSnapshot,
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    erasure::{Erasure, Remainder},
    node::Lifecycle,
    site::SiteScope,
    standby::WHOLE_CLUSTER,
    wording::period,
};
use std::{collections::BTreeSet, fmt::Display};

const UNTIL_ERASED: &str = "you erase them too";

/// Leaves out the nodes and their disks, for which [`on_node`] and [`on_lost_disks`] answer.
pub fn preview(view: &dyn StateReader, scope: &Scope) -> Result<Erasure, StateError> {
    let mut erasure = Erasure::default();
    erasure.cases = scope.cases.values().cloned().collect();
    erasure.materials = scope.files.keys().cloned().collect();
    erasure.results = scope.results.len() as u64;
    erasure.held = scope.held.iter().cloned().collect();
    let patients = Patients::of(view, scope)?;
    let cases = patients.other_cases(scope);
    erasure.remains.extend(if_any("this cluster", "other cases of the same patient", &cases, UNTIL_ERASED));
    let files = patients.files_with_their_id(view, scope)?;
    erasure.remains.extend(if_any("this cluster", "files with the patient's id in an attribute", &files, UNTIL_ERASED));
    let corrected = patients.files_that_had_their_id(view, scope)?;
    let what = "files that had the patient's id before their last sheet, which is kept for an undo";
    erasure.remains.extend(if_any("this cluster", what, &corrected, "another sheet changes them"));
    let copies = copies(view, scope)?;
    erasure.remains.extend(if_any("this cluster", "other uploads of the same bytes", &copies, UNTIL_ERASED));
    erasure.remains.extend(earlier_versions(view, scope)?);
    erasure.remains.extend(of_runs(view, scope)?);
    erasure.remains.extend(outside(scope));
    erasure.remains.extend(at_other_sites(view, scope)?);
    erasure.remains.extend(always(view)?);
    Ok(erasure)
}

/// Returns the nodes that have a replica of one of these files.
pub fn holders<'a>(
    view: &dyn StateReader,
    files: impl IntoIterator<Item = &'a MaterialId>,
) -> Result<BTreeSet<NodeId>, StateError> {
    let mut nodes = BTreeSet::new();
    for id in files {
        let replicas = view.get_record::<Materials>(id)?.into_iter().flat_map(|file| file.replicas);
        nodes.extend(replicas.map(|replica| replica.node));
    }
    Ok(nodes)
}

pub fn on_node(name: &str) -> Remainder {
    Remainder::new(format!("the node {name}"), "files, with their names and attributes", "the node answers again")
}

/// Names each disk that was lost after `since`, the [beginning](Scope::began_at) of what is erased. The cluster does not
/// know which files a disk had.
pub fn on_lost_disks(snapshot: &ClusterSnapshot<'_>, since: Timestamp) -> Result<Vec<Remainder>, StateError> {
    let mut remains = Vec::new();
    for entry in snapshot.view.scan_records::<Nodes>(&[], None) {
        let (id, node) = entry?;
        for disk in snapshot.lost_disks(&id, &node).into_iter().filter(|disk| disk.lost_at >= since) {
            let serial = disk.serial.map(|serial| format!("serial number {serial}, ")).unwrap_or_default();
            remains.push(Remainder::new(
                format!("the disk that {} has lost ({serial}{}, at {})", node.name, disk.folder, time(disk.lost_at)),
                "possibly files, with their names and attributes",
                "you wipe or destroy that disk, or the node uses it again",
            ));
        }
    }
    Ok(remains)
}

fn if_any(place: &str, what: &str, items: &BTreeSet<impl Display>, until: &str) -> Option<Remainder> {
    (!items.is_empty()).then(|| Remainder::new(place, format!("{what}: {}", some_of(items)), until))
}

/// Also finds those in the trash.
fn copies(view: &dyn StateReader, scope: &Scope) -> Result<BTreeSet<MaterialId>, StateError> {
    let mut hashes = BTreeSet::new();
    for id in scope.files.keys() {
        hashes.extend(hash_of(view, id)?);
    }
    let mut copies = same_bytes(view, &hashes)?;
    for id in view.scan_keys::<KeptIds>(&[], None) {
        let id = id?;
        if hash_of(view, &id)?.is_some_and(|hash| hashes.contains(&hash)) {
            copies.insert(id);
        }
    }
    copies.retain(|id| !scope.has(id));
    Ok(copies)
}

fn earlier_versions(view: &dyn StateReader, scope: &Scope) -> Result<Option<Remainder>, StateError> {
    let keys: BTreeSet<_> = scope
        .records()
        .filter_map(|(_, file)| file.spec.terms.space.clone().zip(file.spec.terms.key.clone()))
        .collect();
    let mut earlier = BTreeSet::new();
    for space in keys.iter().map(|(space, _)| space).collect::<BTreeSet<_>>() {
        for key in view.scan_keys::<KeptInPlace>(&CaseOrSpace::Space(space.clone()).encode(), None) {
            let (_, id) = key?;
            if !scope.has(&id)
                && let Some(key) = view.get_record::<Materials>(&id)?.and_then(|file| file.spec.terms.key)
                && keys.contains(&(space.clone(), key))
            {
                earlier.insert(id);
            }
        }
    }
    Ok(if_any(
        "the trash",
        "earlier files under the same keys",
        &earlier,
        "their time there ends, or you erase them too",
    ))
}

fn of_runs(view: &dyn StateReader, scope: &Scope) -> Result<Vec<Remainder>, StateError> {
    let mut published = BTreeSet::new();
    let mut tasks = BTreeSet::new();
    let mut batches = BTreeSet::new();
    for input in scope.files.keys().chain(scope.results.keys()) {
        for id in runs_on(view, input)? {
            let Some(run) = view.get_record::<Runs>(&id)? else { continue };
            batches.extend(run.options.batch);
            tasks.extend(run.options.task.map(|_| id));
            for output in run.outputs.into_iter().filter(|output| !scope.has(&output.material)) {
                if view.get_record::<Materials>(&output.material)?.is_some_and(|file| !file.is_deleted_for_good()) {
                    published.insert(output.material);
                }
            }
        }
    }
    let remains = [
        if_any("this cluster", "published results, with the figures of their runs", &published, UNTIL_ERASED),
        if_any("this cluster", "the names and parameters that were given to these batches", &batches, "for ever"),
        if_any("this cluster", "the commands and paths of these TES tasks", &tasks, "for ever"),
    ];
    Ok(remains.into_iter().flatten().collect())
}

fn outside(scope: &Scope) -> Vec<Remainder> {
    let sourced: Vec<_> = scope.records().filter_map(|(_, file)| file.source.as_ref()).collect();
    let mut remains = Vec::new();
    for space in sourced.iter().map(|file| &file.space).collect::<BTreeSet<_>>() {
        let paths = sourced.iter().filter(|file| file.space == *space).map(|file| format!("'{}'", file.item.path));
        let place = format!("the source of '{space}'");
        let until = "you delete them there. The cluster keeps their paths, so that no scan brings them back";
        remains.extend(if_any(&place, "the files themselves", &paths.collect(), until));
    }
    let archives: BTreeSet<_> = scope.records().filter_map(|(_, file)| Some(&file.archive.as_ref()?.name)).collect();
    for name in archives {
        let until =
            "the cluster has deleted them there, which 'microtome status' watches. A bucket with versions keeps them";
        remains.push(Remainder::new(format!("the archive '{name}'"), "files, with their names and attributes", until));
    }
    remains
}

fn at_other_sites(view: &dyn StateReader, scope: &Scope) -> Result<Vec<Remainder>, StateError> {
    let mut teams = scope.teams.clone();
    let mut spaces = BTreeSet::new();
    for (_, file) in scope.records() {
        spaces.extend(file.spec.terms.space.as_ref());
        if let Some(case) = &file.spec.terms.case {
            teams.extend(view.get_record::<Cases>(case)?.map(|case| case.team));
        }
    }
    let mut remains = Vec::new();
    for site in all_sites(view)? {
        let link = &site.settings.link;
        let is_standby = link.scope == SiteScope::Space(WHOLE_CLUSTER.to_owned());
        let is_copied = match &link.scope {
            SiteScope::Space(space) => is_standby || spaces.contains(space),
            SiteScope::Team(team) => teams.contains(team),
        };
        let until = match (is_standby, link.is_target) {
            _ if !is_copied => continue,
            (true, true) => continue,
            (true, false) => format!(
                "you erase them there after the next round, by the ids of this receipt. Its trash keeps them for {}",
                period(site.settings.keep_s)
            ),
            (false, true) => "you erase them there. Otherwise the next round copies them here again".to_owned(),
            (false, false) => "you erase them there".to_owned(),
        };
        remains.push(Remainder::new(format!("the second site {}", link.peer), "copies, with the work on them", until));
    }
    if role(view)?.is_some_and(|role| !role.is_standby()) {
        let what = "the records from before the take-over, which this cluster also keeps for the comparison";
        remains.push(Remainder::new(
            "the former first site",
            what,
            "it has become the standby, and you erase them there",
        ));
    }
    Ok(remains)
}

fn always(view: &dyn StateReader) -> Result<Vec<Remainder>, StateError> {
    let mut remains = Vec::new();
    let mut removed = BTreeSet::new();
    for entry in view.scan_records::<Nodes>(&[], None) {
        let (_, node) = entry?;
        if node.lifecycle == Lifecycle::Removed {
            removed.insert(node.name);
        }
    }
    remains.extend(if_any("removed nodes", "what was on the disks of", &removed, "you wipe those disks"));
    let until = "you delete them. An upload would store them again";
    remains.push(Remainder::new("other computers", "downloads, exports and the scanner's files", until));
    let backups = match view.get_record::<Meta>(&())?.unwrap_or_default().backup_at {
        Some(at) => format!("backups up to {}", time(at)),
        None => "copies of the servers' disks".to_owned(),
    };
    remains.push(Remainder::new(backups, "names, attributes, annotations and notes", "you delete them"));
    remains.push(Remainder::new(
        "the coordinators' folders",
        "earlier states of the records",
        "each has rewritten its folder: within minutes, or after its next start",
    ));
    remains.push(Remainder::new("the servers' own logs", "names of files and cases", "your system drops those lines"));
    remains.push(Remainder::new(
        "the audit log",
        "names of files and cases, labels of links, reasons of holds, filters of tables",
        "for ever",
    ));
    Ok(remains)
}
