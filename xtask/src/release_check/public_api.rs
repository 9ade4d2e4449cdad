//! `release-check api`: programs that use the released libraries still compile, and new types can grow.

use super::{exports, released};
use crate::{Outcome, cargo, package, root, run_all, run_each, step, target};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

const LIBRARIES: [&str; 3] = ["client", "proto", "slide"];
/// It reads rustdoc's JSON, so a newer Rust may need a newer version.
const SEMVER_CHECKS: &str = "cargo-semver-checks@0.51.0";
pub(super) const RUSTDOC_FLAGS: &str =
    "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow";

pub(super) fn check() -> Outcome {
    let present = describe("present", root())?;
    let last = describe(released::LAST, &released::source(released::LAST)?)?;
    let compare_exports = |library| exports::compare(&description(&last, library), &description(&present, library));
    run_all(&[&|| run_each(LIBRARIES, compare_exports), &|| released_items_are_kept(&last, &present)])
}

fn released_items_are_kept(last: &Path, present: &Path) -> Outcome {
    // Optimising its 400 dependencies would take longer than it saves.
    let mut install = cargo();
    install
        .args(["install", "--debug", r#"--config=profile.dev.package."*".opt-level=0"#])
        .env("CARGO_PROFILE_DEV_DEBUG", "0");
    step(SEMVER_CHECKS, install.args(["--locked", SEMVER_CHECKS, "--root"]).arg(target().join("tools")))?;
    run_each(released::COMMITS, |commit| {
        let before =
            if commit == released::LAST { last.to_owned() } else { describe(commit, &released::source(commit)?)? };
        run_each(LIBRARIES, |library| {
            let found = breaks(library, &before, present)?;
            // A break that has been released must stay: taking a field away again would break the later programs.
            let released = if found.is_empty() { BTreeSet::new() } else { breaks(library, &before, last)? };
            let new: Vec<_> = found.difference(&released).map(String::as_str).collect();
            eprintln!(
                "== {library} beside {commit}: {} new breaks, and {} that were released",
                new.len(),
                found.len() - new.len()
            );
            run_each(new, |change| Err(format!("{library} breaks programs written for {commit}: {change}")))
        })
    })
}

fn breaks(library: &str, before: &Path, after: &Path) -> Result<BTreeSet<String>, String> {
    let mut compare = Command::new(target().join("tools/bin/cargo-semver-checks"));
    // By the version numbers, a step from 0.7 to 0.8 would excuse everything.
    compare.args(["semver-checks", "--release-type=minor", "--color=never"]);
    compare.arg("--baseline-rustdoc").arg(description(before, library));
    compare.arg("--current-rustdoc").arg(description(after, library));
    let output = compare.output().map_err(|error| format!("cannot start {SEMVER_CHECKS}: {error}"))?;
    if output.status.success() {
        return Ok(BTreeSet::new());
    }
    let found = breaks_in(&String::from_utf8_lossy(&output.stdout));
    let messages = String::from_utf8_lossy(&output.stderr);
    if found.is_empty() || !messages.contains("Summary") {
        return Err(format!("{SEMVER_CHECKS} could not check {library}: {messages}"));
    }
    Ok(found)
}

/// Each finding of a report with its lint, but without its place in the source, which moves.
fn breaks_in(report: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for section in report.split("--- failure ").skip(1) {
        let lint = section.split(':').next().unwrap_or_default();
        let findings = section.lines().skip_while(|line| *line != "Failed in:").skip(1);
        for finding in findings.take_while(|line| !line.is_empty()) {
            let words: Vec<_> =
                finding.split_whitespace().map(|word| if word.contains(".rs:") { "…" } else { word }).collect();
            found.insert(format!("{lint}: {}", words.join(" ")));
        }
    }
    found
}

/// Has rustdoc describe the libraries in `source`, and returns the folder of the descriptions.
///
/// cargo-semver-checks would do so without the lock file, and build the dependencies again for each library and commit.
fn describe(name: &str, source: &Path) -> Result<PathBuf, String> {
    let build = target().join("api");
    let packages = LIBRARIES.map(|library| format!("--package=microtome-{library}"));
    let run = |arguments: &[&str]| {
        let mut command = cargo();
        command.args(arguments).args(&packages).args(["--locked", "--target-dir"]).arg(&build).current_dir(source);
        step(
            &format!("cargo {} of {name}", arguments[0]),
            command.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", RUSTDOC_FLAGS),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_break_stays_the_same_when_its_item_moves() {
        let report = |findings| {
            breaks_in(&format!("--- failure added: … ---\n\nDescription:\n  ref: …\n\nFailed in:\n{findings}\n"))
        };
        let released = report("  field Case.team in src/case.rs:9\n");
        let present = report("  field Case.team in src/cases/mod.rs:12\n  field Case.site in src/cases/mod.rs:14\n");
        assert_eq!(present.difference(&released).collect::<Vec<_>>(), ["added: field Case.site in …"]);
    }
}
