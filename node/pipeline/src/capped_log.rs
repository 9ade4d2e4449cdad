//! Captures a program's output in a file of at most 5 MiB.
//!
//! The first 4 MiB go straight to disk. Of the rest, the last 1 MiB is kept in memory and appended when the program
//! exits. Writers never wait for readers. Readers see a marker in place of the dropped bytes.

use crate::secret_redaction::Mask;
use parking_lot::Mutex;
use std::{collections::VecDeque, fs::File, io, os::unix::fs::FileExt as _, path::Path, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    sync::watch,
};

/// Bytes kept from the start of the output.
const HEAD_LEN: u64 = 4 << 20;
/// Bytes kept from the end of the output.
const TAIL_LEN: u64 = 1 << 20;
/// Maximum bytes returned by one read.
const CHUNK_LEN: u64 = 64 << 10;
/// Maximum bytes returned by `last_lines`.
const LAST_LINES: u64 = 2 << 10;

/// A program's stdout or stderr. Clones share the same log.
#[derive(Debug, Clone)]
pub struct Log(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    file: File,
    text: Mutex<LogState>,
    /// The current length, and whether the log is closed.
    progress: watch::Sender<(u64, bool)>,
}

/// Offsets refer to the output stream unless stated otherwise.
#[derive(Debug, Default)]
struct LogState {
    /// Bytes before this offset are in the file, at the same offset.
    head_len: u64,
    /// Offset of the first byte after the gap, if there is one.
    tail_start: u64,
    /// The tail, until it is written to the file.
    tail: VecDeque<u8>,
    /// File offset of the tail, once it has been written.
    tail_file_offset: Option<u64>,
    /// Total length of the output.
    len: u64,
    /// Whether the last line is unterminated.
    is_within_line: bool,
    /// Set after a write error. All further output goes to the tail.
    is_full: bool,
    mask: Mask,
}

/// A chunk of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogChunk {
    /// The output, or a marker with the number of dropped bytes. Empty if there is nothing new.
    pub bytes: Vec<u8>,
    /// Offset for the next read.
    pub next: u64,
}

