//! Cluster totals.

use crate::{
    data::{encoding::stored_records::StateError, records::cluster::Meta, state::reader::TableReader as _},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::ClusterId;

/// Data for `GET /v1/cluster`. Repair progress comes from
/// [`PlannerCache::healing`](crate::storage::replicas::planner_cache::PlannerCache::healing).
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Overview {
    /// None before the cluster was founded.
    pub id: Option<ClusterId>,
    pub name: String,
    /// Number of member nodes.
    pub nodes: u64,
    /// Number of members that are up.
    pub nodes_up: u64,
    /// Materials that are not deleted.
    pub materials: u64,
    /// Their total size, not counting replication.
    pub bytes: u64,
}

impl ClusterSnapshot<'_> {
    /// Returns the cluster totals. Scans only the nodes.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn overview(&self) -> Result<Overview, StateError> {
        let statuses = self.statuses()?;
        let meta = self.view.get_record::<Meta>(&())?.unwrap_or_default();
        let members = || statuses.iter().filter(|(_, status)| status.is_member());
        Ok(Overview {
            id: meta.cluster,
            name: meta.name,
            nodes: members().count() as u64,
            nodes_up: members().filter(|(_, status)| status.is_up()).count() as u64,
            materials: meta.materials,
            bytes: meta.bytes,
        })
    }
}
