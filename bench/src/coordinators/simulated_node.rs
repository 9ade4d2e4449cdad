//! A node without a disk. It makes a real node's calls, in the same order, and its copies take no time.

use crate::large_state_generator::{self, instance};
use axum::{
    Json, Router,
    extract::State,
    http::StatusCode,
    routing::{get, post},
};
use microtome_client::{Client, ClientError};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem,
    internal::{
        HealthReport, Heartbeat, Inspection, Inventory, InventoryEntry, NodeIdentity, Order, Register, ReplicaReport,
    },
    limits::INVENTORY_PAGE_SENT,
    material::Content,
    node::NodeReport,
    protocol::PROTOCOL,
    recovery::DescriptionExchange,
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    net::TcpListener,
    sync::Notify,
    time::{MissedTickBehavior, interval, sleep},
};

pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The size of the benchmarks' uploads. No generated file has it.
pub(super) const UPLOAD_SIZE: u64 = 2 << 20;

/// What all nodes of a cluster have done.
#[derive(Default)]
pub(super) struct NodeCounts {
    pub(super) inventories: AtomicU64,
    pub(super) inspections: AtomicU64,
    pub(super) copies_of_uploads: AtomicU64,
    /// Copies of generated files, which lack none.
    pub(super) needless_copies: AtomicU64,
}

pub(super) struct SimulatedNode {
    pub(super) id: NodeId,
    pub(super) nth: usize,
    pub(super) url: String,
    pub(super) disk_total: u64,
    pub(super) client: Client,
    pub(super) counts: Arc<NodeCounts>,
    /// Empty if the benchmark needs no inventories.
    pub(super) replicas: Mutex<BTreeMap<MaterialId, InventoryEntry>>,
    /// The materials whose orders are being carried out.
    pub(super) busy: Mutex<BTreeSet<MaterialId>>,
    pub(super) orders_due: Notify,
}

impl SimulatedNode {
    /// Answers the coordinators' calls.
    pub(super) async fn serve(self: Arc<Self>, listener: TcpListener) {
        type Node = State<Arc<SimulatedNode>>;
        let identity = async |State(node): Node| {
            Json(NodeIdentity {
                instance: instance(node.nth),
                start: instance(node.nth),
                node: Some(node.id.clone()),
                ..NodeIdentity::default()
            })
        };
        let inspect = async |State(node): Node| {
            node.counts.inspections.fetch_add(1, Ordering::Relaxed);
            Json(Inspection { content: Content::Other, shows_tissue: None, dicom: None })
        };
        let router = Router::new()
            .route("/internal/v1/identity", get(identity))
            .route("/internal/v1/health", get(async || Json(HealthReport::default())))
            .route("/internal/v1/uploads", post(async |_: axum::body::Bytes| StatusCode::NO_CONTENT))
            .route("/internal/v1/orders/due", post(async |State(node): Node| node.orders_due.notify_one()))
            .route("/internal/v1/blobs/{id}/content", get(inspect))
            .fallback(async || (StatusCode::NOT_FOUND, Json(Problem::new(Code::NotFound, "this node has no bytes"))));
        // It ends only with its task.
        let _ = axum::serve(listener, router.with_state(self)).await;
    }

    /// Registers and reports its inventory, as a process that has just started.
    pub(super) async fn start(self: Arc<Self>) {
        let registration = large_state_generator::node_at(self.nth, self.url.clone());
        let request = Register {
            start: Some(registration.instance.clone()),
            instance: registration.instance,
            cluster: None,
            name: registration.name,
            url: registration.url,
            zone: registration.zone,
            labels: registration.labels,
            version: registration.version,
            protocol: PROTOCOL,
            report: self.report(),
        };
        while self.client.register(&request).await.is_err() {
            sleep(RETRY_DELAY).await;
        }
        self.run(true).await;
    }

