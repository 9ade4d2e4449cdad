//! Builds the initial state for a coordinator.

use super::{Server, alone};
use microtome_coordinator::{
    backup::restore_state,
    core::{
        apply::apply,
        data::{
            commands::{
                command::{Command, Proposal},
                materials::NewUpload,
                nodes::NodeRegistration,
                outcome::Outcome,
            },
            records::materials::spec::MaterialSpec,
            state::reader::MemoryState,
        },
    },
};
use microtome_proto::{ClusterId, Generation, MaterialId, NodeId, Timestamp, material::StorageOptions};

/// A prepared cluster state. Its nodes have not sent heartbeats.
pub struct SeedState {
    view: MemoryState,
    at: Timestamp,
}

impl SeedState {
    pub fn new(at: Timestamp) -> Self {
        let mut state = Self { view: MemoryState::new(), at };
        state.write(Command::FoundCluster { cluster: ClusterId::from_random(1), name: "lab".to_owned() });
        state
    }

    pub fn write(&mut self, command: Command) -> Outcome {
        let (changes, outcome) = apply(&self.view, &Proposal { at: self.at, by: None, command }).unwrap();
        for (key, record) in changes {
            match record {
                Some(record) => self.view.insert(key, record),
                None => self.view.remove(&key),
            };
        }
        outcome
    }

    /// Registers a node and creates an upload on it.
    pub fn write_upload(&mut self, instance: &str) -> (NodeId, MaterialId, Generation) {
        let registered = self.write(Command::RegisterNode(NodeRegistration {
            instance: instance.to_owned(),
            name: "first".to_owned(),
            url: "http://127.0.0.1:1".to_owned(),
            zone: None,
            labels: Default::default(),
            version: "0.1.0".to_owned(),
        }));
        let Outcome::Node { node } = registered else { panic!("{registered:?}") };
        let outcome = self.write(Command::CreateMaterial(NewUpload {
            id: None,
            s3_checksums: None,
            request: None,
            expected_blake3: None,
            spec: MaterialSpec {
                lineage: Default::default(),
                name: "slide".to_owned(),
                media_type: "image/tiff".to_owned(),
                population: 1,
                owner: None,
                terms: StorageOptions::default(),
                notify: None,
            },
            size: 1000,
            size_deferred: false,
            is_single_request: false,
            demands: Vec::new(),
            awaits_second_copy: false,
            second_node: None,
            origin: None,
            partial: false,
            node: node.clone(),
        }));
        let Outcome::Material { material, generation, .. } = outcome else { panic!("{outcome:?}") };
        (node, material, generation)
    }

    /// Starts a coordinator with this state.
    pub async fn serve(&self) -> Server {
        let root = tempfile::tempdir().unwrap();
        let config = alone(root.path().join("one"));
        restore_state(&config.clone().into(), &self.view).unwrap();
        Server::start_in(config, root).await
    }
}
