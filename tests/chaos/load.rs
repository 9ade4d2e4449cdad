//! Background uploads, reads and deletes, with a ledger of acknowledged operations.

use crate::{
    chaos::{invariants, multipart_uploads::PartUploader},
    support::harness::{Bytes, Cluster, noise, token},
};
use microtome_client::{Acknowledged, Client, ClientError, Upload};
use microtome_proto::{Code, MaterialId, deletion::DeleteOptions, material::CreateMaterial};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::task::JoinSet;

const UPLOADERS: u64 = 3;
const READERS: u64 = 4;
pub const LEN_MAX: usize = 3 << 20;
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// An uploaded file. Its contents are regenerated from the seed.
#[derive(Debug, Clone)]
pub struct UploadedFile {
    pub seed: u64,
    pub len: usize,
    /// Deletion was requested, with any outcome.
    pub deleting: bool,
    /// The deletion was acknowledged.
    pub deleted: bool,
}

impl UploadedFile {
    pub fn bytes(&self) -> Vec<u8> {
        noise(self.len, self.seed)
    }
}

/// Acknowledged operations and observed errors.
#[derive(Debug, Default)]
pub struct History {
    pub files: Mutex<BTreeMap<MaterialId, UploadedFile>>,
    pub failed_uploads: AtomicU64,
    pub reads: AtomicU64,
    pub refused_reads: AtomicU64,
    pub wrong: Mutex<Vec<String>>,
    pub lost: Mutex<Vec<String>>,
    /// The data folders of the nodes.
    disks: Vec<PathBuf>,
    /// Ids of all created materials.
    created: Mutex<BTreeSet<MaterialId>>,
    /// All created upload parts, concatenated or not.
    pub parts: Mutex<BTreeSet<MaterialId>>,
    /// Invariant violations.
    pub violations: Mutex<BTreeSet<String>>,
}

impl History {
    pub fn record_created(&self, id: &MaterialId) {
        if !self.created.lock().unwrap().insert(id.clone()) {
            self.violations.lock().unwrap().insert(format!("{id} was assigned to two materials"));
        }
    }

    /// At the moment of an acknowledgement, any one node could be destroyed for good.
    pub fn require_two_copies(&self, id: &MaterialId) {
        let has_copy = |disk: &&PathBuf| disk.join("materials").join(id.as_str()).join("file").exists();
        let copies = self.disks.iter().filter(has_copy).count();
        if copies < 2 {
            self.violations.lock().unwrap().insert(format!("{id} was acknowledged with {copies} copies"));
        }
    }

    fn pick(&self, rng: &mut StdRng) -> Option<(MaterialId, UploadedFile)> {
        let files = self.files.lock().unwrap();
        let nth = rng.random_range(0..files.len().max(1));
        files.iter().nth(nth).map(|(id, file)| (id.clone(), file.clone()))
    }

    pub fn acknowledged(&self) -> usize {
        self.files.lock().unwrap().len()
    }
}

/// The running clients.
pub struct Load {
    pub history: Arc<History>,
    pub client: Client,
    tasks: JoinSet<()>,
}

impl Load {
    pub fn start(cluster: &Cluster, secret: &str, seed: u64) -> Self {
        let disks = cluster.nodes.iter().map(|node| node.data_dir.clone()).collect();
        let history = Arc::new(History { disks, ..History::default() });
        let mut tasks = JoinSet::new();
        let coordinators: Vec<_> = cluster.coordinators.iter().map(|server| server.url.clone()).collect();
        let all: Vec<_> = cluster.nodes.iter().map(|server| server.url.clone()).chain(coordinators.clone()).collect();
        for nth in 0..UPLOADERS {
            let client = Client::new(coordinators.clone(), Some(token(secret)));
            tasks.spawn(upload(client, Arc::clone(&history), seed * 1000 + nth));
        }
        tasks.spawn(PartUploader::new(cluster, secret, Arc::clone(&history)).run(seed * 1000 + 50));
        for nth in 0..READERS {
            let client = Client::new(all.clone(), Some(token(secret))).with_deadline(REQUEST_TIMEOUT);
            tasks.spawn(read(client, Arc::clone(&history), seed * 1000 + 100 + nth));
        }
        let client = invariants::client(cluster, secret);
        tasks.spawn(invariants::watch(client.clone(), Arc::clone(&history)));
        tasks.spawn(delete(client.clone(), Arc::clone(&history), seed * 1000 + 200));
        Self { history, client, tasks }
    }

