//! Checks ARCHITECTURE.md and CONTRIBUTING.md against the code: dependencies between crates, purity of the core, links
//! and examples.

use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Each of our crates with those of ours that it may use.
const MAY_USE: &[(&str, &[&str])] = &[
    ("microtome-proto", &["microtome-text"]),
    ("microtome-text", &[]),
    ("microtome-slide", &["microtome-text"]),
    ("microtome-web", &[]),
    ("microtome-data-folders", &[]),
    ("microtome-annotation", &["microtome-proto", "microtome-text"]),
    ("microtome-sheet", &["microtome-proto", "microtome-text"]),
    ("microtome-source-changes", &["microtome-proto"]),
    ("microtome-analysis", &["microtome-annotation", "microtome-slide"]),
    ("microtome-wasm", &["microtome-proto"]),
    ("microtome-pipeline", &["microtome-proto", "microtome-wasm"]),
    ("microtome-outgoing-http", &["microtome-proto"]),
    ("microtome-client", &["microtome-outgoing-http", "microtome-proto", "microtome-slide"]),
    ("microtome-incoming-http", &["microtome-outgoing-http", "microtome-proto"]),
    ("microtome-core", &["microtome-annotation", "microtome-proto"]),
    (
        "microtome-coordinator",
        &[
            "microtome-annotation",
            "microtome-outgoing-http",
            "microtome-core",
            "microtome-proto",
            "microtome-data-folders",
            "microtome-incoming-http",
            "microtome-sheet",
        ],
    ),
    (
        "microtome-node",
        &[
            "microtome-proto",
            "microtome-outgoing-http",
            "microtome-client",
            "microtome-data-folders",
            "microtome-incoming-http",
            "microtome-slide",
            "microtome-analysis",
            "microtome-annotation",
            "microtome-pipeline",
            "microtome-source-changes",
        ],
    ),
    ("microtome-bench", &["microtome-proto", "microtome-client", "microtome-coordinator", "microtome-slide"]),
    (
        "microtome",
        &[
            "microtome-proto",
            "microtome-outgoing-http",
            "microtome-slide",
            "microtome-client",
            "microtome-coordinator",
            "microtome-node",
            "microtome-pipeline",
            "microtome-web",
        ],
    ),
    ("xtask", &["test-servers"]),
    ("test-servers", &[]),
    ("test-requirements", &[]),
];

/// Dependencies that pure crates must not have.
const ASYNC_OR_NETWORK: &[&str] = &["tokio", "tokio-util", "futures-util", "hyper", "axum", "reqwest", "openraft"];

/// Code that must not appear in the coordinator's core, with the reason.
const NOT_IN_CORE: &[(&str, &str)] = &[
    ("tokio::", "async"),
    ("async fn", "async"),
    ("::now()", "a clock"),
    ("std::fs", "I/O"),
    ("std::net", "I/O"),
    ("File::", "I/O"),
    ("rand::", "randomness"),
    ("HashMap", "an order that differs from run to run"),
    ("HashSet", "an order that differs from run to run"),
    ("openraft", "raft"),
    ("sled::", "a store"),
];

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The workspace's crates and their normal dependencies.
fn dependencies() -> BTreeMap<String, BTreeSet<String>> {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
    let output = Command::new(cargo)
        .args(["metadata", "--format-version=1", "--no-deps", "--locked"])
        .current_dir(root())
        .output()
        .expect("cargo is there: it runs this test");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let name = |value: &Value| value["name"].as_str().unwrap().to_owned();
    let of = |package: &Value| {
        let all = package["dependencies"].as_array().unwrap();
        all.iter().filter(|dependency| dependency["kind"].is_null()).map(name).collect()
    };
    metadata["packages"].as_array().unwrap().iter().map(|package| (name(package), of(package))).collect()
}

