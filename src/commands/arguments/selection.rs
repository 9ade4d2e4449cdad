//! The options that say which files are meant.

use super::names::Names;
use crate::{
    commands::Context,
    commands::deletions::note_deleted_cases,
    progress::Progress,
    terminal::{note, pluralise},
};
use clap::Args;
use microtome_client::{fetch_all_pages, transfer::failure::WrongUsage};
use microtome_proto::{
    CaseId, Code, MaterialId,
    deletion::DeletionKind,
    limits::PAGE_ITEMS_MAX,
    material::Material,
    page::{Page, PageQuery},
    path_prefix::may_end_within_a_name,
    search::MaterialSearch,
    selection::{BriefFile, Selection, SelectionOrder, SelectionPage, SelectionRow},
    worklist::VerdictQuery,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Args)]
pub(crate) struct SelectionArgs {
    /// Only the files of this space
    #[arg(long, value_name = "NAME")]
    pub(crate) space: Option<String>,
    /// With --space: only this folder, or the file with this path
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
        let mut selection = Selection::new(self.space.clone(), self.prefix.clone(), self.filter.clone());
        if self.prefix.as_deref().is_some_and(may_end_within_a_name) {
            selection.whole_names = Some(true);
        }
        selection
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

/// A selection of files that will be changed.
#[derive(Debug, Args)]
pub(crate) struct ChangeArgs {
    #[command(flatten)]
    pub(crate) selection: SelectionArgs,
    /// With --filter: change the files in however many spaces and teams they are
    #[arg(long, requires = "filter", conflicts_with = "space")]
    pub(crate) everywhere: bool,
}

impl ChangeArgs {
    /// Refuses what a variable without a value leaves behind.
    pub(crate) fn to_request(&self) -> anyhow::Result<Selection> {
        if self.selection.prefix.as_ref().is_some_and(String::is_empty) {
            let message = "--prefix is empty, so nothing was changed. Name a folder or a file, or check the variable";
            return Err(WrongUsage(message.to_owned()).into());
        }
        let mut selection = self.selection.to_request();
        selection.to_change = Some(true);
        selection.everywhere = self.everywhere.then_some(true);
        Ok(selection)
    }

    /// Asks nothing.
    pub(crate) async fn ids(&self, context: &Context) -> anyhow::Result<Vec<MaterialId>> {
        let files = live(context, &self.to_request()?).await?;
        if files.is_empty() {
            note(NO_MATCH);
        }
        Ok(ids_of(files))
    }
}

/// The files that a command changes.
#[derive(Debug, Args)]
pub(crate) struct ChosenFiles {
    /// Material IDs (see 'microtome find')
    #[arg(required_unless_present_any = ["filter", "space"], conflicts_with_all = ["filter", "space"])]
    ids: Vec<MaterialId>,
    #[command(flatten)]
    change: ChangeArgs,
}

impl ChosenFiles {
    pub(crate) const fn selected(selection: SelectionArgs, everywhere: bool) -> Self {
        Self { ids: Vec::new(), change: ChangeArgs { selection, everywhere } }
    }

    /// Returns the space, if all of one is chosen.
    pub(crate) fn whole_space(&self) -> Option<&str> {
        let SelectionArgs { space, prefix, filter } = &self.change.selection;
        if prefix.is_some() || filter.is_some() {
            return None;
        }
        space.as_deref()
    }

    pub(crate) const fn has_ids(&self) -> bool {
        !self.ids.is_empty()
    }

    const fn is_selection(&self) -> bool {
        self.change.selection.is_given()
    }

    /// All are listed before the first is changed, because a change may alter the selection. A person is asked whether to
    /// do the `action`, such as `move`.
    pub(crate) async fn ids(self, context: &Context, action: &str) -> anyhow::Result<Vec<MaterialId>> {
        if !self.is_selection() {
            return Ok(self.ids);
        }
        confirmed(context, action, live(context, &self.change.to_request()?).await?).await
    }

    /// Like [`Self::ids`], but a program must agree too if the trash will not keep all files. `for_good` adds the
    /// matching files in the trash, such as earlier versions.
    pub(crate) async fn ids_to_delete(self, context: &Context, for_good: bool) -> anyhow::Result<Vec<MaterialId>> {
        if !self.is_selection() {
            return Ok(self.ids);
        }
        let files = self.to_delete(context, for_good).await?;
        if files.is_empty() {
            return confirmed(context, "delete", files).await;
        }
        let action = if for_good {
            "delete for good".to_owned()
        } else if let Some(reason) = why_final(context, files.iter().filter_map(|file| file.space.as_deref())).await? {
            format!("delete for good, because {reason}")
        } else {
            return confirmed(context, "delete", files).await;
        };
        note_count(&files);
        context.terminal.confirm_final(&format!("to {action}: {}", places_of(context, &files).await))?;
        Ok(ids_of(files))
    }

    /// Like [`Self::ids_to_delete`], but asks nothing.
    pub(crate) async fn ids_to_preview(self, context: &Context, for_good: bool) -> anyhow::Result<Vec<MaterialId>> {
        if !self.is_selection() {
            return Ok(self.ids);
        }
        let files = self.to_delete(context, for_good).await?;
        note_count(&files);
        Ok(ids_of(files))
    }

