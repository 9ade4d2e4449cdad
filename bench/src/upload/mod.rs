//! Single and concurrent uploads and clones, compared with nginx, two tus servers and a plain copy. All use the same
//! file and disk, with fsync.

pub(crate) mod direct_io_copy;
mod minimal_receiver;
mod output;
mod send;
pub(crate) mod test_file;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use microtome_client::Client;
use microtome_proto::deletion::DeleteOptions;
use microtome_proto::material::{CreateMaterial, PatchMaterial};
use microtome_proto::{Code, MaterialId};

use crate::CommonArgs;
use crate::local_cluster::{Fleet, stored_file};
use crate::prefault;
use crate::process::Usage;
use crate::report::note;
use crate::servers::{Dav, TusServer};
use crate::stats::Cost;
use output::{
    CLONE, COLD_COPY, COPY, DIRECT_COPY, MINIMAL_RECEIVER, Measurement, PUT, RUSTUS, Report, TUS_NODE, UPLOAD,
};
use send::{FileBody, send};
use test_file::{evict, stamp, through_cache, write_random};

/// Time limit of a clone or deletion.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Chosen so that neither the delay nor the cost of polling affects the result.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PIECE: usize = 1 << 20;

#[derive(Debug, Args)]
pub(crate) struct Upload {
    /// File size; the disk needs four times this, plus three times for each additional concurrent file
    #[arg(long, default_value_t = 1024, value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    size_mb: u64,
    /// Number of files sent and copied concurrently
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    at_once: u32,
    #[command(flatten)]
    common: CommonArgs,
}

pub(crate) async fn run(options: &Upload) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let folder = temporary.path();
    let size = options.size_mb << 20;
    note(&format!("writing a file of {} MiB", options.size_mb));
    let original = folder.join("original");
    write_random(&original, size)?;
    let fleet = Fleet::start(&program, folder, 2).await?;
    let peers = UploadPeers {
        nginx: Dav::start(&folder.join("nginx"))?,
        rustus: TusServer::rustus(&folder.join("rustus"))?,
        node: TusServer::node(&folder.join("tus-node"))?,
    };
    let mut bench = Bench { size, at_once: options.at_once, measurements: Vec::new(), round: 0 };
    for round in 0..options.common.rounds {
        note(&format!("round {} of {}", round + 1, options.common.rounds));
        bench.round = round;
        stamp(&original, round)?;
        // Alternate the order between rounds.
        if round % 2 == 0 {
            bench.copies(&fleet, &original, folder).await?;
            bench.peers(&peers, &original)?;
        }
        let materials = bench.upload(&fleet, &original).await?;
        bench.clones(&fleet, &materials).await?;
        remove(&fleet.cluster, &materials).await?;
        if round % 2 == 1 {
            bench.peers(&peers, &original)?;
            bench.copies(&fleet, &original, folder).await?;
        }
    }
    Report::new(size, options.at_once, bench.measurements).show(options.common.json)
}

/// What one upload of `file` takes. It is deleted afterwards.
pub(crate) async fn cost(fleet: &Fleet, file: &Path) -> anyhow::Result<Cost> {
    let bench = Bench { size: file.metadata()?.len(), at_once: 1, measurements: Vec::new(), round: 0 };
    let before = fleet.usage()?;
    let started = Instant::now();
    let materials = bench.store(fleet, file).await?;
    let cost = Cost { elapsed_s: started.elapsed().as_secs_f64(), cpu_s: fleet.usage()?.cpu_s - before.cpu_s };
    remove(&fleet.cluster, &materials).await?;
    Ok(cost)
}

/// The peers that are installed.
struct UploadPeers {
    nginx: Option<Dav>,
    rustus: Option<TusServer>,
    node: Option<TusServer>,
}

struct Bench {
    size: u64,
    at_once: u32,
    measurements: Vec<Measurement>,
    round: u32,
}

impl Bench {
    fn record(&mut self, what: &'static str, seconds: f64, before: Usage, after: Usage) {
        let bytes = (self.size * u64::from(self.at_once)) as f64;
        self.measurements.push(Measurement {
            what,
            round: self.round,
            seconds,
            mb_per_s: bytes / seconds / 1e6,
            cpu_s_per_gb: (after.cpu_s - before.cpu_s) / bytes * 1e9,
            resident_mb: after.resident_bytes as f64 / 1e6,
        });
    }

