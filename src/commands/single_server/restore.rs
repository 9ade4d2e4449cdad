//! Brings `serve` back on a new computer, from a backup and the slides alone.

use super::{
    OwnServer, backups,
    settings::{Settings, is_of_serve, unicode},
};
use crate::{
    commands::cluster::{backup_file::BackupFile, setup::ensure_secret},
    config::ConfigFlags,
    terminal::{note, time},
};
use anyhow::ensure;
use microtome_client::{Client, fetch_all_pages};
use microtome_coordinator::backup::{is_unused, restore};
use microtome_proto::{
    material::{Material, MaterialState},
    node::Lifecycle,
    node_operation::{Operation, OperationOptions},
    review::EndReview,
};
use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use toml_edit::{Item, value};

/// Has the URL of the node that was lost, until the restore is finished.
const UNFINISHED: &str = "lost-node";
const LOST_FILES: &str = "not-restored.txt";
const NAMED_MAX: usize = 5;
const PATIENCE: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl Settings {
    /// Takes the settings of a backup. The caller [writes its state](Self::restore_state) once they are complete.
    pub(super) fn adopt_backup(&mut self, path: &Path, key_file: Option<&Path>) -> anyhow::Result<BackupFile> {
        ensure!(
            is_unused(&self.data.join("coordinator"))? && !self.data.join("node").exists(),
            "{} has a server already. Start it without --restore, or give --data a new folder",
            self.data.display()
        );
        let file = backups::newest(path)?;
        let opened = BackupFile::open(&file, key_file)?;
        let header = &opened.backup.header;
        ensure!(
            is_of_serve(&header.configuration),
            "{} is the backup of a cluster, and not of 'microtome serve': restore it with 'microtome cluster restore'",
            file.display()
        );
        self.adopt(&header.configuration)?;
        note(&format!("restoring {}, which was made {}", file.display(), time(header.created_at)));
        self.note_lost_node()?;
        if let Some(all) = self.document["coordinators"].as_array_of_tables_mut() {
            while all.len() > 1 {
                all.remove(1);
            }
        }
        self.replace_secret()?;
        // This may be a rehearsal, whose backups would take the place of those of the real server.
        if let Some(serve) = self.document.get_mut("serve").and_then(Item::as_table_like_mut) {
            serve.remove("backups");
        }
        Ok(opened)
    }

    /// No backup has the secret. Its owner may have put it back, though.
    fn replace_secret(&mut self) -> anyhow::Result<()> {
        let is_there = self
            .get("auth", "secret_file")
            .is_some_and(|file| Path::new(file).starts_with(&self.data) && Path::new(file).exists());
        let Some(auth) = self.document.get_mut("auth").and_then(Item::as_table_like_mut) else { return Ok(()) };
        let keys = ["secret", "secret_file", "previous_secret", "previous_secret_file", "signing_key_file"];
        if is_there || !keys.iter().any(|key| auth.contains_key(key)) {
            return Ok(());
        }
        for key in keys {
            auth.remove(key);
        }
        let secret = ensure_secret(&self.file())?;
        self.set("auth", "secret_file", value(unicode(&secret)?));
        note("the server has a new secret. Passwords are as they were, but browsers need the new certificate");
        Ok(())
    }

    /// Returns where a folder was before the restore, if only one place is possible.
    pub(super) fn former_place(&self) -> anyhow::Result<Option<PathBuf>> {
        let Some(folder) = &self.folder else { return Ok(None) };
        let mut served: Vec<_> = self.served_folders()?.into_iter().map(|(served, _)| served).collect();
        if served.iter().any(|served| folder.starts_with(served)) {
            return Ok(None);
        }
        if served.len() > 1 {
            served.retain(|served| served.file_name() == folder.file_name());
        }
        ensure!(
            served.len() == 1,
            "the backup does not know {}: say which of its folders this is with --moved-from, or name no folder",
            folder.display()
        );
        Ok(served.pop())
    }

    pub(super) fn restore_state(&self, opened: &BackupFile) -> anyhow::Result<()> {
        let mut target = self.layers()?.coordinator_folder(&ConfigFlags::default())?;
        target.cluster_name.clone_from(&opened.backup.header.name);
        self.save()?;
        Ok(restore(&target, &opened.backup)?)
    }

    /// Remembers the node's address if its folder is gone.
    pub(super) fn note_lost_node(&self) -> anyhow::Result<()> {
        if let (Some(url), Some(folder)) = (self.get("node", "url"), self.get("node", "data_dir"))
            && !Path::new(folder).exists()
        {
            fs::write(self.data.join(UNFINISHED), url)?;
        }
        Ok(())
    }
}

