//! Builders for the commands and reports that tests pass to a [`TestCluster`].

pub(super) use super::test_cluster::TestCluster;

use crate::{
    data::{
        commands::{
            command::Command,
            materials::{NewConcatenation, NewUpload},
            nodes::NodeRegistration,
            runs::NewRun,
        },
        records::{materials::spec::MaterialSpec, runs::RunOptions},
        state::reader::MemoryState,
    },
    people::access::Subject,
};
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId, Timestamp,
    internal::{Inventory, InventoryEntry, RunBeat},
    material::{Condition, Origin, Owner, StorageOptions},
    node::{NodeReport, Scheduling},
    protocol::PROTOCOL,
    recovery::{FoundMaterial, MaterialDescription},
    run::Progress,
};
use proptest::prelude::ProptestConfig;

pub(super) const GIB: u64 = 1 << 30;

pub(super) fn register(name: &str, zone: Option<&str>) -> Command {
    register_labelled(name, zone, &[])
}

pub(super) fn register_labelled(name: &str, zone: Option<&str>, labels: &[(&str, &str)]) -> Command {
    Command::RegisterNode(NodeRegistration {
        instance: format!("instance of {name}"),
        name: name.to_owned(),
        url: url(name),
        zone: zone.map(str::to_owned),
        labels: labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        version: "0.1.0".to_owned(),
    })
}

/// Returns the URL of a node.
pub(super) fn url(name: &str) -> String {
    format!("http://{name}:7500")
}

pub(super) fn add(material: &MaterialId, node: &NodeId) -> Command {
    Command::AddReplica { material: material.clone(), node: node.clone() }
}

/// Counts the clones that these commands start.
pub(super) fn count_clones(planned: &[Command]) -> usize {
    planned.iter().filter(|command| matches!(command, Command::AddReplica { .. })).count()
}

pub(super) fn set_population(material: &MaterialId, population: u32) -> Command {
    Command::UpdateMaterial { material: material.clone(), name: None, population: Some(population) }
}

pub(super) fn delete(material: &MaterialId) -> Command {
    Command::DeleteMaterial { material: material.clone() }
}

pub(super) fn remove(node: &NodeId, force: bool) -> Command {
    Command::RemoveNode { node: node.clone(), force }
}

pub(super) fn schedule(world: &mut TestCluster, node: &NodeId, scheduling: Scheduling) {
    world.accept(Command::ScheduleNode { node: node.clone(), scheduling });
}

pub(super) fn create(size: u64, population: u32, node: &NodeId) -> Command {
    Command::CreateMaterial(NewUpload {
        id: None,
        s3_checksums: None,
        request: None,
        expected_blake3: None,
        spec: MaterialSpec {
            lineage: Default::default(),
            name: "slide.svs".to_owned(),
            media_type: "image/tiff".to_owned(),
            population,
            owner: None,
            terms: StorageOptions::default(),
            notify: None,
        },
        size,
        size_deferred: false,
        is_single_request: false,
        demands: Vec::new(),
        awaits_second_copy: false,
        second_node: None,
        origin: None,
        partial: false,
        node: node.clone(),
    })
}

/// Has an upload wait for its second copy, which `second` takes.
pub(super) fn with_second(second: Option<&NodeId>, mut command: Command) -> Command {
    if let Command::CreateMaterial(upload) = &mut command {
        upload.awaits_second_copy = true;
        upload.second_node = second.cloned();
    }
    command
}

/// The `Upload-Concat` header used in tests.
pub(super) const CONCAT_HEADER: &str = "final;/v1/uploads/m-1 /v1/uploads/m-2";

pub(super) fn create_part(size: u64, node: &NodeId) -> Command {
    let mut command = create(size, 1, node);
    if let Command::CreateMaterial(NewUpload { partial, .. }) = &mut command {
        *partial = true;
    }
    command
}

pub(super) fn concatenate(parts: &[MaterialId], node: &NodeId) -> Command {
    Command::ConcatenateParts(NewConcatenation {
        id: None,
        request: None,
        expected_blake3: None,
        spec: MaterialSpec {
            lineage: Default::default(),
            name: "slide.svs".to_owned(),
            media_type: "image/tiff".to_owned(),
            population: 1,
            owner: None,
            terms: StorageOptions::default(),
            notify: None,
        },
        parts: parts.to_vec(),
        upload_concat_header: CONCAT_HEADER.to_owned(),
        awaits_second_copy: false,
        node: node.clone(),
    })
}

/// An uploader.
pub(super) fn lab() -> Owner {
    Owner { space: "lab".to_owned(), name: "ada".to_owned() }
}

/// Sets the command's owner.
pub(super) fn owned(new_owner: &Owner, mut command: Command) -> Command {
    if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { owner, .. }, .. })
    | Command::ConcatenateParts(NewConcatenation { spec: MaterialSpec { owner, .. }, .. }) = &mut command
    {
        *owner = Some(new_owner.clone());
    }
    command
}

