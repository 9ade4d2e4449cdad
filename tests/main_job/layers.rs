//! Checks that imports go one way. Each folder states its order in a table on its first page, which so stays true.

use crate::architecture::{files, root};
use std::{collections::BTreeMap, fs, path::Path};

/// What precedes a table.
const RULE: &str = "earlier rows";

/// The sources of crates, each with the modules in it that must have a table.
const ORDERED: &[(&str, &[&str])] = &[
    (
        "coordinator/core/src",
        &[
            "",
            "data",
            "data::records",
            "data::commands",
            "storage",
            "people",
            "laboratory",
            "compute",
            "safekeeping",
            "answers",
            "changes",
        ],
    ),
    ("node/src", &[""]),
    ("node/analysis/src", &[""]),
    ("client/src", &["transfer", "transfer::replicate"]),
];

type ModulePath = Vec<String>;

/// A file of the product, without its comments and tests.
struct Source {
    module: ModulePath,
    header: String,
    code: String,
}

#[test]
fn a_module_uses_only_those_in_earlier_rows() {
    for (folder, required) in ORDERED {
        let sources = sources(&root().join(folder));
        let ordered: Vec<_> = sources.iter().filter(|source| source.header.contains(RULE)).collect();
        for module in *required {
            let has_table = ordered.iter().any(|source| source.module.join("::") == *module);
            assert!(has_table, "{folder}: '{module}' has lost its table");
        }
        let uses = uses(&sources);
        assert!(uses.len() > 100, "{folder}: found only {} imports", uses.len());
        let faults: Vec<_> = ordered.iter().flat_map(|parent| upward_uses(parent, &uses)).collect();
        assert!(faults.is_empty(), "in {folder}:\n{}", faults.join("\n"));
    }
}

#[test]
fn paths_are_read_from_imports_and_expressions() {
    let code = "use crate::{a::{b, c as d}, e};\nfn f() { super::super::g::h(1, i::j); }";
    let source = Source { module: ["x", "y", "z"].map(str::to_owned).into(), header: String::new(), code: code.into() };
    let paths: Vec<_> = named_paths(&source).iter().map(|path| path.join("::")).collect();
    assert_eq!(paths, ["a::b", "a::c", "e", "x::g::h"]);
}

/// Describes each use that breaks the order of the modules in `parent`.
fn upward_uses(parent: &Source, uses: &[(&Source, ModulePath)]) -> Vec<String> {
    let rows: Vec<_> = parent.header.lines().filter_map(|line| line.strip_prefix("//! | `")).collect();
    let row_of = |module: &str| {
        rows.iter().position(|row| row.split('|').next().unwrap().split('`').any(|listed| listed == module))
    };
    let mut faults = Vec::new();
    for (source, used) in uses {
        let Some([own, ..]) = source.module.strip_prefix(parent.module.as_slice()) else { continue };
        let Some(inside) = used.strip_prefix(parent.module.as_slice()) else { continue };
        let other = inside.first().map_or("", String::as_str);
        if other == own {
            continue;
        }
        let fault = match (row_of(own), row_of(other)) {
            (Some(own), Some(other)) if other < own => continue,
            (Some(_), Some(_)) => "which is not in an earlier row",
            _ => "but one of them is in no row",
        };
        faults.push(format!("{} uses {}, {fault}", source.module.join("::"), used.join("::")));
    }
    faults
}

/// Lists what each file uses: by a path, or by calling a method that another file adds to a type.
fn uses(sources: &[Source]) -> Vec<(&Source, ModulePath)> {
    let added = added_methods(sources);
    let mut uses = Vec::new();
    for source in sources {
        uses.extend(named_paths(source).into_iter().map(|path| (source, path)));
        for call in source.code.split('.').skip(1) {
            let name = first_word(call);
            if call[name.len()..].starts_with('(')
                && let Some(owner) = added.get(name)
                && is_visible(name, owner, source)
            {
                uses.push((source, [owner.module.as_slice(), &[name.to_owned()]].concat()));
            }
        }
    }
    uses
}

