//! Decides when a leader without cluster state creates a new cluster.
//!
//! An empty data folder may belong to an existing cluster whose disk is not mounted. That cluster's nodes keep sending
//! heartbeats, so the leader first waits for them and does not create a cluster if any appear.

use super::Control;
use crate::core::command::Command;
use microtome_proto::{ClusterId, internal::Register};
use std::time::{Duration, Instant};

/// Number of heartbeat intervals to wait for nodes of an existing cluster.
const HEARTBEATS_WAITED: u32 = 2;

/// Time within which an unknown node registers again and reports its cluster id.
const REGISTERS_WITHIN: Duration = Duration::from_secs(5);

/// State of a leader that has not created a cluster yet.
#[derive(Debug, Default)]
pub(super) struct BeforeFounding {
    /// End of the wait for nodes.
    listens_until: Option<Instant>,
    /// The reason why no cluster may be created.
    obstacle: Option<String>,
}

impl Control {
    /// Returns the command that creates a cluster. Returns `None` while waiting for nodes, or if one reported another
    /// cluster.
    pub(super) fn found_cluster(&self) -> Option<Command> {
        let mut before = self.before_founding.lock();
        let wait = Duration::from_millis(self.heartbeat_ms) * HEARTBEATS_WAITED;
        let listens_until = *before.listens_until.get_or_insert_with(|| Instant::now() + wait);
        if before.obstacle.is_some() || Instant::now() < listens_until {
            return None;
        }
        let cluster = ClusterId::from_random(rand::random());
        let folder = self.folder.path().display();
        tracing::warn!(
            "no coordinator has a cluster state and no node belongs to a cluster: creating the new cluster {cluster} \
             with its state in {folder}. If a cluster already existed, stop all servers and mount or restore that \
             folder"
        );
        Some(Command::Found { cluster, name: self.cluster_name.clone() })
    }

    /// Postpones cluster creation. A node that sends heartbeats already belongs to a cluster, and names it when it
    /// registers.
    pub(crate) fn await_registration(&self) {
        self.before_founding.lock().listens_until = Some(Instant::now() + REGISTERS_WITHIN);
    }

    /// Blocks cluster creation until the next restart, because a node of another cluster has registered.
    pub(crate) fn hold_founding(&self, node: &Register, other: &ClusterId) {
        let mut before = self.before_founding.lock();
        if before.obstacle.is_some() {
            return;
        }
        let obstacle = format!(
            "not creating a cluster: this coordinator has no cluster state, and the node {} at {} belongs to the cluster {other}. \
             Mount the disk of the data folder {}, or restore the state: 'microtome restore BACKUP', or without a backup \
             'microtome restore --cluster {other}'. For a new cluster, stop the nodes of the old one and start this coordinator \
             again",
            node.name,
            node.url,
            self.folder.path().display()
        );
        tracing::error!("{obstacle}");
        before.obstacle = Some(obstacle);
    }

    /// Returns the reason why cluster creation is blocked, if it is.
    pub(crate) fn founding_obstacle(&self) -> Option<String> {
        self.before_founding.lock().obstacle.clone()
    }
}