    /// Sends heartbeats and follows orders. What fails is repeated with the next heartbeat.
    pub(super) async fn run(self: Arc<Self>, mut is_inventory_due: bool) {
        let mut ticks = interval(HEARTBEAT_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let start = Some(instance(self.nth));
        let heartbeat =
            Heartbeat { instance: instance(self.nth), start, report: self.report(), ..Heartbeat::default() };
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                () = self.orders_due.notified() => ticks.reset(),
            }
            if is_inventory_due && self.report_inventory().await.is_ok() {
                is_inventory_due = false;
                self.counts.inventories.fetch_add(1, Ordering::Relaxed);
            }
            let Ok(response) = self.client.heartbeat(&self.id, &heartbeat).await else { continue };
            if !response.outdated_descriptions.is_empty() {
                let request = DescriptionExchange { materials: response.outdated_descriptions, stored: Vec::new() };
                let _ = self.client.exchange_descriptions(&self.id, &request).await;
            }
            if !response.orders.is_empty() {
                tokio::spawn(Arc::clone(&self).follow(response.orders));
            }
        }
    }

    fn report(&self) -> NodeReport {
        NodeReport {
            disk_total: self.disk_total,
            disk_free: self.disk_total / 2,
            stored: self.disk_total / 2,
            protocol: PROTOCOL,
            ..NodeReport::default()
        }
    }

    async fn report_inventory(&self) -> Result<(), ClientError> {
        let count = Some(self.client.begin_inventory(&self.id).await?.count);
        let mut after = None;
        loop {
            let mut held = self.replicas_after(after.as_ref());
            let last = held.len() <= INVENTORY_PAGE_SENT;
            held.truncate(INVENTORY_PAGE_SENT);
            let page = Inventory { after, held, last, incoming: Vec::new(), count };
            self.client.inventory(&self.id, &page).await?;
            if last {
                return Ok(());
            }
            after = page.held.last().map(|held| held.material.clone());
        }
    }

    /// Returns one more than a page has, if there are so many.
    fn replicas_after(&self, after: Option<&MaterialId>) -> Vec<InventoryEntry> {
        let replicas = self.replicas.lock();
        let rest = replicas.values().skip_while(|held| Some(&held.material) <= after);
        rest.take(INVENTORY_PAGE_SENT + 1).cloned().collect()
    }

    async fn follow(self: Arc<Self>, orders: Vec<Order>) {
        let mut taken = Vec::new();
        let mut dropped = Vec::new();
        for order in orders {
            let (Order::Copy { material, .. } | Order::Drop { material, .. }) = &order else { continue };
            if !self.busy.lock().insert(material.clone()) {
                continue;
            }
            taken.push(material.clone());
            match order {
                Order::Copy { material, generation, size, blake3, .. } => {
                    self.copy(InventoryEntry { material, generation, size, blake3, description: None }).await;
                }
                Order::Drop { material, generation, .. } => {
                    self.replicas.lock().remove(&material);
                    dropped.push((material, ReplicaReport::Dropped { generation }));
                }
                _ => {}
            }
        }
        if !dropped.is_empty() {
            let _ = self.client.replica_reports(&self.id, dropped).await;
        }
        self.busy.lock().retain(|material| !taken.contains(material));
    }

    async fn copy(&self, replica: InventoryEntry) {
        let is_new = !self.replicas.lock().contains_key(&replica.material);
        let copies =
            if replica.size == UPLOAD_SIZE { &self.counts.copies_of_uploads } else { &self.counts.needless_copies };
        let _ = self.store(replica).await;
        copies.fetch_add(u64::from(is_new), Ordering::Relaxed);
    }

    /// Reports that it has all bytes of a replica.
    pub(super) async fn store(&self, replica: InventoryEntry) -> Result<(), ClientError> {
        self.replicas.lock().insert(replica.material.clone(), replica.clone());
        let InventoryEntry { material, generation, size, blake3, .. } = replica;
        self.client.replica_report(&self.id, &material, &ReplicaReport::Verified { generation, size, blake3 }).await
    }
}
