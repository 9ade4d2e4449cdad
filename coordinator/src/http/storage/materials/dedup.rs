//! Relates a new upload to the files that were sent before, so that nothing is sent or stored twice.

use super::handlers::UploadDetails;
use crate::{
    core::{
        answers::duplicates::{DedupQuery, find_duplicate},
        data::{
            commands::{arrivals::ArrivalCommand, command::Command},
            encoding::stored_records::StateError,
            records::materials::{Found, MaterialRecord, Materials, arrival::Address, spec::MaterialSpec},
            state::reader::{StateReader, TableReader as _},
        },
        laboratory::arrivals::{lookup::original_id, repeats::Delivery},
        people::access::{Action, Resource, Subject},
        safekeeping::retention::place_periods::fill_in,
    },
    http::{App, storage::spaces::unicode::nfc, validate},
};
use microtome_proto::{
    MaterialId, Problem, Timestamp,
    limits::SLIDE_PARTS_MAX,
    material::{Condition, CreateMaterial, StorageOptions},
    media_type::is_slide_archive,
    protocol::CHECKSUM_ONLY_VERIFIES,
    site::REPLICATED_FROM,
};

impl App {
    /// Validates what a request says about the file's past.
    pub(crate) fn add_lineage(&self, params: &CreateMaterial, details: &mut UploadDetails) -> Result<(), Problem> {
        if params.origin.is_some() {
            return Ok(());
        }
        if params.parts.len() > SLIDE_PARTS_MAX {
            return Err(validate::bad_request(format!(
                "parts has {} entries: at most {SLIDE_PARTS_MAX}",
                params.parts.len()
            )));
        }
        params.parts.iter().try_for_each(|part| validate::name("a part", part))?;
        params.parts.iter().chain(&params.path).try_for_each(|path| validate::file_key(path))?;
        details.lineage.identity = params.identity.clone();
        if params.media_type.as_deref().is_some_and(is_slide_archive) {
            details.lineage.parts.clone_from(&params.parts);
        }
        if let Some(path) = &params.path
            && params.key.is_none()
        {
            if let Some(space) = &details.terms.space
                && params.space.is_some()
            {
                details.terms.key = Some(self.stored_key(space, path)?);
            }
            details.lineage.path = Some(nfc(path));
        }
        if let Some(id) = &params.continues {
            let id = self.read_state(|view| original_id(view, id))?;

            if let Some(earlier) = self.read_state(|view| view.get_record::<Materials>(&id))?
                && self.read_state(|view| may_continue(view, &id, &earlier, params, details))?
                // The DICOM receiver must hear that another node has completed the slide first.
                && (earlier.takes_repeats() || details.lineage.via.is_some())
            {
                details.lineage.continues = Some(id);
            }
        }
        Ok(())
    }

    /// Finds a readable file with the announced hash, if the request names its path or says `skip_if_stored`, and raises its
    /// population to the requested one. If the file has lost its bytes, the upload is to continue it.
    pub(crate) async fn find_existing(
        &self,
        subject: &Subject,
        params: &CreateMaterial,
        is_conditional: bool,
        details: &mut UploadDetails,
    ) -> Result<Option<MaterialId>, Problem> {
        if params.skip_if_stored && params.blake3.is_none() {
            return Err(validate::bad_request("skip_if_stored needs blake3, by which a stored file is recognised"));
        }
        let Some(blake3) = params.blake3.as_deref().map(validate::blake3).transpose()? else { return Ok(None) };
        // A precondition on the key can only be evaluated through the log.
        if params.origin.is_some() || is_conditional {
            return Ok(None);
        }
        self.group.linearize().await?;
        let Some((id, record)) = self.find_equal(subject, params, &blake3, details)? else { return Ok(None) };
        let skips_any = params.skip_if_stored || self.group.protocol() < CHECKSUM_ONLY_VERIFIES;
        if !skips_any && !names_path_of(details, &record) {
            return Ok(None);
        }
        if !self.read_local(|snapshot| snapshot.is_present(&id, &record))? {
            if record.is_current_upload() {
                details.lineage.continues = Some(id);
            }
            return Ok(None);
        }
        if let Some(population) = params.population
            && record.spec.population < population
            && self.may(subject, Action::Change, Resource::Material(&id, &record))?
        {
            self.set_population(details.by.clone(), &id, population).await?;
        }
        if corrects_metadata(params, details, &record)
            && self.may(subject, Action::Change, Resource::Material(&id, &record))?
        {
            let command = ArrivalCommand::Restate { material: id.clone(), metadata: details.terms.metadata.clone() };
            self.group.propose_by(details.by.clone(), Command::Arrival(command)).await?.into_result()?;
        }
        Ok(Some(id))
    }