    /// Stops all clients.
    pub async fn stop(mut self) -> Arc<History> {
        self.tasks.shutdown().await;
        self.history
    }
}

async fn upload(client: Client, history: Arc<History>, seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    for nth in 0.. {
        let file = UploadedFile {
            seed: seed * 100_000 + nth,
            len: (rng.random_range(1..LEN_MAX) >> rng.random_range(0..8_u32)).max(1),
            deleting: false,
            deleted: false,
        };
        let request = CreateMaterial {
            name: format!("{}.bin", file.seed),
            size: file.len as u64,
            media_type: None,
            blake3: None,
            population: Some(2),
            ..CreateMaterial::default()
        };
        let sent = async {
            let material = client.with_deadline(REQUEST_TIMEOUT).create_material(&request).await?;
            history.record_created(&material.id);
            let upload = Upload::new(&client, &material, Arc::new(Bytes(file.bytes())), &|_| ())?.unwrap();
            if upload.finish().await? == Acknowledged::AsWanted {
                history.require_two_copies(&material.id);
            }
            Ok::<_, ClientError>(material.id)
        };
        match sent.await {
            Ok(id) => drop(history.files.lock().unwrap().insert(id, file)),
            Err(_) => drop(history.failed_uploads.fetch_add(1, Ordering::Relaxed)),
        }
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..300))).await;
    }
}

async fn read(client: Client, history: Arc<History>, seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    loop {
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..20))).await;
        let Some((id, file)) = history.pick(&mut rng) else { continue };
        let start = rng.random_range(0..file.len);
        let end = (start + 1 + rng.random_range(0..400_000)).min(file.len);
        history.reads.fetch_add(1, Ordering::Relaxed);
        let got = async {
            let mut stream = client.file(&id, Some(start as u64..end as u64)).await?;
            let mut got = Vec::new();
            while let Some(piece) = stream.chunk().await? {
                got.extend_from_slice(&piece);
            }
            Ok::<_, ClientError>(got)
        };
        match got.await {
            Ok(got) if got == file.bytes()[start..end] => {}
            Ok(got) => {
                let message = format!("{id}, bytes {start} to {end}: got {} bytes with wrong contents", got.len());
                history.wrong.lock().unwrap().push(message);
            }
            // A material must exist unless its deletion was requested.
            Err(error) if error.code() == Some(Code::NotFound) => {
                let files = history.files.lock().unwrap();
                if files.get(&id).is_some_and(|file| !file.deleting) {
                    history.lost.lock().unwrap().push(format!("{id}: {error}"));
                }
            }
            Err(_) => drop(history.refused_reads.fetch_add(1, Ordering::Relaxed)),
        }
    }
}

async fn delete(client: Client, history: Arc<History>, seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    loop {
        tokio::time::sleep(Duration::from_millis(rng.random_range(500..2500))).await;
        let Some((id, _)) = history.pick(&mut rng) else { continue };
        let mark = |mark: fn(&mut UploadedFile)| {
            if let Some(file) = history.files.lock().unwrap().get_mut(&id) {
                mark(file);
            }
        };
        mark(|file| file.deleting = true);
        let mut options = DeleteOptions::default();
        options.for_good = Some(rng.random());
        if client.delete_material_with(&id, &options).await.is_ok() {
            mark(|file| file.deleted = true);
        }
    }
}