/// Gives up the lost node, names what does not return, and ends the review. It does nothing unless a backup was just restored.
pub(super) async fn finish(server: &OwnServer, data: &Path) -> anyhow::Result<()> {
    let Ok(lost_url) = fs::read_to_string(data.join(UNFINISHED)) else { return Ok(()) };
    let client = server.client()?;
    let review = client.review().await?;
    if review.state.awaits_review {
        let mut others = Vec::new();
        for node in fetch_all_pages(async |query| client.nodes(&query).await).await? {
            if node.lifecycle != Lifecycle::Member || Some(node.registered_at) >= review.state.restored_at {
                continue;
            }
            if node.url == lost_url {
                client.operate(&node.id, Operation::Remove, OperationOptions { dry_run: false, force: true }).await?;
            } else {
                others.push(node.name);
            }
        }
        if others.is_empty() {
            give_up_lost_files(&client, data).await?;
            end_review(&client).await?;
        } else {
            note(&format!(
                "these machines may have newer files: {}. Admit them again with 'microtome serve --add-machine', then run \
                 'microtome cluster recover' and 'microtome cluster review'. Until then, no folder is scanned",
                others.join(", ")
            ));
        }
    }
    Ok(fs::remove_file(data.join(UNFINISHED))?)
}

/// An upload stays listed, because it may have annotations. A result file goes, because its analysis can make it again.
async fn give_up_lost_files(client: &Client, data: &Path) -> anyhow::Result<()> {
    let mut all = fetch_all_pages(async |query| client.materials(&query).await).await?;
    all.retain(|file| file.state == MaterialState::Unavailable && file.population > 0);
    let mut lost = Vec::new();
    for file in all {
        if client.material(&file.id).await?.source.is_none() {
            lost.push(file);
        }
    }
    if lost.is_empty() {
        return Ok(());
    }
    let line = |file: &Material| {
        format!("{}\t{}\t{}\n", file.id, if file.origin.is_some() { "result" } else { "upload" }, file.name)
    };
    let list = data.join(LOST_FILES);
    fs::write(&list, lost.iter().map(line).collect::<String>())?;
    let (results, uploads): (Vec<_>, Vec<_>) = lost.iter().partition(|file| file.origin.is_some());
    for result in &results {
        // A held one stays.
        let _ = client.delete_material(&result.id).await;
    }
    if !uploads.is_empty() {
        let names = first_of(uploads.iter().map(|file| file.name.clone()).collect());
        note(&format!(
            "these uploads do not return, though their annotations do: {names}. Do not delete them: upload each \
             again to the case or space that lists it, and it is as before"
        ));
    }
    if !results.is_empty() {
        note(&format!(
            "result files that do not return, such as overlays: {}. Their figures are kept. Run the analyses again to get them",
            results.len()
        ));
    }
    note(&format!("{} lists all these files", list.display()));
    Ok(())
}

/// Revokes the earlier links, because some may have been revoked since the backup.
async fn end_review(client: &Client) -> anyhow::Result<()> {
    let began = Instant::now();
    let review = loop {
        let review = client.review().await?;
        if review.sections.iter().all(|section| !section.blocks) {
            break review;
        }
        ensure!(began.elapsed() < PATIENCE, "its review cannot end yet: see 'microtome cluster review'");
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    client.end_review(&EndReview { force: false, revoke: true }).await?;
    let suspended =
        review.sections.into_iter().filter(|section| section.topic == "suspended").flat_map(|section| section.items);
    let links: Vec<_> = suspended.filter(|item| item.contains(": link") || item.contains(": key pair")).collect();
    if !links.is_empty() {
        note(&format!("these links and key pairs have ended, so make new ones: {}", first_of(links)));
    }
    let mut accounts = fetch_all_pages(async |query| client.users(&query).await).await?;
    accounts.retain(|user| user.service);
    if !accounts.is_empty() {
        let names = first_of(accounts.into_iter().map(|user| user.name).collect());
        note(&format!(
            "the tokens of these service accounts have ended: {names}. 'microtome users token' makes new ones"
        ));
    }
    note(
        "the restore is finished. Everybody must log in again, and what was done after the backup is lost. If you have \
         disabled an account or changed a password since, do that again",
    );
    Ok(())
}

fn first_of(mut names: Vec<String>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    names.truncate(NAMED_MAX);
    if more > 0 { format!("{} and {more} more", names.join(", ")) } else { names.join(", ") }
}
