//! Reads from rustdoc's JSON what cargo-semver-checks overlooks: aliases, re-exports and implemented traits that are gone,
//! and new types to which nothing could be added without a break.

use crate::{Outcome, run_each};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

#[derive(Default)]
struct Exports {
    /// Each path that can be imported and each trait that it implements, with whether the documentation shows it.
    names: BTreeMap<String, bool>,
    /// The paths of each type that cannot grow, by its id.
    exhaustive: BTreeMap<String, BTreeSet<String>>,
}

/// Compares two descriptions of a library.
pub(super) fn compare(released: &Path, present: &Path) -> Outcome {
    let before = read(released)?;
    let now = read(present)?;
    if before.exhaustive.is_empty() {
        return Err(format!("found no types in {}: rustdoc's format may have changed", released.display()));
    }
    let mut faults = Vec::new();
    for (name, is_shown) in &before.names {
        if *is_shown && !now.names.contains_key(name) {
            faults.push(format!("{name} was released, and is gone"));
        }
    }
    for paths in now.exhaustive.values() {
        let is_new = paths.iter().all(|path| !before.names.contains_key(path));
        if is_new && let Some(path) = paths.iter().find(|path| now.names[*path]) {
            faults.push(format!(
                "{path} could never grow: mark it #[non_exhaustive], or #[doc(hidden)] if it is only for our servers"
            ));
        }
    }
    run_each(faults, Err)
}

fn read(description: &Path) -> Result<Exports, String> {
    let bytes = fs::read(description).map_err(|error| format!("cannot read {}: {error}", description.display()))?;
    let library: Value =
        serde_json::from_slice(&bytes).map_err(|error| format!("cannot parse {}: {error}", description.display()))?;
    let mut search = Search { index: &library["index"], ancestors: Vec::new(), found: Exports::default() };
    let root = search.item(&library["root"]);
    search.visit(root, name(root), true);
    Ok(search.found)
}

struct Search<'a> {
    index: &'a Value,
    /// Modules may export each other.
    ancestors: Vec<&'a Value>,
    found: Exports,
}

impl<'a> Search<'a> {
    fn item(&self, id: &Value) -> &'a Value {
        &self.index[id.to_string()]
    }

    fn visit(&mut self, item: &'a Value, path: &str, is_shown: bool) {
        if self.ancestors.contains(&&item["id"]) {
            return;
        }
        let is_shown = is_shown && !has_attribute(item, "#[doc(hidden)]");
        *self.found.names.entry(path.to_owned()).or_default() |= is_shown;
        self.note_traits(item, path, is_shown);
        if self.is_exhaustive(item) {
            self.found.exhaustive.entry(item["id"].to_string()).or_default().insert(path.to_owned());
        }
        self.ancestors.push(&item["id"]);
        if let Some(id) = item.pointer("/inner/type_alias/type/resolved_path/id") {
            self.visit(self.item(id), path, is_shown);
        }
        for id in list(&item["inner"]["module"]["items"]) {
            let child = self.item(id);
            if child["visibility"] != "public" {
                continue;
            }
            let is_shown = is_shown && !has_attribute(child, "#[doc(hidden)]");
            match child["inner"].get("use") {
                Some(export) if export["is_glob"] == true => self.visit(self.item(&export["id"]), path, is_shown),
                Some(export) => self.visit(self.item(&export["id"]), &format!("{path}::{}", name(export)), is_shown),
                None => self.visit(child, &format!("{path}::{}", name(child)), is_shown),
            }
        }
        self.ancestors.pop();
    }

    /// By name only, so one `From` stands for all.
    fn note_traits(&mut self, item: &Value, path: &str, is_shown: bool) {
        for id in list(&item["inner"]["struct"]["impls"]).chain(list(&item["inner"]["enum"]["impls"])) {
            let block = &self.item(id)["inner"]["impl"];
            let is_private = self.item(&block["trait"]["id"]).get("visibility").is_some_and(|it| it != "public");
            if !is_private
                && block["blanket_impl"].is_null()
                && let Some(implemented) = block["trait"]["path"].as_str()
            {
                let implemented = implemented.rsplit("::").next().unwrap_or(implemented);
                *self.found.names.entry(format!("{path}'s {implemented}")).or_default() |= is_shown;
            }
        }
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

    const RELEASED: &str = "
        pub struct Old { pub a: u8 }
        impl From<u8> for Old { fn from(a: u8) -> Self { Self { a } } }
        pub struct Former;
        pub type Bytes = Vec<u8>;
        pub use std::time::Duration;
    ";
    const PRESENT: &str = "
        pub struct Renamed;
        #[doc(hidden)] #[deprecated] pub type Former = Renamed;
        pub type Via = private::Aliased;
        mod moved { pub struct Old { pub a: u8 } pub enum Choice { A } }
        pub use moved::{*, Old as Alias};
        pub mod other { pub struct Old<T> where T: Clone { pub a: T } }
        pub struct Tuple<F: Fn(u8)>(pub F);
        pub struct Mixed(pub u8, u8);
        pub struct Closed { pub a: u8, pub(crate) b: u8 }
        #[non_exhaustive] pub enum Marked { A }
        mod private { pub struct Inner; pub struct Aliased; }
        #[doc(hidden)] pub mod hidden { pub struct Inner; }
    ";

    #[test]
    #[ignore = "needs rustdoc's unstable JSON"]
    fn lost_exports_and_new_types_that_cannot_grow_are_refused() {
        let folder = TempFolder::new("exhaustive-types").unwrap();
        let describe = |name, source| {
            fs::write(folder.path().join("lib.rs"), source).unwrap();
            let mut rustdoc = Command::new("rustdoc");
            rustdoc.args(["lib.rs", "--edition=2024", "--out-dir", name]).args(RUSTDOC_FLAGS.split(' '));
            succeed(rustdoc.env("RUSTC_BOOTSTRAP", "1").current_dir(folder.path()), "rustdoc").unwrap();
            folder.path().join(name).join("lib.json")
        };
        let released = describe("released", RELEASED);
        let refusal = compare(&released, &describe("present", PRESENT)).unwrap_err();
        let refused: BTreeSet<_> = refusal.split(' ').filter(|word| word.starts_with("lib::")).collect();
        let gone = ["lib::Bytes", "lib::Duration", "lib::Old's"];
        let exhaustive = ["lib::Choice", "lib::Tuple", "lib::Via", "lib::other::Old"];
        assert_eq!(refused, gone.into_iter().chain(exhaustive).collect(), "{refusal}");
    }
}
