//! Limits on external input. Names include the unit.

/// Longest name of a material, a node or a run, in bytes of UTF-8.
pub const NAME_LEN_MAX: usize = 255;
/// Longest key under which a space serves a file, in bytes of UTF-8.
pub const FILE_KEY_LEN_MAX: usize = 1024;
/// JSON Schema pattern for a key: segments separated by slashes. In addition, no segment may be `.` or `..`.
pub const FILE_KEY_PATTERN: &str = r"^[^/\u0000-\u001f\u007f-\u009f]+(/[^/\u0000-\u001f\u007f-\u009f]+)*$";
/// Maximum members of a space.
pub const SPACE_MEMBERS_MAX: usize = 1_000;
/// Maximum former addresses of a space.
pub const FORMER_ADDRESSES_MAX: usize = 16;
/// Longest former address of a space, in bytes.
pub const FORMER_ADDRESS_LEN_MAX: usize = 255;
/// Pattern for a former address: ASCII without "?", "#" or empty segments.
pub const FORMER_ADDRESS_PATTERN: &str = r##"^(/[!"$-.0->@-~]+)+/?$"##;
/// Maximum ETags in the precondition for overwriting a key.
pub const CONDITION_TAGS_MAX: usize = 16;
/// Maximum number of unexpired shares.
pub const SHARES_MAX: usize = 10_000;
/// Maximum number of unexpired shares that one user has created.
pub const SHARES_PER_USER_MAX: usize = 1_000;
/// Maximum number of entries in the index page of a shared folder.
pub const SHARED_FOLDER_ENTRIES_MAX: usize = 100_000;
/// Maximum number of slides whose nodes one DICOMweb request queries.
pub const DICOM_SERIES_PER_REQUEST_MAX: usize = 500;
/// Maximum number of parts of an S3 multipart upload.
pub const S3_PARTS_MAX: usize = 10_000;
/// Maximum number of unfinished S3 multipart uploads.
pub const S3_MULTIPART_UPLOADS_MAX: usize = 10_000;
/// A share lists materials without a key if they are among this many of the newest in their case or space.
pub const SHARED_BY_NAME_MAX: usize = 10_000;
/// Maximum time until expiry, in seconds: a hundred years.
pub const LIFE_S_MAX: u64 = 100 * 365 * 86_400;
/// JSON Schema pattern for a name. JSON Schema cannot express its length limit in bytes.
pub const NAME_PATTERN: &str = r"^[^\u0000-\u001f\u007f-\u009f]+$";
/// Longest media type, in bytes.
pub const MEDIA_TYPE_LEN_MAX: usize = 127;
/// Pattern for a media type: `type/subtype`, with optional parameters.
pub const MEDIA_TYPE_PATTERN: &str = "^[0-9A-Za-z!#$&^_.+-]+/[0-9A-Za-z!#$&^_.+-]+(;[ -~]*)?$";
/// Largest material, in bytes: 1 TiB.
pub const MATERIAL_SIZE_MAX: u64 = 1 << 40;
/// Maximum population (number of replicas) of a material.
pub const POPULATION_MAX: u32 = 16;
/// Largest body of a control request, in bytes.
pub const CONTROL_BODY_LEN_MAX: usize = 1 << 20;
/// Timeout for receiving the body of a control request, in seconds.
pub const CONTROL_BODY_WITHIN_S: u64 = 30;
/// Longest `Upload-Metadata` header, in bytes.
pub const UPLOAD_METADATA_LEN_MAX: usize = 8 << 10;
/// Longest `Upload-Metadata` that is echoed verbatim, in bytes. For a longer one, only name and media type are.
pub const UPLOAD_METADATA_KEPT_LEN_MAX: usize = 1 << 10;
/// Longest `Upload-Concat` header, in bytes. The whole request head must fit into 64 KiB.
pub const UPLOAD_CONCAT_LEN_MAX: usize = 48 << 10;
/// Maximum parts of a concatenated upload.
pub const CONCAT_PARTS_MAX: usize = 1000;
/// Maximum entries in a material's metadata.
pub const METADATA_ENTRIES_MAX: usize = 256;
/// Maximum bytes of a material's metadata keys and values.
pub const METADATA_LEN_MAX: usize = 32 << 10;
/// Default page size.
pub const PAGE_ITEMS_DEFAULT: u32 = 100;
/// Maximum page size.
pub const PAGE_ITEMS_MAX: u32 = 1000;
/// Maximum coordinators of a cluster. Each additional one slows down writes.
pub const COORDINATORS_MAX: usize = 9;
/// Longest maintenance of a node, in seconds: 30 days.
pub const MAINTENANCE_S_MAX: u64 = 30 * 86_400;
/// Maximum labels of a node.
pub const LABELS_MAX: usize = 32;
/// Maximum inputs of a run.
pub const RUN_INPUTS_MAX: usize = 1000;
/// Highest priority of a run. Its negation is the lowest.
pub const PRIORITY_MAX: i8 = 100;
/// Maximum shards of a split run.
pub const RUN_PARTS_MAX: u32 = 16;
/// Maximum notification recipients of a run or batch.
pub const NOTIFY_MAX: usize = 10;
/// Longest address of a recipient, in bytes.
pub const NOTIFY_LEN_MAX: usize = 500;
/// Maximum files of a batch.
pub const BATCH_FILES_MAX: usize = 1_000_000;
/// Maximum materials that a batch queues at once, and that a schedule lists.
pub const BATCH_INPUTS_MAX: usize = 1_000;
/// Maximum total size of a batch's runs, including their parameters and database lists, in bytes.
pub const BATCH_LEN_MAX: usize = 8 << 20;
/// Maximum failures listed in a batch. `GET /v1/batches/{id}/runs` lists all of them.
pub const BATCH_FAILURES_LISTED_MAX: usize = 100;
/// Maximum number of schedules.
pub const SCHEDULES_MAX: usize = 1_000;
/// Maximum number of installed pipelines.
pub const PIPELINES_MAX: usize = 256;
/// Maximum number of queued notifications.
pub const MESSAGES_MAX: usize = 10_000;
/// Maximum number of messages that wait for the webhook of one space.
pub const SPACE_MESSAGES_MAX: u64 = 200_000;
/// Maximum bytes from the end of each program log that are kept in the cluster state.
pub const LOG_TAIL_LEN_MAX: usize = 2 << 10;
/// Maximum number of runs waiting for a node.
pub const RUNS_WAITING_MAX: usize = 10_000;
/// Maximum outputs of one run attempt.
pub const RUN_OUTPUTS_MAX: usize = 1000;
/// Largest parameters of a run as JSON, in bytes, without the coordinates of regions.
pub const RUN_PARAMETERS_LEN_MAX: usize = 64 << 10;
/// The same with those coordinates. Repairing a stored outline can make it larger.
pub const RUN_REGIONS_LEN_MAX: usize = 2 * CONTROL_BODY_LEN_MAX;
/// Maximum nesting depth of a run's parameters and result.
pub const RUN_PARAMETERS_DEPTH_MAX: usize = 32;
/// Maximum replicas accepted in one page of a node's inventory.
pub const INVENTORY_PAGE_MAX: usize = 5_000;
/// Replicas that a node sends per inventory page, chosen so that a page fits into a request.
pub const INVENTORY_PAGE_SENT: usize = 2_500;
/// Maximum orders in a heartbeat response. The rest follow in the next one.
pub const ORDERS_MAX: usize = 256;
/// Maximum damaged replicas reported in a heartbeat. Replicas of later materials keep their recorded state.
pub const DAMAGED_MAX: usize = 1_000;
/// Maximum materials in each of a heartbeat's lists of reads and open downloads. The rest follow later.
pub const USES_MAX: usize = 1_000;
/// Maximum upload check statuses in a heartbeat.
pub const CHECK_STATUSES_MAX: usize = 256;
/// Longest upload check status, in bytes.
pub const CHECK_STATUS_LEN_MAX: usize = 300;
/// Longest rejection reason from an upload check, in bytes.
pub const CHECK_REASON_LEN_MAX: usize = 2 << 10;
/// Maximum uploads in progress on a node. Every heartbeat lists all of them.
pub const UPLOADS_MAX: usize = 4_096;
/// Uploads of up to this many bytes are expected in one request, which saves round trips and syncs.
pub const SMALL_UPLOAD_MAX: u64 = 1 << 20;
/// Maximum materials listed in a warning about data loss.
pub const MATERIALS_LISTED_MAX: usize = 100;
/// Largest region in one request, in pixels.
pub const REGION_PIXELS_MAX: u64 = 64 << 20;
/// Most regions in one request.
pub const REGIONS_MAX: usize = 256;
/// Longest name of a user, in characters; compared in lower case.
pub const USER_NAME_CHARS_MAX: usize = 64;
/// JSON Schema pattern for a user name: no leading or trailing whitespace.
pub const USER_NAME_PATTERN: &str =
    r"^[^\s\u0000-\u001f\u007f-\u009f]([^\u0000-\u001f\u007f-\u009f]*[^\s\u0000-\u001f\u007f-\u009f])?$";
