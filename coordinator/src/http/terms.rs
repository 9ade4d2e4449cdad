//! Derives and authorises the storage options of a new material from the request and the caller's token.

use super::{
    App,
    access::forbidden,
    check::{bad, file_key, life, space_name},
    condition::condition,
};
use crate::core::{
    access::{self, Principal},
    tables::{Keys, Materials, Runs},
    view::Typed as _,
};
use axum::http::HeaderMap;
use microtome_proto::{
    Code, Problem, Timestamp,
    limits::{METADATA_ENTRIES_MAX, METADATA_LEN_MAX},
    material::{Condition, CreateMaterial, Origin, Owner, Terms},
    protocol,
    space::PUBLIC,
};
use microtome_server::auth::Asker;
use std::collections::BTreeMap;

/// Default lifetime and idle timeout, in seconds.
type Lives = (Option<u64>, Option<u64>);

impl App {
    /// Returns the storage options for a new material.
    ///
    /// # Errors
    /// Fails if the caller lacks permission or the options are inconsistent.
    pub(super) fn terms(&self, asker: &Asker, wanted: &CreateMaterial, headers: &HeaderMap) -> Result<Terms, Problem> {
        let principal = self.principal(asker)?;
        life("expires_in_s", wanted.expires_in_s)?;
        life("idle_expires_in_s", wanted.idle_expires_in_s)?;
        check_metadata(&wanted.metadata)?;
        if wanted.case.is_some() && wanted.space.is_some() {
            return Err(bad("'case' and 'space' are mutually exclusive"));
        }
        let space = match &wanted.case {
            Some(_) => None,
            None => space(&principal, wanted),
        };
        let ((expires_in_s, idle_s), only_drops) = match (&wanted.case, &space) {
            (Some(_), _) => (self.must_be_of_case(&principal, wanted)?, false),
            (None, Some(space)) => self.must_write_in(&principal, space)?,
            (None, None) => ((None, None), false),
        };
        if let Some(key) = &wanted.key {
            file_key(key)?;
            if space.is_none() {
                return Err(bad("'key' requires a space"));
            }
        }
        let condition = match (&wanted.key, condition(headers)?) {
            (Some(_), condition) => overwriting(condition, only_drops)?,
            (None, Some(_)) => {
                return Err(bad("If-Match and If-None-Match require a key"));
            }
            (None, None) => None,
        };
        Ok(Terms {
            space,
            key: wanted.key.clone(),
            condition,
            case: wanted.case.clone(),
            expires_at: wanted.expires_in_s.or(expires_in_s).map(ends_at),
            idle_s: wanted.idle_expires_in_s.or(idle_s),
            // Coordinators of the previous version would not store it.
            metadata: match self.group.protocol() >= protocol::RECOVERY {
                true => wanted.metadata.clone(),
                false => BTreeMap::new(),
            },
        })
    }

    /// Returns the owner and storage options of a run's output. They are inherited from the input, except for the key
    /// and for the expiry of an input that has since been overwritten.
    pub(super) fn terms_of_output(
        &self,
        origin: &Origin,
        made: &CreateMaterial,
    ) -> Result<(Option<Owner>, Terms), Problem> {
        let Some(run) = self.books(|view| view.get_record::<Runs>(&origin.run))? else {
            return Ok(Default::default());
        };
        if let Some(to) = &run.manner.to {
            return Ok((run.owner.clone(), self.terms_at((&origin.run, &run), to, made)?));
        }
        self.books(|view| {
            let Some(id) = run.inputs.into_iter().next() else { return Ok((run.owner, Terms::default())) };
            let Some(input) = view.get_record::<Materials>(&id)? else { return Ok(Default::default()) };
            let mut terms = Terms { condition: None, metadata: BTreeMap::new(), ..input.terms };
            if let (Some(space), Some(key)) = (terms.space.clone(), terms.key.take())
                && view.get_record::<Keys>(&(space.clone(), key))?.as_ref() != Some(&id)
            {
                terms.expires_at = access::space(view, &space)?.expires_in_s.map(ends_at);
            }
            Ok((input.owner, terms))
        })
    }

