//! Generates the state of a large cluster. Records are written directly, as from a snapshot, because applying a million
//! uploads takes minutes. A test compares the result with the state that commands produce.

use anyhow::bail;
use microtome_coordinator::core::{
    accounts::commands::{AccountCommand, NewCase},
    apply::apply,
    cluster::records::Meta,
    command::{Command, Proposal},
    materials::{
        records::{MaterialRecord, Materials, MaterialsByAge},
        spec::MaterialSpec,
    },
    nodes::{
        commands::NodeRegistration,
        records::{NodeTotals, TotalsRecord},
    },
    outcome::Outcome,
    replicas::records::{ReplicaRecord, ReplicasByNode},
    runs::{commands::NewRun, records::RunOptions},
    spaces::records::MaterialsByHash,
    state::reader::{MemoryState, StateError, Table, TableReader as _, stored_key, stored_record},
};
use microtome_proto::{
    ClusterId, Generation, MaterialId, NodeId, Timestamp,
    calibration::DETECTOR_VERSION,
    material::{Content, ReplicaState, StorageOptions},
    protocol::PROTOCOL,
    run::Tails,
};
use rand::{Rng as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::json;
use std::{collections::BTreeMap, net::Ipv4Addr};

/// Node `n` is in zone `n mod ZONES`.
pub(crate) const ZONES: usize = 10;
/// Material sizes are 1 to 16 times this.
const SIZE_UNIT: u64 = 64 << 20;
/// Mean material size in bytes.
const SIZE_MEAN: u64 = SIZE_UNIT * 17 / 2;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterSize {
    pub(crate) nodes: u32,
    pub(crate) materials: u32,
}

impl ClusterSize {
    /// Disk size in bytes at which disks are half full on average.
    pub(crate) fn disk_total(self) -> u64 {
        2 * SIZE_MEAN * 21 / 10 * u64::from(self.materials) / u64::from(self.nodes)
    }
}

fn zone(nth: usize) -> String {
    format!("zone-{}", nth % ZONES)
}

/// A closed port on loopback, because the coordinator polls its nodes.
pub(crate) fn url(nth: usize) -> String {
    format!("http://{}:1", Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + nth as u32))
}

/// Instance id of a node's data folder.
pub(crate) fn instance(nth: usize) -> String {
    format!("{nth:032x}")
}

pub(crate) fn registration(nth: usize, zone: String) -> Command {
    Command::RegisterNode(NodeRegistration {
        instance: instance(nth),
        name: format!("node-{nth}"),
        url: url(nth),
        zone: Some(zone),
        labels: BTreeMap::new(),
        version: "0.1.0".to_owned(),
    })
}

/// Creates a cluster state with nodes and materials. The replicas of a material are in different zones.
pub(crate) fn generate(size: ClusterSize, rng: &mut StdRng) -> Result<(MemoryState, Vec<NodeId>), StateError> {
    let mut view = MemoryState::new();
    write(&mut view, Command::FoundCluster { cluster: ClusterId::from_random(7), name: "simulated".to_owned() })?;
    write(&mut view, Command::RaiseProtocol { protocol: PROTOCOL })?;
    // One command per kind of list is enough, as the state is still empty.
    (0..4).try_for_each(|_| write(&mut view, Command::IndexScopes { records: 1 }).map(drop))?;
    let mut nodes = Vec::new();
    for nth in 0..size.nodes as usize {
        if let Outcome::Node { node } = write(&mut view, registration(nth, zone(nth)))? {
            nodes.push(node);
        }
    }
    let mut builder =
        StateBuilder { meta: view.get_record::<Meta>(&())?.unwrap_or_default(), view, totals: BTreeMap::new() };
    for _ in 0..size.materials {
        let holders = holders(if rng.random_ratio(1, 10) { 3 } else { 2 }, nodes.len(), rng);
        let holders: Vec<_> = holders.into_iter().map(|nth| &nodes[nth]).collect();
        builder.store(rng.random_range(1..=16) * SIZE_UNIT, &holders)?;
    }
    Ok((builder.finish()?, nodes))
}

