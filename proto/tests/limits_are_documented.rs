//! Checks that docs/reference/limits.md states the limits of `src/limits.rs`.
#![allow(clippy::unwrap_used)]

use microtome_proto::limits;

const PAGE: &str = include_str!("../../docs/reference/limits.md");

/// Constants that refuse no input of a user: they size messages between servers, or excerpts in responses.
const INTERNAL: [&str; 10] = [
    "BATCH_FAILURES_LISTED_MAX",
    "CASE_PREVIEW_SLIDES_MAX",
    "CHECK_STATUSES_MAX",
    "CHECK_STATUS_LEN_MAX",
    "DAMAGED_MAX",
    "INVENTORY_PAGE_SENT",
    "LOG_TAIL_LEN_MAX",
    "MATERIALS_LISTED_MAX",
    "ORDERS_MAX",
    "SMALL_UPLOAD_MAX",
];

struct Limit {
    name: &'static str,
    /// The start of its row's first cell.
    row: &'static str,
    /// The value as the manual writes it.
    text: String,
}

/// Each line has a row, and its constants with the words that follow their numbers.
macro_rules! rows {
    ($($row:literal: $($name:ident $unit:literal),+;)+) => {
        vec![$($(Limit { name: stringify!($name), row: $row, text: written(limits::$name, $unit) }),+),+]
    };
}

fn documented() -> Vec<Limit> {
    rows! {
        "a JSON body": CONTROL_BODY_LEN_MAX "MiB", CONTROL_BODY_WITHIN_S "s";
        "a page of a list": PAGE_ITEMS_MAX "entries", PAGE_ITEMS_DEFAULT "by default";
        "a search text": SEARCH_WORDS_MAX "words";
        "a name of a material": NAME_LEN_MAX "bytes";
        "a material's size": MATERIAL_SIZE_MAX "TiB";
        "population": POPULATION_MAX "";
        "media type": MEDIA_TYPE_LEN_MAX "ASCII";
        "a material's metadata": METADATA_ENTRIES_MAX "entries", METADATA_LEN_MAX "KiB";
        "a filter": FILTER_LEN_MAX "KiB", FILTER_TERMS_MAX "conditions";
        "an attached sheet": SHEET_ROWS_MAX "rows", SHEET_COLUMNS_MAX "columns", SHEET_CELLS_MAX "cells", SHEET_LEN_MAX "MiB", WORKBOOK_LEN_MAX "MiB";
        "described columns": DESCRIBED_COLUMNS_MAX "in a space or team", COLUMN_MARKS_MAX "marks", COLUMN_MARK_LEN_MAX "bytes";
        "results in a filter": RESULT_COLUMNS_MAX "different";
        "a table of results": TABLE_COLUMNS_MAX "columns", TABLE_BATCHES_MAX "batches";
        "time until expiry": LIFE_S_MAX "years";
        "time in the trash": TRASH_KEPT_S "days";
        "`Upload-Metadata`": UPLOAD_METADATA_LEN_MAX "KiB", UPLOAD_METADATA_KEPT_LEN_MAX "KiB";
        "`Upload-Concat`": UPLOAD_CONCAT_LEN_MAX "KiB", CONCAT_PARTS_MAX "distinct parts";
        "uploads in progress": UPLOADS_MAX "";
        "rejections by checks": CHECK_REASON_LEN_MAX "KiB";
        "a space's members": SPACE_MEMBERS_MAX "";
        "a file's key": FILE_KEY_LEN_MAX "bytes";
        "`parts` of a slide": SLIDE_PARTS_MAX "files";
        "files in a source": SOURCE_FILES_MAX "";
        "patterns that a source excludes": SOURCE_PATTERNS_MAX "";
        "paths in the list of what a source leaves out": SOURCE_FINDINGS_MAX "";
        "findings in one request": SOURCE_ANSWERS_MAX "";
        "paths in the report of a scan": SCAN_EXAMPLES_MAX "of each kind";
        "former addresses": FORMER_ADDRESSES_MAX "path prefixes", FORMER_ADDRESS_LEN_MAX "bytes";
        "headers of a write": CONDITION_TAGS_MAX "quoted ETags";
        "a region": REGION_PIXELS_MAX "Mi";
        "regions in one request": REGIONS_MAX "";
        "a slide's annotations": ANNOTATIONS_MAX "", ANNOTATIONS_LEN_MAX "MiB";
        "their history": ANNOTATION_HISTORY_LEN_MAX "MiB";
        "a request for changes": ANNOTATION_CHANGES_MAX "changes";
        "a file of shapes": SHAPE_FILE_LEN_MAX "GiB", SHAPE_CLASSES_MAX "classes";
        "a node's memory for a file": SHAPE_INDEX_LEN_MAX "MiB";
        "an imported file": ANNOTATION_FILE_LEN_MAX "MiB", ANNOTATION_FILE_WITHIN_S "minutes";
        "a run's inputs": RUN_INPUTS_MAX "without", INPUT_FOLDER_FILES_MAX "files";
        "a run's parameters": RUN_PARAMETERS_DEPTH_MAX "levels";
        "a run's parameters": RUN_PARAMETERS_LEN_MAX "KiB", RUN_REGIONS_LEN_MAX "MiB";
        "files of a database": DATABASE_FILES_MAX "";
        "`priority`": PRIORITY_MAX "";
        "shards": RUN_PARTS_MAX "";
        "waiting runs": RUNS_WAITING_MAX "queued";
        "a batch": BATCH_FILES_MAX "files",  BATCH_INPUTS_MAX "materials", BATCH_LEN_MAX "MiB";
        "schedules": SCHEDULES_MAX "";
        "addresses in `notify`": NOTIFY_MAX "of", NOTIFY_LEN_MAX "bytes";
        "queued notifications": MESSAGES_MAX "";
        "messages for a space's webhook": SPACE_MESSAGES_MAX "";
        "outputs": RUN_OUTPUTS_MAX "";
        "installed pipelines": PIPELINES_MAX "";
        "a user's name": USER_NAME_CHARS_MAX "characters";
        "a password": PASSWORD_LEN_MIN "to", PASSWORD_LEN_MAX "bytes";
        "failed logins": LOGIN_FAILURES_PER_NAME_MAX "per name", LOGIN_FAILURES_PER_ADDRESS_MAX "per IP address";
        "a shared address": SHARED_ADDRESS_FACTOR "times";
        "queued logins": LOGINS_WAITING_MAX "";
        "sessions": SESSIONS_MAX "";
        "a refresh token": REFRESH_TOKEN_LEN_MAX "KiB";
        "a token's lifetime": ACCESS_TOKEN_S_MAX "years";
        "unexpired revoked tokens": REVOKED_MAX "(`conflict`)";
        "teams": TEAM_MEMBERS_MAX "members", TEAM_NAMES_MAX "names", TEAMS_OF_USER_MAX "per user";
        "a case's description": DESCRIPTION_LEN_MAX "KiB";
        "the audit log": AUDIT_MAX "entries";
        "unexpired shares": SHARES_PER_USER_MAX "per user", SHARES_MAX "in all";
        "a shared folder's index": SHARED_FOLDER_ENTRIES_MAX "entries";
        "what a share lists": SHARED_BY_NAME_MAX "";
        "a DICOMweb query": DICOM_SERIES_PER_REQUEST_MAX "series";
        "parts of an S3 upload": S3_PARTS_MAX "";
        "unfinished S3": S3_MULTIPART_UPLOADS_MAX "";
        "coordinators": COORDINATORS_MAX "";
        "a node's labels": LABELS_MAX "";
        "a node's maintenance": MAINTENANCE_S_MAX "days";
        "reads and open downloads": USES_MAX "each";
        "a page of an inventory": INVENTORY_PAGE_MAX "replicas";
        "files recovered": ARCHIVE_RECOVERY_BATCH_MAX "from an archive";
    }
}

