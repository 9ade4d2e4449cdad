//! What users, administrators and machines do to a cluster.

use super::{File, History, SERVERS, invariants::files_under};
use crate::support::harness::{Server, blake3, eventually, noise};
use microtome_proto::page::PageQuery;
use rand::{Rng as _, seq::IteratorRandom as _};
use serde_json::json;
use std::{fs, future::ready, path::Path, process::Command};
use test_servers::Seen as _;

#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Put,
    Watch,
    Hold,
    ChangeExpiry,
    Archive,
    Delete,
    Replicate,
    Drain,
    Backup,
    Restore,
    Recover,
    KillNode,
    LoseReplica,
    /// Kills all coordinators, and takes the copies to which they are rolled back.
    CopyFolders,
    RollBackOne,
    RollBackAll,
    DamageLog,
    Mirror,
    /// The standby takes over, both sites work, and it hands back.
    TakeOver,
    /// All disks of the site lose their replicas at once.
    LoseDisks,
    LoseStandbyDisks,
    MoveInSource,
}

impl Step {
    pub(super) const ALL: [Self; 22] = {
        use Step::*;
        [
            Put,
            Watch,
            Hold,
            ChangeExpiry,
            Archive,
            Delete,
            Replicate,
            Drain,
            Backup,
            Restore,
            Recover,
            KillNode,
            LoseReplica,
            CopyFolders,
            RollBackOne,
            RollBackAll,
            DamageLog,
            Mirror,
            TakeOver,
            LoseDisks,
            LoseStandbyDisks,
            MoveInSource,
        ]
    };
}

