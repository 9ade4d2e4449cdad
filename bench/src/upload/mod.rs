//! Single and concurrent uploads, compared with nginx and a plain copy. All use the same file and disk, with fsync.

mod output;
mod send;
pub(crate) mod test_file;

use std::fs::{self, File};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::Args;
use futures_util::future::try_join_all;
use microtome_client::Client;
use microtome_proto::deletion::DeleteOptions;
use microtome_proto::material::CreateMaterial;
use microtome_proto::{Code, MaterialId};

use crate::CommonArgs;
use crate::local_cluster::Fleet;
use crate::prefault;
use crate::process::Usage;
use crate::report::note;
use crate::servers::Dav;
use crate::stats::Cost;
use output::{COPY, Measurement, PUT, Report, UPLOAD};
use send::send;
use test_file::{stamp, through_cache, write_random};

/// Time limit of a deletion.
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PIECE: usize = 1 << 20;

#[derive(Debug, Args)]
pub(crate) struct Upload {
    /// File size; the disk needs this once, and once more for each concurrent file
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
    let fleet = Fleet::start(&program, folder, 1).await?;
    let nginx = Dav::start(&folder.join("nginx"))?;
    let mut bench = Bench { size, at_once: options.at_once, measurements: Vec::new(), round: 0 };
    for round in 0..options.common.rounds {
        note(&format!("round {} of {}", round + 1, options.common.rounds));
        bench.round = round;
        stamp(&original, round)?;
        // Alternate the order between rounds.
        if round % 2 == 0 {
            bench.copy(&original, folder)?;
            nginx.iter().try_for_each(|nginx| bench.put(nginx, &original))?;
        }
        let materials = bench.upload(&fleet, &original).await?;
        remove(&fleet.cluster, &materials).await?;
        if round % 2 == 1 {
            nginx.iter().try_for_each(|nginx| bench.put(nginx, &original))?;
            bench.copy(&original, folder)?;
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

    fn copy(&mut self, original: &Path, folder: &Path) -> anyhow::Result<()> {
        let to = |number: u32| folder.join(format!("copy-{number}"));
        prefault::warm()?;
        let before = Usage::own()?;
        let started = Instant::now();
        self.each(|number| through_cache(original, &to(number)))?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(COPY, seconds, before, Usage::own()?);
        (0..self.at_once).try_for_each(|number| fs::remove_file(to(number)))?;
        Ok(())
    }

    /// Times from the first byte until the files are durable. nginx responds without an fsync.
    fn put(&mut self, nginx: &Dav, file: &Path) -> anyhow::Result<()> {
        prefault::warm()?;
        let before = nginx.usage()?;
        let started = Instant::now();
        let all = self.each(|number| {
            send(nginx.address(), "PUT", &format!("/file-{number}"), &[], file)?;
            let stored = nginx.root().join(format!("file-{number}"));
            File::open(&stored)?.sync_all()?;
            Ok(stored)
        })?;
        let seconds = started.elapsed().as_secs_f64();
        self.record(PUT, seconds, before, nginx.usage()?);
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
        let headers =
            [("Tus-Resumable", "1.0.0"), ("Upload-Offset", "0"), ("Content-Type", "application/offset+octet-stream")];
        tokio::task::block_in_place(|| {
            self.each(|number| {
                let url = created[number as usize].upload_url.as_ref().context("the material has no upload URL")?;
                let rest = url.trim_start_matches("http://");
                let (address, path) = rest.split_once('/').context("the upload URL has no path")?;
                send(address.parse()?, "PATCH", &format!("/{path}"), &headers, file)
            })
        })?;
        Ok(created.into_iter().map(|material| material.id).collect())
    }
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
