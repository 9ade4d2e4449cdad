//! Finds, in rustdoc's JSON, the public structs and enums to which nothing can be added without a break.

use crate::{Outcome, run_each};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// The paths under which each type can be imported, by its id.
type ImportPaths = BTreeMap<String, BTreeSet<String>>;

/// Fails if the second description of a library has such a type that the first one lacks.
pub(super) fn refuse_new(released: &Path, present: &Path) -> Outcome {
    let known: BTreeSet<_> = find(released)?.into_values().flatten().collect();
    if known.is_empty() {
        return Err(format!("found no types in {}: rustdoc's format may have changed", released.display()));
    }
    let new = find(present)?.into_values().filter(|paths| paths.is_disjoint(&known));
    run_each(new.filter_map(|mut paths| paths.pop_first()), |path| {
        Err(format!(
            "{path} could never grow: mark it #[non_exhaustive], or #[doc(hidden)] if it is only for our servers"
        ))
    })
}

fn find(description: &Path) -> Result<ImportPaths, String> {
    let bytes = fs::read(description).map_err(|error| format!("cannot read {}: {error}", description.display()))?;
    let library: Value =
        serde_json::from_slice(&bytes).map_err(|error| format!("cannot parse {}: {error}", description.display()))?;
    let mut search = Search { index: &library["index"], ancestors: Vec::new(), found: ImportPaths::new() };
    let root = search.item(&library["root"]);
    search.visit(root, name(root));
    Ok(search.found)
}

struct Search<'a> {
    index: &'a Value,
    /// Modules may export each other.
    ancestors: Vec<&'a Value>,
    found: ImportPaths,
}

impl<'a> Search<'a> {
    fn item(&self, id: &Value) -> &'a Value {
        &self.index[id.to_string()]
    }

    fn visit(&mut self, item: &'a Value, path: &str) {
        if has_attribute(item, "#[doc(hidden)]") || self.ancestors.contains(&&item["id"]) {
            return;
        }
        if self.is_exhaustive(item) {
            self.found.entry(item["id"].to_string()).or_default().insert(path.to_owned());
        }
        self.ancestors.push(&item["id"]);
        for id in list(&item["inner"]["module"]["items"]) {
            let child = self.item(id);
            if child["visibility"] != "public" || has_attribute(child, "#[doc(hidden)]") {
                continue;
            }
            match child["inner"].get("use") {
                Some(export) if export["is_glob"] == true => self.visit(self.item(&export["id"]), path),
                Some(export) => self.visit(self.item(&export["id"]), &format!("{path}::{}", name(export))),
                None => self.visit(child, &format!("{path}::{}", name(child))),
            }
        }
        self.ancestors.pop();
    }

    fn is_exhaustive(&self, item: &Value) -> bool {
        if has_attribute(item, "non_exhaustive") {
            return false;
        }
        let Some(kind) = item.pointer("/inner/struct/kind") else { return item["inner"].get("enum").is_some() };
        let mut fields = list(&kind["plain"]["fields"]).chain(list(&kind["tuple"]));
        fields.all(|id| self.item(id)["visibility"] == "public")
    }
}

fn has_attribute(item: &Value, wanted: &str) -> bool {
    list(&item["attrs"]).any(|attribute| attribute == wanted || attribute["other"] == wanted)
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn name(item: &Value) -> &str {
    item["name"].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        local_cluster::{TempFolder, succeed},
        release_check::public_api::RUSTDOC_FLAGS,
    };
    use std::process::Command;

    const PRESENT: &str = "
        mod moved { pub struct Old { pub a: u8 } pub enum Choice { A } }
        pub use moved::{*, Old as Alias};
        pub mod other { pub struct Old<T> where T: Clone { pub a: T } }
        pub struct Tuple<F: Fn(u8)>(pub F);
        pub struct Mixed(pub u8, u8);
        pub struct Closed { pub a: u8, pub(crate) b: u8 }
        #[non_exhaustive] pub enum Marked { A }
        mod private { pub struct Inner; }
        #[doc(hidden)] pub mod hidden { pub struct Inner; }
    ";

    #[test]
    #[ignore = "needs rustdoc's unstable JSON"]
    fn only_new_public_types_that_cannot_grow_are_refused() {
        let folder = TempFolder::new("exhaustive-types").unwrap();
        let describe = |name, source| {
            fs::write(folder.path().join("lib.rs"), source).unwrap();
            let mut rustdoc = Command::new("rustdoc");
            rustdoc.args(["lib.rs", "--edition=2024", "--out-dir", name]).args(RUSTDOC_FLAGS.split(' '));
            succeed(rustdoc.env("RUSTC_BOOTSTRAP", "1").current_dir(folder.path()), "rustdoc").unwrap();
            folder.path().join(name).join("lib.json")
        };
        let released = describe("released", "pub struct Old { pub a: u8 }");
        let refusal = refuse_new(&released, &describe("present", PRESENT)).unwrap_err();
        let refused: BTreeSet<_> = refusal.split(' ').filter(|word| word.starts_with("lib::")).collect();
        assert_eq!(refused, ["lib::Choice", "lib::Tuple", "lib::other::Old"].into());
    }
}