/// Distributes the materials over the cases of one team and names them as a laboratory would. Returns the names.
pub(crate) fn group_into_cases(view: &mut MemoryState, slides_per_case: usize) -> anyhow::Result<Vec<String>> {
    let user = AccountCommand::CreateUser {
        request: None,
        name: "scanner".to_owned(),
        service: true,
        administrator: false,
        password: None,
    };
    let Outcome::User { user } = write(view, Command::Account(user))? else { bail!("cannot create a user") };
    let team = AccountCommand::CreateTeam { request: None, name: "pathology".to_owned(), administrator: user.clone() };
    let Outcome::Team { team } = write(view, Command::Account(team))? else { bail!("cannot create a team") };
    let materials = view.scan_keys::<Materials>(&[], None).collect::<Result<Vec<_>, _>>()?;
    let mut names = Vec::new();
    for (number, slides) in materials.chunks(slides_per_case).enumerate() {
        let name = format!("S26-{number:05}");
        let new = NewCase {
            identity: None,
            request: None,
            team: team.clone(),
            name: name.clone(),
            description: "Biopsy".to_owned(),
            created_by: user.to_string(),
            expires_in_s: None,
            idle_expires_in_s: None,
        };
        let Outcome::Case { case } = write(view, Command::Account(AccountCommand::CreateCase(new)))? else {
            bail!("cannot create a case")
        };
        for (nth, material) in slides.iter().enumerate() {
            let name = format!("{name} B{} {}.svs", nth / 4 + 1, ["HE", "PAS", "Ki67", "CD3"][nth % 4]);
            write(
                view,
                Command::UpdateMaterial { material: material.clone(), name: Some(name.clone()), population: None },
            )?;
            write(view, Command::MoveToCase { material: material.clone(), case: Some(case.clone()) })?;
            names.push(name);
        }
    }
    Ok(names)
}

/// Gives each slide a result of `tissue`. Returns the fractions, in the order of [`group_into_cases`].
pub(crate) fn add_results(view: &mut MemoryState, node: &NodeId, rng: &mut StdRng) -> anyhow::Result<Vec<f64>> {
    let mut fractions = Vec::new();
    for material in view.scan_keys::<Materials>(&[], None).collect::<Result<Vec<_>, _>>()? {
        let new = NewRun {
            request: None,
            pipeline: "tissue".to_owned(),
            name: "tissue".to_owned(),
            inputs: vec![material],
            parameters: json!({}),
            owner: None,
            options: RunOptions::default(),
        };
        let Outcome::Run { run } = write(view, Command::CreateRun(new))? else { bail!("cannot create a run") };
        let assignment = Command::AssignRun { run: run.clone(), node: node.clone() };
        let Outcome::Assigned { generation } = write(view, assignment)? else { bail!("cannot start a run") };
        let fraction = f64::from(rng.random_range(0..10_000)) / 1e4;
        let result =
            json!({ "fraction": fraction, "area_mm2": fraction * 400.0, "method": { "version": DETECTOR_VERSION } });
        let logs = Tails::default();
        write(view, Command::RunDone { run, attempt: generation, outputs: Vec::new(), result, bytes_moved: 0, logs })?;
        fractions.push(fraction);
    }
    Ok(fractions)
}

/// Picks `count` random nodes in distinct zones.
fn holders(count: usize, nodes: usize, rng: &mut StdRng) -> Vec<usize> {
    let mut holders = Vec::<usize>::new();
    let all: Vec<usize> = (0..ZONES).collect();
    for &zone in all.choose_multiple(rng, count) {
        let in_zone = (nodes - zone).div_ceil(ZONES);
        holders.push(zone + ZONES * rng.random_range(0..in_zone));
    }
    holders
}

/// Applies a command at timestamp 0.
fn write(view: &mut MemoryState, command: Command) -> Result<Outcome, StateError> {
    let (changes, outcome) = apply(view, &Proposal { at: Timestamp::from_millis(0), by: None, command })?;
    for (key, record) in changes {
        match record {
            Some(record) => view.insert(key, record),
            None => view.remove(&key),
        };
    }
    Ok(outcome)
}

struct StateBuilder {
    view: MemoryState,
    meta: microtome_coordinator::core::cluster::records::MetaRecord,
    totals: BTreeMap<NodeId, TotalsRecord>,
}

impl StateBuilder {
    fn put<T: Table>(&mut self, key: &T::Key, record: &T::Record) -> Result<(), StateError> {
        let key = stored_key::<T>(key);
        let record = stored_record::<T>(&key, record)?;
        self.view.insert(key, record);
        Ok(())
    }

