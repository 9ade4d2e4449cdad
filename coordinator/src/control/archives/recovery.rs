//! Brings a restored or new cluster state up to date with the manifests in an archive.

use super::jobs::ArchiveKeeper;
use crate::{
    control::Control,
    core::{
        data::{
            commands::{
                archive::ArchiveCommand,
                command::Command,
                outcome::Outcome,
                recovery::{Adoption, RecoveryCommand},
            },
            records::{actor::Actor, archives::ArchiveTasks, cluster::Meta, materials::Materials},
        },
        safekeeping::archive::policy::ArchivePolicy,
    },
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, ArchiveRecovery},
    internal::VersionedManifest,
    limits::ARCHIVE_RECOVERY_BATCH_MAX,
    recovery::{PageAfter, VersionedDescription},
};

const CONCURRENT_READS: usize = 16;

/// Names an archive among the sources of descriptions.
pub(super) fn source_name(archive: &str) -> String {
    format!("the archive {archive}")
}

impl Control {
    /// Lists a page of the copies that the state lacks, or whose descriptions are newer.
    pub(crate) async fn recoverable_in_archive(
        &self,
        archive: &str,
        page: &PageAfter,
    ) -> Result<ArchiveListing, Problem> {
        let ArchiveListing { materials, next } = self.archived_materials(archive, page).await?;
        let check = |id: MaterialId| async move { self.is_recoverable(archive, &id).await.map(|is| is.then_some(id)) };
        let checked: Vec<_> = stream::iter(materials).map(check).buffered(CONCURRENT_READS).collect().await;
        Ok(ArchiveListing {
            materials: checked.into_iter().filter_map(Result::transpose).collect::<Result<_, _>>()?,
            next,
        })
    }

    async fn is_recoverable(&self, archive: &str, id: &MaterialId) -> Result<bool, Problem> {
        if self.stored::<ArchiveTasks>(id)?.is_some_and(|task| task.delete_at.is_some()) {
            return Ok(false);
        }
        let Some(mut known) = self.description_if_copy_is_known(id)? else { return Ok(true) };
        match self.archived_manifest(archive, id).await {
            Ok(manifest) => Ok(known.merge(&manifest.description)),
            // The scrub replaces a damaged manifest.
            Err(problem) if problem.code == Code::NotFound => Ok(false),
            Err(problem) => Err(problem),
        }
    }

    /// Returns a material's description, if the state knows its archived copy.
    fn description_if_copy_is_known(&self, id: &MaterialId) -> Result<Option<VersionedDescription>, Problem> {
        let record = self
            .stored::<Materials>(id)?
            .filter(|record| record.verified_archive().is_some() && !record.is_deleted_for_good());
        Ok(record.map(|record| record.versioned_description()))
    }

    /// Makes the archive of a lost cluster this one's. A failure shows in the next probe, and does not hinder reading.
    pub(crate) async fn take_over_archive(&self, policy: &ArchivePolicy) {
        if let Ok(node) = self.any_node() {
            let _ = self.probe_archive(policy, &node, true).await;
        }
    }

    pub(crate) async fn recover_archived(
        &self,
        archive: &str,
        materials: Vec<MaterialId>,
        by: Option<Actor>,
    ) -> Result<Vec<ArchiveRecovery>, Problem> {
        let read = |id: MaterialId| async move { (self.archived_manifest(archive, &id).await, id) };
        let read: Vec<_> = stream::iter(materials).map(read).buffered(CONCURRENT_READS).collect().await;
        let (mut manifests, mut descriptions, mut results) = (Vec::new(), Vec::new(), Vec::new());
        for (manifest, material) in read {
            let manifest = match manifest {
                Ok(manifest) => manifest,
                Err(problem) => {
                    results.push(ArchiveRecovery { material, recovered: false, notes: vec![problem.detail] });
                    continue;
                }
            };
            let VersionedManifest { blake3, description, .. } = &manifest;
            let known = self.stored::<Materials>(&material)?.filter(|record| record.blake3.as_ref() == Some(blake3));
            let is_newer = known.as_ref().is_some_and(|record| record.versioned_description().merge(description));
            descriptions.extend(is_newer.then(|| (material.clone(), blake3.clone(), description.clone())));
            if known.is_some() && self.description_if_copy_is_known(&material)?.is_some() {
                let note = is_newer.then(|| "the archive had a newer description".to_owned());
                results.push(ArchiveRecovery { material, recovered: true, notes: note.into_iter().collect() });
            } else {
                manifests.push(manifest);
            }
        }
        self.take_over_descriptions(&source_name(archive), descriptions, by.clone()).await?;
        if !manifests.is_empty() {
            let adopt = Command::Recovery(RecoveryCommand::AdoptArchived { archive: archive.to_owned(), manifests });
            if let Outcome::Adopted { materials } = self.group.propose_by(by, adopt).await?.into_result()? {
                for Adoption { material, adopted, notes } in materials {
                    results.push(ArchiveRecovery { material, recovered: adopted, notes });
                }
            }
        }
        Ok(results)
    }
}

impl ArchiveKeeper<'_> {
    /// Gives the materials that a restored state knows their copies and newest descriptions, so that their protection
    /// depends on no command. Unknown materials are left to an administrator, as those on nodes are.
    pub(super) async fn compare_after_restore(&self, archive: &str) -> Result<(), Problem> {
        let (control, health) = (self.control, self.health(archive)?);
        let Some(restored_at) = control.stored::<Meta>(&())?.and_then(|meta| meta.restored_at) else { return Ok(()) };
        // They are only in memory, so the next leader has to find them again.
        let has_unsigned = || control.observe(|observed| observed.unsigned.has_any_from(&source_name(archive)));
        if self.waits_for_recovery.lock().contains(archive) && has_unsigned() {
            return Ok(());
        }
        self.waits_for_recovery.lock().remove(archive);
        if health.compared_after == Some(restored_at) {
            let Some(id) = &health.unknown else { return Ok(()) };
            if control.stored::<Materials>(id)?.is_none() && self.has_manifest(archive, id).await? {
                return Ok(());
            }
        }
        let (mut page, mut unknown) = (PageAfter::default(), None);
        loop {
            let ArchiveListing { materials, next } = control.recoverable_in_archive(archive, &page).await?;
            let (known, others): (Vec<_>, Vec<_>) =
                materials.into_iter().partition(|id| !matches!(control.stored::<Materials>(id), Ok(None)));
            for batch in known.chunks(ARCHIVE_RECOVERY_BATCH_MAX) {
                for result in Box::pin(control.recover_archived(archive, batch.to_vec(), None)).await? {
                    if !result.recovered {
                        // Fails, so that the comparison is repeated, if the archive was the cause.
                        self.has_manifest(archive, &result.material).await?;
                    }
                }
            }
            for id in others.into_iter().rev() {
                if self.has_manifest(archive, &id).await? {
                    unknown = Some(id);
                    break;
                }
            }
            page.after = next;
            if page.after.is_none() {
                if has_unsigned() {
                    self.waits_for_recovery.lock().insert(archive.to_owned());
                    return Ok(());
                }
                return self
                    .propose(ArchiveCommand::Compared { archive: archive.to_owned(), restored_at, unknown })
                    .await;
            }
        }
    }

    async fn has_manifest(&self, archive: &str, id: &MaterialId) -> Result<bool, Problem> {
        match self.control.archived_manifest(archive, id).await {
            Err(problem) if problem.code != Code::NotFound => Err(problem),
            result => Ok(result.is_ok()),
        }
    }
}
