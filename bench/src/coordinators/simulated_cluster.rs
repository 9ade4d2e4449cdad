//! Real coordinators with a laboratory's generated state, and [simulated nodes](super::simulated_node).

use super::{
    consensus_group::{MEMBERS, free_addresses},
    large_state::{sample, seed_with_nodes_at},
    member_address::MemberAddress,
    microtome,
    simulated_node::{CALL_TIMEOUT, HEARTBEAT_INTERVAL, NodeCounts, SimulatedNode, UPLOAD_SIZE},
};
use crate::{
    large_state_generator::{ClusterSize, PackedState, SPACE},
    process::Usage,
    report::note,
};
use anyhow::{Context as _, bail};
use microtome_client::Client;
use microtome_coordinator::core::data::{records::materials::Materials, state::reader::TableReader as _};
use microtome_proto::{MaterialId, NodeId, internal::InventoryEntry, material::CreateMaterial};
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use test_servers::Server;
use tokio::{net::TcpListener, process::Command, task::JoinSet, time::sleep};

const PATIENCE: Duration = Duration::from_secs(900);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A larger state is not kept in memory a second time, so its nodes have no inventories.
const INVENTORIES_UP_TO: u32 = 3_000_000;

pub(super) struct SimulatedCluster {
    pub(super) coordinators: Vec<Server>,
    pub(super) nodes: BTreeMap<NodeId, Arc<SimulatedNode>>,
    pub(super) counts: Arc<NodeCounts>,
    pub(super) client: Client,
    /// Some of the generated materials.
    pub(super) sample: Vec<MaterialId>,
    program: PathBuf,
    folder: PathBuf,
    addresses: Vec<MemberAddress>,
    agents: JoinSet<()>,
    _listeners: JoinSet<()>,
}

impl SimulatedCluster {
    /// Starts the nodes and the first coordinator.
    pub(super) async fn start(program: &Path, folder: &Path, size: ClusterSize) -> anyhow::Result<Self> {
        note(&format!("generating a state with {} nodes and {} materials", size.nodes, size.materials));
        std::fs::create_dir_all(folder)?;
        let mut sockets = Vec::new();
        let mut urls = Vec::new();
        for _ in 0..size.nodes {
            let socket = TcpListener::bind("127.0.0.1:0").await?;
            urls.push(format!("http://{}", socket.local_addr()?));
            sockets.push(socket);
        }
        let seed = || seed_with_nodes_at(folder.join("coordinator-1"), &urls, size.materials);
        let (state, ids) = tokio::task::block_in_place(seed)?;
        let mut inventories = if size.materials <= INVENTORIES_UP_TO { inventories(&state)? } else { BTreeMap::new() };
        let sample = sample(&state, size.materials)?;
        drop(state);

        let addresses = free_addresses();
        let client = Client::new(addresses.iter().map(|it| format!("http://{}", it.clients)).collect(), None);
        let counts = Arc::<NodeCounts>::default();
        let mut nodes = BTreeMap::new();
        let mut listeners = JoinSet::new();
        for (nth, (id, socket)) in ids.into_iter().zip(sockets).enumerate() {
            let node = Arc::new(SimulatedNode {
                nth,
                url: urls[nth].clone(),
                disk_total: size.disk_total(),
                client: client.with_deadline(CALL_TIMEOUT),
                counts: Arc::clone(&counts),
                replicas: inventories.remove(&id).unwrap_or_default().into(),
                busy: Default::default(),
                orders_due: Default::default(),
                id: id.clone(),
            });
            listeners.spawn(Arc::clone(&node).serve(socket));
            nodes.insert(id, node);
        }
        let mut cluster = Self {
            coordinators: vec![microtome::start(program, folder, &addresses[..1], 0)?],
            nodes,
            counts,
            client,
            sample,
            program: program.to_owned(),
            folder: folder.to_owned(),
            addresses,
            agents: JoinSet::new(),
            _listeners: listeners,
        };
        cluster.resume_nodes();
        cluster.wait_until("all nodes are up", async || cluster.are_all_up().await).await?;
        Ok(cluster)
    }

    /// Their heartbeats are spread evenly.
    fn resume_nodes(&mut self) {
        for node in self.nodes.values().cloned() {
            let delay = HEARTBEAT_INTERVAL * node.nth as u32 / self.nodes.len() as u32;
            self.agents.spawn(async move {
                sleep(delay).await;
                node.run(false).await;
            });
        }
    }

