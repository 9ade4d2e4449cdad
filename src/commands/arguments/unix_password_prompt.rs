//! Prompts without echo, also if the standard streams are redirected. Ctrl-C leaves the terminal as it was.

use anyhow::{Context as _, bail};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use std::{
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
};

/// The character that Ctrl-C produces while terminal signals are disabled.
const INTERRUPT: char = '\u{3}';

pub(super) fn read_from_terminal(prompt: &str) -> anyhow::Result<String> {
    let terminal = File::options().read(true).write(true).open("/dev/tty");
    let terminal = terminal.context("there is no terminal to prompt for a password: pass a password file")?;
    let before = tcgetattr(&terminal).context("cannot disable terminal echo")?;
    let mut silent = before.clone();
    silent.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
    tcsetattr(&terminal, OptionalActions::Flush, &silent).context("cannot disable terminal echo")?;
    let _restored = TermiosGuard { terminal: &terminal, before };
    let mut writer = &terminal;
    write!(writer, "{prompt}")?;
    let mut line = String::new();
    BufReader::new(&terminal).read_line(&mut line)?;
    writeln!(writer)?;
    if line.contains(INTERRUPT) {
        bail!("interrupted");
    }
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

/// Restores the terminal settings on drop.
struct TermiosGuard<'a> {
    terminal: &'a File,
    before: Termios,
}

impl Drop for TermiosGuard<'_> {
    fn drop(&mut self) {
        let _ = tcsetattr(self.terminal, OptionalActions::Flush, &self.before);
    }
}
