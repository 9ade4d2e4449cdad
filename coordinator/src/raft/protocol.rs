//! Protocol version negotiation for a group with mixed program versions.

use super::Group;
use crate::{
    CoordinatorError,
    core::{
        command::{Command, Outcome},
        tables::Meta,
        view::Typed as _,
    },
};
use futures_util::future::join_all;
use microtome_proto::{Code, CoordinatorId, protocol};
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(250);

impl Group {
    /// Returns the cluster's protocol version according to the local state.
    pub(crate) fn protocol(&self) -> u32 {
        let meta = self.read(|view| view.get_record::<Meta>(&()));
        meta.ok().flatten().map_or(protocol::FIRST, |meta| meta.protocol())
    }

    /// Fails if the cluster uses a newer protocol than this program.
    pub(crate) fn speaks_enough(&self) -> Result<(), CoordinatorError> {
        let (cluster, own) = (self.protocol(), self.peers().protocol);
        if cluster > own { Err(CoordinatorError::TooOld { cluster, own }) } else { Ok(()) }
    }

    /// Waits until an applied entry raises the protocol beyond what this program supports. The state at startup may not
    /// include that entry yet.
    pub(crate) async fn outgrown(&self) -> CoordinatorError {
        let mut applied = self.applied();
        loop {
            if let Err(error) = self.speaks_enough() {
                return error;
            }
            if applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Returns a rejection if not all coordinators support the command.
    pub(super) fn not_understood(&self, command: &Command) -> Option<Outcome> {
        let needed = command.protocol();
        let is_understood = needed <= protocol::FIRST || needed <= self.protocol();
        let detail = || format!("this request needs coordinators that speak protocol {needed}: {}", self.held_back.lock());
        (!is_understood).then(|| Outcome::Refused { code: Code::Upgrading, detail: detail() })
    }

    /// Raises the protocol to this coordinator's version if all others support it.
    pub(crate) async fn raise_protocol(&self) {
        let own = self.peers().protocol;
        if self.protocol() >= own {
            return;
        }
        let others = self.members().into_iter().map(|member| member.coordinator).filter(|other| other.id != self.id());
        let asked = others.map(|other| async move {
            let standing = self.standing_at(other.id, &other.url).await;
            (other.id, standing.ok().map(|standing| standing.protocol))
        });
        let told = join_all(asked).await;
        let lagging = lagging(own, &told);
        if !lagging.is_empty() {
            let mut before = self.held_back.lock();
            if *before != lagging {
                tracing::warn!(lagging, "new features of this version are disabled until all coordinators are upgraded");
                *before = lagging;
            }
            return;
        }
        match self.propose(Command::RaiseProtocol { protocol: own }).await {
            Ok(_) => tracing::info!(protocol = own, "raised the protocol version"),
            Err(error) => tracing::debug!(%error, "the protocol was not raised"),
        }
    }
}

/// Describes the coordinators that are unreachable or older than `own`. Empty if there are none.
fn lagging(own: u32, told: &[(CoordinatorId, Option<u32>)]) -> String {
    let lagging = told.iter().filter_map(|(id, spoken)| match spoken {
        None => Some(format!("coordinator {id} is unreachable")),
        Some(spoken) if *spoken < own => Some(format!("coordinator {id} speaks {spoken}")),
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
