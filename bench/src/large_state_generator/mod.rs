//! Generates the state of a large cluster. Records are written directly, as from a snapshot, because applying a million
//! uploads takes minutes. A test compares the result with the state that commands produce.

mod packed_state;
mod state_builder;

pub(crate) use packed_state::PackedState;

use anyhow::bail;
use microtome_coordinator::core::{
    apply::apply,
    data::{
        commands::{
            accounts::{AccountCommand, NewCase},
            command::{Command, Proposal},
            nodes::NodeRegistration,
            outcome::Outcome,
            runs::NewRun,
        },
        encoding::stored_records::StateError,
        records::{materials::Materials, runs::RunOptions},
        state::reader::{MemoryState, TableReader as _},
    },
};
use microtome_proto::{
    CaseId, ClusterId, NodeId, TeamId, Timestamp, UserId, attributes::ATTACHED_MARK, calibration::DETECTOR_VERSION,
    material::StorageOptions, protocol::PROTOCOL, run::Tails,
};
use rand::{Rng as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::json;
use state_builder::StateBuilder;
use std::{collections::BTreeMap, net::Ipv4Addr};

/// The space of a laboratory's files that have keys.
pub(crate) const SPACE: &str = "lab";
/// A laboratory has so many files in each case, and in each folder.
const FILES_TOGETHER: usize = 10;
const STAINS: [&str; 4] = ["HE", "PAS", "Ki67", "CD3"];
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
    Command::RegisterNode(NodeRegistration { zone: Some(zone), ..node_at(nth, url(nth)) })
}

pub(crate) fn node_at(nth: usize, url: String) -> NodeRegistration {
    NodeRegistration {
        instance: instance(nth),
        name: format!("node-{nth}"),
        url,
        zone: Some(zone(nth)),
        labels: BTreeMap::new(),
        version: "0.1.0".to_owned(),
    }
}

/// Creates a cluster state with nodes, and materials in no place. The replicas of a material are in different zones.
pub(crate) fn generate(size: ClusterSize, rng: &mut StdRng) -> Result<(MemoryState, Vec<NodeId>), StateError> {
    let mut view = MemoryState::new();
    let nodes = found(&mut view, (0..size.nodes as usize).map(url))?;
    let mut builder = StateBuilder::new(view)?;
    for number in 1..=size.materials {
        store_anywhere(&mut builder, format!("slide-{number:07}.svs"), StorageOptions::default(), &nodes, rng)?;
    }
    Ok((builder.finish()?.unpack()?, nodes))
}

/// Like [`generate`], with a node at each URL. All files have attributes. Half lie in cases, and half have keys in [`SPACE`].
pub(crate) fn generate_laboratory(
    urls: &[String],
    materials: u32,
    rng: &mut StdRng,
) -> anyhow::Result<(PackedState, Vec<NodeId>)> {
    let mut view = MemoryState::new();
    let nodes = found(&mut view, urls.iter().cloned())?;
    let team = Team::create(&mut view)?;
    let mut cases = Vec::new();
    for number in 0..(materials as usize).div_ceil(2 * FILES_TOGETHER) {
        cases.push(team.add_case(&mut view, case_name(number))?);
    }
    let mut builder = StateBuilder::new(view)?;
    for nth in 0..materials as usize {
        let group = nth / FILES_TOGETHER;
        let case = case_name(group / 2);
        let name = slide_name(&case, nth % FILES_TOGETHER);
        let mut terms = StorageOptions { metadata: attributes(group, rng), ..StorageOptions::default() };
        if group.is_multiple_of(2) {
            terms.case = Some(cases[group / 2].clone());
        } else {
            terms.space = Some(SPACE.to_owned());
            terms.key = Some(format!("{case}/{name}"));
        }
        store_anywhere(&mut builder, name, terms, &nodes, rng)?;
    }
    Ok((builder.finish()?, nodes))
}

fn found(view: &mut MemoryState, urls: impl Iterator<Item = String>) -> Result<Vec<NodeId>, StateError> {
    write(view, Command::FoundCluster { cluster: ClusterId::from_random(7), name: "simulated".to_owned() })?;
    write(view, Command::RaiseProtocol { protocol: PROTOCOL })?;
    // One command per kind of list is enough, as the state is still empty.
    (0..4).try_for_each(|_| write(view, Command::IndexScopes { records: 1 }).map(drop))?;
    let mut nodes = Vec::new();
    for (nth, url) in urls.enumerate() {
        if let Outcome::Node { node } = write(view, Command::RegisterNode(node_at(nth, url)))? {
            nodes.push(node);
        }
    }
    Ok(nodes)
}

fn store_anywhere(
    builder: &mut StateBuilder,
    name: String,
    terms: StorageOptions,
    nodes: &[NodeId],
    rng: &mut StdRng,
) -> Result<(), StateError> {
    let holders = holders(if rng.random_ratio(1, 10) { 3 } else { 2 }, nodes.len(), rng);
    let holders: Vec<_> = holders.into_iter().map(|nth| &nodes[nth]).collect();
    builder.store(name, terms, rng.random_range(1..=16) * SIZE_UNIT, &holders)
}

