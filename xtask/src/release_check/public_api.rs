//! `release-check api`: programs that use the released libraries still compile, and new types can grow.

use super::released;
use crate::{Outcome, cargo, package, root, run_all, run_each, step, target};
use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

const LIBRARIES: [&str; 3] = ["client", "proto", "slide"];
/// It reads rustdoc's JSON, so a newer Rust may need a newer version.
const SEMVER_CHECKS: &str = "cargo-semver-checks@0.51.0";

pub(super) fn check() -> Outcome {
    run_all(1, &[&new_types_can_grow, &released_items_are_kept])
}

fn released_items_are_kept() -> Outcome {
    let tools = target().join("tools");
    step(SEMVER_CHECKS, cargo().args(["install", "--debug", "--locked", SEMVER_CHECKS, "--root"]).arg(&tools))?;
    let present = describe("present", root())?;
    run_each(released::COMMITS, |commit| {
        let before = describe(commit, &released::source(commit)?)?;
        run_each(LIBRARIES, |library| {
            let mut compare = Command::new(tools.join("bin/cargo-semver-checks"));
            // By the version numbers, a step from 0.7 to 0.8 would excuse everything.
            compare.args(["semver-checks", "--release-type=minor"]);
            compare.arg("--baseline-rustdoc").arg(description(&before, library));
            compare.arg("--current-rustdoc").arg(description(&present, library));
            step(&format!("{library} beside {commit}"), &mut compare)
        })
    })
}

/// Has rustdoc describe the libraries in `source`, and returns the folder of the descriptions.
///
/// cargo-semver-checks would do so without the lock file, and build the dependencies again for each library and commit.
fn describe(name: &str, source: &Path) -> Result<PathBuf, String> {
    const FLAGS: &str =
        "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";
    let build = target().join("api");
    let packages = LIBRARIES.map(|library| format!("--package=microtome-{library}"));
    let run = |arguments: &[&str]| {
        let mut command = cargo();
        command.args(arguments).args(&packages).args(["--locked", "--target-dir"]).arg(&build).current_dir(source);
        step(
            &format!("cargo {} of {name}", arguments[0]),
            command.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", FLAGS),
        )
    };
    // Cargo would take another commit's libraries for these.
    run(&["clean"])?;
    run(&["doc", "--lib", "--no-deps", "--all-features"])?;
    let folder = package::fresh_folder(&build.join(name))?;
    fs::rename(build.join("doc"), &folder).map_err(|error| format!("cannot write {}: {error}", folder.display()))?;
    Ok(folder)
}

fn description(folder: &Path, library: &str) -> PathBuf {
    folder.join(format!("microtome_{library}.json"))
}

fn new_types_can_grow() -> Outcome {
    let before = released::source(released::LAST)?;
    let mut new = Vec::new();
    for library in LIBRARIES {
        let types_in = |checkout: &Path| {
            let folder = checkout.join(library).join("src");
            exhaustive_types_under(&folder).map_err(|error| format!("cannot read {}: {error}", folder.display()))
        };
        new.extend(types_in(root())?.difference(&types_in(&before)?).map(|name| format!("{name} in {library}")));
    }
    if new.is_empty() {
        return Ok(());
    }
    Err(format!(
        "once released, these types could never grow: {}. Mark them #[non_exhaustive], or #[doc(hidden)] if only our \
         servers exchange them",
        new.join(", ")
    ))
}

fn exhaustive_types_under(folder: &Path) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            names.extend(exhaustive_types_under(&path)?);
        } else if path.extension() == Some("rs".as_ref()) {
            names.extend(exhaustive_types(&fs::read_to_string(path)?));
        }
    }
    Ok(names)
}

/// The public enums and structs to which nothing can be added without a break. Relies on rustfmt's layout.
fn exhaustive_types(source: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut can_grow = false;
    let mut lines = source.lines().map(str::trim);
    while let Some(line) = lines.next() {
        can_grow |= line == "#[non_exhaustive]" || line == "#[doc(hidden)]";
        let words: Vec<_> = line.split([' ', '<', '(', ';']).collect();
        if let ["pub", kind @ ("struct" | "enum"), name, ..] = words[..] {
            if kind == "struct" {
                can_grow |= has_private_field(line, lines.clone());
            }
            if !can_grow {
                names.push(name.to_owned());
            }
        }
        // The attributes belonged to this item.
        if !line.starts_with("//") && line.ends_with(['{', '}', ';']) {
            can_grow = false;
        }
    }
    names
}

fn has_private_field<'a>(declaration: &str, following: impl Iterator<Item = &'a str>) -> bool {
    if declaration.ends_with([';', '}']) {
        return declaration.split_once('(').is_some_and(|(_, fields)| !fields.starts_with("pub "));
    }
    let is_private =
        |line: &str| line.starts_with("pub(") || line.split(' ').next().is_some_and(|word| word.ends_with(':'));
    following.take_while(|line| *line != "}").any(is_private)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_that_cannot_grow_are_found() {
        let source = "
            #[non_exhaustive]
            #[derive(Debug)]
            pub enum Marked {}
            pub enum Choice {
                One { size: u64 },
            }
            pub struct Open<T> {
                /// Unit: bytes.
                pub size: T,
            }
            pub struct Closed {
                pub size: u64,
                name: String,
            }
            #[doc(hidden)]
            pub struct Internal(pub u64);
            pub struct Tuple(pub u64);
            pub struct Opaque(u64);
            pub(crate) struct Private;
        ";
        assert_eq!(exhaustive_types(source), ["Choice", "Open", "Tuple"]);
    }
}
