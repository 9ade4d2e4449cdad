//! A fake coordinator with configurable responses that records its requests.

use super::{
    TEST_TIMEOUT,
    runs::{self, FakeRunState},
};
use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::StatusCode,
    response::{IntoResponse as _, Response},
    routing::{delete, get, post},
};
use microtome_incoming_http::Auth;
use microtome_proto::{
    ClusterId, Code, MaterialId, NodeId, Problem,
    account::Confidential,
    internal::{
        Heartbeat, HeartbeatResponse, Inventory, InventoryResponse, InventoryTicket, LocateQuery, Located, Order,
        Reader, Register, Registered, ReplicaReport,
        node_credentials::{AdmissionRequest, Admitted, NodeCredential},
    },
    protocol::PROTOCOL,
    token::Settings,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};
use tokio::{sync::Notify, task::JoinHandle};

/// Recorded requests and configured responses.
#[derive(Debug, Default)]
pub struct FakeCoordinatorState {
    pub registered: Vec<Register>,
    pub inventories: Vec<Inventory>,
    pub heartbeats: u64,
    pub last_heartbeat: Option<Heartbeat>,
    pub reports: Vec<(MaterialId, ReplicaReport)>,
    pub deleted: Vec<MaterialId>,
    /// Rejects all deletions with this code.
    pub rejects_deletions: Option<Code>,
    /// Repeated in every heartbeat response.
    pub orders: Vec<Order>,
    pub to_be_dropped: Vec<MaterialId>,
    /// Reads that the node should report again.
    pub reads_due: Vec<MaterialId>,
    pub located: BTreeMap<MaterialId, Located>,
    /// Read permissions, by material and token subject.
    pub readers: Vec<(MaterialId, String)>,
    pub runs: FakeRunState,
    /// Rejects all replica reports with this code.
    pub rejects_reports: Option<Code>,
    /// Rejects all registrations with this code.
    pub rejects_registrations: Option<Code>,
    /// Heartbeat interval. Defaults to 20 ms.
    pub heartbeat_ms: Option<u64>,
}

pub struct FakeCoordinator {
    url: String,
    seen: Mutex<FakeCoordinatorState>,
    changed: Notify,
    /// Holding the write lock blocks inventory requests.
    pub inventory_gate: tokio::sync::RwLock<()>,
    serving: Mutex<Option<JoinHandle<()>>>,
}

pub const SECRET: &str = "a secret of some length";

type Fake = State<Arc<FakeCoordinator>>;

impl FakeCoordinator {
    pub async fn start() -> Arc<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let fake = Arc::new(Self {
            url: format!("http://{}", listener.local_addr().unwrap()),
            seen: Mutex::default(),
            changed: Notify::new(),
            inventory_gate: tokio::sync::RwLock::default(),
            serving: Mutex::default(),
        });
        let router = Router::new()
            .route("/internal/v1/nodes", post(register))
            .route("/internal/v1/admissions", post(admit))
            .route("/internal/v1/nodes/{id}/inventory/begin", post(begin_inventory))
            .route("/internal/v1/nodes/{id}/inventory", post(inventory))
            .route("/internal/v1/nodes/{id}/heartbeat", post(heartbeat))
            .route("/internal/v1/nodes/{id}/replicas/{material}", post(report))
            .route("/internal/v1/materials/{id}", get(locate))
            .route("/internal/v1/materials/{id}/reader", post(read))
            .route("/v1/materials/{id}", delete(remove))
            .merge(runs::routes())
            .with_state(Arc::clone(&fake));
        let serving = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        *fake.serving.lock().unwrap() = Some(serving);
        fake
    }

    /// Stops listening.
    pub fn stop(&self) {
        self.serving.lock().unwrap().take().unwrap().abort();
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    pub fn seen(&self) -> MutexGuard<'_, FakeCoordinatorState> {
        self.seen.lock().unwrap()
    }

    pub fn heartbeats(&self) -> u64 {
        self.seen().heartbeats
    }

    pub fn order(&self, order: Order) {
        self.seen().orders.push(order);
    }

    pub fn locate(&self, id: &MaterialId, holders: &[&str]) {
        let holders = holders.iter().map(|url| (*url).to_owned()).collect();
        self.seen().located.insert(
            id.clone(),
            Located {
                archived: false,
                is_removed: false,
                holders,
                receiving: None,
                joining: false,
                ..Located::default()
            },
        );
    }

    /// Waits until the state satisfies `condition`.
    pub async fn wait(&self, what: &str, condition: impl Fn(&FakeCoordinatorState) -> bool) {
        let waiting = async {
            loop {
                let changed = self.changed.notified();
                if condition(&self.seen()) {
                    return;
                }
                changed.await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, waiting)
            .await
            .unwrap_or_else(|_| panic!("timed out: {what}\nlast saw: {:?}", self.seen()));
    }

    pub async fn wait_for_report(&self, id: &MaterialId, condition: impl Fn(&ReplicaReport) -> bool) {
        self.wait("a report", |seen| seen.reports.iter().any(|(material, report)| material == id && condition(report)))
            .await;
    }

    pub async fn wait_for_heartbeats(&self, more: u64) {
        let until = self.heartbeats() + more;
        self.wait("heartbeats", |seen| seen.heartbeats >= until).await;
    }

    pub(super) fn update(&self, update: impl FnOnce(&mut FakeCoordinatorState)) {
        update(&mut self.seen());
        self.changed.notify_waiters();
    }
}