    /// Returns the live files and those in the trash, and the places of a selection in words. Asks nothing.
    pub(crate) async fn with_trash(self, context: &Context) -> anyhow::Result<(Vec<MaterialId>, Option<String>)> {
        if !self.is_selection() {
            return Ok((self.ids, None));
        }
        let files = self.to_delete(context, true).await?;
        let places = places_of(context, &files).await;
        Ok((ids_of(files), Some(places)))
    }

    async fn to_delete(&self, context: &Context, for_good: bool) -> anyhow::Result<Vec<Chosen>> {
        let mut selection = self.change.to_request()?;
        if !for_good {
            return live(context, &selection).await;
        }
        note_deleted_cases(context, selection.filter.as_deref().unwrap_or_default()).await;
        selection.with_trash = Some(true);
        let mut files = live(context, &selection).await?;
        files.extend(in_trash(context, &selection, Chosen::of).await?);
        // An input takes its results along, so they come first.
        files.sort_by_key(|file| !file.is_result);
        Ok(files)
    }

    /// Returns the selected files in the trash. Of several with one path, it takes the one that was there last. It takes
    /// an overwritten one only if that is to `replace` the newer file.
    pub(crate) async fn ids_to_restore(self, context: &Context, replace: bool) -> anyhow::Result<Vec<MaterialId>> {
        let mut files = in_trash(context, &self.change.to_request()?, |file| file).await?;
        let found = files.len();
        if !replace {
            let deletions = fetch_all_pages(async |query| context.client.deletions(&query).await).await?;
            let overwrites = deletions.into_iter().filter(|deletion| deletion.kind == DeletionKind::Overwritten);
            let overwrites: BTreeSet<_> = overwrites.map(|deletion| deletion.id).collect();
            files.retain(|file| file.deletion.as_ref().is_none_or(|deletion| !overwrites.contains(deletion)));
        }
        files.sort_by_key(|file| std::cmp::Reverse((file.trashed_until, file.created_at)));
        let mut paths = BTreeSet::new();
        files.retain(|file| {
            file.terms.key.is_none() || paths.insert((file.terms.space.clone(), file.terms.key.clone()))
        });
        if files.len() < found {
            let earlier = found - files.len();
            note(&format!(
                "earlier versions that stay in the trash: {earlier}. Give their ids, which 'microtome find --trashed' lists, or add --replace"
            ));
        }
        confirmed(context, "restore", files.into_iter().map(Chosen::of).collect()).await
    }

    /// Returns the selected files in the trash, once their end is confirmed.
    pub(crate) async fn ids_to_purge(self, context: &Context) -> anyhow::Result<Vec<MaterialId>> {
        let files = in_trash(context, &self.change.to_request()?, Chosen::of).await?;
        note_count(&files);
        if !files.is_empty() {
            context
                .terminal
                .confirm_final(&format!("to delete from the trash for good: {}", places_of(context, &files).await))?;
        }
        Ok(ids_of(files))
    }

    /// Counts the files in the trash that a selection would have, as far as that can be told.
    pub(crate) async fn count_in_trash(&self, context: &Context) -> Option<usize> {
        if !self.is_selection() {
            return None;
        }
        let files = in_trash(context, &self.change.selection.to_request(), Chosen::of).await;
        Some(files.map_or(0, |files| files.len()))
    }
}

async fn live(context: &Context, selection: &Selection) -> anyhow::Result<Vec<Chosen>> {
    let mut order = SelectionOrder::default();
    order.brief = Some(true);
    let files_of = |page: SelectionPage| page.brief.into_iter().map(Chosen::of_brief).collect();
    fetch(context, selection, &order, files_of).await
}

/// Says why the trash would not keep all files that are deleted in these spaces, if so.
pub(crate) async fn why_final(context: &Context, spaces: impl Iterator<Item = &str>) -> anyhow::Result<Option<String>> {
    let spaces: BTreeSet<_> = spaces.collect();
    if context.client.trash().await?.keep_s == 0 {
        return Ok(Some("the cluster's trash keeps nothing".to_owned()));
    }
    for name in spaces {
        match context.client.space(name).await {
            Ok(space) if space.skips_trash => return Ok(Some(format!("the space '{name}' skips the trash"))),
            // Whoever has left a space still sees their own files there.
            Err(error) if error.code() != Some(Code::NotFound) => return Err(error.into()),
            _ => {}
        }
    }
    Ok(None)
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
    space: Option<String>,
    place: Place,
}

impl Chosen {
    fn of(material: Material) -> Self {
        let space = material.terms.space;
        let place = Place::of(material.terms.case, space.clone());
        Self { id: material.id, key: material.terms.key, is_result: material.origin.is_some(), space, place }
    }

    fn of_brief(file: BriefFile) -> Self {
        let place = Place::of(file.case, file.space.clone());
        Self { id: file.id, key: file.key, is_result: file.is_result, space: file.space, place }
    }
}

fn ids_of(files: Vec<Chosen>) -> Vec<MaterialId> {
    files.into_iter().map(|file| file.id).collect()
}

fn note_count(files: &[Chosen]) {
    if files.is_empty() {
        note(NO_MATCH);
    }
    note(&format!("selected files: {}", files.len()));
}

async fn confirmed(context: &Context, action: &str, files: Vec<Chosen>) -> anyhow::Result<Vec<MaterialId>> {
    note_count(&files);
    if !files.is_empty() {
        context.terminal.confirm(&format!("to {action}: {}", places_of(context, &files).await))?;
    }
    Ok(ids_of(files))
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
