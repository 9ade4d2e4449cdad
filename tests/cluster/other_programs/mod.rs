//! Runs the pytest files of this folder, which try formats and protocols with other people's programs.

use super::{has_python, python};
use std::process::Command;
use test_requirements::{has_program, skip};

const PACKAGES: [&str; 24] = [
    "awscrt==0.38.3",
    "blake3==1.0.12",
    "boto3==1.45.8",
    "geopandas==1.2.1",
    "h5py==3.16.0",
    "highdicom==0.28.2",
    "imagecodecs==2026.3.6",
    "onnx==1.24.0",
    "onnxruntime==1.32.0",
    "openpyxl==3.1.5",
    "openslide-bin==4.0.1.2",
    "openslide-python==1.4.7",
    "pyarrow==27.0.0",
    "pydicom==3.0.2",
    "pynetdicom==3.0.4",
    "pytest==9.2.0",
    "scikit-learn==1.9.1",
    "shapely==2.2.0",
    "simplejpeg==1.9.0",
    "standardwebhooks==1.4.2",
    "tifffile==2026.3.3",
    "wsidicom==0.36.1",
    "zarr==3.1.6",
    "zxing-cpp==2.3.0",
];

fn pytest(file: &str, programs: &[&str]) {
    pytest_with(file, programs, &PACKAGES);
}

fn pytest_with(file: &str, programs: &[&str], packages: &[&str]) {
    if !has_python() || !programs.iter().all(|program| has_program(program)) {
        return;
    }
    let (mut command, folder) = (Command::new(python::venv(packages).unwrap()), tempfile::tempdir().unwrap());
    command.args(["-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", file, "--basetemp"]).arg(folder.path());
    command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/other_programs"));
    let output = command.env("MICROTOME", env!("CARGO_BIN_EXE_microtome")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}

#[test]
fn slides_of_other_writers_have_their_pixels() {
    pytest("test_other_writers.py", &["OrthancWSIDicomizer", "vips"]);
}

#[test]
fn dicom_goes_out() {
    pytest("test_dicom_out.py", &["dciodvfy", "/usr/sbin/Orthanc"]);
}

#[test]
fn dicom_comes_in() {
    pytest("test_dicom_in.py", &["storescu", "/usr/sbin/Orthanc"]);
}

#[test]
fn other_protocols_follow_their_specifications() {
    pytest("test_specifications.py", &["bwrap", "curl", "openssl"]);
}

#[test]
fn links_and_accounts_do_what_their_commands_say() {
    pytest("test_links_and_accounts.py", &[]);
}

#[test]
fn annotation_files_are_imported() {
    pytest("test_annotation_files.py", &[]);
}

#[test]
fn shapes_have_one_meaning_and_one_origin() {
    pytest("test_annotation_shapes.py", &[]);
}

#[test]
fn a_slide_has_one_calibration() {
    pytest("test_calibration.py", &["bwrap"]);
}

#[test]
fn files_are_served_where_they_are() {
    pytest("test_sources.py", &["bwrap"]);
}

#[test]
fn sources_lose_no_work_in_random_histories() {
    pytest("test_source_histories.py", &[]);
}

#[test]
fn buckets_and_network_shares_are_sources() {
    if test_requirements::require(std::fs::File::open("/dev/fuse").is_ok(), "FUSE") {
        pytest("test_distant_sources.py", &["garage", "rclone", "fusermount3"]);
    }
}

#[test]
fn one_command_serves_a_folder() {
    pytest("test_serve.py", &[]);
}

#[test]
fn a_study_is_a_table() {
    pytest("test_study.py", &[]);
}

#[test]
fn attributes_reach_only_their_readers() {
    pytest("test_attributes.py", &[]);
}

#[test]
fn a_node_takes_several_disks() {
    pytest("test_disks.py", &[]);
}

#[test]
fn background_transfers_obey_their_limits() {
    pytest("test_bandwidth.py", &[]);
}

#[test]
fn a_slide_stays_the_same_slide() {
    pytest("test_arrivals.py", &[]);
}

#[test]
fn commands_tell_of_a_coming_deletion() {
    pytest("test_lifetimes.py", &[]);
}

#[test]
fn identities_last() {
    pytest("test_identities.py", &[]);
}

#[test]
fn cases_return_from_the_nodes() {
    pytest("test_lost_cases.py", &[]);
}

#[test]
fn a_lost_site_costs_no_work() {
    pytest("test_disaster_drill.py", &[]);
}

#[test]
fn a_standby_waits_and_merges() {
    pytest("test_standby.py", &[]);
}

#[test]
fn a_copied_team_has_its_work() {
    pytest("test_copied_work.py", &[]);
}

#[test]
fn folders_are_read_in_one_way() {
    pytest("test_folders.py", &[]);
}

#[test]
fn histories_of_arrivals_keep_their_promises() {
    pytest("test_arrival_histories.py", &[]);
}

#[test]
fn cases_are_worked_through() {
    pytest("test_worklist.py", &[]);
}

#[test]
fn slides_find_their_case_and_get_a_verdict() {
    pytest("test_intake.py", &[]);
}

#[test]
fn cells_are_found_and_scored() {
    pytest("test_cells.py", &[]);
}

#[test]
fn the_tutorial_and_the_tasks_work() {
    pytest("test_manual.py", &[]);
}

#[test]
fn the_manual_shows_what_its_commands_print() {
    pytest("test_transcripts.py", &["bwrap", "curl", "openssl"]);
}

#[test]
fn patches_become_features() {
    pytest("test_embed.py::test_with_another_encoder", &["bwrap", "micromamba"]);
}

#[test]
#[ignore = "downloads several gigabytes"]
fn features_equal_those_of_real_models() {
    pytest_with(
        "test_embed.py::test_with_real_models",
        &["bwrap", "micromamba"],
        &[&PACKAGES[..], &["timm==1.0.32", "transformers==5.27.1"]].concat(),
    );
}

#[test]
#[ignore = "downloads several gigabytes"]
fn pathology_models_load_as_their_authors_say() {
    pytest_with(
        "test_model_layouts.py",
        &["bwrap"],
        &[&PACKAGES[..], &["timm==1.0.32", "transformers==5.27.1"]].concat(),
    );
}

#[test]
fn model_templates_follow_regions_and_the_calibration() {
    pytest("test_model_templates.py", &["bwrap"]);
}

#[test]
fn intake_is_sure_or_asks() {
    pytest("test_sure_intake.py", &[]);
}

#[test]
fn a_stolen_node_is_only_a_node() {
    pytest("test_stolen_node.py", &[]);
}

#[test]
fn nodes_are_admitted_without_the_secret() {
    pytest("test_admission.py", &[]);
}

/// `cargo xtask release-check upgrades` runs it with each released program.
#[test]
#[ignore = "needs an earlier version"]
fn credentials_outlast_an_upgrade() {
    if std::env::var_os("MICROTOME_BEFORE").is_none() {
        return skip("an earlier version in MICROTOME_BEFORE");
    }
    pytest("test_upgrade.py", &[]);
}

#[test]
fn a_sick_disk_holds_up_nothing_else() {
    pytest("test_sick_disks.py", &["cc"]);
}

#[test]
fn background_jobs_report_to_status() {
    pytest("test_background_jobs.py", &["cc"]);
}

#[test]
fn common_identity_providers_work() {
    pytest("test_providers.py", &["openssl"]);
}

#[test]
fn chaos_of_sick_parts_is_noticed_and_survived() {
    pytest("test_sick_histories.py", &["cc", "openssl"]);
}