async fn register(State(fake): Fake, Json(register): Json<Register>) -> Result<Json<Registered>, Problem> {
    let rejection = fake.seen().rejects_registrations;
    let heartbeat_ms = fake.seen().heartbeat_ms;
    fake.update(|seen| seen.registered.push(register));
    if let Some(code) = rejection {
        return Err(Problem::new(code, "the test wants it"));
    }
    Ok(Json(Registered {
        node: NodeId::from_counter(1),
        cluster: ClusterId::from_random(1),
        heartbeat_ms: heartbeat_ms.unwrap_or(20),
        coordinators: vec![fake.url.clone()],
        protocol: PROTOCOL,
        warning: None,
    }))
}

/// Admits any node to a cluster with [`SECRET`].
async fn admit(fake: Fake, Json(request): Json<AdmissionRequest>) -> Result<Json<Admitted>, Problem> {
    let Json(registered) = register(fake, Json(request.registration)).await?;
    let credential = NodeCredential {
        pass: Confidential("a pass".to_owned()),
        certificate: None,
        authorities: String::new(),
        public_keys: Auth::new(&Settings::of_secret(SECRET)).unwrap().public_keys().unwrap(),
        secrets: None,
        keys_digest: String::new(),
    };
    Ok(Json(Admitted { registered, credential, has_earlier_nodes: false }))
}

async fn begin_inventory(State(fake): Fake) -> Json<InventoryTicket> {
    Json(InventoryTicket { count: fake.heartbeats() })
}

async fn inventory(State(fake): Fake, Json(page): Json<Inventory>) -> Json<InventoryResponse> {
    let _gate = fake.inventory_gate.read().await;
    let drop = fake.seen().to_be_dropped.clone();
    fake.update(|seen| seen.inventories.push(page));
    Json(InventoryResponse { drop, ..InventoryResponse::default() })
}

async fn heartbeat(State(fake): Fake, Json(beat): Json<Heartbeat>) -> Json<HeartbeatResponse> {
    let orders = fake.seen().orders.clone();
    fake.update(|seen| {
        seen.heartbeats += 1;
        seen.last_heartbeat = Some(beat);
    });
    let reads_due = fake.seen().reads_due.clone();
    Json(HeartbeatResponse {
        public: Default::default(),
        coordinators: vec![fake.url.clone()],
        leader: 1,
        at: None,
        inventory_wanted: false,
        reads_due,
        orders,
        revoked: None,
        applied: 0,
        outdated_descriptions: Vec::new(),
        last_change: None,
        awaits_review: false,
        bandwidth: Default::default(),
        keys_digest: None,
        is_standby: false,
        urls: None,
    })
}

async fn report(
    State(fake): Fake,
    Path((_, material)): Path<(String, MaterialId)>,
    Json(report): Json<ReplicaReport>,
) -> Response {
    let rejection = fake.seen().rejects_reports;
    fake.update(|seen| seen.reports.push((material, report)));
    match rejection {
        Some(code) => Problem::new(code, "the test wants it").into_response(),
        None => StatusCode::NO_CONTENT.into_response(),
    }
}

async fn locate(State(fake): Fake, Path(id): Path<MaterialId>, Query(query): Query<LocateQuery>) -> Response {
    if query.until_stored {
        let is_verified = |(of, report): &(_, _)| *of == id && matches!(report, ReplicaReport::Verified { .. });
        let seen = fake.seen();
        let is_in_inventory = seen.inventories.iter().flat_map(|page| &page.held).any(|held| held.material == id);
        let is_awaited = !is_in_inventory && !seen.reports.iter().any(is_verified);
        return Json(Located { is_awaited, ..Located::default() }).into_response();
    }
    match fake.seen().located.get(&id) {
        Some(located) => Json(located.clone()).into_response(),
        None => Problem::new(Code::NotFound, "unknown material").into_response(),
    }
}

async fn read(State(fake): Fake, Path(id): Path<MaterialId>, Json(reader): Json<Reader>) -> Response {
    if fake.seen().readers.contains(&(id, reader.name)) {
        StatusCode::NO_CONTENT.into_response()
    } else {
        Problem::new(Code::Forbidden, "no read permission").into_response()
    }
}

async fn remove(State(fake): Fake, Path(id): Path<MaterialId>) -> Response {
    if let Some(code) = fake.seen().rejects_deletions {
        return Problem::new(code, "the test wants it").into_response();
    }
    fake.update(|seen| seen.deleted.push(id));
    StatusCode::ACCEPTED.into_response()
}
