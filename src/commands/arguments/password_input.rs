//! Reads passwords from a file or from the terminal, without echo.

#[cfg(unix)]
use super::unix_password_prompt::read_from_terminal;
use anyhow::{Context as _, bail};
use microtome_proto::{limits::PASSWORD_LEN_MAX, text};
use std::{fs, path::Path};

/// Size of the longest password in UTF-16, with a byte-order mark and a line ending.
const FILE_LEN_MAX: u64 = 2 * (PASSWORD_LEN_MAX as u64 + 3);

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

#[cfg(windows)]
fn read_from_terminal(prompt: &str) -> anyhow::Result<String> {
    let terminal = console::Term::stderr();
    anyhow::ensure!(terminal.is_term(), "there is no terminal to prompt for a password: pass a password file");
    terminal.write_str(prompt)?;
    Ok(terminal.read_secure_line()?)
}
