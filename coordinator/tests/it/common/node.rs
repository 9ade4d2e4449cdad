//! A minimal fake storage node.

use super::{Server, TIMEOUT, eventually, http, post_as_server, send};
use axum::{
    Router,
    http::StatusCode,
    routing::{get, post},
};
use microtome_incoming_http::extract::Query;
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem,
    internal::{
        Heartbeat, HeartbeatResponse, Incoming, Inventory, InventoryEntry, InventoryResponse, InventoryTicket, Order,
        Register, Registered, Reserve, RunBeat,
        node_credentials::{Admitted, key_hash},
    },
    node::NodeReport,
    protocol::PROTOCOL,
    recovery::{PageAfter, RECOVERY_PAGE_MAX, UnknownCopies, UnknownCopy},
    token::{Claims, Role, Signer, now_s},
};
use serde_json::json;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};
use test_servers::saw;
use tokio::{sync::watch, task::JoinHandle, time::timeout};

const START: &str = "the first start";
const NODE_KEY: &str = "the key of a fake node";

/// A node with scripted reservation responses that sends heartbeats on demand.
pub struct FakeNode {
    pub id: NodeId,
    pub url: String,
    pub instance: String,
    start: Option<String>,
    pub reserved: Arc<Mutex<Vec<Reserve>>>,
    /// Reservations get no response while this is locked.
    pub reservation_gate: Arc<tokio::sync::Mutex<()>>,
    held: Mutex<BTreeMap<MaterialId, InventoryEntry>>,
    /// Unknown replicas, sorted by material id.
    pub unknown: Arc<Mutex<Vec<UnknownCopy>>>,
    /// Number of requests for a page of unknown replicas.
    pub page_requests: Arc<AtomicUsize>,
    notifications: watch::Sender<usize>,
    response: Arc<Mutex<Result<StatusCode, Problem>>>,
    server: JoinHandle<()>,
}