fn replace_folder(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn roll_back(folder: &Path) {
    replace_folder(&folder.with_extension("copy"), folder);
}

fn damage_log(folder: &Path) {
    for path in files_under(&folder.join("log")) {
        let mut bytes = fs::read(&path).unwrap();
        bytes.iter_mut().skip(40).step_by(500).for_each(|byte| *byte ^= 1);
        fs::write(path, bytes).unwrap();
    }
}

impl History {
    pub(super) async fn take(&mut self, step: Step) {
        let server = self.rng.random_range(0..SERVERS);
        match step {
            Step::Put => self.upload(false).await,
            Step::Watch => self.upload(true).await,
            Step::Hold => {
                let nth = self.choose(|_, file| !file.is_held).await;
                self.insist(&["materials", "hold", self.files[nth].id.as_str(), "--legal", "Claim 17"]).await;
                self.files[nth].is_held = true;
                self.rename_and_set_expiry(nth).await;
            }
            Step::ChangeExpiry => {
                let nth = self.choose(|_, file| !file.is_held).await;
                self.files[nth].expires ^= true;
                self.rename_and_set_expiry(nth).await;
            }
            Step::Archive => {
                let nth = self.choose(|_, file| file.key.is_none() || file.is_on_second_site).await;
                self.insist(&["materials", "archive", self.files[nth].id.as_str()]).await;
            }
            Step::Delete => {
                let nth = self.choose(|_, file| !file.is_held).await;
                let file = self.files.remove(nth);
                self.insist(&["rm", file.id.as_str()]).await;
                self.deleted.push(file.id);
            }
            Step::MoveInSource => self.move_in_source().await,
            Step::Mirror => self.mirror().await,
            Step::TakeOver => self.take_over_and_go_back().await,
            Step::LoseDisks => self.lose_disks(false).await,
            Step::LoseStandbyDisks => self.lose_disks(true).await,
            Step::Replicate => self.replicate().await,
            Step::Drain => {
                let node = &self.cluster.nodes[server];
                // A node with unknown files is never drained.
                let wait: &[&str] = if self.awaits_review { &[] } else { &["--wait"] };
                if self.succeeds(&[&["nodes", "drain", &node.name], wait].concat()) && !self.awaits_review {
                    assert!(
                        self.files
                            .iter()
                            .flat_map(|file| self.replicas(file))
                            .all(|folder| !folder.starts_with(&node.data_dir))
                    );
                }
                self.insist(&["nodes", "uncordon", &node.name]).await;
            }
            Step::Backup => self.insist(&["cluster", "backup", "cluster.backup"]).await,
            Step::Restore => self.restore().await,
            Step::Recover => self.recover().await,
            Step::KillNode => {
                self.cluster.nodes[server].kill();
                self.cluster.nodes[server].start();
                self.cluster.wait_for_nodes(SERVERS).await;
            }
            Step::LoseReplica => {
                let nth = self.choose(|history, file| history.replicas(file).len() >= 2).await;
                let file = &self.files[nth];
                // A surplus replica may be on its way out.
                let is_settled = self.cluster.client.material(&file.id).await.is_ok_and(|it| it.replicas.len() == 2);
                if let (true, [folder, _]) = (is_settled, &self.replicas(file)[..]) {
                    let _ = fs::remove_file(folder.join("file"));
                }
            }
            Step::CopyFolders => self.copy_folders().await,
            Step::RollBackOne => self.restart(server..server + 1, roll_back).await,
            Step::DamageLog => self.restart(server..server + 1, damage_log).await,
            Step::RollBackAll => {
                // Without a change since the copies, there would be nothing to notice.
                self.upload(false).await;
                self.restart(0..SERVERS, roll_back).await;
                self.awaits_review = true;
            }
        }
    }

    /// Returns a known file that fits, or else a new one.
    pub(super) async fn choose(&mut self, fits: impl Fn(&Self, &File) -> bool) -> usize {
        let fitting: Vec<_> = (0..self.files.len())
            .filter(|nth| !self.files[*nth].awaits_recovery && fits(self, &self.files[*nth]))
            .collect();
        if fitting.is_empty() {
            self.upload(true).await;
        }
        fitting.into_iter().choose(&mut self.rng).unwrap_or(self.files.len() - 1)
    }

    /// The scanner reuses one name, and each scan is larger than the one before.
    pub(super) async fn upload(&mut self, is_watched: bool) {
        let number = self.files.len() + self.deleted.len();
        let (bytes, key) = (noise(20_000 + number, self.rng.random()), (!is_watched).then(|| format!("{number}.bin")));
        let folder = self.cluster.dir.path().join(if is_watched { "scanner" } else { "desk" });
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("scan.bin"), &bytes).unwrap();
        match &key {
            Some(key) => {
                self.insist(&["put", "desk/scan.bin", "--space", "lab", "--path", key, "--expires-in", "30d"]).await;
            }
            None => self.insist(&["watch", "scanner", "--once", "--settled", "1s"]).await,
        }
        let material = eventually("the upload is listed", || async {
            let all = self.cluster.client.materials(&PageQuery { limit: Some(1_000), cursor: None }).await.seen()?;
            all.items.into_iter().find(|material| material.blake3 == Some(blake3(&bytes)))
        })
        .await;
        self.files.push(File {
            id: material.id,
            bytes,
            name: material.name,
            key,
            is_held: false,
            expires: !is_watched,
            is_on_second_site: false,
            awaits_recovery: false,
        });
    }

    async fn rename_and_set_expiry(&mut self, nth: usize) {
        self.files[nth].name = format!("{}.bin", self.rng.random::<u64>());
        let file = &self.files[nth];
        let patch = json!({ "name": file.name, "expires_in_s": file.expires.then_some(40 * 86_400) });
        self.cluster.client.patch_material(&file.id, &serde_json::from_value(patch).unwrap()).await.unwrap();
        eventually("the change has reached the disks", || ready(self.is_described(file).then_some(()))).await;
    }

    async fn replicate(&mut self) {
        let arguments = ["cluster", "replicate", "lab", "--delete", "--to", &self.second_site.coordinators[0].url];
        if self.awaits_review {
            self.succeeds(&arguments);
            return;
        }
        if !self.succeeds(&arguments) {
            self.insist(&[&arguments[..], &["--accept-restore"]].concat()).await;
        }
        self.files.iter_mut().for_each(|file| file.is_on_second_site = true);
    }

    /// Kills these coordinators, changes their folders, and waits until all follow again.
    async fn restart(&mut self, which: std::ops::Range<usize>, change: impl Fn(&Path)) {
        let coordinators = &mut self.cluster.coordinators[which];
        coordinators.iter_mut().for_each(Server::kill);
        coordinators.iter().for_each(|server| change(&server.data_dir));
        coordinators.iter_mut().for_each(Server::start);
        // Until the next write, the leader's figures may describe the folder as it was.
        self.cluster.wait_for_nodes(SERVERS).await;
        self.insist(&["nodes", "cordon", "node-1"]).await;
        self.insist(&["nodes", "uncordon", "node-1"]).await;
        eventually("all coordinators follow", || async {
            let coordinators = self.cluster.client.cluster().await.seen()?.coordinators;
            coordinators.iter().all(|one| one.live && one.lag == Some(0)).then_some(())
        })
        .await;
    }

    async fn copy_folders(&mut self) {
        self.restart(0..SERVERS, |folder| replace_folder(folder, &folder.with_extension("copy"))).await;
    }

    async fn restore(&mut self) {
        for coordinator in &mut self.cluster.coordinators {
            coordinator.kill();
            fs::remove_dir_all(&coordinator.data_dir).unwrap();
        }
        self.insist(&[
            "cluster",
            "restore",
            "cluster.backup",
            "--config",
            "cluster.toml",
            "--id",
            "1",
            "--data-dir",
            "coordinator-1",
        ])
        .await;
        self.cluster.coordinators.iter_mut().for_each(Server::start);
        for (id, coordinator) in (1..).zip(&self.cluster.coordinators).skip(1) {
            self.insist(&["coordinators", "add", &format!("{id}"), &coordinator.url]).await;
        }
        self.awaits_review = true;
        // Folders from before a restore are rejected.
        self.copy_folders().await;
    }

    pub(super) async fn recover(&mut self) {
        let commands: [&[&str]; 3] =
            [&["cluster", "recover"], &["cluster", "recover", "--archive", "cold"], &["cluster", "review", "--end"]];
        eventually("the review ends", || ready(commands.iter().all(|command| self.succeeds(command)).then_some(())))
            .await;
        for id in &self.deleted {
            self.succeeds(&["rm", id.as_str()]);
        }
        self.awaits_review = false;
    }
}
