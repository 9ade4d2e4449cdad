//! The options that say which files are meant.

use super::names::Names;
use crate::{
    commands::Context,
    commands::deletions::note_deleted_cases,
    progress::Progress,
    terminal::{note, pluralise},
};
use clap::Args;
use microtome_client::{ClientError, fetch_all_pages, transfer::failure::WrongUsage};
use microtome_proto::{
    CaseId, Code, MaterialId,
    limits::PAGE_ITEMS_MAX,
    material::Material,
    page::{Page, PageQuery},
    search::MaterialSearch,
    selection::{BriefFile, Selection, SelectionOrder, SelectionPage, SelectionRow},
    worklist::VerdictQuery,
};
use std::collections::BTreeMap;
use unicode_normalization::UnicodeNormalization as _;

#[derive(Debug, Args)]
pub(crate) struct SelectionArgs {
    /// Only the files of this space
    #[arg(long, value_name = "NAME")]
    pub(crate) space: Option<String>,
    /// With --space: only the files whose paths begin like this
    #[arg(long, value_name = "PREFIX", requires = "space")]
    pub(crate) prefix: Option<String>,
    /// Only the files that meet these conditions, such as 'diagnosis in (ILC, IDC) and age >= 50'
    #[arg(long, value_name = "CONDITIONS")]
    pub(crate) filter: Option<String>,
}

impl SelectionArgs {
    pub(crate) const fn is_given(&self) -> bool {
        self.space.is_some() || self.filter.is_some()
    }

    pub(crate) fn to_request(&self) -> Selection {
        Selection::new(self.space.clone(), self.prefix.clone(), self.filter.clone())
    }

    /// Like [`Self::to_request`], but refuses what a variable without a value leaves behind.
    pub(crate) fn to_change(&self) -> anyhow::Result<Selection> {
        if self.prefix.as_ref().is_some_and(String::is_empty) {
            let message = "--prefix is empty, so nothing was changed. If the whole space is meant, leave it out";
            return Err(WrongUsage(message.to_owned()).into());
        }
        let mut selection = self.to_request();
        selection.to_change = Some(true);
        Ok(selection)
    }

    /// Returns what `keep` makes of each selected file.
    pub(crate) async fn fetch<T>(&self, context: &Context, keep: impl Fn(SelectionRow) -> T) -> anyhow::Result<Vec<T>> {
        let files_of = |page: SelectionPage| page.items.into_iter().map(&keep).collect();
        let files = fetch(context, &self.to_request(), &SelectionOrder::default(), files_of).await?;
        if files.is_empty() {
            note(NO_MATCH);
        }
        Ok(files)
    }
}

async fn fetch<T>(
    context: &Context,
    selection: &Selection,
    order: &SelectionOrder,
    files_of: impl Fn(SelectionPage) -> Vec<T>,
) -> anyhow::Result<Vec<T>> {
    let progress = Progress::of_fraction("selecting");
    let mut query = PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None };
    let mut all = Vec::new();
    loop {
        let mut page = context.client.arranged_selection(selection, order, &query).await?;
        let notes = std::mem::take(&mut page.notes);
        let total = page.total;
        query.cursor = page.next_cursor.take();
        all.extend(files_of(page));
        if query.cursor.is_none() {
            drop(progress);
            notes.iter().for_each(|text| note(text));
            return Ok(all);
        }
        progress.set_fraction(all.len() as f64 / total as f64, &format!("{} files", all.len()));
    }
}

pub(crate) const NO_MATCH: &str = "no file matches";

/// The files that a command changes.
#[derive(Debug, Args)]
pub(crate) struct ChosenFiles {
    /// Material IDs (see 'microtome find')
    #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
    ids: Vec<MaterialId>,
    #[command(flatten)]
    selection: SelectionArgs,
}

impl ChosenFiles {
    /// Returns the space, if all of one is chosen.
    pub(crate) fn whole_space(&self) -> Option<&str> {
        if self.selection.prefix.is_some() || self.selection.filter.is_some() {
            return None;
        }
        self.selection.space.as_deref()
    }

    pub(crate) const fn has_ids(&self) -> bool {
        !self.ids.is_empty()
    }

