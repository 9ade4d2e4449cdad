//! Dispatches the orders in a heartbeat response.
//!
//! Orders are level-triggered: they repeat until they are fulfilled, so any of them may be lost, rejected or
//! duplicated. All handlers are therefore idempotent. None blocks the heartbeat loop.

use crate::{
    node::Node,
    replicas::surplus,
    runs::RunJob,
    storage::incoming::TransferSpec,
    transfers::{
        clone::Clones,
        delete::{delete_incomplete, delete_replica},
        upload::Uploads,
    },
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{Order, ReplicaReport, Reserve, UploadContext},
};
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
};

/// Which local data of a material to delete.
pub(super) enum DeleteScope {
    /// Only an incomplete replica.
    Incomplete {
        /// Delete only a clone and let an upload continue.
        keeps_upload: bool,
    },
    /// Complete and incomplete replicas.
    All {
        /// The material's hash. A replica with a different hash is kept.
        blake3: Option<String>,
    },
}

#[derive(Clone)]
pub(super) struct OrderDispatcher {
    node: Arc<Node>,
    deleting: Arc<Mutex<HashSet<MaterialId>>>,
    /// Replicas that wait for another one to be verified. The inventory still lists them.
    confirming: Arc<Mutex<HashSet<MaterialId>>>,
}

impl OrderDispatcher {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, deleting: Arc::default(), confirming: Arc::default() }
    }

    /// Starts executing an order.
    pub(super) fn dispatch(&self, order: Order) {
        match order {
            Order::Copy {
                material,
                generation,
                size,
                blake3,
                name,
                media_type,
                sources,
                concat,
                owner,
                description,
            } => {
                let wanted = Reserve {
                    material,
                    generation,
                    size,
                    name,
                    media_type,
                    blake3: Some(blake3),
                    concat,
                    owner,
                    metadata: None,
                    belonging: UploadContext::default(),
                    gives_back: false,
                    description,
                    follows: None,
                };
                let node = Arc::clone(&self.node);
                let cloning =
                    async move { Clones::execute(&node.transfers, TransferSpec::clone_of(wanted), &sources).await };
                self.node.store.tasks.spawn(Box::pin(cloning));
            }
            Order::Follow { wanted } => {
                let node = Arc::clone(&self.node);
                self.node.store.tasks.spawn(Box::pin(async move { Clones::follow(&node.transfers, wanted).await }));
            }
            Order::Join { wanted, parts } => {
                let node = Arc::clone(&self.node);
                self.node
                    .store
                    .tasks
                    .spawn(Box::pin(async move { Uploads::concatenate(&node.transfers, wanted, parts).await }));
            }
            Order::Drop { material, generation, half: true, keeps_upload, .. } => {
                self.delete(material, generation, DeleteScope::Incomplete { keeps_upload });
            }
            Order::Drop { material, generation, half: false, blake3, .. } => {
                self.delete(material, generation, DeleteScope::All { blake3 });
            }
            Order::Run { run, attempt, pipeline, inputs, parameters, particulars } => {
                self.node.runs.start(RunJob {
                    run,
                    attempt,
                    pipeline,
                    inputs,
                    parameters: parameters.values,
                    pixel_sizes: parameters.pixel_sizes,
                    memory_mb: parameters.memory_mb,
                    details: particulars,
                });
            }
            Order::Hold { run, attempt, hold } => self.node.runs.pause(&run, attempt, hold),
            Order::Stop { run, attempt } => self.node.runs.stop(&run, attempt),
        }
    }

    /// Materials that are being deleted. The inventory must omit them.
    pub(super) fn deleting(&self) -> HashSet<MaterialId> {
        self.deleting.lock().clone()
    }

    /// Starts deleting the local data of a material if its generation is at most `generation`.
    pub(super) fn delete(&self, material: MaterialId, generation: Generation, scope: DeleteScope) {
        if matches!(scope, DeleteScope::Incomplete { .. }) || self.node.store.blobs.get(&material).is_none() {
            return self.delete_now(material, generation, scope);
        }
        if !self.confirming.lock().insert(material.clone()) {
            return;
        }
        let dispatcher = self.clone();
        self.node.store.tasks.spawn(Box::pin(async move {
            let store = &dispatcher.node.store;
            match store.stop.run_until_cancelled(surplus::is_dispensable(store, &material)).await {
                Some(Ok(true)) => dispatcher.delete_now(material.clone(), generation, scope),
                // The coordinator repeats the order.
                Some(Ok(false)) | None => {}
                // The answer to an inventory comes only once.
                Some(Err(_)) => store.inventory_outdated.store(true, Ordering::Relaxed),
            }
            dispatcher.confirming.lock().remove(&material);
        }));
    }

    pub(super) fn delete_now(&self, material: MaterialId, generation: Generation, scope: DeleteScope) {
        if !self.deleting.lock().insert(material.clone()) {
            return;
        }
        let (node, deleting) = (Arc::clone(&self.node), Arc::clone(&self.deleting));
        self.node.store.tasks.spawn(async move {
            let deleted = match &scope {
                DeleteScope::Incomplete { keeps_upload } => {
                    delete_incomplete(&node.transfers, &material, generation, *keeps_upload).await
                }
                DeleteScope::All { blake3 } => {
                    delete_replica(&node.transfers, &material, generation, blake3.as_deref()).await
                }
            };
            match deleted {
                Ok(()) if matches!(scope, DeleteScope::Incomplete { .. }) => {}
                Ok(()) => drop(node.store.report(material.clone(), ReplicaReport::Dropped { generation })),
                // The coordinator repeats the order.
                Err(error) => tracing::warn!(%material, %error, "cannot delete replica"),
            }
            deleting.lock().remove(&material);
        });
    }
}
