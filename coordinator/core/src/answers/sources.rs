//! API representations of sources and their files.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            materials::MaterialRecord,
            sources::{SourceRecord, Sources, TotalsOfSources},
        },
        state::reader::TableReader as _,
    },
    laboratory::sources::findings::{count_failed_reads, count_questions},
    storage::{
        cluster::lookup::awaits_review,
        nodes::{
            observations::Observations,
            snapshot::ClusterSnapshot,
            status::{NodeStatus, NodeStatuses},
        },
    },
};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::sources::Reach,
    source::{InSource, Source},
};

impl ClusterSnapshot<'_> {
    pub fn sources(&self) -> Result<Vec<Source>, StateError> {
        let mut sources = Vec::new();
        for entry in self.view.scan_records::<Sources>(&[], None) {
            let (space, record) = entry?;
            sources.push(self.source(space, record)?);
        }
        Ok(sources)
    }

    pub fn source(&self, space: String, record: SourceRecord) -> Result<Source, StateError> {
        let mut source = Source::default();
        if let Some(reach) = self.observations.sources.get(&space) {
            source.readers = reach.readers(&self.statuses()?).into_iter().cloned().collect();
        }
        if awaits_review(self.view)? {
            source.problem = Some("it is not scanned before 'microtome cluster review --end'".to_owned());
        } else if source.readers.is_empty() {
            source.problem = self.complaint(&space, |reach| reach.problem.as_ref())?;
        }
        source.problem = source.problem.or_else(|| record.scans.failure().cloned());
        source.totals = self.view.get_record::<TotalsOfSources>(&space)?.unwrap_or_default();
        source.questions = count_questions(self.view, &space)?;
        source.failed_reads = count_failed_reads(self.view, &space)?;
        source.exclude = record.settings.exclude;
        source.follows_links = record.settings.follows_links;
        source.population = record.settings.population;
        source.space = space;
        source.location = record.settings.location;
        source.is_detached = record.is_detached;
        source.requested_scan = record.scans.requested;
        source.last_scan = record.scans.last;
        source.last_changes = record.scans.last_changes;
        Ok(source)
    }

    /// Returns the first of this kind from a node that is up.
    pub(super) fn complaint(
        &self,
        space: &str,
        kind: fn(&Reach) -> Option<&String>,
    ) -> Result<Option<String>, StateError> {
        let statuses = self.statuses()?;
        for (node, reach) in self.observations.sources.get(space).into_iter().flat_map(|reach| &reach.nodes) {
            if let Some(text) = kind(reach)
                && statuses.is(node, NodeStatus::is_up)
            {
                return Ok(Some(format!("on {}, {text}", statuses.name_and_id(node))));
            }
        }
        Ok(None)
    }
}

pub(crate) fn in_source(
    record: &MaterialRecord,
    statuses: &NodeStatuses<'_>,
    observations: &Observations,
) -> Option<InSource> {
    let file = record.source.as_ref()?;
    let readers = observations.source_readers(record, statuses).into_iter();
    let mut shown = InSource::default();
    shown.state = file.state;
    shown.is_verified = file.verified_at.is_some();
    shown.is_only_copy = record.is_only_in_source();
    shown.readers = readers.filter_map(|node| Some(statuses.get(node)?.record.url.clone())).collect();
    shown.earlier.clone_from(&file.earlier);
    shown.failure.clone_from(&file.failure);
    Some(shown)
}

/// The error for a material that no node serves, if its source is the cause.
pub fn offline(id: &MaterialId, record: &MaterialRecord) -> Option<Problem> {
    let file = record.source.as_ref()?;
    if !record.is_only_in_source() {
        return None;
    }
    let way_out = "It returns with its file, and keeps its annotations and results. An administrator sees more with 'microtome spaces sources'.";
    Some(Problem {
        way_out: way_out.to_owned(),
        ..Problem::new(Code::Unavailable, format!("{id} is offline: {}", file.state.why_offline()))
    })
}
