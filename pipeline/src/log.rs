//! Captures a program's output in a file of at most 5 MiB.
//!
//! The first 4 MiB go straight to disk. Of the rest, the last 1 MiB is kept in memory and appended when the program
//! exits. Writers never wait for readers. Readers see a marker in place of the dropped bytes.

use crate::mask::Mask;
use parking_lot::Mutex;
use std::{collections::VecDeque, fs::File, io, os::unix::fs::FileExt as _, path::Path, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    sync::watch,
};

/// Bytes kept from the start of the output.
const FIRST: u64 = 4 << 20;
/// Bytes kept from the end of the output.
const LAST: u64 = 1 << 20;
/// Maximum bytes returned by one read.
const PIECE: u64 = 64 << 10;
/// Maximum bytes returned by `last_lines`.
const LAST_LINES: u64 = 2 << 10;

/// A program's stdout or stderr. Clones share the same log.
#[derive(Debug, Clone)]
pub struct Log(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    file: File,
    text: Mutex<Text>,
    /// The current length, and whether the log is closed.
    told: watch::Sender<(u64, bool)>,
}

/// Offsets refer to the output stream unless stated otherwise.
#[derive(Debug, Default)]
struct Text {
    /// Bytes before this offset are in the file, at the same offset.
    first: u64,
    /// Offset of the first byte after the gap, if there is one.
    last_from: u64,
    /// The tail, until it is written to the file.
    last: VecDeque<u8>,
    /// File offset of the tail, once it has been written.
    in_file: Option<u64>,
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
pub struct Piece {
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
        Self::without(path, &[])
    }

    /// Creates an empty log in which each of `secrets` is replaced with `***`.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn without(path: &Path, secrets: &[String]) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        let text = Text { mask: Mask::of(secrets), ..Text::default() };
        Ok(Self(Arc::new(Inner { file, text: Mutex::new(text), told: watch::Sender::new((0, false)) })))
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
    pub fn read_from(&self, place: u64) -> io::Result<Piece> {
        let text = self.0.text.lock();
        let from_file = |place: u64, at: u64, end: u64| {
            let mut bytes = vec![0; usize::try_from((end - place).min(PIECE)).unwrap_or_default()];
            self.0.file.read_exact_at(&mut bytes, at)?;
            Ok(Piece { next: place + bytes.len() as u64, bytes })
        };
        if place < text.first {
            return from_file(place, place, text.first);
        }
        if place < text.last_from {
            return Ok(Piece { bytes: text.gap().into_bytes(), next: text.last_from });
        }
        if place >= text.len {
            return Ok(Piece { bytes: Vec::new(), next: text.len });
        }
        if let Some(at) = text.in_file {
            return from_file(place, at + place - text.last_from, text.len);
        }
        let (skipped, most) = (place - text.last_from, usize::try_from(PIECE).unwrap_or_default());
        let skipped = usize::try_from(skipped).unwrap_or(usize::MAX);
        let bytes: Vec<u8> = text.last.iter().skip(skipped).take(most).copied().collect();
        Ok(Piece { next: place + bytes.len() as u64, bytes })
    }

    /// Waits for output beyond `offset`. Returns false if the log is closed and there is none.
    pub async fn more(&self, place: u64) -> bool {
        let mut told = self.0.told.subscribe();
        let more = told.wait_for(|(len, ended)| *len > place || *ended).await;
        more.is_ok_and(|told| told.0 > place)
    }