#[test]
fn dependencies_point_one_way() {
    let found = dependencies();
    let known: BTreeSet<_> = MAY_USE.iter().map(|(name, _)| (*name).to_owned()).collect();
    assert_eq!(found.keys().cloned().collect::<BTreeSet<_>>(), known, "a crate is missing in this test, or gone");
    for (name, allowed) in MAY_USE {
        for used in found[*name].iter().filter(|used| known.contains(*used)) {
            assert!(allowed.contains(&used.as_str()), "{name} must not use {used}");
        }
    }
}

/// Regression test: `cargo install --git URL` failed with "multiple packages with binaries". It reads every manifest
/// outside hidden folders and `target`, whether or not the package is in the workspace.
#[test]
fn only_the_program_has_a_binary() {
    fn packages(folder: &Path) -> Vec<PathBuf> {
        let is_searched = |name: &str| !name.starts_with('.') && !["target", "node_modules"].contains(&name);
        let entries = fs::read_dir(folder).unwrap().map(Result::unwrap);
        let folders =
            entries.filter(|entry| entry.path().is_dir() && is_searched(&entry.file_name().to_string_lossy()));
        let own = Some(folder.to_owned()).filter(|folder| folder.join("Cargo.toml").is_file());
        folders.flat_map(|entry| packages(&entry.path())).chain(own).collect()
    }
    let has_binary = |folder: &PathBuf| {
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        let is_implied = ["src/main.rs", "src/bin"].iter().any(|path| folder.join(path).exists());
        manifest.contains("[[bin]]") || is_implied && !manifest.contains("autobins = false")
    };
    assert_eq!(packages(root()).into_iter().filter(has_binary).collect::<Vec<_>>(), [root()]);
}

#[test]
fn pure_crates_have_no_async_or_network_dependencies() {
    let found = dependencies();
    for name in ["microtome-proto", "microtome-annotation", "microtome-slide", "microtome-analysis", "microtome-core"] {
        for forbidden in ASYNC_OR_NETWORK {
            assert!(!found[name].contains(*forbidden), "{name} must not use {forbidden}");
        }
    }
}

#[test]
fn the_core_uses_no_clock_network_disk_or_randomness() {
    let mut seen = 0;
    for path in files(&root().join("coordinator/core/src"), "rs") {
        let text = fs::read_to_string(&path).unwrap();
        // Unit tests are exempt.
        let service = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for (number, line) in service.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with("//")) {
            // Our own types, and no files on a disk.
            let line = line.replace("ArrivedFile::", "").replace("SelectedFile::", "").replace("BriefFile::", "");
            for (word, what) in NOT_IN_CORE {
                assert!(!line.contains(word), "{}:{}: {what} ({word})", path.display(), number + 1);
            }
        }
        seen += 1;
    }
    assert!(seen > 3, "the core has moved: found {seen} files");
}

/// Files of the core that `apply` calls although they change nothing themselves. Others may call them too, and then
/// always get the present rule.
const READ_FOR_APPLY: &[&str] =
    &["compute/batches/reuse.rs", "compute/results/outdated.rs", "laboratory/intake/case_check.rs"];

/// The constants of older protocols are private to the core, so the compiler keeps them from the other crates.
#[test]
fn only_the_replay_of_the_log_asks_for_an_older_protocol() {
    let core = root().join("coordinator/core/src");
    let mut gates = 0;
    let is_old = |path: &PathBuf| path.iter().any(|part| part == "old_data" || part == "old_data.rs");
    for path in files(&core, "rs").iter().filter(|path| !is_old(path)) {
        let text = fs::read_to_string(path).unwrap();
        let name = path.strip_prefix(&core).unwrap().to_str().unwrap();
        let has_gate = text.contains("since::");
        let is_listed = READ_FOR_APPLY.contains(&name);
        assert!(has_gate || !is_listed, "{name} has no gate any more: take it from the list");
        // Only `apply` has a transaction.
        assert!(!has_gate || is_listed || text.contains("txn"), "{name} asks for an older protocol");
        gates += text.matches("since::").count();
    }
    assert!(gates > 50, "the gates have moved: found {gates}");
    let state = fs::read_to_string(core.join("data/state/mod.rs")).unwrap();
    assert!(state.contains("pub(crate) mod since;"), "other crates can ask for an older protocol");

    for folder in [
        "client/src",
        "coordinator/core/src",
        "coordinator/src",
        "node/src",
        "proto/src",
        "libs/incoming_http/src",
        "src",
    ] {
        for path in files(&root().join(folder), "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let service = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            assert!(!compares_protocol_with_number(service), "{} compares a protocol with a number", path.display());
        }
    }
}