    /// Runs `action` concurrently, once per file.
    fn each<T: Send>(&self, action: impl Fn(u32) -> anyhow::Result<T> + Sync) -> anyhow::Result<Vec<T>> {
        let panicked = || anyhow::anyhow!("a benchmark thread panicked");
        thread::scope(|scope| {
            let action = &action;
            let threads: Vec<_> = (0..self.at_once).map(|number| scope.spawn(move || action(number))).collect();
            threads.into_iter().map(|thread| thread.join().map_err(|_| panicked())?).collect()
        })
    }

    /// Measures the baselines: copying the cached original, as an upload does, and copying a freshly uploaded, unread
    /// file, as a clone does.
    async fn copies(&mut self, fleet: &Fleet, original: &Path, folder: &Path) -> anyhow::Result<()> {
        self.copy(COPY, folder, |_, to| through_cache(original, to))?;
        self.receive_minimally(original, folder)?;
        let size = self.size;
        self.cold_copy(DIRECT_COPY, fleet, original, folder, |from, to| direct_io_copy::copy(from, to, size)).await?;
        self.cold_copy(COLD_COPY, fleet, original, folder, through_cache).await
    }

    fn receive_minimally(&mut self, original: &Path, folder: &Path) -> anyhow::Result<()> {
        let (to, started) = (|number: u32| folder.join(format!("copy-{number}")), Instant::now());
        let cpu_s = self.each(|number| Ok(minimal_receiver::transfer(original, &to(number), self.size)?))?;
        let used = Usage { cpu_s: cpu_s.iter().sum(), ..Usage::default() };
        self.record(MINIMAL_RECEIVER, started.elapsed().as_secs_f64(), Usage::default(), used);
        Ok((0..self.at_once).try_for_each(|number| fs::remove_file(to(number)))?)
    }

    /// Uploads the file again first, because a virtual machine's host may serve a second read from its cache.
    async fn cold_copy(
        &mut self,
        what: &'static str,
        fleet: &Fleet,
        original: &Path,
        folder: &Path,
        copy: impl Fn(&Path, &Path) -> anyhow::Result<()> + Sync,
    ) -> anyhow::Result<()> {
        let materials = self.store(fleet, original).await?;
        wait_for_replicas(&fleet.cluster, &materials, 1).await?;
        let stored = materials.iter().map(|id| stored_file(folder, id)).collect::<anyhow::Result<Vec<_>>>()?;
        stored.iter().try_for_each(|file| evict(file))?;
        self.copy(what, folder, |number, to| copy(&stored[number as usize], to))?;
        remove(&fleet.cluster, &materials).await
    }

    fn copy(
        &mut self,
        what: &'static str,
        folder: &Path,
        copy: impl Fn(u32, &Path) -> anyhow::Result<()> + Sync,
    ) -> anyhow::Result<()> {
        let to = |number: u32| folder.join(format!("copy-{number}"));
        prefault::warm()?;
        let before = Usage::own()?;
        let started = Instant::now();
        self.each(|number| copy(number, &to(number)))?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(what, seconds, before, Usage::own()?);
        (0..self.at_once).try_for_each(|number| fs::remove_file(to(number)))?;
        Ok(())
    }

    fn peers(&mut self, peers: &UploadPeers, original: &Path) -> anyhow::Result<()> {
        if let Some(nginx) = &peers.nginx {
            self.put(nginx, original)?;
        }
        for (name, peer) in [(RUSTUS, &peers.rustus), (TUS_NODE, &peers.node)] {
            if let Some(peer) = peer {
                self.tus(name, peer, original)?;
            }
        }
        Ok(())
    }

    /// Times from the first byte until the files are durable. nginx responds without an fsync.
    fn put(&mut self, nginx: &Dav, file: &Path) -> anyhow::Result<()> {
        prefault::warm()?;
        let before = nginx.usage()?;
        let started = Instant::now();
        let all = self.each(|number| {
            send(nginx.address(), "PUT", &format!("/file-{number}"), &[], &FileBody::whole(file)?)?;
            let stored = nginx.root().join(format!("file-{number}"));
            File::open(&stored)?.sync_all()?;
            Ok(stored)
        })?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(PUT, seconds, before, nginx.usage()?);
        Ok(all.into_iter().try_for_each(fs::remove_file)?)
    }

