//! A minimal fake storage node.

use super::{PATIENCE, Server, eventually, http, send, tell};
use axum::{
    Router,
    http::StatusCode,
    routing::{get, post},
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Problem,
    internal::{
        Counting, Heartbeat, HeartbeatAnswer, Held, Incoming, Inventory, Order, Register, Registered, Reserve, RunBeat,
        Settled,
    },
    node::NodeReport,
    protocol::PROTOCOL,
    recovery::{PageAfter, RECOVERY_PAGE_MAX, UnknownCopies, UnknownCopy},
};
use microtome_server::extract::Query;
use serde_json::json;
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};
use tokio::{sync::watch, task::JoinHandle, time::timeout};

/// A node with scripted reservation responses that sends heartbeats on demand.
pub struct FakeNode {
    pub id: NodeId,
    pub url: String,
    pub instance: String,
    pub reserved: Arc<Mutex<Vec<Reserve>>>,
    held: Mutex<BTreeMap<MaterialId, Held>>,
    /// Unknown replicas, sorted by material id.
    pub unknown: Arc<Mutex<Vec<UnknownCopy>>>,
    /// Number of requests for a page of unknown replicas.
    pub pages_asked: Arc<AtomicUsize>,
    prompts: watch::Sender<usize>,
    answer: Arc<Mutex<Result<StatusCode, Problem>>>,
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
        let (reserved, answer) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Mutex::new(Ok(StatusCode::NO_CONTENT))));
        let (kept, given) = (Arc::clone(&reserved), Arc::clone(&answer));
        let prompts = watch::Sender::new(0);
        let counted = prompts.clone();
        let reserve = post(move |axum::Json(reserve): axum::Json<Reserve>| async move {
            kept.lock().unwrap().push(reserve);
            given.lock().unwrap().clone()
        });
        let orders_due = post(move || async move {
            counted.send_modify(|prompts| *prompts += 1);
            StatusCode::NO_CONTENT
        });
        let (unknown, pages_asked) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicUsize::new(0)));
        let (copies, asked) = (Arc::clone(&unknown), Arc::clone(&pages_asked));
        let list = get(move |Query(page): Query<PageAfter>| async move {
            asked.fetch_add(1, Ordering::Relaxed);
            axum::Json(page_of(&copies.lock().unwrap(), &page))
        });
        let router = Router::new()
            .route("/internal/v1/uploads", reserve)
            .route("/internal/v1/orders/due", orders_due)
            .route("/internal/v1/copies/unknown", list);
        let server = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let instance = format!("{:032x}", rand::random::<u128>());
        let register = Register {
            instance: instance.clone(),
            cluster: None,
            name: name.to_owned(),
            url: url.clone(),
            zone: None,
            labels: BTreeMap::new(),
            version: "0.1.0".to_owned(),
            protocol: coordinator.tuning.protocol,
            start: None,
            report: report(),
        };
        let registered: Registered = tell(coordinator, "/internal/v1/nodes", &register).await;
        let (id, held) = (registered.node, Mutex::default());
        let node = Self { id, url, instance, reserved, held, unknown, pages_asked, prompts, answer, server };
        node.inventory(coordinator).await;
        node
    }

    /// Sets the response to reservations.
    pub fn answer(&self, status: StatusCode) {
        *self.answer.lock().unwrap() = Ok(status);
    }

    /// Rejects reservations from now on.
    pub fn refuse(&self, code: Code) {
        *self.answer.lock().unwrap() = Err(Problem::new(code, "as the test wants it"));
    }

    /// Stops the node's server.
    pub async fn go_away(&mut self) {
        self.server.abort();
        (&mut self.server).await.unwrap_err();
    }

    /// Waits for more than `before` order notifications and returns their count.
    pub async fn prompted(&self, before: usize) -> usize {
        let mut prompts = self.prompts.subscribe();
        let told = timeout(PATIENCE, prompts.wait_for(|prompts| *prompts > before)).await;
        *told.expect("no call that orders are due").unwrap()
    }

    pub async fn begin_inventory(&self, coordinator: &Server) -> Counting {
        tell(coordinator, &format!("/internal/v1/nodes/{}/inventory/begin", self.id), &()).await
    }

    /// Reports the full inventory.
    async fn inventory(&self, coordinator: &Server) {
        let held = self.held.lock().unwrap().clone();
        let reserved = self.reserved.lock().unwrap().clone().into_iter();
        let incoming = reserved.filter(|upload| !held.contains_key(&upload.material));
        let incoming = incoming.map(|upload| (upload.material, upload.generation)).collect();
        let page = Inventory { after: None, held: held.into_values().collect(), last: true, incoming, count: None };
        let _: Settled = tell(coordinator, &format!("/internal/v1/nodes/{}/inventory", self.id), &page).await;
    }

    pub async fn beat(&self, coordinator: &Server) -> HeartbeatAnswer {
        self.beat_with(coordinator, vec![], vec![]).await
    }

    pub async fn beat_with(
        &self,
        coordinator: &Server,
        incoming: Vec<Incoming>,
        runs: Vec<RunBeat>,
    ) -> HeartbeatAnswer {
        let report = NodeReport { unknown_copies: self.unknown.lock().unwrap().len() as u64, ..report() };
        let beat = Heartbeat { instance: self.instance.clone(), report, incoming, runs, ..Heartbeat::default() };
        let answer: HeartbeatAnswer =
            tell(coordinator, &format!("/internal/v1/nodes/{}/heartbeat", self.id), &beat).await;
        if answer.inventory_wanted {
            self.inventory(coordinator).await;
        }
        answer
    }

    /// Sends heartbeats, also for `others`, until a matching order arrives.
    async fn ordered(
        &self,
        coordinator: &Server,
        what: &str,
        others: &[&FakeNode],
        is_it: impl Fn(&Order) -> bool,
    ) -> Order {
        eventually(what, || async {
            for other in others {
                other.beat(coordinator).await;
            }
            self.beat(coordinator).await.orders.into_iter().find(&is_it)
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
    pub async fn frees(&self, coordinator: &Server, others: &[&FakeNode]) -> MaterialId {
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
        let held = Held { material: material.clone(), generation, size, blake3, description: None };
        self.held.lock().unwrap().insert(material.clone(), held);
    }

    async fn replica(&self, coordinator: &Server, material: &MaterialId, report: &serde_json::Value) {
        let url = format!("{}/internal/v1/nodes/{}/replicas/{material}", coordinator.url, self.id);
        let answer = send(coordinator.as_server(http().post(url)).json(report)).await;
        let status = answer.status();
        assert_eq!(status, StatusCode::NO_CONTENT, "{}", answer.text().await.unwrap());
    }
}

fn page_of(copies: &[UnknownCopy], page: &PageAfter) -> UnknownCopies {
    let mut rest = copies.iter().filter(|copy| page.after.as_ref().is_none_or(|after| copy.held.material > *after));
    let copies = rest.by_ref().take(RECOVERY_PAGE_MAX).cloned().collect();
    UnknownCopies { copies, last: rest.next().is_none() }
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
