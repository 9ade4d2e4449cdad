//! API representations of materials and their locations.

use crate::{
    answers::{archive::archive_status, scopes::page_of_merged, sources::in_source},
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            cases::MaterialsByCase,
            deletions::KeptIds,
            listing::ListScope,
            materials::{MaterialRecord, Materials, MaterialsByAge, replicas::ReplicaRecord},
            space_files::MaterialsBySpace,
        },
        state::{
            pagination::{PresentError, after, filtered_page},
            reader::TableReader as _,
        },
    },
    laboratory::{
        attributes::{
            entries::{is_attached, shown_name},
            visibility::VisibleAttributes,
        },
        listing::material_filter::MaterialFilter,
    },
    people::{
        access::{question::Resource, subject::Subject},
        owners::owner_name,
    },
    safekeeping::retention::lifetime::Lifetime,
    storage::nodes::{
        observations::Observations,
        snapshot::ClusterSnapshot,
        status::{NodeStatus, NodeStatuses},
    },
};
use microtome_proto::{
    CaseId, MaterialId, NodeId,
    internal::Located,
    material::{Material, MaterialState, Replica, ReplicaState},
    page::{Page, PageQuery},
};

impl ClusterSnapshot<'_> {
    /// Returns whether a material is a partial upload, which is hidden from users.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn is_hidden(&self, id: &MaterialId) -> Result<bool, StateError> {
        Ok(self.view.get_record::<Materials>(id)?.is_some_and(|record| record.is_partial()))
    }

    /// Returns a material, including a hidden one and a deleted one that still has replicas. It has the attributes that its
    /// sender gave, so it may answer a change, but no reader.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn material(&self, id: &MaterialId) -> Result<Option<Material>, StateError> {
        Ok(self.material_for(&Subject::administrator(), id)?.map(|material| material.without_attached()))
    }

    /// Like [`Self::material`], with the attributes that the caller sees.
    pub fn material_for(&self, caller: &Subject, id: &MaterialId) -> Result<Option<Material>, StateError> {
        let Some(mut record) = self.view.get_record::<Materials>(id)? else { return Ok(None) };
        // What a standby has set aside is shown as it is, in the trash.
        if record.is_set_aside() && record.removal().is_some() {
            return self.present_record(caller, id, record).map(Some);
        }
        if let Some(at) = self.observations.wall_clock_at(self.now_ms) {
            record = record.for_readers(at);
        }
        if record.was_removed() {
            return Ok(None);
        }
        self.present_record(caller, id, record).map(Some)
    }

    /// Presents any material, even one that only the list of the trash may show.
    pub(crate) fn present_record(
        &self,
        caller: &Subject,
        id: &MaterialId,
        record: MaterialRecord,
    ) -> Result<Material, StateError> {
        let statuses = self.holder_statuses([&record])?;
        self.present_to(caller, id.clone(), record, &statuses)
    }

    fn present_to(
        &self,
        caller: &Subject,
        id: MaterialId,
        mut record: MaterialRecord,
        statuses: &NodeStatuses<'_>,
    ) -> Result<Material, StateError> {
        let mut attached = Vec::new();
        if !record.spec.terms.metadata.is_empty() {
            let visible = VisibleAttributes::of(self.view, caller, Resource::Material(&id, &record))?;
            let names = record.spec.terms.metadata.keys().filter(|name| is_attached(name) && visible.includes(name));
            attached.extend(names.map(|name| shown_name(name).to_owned()));
            record.spec.terms.metadata = visible.shown(&record.spec.terms.metadata);
        }
        let owner = owner_name(self.view, record.spec.owner.as_ref())?;
        let lifetime = Lifetime::of(self.view, &record)?;
        let mut material = present(id, record, owner, statuses, self.observations);
        if material.state == MaterialState::Degraded
            && material.population_live > 0
            && self.view.nodes()?.layout().has_always_had_one_node
        {
            material.state = MaterialState::Ready;
        }
        material.terms.expires_at = lifetime.expires_at;
        material.terms.idle_s = lifetime.idle_s;
        material.attached = attached;
        Ok(material)
    }

    /// Lists the materials in a space.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_in(
        &self,
        caller: &Subject,
        space: &str,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        self.visible_page::<MaterialsBySpace>(caller, &key_encoding::text(space), query)
    }

    /// Lists the materials that the caller may read.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_for(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Material>, PresentError> {
        if !caller.sees_everything() && self.has_scopes()? {
            self.readable_materials(caller, query)
        } else {
            self.visible_page::<MaterialsByAge>(caller, &[], query)
        }
    }

    /// Lists the materials of a case.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_of_case(
        &self,
        caller: &Subject,
        case: &CaseId,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        self.visible_page::<MaterialsByCase>(caller, &key_encoding::numbered(case.as_str()), query)
    }

    fn visible_page<T: Table<Record = MaterialId>>(
        &self,
        caller: &Subject,
        prefix: &[u8],
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        let mut filter = MaterialFilter::new(caller);
        let (entries, next_cursor) = filtered_page::<T>(self.view, prefix, query, |_, id| {
            // A page that is short only because of deleted files would look like the end of the list.
            Ok(self.view.get_record::<KeptIds>(id)?.is_none() && filter.is_visible(self.view, id)?)
        })?;
        Ok(Page { items: self.present_materials(caller, entries.into_iter().map(|(_, id)| id))?, next_cursor })
    }

    /// Returns the materials of a list, without those in the trash.
    pub fn present_materials(
        &self,
        caller: &Subject,
        ids: impl IntoIterator<Item = MaterialId>,
    ) -> Result<Vec<Material>, StateError> {
        let mut records = Vec::new();
        for id in ids {
            if let Some(record) = self.view.get_record::<Materials>(&id)?.filter(|record| !record.is_trashed()) {
                records.push((id, record));
            }
        }
        let statuses = self.holder_statuses(records.iter().map(|(_, record)| record))?;
        let mut materials = Vec::with_capacity(records.len());
        for (id, record) in records {
            materials.push(self.present_to(caller, id, record, &statuses)?);
        }
        Ok(materials)
    }

    /// Returns the nodes to read a material from, least busy first and those with a sick disk last.
    /// If none is up, falls back to nodes that are briefly unreachable or known to
    /// run, which the client may still reach. Damaged replicas are the last resort. `None` for an unknown or deleted
    /// material.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn locate(&self, id: &MaterialId) -> Result<Option<Located>, StateError> {
        let record = self.view.get_record::<Materials>(id)?.filter(|record| !record.is_deleted_for_good());
        let Some(record) = record else { return Ok(None) };
        let statuses = self.holder_statuses([&record])?;
        let usable = |replicas: Vec<&ReplicaRecord>| {
            let nodes = replicas.into_iter().filter_map(|replica| statuses.get(&replica.node));
            nodes.filter(|status| status.counts() || status.runs()).collect::<Vec<_>>()
        };
        let mut holders = usable(record.verified().collect());
        holders.extend(
            self.observations.source_readers(&record, &statuses).into_iter().filter_map(|node| statuses.get(node)),
        );
        let mut damaged = usable(record.readable().filter(|replica| replica.state == ReplicaState::Damaged).collect());
        if holders.is_empty() {
            holders = std::mem::take(&mut damaged);
        }
        damaged.retain(|status| status.is_up());
        if holders.iter().any(|status| status.is_up()) {
            holders.retain(|status| status.is_up());
        } else if holders.iter().any(|status| status.counts()) {
            holders.retain(|status| status.counts());
        }
        if holders.iter().any(|status| !status.is_in_maintenance()) {
            holders.retain(|status| !status.is_in_maintenance());
        }
        holders.sort_by_key(|status| (status.news.has_sick_disk, status.load()));
        let receiving = record.receiving().and_then(|replica| statuses.get(&replica.node));
        let receiving = receiving.filter(|status| status.counts());
        Ok(Some(Located {
            holders: holders.into_iter().map(|status| status.record.url.clone()).collect(),
            damaged_holders: damaged.into_iter().map(|status| status.record.url.clone()).collect(),
            receiving: receiving.map(|status| status.record.url.clone()),
            joining: record.pending_parts().is_some(),
            archived: record.is_only_in_archive(),
            is_removed: record.removal().is_some() && self.material(id)?.is_none(),
            ..Located::default()
        }))
    }

    /// Returns the URLs of a material's holders, for the leader to call. Those that have a sick disk or do not answer it are
    /// left out if there are others.
    pub fn sound_holders(&self, id: &MaterialId) -> Result<Vec<String>, StateError> {
        let mut holders = self.locate(id)?.map(|located| located.holders).unwrap_or_default();
        let statuses = self.holder_statuses(&self.view.get_record::<Materials>(id)?)?;
        let is_sound = |url: &String| {
            statuses.iter().any(|(_, status)| {
                status.record.url == *url && !status.news.has_sick_disk && !status.reach.is_cut_from_leader
            })
        };
        if holders.iter().any(is_sound) {
            holders.retain(is_sound);
        }
        Ok(holders)
    }

    /// Returns the URL of the reachable node with the most advanced clone. It can serve the bytes received so far.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn furthest_clone_url(&self, id: &MaterialId) -> Result<Option<String>, StateError> {
        let record = self.view.get_record::<Materials>(id)?.filter(|record| !record.is_deleted());
        let Some(record) = record else { return Ok(None) };
        let statuses = self.holder_statuses([&record])?;
        let copying = record.replicas.iter().filter(|replica| replica.state == ReplicaState::Copying);
        let nodes = copying.filter_map(|replica| statuses.get(&replica.node)).filter(|status| status.is_up());
        let offset = |status: &&NodeStatus<'_>| Some(status.observation?.incoming.get(id)?.offset);
        Ok(nodes.max_by_key(offset).map(|status| status.record.url.clone()))
    }
}