/// Sets the command's space, key and precondition.
pub(super) fn under(space: &str, key: &str, condition: Option<Condition>, mut command: Command) -> Command {
    if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { terms, .. }, .. })
    | Command::ConcatenateParts(NewConcatenation { spec: MaterialSpec { terms, .. }, .. }) = &mut command
    {
        let key = (!key.is_empty()).then(|| key.to_owned());
        *terms = StorageOptions { space: Some(space.to_owned()), key, condition, ..StorageOptions::default() };
    }
    command
}

/// Sets the command's `Idempotency-Key`.
pub(super) fn with_key(key: &str, mut command: Command) -> Command {
    if let Command::CreateMaterial(NewUpload { request, .. })
    | Command::ConcatenateParts(NewConcatenation { request, .. }) = &mut command
    {
        *request = Some(key.to_owned());
    }
    command
}

pub(super) fn create_output(run: &RunId, attempt: Generation, node: &NodeId) -> Command {
    Command::CreateMaterial(NewUpload {
        id: None,
        s3_checksums: None,
        request: None,
        expected_blake3: None,
        spec: MaterialSpec {
            lineage: Default::default(),
            name: "mask.png".to_owned(),
            media_type: "image/png".to_owned(),
            population: 1,
            owner: None,
            terms: StorageOptions::default(),
            notify: None,
        },
        size: 10,
        size_deferred: false,
        is_single_request: false,
        demands: Vec::new(),
        awaits_second_copy: false,
        second_node: None,
        origin: Some(Origin { run: run.clone(), attempt }),
        partial: false,
        node: node.clone(),
    })
}

pub(super) fn create_run(request: Option<&str>, inputs: Vec<MaterialId>) -> Command {
    Command::CreateRun(NewRun {
        request: request.map(str::to_owned),
        pipeline: "tissue".to_owned(),
        name: "tissue".to_owned(),
        inputs,
        parameters: serde_json::json!({}),
        owner: None,
        options: RunOptions::default(),
    })
}

/// The hash that all tests give a material's bytes.
pub(super) fn hash(material: &MaterialId) -> String {
    format!("hash of {material}")
}

pub(super) fn verified(material: &MaterialId, node: &NodeId, generation: Generation, size: u64) -> Command {
    Command::ReplicaVerified {
        material: material.clone(),
        node: node.clone(),
        generation,
        size,
        blake3: hash(material),
    }
}

pub(super) fn drop_replica(material: &MaterialId, node: &NodeId, generation: Generation) -> Command {
    Command::DropReplica { material: material.clone(), node: node.clone(), generation }
}

pub(super) fn replica_gone(material: &MaterialId, node: &NodeId, generation: Generation) -> Command {
    Command::ReplicaGone { material: material.clone(), node: node.clone(), generation }
}

/// Builds a recovered material from an inventory entry.
pub(super) fn found_material(held: &InventoryEntry) -> FoundMaterial {
    let description = MaterialDescription {
        name: "slide.svs".to_owned(),
        media_type: "image/tiff".to_owned(),
        created_at: Timestamp::from_millis(1_700_000_000_000),
        population: 2,
        owner: None,
        terms: StorageOptions::default(),
        origin: None,
        package_of: None,
        embedded: Default::default(),
    };
    let InventoryEntry { material, size, blake3, .. } = held.clone();
    FoundMaterial { material, size, blake3, description: description.into(), copies: Vec::new() }
}

pub(super) fn inventory_entry(material: &MaterialId, generation: Generation, size: u64) -> InventoryEntry {
    InventoryEntry { material: material.clone(), generation, size, blake3: hash(material), description: None }
}

/// Builds a single-page inventory.
pub(super) fn inventory_page(held: Vec<InventoryEntry>) -> Inventory {
    Inventory { after: None, held, last: true, incoming: Vec::new(), count: None }
}

pub(super) fn report(free: u64) -> NodeReport {
    NodeReport { disk_total: 100 * GIB, disk_free: free, protocol: PROTOCOL, ..NodeReport::default() }
}

pub(super) fn run_beat(run: &RunId, attempt: Generation) -> RunBeat {
    let progress = Progress { value: 0.5, label: "half".to_owned() };
    RunBeat { run: run.clone(), attempt, progress, bytes_moved: 0, held: false }
}

/// Configures `quick` random histories, or `long` ones in the soak, unless `PROPTEST_CASES` overrides it.
pub(super) fn histories(quick: u32, long: u32) -> ProptestConfig {
    let cases = test_requirements::quick_or_long(quick, long);
    let configured = std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig { cases: configured.unwrap_or(cases), failure_persistence: None, ..ProptestConfig::default() }
}

/// The subject of a token that names a space and has no account.
pub(super) fn token_of(owner: &Owner) -> Subject {
    Subject::of_owner(&MemoryState::new(), Some(owner)).unwrap()
}
