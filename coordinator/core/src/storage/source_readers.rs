//! Which nodes reach a source. Like heartbeats, this is only in the leader's memory.

use super::records::{SourceRecord, Sources, TotalsOfSources};
use crate::{
    cluster::records::awaits_review,
    materials::records::MaterialRecord,
    nodes::{
        observations::Observations,
        status::{NodeStatus, NodeStatuses},
    },
    standby::records::is_standby,
    state::reader::{StateError, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    NodeId,
    internal::sources::{ListingRules, Reach, SourceOrder},
    source::path_within,
};
use std::collections::BTreeMap;

/// What the nodes have last said about one source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceReach {
    pub(super) nodes: BTreeMap<NodeId, Reach>,
    has_failed_scan: bool,
    /// The node whose scan is under way.
    scanning: Option<NodeId>,
}

impl SourceReach {
    pub fn note(&mut self, source: &SourceRecord, node: &NodeId, reach: Option<Reach>) {
        self.has_failed_scan = source.scans.failure().is_some();
        self.nodes.remove(node);
        self.nodes.extend(reach.map(|reach| (node.clone(), reach)));
        self.nodes.retain(|node, _| source.admits(node));
    }

    pub fn set_scanning(&mut self, node: Option<NodeId>) {
        self.scanning = node;
    }

    fn reaching(&self, statuses: &NodeStatuses<'_>) -> Vec<(&NodeId, &Reach)> {
        let mut nodes: Vec<_> = self.nodes.iter().collect();
        nodes.retain(|(node, reach)| reach.problem.is_none() && statuses.is(node, NodeStatus::is_up));
        nodes
    }

    /// If no node knows the source again, its files may all have moved, which only a scan can tell.
    fn candidates(&self, statuses: &NodeStatuses<'_>) -> Vec<(&NodeId, &Reach)> {
        let mut nodes = self.reaching(statuses);
        if nodes.iter().any(|(_, reach)| reach.is_familiar) {
            nodes.retain(|(_, reach)| reach.is_familiar);
        }
        nodes
    }

    fn keeper(&self, statuses: &NodeStatuses<'_>) -> Option<&NodeId> {
        // Nodes notice a rename at different times. A new keeper would not report what the last one has recorded.
        if let Some(scanning) = &self.scanning
            && self.reaching(statuses).iter().any(|(node, _)| *node == scanning)
        {
            return Some(scanning);
        }
        self.candidates(statuses).first().map(|(node, _)| *node)
    }

    pub(super) fn readers(&self, statuses: &NodeStatuses<'_>) -> Vec<&NodeId> {
        let candidates = self.candidates(statuses).into_iter();
        candidates.filter(|(_, reach)| reach.is_familiar || !self.has_failed_scan).map(|(node, _)| node).collect()
    }
}

impl SourceRecord {
    pub fn admits(&self, node: &NodeId) -> bool {
        !self.is_detached && (self.settings.nodes.is_empty() || self.settings.nodes.contains(node))
    }
}

impl Observations {
    /// The nodes whose statuses [`Self::source_readers`] needs.
    pub(crate) fn nodes_for<'a>(&'a self, record: &'a MaterialRecord) -> impl Iterator<Item = &'a NodeId> {
        let reach = record.source.as_ref().and_then(|file| self.sources.get(&file.space));
        record
            .replicas
            .iter()
            .map(|replica| &replica.node)
            .chain(reach.into_iter().flat_map(|reach| reach.nodes.keys()))
    }

    /// The nodes that serve a material from its source. None does while it has a verified replica that is up.
    pub(crate) fn source_readers(&self, record: &MaterialRecord, statuses: &NodeStatuses<'_>) -> Vec<&NodeId> {
        if let Some(file) = record.present_source()
            && let Some(reach) = self.sources.get(&file.space)
            && !record.is_archived()
            && !record.verified().any(|replica| statuses.is(&replica.node, NodeStatus::is_up))
        {
            return reach.readers(statuses);
        }
        Vec::new()
    }
}

impl ClusterSnapshot<'_> {
    /// Returns the [readers](Observations::source_readers) with their base URLs.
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
