//! The `watch` of version 0.6.0 logged no change times, and uploaded the files of a slide one by one.

use crate::transfer::folder_reading::FileVersion;

/// Whether that version has logged a file, and the file has not changed since the log was written.
pub(crate) fn is_unchanged_since_log(logged: &FileVersion, file: &FileVersion, log_written: i64) -> bool {
    logged.changed == 0 && file.changed <= log_written
}