fn is_visible(method: &str, owner: &Source, caller: &Source) -> bool {
    let declaration = owner.code.lines().find(|line| line.contains(&format!("fn {method}"))).unwrap();
    let parent = owner.module.split_last().map_or(&[][..], |(_, parent)| parent);
    declaration.contains("pub ") || declaration.contains("pub(crate) ") || caller.module.starts_with(parent)
}

/// Finds the methods that files add to the types of other files. Only a name with an underscore that is declared once
/// tells such a call from those of other types.
fn added_methods(sources: &[Source]) -> BTreeMap<&str, &Source> {
    let mut declarations = BTreeMap::<&str, usize>::new();
    for name in sources.iter().flat_map(|source| function_names(&source.code)) {
        *declarations.entry(name).or_default() += 1;
    }
    let mut added = BTreeMap::new();
    for source in sources {
        for block in source.code.split("\nimpl ").skip(1) {
            let block = block.split("\n}\n").next().unwrap();
            let is_declared = |kind| source.code.contains(&format!("{kind} {}", first_word(block)));
            if block.lines().next().unwrap().contains(" for ") || is_declared("struct") || is_declared("enum") {
                continue;
            }
            let names = function_names(block).filter(|name| name.contains('_') && declarations[name] == 1);
            added.extend(names.map(|name| (name, source)));
        }
    }
    added
}

fn function_names(code: &str) -> impl Iterator<Item = &str> {
    code.split("fn ").skip(1).map(first_word)
}

/// Lists the paths that begin with `crate` or `super`, from the crate's root.
fn named_paths(source: &Source) -> Vec<ModulePath> {
    let mut paths = Vec::new();
    let mut rest = source.code.as_str();
    while let Some(at) = ["crate::", "super::"].iter().filter_map(|start| rest.find(start)).min() {
        let is_visibility = rest[..at].ends_with("pub(in ");
        rest = &rest[at + 1..];
        if !is_visibility {
            let start = source.code.len() - rest.len() - 1;
            rest = read_tree(&source.code[start..], source.module.clone(), &mut paths);
        }
    }
    paths
}

/// Reads a path or a tree such as `a::{b, c::d}` below `path`, and returns the code after it.
fn read_tree<'a>(code: &'a str, mut path: ModulePath, paths: &mut Vec<ModulePath>) -> &'a str {
    if let Some(mut rest) = code.strip_prefix('{') {
        loop {
            rest = rest.trim_start_matches([',', ' ', '\n']);
            if let Some(after) = rest.strip_prefix('}') {
                return after;
            }
            rest = read_tree(rest, path.clone(), paths);
            rest = &rest[rest.find([',', '}']).unwrap()..];
        }
    }
    let word = first_word(code);
    match word {
        "crate" => path.clear(),
        "super" => drop(path.pop()),
        "self" | "" => {}
        _ => path.push(word.to_owned()),
    }
    match code[word.len()..].strip_prefix("::") {
        Some(rest) => read_tree(rest, path, paths),
        None => {
            paths.push(path);
            &code[word.len()..]
        }
    }
}

fn first_word(code: &str) -> &str {
    code.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap()
}

fn sources(folder: &Path) -> Vec<Source> {
    let mut sources = Vec::new();
    for path in files(folder, "rs") {
        let name = path.strip_prefix(folder).unwrap().with_extension("");
        let mut module: ModulePath = name.iter().map(|part| part.to_str().unwrap().to_owned()).collect();
        if module.iter().any(|part| part.split('_').any(|word| word == "test" || word == "tests")) {
            continue;
        }
        module.pop_if(|last| last == "mod" || last == "lib");
        let text = fs::read_to_string(&path).unwrap();
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap().split_inclusive('\n');
        let header = product.clone().filter(|line| line.starts_with("//!")).collect();
        let code = product.filter(|line| !line.trim_start().starts_with("//")).collect();
        sources.push(Source { module, header, code });
    }
    sources
}