    fn find_equal(
        &self,
        subject: &Subject,
        params: &CreateMaterial,
        blake3: &str,
        details: &UploadDetails,
    ) -> Result<Option<Found>, Problem> {
        let UploadDetails { terms, owner, lineage, .. } = details;
        let is_key_derived = lineage.path.is_some();
        let delivery =
            Delivery { address: Address::new(terms, &params.name), sender: owner.as_ref(), blake3, is_key_derived };
        let asks_for_expiry = params.expires_in_s.or(params.idle_expires_in_s).is_some();
        let cannot_overwrite = terms.condition.is_some() || (is_key_derived && !asks_for_expiry);
        self.read_state(|view| {
            for (id, record) in delivery.earlier(view)? {
                let has_left = record.spec.lineage.departed_from.is_some();
                if record.spec.owner == *owner && record.size == params.size && (has_left || cannot_overwrite) {
                    return Ok(Some((id, record)));
                }
            }
            let mut wanted = terms.clone();
            fill_in(view, Timestamp::now(), &mut wanted)?;
            // A case's period starts anew with each request, so no stored file would last long enough.
            if terms.case.is_some() && wanted.expires_at.is_some() && params.expires_in_s.is_none() {
                wanted.expires_at = Some(Timestamp::now());
            }
            let query =
                DedupQuery { terms: &wanted, size: params.size, blake3, population: params.population.unwrap_or(1) };
            let mut found = find_duplicate(view, subject, &query)?;
            if found.is_none() && is_key_derived && terms.key.is_some() {
                // Earlier versions derived no key.
                let terms = &StorageOptions { key: None, ..wanted.clone() };
                found = find_duplicate(view, subject, &DedupQuery { terms, ..query })?;
            }
            let Some(id) = found else { return Ok(None) };
            let is_this_file =
                |record: &MaterialRecord| record.spec.terms.key == terms.key || record.spec.name == params.name;
            Ok(view.get_record::<Materials>(&id)?.filter(is_this_file).map(|record| (id, record)))
        })
    }

    /// A key is not taken for the sender whose file there has lost its bytes. Returns the only hash that the upload may then have.
    pub(super) fn admit_lost_bytes(&self, spec: &mut MaterialSpec) -> Result<Option<String>, Problem> {
        let StorageOptions { space: Some(space), key: Some(key), condition: Some(Condition::Nothing), .. } =
            &spec.terms
        else {
            return Ok(None);
        };
        if let Some((id, record)) = self.read_local(|snapshot| snapshot.under_key(space, key))?
            && record.spec.owner == spec.owner
            && record.is_current_upload()
            && !self.read_local(|snapshot| snapshot.is_present(&id, &record))?
        {
            spec.terms.condition = Some(Condition::AnyOf(Vec::from_iter(record.blake3.clone())));
            spec.lineage.continues = Some(id);
            return Ok(record.blake3);
        }
        Ok(None)
    }
}

/// Whether the request has the key that the file has or arrived under, or its path at the sender.
fn names_path_of(UploadDetails { terms, lineage, .. }: &UploadDetails, stored: &MaterialRecord) -> bool {
    let names_key = terms.key.is_some() && (terms.key == stored.spec.terms.key || terms.key == stored.arrival().key);
    names_key || (lineage.path.is_some() && lineage.path == stored.spec.lineage.path)
}

/// Equal bytes under another name are another file, and nothing that is sent reaches one that has left its place.
fn corrects_metadata(params: &CreateMaterial, details: &UploadDetails, stored: &MaterialRecord) -> bool {
    let is_copy = details.lineage.identity.is_some() || params.metadata.contains_key(REPLICATED_FROM);
    let is_this_file = stored.spec.terms.key.is_some() || stored.spec.name == params.name;
    if params.metadata.is_empty() || is_copy || !is_this_file || stored.spec.lineage.departed_from.is_some() {
        return false;
    }
    details.terms.metadata.iter().any(|(name, value)| stored.spec.terms.metadata.get(name) != Some(value))
}

fn may_continue(
    view: &dyn StateReader,
    id: &MaterialId,
    earlier: &MaterialRecord,
    params: &CreateMaterial,
    details: &UploadDetails,
) -> Result<bool, StateError> {
    let is_copy = details.lineage.identity.is_some();
    // Equal bytes change nothing. They only return to a file that has lost them.
    if is_copy && params.blake3.is_some() && params.blake3 == earlier.blake3 {
        return Subject::of_owner(view, details.owner.as_ref())?.may(
            view,
            Action::Read,
            Resource::Material(id, earlier),
        );
    }
    let address = Address::new(&details.terms, &params.name);
    let is_same_place =
        earlier.arrival().is_same_place(&address) || Address::new(&earlier.spec.terms, "").is_same_place(&address);
    let is_moved_copy = is_copy
        && earlier.spec.lineage.identity == details.lineage.identity
        && earlier.spec.lineage.departed_from.is_some();
    Ok(earlier.spec.owner == details.owner && (is_same_place || is_moved_copy))
}
