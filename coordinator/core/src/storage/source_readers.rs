//! Chooses the nodes that read and scan a source.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::MaterialRecord,
            sources::{SourceRecord, Sources, TotalsOfSources},
        },
        state::reader::TableReader as _,
    },
    storage::{
        cluster::{lookup::awaits_review, role::is_standby},
        nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
    },
};
use microtome_proto::{
    NodeId,
    internal::sources::{ListingRules, SourceOrder},
    source::path_within,
};
use std::collections::BTreeMap;

impl SourceRecord {
    pub fn admits(&self, node: &NodeId) -> bool {
        !self.is_detached && (self.settings.nodes.is_empty() || self.settings.nodes.contains(node))
    }
}

impl ClusterSnapshot<'_> {
    /// Returns the [readers](crate::storage::nodes::observations::Observations::source_readers) with their base URLs.
    pub fn source_readers(&self, record: &MaterialRecord) -> Result<BTreeMap<NodeId, String>, StateError> {
        let statuses = self.holder_statuses([record])?;
        let readers = self.observations.source_readers(record, &statuses).into_iter();
        Ok(readers.filter_map(|node| Some((node.clone(), statuses.get(node)?.record.url.clone()))).collect())
    }

    pub fn reaches_source(&self, node: &NodeId, space: &str) -> Result<bool, StateError> {
        let Some(reach) = self.observations.sources.get(space) else { return Ok(false) };
        Ok(reach.readers(&self.statuses()?).contains(&node))
    }

    /// There is none at a standby, nor before a restore is reviewed, when files with replicas may still be recovered.
    pub fn keeper(&self, space: &str) -> Result<Option<NodeId>, StateError> {
        let Some(reach) = self.observations.sources.get(space) else { return Ok(None) };
        if is_standby(self.view)? || awaits_review(self.view)? {
            return Ok(None);
        }
        let statuses = NodeStatuses::of(self.view, self.observations, self.now_ms, self.timing, reach.nodes.keys())?;
        Ok(reach.keeper(&statuses).cloned())
    }

    fn listing_rules(&self, source: &SourceRecord) -> Result<ListingRules, StateError> {
        let mut nested = BTreeMap::new();
        for space in &source.nested {
            if let Some(other) = self.view.get_record::<Sources>(space)?
                && !other.is_detached
                && let Some(folder) = path_within(&source.settings.location, &other.settings.location)
            {
                nested.insert(folder, space.clone());
            }
        }
        let settings = &source.settings;
        Ok(ListingRules { exclude: settings.exclude.clone(), follows_links: settings.follows_links, nested })
    }

    /// Returns, for each source, its readers and the number of files that only they can read.
    pub(crate) fn files_only_in_sources(
        &self,
        statuses: &NodeStatuses<'_>,
    ) -> Result<Vec<(String, Vec<NodeId>, u64)>, StateError> {
        let mut all = Vec::new();
        for entry in self.view.scan_records::<TotalsOfSources>(&[], None) {
            let (space, totals) = entry?;
            let readers = self.observations.sources.get(&space).map(|reach| reach.readers(statuses));
            let readers = readers.into_iter().flatten().cloned().collect();
            all.push((space, readers, totals.only_in_source));
        }
        Ok(all)
    }

    pub fn source_orders(&self, node: &NodeId) -> Result<Vec<SourceOrder>, StateError> {
        let mut orders = Vec::new();
        for entry in self.view.scan_records::<Sources>(&[], None) {
            let (space, source) = entry?;
            if source.admits(node) {
                orders.push(SourceOrder {
                    is_keeper: self.keeper(&space)?.as_ref() == Some(node),
                    rules: self.listing_rules(&source)?,
                    landmarks: if source.scans.accepts_missing() { Vec::new() } else { source.scans.landmarks },
                    place: source.settings.place,
                    space,
                });
            }
        }
        Ok(orders)
    }
}
