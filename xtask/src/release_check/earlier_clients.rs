//! `release-check earlier-clients`: the Python package and the commands of the last release, against today's servers.
//!
//! Both run that release's own tests, because today's expect what has been added since.

use super::released::{self, Profile};
use crate::{Outcome, pytest, python_client, run_all, rust_tests, step, target};
use std::{fs, os::unix::fs::PermissionsExt, path::Path};

/// They store, describe, annotate, file, analyse and fetch slides.
const SCENARIOS: [&str; 5] =
    ["test_folders.py", "test_attributes.py", "test_annotation_files.py", "test_intake.py", "test_worklist.py"];

/// The tests know only one program, so this script stands in for it.
const TWO_VERSIONS: &str = r#"#!/bin/sh
folder=$(dirname "$(readlink -f "$0")")
case "$1 $2" in
    "coordinators serve" | "nodes serve" | "coordinator "* | "node "*) exec "$folder/servers" "$@" ;;
    *) exec "$folder/commands" "$@" ;;
esac
"#;

pub(super) fn check() -> Outcome {
    let earlier = released::program(released::LAST, Profile::Debug)?;
    let source = released::source(released::LAST)?;
    rust_tests::build_second_tier()?;
    let program = source.join("two-versions");
    write_stand_in(&program, &earlier).map_err(|error| format!("cannot write {}: {error}", program.display()))?;
    run_all(&[&|| python_client::check_earlier(&source, &program), &|| check_commands(&source, &program)])
}

fn check_commands(source: &Path, program: &Path) -> Outcome {
    let mut pytest = pytest::command(&[])?;
    pytest.args(SCENARIOS).current_dir(source.join("tests/cluster/other_programs")).env("MICROTOME", program);
    step(&format!("commands of {}", released::LAST), &mut pytest)
}

fn write_stand_in(program: &Path, earlier: &Path) -> std::io::Result<()> {
    fs::hard_link(target().join("debug/microtome"), program.with_file_name("servers"))?;
    fs::hard_link(earlier, program.with_file_name("commands"))?;
    fs::write(program, TWO_VERSIONS)?;
    fs::set_permissions(program, fs::Permissions::from_mode(0o755))
}
