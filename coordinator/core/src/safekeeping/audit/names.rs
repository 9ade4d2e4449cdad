//! Finds the names for the ids in an entry. They are stored with it, so that they outlive what they name.

use super::{named_material::NamedMaterial, reads::PLACE_SEPARATOR};
use crate::{
    data::{
        encoding::stored_records::{StateError, Table, decode_record},
        records::{
            accounts::{Teams, Users},
            audit::{Audit, AuditRecord},
            batches::Batches,
            cases::{CaseRecord, Cases},
            cluster::Meta,
            deletions::KeptCases,
            nodes::Nodes,
            runs::Runs,
            schedules::Schedules,
            shares::{ShareRecord, Shares},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    people::owners::subject_name,
    safekeeping::erasure::ERASED,
};
use microtome_proto::{
    MaterialId, RunId, ShareId, UserId, audit::ChainedEntry, protocol::NUMBERS_OF_READ_CASES, share::ShareTarget,
};
use std::{collections::BTreeSet, str::FromStr};

/// How many entries are searched for the name of something that is gone.
const RECENT_ENTRIES: usize = 2_000;
/// The actions whose details have ids of users or teams.
const MEMBERSHIP_ACTIONS: [&str; 5] = ["set_member", "remove_member", "describe_space", "invite", "accept_invitation"];

pub(crate) struct Names<'a> {
    now: &'a dyn StateReader,
    /// The state before the command that is being applied, which may have deleted the object.
    before: Option<&'a dyn StateReader>,
}

impl<'a> Names<'a> {
    pub(super) fn during(txn: &'a StateTransaction<'_>) -> Self {
        Self { now: txn, before: Some(txn.base()) }
    }

    /// For entries that were stored without names.
    pub(crate) fn current(view: &'a dyn StateReader) -> Self {
        Self { now: view, before: None }
    }

    pub(crate) fn add_to(&self, entry: &mut ChainedEntry) -> Result<(), StateError> {
        entry.by_name = self.of_actor(&entry.by)?;
        let object = entry.object.clone();
        if entry.act.ends_with("_space") {
            // Its name may look like an id.
        } else if entry.act.starts_with("read_") && object.contains(PLACE_SEPARATOR) {
            entry.object_name = self.of_places(&object)?;
        } else if object.parse::<MaterialId>().is_ok() {
            entry.object_name = self.locate_material(&object, entry)?;
        } else if let Some(share) = self.find::<Shares>(&object)? {
            entry.object_name = self.of_share(&share)?;
            match &share.target {
                ShareTarget::Material(id) => {
                    (entry.material, entry.material_name) = (id.to_string(), self.locate_material(id.as_str(), entry)?);
                }
                ShareTarget::Case(id) => self.set_case(id.as_str(), entry)?,
                ShareTarget::Space(_) | ShareTarget::AllSpaces => {}
            }
        } else if let Some(case) = self.find_case(&object)? {
            (entry.case, entry.case_name, entry.object_name) = (object, case.name.clone(), case.name);
        } else {
            entry.object_name = self.of_other(&object)?.unwrap_or_default();
        }
        if self.before.is_some() && MEMBERSHIP_ACTIONS.contains(&entry.act.as_str()) {
            let words = entry.detail.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
            for id in words.map(str::to_owned).collect::<BTreeSet<_>>() {
                entry.detail.extend(self.of_other(&id)?.map(|name| format!("; {id} is {name}")));
            }
        }
        Ok(())
    }

    fn find<T: Table<Key: FromStr>>(&self, id: &str) -> Result<Option<T::Record>, StateError> {
        self.find_with(id, |view, id| view.get_record::<T>(id))
    }

    /// Also one in the trash, whose history must reach to its end.
    fn find_case(&self, id: &str) -> Result<Option<CaseRecord>, StateError> {
        match self.find::<Cases>(id)? {
            None => Ok(self.find::<KeptCases>(id)?.map(|kept| kept.case)),
            found => Ok(found),
        }
    }

    fn find_with<Id: FromStr, Record>(
        &self,
        id: &str,
        read: impl Fn(&dyn StateReader, &Id) -> Result<Option<Record>, StateError>,
    ) -> Result<Option<Record>, StateError> {
        let Ok(id) = id.parse() else { return Ok(None) };
        match (read(self.now, &id)?, self.before) {
            (None, Some(before)) => read(before, &id),
            (record, _) => Ok(record),
        }
    }

    /// Returns the last entry about something that is gone. A node may report a read after the file's deletion or the
    /// link's revocation.
    fn recent_entry(&self, id: &str) -> Result<Option<AuditRecord>, StateError> {
        let Some(before) = self.before else { return Ok(None) };
        let field = format!("\"object\":\"{id}\"");
        for stored in before.scan(&[Audit::TAG], None).take(RECENT_ENTRIES) {
            let (key, bytes) = stored?;
            // Much faster than decoding each entry.
            if str::from_utf8(&bytes).is_ok_and(|text| text.contains(&field)) {
                return decode_record::<Audit>(&key, &bytes).map(Some);
            }
        }
        Ok(None)
    }

    fn of_actor(&self, by: &str) -> Result<String, StateError> {
        if let Some(user) = self.find::<Users>(by)? {
            Ok(user.name)
        } else if let Some(share) = self.find::<Shares>(by)? {
            self.of_share(&share)
        } else if by.parse::<UserId>().is_ok() || by.parse::<ShareId>().is_ok() {
            Ok(self.recent_entry(by)?.map(|entry| entry.object_name).unwrap_or_default())
        } else {
            Ok(Some(subject_name(self.now, by)?).filter(|name| name != by).unwrap_or_default())
        }
    }

    fn of_share(&self, share: &ShareRecord) -> Result<String, StateError> {
        let mut kind = if share.s3.is_some() { "S3 key pair" } else { "link" }.to_owned();
        if self.has_fuller_entries()? {
            if share.is_guest_link {
                if share.consultation.is_some() { "consultation" } else { "guest link" }.clone_into(&mut kind);
            }
            kind.extend(share.label.as_ref().map(|label| format!(" '{label}'")));
        }
        let creator = self.find::<Users>(&share.created_by)?.map_or_else(|| share.created_by.clone(), |user| user.name);
        Ok(if creator.is_empty() { kind } else { format!("{kind} of {creator}") })
    }

    /// Returns the places of a list with numbers for its cases, or nothing if it has no case.
    fn of_places(&self, places: &str) -> Result<String, StateError> {
        if self.now.get_record::<Meta>(&())?.unwrap_or_default().protocol() < NUMBERS_OF_READ_CASES {
            return Ok(String::new());
        }
        let mut names = Vec::new();
        for place in places.split(PLACE_SEPARATOR) {
            names.push(self.find_case(place)?.map_or_else(|| place.to_owned(), |case| case.name));
        }
        let names = names.join(PLACE_SEPARATOR);
        Ok(if names == places { String::new() } else { names })
    }

    fn has_fuller_entries(&self) -> Result<bool, StateError> {
        Ok(self.now.get_record::<Meta>(&())?.unwrap_or_default().protocol() >= since::FULLER_ENTRIES)
    }

    /// Returns the run of a result that is named after an annotation, whose text must not reach the log.
    fn run_of_region(&self, material: &NamedMaterial) -> Result<Option<RunId>, StateError> {
        let Some(origin) = &material.origin else { return Ok(None) };
        if !self.has_fuller_entries()? {
            return Ok(None);
        }
        let Some(run) = self.find::<Runs>(origin.run.as_str())? else { return Ok(None) };
        let has_name = run.parameters.as_object().into_iter().flatten().any(|(_, value)| value["name"].is_string());
        // A standby learns of an erasure while it still has the results.
        let was_erased = run.outputs.iter().any(|output| output.name == ERASED);
        Ok((has_name || was_erased).then(|| origin.run.clone()))
    }

    fn of_other(&self, id: &str) -> Result<Option<String>, StateError> {
        let names = [
            self.find::<Users>(id)?.map(|user| user.name),
            self.find::<Teams>(id)?.map(|team| team.name),
            self.find::<Nodes>(id)?.map(|node| node.name),
            self.find::<Runs>(id)?.map(|run| run.name),
            self.find::<Batches>(id)?.map(|batch| batch.name),
            self.find::<Schedules>(id)?.map(|schedule| schedule.definition.name),
        ];
        Ok(names.into_iter().flatten().next())
    }

    /// Sets the entry's path and case, and returns the material's name.
    fn locate_material(&self, id: &str, entry: &mut ChainedEntry) -> Result<String, StateError> {
        let Some(material) = self.find_with(id, NamedMaterial::read)? else {
            let Some(recent) = self.recent_entry(id)? else { return Ok(String::new()) };
            (entry.path, entry.case, entry.case_name) = (recent.path, recent.case, recent.case_name);
            return Ok(recent.object_name);
        };
        entry.path = material.path().unwrap_or_default();
        if let Some(case) = &material.terms.case {
            self.set_case(case.as_str(), entry)?;
        }
        let Some(run) = self.run_of_region(&material)? else { return Ok(material.name) };
        let name = format!("result of {run}");
        for text in material.terms.key.iter().chain([&material.name]) {
            entry.detail = entry.detail.replace(text, &name);
        }
        entry.path = material.terms.space.map(|space| format!("{space}/{name}")).unwrap_or_default();
        Ok(name)
    }

    fn set_case(&self, id: &str, entry: &mut ChainedEntry) -> Result<(), StateError> {
        (entry.case, entry.case_name) = (id.to_owned(), self.of_case(id)?);
        Ok(())
    }

    pub(super) fn of_case(&self, id: &str) -> Result<String, StateError> {
        Ok(self.find_case(id)?.map(|case| case.name).unwrap_or_default())
    }
}