fn compares_protocol_with_number(code: &str) -> bool {
    code.split("protocol").skip(1).any(|rest| {
        let rest = rest.trim_start_matches(['(', ')', ' ']);
        let operand = rest.trim_start_matches(['<', '>', '=', '!']);
        operand.len() < rest.len() && operand.trim_start().starts_with(|first: char| first.is_ascii_digit())
    })
}

/// A client that is built elsewhere would have reqwest's own rules for proxies and redirects.
#[test]
fn http_clients_come_from_the_two_builders() {
    let builds = [
        "Client::builder",
        "ClientBuilder::new",
        "Client::new()",
        "Client::default",
        "reqwest::get",
        "redirect::Policy",
    ];
    let mut found = BTreeSet::new();
    for folder in [
        "libs/outgoing_http/src",
        "client/src",
        "coordinator/src",
        "node/src",
        "node/pipeline/src",
        "libs/incoming_http/src",
        "src",
    ] {
        for path in files(&root().join(folder), "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            if builds.iter().any(|call| product.contains(call)) {
                found.insert(path);
            }
        }
    }
    // The relay uses hyper's client, which knows neither proxies nor redirects.
    let allowed = ["libs/outgoing_http/src/clients.rs", "libs/incoming_http/src/passing/mod.rs"];
    assert_eq!(found, allowed.map(|file| root().join(file)).into());
}

/// A link whose text is a name in backticks must lead to the file that declares that name.
#[test]
fn links_in_the_documentation_lead_to_existing_files_and_names() {
    let top = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "bench/README.md"].map(|page| root().join(page));
    for page in files(&root().join("docs"), "md").into_iter().chain(top) {
        let text = fs::read_to_string(&page).unwrap();
        for (at, _) in text.match_indices("](") {
            let target = text[at + 2..].split([')', '#']).next().unwrap();
            let path = page.with_file_name(target);
            assert!(target.contains("://") || path.exists(), "{}: {target} does not exist", page.display());
            if let Some(label) = text[..at].strip_suffix('`').filter(|_| target.ends_with(".rs")) {
                let (name, source) = (label.rsplit(['`', ':']).next().unwrap(), fs::read_to_string(path).unwrap());
                let words: Vec<_> = source.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
                let is_declared =
                    words.windows(2).any(|pair| ["fn", "struct", "enum"].contains(&pair[0]) && pair[1] == name);
                assert!(is_declared, "{}: {target} does not declare {name}", page.display());
            }
        }
    }
}

/// An example that is a copy of the core's code compiles, and fails here when that code changes.
#[test]
fn the_examples_for_contributors_are_real_code() {
    let without_spaces = |text: &str| text.split_whitespace().collect::<String>();
    let paths = files(&root().join("coordinator/core/src"), "rs");
    let sources: Vec<_> = paths.iter().map(|path| without_spaces(&fs::read_to_string(path).unwrap())).collect();
    let page = fs::read_to_string(root().join("CONTRIBUTING.md")).unwrap();
    let examples: Vec<_> = page.split("```rust").skip(1).map(|rest| rest.split("```").next().unwrap()).collect();
    assert!(!examples.is_empty(), "CONTRIBUTING.md has lost its examples");
    for example in examples {
        let code = without_spaces(example);
        assert!(sources.iter().any(|source| source.contains(&code)), "the core does not have this example:{example}");
    }
}

pub fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && path.file_name().is_some_and(|name| name != "tests") {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|found| found == extension) {
            found.push(path);
        }
    }
    found
}