    /// Times from creation until the files are durable. Syncs once at the end, which is faster for the peers than
    /// syncing each request.
    fn tus(&mut self, name: &'static str, peer: &TusServer, file: &Path) -> anyhow::Result<()> {
        prefault::warm()?;
        let before = peer.usage()?;
        let started = Instant::now();
        let all = self.each(|_| {
            let length = self.size.to_string();
            let headers = [("Tus-Resumable", "1.0.0"), ("Upload-Length", length.as_str())];
            let created = send(peer.address(), "POST", "/files", &headers, &FileBody { file, range: 0..0 })?;
            let location = created.lines().find_map(|line| line.strip_prefix("location: ")).context("no location")?;
            let id = location.trim().rsplit('/').next().context("invalid location")?;
            let mut start = 0;
            while start < self.size {
                let end = start.saturating_add(peer.body_max).min(self.size);
                patch(peer.address(), &format!("/files/{id}"), &FileBody { file, range: start..end })?;
                start = end;
            }
            let stored = peer.stored(id);
            let whole = File::open(&stored)?;
            whole.sync_all()?;
            ensure!(whole.metadata()?.len() == self.size, "{name} stored an incomplete file");
            Ok(stored)
        })?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(name, seconds, before, peer.usage()?);
        Ok(all.into_iter().try_for_each(fs::remove_file)?)
    }

    /// Times from the first request until the node confirms that each file is durable and hashed.
    async fn upload(&mut self, fleet: &Fleet, file: &Path) -> anyhow::Result<Vec<MaterialId>> {
        prefault::warm()?;
        let before = fleet.usage()?;
        let started = Instant::now();
        let materials = self.store(fleet, file).await?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(UPLOAD, seconds, before, fleet.usage()?);
        Ok(materials)
    }

    async fn store(&self, fleet: &Fleet, file: &Path) -> anyhow::Result<Vec<MaterialId>> {
        let request = CreateMaterial {
            name: "original".into(),
            size: self.size,
            population: Some(1),
            ..CreateMaterial::default()
        };
        let created = (0..self.at_once).map(|_| fleet.cluster.create_material(&request));
        let created = try_join_all(created).await?;
        let body = FileBody::whole(file)?;
        tokio::task::block_in_place(|| {
            self.each(|number| {
                let url = created[number as usize].upload_url.as_ref().context("the material has no upload URL")?;
                let rest = url.trim_start_matches("http://");
                let (address, path) = rest.split_once('/').context("the upload URL has no path")?;
                patch(address.parse()?, &format!("/{path}"), &body)
            })
        })?;
        Ok(created.into_iter().map(|material| material.id).collect())
    }

    /// Times from raising the population until the second replicas are verified.
    async fn clones(&mut self, fleet: &Fleet, materials: &[MaterialId]) -> anyhow::Result<()> {
        // The coordinator must know about the first replicas before the population is raised.
        wait_for_replicas(&fleet.cluster, materials, 1).await?;
        prefault::warm()?;
        let before = fleet.usage()?;
        let started = Instant::now();
        let patch = PatchMaterial { population: Some(2), ..PatchMaterial::default() };
        try_join_all(materials.iter().map(|id| fleet.cluster.patch_material(id, &patch))).await?;
        wait_for_replicas(&fleet.cluster, materials, 2).await?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(CLONE, seconds, before, fleet.usage()?);
        Ok(())
    }
}

/// Sends a byte range in a tus PATCH.
fn patch(address: SocketAddr, path: &str, body: &FileBody<'_>) -> anyhow::Result<()> {
    let offset = body.range.start.to_string();
    let headers = [
        ("Tus-Resumable", "1.0.0"),
        ("Upload-Offset", offset.as_str()),
        ("Content-Type", "application/offset+octet-stream"),
    ];
    send(address, "PATCH", path, &headers, body).map(|_| ())
}

async fn wait_for_replicas(cluster: &Client, materials: &[MaterialId], count: u32) -> anyhow::Result<()> {
    let started = Instant::now();
    for material in materials {
        while cluster.material(material).await?.population_live < count {
            if started.elapsed() > TIMEOUT {
                bail!("fewer than {count} replicas after {} s", TIMEOUT.as_secs());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Deletes materials and waits until their bytes are gone, so that the next round finds free space and a quiet disk.
async fn remove(cluster: &Client, materials: &[MaterialId]) -> anyhow::Result<()> {
    let mut options = DeleteOptions::default();
    options.for_good = Some(true);
    try_join_all(materials.iter().map(|id| cluster.delete_material_with(id, &options))).await?;
    let started = Instant::now();
    for material in materials {
        loop {
            match cluster.material(material).await {
                Err(error) if error.code() == Some(Code::NotFound) => break,
                Err(error) => return Err(error.into()),
                Ok(_) if started.elapsed() > TIMEOUT => bail!("{material} is not deleted"),
                Ok(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
    Ok(())
}