fn case_name(number: usize) -> String {
    format!("S26-{number:05}")
}

fn slide_name(case: &str, nth: usize) -> String {
    format!("{case} B{} {}.svs", nth / STAINS.len() + 1, STAINS[nth % STAINS.len()])
}

fn attributes(patient: usize, rng: &mut StdRng) -> BTreeMap<String, String> {
    let values = [
        ("Patient ID", format!("{patient:08}")),
        ("Age", rng.random_range(18..90).to_string()),
        ("Diagnosis", format!("type {}", rng.random_range(0..100))),
    ];
    values.into_iter().map(|(name, value)| (format!("{ATTACHED_MARK}{name}"), value)).collect()
}

struct Team {
    id: TeamId,
    administrator: UserId,
}

impl Team {
    fn create(view: &mut MemoryState) -> anyhow::Result<Self> {
        let user = AccountCommand::CreateUser {
            request: None,
            name: "scanner".to_owned(),
            service: true,
            administrator: false,
            password: None,
        };
        let Outcome::User { user } = write(view, Command::Account(user))? else { bail!("cannot create a user") };
        let team =
            AccountCommand::CreateTeam { request: None, name: "pathology".to_owned(), administrator: user.clone() };
        let Outcome::Team { team } = write(view, Command::Account(team))? else { bail!("cannot create a team") };
        Ok(Self { id: team, administrator: user })
    }

    fn add_case(&self, view: &mut MemoryState, name: String) -> anyhow::Result<CaseId> {
        let new = NewCase {
            identity: None,
            request: None,
            team: self.id.clone(),
            name,
            description: "Biopsy".to_owned(),
            created_by: self.administrator.to_string(),
            expires_in_s: None,
            idle_expires_in_s: None,
        };
        let Outcome::Case { case } = write(view, Command::Account(AccountCommand::CreateCase(new)))? else {
            bail!("cannot create a case")
        };
        Ok(case)
    }
}

/// Distributes the materials over the cases of one team and names them as a laboratory would. Returns the names.
pub(crate) fn group_into_cases(view: &mut MemoryState, slides_per_case: usize) -> anyhow::Result<Vec<String>> {
    let team = Team::create(view)?;
    let materials = view.scan_keys::<Materials>(&[], None).collect::<Result<Vec<_>, _>>()?;
    let mut names = Vec::new();
    for (number, slides) in materials.chunks(slides_per_case).enumerate() {
        let case = team.add_case(view, case_name(number))?;
        for (nth, material) in slides.iter().enumerate() {
            let name = slide_name(&case_name(number), nth);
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::{
        state_builder::{CONTENT, blake3},
        *,
    };
    use microtome_coordinator::core::data::{
        commands::materials::NewUpload,
        encoding::stored_records::Table as _,
        records::{
            audit::{Audit, AuditChain},
            cases::Cases,
            cluster::Meta,
            intake::PendingIntake,
            materials::{MaterialRecord, MaterialsByAge, replicas::ReplicaRecord},
        },
    };
    use microtome_proto::MaterialId;
    use rand::SeedableRng as _;

    /// Builds the same state from upload and clone commands.
    fn by_commands(state: &MemoryState, nodes: u32) -> MemoryState {
        let mut rng = StdRng::seed_from_u64(0);
        let (mut view, _) = generate(ClusterSize { nodes, materials: 0 }, &mut rng).unwrap();
        let cases = state.scan_keys::<Cases>(&[], None).count();
        if cases > 0 {
            let team = Team::create(&mut view).unwrap();
            (0..cases).for_each(|number| drop(team.add_case(&mut view, case_name(number)).unwrap()));
        }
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
                        is_single_request: false,
                        demands: Vec::new(),
                        awaits_second_copy: false,
                        second_node: None,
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

    #[test]
    fn so_does_that_of_a_laboratory() {
        let urls: Vec<_> = (0..10).map(url).collect();
        let (packed, _) = generate_laboratory(&urls, 45, &mut StdRng::seed_from_u64(1)).unwrap();
        let state = packed.unpack().unwrap();
        for (id, record) in state.scan_records::<Materials>(&[], None).map(Result::unwrap) {
            assert_eq!(packed.get_record::<Materials>(&id).unwrap(), Some(record));
        }
        let (meta_by_commands, by_commands) = lasting_records(by_commands(&state, 10));
        let (meta, state) = lasting_records(state);
        let text = |state: &MemoryState, key: &Vec<u8>| state.get(key).map(|record| record.escape_ascii().to_string());
        for key in state.keys().chain(by_commands.keys()) {
            assert_eq!(text(&state, key), text(&by_commands, key), "{}", key.escape_ascii());
        }
        assert!(meta == meta_by_commands);
    }
}
