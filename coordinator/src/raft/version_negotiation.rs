//! Protocol version negotiation for a group with mixed program versions.

use super::RaftGroup;
use crate::{
    CoordinatorError,
    core::data::{
        commands::{command::Command, outcome::Outcome},
        records::cluster::Meta,
        state::reader::TableReader as _,
    },
};
use futures_util::future::join_all;
use microtome_proto::{Code, CoordinatorId, protocol};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl RaftGroup {
    /// Returns the cluster's protocol version according to the local state.
    pub(crate) fn protocol(&self) -> u32 {
        let meta = self.read(|view| view.get_record::<Meta>(&()));
        meta.ok().flatten().unwrap_or_default().protocol()
    }

    /// Fails if the cluster uses a newer protocol than this program.
    pub(crate) fn check_protocol(&self) -> Result<(), CoordinatorError> {
        let (cluster, own) = (self.protocol(), self.peers().protocol);
        if cluster > own { Err(CoordinatorError::TooOld { cluster, own }) } else { Ok(()) }
    }

    /// Waits until an applied entry raises the protocol beyond what this program supports. The state at startup may not
    /// include that entry yet.
    pub(crate) async fn wait_until_too_old(&self) -> CoordinatorError {
        let mut applied = self.applied();
        loop {
            if let Err(error) = self.check_protocol() {
                return error;
            }
            if applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a rejection if not all coordinators support the command.
    pub(super) fn reject_unsupported(&self, command: &Command) -> Option<Outcome> {
        let needed = command.protocol();
        let is_supported = needed <= protocol::OLDEST_SUPPORTED || needed <= self.protocol();
        let detail =
            || format!("this request needs coordinators that speak protocol {needed}: {}", self.upgrade_blocker.lock());
        (!is_supported).then(|| Outcome::Rejected { code: Code::Upgrading, detail: detail() })
    }

    /// Raises the protocol to this coordinator's version if all others support it.
    pub(crate) async fn raise_protocol(&self) {
        let own = self.peers().protocol;
        if self.protocol() >= own {
            return;
        }
        let lagging = lagging(own, &self.protocols_of_others().await);
        if !lagging.is_empty() {
            let mut before = self.upgrade_blocker.lock();
            if *before != lagging {
                tracing::warn!(
                    lagging,
                    "new features of this version are disabled until all coordinators are upgraded"
                );
                *before = lagging;
            }
            return;
        }
        match self.propose(Command::RaiseProtocol { protocol: own }).await {
            Ok(_) => tracing::info!(protocol = own, "raised the protocol version"),
            Err(error) => tracing::debug!(%error, "the protocol was not raised"),
        }
    }

    /// Asks the other members for their protocol. `None` for one that does not answer.
    pub(crate) async fn protocols_of_others(&self) -> Vec<(CoordinatorId, Option<u32>)> {
        let others = self.members().into_iter().map(|member| member.coordinator).filter(|other| other.id != self.id());
        let requests = others.map(|other| async move {
            let status = self.fetch_status(other.id, &other.url).await;
            (other.id, status.ok().map(|status| status.protocol))
        });
        join_all(requests).await
    }
}

/// Describes the coordinators that are unreachable or older than `own`. Empty if there are none.
fn lagging(own: u32, versions: &[(CoordinatorId, Option<u32>)]) -> String {
    let lagging = versions.iter().filter_map(|(id, version)| match version {
        None => Some(format!("coordinator {id} is unreachable")),
        Some(version) if *version < own => Some(format!("coordinator {id} speaks {version}")),
        Some(_) => None,
    });
    lagging.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_or_unreachable_coordinators_block_the_upgrade() {
        assert_eq!(lagging(2, &[(2, Some(2)), (3, Some(3))]), "");
        assert_eq!(lagging(2, &[(2, Some(1)), (3, None)]), "coordinator 2 speaks 1, coordinator 3 is unreachable");
        assert_eq!(lagging(2, &[]), "");
    }
}
