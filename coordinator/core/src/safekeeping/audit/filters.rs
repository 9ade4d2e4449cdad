//! Decides which entries a search selects.
//!
//! A name stands for all that has ever had it, whatever it was called before or after. The filters [learn](AuditFilters::learn)
//! those ids from the whole log before they select anything.

use super::{
    actions::{actions_like, is_action},
    log::FOR_USER,
    name_index::{self, NameOf, fold},
    named_material::NamedMaterial,
    reads::{PLACE_SEPARATOR, REFUSE_LOGIN, SPACE_PREFIX, place},
    whereabouts::Whereabouts,
};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{Teams, Users},
            materials::Materials,
            spaces::Spaces,
        },
        state::reader::{StateReader, TableReader as _},
        wording::some_of::some_of,
    },
    laboratory::cases::numbers::cases_with_number,
    storage::{
        materials::same_bytes::{hash_of, same_bytes},
        nodes::snapshot::ClusterSnapshot,
    },
};
use microtome_proto::{
    CaseId, MaterialId, UserId,
    audit::{AuditFilter, ChainedEntry},
    case_number::{number_key, spellings},
};
use std::collections::BTreeSet;

/// Number of files whose copies a search looks for.
const COMPARED_MAX: usize = 1_000;
/// Number of files that are proposed for a name that nothing has had.
const PROPOSED_MAX: usize = 5;

/// The name in a filter, and the ids that it stands for.
#[derive(Debug, Clone)]
struct NameFilter {
    given: String,
    folded: String,
    ids: BTreeSet<String>,
    /// The key of the name as a case number. An id has none.
    number: Option<String>,
    files: Whereabouts,
    /// The links that a user has made.
    links: BTreeSet<String>,
    /// Whether anything has had the name.
    is_known: bool,
    /// The names of files that have its words.
    similar: BTreeSet<String>,
}

impl NameFilter {
    fn new(name: &str) -> Self {
        Self {
            given: name.to_owned(),
            folded: fold(name),
            ids: BTreeSet::new(),
            number: if name.parse::<CaseId>().is_ok() { None } else { Some(number_key(name)) },
            files: Whereabouts::default(),
            links: BTreeSet::new(),
            is_known: false,
            similar: BTreeSet::new(),
        }
    }

    fn is_name(&self, name: &str) -> bool {
        !name.is_empty()
            && if name.is_ascii() { name.trim().eq_ignore_ascii_case(&self.folded) } else { fold(name) == self.folded }
    }

    fn is_id(&self, id: &str) -> bool {
        self.is_name(id) || self.ids.contains(id)
    }

    /// Returns whether the id is new.
    fn add_id(&mut self, id: &str) -> bool {
        !id.is_empty() && !self.ids.contains(id) && self.ids.insert(id.to_owned())
    }

    /// Adds the users whom the page shows under the name.
    fn add_shown_users(&mut self, view: &dyn StateReader) -> Result<(), StateError> {
        for stored in view.scan_records::<Users>(&[], None) {
            let (id, user) = stored?;
            if let Some(shown) = &user.display_name
                && (self.is_name(shown) || self.is_name(&format!("{shown} · {}", user.name)))
            {
                self.add_id(id.as_str());
            }
        }
        Ok(())
    }

    fn is_user_of(&self, entry: &ChainedEntry) -> bool {
        self.folded == entry.by
            || self.is_id(&entry.by)
            || self.is_name(&entry.by_name)
            || self.is_named_by_ticket(entry)
            || (entry.act == REFUSE_LOGIN && self.is_id(&entry.object))
    }

    fn is_named_by_ticket(&self, entry: &ChainedEntry) -> bool {
        entry.by_name.split_once(FOR_USER).is_some_and(|(maker, user)| self.is_name(maker) || self.is_name(user))
    }

    fn learn_user(&mut self, entry: &ChainedEntry) {
        // "backend for ada" is not all that the backend has done.
        if self.is_name(&entry.by_name) && !entry.by_name.contains(FOR_USER) {
            self.add_id(&entry.by);
        }
        if self.is_name(&entry.object_name) && entry.object.parse::<UserId>().is_ok() {
            self.add_id(&entry.object);
        }
        self.is_known |= self.is_user_of(entry) || self.is_name(&entry.object);
        if entry.act == "create_share" && self.is_user_of(entry) {
            // A key pair is for the user's own programs, and a link for others.
            if entry.detail.contains("S3 key pair") {
                self.add_id(&entry.object);
            } else {
                self.links.insert(entry.object.clone());
            }
        }
    }

