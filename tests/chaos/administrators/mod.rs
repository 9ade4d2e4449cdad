//! Seeded histories in which administrators back up, restore, hold, archive, drain, replicate, take over and watch, while servers are
//! killed and folders are damaged or rolled back. The invariants are checked after each step.

mod invariants;
mod source;
mod standby;
mod steps;

use crate::support::harness::{Cluster, eventually, loopback};
use microtome_proto::MaterialId;
use rand::{SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};
use std::{future::ready, time::Instant};
use steps::Step;

const SERVERS: usize = 3;

/// An acknowledged file, as its users left it.
#[derive(Clone)]
struct File {
    id: MaterialId,
    bytes: Vec<u8>,
    name: String,
    key: Option<String>,
    is_held: bool,
    expires: bool,
    is_on_second_site: bool,
    /// Whether the last check found it only among the recoverable files.
    awaits_recovery: bool,
}

struct History {
    cluster: Cluster,
    second_site: Cluster,
    standby: Cluster,
    archive: tempfile::TempDir,
    shelf: source::Shelf,
    rng: StdRng,
    files: Vec<File>,
    deleted: Vec<MaterialId>,
    awaits_review: bool,
}

impl History {
    async fn start(seed: u64) -> Self {
        let archive = tempfile::tempdir().unwrap();
        let shelf = source::Shelf::new();
        let settings = format!(
            "[alerts]\ndisk_percent = 99\n[archives.cold]\nlocation = {:?}\n[sources.shelf]\nlocation = {:?}\n",
            archive.path(),
            shelf.folder.path()
        );
        Self {
            cluster: Cluster::start_with(&loopback(SERVERS), &loopback(SERVERS), &settings, None).await,
            second_site: Cluster::start(1, 2).await,
            standby: Cluster::start(1, 2).await,
            archive,
            shelf,
            rng: StdRng::seed_from_u64(seed),
            files: Vec::new(),
            deleted: Vec::new(),
            awaits_review: false,
        }
    }

    /// Returns what a command prints, whether or not it succeeds.
    fn output(&self, arguments: &[&str]) -> String {
        String::from_utf8(self.cluster.command(arguments).stdout).unwrap()
    }

    fn succeeds(&self, arguments: &[&str]) -> bool {
        let output = self.cluster.command(arguments);
        if !output.status.success() {
            eprintln!("{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        }
        output.status.success()
    }

    /// Repeats a command until it succeeds, as its errors advise while servers return.
    async fn insist(&self, arguments: &[&str]) {
        eventually(&arguments.join(" "), || ready(self.succeeds(arguments).then_some(()))).await;
    }

    async fn play(&mut self, seed: u64, steps: &[Step]) {
        for step in steps {
            eprintln!("seed {seed}: {step:?}");
            self.take(*step).await;
            self.check_status();
            self.check_files().await;
            self.check_source().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_data_survives_administrators() {
    for seed in super::seeds(&[1]) {
        let (mut history, started) = (History::start(seed).await, Instant::now());
        let shelf = history.shelf.folder.path().to_str().unwrap();
        history.insist(&["spaces", "attach", "shelf", shelf, "--scan-every=5s"]).await;
        history
            .play(
                seed,
                &[
                    Step::Put,
                    Step::Put,
                    Step::Watch,
                    Step::Backup,
                    Step::CopyFolders,
                    Step::Put,
                    Step::Hold,
                    Step::Replicate,
                ],
            )
            .await;
        loop {
            let mut steps = Step::ALL;
            steps.shuffle(&mut history.rng);
            history.play(seed, &steps).await;
            if started.elapsed() > super::seconds() {
                break;
            }
        }
        history.play(seed, &[Step::Recover, Step::Backup, Step::Replicate, Step::Mirror]).await;
        assert!(history.files.iter().all(|file| !file.awaits_recovery));
        eventually("all is well", || ready(history.check_status().then_some(()))).await;
    }
}
