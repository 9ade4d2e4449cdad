//! Merges a record that the first site has changed unseen, by comparing both sites' versions with the last common one.
//!
//! What only one site has changed is taken. Otherwise this site's value stands, and the other is listed as a conflict.

use super::kinds::{self, Mirrored, decode_key, exported, parse};
use crate::{
    changes::set_aside::Import,
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::{StateError, stored_key},
        records::{accounts::Users, cases::Cases, materials::Materials, standby::CommonRecords, worklist::Topic},
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    safekeeping::second_sites::conflicts::list_conflict,
};
use microtome_proto::{Timestamp, portable_case::PortableCase, recovery::LINEAGE_ENTRY};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Reading changes these at any site.
const TIMES_OF_USE: [&str; 5] = ["used_at", "accessed_at", "last_login_at", "last_active_at", "unused_reported_at"];
/// These are no work of a person, so a difference is no conflict.
const BOOKKEEPING: [&str; 11] = [
    "findings",
    "periods_set_at",
    LINEAGE_ENTRY,
    "left_key_at",
    "is_complete",
    "issued_s",
    "next_at",
    "triggers",
    "skipped",
    "last_batch",
    "reason",
];
const SECRETS: [&str; 5] = ["password", "passcode", "seed", "token", "token_hash"];
/// Longer than any text that a person can enter.
const SHOWN_CHARS_MAX: usize = 8_192;

#[derive(Debug)]
pub(super) struct Merging {
    pub(super) import: Import,
    /// Whether the other site was restored to before the last common moment.
    pub(super) has_gone_back: bool,
    pub(super) parted_at: Timestamp,
}

/// One record in a merge. `None` where it does not exist.
pub(super) struct Versions<T> {
    pub(super) common: Option<T>,
    pub(super) ours: Option<T>,
    pub(super) theirs: Option<T>,
    /// Each becomes a conflict.
    pub(super) remarks: Vec<String>,
}

impl<T: Serialize + DeserializeOwned + Clone + PartialEq> Versions<T> {
    /// Merges field by field. A deletion wins, because it may have ended somebody's access.
    pub(super) fn merged(&mut self, view: &dyn StateReader) -> Option<T> {
        match (&self.common, &self.ours, &self.theirs) {
            (None, None, theirs) => theirs.clone(),
            (common, Some(ours), Some(theirs)) => {
                let mut merged = json!(ours);
                merge_value(view, "value", &json!(common), &mut merged, &json!(theirs), &mut self.remarks);
                Some(serde_json::from_value(merged).unwrap_or_else(|_| {
                    self.remarks.push(format!(
                        "the changes do not fit together. The first site had {}",
                        show(view, "", &json!(theirs))
                    ));
                    ours.clone()
                }))
            }
            (common, ours, theirs) => {
                let changed = json!(ours.as_ref().or(theirs.as_ref()));
                let mut changes = Vec::new();
                describe_changes(view, "value", &json!(common), &changed, &mut changes);
                if !changes.is_empty() {
                    self.remarks.push(format!(
                        "one site deleted it, and it stays deleted. The other had set {}",
                        changes.join(", ")
                    ));
                }
                None
            }
        }
    }

    /// For what holds files, which this site may have added meanwhile.
    pub(super) fn merged_without_deletion(&mut self, view: &dyn StateReader) -> Option<T> {
        if self.theirs.is_some() {
            return self.merged(view);
        }
        self.remarks
            .push("the first site deleted it, and it is kept: delete it again, by its id, if that is right".to_owned());
        self.ours.clone()
    }
}

pub(super) fn merge<T: Mirrored>(
    txn: &mut StateTransaction<'_>,
    merging: &Merging,
    key: &[u8],
    common: Option<&str>,
    theirs: Option<&str>,
) -> Result<(), ApplyError> {
    let key = decode_key::<T>(key)?;
    let mut versions = Versions {
        common: parse(common)?,
        ours: exported::<T>(txn, &key)?,
        theirs: parse(theirs)?,
        remarks: Vec::new(),
    };
    if versions.theirs == versions.common || (versions.theirs == versions.ours && !T::MERGES_EQUAL_CHANGES) {
        return Ok(());
    }
    let Some(record) = versions.ours.as_ref().or(versions.theirs.as_ref()) else { return Ok(()) };
    if versions.theirs.is_none()
        && let Some(parent) = T::parent(&key, record)
        && is_gone_there(txn, &parent)?
    {
        return Ok(());
    }
    let title = T::title(txn, &key, record);
    let theirs = json!(versions.theirs);
    let is_new = created_at(&theirs) > Some(merging.parted_at);
    if merging.has_gone_back && !is_new {
        let mut changes = Vec::new();
        if versions.common.is_some() && versions.theirs.is_some() {
            describe_changes(txn, "value", &json!(versions.common), &theirs, &mut changes);
        }
        if !changes.is_empty() {
            versions
                .remarks
                .push(format!("the first site was restored, so its values are not taken: {}", changes.join(", ")));
        }
        if let Some(ours) = &versions.ours
            && let Some(theirs) = &versions.theirs
            && let Some(protected) = T::with_protection_of(ours, theirs, merging.import.at)
        {
            versions
                .remarks
                .push("the first site's hold or policy is taken all the same, because it is stronger".to_owned());
            T::import(txn, &merging.import, &key, Some(protected))?;
        }
    } else if let Some(parent) = T::parent(&key, record)
        && !kinds::is_live(txn, &parent)?
    {
        if versions.theirs.is_none() {
            // It was on an upload that never ended.
            T::import(txn, &merging.import, &key, None)?;
        } else if is_new {
            versions.remarks.push(format!(
                "it belongs to {}, which was deleted. The first site had {}",
                name_for(txn, parent.id()),
                show(txn, "", &theirs)
            ));
        }
    } else {
        if merging.has_gone_back && versions.ours.is_some() {
            // Its author has seen the backup's version, which may be older than the common one.
            versions.common = None;
        }
        let merged = T::merge(txn, &merging.import, &key, &mut versions)?;
        if merged != versions.ours {
            T::import(txn, &merging.import, &key, merged)?;
        }
    }
    for remark in versions.remarks {
        list_conflict(txn, merging.import.at, &format!("{title}: {remark}"))?;
    }
    Ok(())
}

