//! A small file that says how far the log was synced.
//!
//! The log alone cannot show that its end is missing: zeros look like space that was never written. This file is
//! overwritten after each sync of the log and before the acknowledgement, so it is never ahead. It is synced apart from
//! the writes, and may be a few seconds behind after a power failure. It is shorter than a sector, so it cannot be torn.

use super::{
    StoreError,
    log_record::{self, LogPosition, LogRecord},
};
use microtome_data_folders::durable_fs;
use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

const NAME: &str = "end";

pub(super) struct LogEnd {
    file: File,
    has_changed: AtomicBool,
}

impl LogEnd {
    pub(super) fn create(folder: &Path) -> io::Result<()> {
        durable_fs::write(&folder.join(NAME), &encode(LogPosition::default()))
    }

    pub(super) fn open(folder: &Path) -> Result<(Self, LogPosition), StoreError> {
        let path = folder.join(NAME);
        let failed = |error| StoreError::reading(&path, error);
        let stored = fs::read(&path).map_err(failed)?;
        let record =
            LogRecord::decode(&stored, LogPosition::default()).filter(|record| record.stored_len() == stored.len());
        let record = record.ok_or_else(|| StoreError::damaged(&path, "its checksum is wrong"))?;
        let file = File::options().write(true).open(&path).map_err(failed)?;
        Ok((Self { file, has_changed: AtomicBool::new(false) }, LogPosition::from_number(record.number)))
    }

    pub(super) fn set(&self, end: LogPosition) -> io::Result<()> {
        self.file.write_all_at(&encode(end), 0)?;
        self.has_changed.store(true, Ordering::Release);
        Ok(())
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        if self.has_changed.swap(false, Ordering::AcqRel) { self.file.sync_data() } else { Ok(()) }
    }
}

fn encode(end: LogPosition) -> Vec<u8> {
    log_record::encode(&[LogRecord::synced(end)], LogPosition::default())
}