    /// All are listed before the first is changed, because a change may alter the selection. A person is asked whether to
    /// do the `action`, such as `delete`.
    pub(crate) async fn ids(self, context: &Context, action: &str) -> anyhow::Result<Vec<MaterialId>> {
        if !self.selection.is_given() {
            return Ok(self.ids);
        }
        let files = self.live(context).await?;
        // The folder that is meant may have been deleted a moment ago.
        let trashed = match &self.selection.prefix {
            Some(prefix) if !prefix.ends_with('/') => self.trashed(context).await.unwrap_or_default(),
            _ => Vec::new(),
        };
        self.check_prefix(&files, &trashed)?;
        confirmed(context, action, files).await
    }

    /// Like [`Self::ids`], with the matching files in the trash, such as earlier versions.
    pub(crate) async fn ids_to_erase(self, context: &Context, action: &str) -> anyhow::Result<Vec<MaterialId>> {
        if !self.selection.is_given() {
            return Ok(self.ids);
        }
        confirmed(context, action, self.live_and_trashed(context).await?).await
    }

    /// Like [`Self::ids_to_erase`], but asks nothing. Also returns the places of a selection in words.
    pub(crate) async fn with_trash(self, context: &Context) -> anyhow::Result<(Vec<MaterialId>, Option<String>)> {
        if !self.selection.is_given() {
            return Ok((self.ids, None));
        }
        let files = self.live_and_trashed(context).await?;
        let places = places_of(context, &files).await;
        Ok((files.into_iter().map(|file| file.id).collect(), Some(places)))
    }

    async fn live_and_trashed(&self, context: &Context) -> anyhow::Result<Vec<Chosen>> {
        note_deleted_cases(context, self.selection.filter.as_deref().unwrap_or_default()).await;
        let mut files = match (self.live(context).await, self.trashed(context).await) {
            (Ok(live), Ok(trashed)) => live.into_iter().chain(trashed).collect(),
            // A column may have values on only one side.
            (Ok(files), Err(error)) | (Err(error), Ok(files)) if is_bad_request(&error) && !files.is_empty() => files,
            (Ok(none), Err(error)) if is_bad_request(&error) => none,
            (Err(error), _) | (_, Err(error)) => return Err(error),
        };
        self.check_prefix(&files, &[])?;
        // An input takes its results along, so they come first.
        files.sort_by_key(|file| !file.is_result);
        Ok(files)
    }

    pub(crate) async fn ids_in_trash(self, context: &Context) -> anyhow::Result<Vec<MaterialId>> {
        if !self.selection.is_given() {
            return Ok(self.ids);
        }
        confirmed(context, "restore", self.trashed(context).await?).await
    }

    /// Counts the files in the trash that a selection would have, as far as that can be told.
    pub(crate) async fn count_in_trash(&self, context: &Context) -> Option<usize> {
        if !self.selection.is_given() {
            return None;
        }
        Some(self.trashed(context).await.map_or(0, |files| files.len()))
    }

    async fn live(&self, context: &Context) -> anyhow::Result<Vec<Chosen>> {
        let mut order = SelectionOrder::default();
        order.brief = Some(true);
        let files_of = |page: SelectionPage| page.brief.into_iter().map(Chosen::of_brief).collect();
        fetch(context, &self.selection.to_change()?, &order, files_of).await
    }

    async fn trashed(&self, context: &Context) -> anyhow::Result<Vec<Chosen>> {
        in_trash(context, &self.selection.to_change()?, Chosen::of).await
    }

    /// `P1` for the folder `P1/` would also take `P10/`, which is another patient.
    fn check_prefix(&self, files: &[Chosen], trashed: &[Chosen]) -> anyhow::Result<()> {
        let Some(prefix) = self.selection.prefix.as_ref().filter(|prefix| !prefix.ends_with('/')) else {
            return Ok(());
        };
        // The selection compares keys in this form.
        let prefix: String = prefix.nfc().collect();
        let folder = format!("{prefix}/");
        let composed = |file: &Chosen| Some(file.key.as_ref()?.nfc().collect::<String>());
        let keys = || files.iter().filter_map(composed);
        if keys().chain(trashed.iter().filter_map(composed)).any(|key| key.starts_with(&folder))
            && let Some(other) = keys().find(|key| !key.starts_with(&folder) && key.rfind('/') > Some(prefix.len()))
        {
            return Err(WrongUsage(format!(
                "--prefix {prefix} takes the folder {folder}, but also {other}, so nothing was changed. Write --prefix \
                 {folder}, or for all of them --filter 'path starts with \"{prefix}\"'"
            ))
            .into());
        }
        Ok(())
    }
}