/// Converts bytes or seconds to `unit`, and separates thousands.
fn written(value: impl TryInto<u64>, unit: &str) -> String {
    let value = value.try_into().ok().unwrap();
    let scale = match unit {
        "KiB" => 1 << 10,
        "MiB" | "Mi" => 1 << 20,
        "GiB" => 1 << 30,
        "TiB" => 1 << 40,
        "minutes" => 60,
        "hours" => 3_600,
        "days" => 86_400,
        "years" => 365 * 86_400,
        _ => 1,
    };
    assert_eq!(value % scale, 0, "{value} is not a whole number of {unit}");
    let mut number = (value / scale).to_string();
    for at in (1..number.len().saturating_sub(2)).rev().step_by(3) {
        number.insert(at, ',');
    }
    format!("{number} {unit}")
}

/// Splits at spaces, so that "10" is not found in "100" or "10,000".
fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().map(|word| word.trim_end_matches([',', ';', '.'])).collect()
}

#[test]
fn each_row_has_the_value_of_its_constant() {
    for Limit { name, row, text } in documented() {
        let cells = PAGE.lines().filter_map(|line| line.strip_prefix("| ")?.strip_prefix(row)?.split('|').nth(1));
        let cells: Vec<_> = cells.collect();
        assert_eq!(
            cells.len(),
            1,
            "docs/reference/limits.md needs exactly one row that starts with '{row}', for {name}"
        );
        let expected = words(&text);
        let is_stated = words(cells[0]).windows(expected.len()).any(|found| found == expected);
        assert!(is_stated, "docs/reference/limits.md: the row '{row}' lacks '{}' ({name})", text.trim_end());
    }
}

#[test]
fn each_numeric_constant_is_documented_or_internal() {
    let declared: Vec<_> = include_str!("../src/limits.rs")
        .lines()
        .filter_map(|line| line.trim_start().strip_prefix("pub const ")?.split_once(": "))
        .filter_map(|(name, rest)| (!rest.starts_with("&str") && !name.starts_with("fn ")).then_some(name))
        .collect();
    let listed: Vec<_> = documented().iter().map(|limit| limit.name).chain(INTERNAL).collect();
    for name in &declared {
        assert!(
            listed.contains(name),
            "add {name} to docs/reference/limits.md and to this test's table, or to INTERNAL"
        );
    }
    for name in &listed {
        assert!(declared.contains(name), "limits.rs does not declare {name}: remove it from this test");
    }
}
