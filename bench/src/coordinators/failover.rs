//! Failover time: from killing or freezing the leader to the first write that a survivor acknowledges.

use super::{
    consensus_group::{Group, GroupKind},
    write_client::Writes,
};
use crate::load_generator;
use serde::Serialize;
use std::{
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// Interval between writes to each survivor, regardless of pending ones.
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Failure {
    Killed,
    /// Stopped with SIGSTOP. Like a machine that has lost power, it refuses no connection and answers nothing.
    Silent,
}

pub(super) const FAILURES: [Failure; 2] = [Failure::Killed, Failure::Silent];

#[derive(Clone, Debug, Serialize)]
pub(super) struct FailoverMeasurement {
    pub(super) group: GroupKind,
    pub(super) failure: Failure,
    pub(super) round: u32,
    pub(super) seconds: f64,
}

/// Makes the leader fail, measures the failover and restores the group.
pub(super) async fn measure(group: &mut Group, failure: Failure, round: u32) -> anyhow::Result<FailoverMeasurement> {
    let (leader, _) = group.leader().await?;
    let (writes, survivors) = (group.writes.clone(), group.all_but(leader));
    let failed = Instant::now();
    match failure {
        Failure::Killed => group.kill(leader)?,
        Failure::Silent => group.freeze(leader)?,
    }
    let acknowledged = tokio::task::spawn_blocking(move || first_acknowledged(&writes, &survivors)).await??;
    group.kill(leader)?;
    group.restart(leader)?;
    group.wait_until_healthy().await?;
    let seconds = acknowledged.saturating_duration_since(failed).as_secs_f64();
    Ok(FailoverMeasurement { group: group.kind, failure, round, seconds })
}

/// Returns the time of the first acknowledged write. Blocks.
fn first_acknowledged(writes: &Writes, survivors: &[SocketAddr]) -> io::Result<Instant> {
    load_generator::block_on_local(async {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let attempts = async {
            for number in 0.. {
                for &address in survivors {
                    let (attempt, sender) = (writes.clone().attempt(address, number), sender.clone());
                    tokio::task::spawn_local(async move {
                        if attempt.await.is_ok() {
                            // Only the first message is received.
                            let _ = sender.send(Instant::now());
                        }
                    });
                }
                tokio::time::sleep(WRITE_INTERVAL).await;
            }
        };
        tokio::select! {
            Some(first) = receiver.recv() => Ok(first),
            () = attempts => Err(io::Error::other("no more attempts")),
            () = tokio::time::sleep(FAILOVER_TIMEOUT) => Err(io::Error::other("no survivor accepts writes")),
        }
    })
}
