//! Sorts a selection by a column, as far as one page needs it.

use super::Selected;
use crate::{
    data::{
        records::materials::MaterialsByAge,
        state::pagination::{self, PresentError, bad_query, cursor_at, invalid_cursor},
    },
    laboratory::{attributes::values::natural_order, search::rows::SelectedFile},
};
use microtome_proto::{
    MaterialId,
    attributes::comparable,
    columns::{ValueType, quantity, truth},
    limits::PAGE_ITEMS_MAX,
    page::{Page, PageQuery},
    search::MaterialKind,
    selection::{SelectionOrder, SelectionPage},
};
use serde::{Deserialize, Serialize};
use std::{cmp::Ordering, collections::BTreeMap};

/// Keeps a cursor short. Files that agree in this many bytes are ordered by their path.
const SORTED_LEN_MAX: usize = 256;
/// Each page selects and sorts anew, so a command that changes many files needs long ones.
const BRIEF_FILES_MAX: usize = 100_000;

/// A cursor is the position of a page's last file.
#[derive(Clone, Serialize, Deserialize)]
struct Position<'a> {
    number: Option<f64>,
    text: String,
    path: std::borrow::Cow<'a, str>,
    sequence: u64,
}

impl Position<'_> {
    /// Numbers come first and empty cells last, in both directions.
    fn compare(&self, other: &Self, is_descending: bool) -> Ordering {
        let rank = |position: &Self| (position.number.is_none(), position.text.is_empty());
        let by_value = match (self.number, other.number) {
            (Some(own), Some(others)) => own.total_cmp(&others),
            _ => natural_order(&self.text, &other.text),
        };
        rank(self)
            .cmp(&rank(other))
            .then(if is_descending { by_value.reverse() } else { by_value })
            .then_with(|| natural_order(&self.path, &other.path))
            .then(self.sequence.cmp(&other.sequence))
    }
}

impl Selected {
    /// Returns a page without its items, and their files.
    pub fn page(
        &self,
        prefix: &str,
        order: &SelectionOrder,
        query: &PageQuery,
    ) -> Result<(SelectionPage, Vec<&SelectedFile>), PresentError> {
        let limit = if order.brief == Some(true) { BRIEF_FILES_MAX } else { pagination::limit(query.limit)? };
        let mut rest = self.positions(order)?;
        let compare = |one: &Position<'_>, other: &Position<'_>| one.compare(other, order.descending == Some(true));
        let count = rest.len();
        if let Some(cursor) = &query.cursor {
            let bytes = hex::decode(cursor).map_err(|_| invalid_cursor())?;
            let last: Position<'_> = serde_json::from_slice(&bytes).map_err(|_| invalid_cursor())?;
            rest.retain(|(position, _)| compare(position, &last).is_gt());
        } else if let Some((middle, _)) = rest.iter().find(|(_, file)| Some(&file.id) == order.around.as_ref()) {
            let before = rest.iter().filter(|(position, _)| compare(position, middle).is_lt()).count();
            let start = before.saturating_sub(limit / 2);
            rest.select_nth_unstable_by(start, |one, other| compare(&one.0, &other.0));
            rest.drain(..start);
        } else if let Some(offset) = order.offset {
            let start = rest.len().min(offset as usize);
            if start < rest.len() {
                rest.select_nth_unstable_by(start, |one, other| compare(&one.0, &other.0));
            }
            rest.drain(..start);
        }
        let mut page = self.summary(prefix);
        page.offset = (count - rest.len()) as u64;
        if rest.len() > limit {
            let (last, _) = rest.select_nth_unstable_by(limit - 1, |one, other| compare(&one.0, &other.0)).1;
            page.next_cursor = Some(hex::encode(serde_json::json!(last).to_string()));
            rest.truncate(limit);
        }
        rest.sort_unstable_by(|one, other| compare(&one.0, &other.0));
        Ok((page, rest.into_iter().map(|(_, file)| file).collect()))
    }

    fn positions(&self, order: &SelectionOrder) -> Result<Vec<(Position<'_>, &SelectedFile)>, PresentError> {
        let column = self.columns.find(order.sort.as_deref().unwrap_or("path")).map_err(bad_query)?;
        let mut all = Vec::with_capacity(self.files.len());
        for file in self.files.iter().filter(|file| order.around.is_none() || file.kind == MaterialKind::Slide) {
            let cell = column.of(file);
            let text = comparable(&cell[..cell.floor_char_boundary(SORTED_LEN_MAX)]);
            let number = match column.description(file) {
                Some(it) if it.value_type == ValueType::Truth => truth(&cell).map(f64::from),
                Some(it) if it.value_type == ValueType::Text && it.is_chosen => None,
                _ => quantity(&cell),
            };
            all.push((Position { number, text, path: file.path.as_str().into(), sequence: file.sequence }, file));
        }
        Ok(all)
    }

    fn summary(&self, prefix: &str) -> SelectionPage {
        let mut page = SelectionPage::default();
        page.total = self.files.len() as u64;
        page.columns = self.columns.names();
        page.notes.clone_from(&self.notes);
        let depth = prefix.matches('/').count();
        let mut folders = BTreeMap::<&str, u64>::new();
        for file in &self.files {
            page.slides += u64::from(file.kind == MaterialKind::Slide);
            if file.has_key
                && let Some(folder) = file.path.split_inclusive('/').nth(depth)
                && folder.ends_with('/')
            {
                *folders.entry(folder).or_default() += 1;
            }
        }
        page.folder_count = folders.len() as u64;
        page.folders =
            folders.into_iter().take(PAGE_ITEMS_MAX as usize).map(|(name, count)| (name.to_owned(), count)).collect();
        page
    }

    /// Returns a page in the order and with the cursor of the list of materials.
    pub fn newest(mut self, query: &PageQuery) -> Result<Page<MaterialId>, PresentError> {
        let limit = pagination::limit(query.limit)?;
        if let Some(last) = pagination::after::<MaterialsByAge>(&[], query)? {
            self.files.retain(|file| file.sequence < last);
        }
        self.files.sort_by_key(|file| std::cmp::Reverse(file.sequence));
        let mut page =
            Page { items: self.files.iter().take(limit).map(|file| file.id.clone()).collect(), next_cursor: None };
        if self.files.len() > limit {
            page.next_cursor = Some(cursor_at::<MaterialsByAge>(&self.files[limit - 1].sequence));
        }
        Ok(page)
    }
}