impl Drop for FakeNode {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl FakeNode {
    /// Starts a node and registers it with the coordinator's protocol version.
    pub async fn join(coordinator: &Server, name: &str) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (reserved, response) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Mutex::new(Ok(StatusCode::NO_CONTENT))));
        let (reservations, scripted) = (Arc::clone(&reserved), Arc::clone(&response));
        let notifications = watch::Sender::new(0);
        let counted = notifications.clone();
        let reservation_gate = Arc::new(tokio::sync::Mutex::new(()));
        let gate = Arc::clone(&reservation_gate);
        let reserve = post(move |axum::Json(reserve): axum::Json<Reserve>| async move {
            reservations.lock().unwrap().push(reserve);
            drop(gate.lock().await);
            scripted.lock().unwrap().clone()
        });
        let orders_due = post(move || async move {
            counted.send_modify(|notifications| *notifications += 1);
            StatusCode::NO_CONTENT
        });
        let (unknown, page_requests) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicUsize::new(0)));
        let (copies, requests) = (Arc::clone(&unknown), Arc::clone(&page_requests));
        let list = get(move |Query(page): Query<PageAfter>| async move {
            requests.fetch_add(1, Ordering::Relaxed);
            axum::Json(page_of(&copies.lock().unwrap(), &page))
        });
        let instance = format!("{:032x}", rand::random::<u128>());
        // Only a node that asks for its admission has to prove who answers at its address.
        let identity = json!({ "instance": instance, "start": START, "key_hash": key_hash(NODE_KEY) });
        let router = Router::new()
            .route("/internal/v1/identity", get(move || async move { axum::Json(identity) }))
            .route("/internal/v1/uploads", reserve)
            .route("/internal/v1/orders/due", orders_due)
            .route("/internal/v1/copies/unknown", list);
        let server = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let signer = coordinator.config.auth.signer().unwrap();
        let start = signer.is_some().then(|| START.to_owned());
        let register = Register {
            instance: instance.clone(),
            cluster: None,
            name: name.to_owned(),
            url: url.clone(),
            zone: None,
            labels: BTreeMap::new(),
            version: "0.1.0".to_owned(),
            protocol: coordinator.config.raft.protocol,
            start: start.clone(),
            report: report(),
        };
        let registered: Registered = match signer {
            Some(signer) => admit(coordinator, register, &signer).await,
            None => post_as_server(coordinator, "/internal/v1/nodes", &register).await,
        };
        let (id, held) = (registered.node, Mutex::default());
        let node = Self {
            id,
            url,
            instance,
            start,
            reserved,
            reservation_gate,
            held,
            unknown,
            page_requests,
            notifications,
            response,
            server,
        };
        node.inventory(coordinator).await;
        node
    }

    /// Sets the response to reservations.
    pub fn respond_with(&self, status: StatusCode) {
        *self.response.lock().unwrap() = Ok(status);
    }

    /// Rejects reservations from now on.
    pub fn reject(&self, code: Code) {
        *self.response.lock().unwrap() = Err(Problem::new(code, "as the test wants it"));
    }

    /// Stops the node's server.
    pub async fn shut_down(&mut self) {
        self.server.abort();
        (&mut self.server).await.unwrap_err();
    }

    /// Waits for more than `before` order notifications and returns their count.
    pub async fn wait_for_notification(&self, before: usize) -> usize {
        let mut notifications = self.notifications.subscribe();
        let notified = timeout(TIMEOUT, notifications.wait_for(|notifications| *notifications > before)).await;
        *notified.expect("no call that orders are due").unwrap()
    }

    pub async fn begin_inventory(&self, coordinator: &Server) -> InventoryTicket {
        post_as_server(coordinator, &format!("/internal/v1/nodes/{}/inventory/begin", self.id), &()).await
    }

    /// Reports the full inventory.
    async fn inventory(&self, coordinator: &Server) {
        let held = self.held.lock().unwrap().clone();
        let reserved = self.reserved.lock().unwrap().clone().into_iter();
        let incoming = reserved.filter(|upload| !held.contains_key(&upload.material));
        let incoming = incoming.map(|upload| (upload.material, upload.generation)).collect();
        let page = Inventory { after: None, held: held.into_values().collect(), last: true, incoming, count: None };
        let _: InventoryResponse =
            post_as_server(coordinator, &format!("/internal/v1/nodes/{}/inventory", self.id), &page).await;
    }

    pub async fn beat(&self, coordinator: &Server) -> HeartbeatResponse {
        self.beat_with(coordinator, vec![], vec![]).await
    }

    pub async fn beat_with(
        &self,
        coordinator: &Server,
        incoming: Vec<Incoming>,
        runs: Vec<RunBeat>,
    ) -> HeartbeatResponse {
        let held = self.held.lock().unwrap().values().map(|entry| entry.size).sum();
        let disk_free = report().disk_free.saturating_sub(held);
        let report = NodeReport { unknown_copies: self.unknown.lock().unwrap().len() as u64, disk_free, ..report() };
        let beat = Heartbeat {
            instance: self.instance.clone(),
            start: self.start.clone(),
            report,
            incoming,
            runs,
            ..Heartbeat::default()
        };
        let response: HeartbeatResponse =
            post_as_server(coordinator, &format!("/internal/v1/nodes/{}/heartbeat", self.id), &beat).await;
        if response.inventory_wanted {
            self.inventory(coordinator).await;
        }
        response
    }

    /// Sends heartbeats, also for `others`, until a matching order arrives.
    async fn ordered(
        &self,
        coordinator: &Server,
        what: &str,
        others: &[&FakeNode],
        is_match: impl Fn(&Order) -> bool,
    ) -> Order {
        eventually(what, || async {
            for other in others {
                other.beat(coordinator).await;
            }
            saw(self.beat(coordinator).await.orders).into_iter().find(&is_match)
        })
        .await
    }

    /// Sends heartbeats until a clone order arrives.
    pub async fn ordered_copy(&self, coordinator: &Server) -> (MaterialId, Generation) {
        let is_copy = |order: &Order| matches!(order, Order::Copy { .. });
        match self.ordered(coordinator, "an order to copy", &[], is_copy).await {
            Order::Copy { material, generation, .. } => (material, generation),
            order => panic!("{order:?}"),
        }
    }

    /// Waits for a delete order, reports it as done and returns the material id.
    pub async fn handle_delete_order(&self, coordinator: &Server, others: &[&FakeNode]) -> MaterialId {
        let is_drop = |order: &Order| matches!(order, Order::Drop { .. });
        match self.ordered(coordinator, "an order to free", others, is_drop).await {
            Order::Drop { material, generation, half: false, .. } => {
                self.dropped(coordinator, &material, generation).await;
                material
            }
            order => panic!("{order:?}"),
        }
    }

    /// Reports a replica as deleted.
    async fn dropped(&self, coordinator: &Server, material: &MaterialId, generation: Generation) {
        self.held.lock().unwrap().remove(material);
        self.replica(coordinator, material, &json!({ "report": "dropped", "generation": generation })).await;
    }

    /// Reports a replica as verified.
    pub async fn verified(&self, coordinator: &Server, material: &MaterialId, generation: Generation, size: u64) {
        let blake3 = "ab".repeat(32);
        let report = json!({ "report": "verified", "generation": generation, "size": size, "blake3": blake3 });
        self.replica(coordinator, material, &report).await;
        let held = InventoryEntry { material: material.clone(), generation, size, blake3, description: None };
        self.held.lock().unwrap().insert(material.clone(), held);
    }

    async fn replica(&self, coordinator: &Server, material: &MaterialId, report: &serde_json::Value) {
        let url = format!("{}/internal/v1/nodes/{}/replicas/{material}", coordinator.url, self.id);
        let response = send(coordinator.as_server(http().post(url)).json(report)).await;
        let status = response.status();
        assert_eq!(status, StatusCode::NO_CONTENT, "{}", response.text().await.unwrap());
    }
}

fn page_of(copies: &[UnknownCopy], page: &PageAfter) -> UnknownCopies {
    let mut rest = copies.iter().filter(|copy| page.after.as_ref().is_none_or(|after| copy.held.material > *after));
    let copies = rest.by_ref().take(RECOVERY_PAGE_MAX).cloned().collect();
    UnknownCopies { copies, last: rest.next().is_none() }
}

/// Registers a node that has the cluster's secret.
async fn admit(coordinator: &Server, register: Register, signer: &Signer) -> Registered {
    let request = json!({
        "registration": register,
        "keys": { "node_key": NODE_KEY },
        "server_token": signer.sign(&Claims::new("node", Role::Server, now_s(), 600)).unwrap(),
        "secret_ids": [], "former_ids": [], "hosts": [], "dicom_spaces": [],
    });
    let admitted: Admitted = post_as_server(coordinator, "/internal/v1/admissions", &request).await;
    admitted.registered
}

/// A node report with plenty of free space.
pub fn report() -> NodeReport {
    NodeReport {
        disk_total: 1 << 40,
        disk_free: 1 << 39,
        memory_total: 1 << 33,
        protocol: PROTOCOL,
        ..NodeReport::default()
    }
}