    fn names_file(&self, name: &str, path: &str) -> bool {
        let key = path.split_once('/').unwrap_or_default().1;
        [name, path, key].into_iter().any(|name| self.is_name(name))
    }

    fn is_object_of(&self, entry: &ChainedEntry) -> bool {
        let ChainedEntry { object, object_name, material, material_name, path, detail, hash, .. } = entry;
        // All that is left of a file that was deleted before entries had names.
        let starts_detail =
            || self.is_name(detail) || detail.match_indices(", ").any(|(end, _)| self.is_name(&detail[..end]));
        self.folded == *object
            || self.is_id(object)
            || self.is_id(material)
            || self.is_name(material_name)
            || self.names_file(object_name, path)
            || (hash.is_empty() && entry.act.ends_with("_material") && starts_detail())
    }

    fn learn_object(&mut self, entry: &ChainedEntry) {
        self.learn_completion(entry);
        if !self.is_object_of(entry) {
            return;
        }
        self.is_known = true;
        if entry.object.parse::<MaterialId>().is_ok() {
            self.add_id(&entry.object);
            self.files.learn(entry);
        } else if self.is_name(&entry.object_name) {
            self.add_id(&entry.object);
        }
    }

    /// A slide that further instances have completed is the same slide under a new id.
    fn learn_completion(&mut self, entry: &ChainedEntry) {
        if entry.act == "complete_material"
            && let Some(later) = entry.detail.strip_prefix("now ")
            && (self.is_id(later) || self.is_id(&entry.object))
        {
            self.add_id(later);
            self.add_id(&entry.object);
        }
    }

    fn names_case_of(&self, entry: &ChainedEntry) -> bool {
        self.is_id(&entry.case)
            || self.is_name(&entry.case_name)
            || (!entry.case_name.is_empty() && self.number == Some(number_key(&entry.case_name)))
    }

    fn is_case_of(&self, entry: &ChainedEntry) -> bool {
        self.ids.contains(&entry.object) || self.ids.contains(&entry.material) || self.names_case_of(entry)
    }

    fn learn_case(&mut self, view: &dyn StateReader, entry: &ChainedEntry) -> Result<(), StateError> {
        if self.names_case_of(entry) && self.add_id(&entry.case) {
            self.ids.extend(name_index::ids(view, NameOf::Case, &entry.case)?);
        }
        if self.is_case_of(entry) && entry.object.parse::<MaterialId>().is_ok() {
            self.add_id(&entry.object);
            self.files.learn(entry);
        }
        Ok(())
    }

    /// Whether an entry is for a list or table that can have had the object.
    fn is_covered_by(&self, entry: &ChainedEntry) -> bool {
        let is_covered = |place: &str| {
            self.is_id(place.strip_prefix(SPACE_PREFIX).unwrap_or(place)) || self.files.had_file(place, entry)
        };
        entry.act.starts_with("read_") && entry.object.split(PLACE_SEPARATOR).any(is_covered)
    }
}

/// The user, object and case of a search.
#[derive(Debug, Clone, Default)]
pub struct AuditFilters {
    user: Option<NameFilter>,
    object: Option<NameFilter>,
    case: Option<NameFilter>,
    /// The action, while neither this version nor an entry is known to have it.
    unknown_action: Option<String>,
}

impl AuditFilters {
    pub fn new(search: &AuditFilter) -> Self {
        Self {
            user: search.user.as_deref().map(NameFilter::new),
            object: search.object.as_deref().map(NameFilter::new),
            case: search.case.as_deref().map(NameFilter::new),
            unknown_action: search.action.clone().filter(|action| !is_action(action)),
        }
    }

    pub const fn has_names(&self) -> bool {
        self.user.is_some() || self.object.is_some() || self.case.is_some() || self.unknown_action.is_some()
    }

    /// Adds the ids that the cluster state has for the names.
    pub fn look_up(&mut self, snapshot: &ClusterSnapshot<'_>) -> Result<(), StateError> {
        let view = snapshot.view;
        if let Some(user) = &mut self.user {
            user.ids.extend(snapshot.users_by_name_or_email(user.given.trim())?.iter().map(|(id, _)| id.to_string()));
            user.add_shown_users(view)?;
        }
        if let Some(object) = &mut self.object {
            object.add_shown_users(view)?;
            object.ids.extend(name_index::ids(view, NameOf::File, &object.given)?);
            object.is_known |= view.get_record::<Spaces>(&object.given)?.is_some();
        }
        if let Some(case) = &mut self.case {
            let mut ids = name_index::ids(view, NameOf::Case, &case.given)?;
            if case.number.is_some() {
                ids.extend(ids_by_number(view, &case.given)?);
            }
            for renamed in ids.iter().filter(|id| id.parse::<CaseId>().is_ok()) {
                case.ids.extend(name_index::ids(view, NameOf::Case, renamed)?);
            }
            case.ids.extend(ids);
        }
        Ok(())
    }