/// Shortest password, in bytes of UTF-8. There are no composition rules (NIST SP 800-63B).
pub const PASSWORD_LEN_MIN: usize = 10;
/// Longest password, in bytes of UTF-8.
pub const PASSWORD_LEN_MAX: usize = 1024;
/// Longest refresh token accepted, in bytes.
pub const REFRESH_TOKEN_LEN_MAX: usize = 16_384;
/// Longest lifetime of a service account's token, in seconds: ten years.
pub const ACCESS_TOKEN_S_MAX: u64 = 10 * 365 * 86_400;
/// Maximum sessions per user. A further login ends the oldest one.
pub const SESSIONS_MAX: usize = 100;
/// Maximum members of a team.
pub const TEAM_MEMBERS_MAX: usize = 500;
/// Different names that a team can have over time. The login's groups find it by any of them.
pub const TEAM_NAMES_MAX: usize = 1_000;
/// Maximum teams of a user.
pub const TEAMS_OF_USER_MAX: usize = 100;
/// Longest description of a case, in bytes of UTF-8.
pub const DESCRIPTION_LEN_MAX: usize = 4 << 10;
/// Maximum revoked tokens that have not expired yet. Every node receives the full set.
pub const REVOKED_MAX: usize = 4_096;
/// Default number of audit log entries in the cluster state. Older ones move to files.
pub const AUDIT_MAX: u64 = 1_000_000;
/// Materials recovered from an archive in one request.
pub const ARCHIVE_RECOVERY_BATCH_MAX: usize = 100;
/// Failed logins allowed per user name in 15 minutes.
pub const LOGIN_FAILURES_PER_NAME_MAX: u32 = 10;
/// Wrong passwords and invitations allowed per client address in 15 minutes.
pub const LOGIN_FAILURES_PER_ADDRESS_MAX: u32 = 100;
/// An address that the settings name as shared has this many times the limits of another.
pub const SHARED_ADDRESS_FACTOR: u32 = 20;
/// Maximum logins queued for password verification, which handles two at a time. A whole class fits.
pub const LOGINS_WAITING_MAX: usize = 256;
/// Maximum number of files in the input folder of a run.
pub const INPUT_FOLDER_FILES_MAX: usize = 500_000;
/// Files of one database.
pub const DATABASE_FILES_MAX: usize = 50_000;

