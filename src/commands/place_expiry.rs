//! Says what the periods of a case or a space mean for its files.

use super::Context;
use crate::{progress::Progress, terminal::note, user_input::values::period_in_words};
use microtome_client::ClientError;
use microtome_proto::{Code, account::Case, limits::PAGE_ITEMS_MAX, material::Material, page::PageQuery, space::Space};

/// Number of files that `spaces show` looks at, so that it stays quick.
pub(super) const SHOWN_FILES_MAX: u64 = 10_000;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PlaceExpiry {
    after_arrival_s: Option<u64>,
    after_last_read_s: Option<u64>,
    skips_trash: bool,
}

impl PlaceExpiry {
    pub(super) const fn of_space(space: &Space) -> Self {
        Self {
            after_arrival_s: space.description.expires_in_s,
            after_last_read_s: space.description.idle_expires_in_s,
            skips_trash: space.skips_trash,
        }
    }

    pub(super) const fn of_case(case: &Case) -> Self {
        Self { after_arrival_s: case.expires_in_s, after_last_read_s: case.idle_expires_in_s, skips_trash: false }
    }

    pub(super) const fn is_set(self) -> bool {
        self.after_arrival_s.is_some() || self.after_last_read_s.is_some()
    }

    /// Returns the rows with which `show` describes it.
    pub(super) async fn rows(self, context: &Context) -> Result<Vec<(&'static str, String)>, ClientError> {
        if !self.is_set() {
            return Ok(Vec::new());
        }
        let kept_s = if self.skips_trash { 0 } else { context.client.trash().await?.keep_s };
        Ok(self.describe(kept_s))
    }

    fn describe(self, kept_s: u64) -> Vec<(&'static str, String)> {
        let sentence = |when: String| {
            if kept_s == 0 {
                return format!("files are deleted for good {when}");
            }
            format!("files go to the trash {when}, and are gone for good {} later", period_in_words(kept_s))
        };
        let mut rows = Vec::new();
        if let Some(seconds) = self.after_arrival_s {
            rows.push(("expiry", sentence(format!("{} after they arrive", period_in_words(seconds)))));
        }
        if let Some(seconds) = self.after_last_read_s {
            rows.push(("idle expiry", sentence(format!("once nobody has read them for {}", period_in_words(seconds)))));
        }
        rows
    }

    /// Whether a file ends otherwise than its place says. Results go with their inputs, and served files are exempt.
    fn misses(self, file: &Material) -> bool {
        let is_exempt = file.source.is_some() || (file.origin.is_some() && file.terms.key.is_none());
        let expires = file.terms.expires_at.is_some() || file.terms.idle_s.is_some();
        !file.follows_place && !is_exempt && (self.is_set() || expires)
    }

    fn count_missed(self, files: &[Material]) -> u64 {
        files.iter().filter(|file| self.misses(file)).count() as u64
    }
}

/// Counts the files of a case that its periods do not reach.
pub(super) fn note_exceptions_in_case(case: &Case, files: &[Material]) {
    let count = PlaceExpiry::of_case(case).count_missed(files);
    note_exceptions(count, "", &format!("--filter 'case = \"{}\"'", case.name));
}

/// Counts the files of a space that its periods do not reach, among about `files_max`.
pub(super) async fn note_exceptions_in_space(
    context: &Context,
    space: &Space,
    files_max: u64,
) -> Result<(), ClientError> {
    let progress = Progress::of_fraction("reading the files' expiry");
    let mut query = PageQuery { limit: Some(PAGE_ITEMS_MAX), cursor: None };
    let mut seen = 0;
    let mut count = 0;
    loop {
        let page = match context.client.materials_in(&space.name, &query).await {
            // A dropper sees the settings, but not the files.
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden)) => return Ok(()),
            page => page?,
        };
        seen += page.items.len() as u64;
        count += PlaceExpiry::of_space(space).count_missed(&page.items);
        query.cursor = page.next_cursor;
        if query.cursor.is_none() || seen >= files_max {
            break;
        }
        progress.set_fraction(seen as f64 / space.materials as f64, &format!("{seen} files"));
    }
    drop(progress);
    let among = if query.cursor.is_some() { format!(" among the first {seen}") } else { String::new() };
    note_exceptions(count, &among, &format!("--space {}", space.name));
    Ok(())
}

fn note_exceptions(count: u64, among: &str, selection: &str) {
    if count > 0 {
        note(&format!(
            "files{among} that keep an expiry of their own, which can be 'never': {count}. To end that, run: microtome \
             materials set {selection} --expires-in place"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const MONTHLY: PlaceExpiry =
        PlaceExpiry { after_arrival_s: Some(30 * 86_400), after_last_read_s: None, skips_trash: false };

    #[test]
    fn the_time_in_the_trash_is_named_if_there_is_one() {
        let with_trash = "files go to the trash 30 days after they arrive, and are gone for good 3 days later";
        assert_eq!(MONTHLY.describe(3 * 86_400), [("expiry", with_trash.to_owned())]);
        assert_eq!(
            MONTHLY.describe(0),
            [("expiry", "files are deleted for good 30 days after they arrive".to_owned())]
        );
    }

    #[test]
    fn only_files_that_end_otherwise_than_their_place_says_are_counted() {
        let for_ever: Material = serde_json::from_value(json!({
            "id": "m-1", "name": "a.svs", "size": 5, "media_type": "image/tiff", "state": "ready", "population": 1,
            "population_live": 1, "created_at": "2026-01-01T00:00:00Z", "view": "", "replicas": [],
        }))
        .unwrap();
        let mut dated = for_ever.clone();
        dated.terms.expires_at = Some(dated.created_at);
        let following = Material { follows_place: true, ..dated.clone() };
        let files = [for_ever, dated, following];
        assert_eq!(MONTHLY.count_missed(&files), 2);
        assert_eq!(PlaceExpiry::default().count_missed(&files), 1);
    }
}