impl Log {
    /// Creates an empty log, replacing any file at `path`.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn create(path: &Path) -> io::Result<Self> {
        Self::with_secrets(path, &[])
    }

    /// Creates an empty log in which each of `secrets` is replaced with `***`.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn with_secrets(path: &Path, secrets: &[String]) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        let text = LogState { mask: Mask::new(secrets), ..LogState::default() };
        Ok(Self(Arc::new(Inner { file, text: Mutex::new(text), progress: watch::Sender::new((0, false)) })))
    }

    /// Appends a message from the sandbox or the node on a separate line.
    pub fn line(&self, text: &str) {
        let is_within = self.0.text.lock().is_within_line;
        self.add(format!("{}{text}\n", if is_within { "\n" } else { "" }).as_bytes());
    }

    /// Reads up to 64 KiB from `offset`, which is 0 or a [`LogChunk::next`]. Blocks only to read the file.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read_from(&self, offset: u64) -> io::Result<LogChunk> {
        let text = self.0.text.lock();
        let from_file = |offset: u64, at: u64, end: u64| {
            let mut bytes = vec![0; usize::try_from((end - offset).min(CHUNK_LEN)).unwrap_or_default()];
            self.0.file.read_exact_at(&mut bytes, at)?;
            Ok(LogChunk { next: offset + bytes.len() as u64, bytes })
        };
        if offset < text.head_len {
            return from_file(offset, offset, text.head_len);
        }
        if offset < text.tail_start {
            return Ok(LogChunk { bytes: text.gap().into_bytes(), next: text.tail_start });
        }
        if offset >= text.len {
            return Ok(LogChunk { bytes: Vec::new(), next: text.len });
        }
        if let Some(at) = text.tail_file_offset {
            return from_file(offset, at + offset - text.tail_start, text.len);
        }
        let (skipped, max) = (offset - text.tail_start, usize::try_from(CHUNK_LEN).unwrap_or_default());
        let skipped = usize::try_from(skipped).unwrap_or(usize::MAX);
        let bytes: Vec<u8> = text.tail.iter().skip(skipped).take(max).copied().collect();
        Ok(LogChunk { next: offset + bytes.len() as u64, bytes })
    }

    /// Waits for output beyond `offset`. Returns false if the log is closed and there is none.
    pub async fn wait_for_more(&self, offset: u64) -> bool {
        let mut progress = self.0.progress.subscribe();
        let wait_for_more = progress.wait_for(|(len, ended)| *len > offset || *ended).await;
        wait_for_more.is_ok_and(|progress| progress.0 > offset)
    }

    /// Returns the last lines (at most 2 KiB) as plain text, for reports.
    pub fn last_lines(&self) -> String {
        let end = self.0.text.lock().len;
        let mut offset = end.saturating_sub(LAST_LINES);
        let is_cut = offset > 0;
        let mut bytes = Vec::new();
        while offset < end
            && let Ok(piece) = self.read_from(offset)
        {
            bytes.extend(piece.bytes);
            offset = piece.next;
        }
        // A running program may have written more in the meantime.
        let surplus = bytes.len().saturating_sub(usize::try_from(LAST_LINES).unwrap_or_default());
        let text = String::from_utf8_lossy(bytes.get(surplus..).unwrap_or_default()).into_owned();
        let whole = match text.split_once('\n') {
            Some((_, whole)) if is_cut && !whole.trim().is_empty() => whole,
            _ => &text,
        };
        // Progress bars overwrite their line, so keep only the last version.
        let last = |line: &str| line.trim_end().rsplit('\r').next().unwrap_or_default().to_owned();
        let lines: Vec<String> = whole.lines().map(last).collect();
        let plain = lines.join("\n").replace(|char: char| char.is_control() && char != '\n', " ");
        plain.trim_matches('\n').to_owned()
    }

    /// Copies `output` into the log until EOF.
    pub(crate) async fn capture(self, mut output: impl AsyncRead + Unpin) {
        let mut piece = vec![0; 64 << 10];
        while let Ok(len @ 1..) = output.read(&mut piece).await {
            self.add(piece.get(..len).unwrap_or_default());
        }
    }

    /// Appends output. Does nothing once the log is closed.
    pub(crate) fn add(&self, bytes: &[u8]) {
        let mut text = self.0.text.lock();
        if text.tail_file_offset.is_some() {
            return;
        }
        let masked = text.mask.filter(bytes);
        self.write(&mut text, masked.as_deref().unwrap_or(bytes));
        let len = text.len;
        drop(text);
        self.0.progress.send_replace((len, false));
    }

    fn write(&self, text: &mut LogState, mut bytes: &[u8]) {
        let Some(last) = bytes.last() else { return };
        text.is_within_line = *last != b'\n';
        text.len += bytes.len() as u64;
        if !text.is_full && text.head_len < HEAD_LEN {
            let remaining = usize::try_from(HEAD_LEN - text.head_len).unwrap_or_default();
            let (first, rest) = bytes.split_at(remaining.min(bytes.len()));
            match self.0.file.write_all_at(first, text.head_len) {
                Ok(()) => {
                    text.head_len += first.len() as u64;
                    bytes = rest;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot write a program's log");
                    text.is_full = true;
                }
            }
        }
        let max = usize::try_from(TAIL_LEN).unwrap_or_default();
        let kept = bytes.get(bytes.len().saturating_sub(max)..).unwrap_or_default();
        text.tail.extend(kept);
        let surplus = text.tail.len().saturating_sub(max);
        text.tail.drain(..surplus);
        text.tail_start = text.len - text.tail.len() as u64;
    }

    /// Closes the log and writes the tail to the file.
    pub(crate) fn close(&self) {
        let mut text = self.0.text.lock();
        if text.tail_file_offset.is_none() {
            let rest = text.mask.finish();
            self.write(&mut text, &rest);
            let gap = text.gap();
            let at = text.head_len + gap.len() as u64;
            let written = self.0.file.write_all_at(gap.as_bytes(), text.head_len);
            match written.and_then(|()| self.0.file.write_all_at(text.tail.make_contiguous(), at)) {
                Ok(()) => {
                    text.tail_file_offset = Some(at);
                    text.tail = VecDeque::new();
                }
                // The tail stays in memory until the log is dropped.
                Err(error) => tracing::warn!(%error, "cannot write the tail of a program's log"),
            }
        }
        let len = text.len;
        drop(text);
        self.0.progress.send_replace((len, true));
    }
}