/// Whether the other site has deleted a case or file that was merged already. If that is kept, so is all that belongs to it.
pub(super) fn is_gone_there(view: &dyn StateReader, topic: &Topic) -> Result<bool, StateError> {
    let key = match topic {
        Topic::Case(id) => stored_key::<Cases>(id),
        Topic::Material(id) => stored_key::<Materials>(id),
    };
    Ok(view.get_record::<CommonRecords>(&key)? == Some(None))
}

fn created_at(record: &Value) -> Option<Timestamp> {
    let time = ["/created_at", "/at", "/description/created_at"].iter().find_map(|path| record.pointer(path))?;
    serde_json::from_value(time.clone()).ok()
}

fn merge_value(
    view: &dyn StateReader,
    name: &str,
    common: &Value,
    ours: &mut Value,
    theirs: &Value,
    remarks: &mut Vec<String>,
) {
    if theirs == common || theirs == ours {
        return;
    }
    if ours == common {
        *ours = theirs.clone();
    } else if TIMES_OF_USE.contains(&name) {
        if theirs.as_str() > ours.as_str() {
            *ours = theirs.clone();
        }
    } else if are_objects(ours, theirs) {
        let mut unlisted = Vec::new();
        let remarks = if BOOKKEEPING.contains(&name) { &mut unlisted } else { remarks };
        let mut merged = serde_json::Map::new();
        for field in fields_of(ours, theirs) {
            let mut value = ours.get(&field).cloned().unwrap_or_default();
            merge_value(view, &field, &common[&field], &mut value, &theirs[&field], remarks);
            if !value.is_null() {
                merged.insert(field, value);
            }
        }
        *ours = Value::Object(merged);
    } else if !BOOKKEEPING.contains(&name) {
        remarks.push(format!(
            "both sites changed {}. It is {}, and the first site had {}",
            name_for(view, name),
            show(view, name, ours),
            show(view, name, theirs)
        ));
    }
}

/// An empty map is left out of a record.
fn are_objects(one: &Value, other: &Value) -> bool {
    [one, other].iter().all(|value| value.is_object() || value.is_null())
}

fn fields_of(one: &Value, other: &Value) -> BTreeSet<String> {
    [one, other].iter().filter_map(|value| value.as_object()).flat_map(|fields| fields.keys().cloned()).collect()
}

fn describe_changes(view: &dyn StateReader, name: &str, old: &Value, new: &Value, changes: &mut Vec<String>) {
    if old == new || TIMES_OF_USE.contains(&name) || BOOKKEEPING.contains(&name) {
        return;
    }
    if !are_objects(old, new) {
        changes.push(format!("{} {}", name_for(view, name), show(view, name, new)));
        return;
    }
    for field in fields_of(old, new) {
        describe_changes(view, &field, &old[&field], &new[&field], changes);
    }
}

fn show(view: &dyn StateReader, name: &str, value: &Value) -> String {
    match value {
        Value::Null => "not set".to_owned(),
        _ if SECRETS.contains(&name) => "(hidden)".to_owned(),
        Value::String(text) => format!("'{}'", name_for(view, text)),
        _ => without(&SECRETS, value.clone()).to_string().chars().take(SHOWN_CHARS_MAX).collect(),
    }
}

/// Adds the name to the id of a user, case or file. Other text stays as it is.
pub(super) fn name_for(view: &dyn StateReader, text: &str) -> String {
    let name = if let Ok(id) = text.trim_start_matches("user:").parse()
        && let Ok(Some(user)) = view.get_record::<Users>(&id)
    {
        user.name
    } else if let Ok(id) = text.parse()
        && let Ok(Some(case)) = view.get_record::<Cases>(&id)
    {
        case.name
    } else if let Ok(id) = text.parse()
        && let Ok(Some(common)) = view.get_record::<CommonRecords>(&stored_key::<Cases>(&id))
        && let Ok(Some(PortableCase { name, .. })) = parse(common.as_deref())
    {
        name
    } else if let Ok(id) = text.parse()
        && let Ok(Some(file)) = view.get_record::<Materials>(&id)
    {
        file.spec.name
    } else {
        return text.to_owned();
    };
    format!("{name} [{text}]")
}

/// Leaves users' metadata alone, whose entries may have any name.
fn without(names: &[&str], mut value: Value) -> Value {
    if let Value::Object(fields) = &mut value {
        fields.retain(|name, _| !names.contains(&name.as_str()));
        for (_, field) in fields.iter_mut().filter(|(name, _)| *name != "metadata") {
            *field = without(names, field.take());
        }
    }
    value
}

/// Whether two portable records differ in more than the times at which they were used.
pub(super) fn differs_beyond_use(one: Option<&str>, other: Option<&str>) -> bool {
    let lasting = |text: &str| without(&TIMES_OF_USE, serde_json::from_str(text).unwrap_or_default());
    one != other && one.map(lasting) != other.map(lasting)
}