/// Seconds for which a material in the trash can be restored.
pub const TRASH_KEPT_S: u64 = 14 * 86_400;
/// Maximum number of words in a search.
pub const SEARCH_WORDS_MAX: usize = 16;
/// Maximum number of slides that a case search lists for each case.
pub const CASE_PREVIEW_SLIDES_MAX: usize = 12;
/// Maximum number of changes in one request for annotations.
pub const ANNOTATION_CHANGES_MAX: usize = 1_000;
/// Maximum number of annotations of a material, including deleted ones.
pub const ANNOTATIONS_MAX: u64 = 500_000;
/// Maximum size of a material's current annotations, in bytes of GeoJSON.
pub const ANNOTATIONS_LEN_MAX: u64 = 128 << 20;
/// Bytes of replaced annotations that are kept for a material. The oldest are dropped first.
pub const ANNOTATION_HISTORY_LEN_MAX: u64 = 16 << 20;

/// Largest GeoJSON file whose shapes a node gives out by place, after unpacking, in bytes.
pub const SHAPE_FILE_LEN_MAX: u64 = 8 << 30;
/// Most bytes of a node's memory for the shapes of one such file.
pub const SHAPE_INDEX_LEN_MAX: u64 = 512 << 20;
/// Maximum number of classes in such a file.
pub const SHAPE_CLASSES_MAX: usize = 10_000;

