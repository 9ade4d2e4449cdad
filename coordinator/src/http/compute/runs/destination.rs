//! User-specified destinations for the output files of runs.

use crate::{
    core::{
        data::{
            records::{
                materials::{MaterialRecord, Materials},
                runs::RunRecord,
            },
            state::reader::TableReader as _,
        },
        laboratory::search::rows::SelectedFile,
    },
    http::{
        App,
        storage::spaces::unicode::nfc,
        validate::{bad_request, file_key, space_name},
    },
};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    MaterialId, Problem, RunId,
    material::{CreateMaterial, StorageOptions},
    run::{Destination, PLACEHOLDERS},
};
use std::collections::BTreeMap;

/// Whether the key template differs between runs.
pub(crate) fn varies_per_run(key: &str) -> bool {
    ["{key}", "{name}", "{run}"].iter().any(|placeholder| key.contains(placeholder))
}

/// Substitutes the placeholders in a key template.
fn expand(key: &str, values: &[String; PLACEHOLDERS.len()]) -> String {
    let (mut text, mut rest) = (String::new(), key);
    while let Some(start) = rest.find('{') {
        let (before, from) = rest.split_at(start);
        let found = PLACEHOLDERS.iter().zip(values).find(|(placeholder, _)| from.starts_with(**placeholder));
        let (value, len) = found.map_or(("{", 1), |(placeholder, value)| (value.as_str(), placeholder.len()));
        text.push_str(before);
        text.push_str(value);
        rest = &from[len..];
    }
    text + rest
}

/// Refuses a key under which the results of `site-a/001` and `site-b/001` would replace each other.
pub(crate) fn check_names_differ<'a>(
    to: &Destination,
    inputs: impl Iterator<Item = &'a SelectedFile>,
) -> Result<(), Problem> {
    if to.key.contains("{key}") || to.key.contains("{run}") {
        return Ok(());
    }
    let mut paths = BTreeMap::new();
    for input in inputs {
        if let Some(other) = paths.insert(stem(&input.name), &input.path) {
            return Err(bad_request(format!(
                "the results of '{other}' and '{}' would replace each other: use {{key}} instead of {{name}}",
                input.path
            )));
        }
    }
    Ok(())
}

fn key_of_input(input: &MaterialRecord) -> String {
    input.arrival().key.unwrap_or_else(|| input.spec.name.replace('/', "_"))
}

/// Strips the extension and replaces slashes, so that the name is a single key segment.
fn stem(name: &str) -> String {
    let stem = match name.rsplit_once('.') {
        Some((stem, _)) if !stem.is_empty() => stem,
        _ => name,
    };
    stem.replace('/', "_")
}

impl App {
    /// Validates a destination and normalises its space name.
    ///
    /// # Errors
    /// Fails if the key is invalid.
    pub(crate) fn destination(&self, caller: &Caller, to: &Destination) -> Result<Destination, Problem> {
        space_name(&to.space)?;
        let space = self.stored_space(caller, &to.space)?;
        let key = nfc(&to.key);
        let sample = expand(&key, &PLACEHOLDERS.map(|_| "x".to_owned()));
        if let Some(at) = sample.find('{').filter(|at| sample[*at..].contains('}')) {
            let unknown: String = sample[at..].chars().take(40).collect();
            return Err(bad_request(format!(
                "the key has an unknown placeholder at '{unknown}': use one of {}",
                PLACEHOLDERS.join(", ")
            )));
        }
        file_key(&sample)?;
        Ok(Destination { space, key })
    }

    /// Like [`check_names_differ`], for a batch that lists its inputs. It takes the first input of each run.
    pub(crate) fn check_listed_differ(&self, to: &Destination, inputs: &[MaterialId]) -> Result<(), Problem> {
        if to.key.contains("{run}") {
            return Ok(());
        }
        let mut keys = BTreeMap::new();
        for id in inputs {
            let Some(input) = self.read_state(|view| view.get_record::<Materials>(id))? else { continue };
            let values = [key_of_input(&input), stem(&input.spec.name), String::new(), String::new(), String::new()];
            if let Some(other) = keys.insert(expand(&to.key, &values), id)
                && other != id
            {
                return Err(bad_request(format!(
                    "the results of {other} and {id} would replace each other: put {{run}} into the key"
                )));
            }
        }
        Ok(())
    }

    /// Returns the storage options for an output of a run with a destination.
    pub(crate) fn destination_options(
        &self,
        run: (&RunId, &RunRecord),
        to: &Destination,
        output: &CreateMaterial,
    ) -> Result<StorageOptions, Problem> {
        let (id, run) = run;
        let input = match run.inputs.first().filter(|_| run.options.input_folder.is_none()) {
            Some(input) => self.read_state(|view| view.get_record::<Materials>(input))?,
            None => None,
        };
        let name = input.as_ref().map_or(&run.name, |input| &input.spec.name);
        let values = [
            input.as_ref().map_or_else(|| run.name.clone(), key_of_input),
            stem(name),
            output.key.clone().unwrap_or_else(|| output.name.replace('/', "_")),
            run.created_at.to_string().chars().take("2026-12-24".len()).collect(),
            id.to_string(),
        ];
        self.options_under_key(&Destination { space: to.space.clone(), key: expand(&to.key, &values) })
    }

    /// Returns the storage options for an output whose key has no placeholders.
    pub(crate) fn options_under_key(&self, to: &Destination) -> Result<StorageOptions, Problem> {
        let key = nfc(&to.key);
        file_key(&key)?;
        self.with_periods_until_upgraded(StorageOptions {
            space: Some(to.space.clone()),
            key: Some(self.stored_key(&to.space, &key)?),
            ..StorageOptions::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_in_once() {
        let values = ["P/6/a.pdf", "{date}", "text.csv", "2026-12-24", "r-7"].map(str::to_owned);
        assert_eq!(expand("out/{date}/{name}-{output}", &values), "out/2026-12-24/{date}-text.csv");
        assert_eq!(expand("{key}.{run}{", &values), "P/6/a.pdf.r-7{");
        assert!(varies_per_run("a/{name}") && !varies_per_run("aps_{date}.csv"));
        assert_eq!(
            (stem("a.b.svs"), stem(".svs"), stem("a/b")),
            ("a.b".to_owned(), ".svs".to_owned(), "a_b".to_owned())
        );
    }
}