    fn must_be_of_case(&self, principal: &Principal, wanted: &CreateMaterial) -> Result<Lives, Problem> {
        let Some(id) = &wanted.case else { return Ok((None, None)) };
        match self.books(|view| principal.role_in_case(view, id))? {
            Some((_, case)) => Ok((case.expires_in_s, case.idle_expires_in_s)),
            None => Err(Problem::new(Code::NotFound, format!("there is no case {id} in your teams"))),
        }
    }

    /// Requires write access to a space. Returns its default expiry and whether the access is write-only.
    fn must_write_in(&self, principal: &Principal, name: &str) -> Result<(Lives, bool), Problem> {
        space_name(name)?;
        let (rights, space) = self.books(|view| Ok((principal.rights_in(view, name)?, access::space(view, name)?)))?;
        match rights.write {
            true => Ok(((space.expires_in_s, space.idle_expires_in_s), !rights.read)),
            false => Err(forbidden(&format!("you may not send files to the space '{name}'"))),
        }
    }
}

/// Limits metadata, which is stored in every material's record.
fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), Problem> {
    let len: usize = metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
    if metadata.len() > METADATA_ENTRIES_MAX || len > METADATA_LEN_MAX {
        let detail = format!("metadata has {} entries and {len} bytes", metadata.len());
        return Err(bad(format!("{detail}: at most {METADATA_ENTRIES_MAX} and {METADATA_LEN_MAX}")));
    }
    match metadata.keys().find(|key| key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_graphic())) {
        Some(key) => Err(bad(format!("metadata has the key '{}': keys must be ASCII without spaces", key.escape_debug()))),
        None => Ok(()),
    }
}

/// Write-only callers may only overwrite a file whose ETag they know. Otherwise they could destroy other users' files.
fn overwriting(condition: Option<Condition>, only_drops: bool) -> Result<Option<Condition>, Problem> {
    match condition {
        None if only_drops => Ok(Some(Condition::Nothing)),
        Some(Condition::Something) if only_drops => {
            Err(forbidden("with write-only access, overwriting a file requires 'If-Match' with its ETag"))
        }
        condition => Ok(condition),
    }
}

/// Returns the time `seconds` from now.
pub(super) fn ends_at(seconds: u64) -> Timestamp {
    Timestamp::now().plus_millis(seconds.saturating_mul(1_000))
}

/// Chooses the space for a material. The token's space overrides the request, and non-private files go to the public
/// space.
fn space(principal: &Principal, wanted: &CreateMaterial) -> Option<String> {
    match principal {
        // Users may name any space. Write access is checked later.
        Principal::Person(..) if wanted.space.is_some() => wanted.space.clone(),
        Principal::Member(owner) | Principal::Uploader(owner) | Principal::Person(_, owner) => {
            let is_own = wanted.private == Some(true) || wanted.space.as_ref() == Some(&owner.space);
            Some(if is_own { owner.space.clone() } else { PUBLIC.to_owned() })
        }
        _ => wanted.space.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_only_callers_need_the_etag_to_overwrite() {
        let named = Some(Condition::AnyOf(vec!["ab".to_owned()]));
        assert_eq!(overwriting(None, false).unwrap(), None);
        assert_eq!(overwriting(None, true).unwrap(), Some(Condition::Nothing));
        assert_eq!(overwriting(named.clone(), true).unwrap(), named);
        assert_eq!(overwriting(Some(Condition::Something), true).unwrap_err().code, Code::Forbidden);
    }

    #[test]
    fn the_tokens_space_overrides_the_request() {
        let lab = Principal::Uploader(Owner { space: "lab".to_owned(), name: String::new() });
        let wanted = |space: Option<&str>, private| CreateMaterial {
            space: space.map(str::to_owned),
            private,
            ..CreateMaterial::default()
        };
        let lies = |name, private| space(&lab, &wanted(name, private)).unwrap();
        assert_eq!(lies(None, None), "public");
        assert_eq!(lies(None, Some(false)), "public");
        assert_eq!(lies(None, Some(true)), "lab");
        assert_eq!(lies(Some("lab"), None), "lab");
        assert_eq!(lies(Some("other"), Some(true)), "lab");
        assert_eq!(lies(Some("other"), None), "public");
        assert_eq!(space(&Principal::Administrator, &wanted(Some("any"), None)).as_deref(), Some("any"));
        assert_eq!(space(&Principal::Administrator, &wanted(None, Some(true))), None);
    }
}