    /// Adds a stored file if it is the object. One that a scan of a source has found may have no entry at all.
    pub fn consider_file(&mut self, view: &dyn StateReader, id: &MaterialId) -> Result<(), StateError> {
        let Some(object) = &mut self.object else { return Ok(()) };
        let Some(named) = NamedMaterial::read(view, id)? else { return Ok(()) };
        if !object.is_id(id.as_str()) && !object.names_file(&named.name, &named.path().unwrap_or_default()) {
            if object.similar.len() < PROPOSED_MAX {
                object.similar.insert(format!("'{:.200}'", named.name));
            }
            return Ok(());
        }
        object.add_id(id.as_str());
        if let Some(file) = view.get_record::<Materials>(id)?
            && let Some(source) = &file.source
        {
            object.files.add(id.as_str(), (file.created_at, 0), place(None, Some(&source.space), id));
        }
        Ok(())
    }

    /// Takes each entry of the log, the newest first.
    pub fn learn(&mut self, view: &dyn StateReader, entry: &ChainedEntry) -> Result<(), StateError> {
        if let Some(user) = &mut self.user {
            user.learn_user(entry);
        }
        if let Some(object) = &mut self.object {
            object.learn_object(entry);
        }
        if let Some(case) = &mut self.case {
            case.learn_case(view, entry)?;
        }
        self.unknown_action.take_if(|action| action.trim().eq_ignore_ascii_case(&entry.act));
        Ok(())
    }

    /// Says which names nothing has ever had.
    pub fn unknown(&self) -> Vec<String> {
        let filters =
            [(&self.user, "user, token or link"), (&self.object, "file or other object"), (&self.case, "case")];
        let mut unknown = Vec::new();
        for (filter, kind) in filters {
            if let Some(filter) = filter
                && (filter.folded.is_empty() || (!filter.is_known && filter.ids.is_empty()))
            {
                unknown.push(knows_no(kind, &filter.given, &Vec::from_iter(filter.similar.iter().map(String::as_str))));
            }
        }
        if let Some(action) = &self.unknown_action {
            unknown.push(knows_no("action", action, &actions_like(action)));
        }
        unknown
    }

    /// Says what a person may expect of the search, but has a history of its own.
    pub fn left_out(&self, view: &dyn StateReader) -> Result<Vec<String>, StateError> {
        let mut notes = Vec::new();
        if let Some(user) = self.user.as_ref().filter(|user| !user.links.is_empty()) {
            notes.push(format!(
                "what was read through the user's links is recorded under those: {}",
                some_of(&user.links)
            ));
        }
        for filter in self.object.iter().chain(&self.case) {
            let mut hashes = BTreeSet::new();
            for id in filter.ids.iter().filter_map(|id| id.parse().ok()).take(COMPARED_MAX) {
                hashes.extend(hash_of(view, &id)?);
            }
            let mut copies = same_bytes(view, &hashes)?;
            copies.retain(|id| !filter.ids.contains(id.as_str()));
            if !copies.is_empty() {
                notes.push(format!("other uploads of the same bytes have their own histories: {}", some_of(&copies)));
            }
        }
        Ok(notes)
    }

    pub(crate) fn select(&self, entry: &ChainedEntry) -> bool {
        self.user.as_ref().is_none_or(|user| user.is_user_of(entry))
            && self.object.as_ref().is_none_or(|object| object.is_object_of(entry) || object.is_covered_by(entry))
            && self.case.as_ref().is_none_or(|case| case.is_case_of(entry) || case.is_covered_by(entry))
    }
}

fn knows_no(kind: &str, name: &str, similar: &[&str]) -> String {
    let hint = if similar.is_empty() { String::new() } else { format!(" (it has {})", similar.join(", ")) };
    format!("the audit log knows no {kind} '{name:.200}'{hint}")
}

/// The index of names knows only the spelling that a case had.
fn ids_by_number(view: &dyn StateReader, number: &str) -> Result<BTreeSet<String>, StateError> {
    let mut ids = BTreeSet::new();
    for spelling in spellings(number) {
        ids.extend(name_index::ids(view, NameOf::Case, &spelling)?);
    }
    for team in view.scan_keys::<Teams>(&[], None) {
        ids.extend(cases_with_number(view, &team?, number)?.iter().map(ToString::to_string));
    }
    Ok(ids)
}