/// Largest imported file of annotations, also after unpacking, in bytes.
pub const ANNOTATION_FILE_LEN_MAX: u64 = 4 * ANNOTATIONS_LEN_MAX;
/// Timeout for sending such a file, in seconds.
pub const ANNOTATION_FILE_WITHIN_S: u64 = 30 * 60;

/// The time that a node gets to read a whole replica for another server: half a minute, and a second for each 4 MiB.
pub const fn full_read_timeout(size: u64) -> std::time::Duration {
    std::time::Duration::from_secs(30 + (size >> 22))
}

/// Files and folders that the main file of a slide may name, if they are to keep their own paths.
pub const SLIDE_PARTS_MAX: usize = 2_000;
/// Files that the report of a scan names of each kind.
pub const SCAN_EXAMPLES_MAX: usize = 20;
/// Files of one source that are listed by name as left out. The others are counted.
pub const SOURCE_FINDINGS_MAX: usize = 100_000;
/// Findings that one request answers.
pub const SOURCE_ANSWERS_MAX: usize = 200;
/// Patterns that a source excludes.
pub const SOURCE_PATTERNS_MAX: usize = 100;
/// Files in one source. A scan keeps their paths in memory.
pub const SOURCE_FILES_MAX: usize = 5_000_000;
/// Longest filter, in bytes. Percent-encoded, it fits into a request's head.
pub const FILTER_LEN_MAX: usize = 16 << 10;
/// Maximum conditions, negations and brackets of a filter. A list is one condition.
pub const FILTER_TERMS_MAX: usize = 100;
/// Maximum columns of a table of results. Excel shows no more.
pub const TABLE_COLUMNS_MAX: usize = 16_384;
/// Different results in one filter with its sorting. Each costs a look at the runs of all files.
pub const RESULT_COLUMNS_MAX: usize = 16;
/// Columns that one place describes.
pub const DESCRIBED_COLUMNS_MAX: usize = 2_000;
/// Marks for missing values in one column, and likewise texts that are none.
pub const COLUMN_MARKS_MAX: usize = 50;
/// Bytes in one such mark.
pub const COLUMN_MARK_LEN_MAX: usize = 100;
/// Maximum batches side by side in a table.
pub const TABLE_BATCHES_MAX: usize = 1_000;
/// Maximum rows of an attached sheet, below its header.
pub const SHEET_ROWS_MAX: usize = 100_000;
/// Maximum columns of an attached sheet.
pub const SHEET_COLUMNS_MAX: usize = 2_000;
/// Maximum cells of an attached sheet, counted in each row up to its last value.
pub const SHEET_CELLS_MAX: usize = 30_000_000;
/// Largest sheet, and most text in the cells of a workbook, in bytes.
pub const SHEET_LEN_MAX: u64 = ANNOTATION_FILE_LEN_MAX;
/// Largest workbook after unpacking, in bytes.
pub const WORKBOOK_LEN_MAX: u64 = 2 << 30;
