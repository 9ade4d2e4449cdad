//! Chooses the node that concatenates upload parts.
//!
//! The node needs all parts locally. Parts on other nodes are first cloned to it like any replica.

use super::{
    observed::{Observed, Timing},
    placement::{NoCandidate, Sites},
    roster::Roster,
    tables::{MaterialRecord, Materials},
    view::{Typed, View, ViewError},
};
use microtome_proto::{MaterialId, NodeId, node::Candidate};

/// The parts of one material, in order.
pub(super) struct Parts(Vec<(MaterialId, MaterialRecord)>);

impl Parts {
    /// Loads the parts. Returns `None` if one is missing.
    pub(super) fn read(view: &dyn View, ids: &[MaterialId]) -> Result<Option<Self>, ViewError> {
        let mut parts = Vec::with_capacity(ids.len());
        for id in ids {
            match view.get_record::<Materials>(id)? {
                Some(record) if record.is_partial() && !record.is_deleted() => parts.push((id.clone(), record)),
                _ => return Ok(None),
            }
        }
        Ok(Some(Self(parts)))
    }

    /// Total size in bytes.
    pub(super) fn size(&self) -> u64 {
        self.0.iter().fold(0, |sum, (_, part)| sum.saturating_add(part.size))
    }

    /// Returns the parts of which `node` has no complete replica.
    pub(super) fn missing_at(&self, node: &NodeId) -> impl Iterator<Item = &(MaterialId, MaterialRecord)> {
        self.0.iter().filter(move |(_, part)| !part.readable().any(|replica| replica.node == *node))
    }

    /// Returns whether every part is on `node` or can be cloned from a node that is up.
    pub(super) fn can_be_had_at(&self, node: &NodeId, roster: &Roster<'_>) -> bool {
        self.missing_at(node).all(|(_, part)| part.verified().any(|it| roster.is(&it.node, |peer| peer.is_up())))
    }

    /// Returns the nodes that could concatenate the parts, those missing the fewest bytes first. Each has space for the
    /// result and for its missing parts.
    pub(super) fn sites(&self, sites: &Sites, roster: &Roster<'_>) -> Vec<Candidate> {
        let size = self.size();
        let mut able: Vec<_> = sites
            .iter()
            .filter(|(node, site)| site.is_able_to_join() && self.can_be_had_at(node, roster))
            .map(|(node, site)| (self.missing_at(node).map(|(_, part)| part.size).sum::<u64>(), node, site))
            .filter(|(missing, _, site)| site.room >= size.saturating_add(*missing))
            .map(|(missing, node, site)| (missing, site.candidate(node, size, roster)))
            .collect();
        able.sort_by(|(a_missing, a), (b_missing, b)| {
            a_missing.cmp(b_missing).then_with(|| b.score.total_cmp(&a.score)).then_with(|| a.node.cmp(&b.node))
        });
        able.into_iter().map(|(_, candidate)| candidate).collect()
    }
}

/// Returns a non-empty list of nodes for the concatenation, best first, or the reason why there is none. `None` if a
/// part is missing.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn candidates(
    view: &dyn View,
    observed: &Observed,
    parts: &[MaterialId],
    now_ms: u64,
    timing: &Timing,
) -> Result<Option<Result<Vec<Candidate>, NoCandidate>>, ViewError> {
    let Some(parts) = Parts::read(view, parts)? else { return Ok(None) };
    let roster = Roster::all(view, observed, now_ms, timing)?;
    let sites = Sites::survey(view, &roster)?;
    let candidates = parts.sites(&sites, &roster);
    let mut able = sites.iter().filter(|(_, site)| site.is_able_to_join()).peekable();
    Ok(Some(if !candidates.is_empty() {
        Ok(candidates)
    } else if able.peek().is_some() && !able.any(|(node, _)| parts.can_be_had_at(node, &roster)) {
        Err(NoCandidate::Unreadable)
    } else {
        Err(sites.why_none(&roster, true))
    }))
}
