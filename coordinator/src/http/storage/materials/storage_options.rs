//! Derives and authorises the storage options of a new material from the request and the caller's token.

use crate::{
    core::{
        changes::old_data::copied_periods::copy_until_upgraded,
        data::{
            records::{materials::Materials, runs::Runs},
            state::reader::TableReader as _,
        },
        laboratory::{arrivals::lookup::slide_with_part, attributes::entries},
        people::access::{Action, Resource, Subject},
    },
    http::{
        App,
        access::forbidden,
        storage::spaces::{preconditions::condition, put_file::name_of},
        validate::{bad_request, file_key, lifetime},
    },
};
use axum::http::HeaderMap;
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    Code, Problem, Timestamp,
    material::{Condition, CreateMaterial, Origin, Owner, StorageOptions},
    space::PUBLIC,
};
use std::collections::BTreeMap;

impl App {
    /// Returns the storage options for a new material.
    ///
    /// # Errors
    /// Fails if the caller lacks permission or the options are inconsistent.
    pub(crate) fn storage_options(
        &self,
        caller: &Caller,
        params: &CreateMaterial,
        headers: &HeaderMap,
    ) -> Result<StorageOptions, Problem> {
        self.storage_options_for(&self.subject(caller)?, params, condition(headers)?)
    }

    pub(crate) fn storage_options_for(
        &self,
        subject: &Subject,
        params: &CreateMaterial,
        condition: Option<Condition>,
    ) -> Result<StorageOptions, Problem> {
        lifetime("expires_in_s", params.expires_in_s)?;
        lifetime("idle_expires_in_s", params.idle_expires_in_s)?;
        check_metadata(&params.metadata)?;
        if params.private == Some(true) && params.space.as_deref() == Some(PUBLIC) && subject.token_space().is_some() {
            return Err(bad_request("a private file cannot go to the space 'public': leave out one of the two"));
        }
        if params.case.is_some() && params.space.is_some() {
            return Err(bad_request("'case' and 'space' are mutually exclusive"));
        }
        let space = match (&params.case, &params.space) {
            (None, None) => subject.token_space().map(str::to_owned),
            (_, named) => named.clone(),
        };
        let metadata = with_sender(params.metadata.clone(), subject, space.as_deref());
        let mut is_write_only = false;
        if let Some(case) = &params.case {
            self.require(subject, Action::Upload, Resource::Case(case))?;
        } else if let Some(space) = &space {
            self.require_in(subject, Action::Upload, space)?;
            is_write_only = !self.may(subject, Action::Overwrite, Resource::Space(space))?;
        }
        if let Some(key) = &params.key {
            file_key(key)?;
            if space.is_none() {
                return Err(bad_request("'key' requires a space"));
            }
        }
        if condition == Some(Condition::Nothing)
            && let Some((space, key)) = space.as_ref().zip(params.key.as_ref())
            && self.read_state(|view| slide_with_part(view, space, key))?.is_some()
        {
            let detail = format!(
                "'{key}' lies inside a slide of several files: send the whole slide, or store it with --separate-files"
            );
            return Err(Problem::new(Code::Conflict, detail));
        }
        let condition = match (&params.key, condition) {
            (Some(_), condition) => overwrite_condition(condition, is_write_only)?,
            (None, Some(_)) => {
                return Err(bad_request("If-Match and If-None-Match require a key"));
            }
            (None, None) => None,
        };
        self.with_periods_until_upgraded(StorageOptions {
            space,
            key: params.key.clone(),
            condition,
            case: params.case.clone(),
            expires_at: params.expires_in_s.map(ends_at),
            idle_s: params.idle_expires_in_s,
            metadata,
        })
    }

