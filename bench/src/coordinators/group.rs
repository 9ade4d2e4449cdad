//! A three-member consensus group on loopback, with one interface for Microtome and etcd.

use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use serde::Serialize;

use super::etcd;
use super::ours::{self, Ours};
use super::writes::Writes;
use crate::process::{Process, Usage};

pub(super) const MEMBERS: usize = 3;
/// Time allowed for a group to form or recover.
const WHOLE_WITHIN: Duration = Duration::from_secs(60);
const ASK_EVERY: Duration = Duration::from_millis(200);
/// Time for a restarted member to catch up.
const REST: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Microtome,
    Etcd,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Kind::Microtome => "microtome",
            Kind::Etcd => "etcd",
        })
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) clients: SocketAddr,
    /// Address for traffic between members (etcd only).
    pub(super) members: SocketAddr,
}

/// A running group, stopped on drop.
pub(super) struct Group {
    pub(super) kind: Kind,
    program: PathBuf,
    folder: PathBuf,
    places: Vec<Place>,
    members: Vec<Process>,
    pub(super) writes: Writes,
    /// The storage node of a Microtome group. Not included in resource usage.
    _beside: Option<Process>,
}

impl Group {
    /// Starts three coordinators, and a node to hold the materials that the writes update.
    pub(super) async fn ours(program: &Path, folder: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir_all(folder)?;
        let places = places()?;
        let members =
            (0..MEMBERS).map(|which| ours::start(program, folder, &places, which)).collect::<Result<_, _>>()?;
        let Ours { node, writes } = ours::stock(program, folder, &places).await?;
        Ok(Group {
            kind: Kind::Microtome,
            program: program.to_owned(),
            folder: folder.to_owned(),
            places,
            members,
            writes,
            _beside: Some(node),
        })
    }

    /// Starts three etcd members. Returns `None` if etcd is not installed.
    pub(super) fn etcd(program: &Path, folder: &Path) -> anyhow::Result<Option<Self>> {
        let Some(program) = etcd::find(program) else { return Ok(None) };
        std::fs::create_dir_all(folder)?;
        let places = places()?;
        let members =
            (0..MEMBERS).map(|which| etcd::start(&program, folder, &places, which)).collect::<Result<_, _>>()?;
        let writes = Writes::Put(etcd::puts());
        Ok(Some(Group { kind: Kind::Etcd, program, folder: folder.to_owned(), places, members, writes, _beside: None }))
    }

    /// Returns the leader's index and address.
    pub(super) async fn leader(&self) -> anyhow::Result<(usize, SocketAddr)> {
        let (kind, places) = (self.kind, self.places.clone());
        let found = tokio::task::spawn_blocking(move || match kind {
            Kind::Microtome => ours::leader(&places),
            Kind::Etcd => etcd::leader(&places),
        });
        let which = found.await??.with_context(|| format!("{kind} has no leader"))?;
        let place = self.places.get(which).context("the leader is not a member of the group")?;
        Ok((which, place.clients))
    }

    /// Waits until a write succeeds through every member.
    pub(super) async fn wait_until_whole(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        for place in &self.places {
            loop {
                let (writes, address) = (self.writes.clone(), place.clients);
                let Err(error) = tokio::task::spawn_blocking(move || writes.once(address)).await? else { break };
                if started.elapsed() > WHOLE_WITHIN {
                    bail!("{} at {address} accepts no writes: {error}", self.kind);
                }
                tokio::time::sleep(ASK_EVERY).await;
            }
        }
        tokio::time::sleep(REST).await;
        Ok(())
    }

    /// Client addresses of all other members.
    pub(super) fn all_but(&self, which: usize) -> Vec<SocketAddr> {
        self.places.iter().enumerate().filter(|(at, _)| *at != which).map(|(_, place)| place.clients).collect()
    }

    /// Kills a member and returns the time just before the kill.
    pub(super) fn kill(&mut self, which: usize) -> io::Result<Instant> {
        let killed = Instant::now();
        self.members[which].child.kill()?;
        self.members[which].child.wait()?;
        Ok(killed)
    }

    /// Restarts a killed member with its existing data.
    pub(super) fn revive(&mut self, which: usize) -> anyhow::Result<()> {
        self.members[which] = match self.kind {
            Kind::Microtome => ours::start(&self.program, &self.folder, &self.places, which)?,
            Kind::Etcd => etcd::start(&self.program, &self.folder, &self.places, which)?,
        };
        Ok(())
    }

    /// Total resource usage of the members so far.
    pub(super) fn usage(&self) -> anyhow::Result<Usage> {
        self.members.iter().try_fold(Usage::default(), |sum, member| Ok(sum + member.usage()?))
    }
}

/// Finds free ports.
fn places() -> io::Result<Vec<Place>> {
    // Keep all listeners open until the end, so that no port is returned twice.
    let bind = |_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let listeners = (0..2 * MEMBERS).map(bind).collect::<io::Result<Vec<_>>>()?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<Vec<_>>>()?;
    Ok(addresses.chunks_exact(2).map(|pair| Place { clients: pair[0], members: pair[1] }).collect())
}
