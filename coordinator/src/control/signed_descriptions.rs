//! Signs the descriptions that nodes and archives keep, so that a newer one that comes back can be believed.

use super::Control;
use crate::core::{
    data::{
        commands::{command::Command, recovery::RecoveryCommand},
        records::{
            actor::Actor,
            materials::{MaterialRecord, Materials},
        },
        state::reader::TableReader as _,
    },
    safekeeping::recovery::descriptions::changes,
    storage::nodes::observations::unsigned_descriptions::FoundDescription,
};
use microtome_proto::{
    MaterialId, Problem,
    recovery::{FoundMaterial, RECOVERY_PAGE_MAX, RecoveryPage, VersionedDescription},
    token::Settings,
};

pub(super) fn keys(auth: &Settings) -> Vec<[u8; 32]> {
    auth.secrets()
        .map(|secret| blake3::derive_key("microtome 2026-12-31 description", secret.as_str().as_bytes()))
        .collect()
}

fn signature(key: &[u8; 32], (id, blake3, description): &FoundDescription) -> blake3::Hash {
    let mut unsigned = description.clone();
    unsigned.embedded.signature = None;
    blake3::keyed_hash(key, &serde_json::to_vec(&(id, blake3, unsigned)).unwrap_or_default())
}

impl Control {
    pub(crate) fn signed_description(
        &self,
        id: &MaterialId,
        record: &MaterialRecord,
    ) -> Result<VersionedDescription, Problem> {
        let description =
            self.group.read(|view| record.stored_description(view)).map_err(|error| super::unreadable(&error))?;
        let mut found = (id.clone(), record.blake3.clone().unwrap_or_default(), description);
        // A plain description is never newer than another.
        if let Some(key) = self.description_keys.first()
            && !found.2.is_plain()
        {
            let signature = signature(key, &found).to_string();
            found.2.embedded.signature = Some(signature);
        }
        Ok(found.2)
    }

    fn is_believed(&self, found: &FoundDescription) -> bool {
        let keys = &self.description_keys;
        let shown = found.2.embedded.signature.as_ref().and_then(|text| text.parse::<blake3::Hash>().ok());
        keys.is_empty() || keys.iter().any(|key| Some(signature(key, found)) == shown)
    }

    /// Returns the material if the description is newer than it.
    fn outdated_by(&self, (id, blake3, found): &FoundDescription) -> Result<Option<MaterialRecord>, Problem> {
        let record =
            self.group.read(|view| view.get_record::<Materials>(id)).map_err(|error| super::unreadable(&error))?;
        Ok(record.filter(|record| {
            !record.is_deleted_for_good()
                && record.blake3.as_ref() == Some(blake3)
                && record.versioned_description().merge(found)
        }))
    }

    /// Takes over the newer descriptions from a node or archive. Unsigned ones wait, unless an administrator asks.
    pub(crate) async fn take_over_descriptions(
        &self,
        source: &str,
        found: Vec<FoundDescription>,
        administrator: Option<Actor>,
    ) -> Result<(), Problem> {
        let mut descriptions = Vec::new();
        for one in found {
            if self.outdated_by(&one)?.is_none() {
                continue;
            }
            if administrator.is_some() || self.is_believed(&one) {
                descriptions.push(one);
            } else {
                self.observe(|observed| observed.unsigned.add(source, one));
            }
        }
        if descriptions.is_empty() {
            return Ok(());
        }
        let ids: Vec<_> = descriptions.iter().map(|(id, ..)| id.clone()).collect();
        self.group
            .propose_by(administrator, Command::Recovery(RecoveryCommand::MergeDescriptions { descriptions }))
            .await?
            .into_result()?;
        ids.iter().try_for_each(|id| self.forget_settled(id))
    }

    /// Forgets the unsigned descriptions of a material that are no longer newer than it.
    fn forget_settled(&self, id: &MaterialId) -> Result<(), Problem> {
        for (source, found) in self.observe(|observed| observed.unsigned.0.remove(id)).unwrap_or_default() {
            if self.outdated_by(&found)?.is_some() {
                self.observe(|observed| observed.unsigned.add(&source, found));
            }
        }
        Ok(())
    }

    /// Adds the unsigned descriptions in a page's range to it, and takes them over if an administrator is given.
    pub(super) async fn recover_unsigned(
        &self,
        after: Option<&MaterialId>,
        page: &mut RecoveryPage,
        administrator: Option<Actor>,
    ) -> Result<(), Problem> {
        let is_in_page = |id: &MaterialId| Some(id) > after && page.next.as_ref().is_none_or(|next| id <= next);
        let waiting: Vec<_> = self.observe(|observed| {
            observed
                .unsigned
                .0
                .iter()
                .filter(|(id, _)| is_in_page(id))
                .take(RECOVERY_PAGE_MAX)
                .map(|(id, sources)| (id.clone(), sources.clone()))
                .collect()
        });
        if let Some((last, _)) = waiting.get(RECOVERY_PAGE_MAX - 1) {
            page.next = Some(last.clone());
            // A listing has them again on the next page.
            page.items.retain(|item| administrator.is_some() || item.material <= *last);
        }
        for (id, sources) in waiting {
            for (source, found) in sources {
                let Some(record) = self.outdated_by(&found)? else { continue };
                let note = format!(
                    "the file is known, and {source} has an unsigned change: {}",
                    changes(&record, &found.2).join(", ")
                );
                let copies = record.readable().map(|replica| (replica.node.clone(), replica.generation)).collect();
                let material = FoundMaterial {
                    material: id.clone(),
                    size: record.size,
                    blake3: found.1.clone(),
                    description: found.2.clone(),
                    copies,
                };
                match page.items.last_mut() {
                    Some(listed) if listed.material == id => listed.notes.push(note),
                    _ => page.items.push(super::unknown_replicas::to_unknown_material(material, true, vec![note])),
                }
                self.take_over_descriptions(&source, vec![found], administrator.clone()).await?;
            }
            self.forget_settled(&id)?;
        }
        Ok(())
    }
}
