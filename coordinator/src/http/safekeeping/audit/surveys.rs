//! Finds out which ids the names in a search of the audit log stand for.
//!
//! That takes a pass through the whole log. So it goes in steps, and the last searches keep what they have found.

use crate::{
    core::{
        answers::{audit::AuditPager, search::materials},
        data::{
            encoding::stored_records::StateError,
            records::{audit::AuditChain, materials::MaterialsByAge},
            state::{pagination::PresentError, reader::TableReader as _},
        },
        people::access::{Action, Subject},
        safekeeping::audit::{actions::is_action, filters::AuditFilters},
        storage::nodes::snapshot::ClusterSnapshot,
    },
    http::App,
};
use microtome_proto::{
    MaterialId, Problem, Timestamp,
    audit::{AuditFilter, AuditRemarks},
    limits::PAGE_ITEMS_MAX,
    node::{Availability, Lifecycle},
    page::PageQuery,
    search::MaterialSearch,
};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

const KEPT: usize = 8;
/// After this time a request is answered, although the pass has not ended.
const STEP_TIME: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Surveys(Mutex<VecDeque<Survey>>);

struct Survey {
    /// The search without its period, and without an action that needs no looking for.
    names: AuditFilter,
    filters: Arc<AuditFilters>,
    /// The newest entry that is covered, or will be.
    newest: u64,
    /// The parts of the log that are left: the cursor at which each goes on, and the entry at which it ends.
    left: Vec<(Option<String>, u64)>,
    /// Why the last pass was cut short.
    incomplete: Option<String>,
}

impl Surveys {
    fn take(&self, search: &AuditFilter) -> Survey {
        let action = search.action.clone().filter(|action| !is_action(action));
        let names = AuditFilter { action, from: None, before: None, ..search.clone() };
        let mut kept = self.0.lock();
        let position = kept.iter().position(|survey| survey.names == names);
        if let Some(survey) = position.and_then(|position| kept.remove(position)) {
            return survey;
        }
        Survey { filters: Arc::new(AuditFilters::new(&names)), names, newest: 0, left: Vec::new(), incomplete: None }
    }

    fn keep(&self, survey: Survey) {
        let mut kept = self.0.lock();
        kept.push_front(survey);
        kept.truncate(KEPT);
    }
}

impl App {
    /// Takes the next step. A search that `is_new` also covers the entries since the last one with these names.
    pub(super) async fn survey(
        &self,
        search: &AuditFilter,
        is_new: bool,
    ) -> Result<(Arc<AuditFilters>, AuditRemarks), Problem> {
        let mut remarks =
            AuditRemarks { unknown: Vec::from_iter(impossible_period(search)), ..AuditRemarks::default() };
        let mut survey = self.surveys.take(search);
        if !survey.filters.has_names() {
            return Ok((survey.filters, remarks));
        }
        if is_new || survey.newest == 0 {
            self.begin_pass(&mut survey).await?;
        }
        let deadline = Instant::now() + STEP_TIME;
        while !survey.left.is_empty() && !remarks.is_preparing {
            if let Err(problem) = self.continue_pass(&mut survey).await {
                survey.incomplete = Some(format!("entries under another name may be missing: {}", problem.detail));
                survey.left.clear();
            }
            remarks.is_preparing = !survey.left.is_empty() && deadline <= Instant::now();
            tokio::task::yield_now().await;
        }
        remarks.left_out.extend(survey.incomplete.clone());
        if !remarks.is_preparing && survey.incomplete.is_none() {
            remarks.unknown.extend(survey.filters.unknown());
        }
        let filters = Arc::clone(&survey.filters);
        self.surveys.keep(survey);
        if !remarks.is_preparing {
            let found = Arc::clone(&filters);
            remarks.left_out.extend(self.scan(move |snapshot| found.left_out(snapshot.view)).await?);
            remarks.left_out.extend(self.read_local(|snapshot| nodes_that_are_away(&snapshot))?);
        }
        Ok((filters, remarks))
    }

    async fn begin_pass(&self, survey: &mut Survey) -> Result<(), Problem> {
        let files = match &survey.names.object {
            Some(name) => self.files_like(name.trim()).await?,
            None => Vec::new(),
        };
        let filters = Arc::make_mut(&mut survey.filters);
        let chain = self.read_local(|snapshot| {
            filters.look_up(&snapshot)?;
            files.iter().try_for_each(|file| filters.consider_file(snapshot.view, file))?;
            snapshot.view.get_record::<AuditChain>(&())
        })?;
        let covered = if survey.incomplete.take().is_some() { 0 } else { survey.newest };
        survey.left.push((None, covered));
        survey.newest = chain.unwrap_or_default().head.sequence;
        Ok(())
    }

    async fn continue_pass(&self, survey: &mut Survey) -> Result<(), Problem> {
        let Some((cursor, end)) = survey.left.pop() else { return Ok(()) };
        let all = AuditFilter::default();
        let pager =
            self.read_local(|snapshot| AuditPager::start_unlimited(snapshot.view, &all, Arc::default(), cursor))?;
        let page = self.continue_in_files(pager).await?;
        let filters = Arc::make_mut(&mut survey.filters);
        self.read_state(|view| page.items.iter().try_for_each(|entry| filters.learn(view, entry)))?;
        if page.next_cursor.is_some() && page.items.last().is_none_or(|oldest| oldest.sequence > end) {
            survey.left.push((page.next_cursor, end));
        }
        Ok(())
    }

    /// Returns stored files among which those with this id, name or path are.
    async fn files_like(&self, text: &str) -> Result<Vec<MaterialId>, Problem> {
        if let Ok(id) = text.parse() {
            return Ok(vec![id]);
        }
        let words = text.split_once('/').map_or(text, |(_, rest)| rest).to_owned();
        let search = MaterialSearch { q: Some(words), limit: Some(PAGE_ITEMS_MAX), ..MaterialSearch::default() };
        let found = self.control.search(Subject::administrator(), Action::Read, move |_, index, _| {
            materials::find(index, &search, None, None, |_| Ok(true))
        });
        // A text that search refuses, such as a long one, can still be in the log.
        let sequences = found.await.map(|page| page.items).unwrap_or_default();
        self.read_state(|view| {
            let ids = sequences.iter().filter_map(|sequence| view.get_record::<MaterialsByAge>(sequence).transpose());
            ids.collect::<Result<_, StateError>>()
        })
    }
}

fn impossible_period(search: &AuditFilter) -> Option<String> {
    let from = search.from?;
    if search.before.is_some_and(|before| before <= from) {
        return Some("the period ends before it begins".to_owned());
    }
    if from > Timestamp::now() {
        return Some(format!("the period begins in the future, at {from}"));
    }
    None
}

fn nodes_that_are_away(snapshot: &ClusterSnapshot<'_>) -> Result<Option<String>, PresentError> {
    let nodes = snapshot.nodes(&PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None })?.items;
    let away = nodes.iter().filter(|node| node.lifecycle == Lifecycle::Member && node.availability != Availability::Up);
    let count = away.count();
    Ok((count > 0)
        .then(|| format!("the last reads of the nodes that are away ({count}) may be missing until they return")))
}
