//! Unicode normalisation of names.
//!
//! macOS writes 'é' as two code points (NFD) and most other systems as one (NFC). Both refer to the same file or space.
//! New names are stored in NFC, and existing names are found in either form.

use crate::{
    core::data::{
        encoding::stored_records::StateError,
        records::{
            space_files::{FilesByKey, SpaceTotals},
            spaces::Spaces,
        },
        state::reader::{StateReader, TableReader as _},
    },
    http::App,
};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{Problem, material::CreateMaterial};
use unicode_normalization::{UnicodeNormalization as _, is_nfc};

pub(crate) fn nfc(text: &str) -> String {
    if is_nfc(text) { text.to_owned() } else { text.nfc().collect() }
}

pub(crate) fn nfd(text: &str) -> String {
    text.nfd().collect()
}

/// Returns the form in which the name already exists, or else NFC.
fn stored(name: &str, mut exists: impl FnMut(&String) -> Result<bool, StateError>) -> Result<String, StateError> {
    if name.is_ascii() {
        return Ok(name.to_owned());
    }
    for form in [name.to_owned(), nfc(name), nfd(name)] {
        if exists(&form)? {
            return Ok(form);
        }
    }
    Ok(nfc(name))
}

pub(crate) fn has_space(view: &dyn StateReader, name: &String) -> Result<bool, StateError> {
    Ok(view.get_record::<Spaces>(name)?.is_some() || view.get_record::<SpaceTotals>(name)?.is_some())
}

impl App {
    /// Returns the stored form of a space name. The token's own space keeps the token's spelling.
    pub(crate) fn stored_space(&self, caller: &Caller, name: &str) -> Result<String, Problem> {
        let own = caller.bearer().and_then(|bearer| bearer.space.as_ref());
        match own.filter(|own| nfc(own) == nfc(name)) {
            Some(own) => Ok(own.clone()),
            None => self.read_state(|view| stored(name, |form| has_space(view, form))),
        }
    }

    /// Returns the stored form of a file key.
    pub(crate) fn stored_key(&self, space: &str, key: &str) -> Result<String, Problem> {
        self.read_state(|view| {
            stored(key, |form| Ok(view.get_record::<FilesByKey>(&(space.to_owned(), form.clone()))?.is_some()))
        })
    }

    /// Converts the space and key of a request to their stored forms. The material's name is unchanged.
    pub(crate) fn with_stored_names(&self, caller: &Caller, params: CreateMaterial) -> Result<CreateMaterial, Problem> {
        let space = params.space.as_deref().map(|space| self.stored_space(caller, space)).transpose()?;
        let own = caller.bearer().and_then(|bearer| bearer.space.as_deref());
        let key = match (&params.key, space.as_deref().or(own)) {
            (Some(key), Some(space)) => Some(self.stored_key(space, key)?),
            (key, _) => key.as_deref().map(nfc),
        };
        Ok(CreateMaterial { space, key, ..params })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_stored_in_nfc_unless_it_exists_in_another_form() {
        let (composed, decomposed) = ("Caf\u{e9}/1.svs", "Cafe\u{301}/1.svs");
        for name in [composed, decomposed] {
            assert_eq!(stored(name, |_| Ok(false)).unwrap(), composed);
            assert_eq!(stored(name, |form| Ok(form == decomposed)).unwrap(), decomposed);
            assert_eq!(stored(name, |_| Ok(true)).unwrap(), name, "if both exist, the exact form wins");
        }
        assert_eq!(stored("plain", |_| panic!("it has one form")).unwrap(), "plain");
    }
}