fn present(
    id: MaterialId,
    record: MaterialRecord,
    owner: Option<String>,
    statuses: &NodeStatuses<'_>,
    observations: &Observations,
) -> Material {
    let is_up = |node: &NodeId| statuses.is(node, |status| status.is_up());
    let url = |node: &NodeId| statuses.get(node).map(|status| status.record.url.clone()).unwrap_or_default();
    let live = record.verified().filter(|replica| is_up(&replica.node)).count();
    let is_concatenating = record.pending_parts().is_some();
    let source = in_source(&record, statuses, observations);
    let has_readers = source.as_ref().is_some_and(|source| !source.readers.is_empty());
    let state = if record.is_deleted_for_good() {
        MaterialState::Deleting
    } else if is_concatenating && !record.uploaded_to().is_some_and(|replica| is_up(&replica.node)) {
        // The parts were acknowledged, but no reachable node is concatenating them.
        MaterialState::Unavailable
    } else if !record.is_complete() {
        MaterialState::Receiving
    } else if record.is_only_in_archive() {
        MaterialState::Archived
    } else if live >= record.spec.population as usize && (live > 0 || has_readers) {
        MaterialState::Ready
    } else if live > 0 || has_readers || record.readable().any(|replica| is_up(&replica.node)) {
        MaterialState::Degraded
    } else {
        MaterialState::Unavailable
    };
    let upload_url = record.uploaded_to().filter(|_| !is_concatenating);
    let upload_url = upload_url.map(|replica| format!("{}/v1/uploads/{id}", url(&replica.node)));
    let arrival = |replica: &ReplicaRecord| {
        let arrival = statuses.get(&replica.node)?.observation?.incoming.get(&id)?;
        (arrival.generation == replica.generation).then_some(arrival)
    };
    let replicas = record
        .replicas
        .iter()
        .map(|replica| Replica {
            node: replica.node.clone(),
            state: replica.state,
            generation: replica.generation,
            url: url(&replica.node),
            live: is_up(&replica.node),
            offset: arrival(replica).map(|arrival| arrival.offset),
            check: arrival(replica).and_then(|arrival| arrival.check.clone()),
        })
        .collect();
    let population_live = u32::try_from(live).unwrap_or(u32::MAX);
    // Without an idle time of its own, the last recorded read may be from a period that its place no longer has.
    let has_own_idle = record.spec.terms.idle_s.is_some();
    let used_at =
        if has_own_idle { record.used_at.or(record.accessed_at) } else { record.used_at.max(record.accessed_at) };
    let hold = record.whole_hold();
    let lineage = &record.spec.lineage;
    Material {
        identity: Some(record.identity(&id)),
        arrival: record.shown_arrival(),
        parts: lineage.parts.clone(),
        continues: lineage.continues.clone(),
        completed_by: lineage.completed_by.clone(),
        predecessors: lineage.predecessors.clone(),
        is_moved: lineage.departed_from.is_some(),
        placed_at: lineage.placed_at,
        attached: Vec::new(),
        source,
        own_hold: if lineage.claims.is_empty() { None } else { Some(record.hold.clone()) },
        deletion: record.removal().map(|removal| removal.deletion.clone()),
        trashed_until: record.trashed_until(),
        follows_place: record.follows_place(),
        archive: archive_status(&id, &record, observations),
        view: format!("/view/{id}"),
        id,
        size_unknown: record.lacks_size(),
        awaits_second_copy: record.awaits_second_copy && !record.is_deleted(),
        has_arrived: record.arrived_blake3().is_some(),
        accepted_with_one_copy: record.accepted_with_one_copy,
        name: record.spec.name,
        size: record.size,
        media_type: record.spec.media_type,
        blake3: record.blake3,
        state,
        population: record.spec.population,
        population_live,
        replicas,
        created_at: record.created_at,
        terms: record.spec.terms,
        owner,
        used_at,
        hold,
        check: record.check,
        content: record.content,
        origin: record.origin,
        upload_url,
    }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the materials that a non-administrator may read.
    pub(crate) fn readable_materials(
        &self,
        caller: &Subject,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        let after = after::<MaterialsByAge>(&[], query)?;
        let mut ranges = Vec::new();
        if let Some(owner) = caller.owner() {
            ranges.push(self.in_scope(ListScope::MaterialsOf(&owner), after.map(key_encoding::newest_first)));
        }
        for space in self.readable_spaces(caller)? {
            let (prefix, after) = (key_encoding::text(&space), after.map(|sequence| (space, sequence)));
            let sorted = |(_, sequence): &(String, u64), id: &MaterialId| {
                (key_encoding::newest_first(*sequence), id.to_string())
            };
            ranges.push(self.walk::<MaterialsBySpace>(prefix, after, sorted));
        }
        for team in self.teams_of(caller)? {
            ranges.push(self.in_scope(ListScope::MaterialsOfTeam(&team), after.map(key_encoding::newest_first)));
        }
        let mut filter = MaterialFilter::new(caller);
        let (ids, next_cursor) = page_of_merged(ranges, query, |id| filter.is_visible(self.view, id))?;
        Ok(Page { items: self.present_materials(caller, ids)?, next_cursor })
    }
}
