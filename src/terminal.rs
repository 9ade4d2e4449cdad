//! Output. Results go to standard output as tables or JSON, and messages go to standard error.
//!
//! Any text may come from another user, so everything here escapes control characters. Commands write nowhere else.

mod escaping;
#[cfg(servers)]
pub(crate) mod log_fields;

pub(crate) use microtome_proto::text::one_line;

use comfy_table::{Cell, CellAlignment, Color, ContentArrangement, Table, presets};
use microtome_client::transfer::failure::{Interrupted, WrongUsage};
pub(crate) use microtome_proto::wording::size;
use microtome_proto::{Timestamp, text::is_control};
use serde::Serialize;
use std::{
    env,
    io::{self, IsTerminal as _, Write as _},
    sync::atomic::{AtomicBool, Ordering},
};

/// Whether messages on standard error are JSON too.
static JSON: AtomicBool = AtomicBool::new(false);

/// The reader closed standard output.
#[derive(Debug, thiserror::Error)]
#[error("standard output was closed")]
pub(crate) struct OutputClosed(#[source] Interrupted);

/// Standard output.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Terminal {
    /// Whether to print JSON.
    pub(crate) json: bool,
    /// Whether `--yes` has answered all questions.
    pub(crate) yes: bool,
}

impl Terminal {
    pub(crate) fn can_ask(self) -> bool {
        // A program that reads the JSON may have left the terminal as the input.
        io::stdin().is_terminal() && (!self.json || io::stdout().is_terminal())
    }

    /// Asks whether to go on, if a person is there to answer. What is final needs [`Self::confirm_final`].
    pub(crate) fn goes_on(self) -> io::Result<bool> {
        if self.yes || !self.can_ask() {
            return Ok(true);
        }
        note("go on? [y/N]");
        let answer = io::stdin().lines().next().transpose()?.unwrap_or_default();
        Ok(answer.starts_with(['y', 'Y']))
    }

    /// Says what is about to happen and fails unless the person agrees. A program is neither told nor asked.
    pub(crate) fn confirm(self, effect: &str) -> anyhow::Result<()> {
        if self.can_ask() {
            note(effect);
        }
        anyhow::ensure!(self.goes_on()?, "nothing was changed");
        Ok(())
    }

    /// Like [`Self::confirm`], for what cannot be undone and acts on files that were not named one by one. A program
    /// must agree too.
    pub(crate) fn confirm_final(self, effect: &str) -> anyhow::Result<()> {
        if !self.yes && !self.can_ask() {
            let message = format!("{effect}. Nothing was changed, because there is no terminal to ask in: add --yes");
            return Err(WrongUsage(message).into());
        }
        self.confirm(effect)
    }

    /// Prints one line. Line breaks in it are escaped.
    pub(crate) fn line(&self, text: &str) -> anyhow::Result<()> {
        print(&one_line(text))
    }

    /// Prints several lines.
    pub(crate) fn lines(&self, lines: impl IntoIterator<Item = impl AsRef<str>>) -> anyhow::Result<()> {
        let lines: Vec<_> = lines.into_iter().map(|line| one_line(line.as_ref())).collect();
        if lines.is_empty() { Ok(()) } else { print(&lines.join("\n")) }
    }

    /// Prints a path, a row of CSV or a script, which a program must get unchanged. See [`DataOutput`].
    pub(crate) fn data(&self, text: &str) -> anyhow::Result<()> {
        DataOutput::new().write(format!("{text}\n").as_bytes())
    }

    /// Pretty-prints a value as JSON.
    pub(crate) fn document(&self, value: &impl Serialize) -> anyhow::Result<()> {
        print(&escaping::json(&serde_json::to_string_pretty(value)?))
    }

    /// Confirms a change that has no other result.
    pub(crate) fn done(&self, text: &str) -> anyhow::Result<()> {
        note(text);
        if self.json { self.record(&serde_json::json!({ "done": text })) } else { Ok(()) }
    }

    /// Prints a value as one line of JSON, for commands with several results.
    pub(crate) fn record(&self, value: &impl Serialize) -> anyhow::Result<()> {
        print(&escaping::json(&serde_json::to_string(value)?))
    }

    /// Prints a value as one line of JSON, or else `text`.
    pub(crate) fn record_or_line(&self, value: &impl Serialize, text: &str) -> anyhow::Result<()> {
        if self.json { self.record(value) } else { self.line(text) }
    }

