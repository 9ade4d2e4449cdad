//! Finds or creates the target's case for each case of the source.
//!
//! A number alone does not identify a case, because a slide in the wrong case belongs to the wrong patient.

use super::{
    agreement::tie_to,
    outbox::{Outbox, list_conflict},
    replication::Replication,
    sides::Sides,
};
use crate::ClientError;
use microtome_proto::{
    CaseId, ClusterId, Code, LastingId,
    account::CreateCase,
    case_number::number_key,
    copies::ListedCase,
    limits::DESCRIPTION_LEN_MAX,
    portable_case::{PortableCase, distinct_name},
    site::REPLICATED_FROM,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy)]
pub(super) struct CasePair<'a> {
    pub(super) source: &'a ListedCase,
    pub(super) target: &'a ListedCase,
    /// Whether the target's case follows the source's without `--overwrite`.
    pub(super) follows: bool,
}

/// A copy without a tie names its original in the last line of its description.
fn marker(cluster: &ClusterId, id: &CaseId) -> String {
    format!("{REPLICATED_FROM}={cluster}/{id}")
}

/// Returns a case's marker, which people may have written below, and the rest of its description.
pub(super) fn split_description(description: &str) -> (Option<&str>, String) {
    let is_marker = |line: &&str| line.strip_prefix(REPLICATED_FROM).is_some_and(|rest| rest.starts_with('='));
    let (markers, text): (Vec<_>, Vec<_>) = description.split('\n').partition(is_marker);
    (markers.last().and_then(|line| line.split_whitespace().next()), text.join("\n"))
}

/// Returns the description of `original` for a case with this marker.
pub(super) fn description(original: &ListedCase, marker: Option<&str>) -> String {
    let (_, mut text) = split_description(&original.case.description);
    let Some(marker) = marker else { return text };
    while !text.is_empty() && text.len() + marker.len() >= DESCRIPTION_LEN_MAX {
        text.pop();
    }
    if text.is_empty() { marker.to_owned() } else { format!("{text}\n{marker}") }
}

pub(super) fn case_pairs<'s>(replication: &Replication<'_>, sides: &'s Sides) -> BTreeMap<&'s CaseId, CasePair<'s>> {
    let mut copies = BTreeMap::new();
    let mut originals = BTreeMap::new();
    for listed in sides.target.cases.values() {
        copies.extend(split_description(&listed.case.description).0.map(|marker| (marker.to_owned(), listed)));
        copies.extend(tie_to(&listed.work, &replication.marker.prefix).map(|tie| (tie.id.clone(), listed)));
        originals.insert(marker(&replication.target_id, &listed.id), listed);
        let was_made_there = listed.case.identity
            == LastingId::of(&format!("{}/{}", replication.target_id, listed.id), listed.case.created_at);
        let by_identity = if was_made_there { &mut originals } else { &mut copies };
        by_identity.insert(listed.case.identity.to_string(), listed);
    }
    let mut pairs = BTreeMap::new();
    for (id, source) in &sides.source.cases {
        let own_marker = marker(&replication.source_id, id);
        let names = [
            id.as_str(),
            &own_marker,
            source.case.identity.as_str(),
            split_description(&source.case.description).0.unwrap_or_default(),
        ];
        let copy = names.iter().find_map(|name| copies.get(*name));
        if let Some(target) = copy.or_else(|| names.iter().find_map(|name| originals.get(*name))) {
            pairs.insert(id, CasePair { source, target, follows: copy.is_some() });
        }
    }
    pairs
}

/// Returns whether the target has changed.
pub(super) async fn create_cases(
    replication: &Replication<'_>,
    sides: &Sides,
    outbox: &mut Outbox,
) -> Result<bool, ClientError> {
    let Some(team) = replication.options.to_team() else { return Ok(false) };
    let pairs = case_pairs(replication, sides);
    if pairs.len() == sides.source.cases.len() {
        return Ok(false);
    }
    let paired: BTreeSet<_> = pairs.values().map(|pair| &pair.target.id).collect();
    let unpaired = sides.target.cases.values().filter(|listed| !paired.contains(&listed.id));
    let unpaired: BTreeMap<_, _> = unpaired.map(|listed| (number_key(&listed.case.name), &listed.id)).collect();
    for source in sides.source.cases.values().filter(|listed| !pairs.contains_key(&listed.id)) {
        let PortableCase { name, identity, .. } = &source.case;
        let marker =
            if replication.target_takes_work.get() { None } else { Some(marker(&replication.source_id, &source.id)) };
        let mut new = CreateCase {
            team: team.clone(),
            name: name.clone(),
            description: description(source, marker.as_deref()),
            expires_in_s: None,
            idle_expires_in_s: None,
            identity: Some(identity.clone()),
        };
        match replication.target.client.create_case(&new).await {
            Err(error) if error.code() == Some(Code::Conflict) => {
                new.name = distinct_name(name, &source.id);
                replication.target.client.create_case(&new).await?;
            }
            created => drop(created?),
        }
        if let Some(other) = unpaired.get(&number_key(name)) {
            let text = format!(
                "{name} [{other}]: both sites opened that number. The other site's case is named '{}' here. If they are the same, move its slides",
                new.name
            );
            list_conflict(replication, text, outbox);
        }
        outbox.status.changes.cases += 1;
        replication.new_cases.borrow_mut().insert(source.id.clone());
    }
    Ok(true)
}
