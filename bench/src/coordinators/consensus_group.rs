//! A three-member consensus group on loopback, with one interface for Microtome and etcd.

use super::{
    etcd,
    member_address::MemberAddress,
    microtome::{self, WriteFixture},
    write_client::Writes,
};
use crate::{
    local_cluster::free_address,
    process::{Process, Usage},
};
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use std::{
    fmt, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use test_servers::Server;

pub(super) const MEMBERS: usize = 3;
/// Time allowed for a group to form or recover.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time for a restarted member to catch up.
const CATCH_UP: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum GroupKind {
    Microtome,
    Etcd,
}

impl fmt::Display for GroupKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            GroupKind::Microtome => "microtome",
            GroupKind::Etcd => "etcd",
        })
    }
}

enum Member {
    Coordinator(Box<Server>),
    Etcd(Process),
}

impl Member {
    fn start(
        kind: GroupKind,
        program: &Path,
        folder: &Path,
        addresses: &[MemberAddress],
        index: usize,
    ) -> anyhow::Result<Self> {
        Ok(match kind {
            GroupKind::Microtome => Self::Coordinator(Box::new(microtome::start(program, folder, addresses, index)?)),
            GroupKind::Etcd => Self::Etcd(etcd::start(program, folder, addresses, index)?),
        })
    }

    fn process_id(&self) -> u32 {
        match self {
            Self::Coordinator(server) => server.id(),
            Self::Etcd(process) => process.child.id(),
        }
    }
}

/// A running group, stopped on drop.
pub(crate) struct Group {
    pub(super) kind: GroupKind,
    program: PathBuf,
    folder: PathBuf,
    addresses: Vec<MemberAddress>,
    members: Vec<Member>,
    pub(super) writes: Writes,
    /// The storage node of a Microtome group. Not included in resource usage.
    _node: Option<Server>,
}

impl Group {
    /// Starts three coordinators, and a node to hold the materials that the writes update.
    pub(crate) async fn microtome(program: &Path, folder: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir_all(folder)?;
        let addresses = free_addresses();
        let members = (0..MEMBERS)
            .map(|index| Member::start(GroupKind::Microtome, program, folder, &addresses, index))
            .collect::<Result<_, _>>()?;
        let WriteFixture { node, writes } = microtome::prepare(program, folder, &addresses).await?;
        Ok(Group {
            kind: GroupKind::Microtome,
            program: program.to_owned(),
            folder: folder.to_owned(),
            addresses,
            members,
            writes,
            _node: Some(node),
        })
    }

    /// Starts three etcd members. Returns `None` if etcd is not installed.
    pub(super) fn etcd(program: &Path, folder: &Path) -> anyhow::Result<Option<Self>> {
        let Some(program) = etcd::find(program) else { return Ok(None) };
        std::fs::create_dir_all(folder)?;
        let addresses = free_addresses();
        let members = (0..MEMBERS)
            .map(|index| Member::start(GroupKind::Etcd, &program, folder, &addresses, index))
            .collect::<Result<_, _>>()?;
        let writes = Writes::Put(etcd::puts());
        Ok(Some(Group {
            kind: GroupKind::Etcd,
            program,
            folder: folder.to_owned(),
            addresses,
            members,
            writes,
            _node: None,
        }))
    }

    /// Returns the leader's index and address.
    pub(super) async fn leader(&self) -> anyhow::Result<(usize, SocketAddr)> {
        let (kind, addresses) = (self.kind, self.addresses.clone());
        let found = tokio::task::spawn_blocking(move || match kind {
            GroupKind::Microtome => microtome::leader(&addresses),
            GroupKind::Etcd => etcd::leader(&addresses),
        });
        let index = found.await??.with_context(|| format!("{kind} has no leader"))?;
        let member = self.addresses.get(index).context("the leader is not a member of the group")?;
        Ok((index, member.clients))
    }

    /// Waits until a write succeeds through every member.
    pub(crate) async fn wait_until_healthy(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        for member in &self.addresses {
            loop {
                let (writes, address) = (self.writes.clone(), member.clients);
                let Err(error) = tokio::task::spawn_blocking(move || writes.once(address)).await? else { break };
                if started.elapsed() > HEALTHY_TIMEOUT {
                    bail!("{} at {address} accepts no writes: {error}", self.kind);
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        tokio::time::sleep(CATCH_UP).await;
        Ok(())
    }

    /// Client addresses of all other members.
    pub(super) fn all_but(&self, index: usize) -> Vec<SocketAddr> {
        self.addresses.iter().enumerate().filter(|(at, _)| *at != index).map(|(_, member)| member.clients).collect()
    }

    pub(super) fn kill(&mut self, index: usize) -> io::Result<()> {
        match &mut self.members[index] {
            Member::Coordinator(server) => server.kill(),
            Member::Etcd(process) => {
                process.child.kill()?;
                process.child.wait()?;
            }
        }
        Ok(())
    }

    /// Signals without a shell, whose start would count towards the failover.
    pub(super) fn freeze(&self, index: usize) -> anyhow::Result<()> {
        let process = Pid::from_raw(self.members[index].process_id().cast_signed()).context("invalid process id")?;
        Ok(kill_process(process, Signal::STOP)?)
    }

    /// Restarts a killed member with its existing data.
    pub(super) fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        self.members[index] = Member::start(self.kind, &self.program, &self.folder, &self.addresses, index)?;
        Ok(())
    }

    /// Total resource usage of the members so far.
    pub(super) fn usage(&self) -> anyhow::Result<Usage> {
        self.members.iter().try_fold(Usage::default(), |sum, member| Ok(sum + Usage::of(member.process_id())?))
    }
}

pub(super) fn free_addresses() -> Vec<MemberAddress> {
    (0..MEMBERS).map(|_| MemberAddress { clients: free_address(), members: free_address() }).collect()
}