fn is_bad_request(error: &anyhow::Error) -> bool {
    error.downcast_ref::<ClientError>().is_some_and(|error| error.code() == Some(Code::BadRequest))
}

/// Returns what `keep` makes of each selected file in the trash, without the results that go with their slides.
pub(crate) async fn in_trash<T>(
    context: &Context,
    selection: &Selection,
    keep: fn(Material) -> T,
) -> anyhow::Result<Vec<T>> {
    let files = fetch_all_pages(async |PageQuery { limit, cursor }| {
        let search = MaterialSearch { trashed: Some(true), limit, cursor, ..MaterialSearch::default() };
        let found = context.client.search_selection(&search, VerdictQuery { verdict: None }, selection).await?.page;
        let files = found
            .items
            .into_iter()
            .filter(|found| found.material.origin.is_none() || found.material.terms.key.is_some());
        Ok(Page { items: files.map(|found| keep(found.material)).collect(), next_cursor: found.next_cursor })
    });
    Ok(files.await?)
}

/// Number of places that a question names.
const PLACES_NAMED_MAX: usize = 5;
const KEYS_NAMED_MAX: usize = 3;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Space(String),
    Case(CaseId),
    Elsewhere,
}

impl Place {
    fn of(case: Option<CaseId>, space: Option<String>) -> Self {
        match (case, space) {
            (Some(case), _) => Self::Case(case),
            (None, Some(space)) => Self::Space(space),
            (None, None) => Self::Elsewhere,
        }
    }
}

struct Chosen {
    id: MaterialId,
    key: Option<String>,
    is_result: bool,
    place: Place,
}

impl Chosen {
    fn of(material: Material) -> Self {
        let place = Place::of(material.terms.case, material.terms.space);
        Self { id: material.id, key: material.terms.key, is_result: material.origin.is_some(), place }
    }

    fn of_brief(file: BriefFile) -> Self {
        Self { id: file.id, key: file.key, is_result: file.is_result, place: Place::of(file.case, file.space) }
    }
}

async fn confirmed(context: &Context, action: &str, files: Vec<Chosen>) -> anyhow::Result<Vec<MaterialId>> {
    if files.is_empty() {
        note(NO_MATCH);
    }
    note(&format!("selected files: {}", files.len()));
    if !files.is_empty() {
        context.terminal.confirm(&format!("to {action}: {}", places_of(context, &files).await))?;
    }
    Ok(files.into_iter().map(|file| file.id).collect())
}

async fn places_of(context: &Context, files: &[Chosen]) -> String {
    let mut counts = BTreeMap::<&Place, u64>::new();
    for file in files {
        *counts.entry(&file.place).or_default() += 1;
    }
    let mut names = Names::default();
    let mut parts = Vec::new();
    for (place, count) in counts.iter().take(PLACES_NAMED_MAX) {
        let place = match place {
            Place::Space(space) => format!("the space '{space}'"),
            Place::Case(case) => format!("the case {}", names.case(&context.client, case).await),
            Place::Elsewhere => "no case or space".to_owned(),
        };
        parts.push(format!("{} in {place}", pluralise(*count, "file", "files")));
    }
    if counts.len() > PLACES_NAMED_MAX {
        let others: u64 = counts.values().skip(PLACES_NAMED_MAX).sum();
        parts.push(format!("and {others} in {} more places", counts.len() - PLACES_NAMED_MAX));
    }
    let keys: Vec<_> = files.iter().filter_map(|file| file.key.as_deref()).take(KEYS_NAMED_MAX).collect();
    if !keys.is_empty() {
        parts.push(format!("such as {}", keys.join(", ")));
    }
    parts.join(", ")
}