    /// Returns the last lines (at most 2 KiB) as plain text, for reports.
    pub fn last_lines(&self) -> String {
        let end = self.0.text.lock().len;
        let mut place = end.saturating_sub(LAST_LINES);
        let is_cut = place > 0;
        let mut bytes = Vec::new();
        while place < end
            && let Ok(piece) = self.read_from(place)
        {
            bytes.extend(piece.bytes);
            place = piece.next;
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
    pub(crate) async fn keep(self, mut output: impl AsyncRead + Unpin) {
        let mut piece = vec![0; 64 << 10];
        while let Ok(len @ 1..) = output.read(&mut piece).await {
            self.add(piece.get(..len).unwrap_or_default());
        }
    }

    /// Appends output. Does nothing once the log is closed.
    pub(crate) fn add(&self, bytes: &[u8]) {
        let mut text = self.0.text.lock();
        if text.in_file.is_some() {
            return;
        }
        let masked = text.mask.pass(bytes);
        self.write(&mut text, masked.as_deref().unwrap_or(bytes));
        let len = text.len;
        drop(text);
        self.0.told.send_replace((len, false));
    }

    fn write(&self, text: &mut Text, mut bytes: &[u8]) {
        let Some(last) = bytes.last() else { return };
        text.is_within_line = *last != b'\n';
        text.len += bytes.len() as u64;
        if !text.is_full && text.first < FIRST {
            let room = usize::try_from(FIRST - text.first).unwrap_or_default();
            let (first, rest) = bytes.split_at(room.min(bytes.len()));
            match self.0.file.write_all_at(first, text.first) {
                Ok(()) => {
                    text.first += first.len() as u64;
                    bytes = rest;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot write a program's log");
                    text.is_full = true;
                }
            }
        }
        let most = usize::try_from(LAST).unwrap_or_default();
        let kept = bytes.get(bytes.len().saturating_sub(most)..).unwrap_or_default();
        text.last.extend(kept);
        let surplus = text.last.len().saturating_sub(most);
        text.last.drain(..surplus);
        text.last_from = text.len - text.last.len() as u64;
    }

    /// Closes the log and writes the tail to the file.
    pub(crate) fn end(&self) {
        let mut text = self.0.text.lock();
        if text.in_file.is_none() {
            let rest = text.mask.end();
            self.write(&mut text, &rest);
            let gap = text.gap();
            let at = text.first + gap.len() as u64;
            let written = self.0.file.write_all_at(gap.as_bytes(), text.first);
            match written.and_then(|()| self.0.file.write_all_at(text.last.make_contiguous(), at)) {
                Ok(()) => {
                    text.in_file = Some(at);
                    text.last = VecDeque::new();
                }
                // The tail stays in memory until the log is dropped.
                Err(error) => tracing::warn!(%error, "cannot write the tail of a program's log"),
            }
        }
        let len = text.len;
        drop(text);
        self.0.told.send_replace((len, true));
    }
}

impl Text {
    /// Returns the marker for the dropped bytes.
    fn gap(&self) -> String {
        match self.last_from - self.first {
            0 => String::new(),
            gone => format!("\n[… {gone} bytes are left out here …]\n"),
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
        let (mut bytes, mut place) = (Vec::new(), 0);
        loop {
            let piece = log.read_from(place).unwrap();
            if piece.bytes.is_empty() {
                return bytes;
            }
            bytes.extend(piece.bytes);
            place = piece.next;
        }
    }

    #[test]
    fn short_output_is_kept_unchanged() {
        let (dir, log) = log();
        log.add(b"one\n");
        assert_eq!(all(&log), b"one\n");
        log.add(b"two\n");
        log.end();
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
        log.end();
        let file = std::fs::read(dir.path().join("log")).unwrap();
        assert_eq!(file, growing, "a live reader sees the same bytes as the file");
        assert_eq!(file, all(&log));

        let said = before.concat();
        let gone = said.len() as u64 - FIRST - LAST;
        let gap = format!("\n[… {gone} bytes are left out here …]\n");
        let (first, rest) = file.split_at(FIRST as usize);
        assert_eq!(first, &said[..FIRST as usize]);
        assert_eq!(rest.strip_prefix(gap.as_bytes()).unwrap(), &said[said.len() - LAST as usize..]);
        assert!(log.last_lines().len() <= 2048 && log.last_lines().ends_with(line(lines - 1).trim_end()));
    }

    #[test]
    fn a_single_write_may_be_longer_than_all_that_is_kept() {
        let (_dir, log) = log();
        let said: Vec<u8> = (0..9 << 20).map(|at: u32| (at % 251) as u8).collect();
        log.add(&said);
        log.end();
        assert!(
            all(&log).starts_with(&said[..FIRST as usize]) && all(&log).ends_with(&said[said.len() - LAST as usize..])
        );
    }

    #[tokio::test]
    async fn a_reader_at_the_end_waits_for_more() {
        let (_dir, log) = log();
        let reader = tokio::spawn({
            let log = log.clone();
            async move {
                let (mut bytes, mut place) = (Vec::new(), 0);
                while log.more(place).await {
                    let piece = log.read_from(place).unwrap();
                    bytes.extend(piece.bytes);
                    place = piece.next;
                }
                bytes
            }
        });
        log.clone().keep(&b"one\ntwo\n"[..]).await;
        log.end();
        assert_eq!(reader.await.unwrap(), b"one\ntwo\n");
        assert!(!log.more(8).await);
    }

    #[test]
    fn secrets_are_not_written_and_lines_stand_alone() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let log = Log::without(&path, &["hunter22".to_owned()]).unwrap();
        log.add(b"the key is hun");
        log.add(b"ter22, and no hunt");
        log.line("from the node");
        log.add(b"er. hunter2");
        log.end();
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
