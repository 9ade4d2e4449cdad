//! Reads files in sources as blobs, so that all that serves a replica serves them too.
//!
//! A node keeps no list of them. It asks the leader when one is read, and again each second while that goes on.

mod block_cache;
pub(crate) mod bucket;
pub(crate) mod folder;
pub(crate) mod hashes;
pub(crate) mod items;
mod open_file;
pub(crate) mod place;
pub(crate) mod rules;
pub(crate) mod sample;

pub(crate) use place::Place;

use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::{Blob, OpenFiles, OutsideFile as _},
        disk::{DataLayout, DiskSpace},
        outside::OutsideLocation,
    },
};
use block_cache::BlockCache;
use hashes::Hashes;
use microtome_client::{Client, ClientError};
use microtome_incoming_http::Reloadable;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem,
    internal::sources::{OpenOrder, SourceCall, SourceMaterial},
};
use moka::policy::EvictionPolicy;
use open_file::SourceFile;
use parking_lot::RwLock;
use serde::de::DeserializeOwned;
use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::{Notify, Semaphore};

const OPEN_MAX: u64 = 4_096;
/// An open file keeps its disk from being unmounted.
const OPEN_FOR: Duration = Duration::from_secs(30);
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a reader waits for a file to be opened. Opening goes on without it.
const PATIENCE: Duration = Duration::from_secs(8);
const REHASHED_AT_ONCE: usize = 2;

/// The nodes' part of the configuration of sources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourcesConfig {
    /// By name.
    pub roots: Reloadable<BTreeMap<String, OutsideLocation>>,
    pub cache_bytes: u64,
}

type Opened = (Arc<SourceFile>, Arc<Blob>);

pub(crate) struct Sources {
    pub(crate) roots: Reloadable<BTreeMap<String, OutsideLocation>>,
    /// By space.
    pub(crate) places: RwLock<BTreeMap<String, Arc<Place>>>,
    /// Notified when the leader may have news.
    pub(crate) poll_due: Notify,
    /// Known after the registration.
    pub(crate) node: RwLock<Option<NodeId>>,
    hashes: PathBuf,
    cache: Arc<BlockCache>,
    client: Client,
    open_files: Arc<OpenFiles>,
    open: moka::sync::Cache<MaterialId, Opened>,
    /// Lets the readers of a file share one question to the leader.
    opening: moka::future::Cache<MaterialId, Result<(), Problem>>,
    rehashing: Semaphore,
}

impl Sources {
    /// Blocks.
    pub(crate) fn new(
        config: &SourcesConfig,
        layout: &DataLayout,
        space: &Arc<DiskSpace>,
        client: &Client,
        open_files: &Arc<OpenFiles>,
    ) -> Arc<Self> {
        let open = moka::sync::Cache::builder()
            .max_capacity(OPEN_MAX)
            .time_to_idle(OPEN_FOR)
            .eviction_policy(EvictionPolicy::lru());
        Arc::new(Self {
            roots: config.roots.clone(),
            places: RwLock::default(),
            poll_due: Notify::new(),
            node: RwLock::default(),
            hashes: layout.sources().join("hashes"),
            cache: Arc::new(BlockCache::new(layout.sources().join("cache"), config.cache_bytes, space)),
            client: client.with_deadline(LEADER_TIMEOUT),
            open_files: Arc::clone(open_files),
            open: open.eviction_listener(|_, (_, blob): Opened, _| blob.close()).build(),
            opening: moka::future::Cache::new(0),
            rehashing: Semaphore::new(REHASHED_AT_ONCE),
        })
    }

    pub(crate) async fn ask<T: DeserializeOwned>(&self, call: SourceCall) -> Result<T, Problem> {
        let node =
            self.node.read().clone().ok_or_else(|| Problem::new(Code::NotReady, "the node is not registered yet"))?;
        let client = if matches!(call, SourceCall::Upkeep(..)) {
            self.client.with_deadline(12 * LEADER_TIMEOUT)
        } else {
            self.client.clone()
        };
        Ok(Box::pin(client.source_call(&node, &call)).await?)
    }

    /// Returns a file that has been [opened](Self::open).
    pub(crate) fn get(&self, id: &MaterialId) -> Option<Arc<Blob>> {
        self.open.get(id).map(|(_, blob)| blob)
    }

    /// Opens a material if this node is to read it from a source.
    pub(crate) async fn open(self: &Arc<Self>, id: &MaterialId) -> Result<(), Problem> {
        match self.open.get(id) {
            Some((file, _)) if file.is_current() => return Ok(()),
            None if self.places.read().is_empty() => return Ok(()),
            _ => {}
        }
        let sources = Arc::clone(self);
        let material = id.clone();
        let opening = tokio::spawn(async move {
            let opened = sources.opening.get_with_by_ref(&material, Box::pin(sources.refresh(&material))).await;
            sources.opening.invalidate(&material).await;
            opened
        });
        match tokio::time::timeout(PATIENCE, opening).await {
            Ok(Ok(opened)) => opened,
            _ => Err(Problem::new(Code::NotReady, format!("this node is still verifying {id} in its source"))),
        }
    }

