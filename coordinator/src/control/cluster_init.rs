//! Decides when a leader without cluster state creates a new cluster.
//!
//! An empty data folder may belong to an existing cluster whose disk is not mounted. That cluster's nodes keep sending
//! heartbeats, so the leader first waits for them and does not create a cluster if any appear.

use super::Control;
use crate::core::data::commands::command::Command;
use microtome_proto::{ClusterId, internal::Register};
use std::time::{Duration, Instant};

/// Number of heartbeat intervals to wait for nodes of an existing cluster.
const HEARTBEATS_WAITED: u32 = 2;

/// Time within which an unknown node registers again and reports its cluster id.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);

/// State of a leader that has not created a cluster yet.
#[derive(Debug, Default)]
pub(super) struct PendingInit {
    /// End of the wait for nodes.
    wait_until: Option<Instant>,
    /// The reason why no cluster may be created.
    obstacle: Option<String>,
}

impl Control {
    /// Returns the command that creates a cluster. Returns `None` while waiting for nodes, or if one reported another
    /// cluster.
    pub(super) fn init_command(&self) -> Option<Command> {
        let mut pending = self.pending_init.lock();
        let wait = Duration::from_millis(self.heartbeat_ms) * HEARTBEATS_WAITED;
        let wait_until = *pending.wait_until.get_or_insert_with(|| Instant::now() + wait);
        if pending.obstacle.is_some() || Instant::now() < wait_until {
            return None;
        }
        let cluster = ClusterId::from_random(rand::random());
        let folder = self.folder.path().display();
        tracing::warn!(
            target: "microtome_coordinator::founding",
            "no coordinator has a cluster state and no node belongs to a cluster: creating the new cluster {cluster} \
             with its state in {folder}. If a cluster already existed, stop all servers and mount or restore that \
             folder"
        );
        Some(Command::FoundCluster { cluster, name: self.cluster_name.clone() })
    }

    /// Postpones cluster creation. A node that sends heartbeats already belongs to a cluster, and names it when it
    /// registers.
    pub(crate) fn await_registration(&self) {
        self.pending_init.lock().wait_until = Some(Instant::now() + REGISTRATION_TIMEOUT);
    }

    /// Blocks cluster creation until the next restart, because a node of another cluster has registered.
    pub(crate) fn block_init(&self, node: &Register, other: &ClusterId) {
        let mut pending = self.pending_init.lock();
        if pending.obstacle.is_some() {
            return;
        }
        let obstacle = format!(
            "not creating a cluster: this coordinator has no cluster state, and the node {} at {} belongs to the cluster {other}. \
             Mount the disk of the data folder {}, or restore the state: 'microtome cluster restore BACKUP', or without a backup \
             'microtome cluster restore --cluster {other}'. For a new cluster, stop the nodes of the old one and start this coordinator \
             again",
            node.name,
            node.url,
            self.folder.path().display()
        );
        tracing::error!("{obstacle}");
        pending.obstacle = Some(obstacle);
    }

    /// Returns the reason why cluster creation is blocked, if it is.
    pub(crate) fn init_blocker(&self) -> Option<String> {
        self.pending_init.lock().obstacle.clone()
    }
}