    /// Prints a table. The columns listed in `right` are right-aligned.
    pub(crate) fn table(&self, header: &[&str], rows: Vec<Vec<Cell>>, right: &[usize]) -> anyhow::Result<()> {
        let mut table = Table::new();
        table
            .load_preset(presets::NOTHING)
            .set_header(header.iter().map(|text| Cell::new(one_line(text)).fg(Color::DarkGrey)));
        let escaped = |cell: Cell| match cell.content() {
            text if text.contains(is_control) => Cell::new(one_line(&text)),
            _ => cell,
        };
        table.add_rows(rows.into_iter().map(|row| row.into_iter().map(escaped)));
        for &column in right {
            if let Some(column) = table.column_mut(column) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        let is_interactive = io::stdout().is_terminal();
        table.set_content_arrangement(if is_interactive {
            ContentArrangement::Dynamic
        } else {
            ContentArrangement::Disabled
        });
        if !is_interactive || env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty()) {
            table.force_no_tty();
        }
        let lines: Vec<_> = table.lines().map(|line| line.trim_end().to_owned()).collect();
        print(&lines.join("\n"))
    }

    /// Prints one name and value per line.
    pub(crate) fn pairs(&self, pairs: &[(&str, String)]) -> anyhow::Result<()> {
        let width = pairs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
        self.lines(pairs.iter().map(|(name, value)| format!(" {name:width$}  {value}")))
    }
}

/// Standard output for files, logs and CSV. A pipe or file gets the exact bytes, and a terminal harmless text.
#[derive(Debug)]
pub(crate) struct DataOutput(Option<escaping::Stream>);

impl DataOutput {
    pub(crate) fn new() -> Self {
        Self(io::stdout().is_terminal().then(escaping::Stream::default))
    }

    pub(crate) const fn is_exact(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        let (escaped, mut out) = (self.0.as_mut().map(|stream| stream.escape(bytes)), io::stdout().lock());
        out.write_all(escaped.as_ref().map_or(bytes, String::as_bytes))
            .and_then(|()| out.flush())
            .map_err(output_failed)
    }
}

fn print(escaped: &str) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{escaped}").and_then(|()| out.flush()).map_err(output_failed)
}

/// Converts an error from writing to standard output. A broken pipe becomes [`OutputClosed`].
pub(crate) fn output_failed(error: io::Error) -> anyhow::Error {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return OutputClosed(Interrupted(error.to_string())).into();
    }
    anyhow::Error::new(error).context("cannot write to standard output")
}

/// Switches standard error to JSON lines.
pub(crate) fn use_json() {
    JSON.store(true, Ordering::Relaxed);
}

pub(crate) fn is_json() -> bool {
    JSON.load(Ordering::Relaxed)
}

/// Writes a message to standard error.
pub(crate) fn note(text: &str) {
    if is_json() {
        return error_record(&serde_json::json!({ "note": text }));
    }
    // There is nowhere left to report a failure of this write.
    let _ = writeln!(io::stderr().lock(), "microtome: {}", escaping::message(text));
}

/// Writes a value to standard error as JSON in one line.
pub(crate) fn error_record(value: &impl Serialize) {
    let _ = writeln!(io::stderr().lock(), "{}", escaping::json(&serde_json::to_string(value).unwrap_or_default()));
}

/// Formats a count with the singular or plural noun.
pub(crate) fn pluralise(count: u64, singular: &str, plural: &str) -> String {
    format!("{count} {}", if count == 1 { singular } else { plural })
}

/// Formats a timestamp with a precision of one second.
pub(crate) fn time(time: Timestamp) -> String {
    let text = time.to_string();
    match text.get(..19) {
        Some(whole) => format!("{}Z", whole.replace('T', " ")),
        None => text,
    }
}

/// Formats a duration in command-line syntax, using the largest unit that divides it evenly.
pub(crate) fn span(seconds: u64) -> String {
    let units = [(86_400, "d"), (3_600, "h"), (60, "min")];
    let (unit, name) = units.into_iter().find(|(unit, _)| seconds.is_multiple_of(*unit)).unwrap_or((1, "s"));
    format!("{}{name}", seconds / unit)
}

/// Returns a cell with the API name of a state, coloured by health.
pub(crate) fn state(value: &impl Serialize) -> Cell {
    let name = name_of(value);
    let color = match name.as_str() {
        "good" | "ready" | "up" | "verified" | "done" | "active" | "member" => Some(Color::Green),
        "degraded" | "unknown" | "receiving" | "copying" | "unreachable" | "running" | "initializing"
        | "finalizing" | "waiting" | "cordoned" | "draining" | "paused" | "dropping" | "deleting" => {
            Some(Color::Yellow)
        }
        "unavailable" | "failed" | "down" | "error" | "removed" | "damaged" => Some(Color::Red),
        _ => None,
    };
    match color {
        Some(color) => Cell::new(name).fg(color),
        None => Cell::new(name),
    }
}

/// Returns the API name of a state.
pub(crate) fn name_of(value: &impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(name)) => name,
        other => other.map(|value| value.to_string()).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_formatted_for_humans() {
        assert_eq!(size(1536), "1.5 KiB");
        assert_eq!(time(Timestamp::from_millis(1_700_000_000_123)), "2023-11-14 22:13:20Z");
        assert_eq!([90, 120, 7_200, 604_800].map(span), ["90s", "2min", "2h", "7d"]);
        assert_eq!(name_of(&microtome_proto::material::MaterialState::Receiving), "receiving");
    }
}
