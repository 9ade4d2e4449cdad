//! Copies the cases of a team. The last line of a copy's description names its original: `replicated_from=CLUSTER/CASE`.
//!
//! Names do not identify cases, because a slide in the wrong case belongs to the wrong patient.

use super::{
    Replication,
    comparison::{Listing, Listings},
    copy::{if_found, is_live},
};
use crate::{ClientError, fetch_all_pages, transfer::Context};
use microtome_proto::{
    CaseId, ClusterId, Code, TeamId,
    account::{Case, CaseState, CreateCase, CreateCaseAdditions, PatchCase, PatchCaseStatus},
    limits::{DESCRIPTION_LEN_MAX, NAME_LEN_MAX},
    page::Page,
    search::CaseSearch,
    site::REPLICATED_FROM,
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct ListedCase {
    pub(super) case: Case,
    /// `None` if the search has missed the case.
    state: Option<CaseState>,
}

impl ListedCase {
    pub(super) fn is_copy(&self) -> bool {
        split_description(&self.case).0.is_some()
    }
}

pub(super) async fn list_team(context: &Context, team: &TeamId) -> Result<Listing, ClientError> {
    let client = &context.client;
    client.team(team).await?;
    // Only the search shows states. Its order changes with each upload, so the cases come from the plain list.
    let states = fetch_all_pages(async |query| {
        let search =
            CaseSearch { team: Some(team.clone()), limit: query.limit, cursor: query.cursor, ..CaseSearch::default() };
        let page = client.search_cases(&search).await?;
        let items = page.items.into_iter().map(|found| (found.case.id, found.state)).collect();
        Ok(Page { items, next_cursor: page.next_cursor })
    });
    let states: BTreeMap<_, _> = states.await?.into_iter().collect();
    let (mut listing, mut seen) = (Listing::default(), BTreeSet::new());
    for case in fetch_all_pages(async |query| client.cases(Some(team), &query).await).await? {
        let files = if_found(fetch_all_pages(async |query| client.materials_of_case(&case.id, &query).await).await)?;
        // A file that is moved meanwhile can be listed twice.
        for mut file in files.into_iter().flatten().filter(|file| is_live(file) && seen.insert(file.id.clone())) {
            file.terms.key = None;
            match file.blake3 {
                Some(_) => listing.contents.files.push(file),
                None => listing.contents.uploads.push(file),
            }
        }
        listing.cases.push(ListedCase { state: states.get(&case.id).copied(), case });
    }
    Ok(listing)
}

/// The name of a copy if another case of the target has its number.
fn distinct_name(Case { name, id, .. }: &Case) -> String {
    format!("{} ({id})", name.chars().take(NAME_LEN_MAX / 5).collect::<String>())
}

fn marker(cluster: &ClusterId, case: &Case) -> String {
    format!("{REPLICATED_FROM}={cluster}/{}", case.id)
}

/// Returns a case's marker, which people may have written below, and the rest of its description.
fn split_description(case: &Case) -> (Option<&str>, String) {
    let is_marker = |line: &&str| line.strip_prefix(REPLICATED_FROM).is_some_and(|rest| rest.starts_with('='));
    let (markers, text): (Vec<_>, Vec<_>) = case.description.split('\n').partition(is_marker);
    (markers.last().and_then(|line| line.split_whitespace().next()), text.join("\n"))
}

/// Returns the description of `original` for a case with this marker.
fn description(original: &Case, marker: Option<&str>) -> String {
    let (_, mut text) = split_description(original);
    let Some(marker) = marker else { return text };
    while !text.is_empty() && text.len() + marker.len() >= DESCRIPTION_LEN_MAX {
        text.pop();
    }
    if text.is_empty() { marker.to_owned() } else { format!("{text}\n{marker}") }
}

impl Replication<'_> {
    /// Returns for the source's cases their copies, or the cases of which they are copies.
    pub(super) fn case_counterparts<'l>(&self, listings: &'l Listings) -> BTreeMap<&'l CaseId, &'l ListedCase> {
        let mut by_marker = BTreeMap::new();
        for listed in &listings.target.cases {
            by_marker.insert(marker(&self.target_id, &listed.case), listed);
            by_marker.extend(split_description(&listed.case).0.map(|marker| (marker.to_owned(), listed)));
        }
        let counterparts = listings.source.cases.iter().filter_map(|ListedCase { case, .. }| {
            let copy = by_marker.get(&marker(&self.source_id, case));
            Some((&case.id, *copy.or_else(|| by_marker.get(split_description(case).0?))?))
        });
        counterparts.collect()
    }

    /// Creates and updates the target's cases. Returns the number of changes that `only_adds` has withheld.
    pub(super) async fn copy_cases(&self, listings: &mut Listings, only_adds: bool) -> Result<usize, ClientError> {
        let Some(team) = self.options.to_team() else { return Ok(0) };
        let (client, counterparts) = (&self.target.client, self.case_counterparts(listings));
        let (mut created, mut withheld) = (Vec::new(), 0);
        for ListedCase { case, state } in &listings.source.cases {
            let own_marker = marker(&self.source_id, case);
            let status = PatchCaseStatus { state: *state, read: None };
            let Some(copy) = counterparts.get(&case.id) else {
                let new = CreateCase {
                    team: team.clone(),
                    name: case.name.clone(),
                    description: description(case, Some(&own_marker)),
                    expires_in_s: None,
                    idle_expires_in_s: None,
                };
                let mut added = CreateCaseAdditions::default();
                added.identity = self.source.client.case_extended(&case.id).await?.added.identity;
                let case = match client.create_case_extended(&new, &added).await {
                    Err(error) if error.code() == Some(Code::Conflict) => {
                        client
                            .create_case_extended(&CreateCase { name: distinct_name(case), ..new }, &added)
                            .await?
                            .base
                    }
                    created => created?.base,
                };
                if state.unwrap_or_default() != CaseState::default() {
                    client.set_case_status(&case.id, &status).await?;
                }
                created.push(ListedCase { case, state: *state });
                continue;
            };
            let (marker, _) = split_description(&copy.case);
            let description = description(case, marker);
            let name =
                Some(distinct_name(case)).filter(|name| *name == copy.case.name).unwrap_or_else(|| case.name.clone());
            let differs =
                (&name, &description, state.or(copy.state)) != (&copy.case.name, &copy.case.description, copy.state);
            if !differs || (marker != Some(&own_marker) && !self.options.overwrite) {
                continue;
            }
            if only_adds {
                self.source.note(&format!("not changed: the case {} ({})", copy.case.name, copy.case.id));
                withheld += 1;
                continue;
            }
            let patch = PatchCase { name: Some(name), description: Some(description), ..PatchCase::default() };
            match client.patch_case(&copy.case.id, &patch).await {
                Err(error) if error.code() == Some(Code::Conflict) => {
                    client.patch_case(&copy.case.id, &PatchCase { name: Some(distinct_name(case)), ..patch }).await?
                }
                changed => changed?,
            };
            client.set_case_status(&copy.case.id, &status).await?;
        }
        listings.target.cases.extend(created);
        Ok(withheld)
    }
}
