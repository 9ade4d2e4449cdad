//! Dispatches the orders in a heartbeat response.
//!
//! Orders are level-triggered: they repeat until they are fulfilled, so any of them may be lost, rejected or
//! duplicated. All handlers are therefore idempotent. None blocks the heartbeat loop.

use crate::{
    Node,
    clone::Clones,
    free::{free, free_half},
    incoming::Expected,
    runs::{Job, Runs},
    upload::Uploads,
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{Belonging, Order, ReplicaReport, Reserve},
};
use parking_lot::Mutex;
use std::{collections::HashSet, sync::Arc};

/// Which local data of a material to delete.
pub(super) enum DropScope {
    /// Only an incomplete replica.
    Half {
        /// Delete only a clone and let an upload continue.
        keeps_upload: bool,
    },
    /// Complete and incomplete replicas.
    All {
        /// The material's hash. A replica with a different hash is kept.
        blake3: Option<String>,
    },
}

pub(super) struct Orders {
    node: Arc<Node>,
    freeing: Arc<Mutex<HashSet<MaterialId>>>,
}

impl Orders {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self { node, freeing: Arc::default() }
    }

    /// Starts executing an order.
    pub(super) fn carry_out(&self, order: Order) {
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
                    belonging: Belonging::default(),
                    gives_back: false,
                    description,
                };
                let node = Arc::clone(&self.node);
                let copying = async move { Clones::copy(&node, Expected::clone_of(wanted), &sources).await };
                self.node.tasks.spawn(Box::pin(copying));
            }
            Order::Join { wanted, parts } => {
                let node = Arc::clone(&self.node);
                self.node.tasks.spawn(Box::pin(async move { Uploads::join(&node, wanted, parts).await }));
            }
            Order::Drop { material, generation, half: true, keeps_upload, .. } => {
                self.free(material, generation, DropScope::Half { keeps_upload });
            }
            Order::Drop { material, generation, half: false, blake3, .. } => {
                self.free(material, generation, DropScope::All { blake3 });
            }
            Order::Run { run, attempt, pipeline, inputs, parameters, particulars } => {
                Runs::start(&self.node, Job { run, attempt, pipeline, inputs, parameters, particulars });
            }
            Order::Hold { run, attempt, hold } => self.node.runs.hold(&run, attempt, hold),
            Order::Stop { run, attempt } => self.node.runs.stop(&run, attempt),
        }
    }

    /// Materials that are being deleted. The inventory must omit them.
    pub(super) fn freeing(&self) -> HashSet<MaterialId> {
        self.freeing.lock().clone()
    }

    /// Starts deleting the local data of a material if its generation is at most `generation`.
    pub(super) fn free(&self, material: MaterialId, generation: Generation, scope: DropScope) {
        if !self.freeing.lock().insert(material.clone()) {
            return;
        }
        let (node, freeing) = (Arc::clone(&self.node), Arc::clone(&self.freeing));
        self.node.tasks.spawn(async move {
            let freed = match &scope {
                DropScope::Half { keeps_upload } => free_half(&node, &material, generation, *keeps_upload).await,
                DropScope::All { blake3 } => free(&node, &material, generation, blake3.as_deref()).await,
            };
            match freed {
                Ok(()) if matches!(scope, DropScope::Half { .. }) => {}
                Ok(()) => drop(node.report(material.clone(), ReplicaReport::Dropped { generation })),
                // The coordinator repeats the order.
                Err(error) => tracing::warn!(%material, %error, "cannot delete replica"),
            }
            freeing.lock().remove(&material);
        });
    }
}
