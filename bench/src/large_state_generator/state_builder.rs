//! Writes the records that uploads and clones would leave.

use super::packed_state::{PackedRecords, PackedState};
use microtome_coordinator::core::data::{
    encoding::{
        key_encoding,
        stored_records::{StateError, Table, stored_key, stored_record},
    },
    records::{
        cases::{Cases, MaterialsByCase},
        cluster::{Meta, MetaRecord},
        listing::{InScope, ListScope},
        materials::{
            MaterialRecord, Materials, MaterialsByAge,
            replicas::{NodeTotals, ReplicaRecord, ReplicasByNode, TotalsRecord},
            spec::MaterialSpec,
            state::FileState,
        },
        space_files::{FilesByKey, MaterialsByHash, MaterialsBySpace, SpaceTotals},
        spaces::{Spaces, default_space},
    },
    state::reader::{MemoryState, TableReader as _},
};
use microtome_proto::{
    Generation, MaterialId, NodeId, Timestamp,
    material::{Content, ReplicaState, StorageOptions},
};
use std::collections::BTreeMap;

pub(super) const CONTENT: Content = Content::Slide { barcode: None };
const MEDIA_TYPE: &str = "image/tiff";

pub(super) fn blake3(sequence: u64) -> String {
    format!("{sequence:064x}")
}

pub(super) struct StateBuilder {
    /// What commands have made: the cluster, its nodes and its cases.
    base: MemoryState,
    records: PackedRecords,
    meta: MetaRecord,
    node_totals: BTreeMap<NodeId, TotalsRecord>,
    space_totals: BTreeMap<String, TotalsRecord>,
}

impl StateBuilder {
    pub(super) fn new(mut base: MemoryState) -> Result<Self, StateError> {
        let meta = base.get_record::<Meta>(&())?.unwrap_or_default();
        base.remove(&stored_key::<Meta>(&()));
        let records = PackedRecords::default();
        Ok(Self { base, records, meta, node_totals: BTreeMap::new(), space_totals: BTreeMap::new() })
    }

    fn put<T: Table>(&mut self, key: &T::Key, record: &T::Record) -> Result<(), StateError> {
        let key = stored_key::<T>(key);
        self.records.add(&key, &stored_record::<T>(&key, record)?);
        Ok(())
    }

    /// Adds a material with verified replicas.
    pub(super) fn store(
        &mut self,
        name: String,
        terms: StorageOptions,
        size: u64,
        holders: &[&NodeId],
    ) -> Result<(), StateError> {
        let Some(cluster) = self.meta.cluster.clone() else { return Ok(()) };
        self.meta.material_last += 1;
        self.meta.materials += 1;
        self.meta.bytes += size;
        let sequence = self.meta.material_last;
        let id = MaterialId::from_counter(&cluster, sequence);
        let mut replicas = Vec::new();
        for &node in holders {
            self.meta.generation_last += 1;
            replicas.push(ReplicaRecord::new(node, ReplicaState::Verified, Generation(self.meta.generation_last)));
            self.put::<ReplicasByNode>(&(node.clone(), id.clone()), &())?;
            count(self.node_totals.entry(node.clone()).or_default(), size);
        }
        self.index(&id, sequence, size, &terms)?;
        let spec = MaterialSpec {
            lineage: Default::default(),
            name,
            media_type: MEDIA_TYPE.to_owned(),
            population: replicas.len() as u32,
            owner: None,
            terms,
            notify: None,
        };
        let record = MaterialRecord {
            source: None,
            population_at_source: None,
            in_place_since: Some(Timestamp::from_millis(0)),
            sequence,
            spec,
            size,
            size_deferred: false,
            is_single_request: false,
            demands: Vec::new(),
            awaits_second_copy: false,
            accepted_with_one_copy: false,
            refused_for: None,
            expected_blake3: None,
            blake3: Some(blake3(sequence)),
            origin: None,
            concat: None,
            package_of: None,
            used_at: None,
            content: Some(CONTENT),
            shows_tissue: Some(true),
            dicom: None,
            intake: None,
            s3_checksums: None,
            own_period_since: None,
            detached: false,
            left_key_at: None,
            description_version: 0,
            part_versions: BTreeMap::new(),
            accessed_at: None,
            archive: None,
            hold: Default::default(),
            check: None,
            request: None,
            created_at: Timestamp::from_millis(0),
            state: FileState::Live,
            replicas,
        };
        self.put::<Materials>(&id, &record)
    }

    fn index(&mut self, id: &MaterialId, sequence: u64, size: u64, terms: &StorageOptions) -> Result<(), StateError> {
        self.put::<MaterialsByAge>(&sequence, id)?;
        self.put::<MaterialsByHash>(&(terms.space.clone().unwrap_or_default(), blake3(sequence), id.clone()), &())?;
        if let Some(space) = &terms.space
            && let Some(key) = &terms.key
        {
            self.put::<MaterialsBySpace>(&(space.clone(), sequence), id)?;
            self.put::<FilesByKey>(&(space.clone(), key.clone()), id)?;
            count(self.space_totals.entry(space.clone()).or_default(), size);
        }
        if let Some(case) = &terms.case
            && let Some(record) = self.base.get_record::<Cases>(case)?
        {
            self.put::<MaterialsByCase>(&(case.clone(), sequence), id)?;
            let scope = ListScope::MaterialsOfTeam(&record.team).text();
            self.put::<InScope>(&(scope, key_encoding::newest_first(sequence)), &id.to_string())?;
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<PackedState, StateError> {
        for (node, totals) in std::mem::take(&mut self.node_totals) {
            self.put::<NodeTotals>(&node, &totals)?;
        }
        for (space, totals) in std::mem::take(&mut self.space_totals) {
            self.put::<Spaces>(&space, &default_space(&space))?;
            self.put::<SpaceTotals>(&space, &totals)?;
        }
        self.put::<Meta>(&(), &self.meta.clone())?;
        for (key, record) in self.base {
            self.records.add(&key, &record);
        }
        Ok(self.records.sorted())
    }
}

const fn count(totals: &mut TotalsRecord, size: u64) {
    totals.replicas += 1;
    totals.bytes += size;
}
