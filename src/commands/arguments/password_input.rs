//! Reads passwords from a file or from the terminal, without echo.

use anyhow::{Context as _, bail};
use microtome_proto::{limits::PASSWORD_LEN_MAX, text};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
};

/// Size of the longest password in UTF-16, with a byte-order mark and a line ending.
const FILE_LEN_MAX: u64 = 2 * (PASSWORD_LEN_MAX as u64 + 3);
/// The character that Ctrl-C produces while terminal signals are disabled.
const INTERRUPT: char = '\u{3}';

/// Reads a password from `file`, or prompts for it.
pub(crate) fn get(file: Option<&Path>, prompt: &str) -> anyhow::Result<String> {
    match file {
        Some(path) => read(path),
        None => read_from_terminal(prompt),
    }
}

/// Like [`get`], but prompts twice to confirm a new password.
pub(crate) fn get_new(file: Option<&Path>, prompt: &str) -> anyhow::Result<String> {
    let password = get(file, prompt)?;
    if file.is_none() && read_from_terminal("confirm password: ")? != password {
        bail!("the passwords do not match");
    }
    Ok(password)
}

fn read(path: &Path) -> anyhow::Result<String> {
    let display_path = path.display();
    if fs::metadata(path).with_context(|| format!("cannot read {display_path}"))?.len() > FILE_LEN_MAX {
        bail!("{display_path} is too long for a password: at most {PASSWORD_LEN_MAX} bytes");
    }
    let bytes = fs::read(path).with_context(|| format!("cannot read {display_path}"))?;
    let text = text::decode(bytes).with_context(|| format!("cannot read {display_path}"))?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

fn read_from_terminal(prompt: &str) -> anyhow::Result<String> {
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
