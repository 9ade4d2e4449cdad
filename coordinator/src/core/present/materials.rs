//! API representations of materials and their locations.

use super::{
    PresentError, Scene,
    page::{page, page_of, page_within},
};
use crate::core::{
    access::{Principal, user_of},
    keys,
    roster::{Peer, Roster},
    tables::{InCase, InScope, InSpace, MaterialRecord, Materials, MaterialsByAge, ReplicaRecord, Scope, Users},
    view::{Typed, ViewError},
};
use microtome_proto::{
    CaseId, MaterialId, NodeId,
    internal::Located,
    material::{Material, MaterialState, Owner, Replica, ReplicaState},
    page::{Page, PageQuery},
};

impl Scene<'_> {
    /// Returns whether a material is a partial upload, which is hidden from users.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn is_hidden(&self, id: &MaterialId) -> Result<bool, ViewError> {
        Ok(self.view.get_record::<Materials>(id)?.is_some_and(|record| record.is_partial()))
    }

    /// Returns a material, including a hidden one and a deleted one that still has replicas.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn material(&self, id: &MaterialId) -> Result<Option<Material>, ViewError> {
        let Some(record) = self.view.get_record::<Materials>(id)? else { return Ok(None) };
        let roster = self.roster_of([&record])?;
        let owner = self.name_of(record.owner.as_ref())?;
        Ok(Some(present(id.clone(), record, owner, &roster)))
    }

    /// Lists materials, newest first.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials(&self, query: &PageQuery) -> Result<Page<Material>, PresentError> {
        let (entries, next_cursor) = page::<MaterialsByAge>(self.view, query)?;
        Ok(Page { items: self.all_of(entries.into_iter().map(|(_, id)| id))?, next_cursor })
    }

    /// Lists the materials in a space.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_in(&self, space: &str, query: &PageQuery) -> Result<Page<Material>, PresentError> {
        let (entries, next_cursor) = page_within::<InSpace>(self.view, &keys::text(space), query)?;
        Ok(Page { items: self.all_of(entries.into_iter().map(|(_, id)| id))?, next_cursor })
    }

    /// Lists the materials that the caller may read.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_for(&self, asker: &Principal, query: &PageQuery) -> Result<Page<Material>, PresentError> {
        let is_walked = matches!(asker, Principal::Viewer(_)) || asker.is_administrator(self.view)?;
        if !is_walked && self.has_scopes()? {
            return self.readable_materials(asker, query);
        }
        let is_readable = |_: &u64, id: &MaterialId| match self.view.get_record::<Materials>(id)? {
            Some(record) => Ok(asker.rights_on(self.view, id, &record)?.read),
            None => Ok(false),
        };
        let (entries, next_cursor) = page_of::<MaterialsByAge>(self.view, &[], query, is_readable)?;
        Ok(Page { items: self.all_of(entries.into_iter().map(|(_, id)| id))?, next_cursor })
    }

    /// Lists the readable materials that match all given metadata values, optionally within one space.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_with(
        &self,
        asker: &Principal,
        metadata: &[(String, String)],
        space: Option<&str>,
        query: &PageQuery,
    ) -> Result<Page<Material>, PresentError> {
        let scopes: Vec<_> = metadata.iter().map(|(key, value)| Scope::MaterialsWith(key, value).text()).collect();
        let Some((first, others)) = scopes.split_first() else {
            return Ok(Page { items: Vec::new(), next_cursor: None });
        };
        let is_chosen = |entry: &(String, Vec<u8>), id: &String| {
            for scope in others {
                if self.view.get_record::<InScope>(&(scope.clone(), entry.1.clone()))?.is_none() {
                    return Ok(false);
                }
            }
            let Ok(id) = id.parse() else { return Ok(false) };
            match self.view.get_record::<Materials>(&id)? {
                Some(record) if space.is_none() || record.terms.space.as_deref() == space => {
                    Ok(asker.rights_on(self.view, &id, &record)?.read)
                }
                _ => Ok(false),
            }
        };
        let (entries, next_cursor) = page_of::<InScope>(self.view, &keys::text(first), query, is_chosen)?;
        Ok(Page { items: self.all_of(entries.into_iter().filter_map(|(_, id)| id.parse().ok()))?, next_cursor })
    }

    /// Lists the materials of a case.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn materials_of_case(&self, case: &CaseId, query: &PageQuery) -> Result<Page<Material>, PresentError> {
        let (entries, next_cursor) = page_within::<InCase>(self.view, &keys::numbered(case.as_str()), query)?;
        Ok(Page { items: self.all_of(entries.into_iter().map(|(_, id)| id))?, next_cursor })
    }

    pub(super) fn all_of(&self, ids: impl IntoIterator<Item = MaterialId>) -> Result<Vec<Material>, ViewError> {
        let mut records = Vec::new();
        for id in ids {
            if let Some(record) = self.view.get_record::<Materials>(&id)? {
                records.push((id, record));
            }
        }
        let roster = self.roster_of(records.iter().map(|(_, record)| record))?;
        let mut materials = Vec::with_capacity(records.len());
        for (id, record) in records {
            let owner = self.name_of(record.owner.as_ref())?;
            materials.push(present(id, record, owner, &roster));
        }
        Ok(materials)
    }

    /// Returns an owner's display name.
    fn name_of(&self, owner: Option<&Owner>) -> Result<Option<String>, ViewError> {
        let Some(owner) = owner else { return Ok(None) };
        let user = match user_of(self.view, owner)? {
            Some(id) => self.view.get_record::<Users>(&id)?,
            None => None,
        };
        Ok(Some(match (user, owner.space.as_str()) {
            (Some(user), _) => user.name,
            (None, "") => owner.name.clone(),
            (None, space) => format!("{} ({space})", owner.name).trim_start().to_owned(),
        }))
    }

    /// Returns the nodes to read a material from, least busy first. If none is up, falls back to briefly unreachable
    /// nodes, which the client may still reach. Damaged replicas are the last resort. `None` for an unknown or deleted
    /// material.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn located(&self, id: &MaterialId) -> Result<Option<Located>, ViewError> {
        let record = self.view.get_record::<Materials>(id)?.filter(|record| !record.is_deleted());
        let Some(record) = record else { return Ok(None) };
        let roster = self.roster_of([&record])?;
        let of = |replicas: Vec<&ReplicaRecord>| {
            let peers = replicas.into_iter().filter_map(|replica| roster.get(&replica.node));
            peers.filter(|peer| peer.counts()).collect::<Vec<_>>()
        };
        let mut holders = of(record.verified().collect());
        if holders.is_empty() {
            holders = of(record.readable().collect());
        }
        if holders.iter().any(|peer| peer.is_up()) {
            holders.retain(|peer| peer.is_up());
        }
        if holders.iter().any(|peer| !peer.is_in_maintenance()) {
            holders.retain(|peer| !peer.is_in_maintenance());
        }
        holders.sort_by_key(|peer| peer.load());
        let receiving = record.receiving().and_then(|replica| roster.get(&replica.node));
        let receiving = receiving.filter(|peer| peer.counts());
        Ok(Some(Located {
            holders: holders.into_iter().map(|peer| peer.record.url.clone()).collect(),
            receiving: receiving.map(|peer| peer.record.url.clone()),
            joining: record.joining().is_some(),
            public: Default::default(),
        }))
    }

    /// Returns the URL of the reachable node with the most advanced clone. It can serve the bytes received so far.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn arriving(&self, id: &MaterialId) -> Result<Option<String>, ViewError> {
        let record = self.view.get_record::<Materials>(id)?.filter(|record| !record.is_deleted());
        let Some(record) = record else { return Ok(None) };
        let roster = self.roster_of([&record])?;
        let copying = record.replicas.iter().filter(|replica| replica.state == ReplicaState::Copying);
        let peers = copying.filter_map(|replica| roster.get(&replica.node)).filter(|peer| peer.is_up());
        let offset = |peer: &&Peer<'_>| Some(peer.seen?.incoming.get(id)?.offset);
        Ok(peers.max_by_key(offset).map(|peer| peer.record.url.clone()))
    }

    fn roster_of<'m>(&self, records: impl IntoIterator<Item = &'m MaterialRecord>) -> Result<Roster<'_>, ViewError> {
        let nodes: Vec<&NodeId> =
            records.into_iter().flat_map(|record| &record.replicas).map(|replica| &replica.node).collect();
        Roster::of(self.view, self.observed, self.now_ms, self.timing, nodes)
    }
}

