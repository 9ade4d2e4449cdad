//! The steps that involve the standby.

use super::History;
use crate::support::harness::eventually;
use std::{fs, future::ready};

impl History {
    /// Whenever the command succeeds, the standby has every file as its users left it.
    pub(super) async fn mirror(&self) {
        let arguments = ["cluster", "replicate", "--all", "--to", &self.standby.coordinators[0].url];
        if self.awaits_review {
            self.succeeds(&arguments);
            return;
        }
        if !self.succeeds(&arguments) {
            self.insist(&[&arguments[..], &["--accept-restore"]].concat()).await;
        }
        for file in &self.files {
            let copy = self.standby.client.material(&file.id).await.unwrap();
            assert_eq!(
                (&copy.name, copy.hold.legal_hold.is_some(), copy.trashed_until),
                (&file.name, file.is_held, None)
            );
            let url = format!("{}/v1/materials/{}/file", self.standby.coordinators[0].url, file.id);
            assert!(self.standby.get(&url).await == file.bytes, "{} at the standby", file.id);
        }
    }

    async fn mirror_everything(&mut self) {
        if self.awaits_review {
            self.recover().await;
            self.check_files().await;
        }
        self.mirror().await;
    }

    pub(super) async fn take_over_and_go_back(&mut self) {
        let nth = self.choose(|_, file| !file.is_held).await;
        self.mirror_everything().await;
        let standby = self.standby.coordinators[0].url.clone();
        self.insist(&["cluster", "take-over", "--server", &standby]).await;
        self.upload(false).await;
        let file = &mut self.files[nth];
        file.is_held = true;
        file.name = format!("{} at the standby", file.id);
        let file = &self.files[nth];
        self.insist(&["materials", "hold", file.id.as_str(), "--legal", "Claim 18", "--server", &standby]).await;
        self.insist(&["materials", "rename", file.id.as_str(), &file.name, "--server", &standby]).await;
        let first = &self.cluster.coordinators[0].url;
        self.insist(&["cluster", "replicate", "--all", "--hand-over", "--server", &standby, "--to", first]).await;
        eventually("the change has reached the disks", || ready(self.is_described(file).then_some(()))).await;
    }

    pub(super) async fn lose_disks(&mut self, at_standby: bool) {
        self.mirror_everything().await;
        let site = if at_standby { &mut self.standby } else { &mut self.cluster };
        for node in &mut site.nodes {
            node.kill();
            for replica in fs::read_dir(node.data_dir.join("materials")).unwrap() {
                fs::remove_dir_all(replica.unwrap().path()).unwrap();
            }
        }
        for node in &mut site.nodes {
            node.start();
        }
        site.wait_for_nodes(site.nodes.len()).await;
        let arguments = ["cluster", "replicate", "--all", "--to", &self.standby.coordinators[0].url];
        let is_at_standby =
            |id: &str| self.standby.nodes.iter().any(|node| node.data_dir.join("materials").join(id).exists());
        eventually("both sites have the files again", || {
            let is_whole = self.succeeds(&arguments)
                && self.files.iter().all(|file| {
                    is_at_standby(file.id.as_str()) && (!self.replicas(file).is_empty() || self.is_in_archive(file))
                });
            ready(is_whole.then_some(()))
        })
        .await;
        self.mirror().await;
    }
}
