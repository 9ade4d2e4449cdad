//! Polls the cluster state during faults and checks that ids are never reused and that no material loses its last
//! replica.

use crate::{
    chaos::load::{History, REQUEST_TIMEOUT},
    support::harness::{Cluster, token},
};
use microtome_client::{Client, ClientError};
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId,
    material::{Material, MaterialState, ReplicaState},
    page::PageQuery,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

const PAUSE: Duration = Duration::from_millis(100);

/// Owners of the generations and node ids observed so far.
#[derive(Default)]
struct InvariantChecker {
    generations: BTreeMap<Generation, (MaterialId, NodeId)>,
    nodes: BTreeMap<String, NodeId>,
    violations: BTreeSet<String>,
}

impl InvariantChecker {
    fn check(&mut self, material: &Material) {
        let id = &material.id;
        let is_readable = |state| matches!(state, ReplicaState::Verified | ReplicaState::Damaged);
        let is_live = material.blake3.is_some() && material.state != MaterialState::Deleting;
        if is_live && !material.replicas.iter().any(|replica| is_readable(replica.state)) {
            self.violations.insert(format!("{id} has no usable replica although it was not deleted"));
        }
        for replica in &material.replicas {
            let has = (id.clone(), replica.node.clone());
            let had = self.generations.entry(replica.generation).or_insert_with(|| has.clone());
            if *had != has {
                self.violations
                    .insert(format!("generation {} was assigned twice: {had:?} and {has:?}", replica.generation));
            }
            let node = self.nodes.entry(replica.url.clone()).or_insert_with(|| replica.node.clone());
            if *node != replica.node {
                self.violations.insert(format!("{} was node {node}, and is node {}", replica.url, replica.node));
            }
        }
    }
}

/// Checks the invariants until cancelled.
pub async fn watch(cluster: Client, history: Arc<History>) {
    let mut checker = InvariantChecker::default();
    loop {
        tokio::time::sleep(PAUSE).await;
        for material in materials(&cluster).await.unwrap_or_default() {
            checker.check(&material);
        }
        history.violations.lock().unwrap().append(&mut checker.violations);
    }
}

/// A client with a short deadline.
pub fn client(cluster: &Cluster, secret: &str) -> Client {
    let urls = cluster.coordinators.iter().map(|server| server.url.clone()).collect();
    Client::new(urls, Some(token(secret))).with_deadline(REQUEST_TIMEOUT)
}

/// Lists all materials.
pub async fn materials(cluster: &Client) -> Result<Vec<Material>, ClientError> {
    let mut found = Vec::new();
    let mut query = PageQuery::default();
    loop {
        let page = cluster.materials(&query).await?;
        found.extend(page.items);
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(found);
        }
    }
}

/// Lists all runs.
pub async fn runs(cluster: &Client) -> Result<Vec<RunId>, ClientError> {
    let mut found = Vec::new();
    let mut query = PageQuery::default();
    loop {
        let page = cluster.runs(&query).await?;
        found.extend(page.items.into_iter().map(|run| run.id));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(found);
        }
    }
}