    /// Returns the owner and storage options of a run's output. They are inherited from the input, except for the key
    /// and, as a rule, the expiry.
    pub(crate) fn output_options(
        &self,
        origin: &Origin,
        output: &mut CreateMaterial,
    ) -> Result<(Option<Owner>, StorageOptions), Problem> {
        let Some(run) = self.read_state(|view| view.get_record::<Runs>(&origin.run))? else {
            return Ok(Default::default());
        };
        if let Some(task) = &run.options.task {
            let to = output.key.as_deref().and_then(|name| task.destination_of(name));
            let to = to.ok_or_else(|| bad_request("the task has no such output"))?;
            return Ok((run.owner.clone(), self.options_under_key(&to)?));
        }
        if let Some(to) = &run.options.to {
            let options = self.destination_options((&origin.run, &run), to, output)?;
            // The node names an output after the first input, which would pass for its only one.
            if let Some(key) = options.key.as_ref().filter(|_| run.inputs.len() > 1) {
                output.name = name_of(key);
            }
            return Ok((run.owner.clone(), options));
        }
        self.read_state(|view| {
            let goes_with_input = run.has_dependent_results();
            let Some(id) = run.inputs.into_iter().next() else { return Ok((run.owner, StorageOptions::default())) };
            let Some(input) = view.get_record::<Materials>(&id)? else { return Ok(Default::default()) };
            let mut storage_options =
                StorageOptions { key: None, condition: None, metadata: BTreeMap::new(), ..input.spec.terms };
            // A copy of the input's expiry would miss its holds, reads and later changes.
            if goes_with_input {
                storage_options.expires_at = None;
                storage_options.idle_s = None;
            }
            Ok((input.spec.owner, storage_options))
        })
    }

    pub(crate) fn with_periods_until_upgraded(&self, mut terms: StorageOptions) -> Result<StorageOptions, Problem> {
        self.read_state(|view| copy_until_upgraded(view, Timestamp::now(), &mut terms))?;
        Ok(terms)
    }
}

/// As in goup, `goup-path` tells who has sent a file, so it comes from the token.  Others may import it.
fn with_sender(
    mut metadata: BTreeMap<String, String>,
    subject: &Subject,
    space: Option<&str>,
) -> BTreeMap<String, String> {
    const KEY: &str = "goup-path";
    if subject.token_space().is_some() {
        let was_sent = metadata.extract_if(.., |key, _| key.eq_ignore_ascii_case(KEY)).count() > 0;
        let sender = subject.token_space().filter(|_| was_sent || space == Some(PUBLIC));
        metadata.extend(sender.map(|sender| (KEY.to_owned(), sender.to_owned())));
    }
    metadata
}

/// Limits metadata, which is stored in every material's record.
fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), Problem> {
    entries::check_size(metadata).map_err(bad_request)?;
    entries::check_values(metadata).map_err(bad_request)?;
    let names = metadata.keys().try_for_each(|name| microtome_proto::attributes::check_name(name));
    names.map_err(|reason| bad_request(format!("in the metadata, {reason}")))
}

/// Write-only callers may only overwrite a file whose ETag they know. Otherwise they could destroy other users' files.
fn overwrite_condition(condition: Option<Condition>, is_write_only: bool) -> Result<Option<Condition>, Problem> {
    match condition {
        None if is_write_only => Ok(Some(Condition::Nothing)),
        Some(Condition::Something) if is_write_only => {
            Err(forbidden("with write-only access, overwriting a file requires 'If-Match' with its ETag"))
        }
        condition => Ok(condition),
    }
}

/// Returns the time `seconds` from now.
pub(crate) fn ends_at(seconds: u64) -> Timestamp {
    Timestamp::now().plus_millis(seconds.saturating_mul(1_000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::Code;

    #[test]
    fn write_only_callers_need_the_etag_to_overwrite() {
        let named = Some(Condition::AnyOf(vec!["ab".to_owned()]));
        assert_eq!(overwrite_condition(None, false).unwrap(), None);
        assert_eq!(overwrite_condition(None, true).unwrap(), Some(Condition::Nothing));
        assert_eq!(overwrite_condition(named.clone(), true).unwrap(), named);
        assert_eq!(overwrite_condition(Some(Condition::Something), true).unwrap_err().code, Code::Forbidden);
    }
}