    async fn refresh(self: &Arc<Self>, id: &MaterialId) -> Result<(), Problem> {
        let known = self.open.get(id).map(|(file, _)| file);
        let order = match self.ask::<Option<OpenOrder>>(SourceCall::Open(id.clone())).await {
            Ok(order) => order,
            Err(problem) if problem.code == Code::Conflict => {
                self.open.invalidate(id);
                return Err(Problem { way_out: problem.way_out, ..Problem::new(Code::Unavailable, problem.detail) });
            }
            // Like a replica, an open file is served while no coordinator answers.
            Err(_) => {
                known.inspect(|file| file.confirm());
                return Ok(());
            }
        };
        let place = order.as_ref().and_then(|order| self.places.read().get(&order.space).cloned());
        let (Some(order), Some(place)) = (order, place) else {
            self.open.invalidate(id);
            return Ok(());
        };
        if let Some(file) = known
            && file.serves(&place, &order.file)
        {
            file.confirm();
            return Ok(());
        }
        let opened = self.open_as_ordered(&place, order).await;
        let opened = opened.map_err(|error| Problem {
            way_out: "Try again after the next scan. An administrator sees more with 'microtome status'.".to_owned(),
            ..Problem::new(Code::Unavailable, format!("{id}: {}", place.fail(id, &error)))
        })?;
        self.open.insert(id.clone(), opened);
        Ok(())
    }

    /// The caller closes it. Its hashes may be with a former keeper, and are then made again.
    pub(crate) async fn open_for_keeper(
        self: &Arc<Self>,
        place: &Arc<Place>,
        file: SourceMaterial,
    ) -> io::Result<Arc<Blob>> {
        let order = OpenOrder { space: String::new(), file, peers: Vec::new(), ticket: None };
        Ok(self.open_as_ordered(place, order).await?.1)
    }

    async fn open_as_ordered(self: &Arc<Self>, place: &Arc<Place>, order: OpenOrder) -> io::Result<Opened> {
        // An object fails as a whole, so a sample tells. A file of a folder is left to the keeper, which reads all of it.
        if order.file.has_failed && place.is_bucket() {
            let place = Arc::clone(place);
            let item = order.file.item.clone();
            blocking(move || sample::sample(&place, &item)).await?;
            let _ = self.ask::<()>(SourceCall::Read(order.file.material.clone(), None)).await;
        }
        if let Some(blake3) = &order.file.blake3 {
            let folder = self.hashes_of(blake3)?;
            if !tokio::fs::try_exists(&folder).await? {
                let hashes = self.obtain_hashes(place, &order, blake3).await?;
                blocking(move || hashes.store(&folder)).await?;
            }
        }
        let sources = Arc::clone(self);
        let place = Arc::clone(place);
        blocking(move || SourceFile::open(&sources, &place, order.file)).await
    }

    /// Asks the other readers, and reads the whole file only if none has them.
    async fn obtain_hashes(&self, place: &Arc<Place>, order: &OpenOrder, blake3: &str) -> io::Result<Hashes> {
        for peer in &order.peers {
            if let Ok(bytes) = self.fetch_hashes(peer, order, blake3).await
                && let Some(hashes) = Hashes::from_bytes(order.file.size, &bytes)
                && hashes.blake3() == blake3
            {
                return Ok(hashes);
            }
        }
        let _turn = self.rehashing.acquire().await;
        let place = Arc::clone(place);
        let item = order.file.item.clone();
        let hashes = blocking(move || Hashes::compute(&place, &item, &|_| Ok(()))).await?;
        if hashes.blake3() == blake3 { Ok(hashes) } else { Err(place::changed()) }
    }

    async fn fetch_hashes(&self, peer: &str, order: &OpenOrder, blake3: &str) -> Result<Vec<u8>, ClientError> {
        let ticket = order.ticket.clone().map(|ticket| ticket.0);
        let client = self.client.with_token_for_nodes(Arc::new(move || ticket.clone()));
        let mut response = client.source_hashes(peer, &order.file.material, blake3).await?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await?
            && bytes.len() < Hashes::len_max(order.file.size)
        {
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }

    /// The folder for the hashes of a file.
    pub(crate) fn hashes_of(&self, blake3: &str) -> io::Result<PathBuf> {
        let name = blake3::Hash::from_hex(blake3).map_err(io::Error::other)?.to_hex();
        Ok(self.hashes.join(&name[..2]).join(name.as_str()))
    }

    /// Has each open file looked up again before it is read.
    pub(crate) fn expect_changes(&self) {
        self.open.iter().for_each(|(_, (file, _))| file.expire());
    }

    pub(crate) fn close_idle_files(&self) {
        self.open.run_pending_tasks();
    }
}