    /// Adds a material with verified replicas.
    fn store(&mut self, size: u64, holders: &[&NodeId]) -> Result<(), StateError> {
        let Some(cluster) = self.meta.cluster.clone() else { return Ok(()) };
        self.meta.material_last += 1;
        self.meta.materials += 1;
        self.meta.bytes += size;
        let sequence = self.meta.material_last;
        let id = MaterialId::from_counter(&cluster, sequence);
        let mut replicas = Vec::new();
        for &node in holders {
            self.meta.generation_last += 1;
            replicas.push(ReplicaRecord::new(node, ReplicaState::Verified, Generation(self.meta.generation_last)));
            self.put::<ReplicasByNode>(&(node.clone(), id.clone()), &())?;
            let totals = self.totals.entry(node.clone()).or_default();
            totals.replicas += 1;
            totals.bytes += size;
        }
        self.put::<MaterialsByAge>(&sequence, &id)?;
        self.put::<MaterialsByHash>(&(String::new(), blake3(sequence), id.clone()), &())?;
        let spec = MaterialSpec {
            lineage: Default::default(),
            name: name(sequence),
            media_type: MEDIA_TYPE.to_owned(),
            population: replicas.len() as u32,
            owner: None,
            terms: StorageOptions::default(),
            notify: None,
        };
        let record = MaterialRecord {
            source: None,
            population_at_source: None,
            set_aside: None,
            sequence,
            spec,
            size,
            size_deferred: false,
            expected_blake3: None,
            blake3: Some(blake3(sequence)),
            origin: None,
            concat: None,
            package_of: None,
            used_at: None,
            content: Some(CONTENT),
            shows_tissue: Some(true),
            dicom: None,
            intake: None,
            s3_checksums: None,
            trashed_until: None,
            detached: false,
            left_key_at: None,
            description_version: 0,
            part_versions: BTreeMap::new(),
            accessed_at: None,
            archive: None,
            hold: Default::default(),
            check: None,
            request: None,
            created_at: Timestamp::from_millis(0),
            deleted_at: None,
            kept: None,
            replicas,
        };
        self.put::<Materials>(&id, &record)
    }

    fn finish(mut self) -> Result<MemoryState, StateError> {
        for (node, totals) in std::mem::take(&mut self.totals) {
            self.put::<NodeTotals>(&node, &totals)?;
        }
        let meta = self.meta.clone();
        self.put::<Meta>(&(), &meta)?;
        Ok(self.view)
    }
}

const CONTENT: Content = Content::Slide { barcode: None };
const MEDIA_TYPE: &str = "image/tiff";

fn name(sequence: u64) -> String {
    format!("slide-{sequence:07}.svs")
}

fn blake3(sequence: u64) -> String {
    format!("{sequence:064x}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::*;
    use microtome_coordinator::core::{
        audit::records::{Audit, AuditChain},
        intake::records::PendingIntake,
        materials::commands::NewUpload,
    };
    use rand::SeedableRng as _;

    /// Builds the same state from upload and clone commands.
    fn by_commands(state: &MemoryState, nodes: u32) -> MemoryState {
        let mut rng = StdRng::seed_from_u64(0);
        let (mut view, _) = generate(ClusterSize { nodes, materials: 0 }, &mut rng).unwrap();
        for entry in state.scan_records::<MaterialsByAge>(&[], None).collect::<Vec<_>>().into_iter().rev() {
            let record = state.get_record::<Materials>(&entry.unwrap().1).unwrap().unwrap();
            let MaterialRecord { sequence, spec, size, replicas, .. } = record;
            let mut to_create = Some(spec);
            for ReplicaRecord { node, .. } in replicas {
                let material = MaterialId::from_counter(&ClusterId::from_random(7), sequence);
                let assign = match to_create.take() {
                    None => Command::AddReplica { material: material.clone(), node: node.clone() },
                    Some(spec) => Command::CreateMaterial(NewUpload {
                        id: None,
                        s3_checksums: None,
                        request: None,
                        expected_blake3: None,
                        spec,
                        size,
                        size_deferred: false,
                        origin: None,
                        partial: false,
                        node: node.clone(),
                    }),
                };
                let (Outcome::Material { generation, .. } | Outcome::Assigned { generation }) =
                    write(&mut view, assign).unwrap()
                else {
                    panic!("refused")
                };
                let blake3 = blake3(sequence);
                let contents = vec![(material.clone(), CONTENT)];
                let shows_tissue = vec![(material.clone(), true)];
                write(&mut view, Command::ReplicaVerified { material, node, generation, size, blake3 }).unwrap();
                write(&mut view, Command::RecordContents { contents, shows_tissue, dicom: Vec::new() }).unwrap();
            }
        }
        view
    }

    /// The generator leaves out the entries for uploads, because the log's size has a limit of its own. Its slides have no
    /// bytes, so it does not queue them for a verdict.
    fn lasting_records(mut state: MemoryState) -> (impl PartialEq, MemoryState) {
        let mut meta = state.get_record::<Meta>(&()).unwrap().unwrap();
        meta.audit_last = 0;
        state.retain(|key, _| ![Meta::TAG, Audit::TAG, AuditChain::TAG, PendingIntake::TAG].contains(&key[0]));
        (meta, state)
    }

    #[test]
    fn generated_state_equals_the_state_built_by_commands() {
        let (state, nodes) =
            generate(ClusterSize { nodes: 40, materials: 100 }, &mut StdRng::seed_from_u64(1)).unwrap();
        let by_commands = by_commands(&state, 40);
        assert_eq!(nodes.len(), 40);
        assert!(lasting_records(state) == lasting_records(by_commands));
    }
}