impl LogState {
    /// Returns the marker for the dropped bytes.
    fn gap(&self) -> String {
        match self.tail_start - self.head_len {
            0 => String::new(),
            dropped => format!("\n[… {dropped} bytes are left out here …]\n"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log() -> (tempfile::TempDir, Log) {
        let dir = tempfile::tempdir().unwrap();
        let log = Log::create(&dir.path().join("log")).unwrap();
        (dir, log)
    }

    fn all(log: &Log) -> Vec<u8> {
        let (mut bytes, mut offset) = (Vec::new(), 0);
        loop {
            let piece = log.read_from(offset).unwrap();
            if piece.bytes.is_empty() {
                return bytes;
            }
            bytes.extend(piece.bytes);
            offset = piece.next;
        }
    }

    #[test]
    fn short_output_is_kept_unchanged() {
        let (dir, log) = log();
        log.add(b"one\n");
        assert_eq!(all(&log), b"one\n");
        log.add(b"two\n");
        log.close();
        assert_eq!(all(&log), b"one\ntwo\n");
        assert_eq!(std::fs::read(dir.path().join("log")).unwrap(), b"one\ntwo\n");
        assert_eq!(log.last_lines(), "one\ntwo");
    }

    #[test]
    fn long_output_keeps_its_head_and_tail() {
        let (dir, log) = log();
        let line = |number: u64| format!("{number:>99}\n");
        let lines = 100_000;
        let before: Vec<Vec<u8>> = (0..lines).map(|number| line(number).into_bytes()).collect();
        before.iter().for_each(|line| log.add(line));
        let growing = all(&log);
        log.close();
        let file = std::fs::read(dir.path().join("log")).unwrap();
        assert_eq!(file, growing, "a live reader sees the same bytes as the file");
        assert_eq!(file, all(&log));

        let output = before.concat();
        let dropped = output.len() as u64 - HEAD_LEN - TAIL_LEN;
        let gap = format!("\n[… {dropped} bytes are left out here …]\n");
        let (first, rest) = file.split_at(HEAD_LEN as usize);
        assert_eq!(first, &output[..HEAD_LEN as usize]);
        assert_eq!(rest.strip_prefix(gap.as_bytes()).unwrap(), &output[output.len() - TAIL_LEN as usize..]);
        assert!(log.last_lines().len() <= 2048 && log.last_lines().ends_with(line(lines - 1).trim_end()));
    }

    #[test]
    fn a_single_write_may_be_longer_than_all_that_is_kept() {
        let (_dir, log) = log();
        let output: Vec<u8> = (0..9 << 20).map(|at: u32| (at % 251) as u8).collect();
        log.add(&output);
        log.close();
        assert!(
            all(&log).starts_with(&output[..HEAD_LEN as usize])
                && all(&log).ends_with(&output[output.len() - TAIL_LEN as usize..])
        );
    }

    #[tokio::test]
    async fn a_reader_at_the_end_waits_for_more() {
        let (_dir, log) = log();
        let reader = tokio::spawn({
            let log = log.clone();
            async move {
                let (mut bytes, mut offset) = (Vec::new(), 0);
                while log.wait_for_more(offset).await {
                    let piece = log.read_from(offset).unwrap();
                    bytes.extend(piece.bytes);
                    offset = piece.next;
                }
                bytes
            }
        });
        log.clone().capture(&b"one\ntwo\n"[..]).await;
        log.close();
        assert_eq!(reader.await.unwrap(), b"one\ntwo\n");
        assert!(!log.wait_for_more(8).await);
    }

    #[test]
    fn secrets_are_not_written_and_lines_stand_alone() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = Log::with_secrets(&path, &["hunter22".to_owned()]).unwrap();
        log.add(b"the key is hun");
        log.add(b"ter22, and no hunt");
        log.line("from the node");
        log.add(b"er. hunter2");
        log.close();
        let text = std::fs::read_to_string(path).unwrap();
        assert_eq!(text, "the key is ***, and no hunt\nfrom the node\ner. hunter2");
    }

    #[test]
    fn the_last_lines_are_plain_text() {
        let (_dir, log) = log();
        log.add("10 %\r50 %\r100 %\n\u{1b}[31mValueError: größer\n\n".as_bytes());
        assert_eq!(log.last_lines(), "100 %\n [31mValueError: größer");
    }
}