fn present(id: MaterialId, record: MaterialRecord, owner: Option<String>, roster: &Roster<'_>) -> Material {
    let is_up = |node: &NodeId| roster.is(node, |peer| peer.is_up());
    let url = |node: &NodeId| roster.get(node).map(|peer| peer.record.url.clone()).unwrap_or_default();
    let live = record.verified().filter(|replica| is_up(&replica.node)).count();
    let is_joining = record.joining().is_some();
    let state = if record.is_deleted() {
        MaterialState::Deleting
    } else if is_joining && !record.receiving().is_some_and(|replica| is_up(&replica.node)) {
        // The parts were acknowledged, but no reachable node is concatenating them.
        MaterialState::Unavailable
    } else if record.blake3.is_none() {
        MaterialState::Receiving
    } else if live >= record.population as usize {
        MaterialState::Ready
    } else if live > 0 || record.readable().any(|replica| is_up(&replica.node)) {
        MaterialState::Degraded
    } else {
        MaterialState::Unavailable
    };
    let upload_url = record.receiving().filter(|_| !is_joining);
    let upload_url = upload_url.map(|replica| format!("{}/v1/uploads/{id}", url(&replica.node)));
    let arrival = |replica: &ReplicaRecord| {
        let arrival = roster.get(&replica.node)?.seen?.incoming.get(&id)?;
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
    Material {
        view: format!("/view/{id}"),
        id,
        size_unknown: record.lacks_size(),
        name: record.name,
        size: record.size,
        media_type: record.media_type,
        blake3: record.blake3,
        state,
        population: record.population,
        population_live,
        replicas,
        created_at: record.created_at,
        terms: record.terms,
        owner,
        used_at: record.used_at,
        check: record.check,
        origin: record.origin,
        upload_url,
    }
}
