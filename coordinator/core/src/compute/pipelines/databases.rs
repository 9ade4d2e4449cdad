//! Databases: the folders of the space `databases`, which programs read.

use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{materials::Materials, runs::RunOptions, space_files::FilesByKey},
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{internal::DatabaseFile, limits::DATABASE_FILES_MAX, pipeline::DATABASES, provenance::RunFolder};

/// Maximum number of a database's files that are listed in a run. The node lists larger databases itself.
const LISTED_FILES_MAX: usize = 100;
/// Maximum number of databases listed in a parameter schema.
const DATABASES_LISTED_MAX: usize = 1_000;

/// Adds a database to the options of a run. The inner error is a message for the user.
pub(crate) fn add(
    view: &dyn StateReader,
    name: &str,
    options: &mut RunOptions,
) -> Result<Result<(), String>, StateError> {
    let prefix = [key_encoding::text(DATABASES), format!("{name}/").into_bytes()].concat();
    let files = view.scan_records::<FilesByKey>(&prefix, None).take(DATABASE_FILES_MAX + 1);
    let files = files.map(|entry| entry.map(|((_, key), material)| DatabaseFile { key, material }));
    let files = files.collect::<Result<Vec<_>, _>>()?;
    match files.len() {
        0 => {
            return Ok(Err(format!(
                "there is no database '{name}': the space '{DATABASES}' has no files under '{name}/'"
            )));
        }
        1..=LISTED_FILES_MAX => options.databases.extend(files),
        count if count > DATABASE_FILES_MAX => {
            return Ok(Err(format!("the database '{name}' has more than {DATABASE_FILES_MAX} files")));
        }
        _ => {
            let hash = |file: &DatabaseFile| Ok(view.get_record::<Materials>(&file.material)?.and_then(|of| of.blake3));
            let hashes = files.iter().map(hash).collect::<Result<Vec<_>, StateError>>()?;
            let lines = files.iter().zip(&hashes).map(|(file, hash)| (&*file.key, hash.as_deref().unwrap_or_default()));
            options.large_databases.push(RunFolder::of(name, lines));
        }
    }
    Ok(Ok(()))
}

/// Returns the names of all databases.
pub(super) fn names(view: &dyn StateReader) -> Result<Vec<String>, StateError> {
    let mut names = Vec::<String>::new();
    let mut after = None;
    let space = key_encoding::text(DATABASES);
    loop {
        let next = view.scan_keys::<FilesByKey>(&space, after.as_ref()).next().transpose()?;
        let Some((_, key)) = next else { return Ok(names) };
        let name = key.split_once('/').map(|(name, _)| name.to_owned());
        // Skip to the next folder: '0' follows '/' in ASCII.
        after = Some((DATABASES.to_owned(), name.as_ref().map_or(key, |name| format!("{name}0"))));
        names.extend(name);
        if names.len() >= DATABASES_LISTED_MAX {
            return Ok(names);
        }
    }
}