    pub(super) async fn are_all_up(&self) -> bool {
        self.client.cluster().await.is_ok_and(|cluster| cluster.nodes_up == cluster.nodes)
    }

    /// Adds two coordinators, which get the state from the first.
    pub(super) async fn add_followers(&mut self) -> anyhow::Result<()> {
        note("adding two coordinators");
        for index in 1..MEMBERS {
            self.coordinators.push(microtome::start(&self.program, &self.folder, &self.addresses[..=index], index)?);
            let id = (index + 1).to_string();
            let url = format!("http://{}", self.address(index));
            let add = async || self.command(&["coordinators", "add", &id, &url]).await.is_ok();
            self.wait_until("the coordinator is added", add).await?;
        }
        self.wait_until_idle().await
    }

    /// Runs the command line.
    pub(super) async fn command(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let server = format!("http://{}", self.address(self.leader().await?));
        let output = Command::new(&self.program).args(arguments).args(["--server", &server]).output().await?;
        if !output.status.success() {
            bail!("{arguments:?} failed: {:.1000}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    pub(super) fn address(&self, index: usize) -> SocketAddr {
        self.addresses[index].clients
    }

    pub(super) fn data_folder(&self, index: usize) -> PathBuf {
        self.folder.join(format!("coordinator-{}", index + 1))
    }

    /// Returns the leader's index.
    pub(super) async fn leader(&self) -> anyhow::Result<usize> {
        Ok(usize::try_from(self.client.cluster().await?.leader)? - 1)
    }

    pub(super) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.coordinators[index] = microtome::start(&self.program, &self.folder, &self.addresses, index)?;
        Ok(())
    }

    pub(super) async fn stop_nodes(&mut self) {
        self.agents.shutdown().await;
    }

    pub(super) fn start_nodes(&mut self) {
        for node in self.nodes.values() {
            self.agents.spawn(Arc::clone(node).start());
        }
    }

    /// Creates a file with a key and an attribute, and has its node report it.
    pub(super) async fn upload(&self) -> anyhow::Result<()> {
        let number: u128 = rand::random();
        let request = CreateMaterial {
            name: format!("{number:x}.bin"),
            size: UPLOAD_SIZE,
            population: Some(2),
            space: Some(SPACE.to_owned()),
            key: Some(format!("new/{number:x}.bin")),
            metadata: [("scanner".to_owned(), "left".to_owned())].into(),
            ..CreateMaterial::default()
        };
        let material = self.client.create_material(&request).await?;
        let replica = material.replicas.first().context("an upload has no node")?;
        let stored = InventoryEntry {
            material: material.id.clone(),
            generation: replica.generation,
            size: UPLOAD_SIZE,
            blake3: format!("{number:064x}"),
            description: None,
        };
        Ok(self.nodes[&replica.node].store(stored).await?)
    }

    pub(super) async fn wait_until(&self, what: &str, is_met: impl AsyncFn() -> bool) -> anyhow::Result<()> {
        let started = Instant::now();
        while !is_met().await {
            if started.elapsed() > PATIENCE {
                bail!("waited in vain until {what}");
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits until the coordinators do little besides answering heartbeats.
    pub(super) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        const QUIET_FOR: Duration = Duration::from_secs(2);
        let idle_cpu_s = QUIET_FOR.as_secs_f64() * (0.05 + self.nodes.len() as f64 / 4_000.0);
        let running = || self.coordinators.iter().filter(|server| server.runs());
        let cpu_s = || running().filter_map(|server| Usage::of(server.id()).ok()).map(|it| it.cpu_s).sum::<f64>();
        let is_idle = async || {
            let before = cpu_s();
            sleep(QUIET_FOR).await;
            cpu_s() - before < idle_cpu_s
        };
        self.wait_until("the coordinators are idle", is_idle).await
    }
}

type Replicas = BTreeMap<MaterialId, InventoryEntry>;

fn inventories(state: &PackedState) -> anyhow::Result<BTreeMap<NodeId, Replicas>> {
    let mut all = BTreeMap::<NodeId, Replicas>::new();
    for entry in state.scan_records::<Materials>(&[], None) {
        let (material, record) = entry?;
        let description = record.stored_description(state)?.fingerprint();
        for replica in &record.replicas {
            let held = InventoryEntry {
                material: material.clone(),
                generation: replica.generation,
                size: record.size,
                blake3: record.blake3.clone().unwrap_or_default(),
                description: Some(description.clone()),
            };
            all.entry(replica.node.clone()).or_default().insert(material.clone(), held);
        }
    }
    Ok(all)
}
