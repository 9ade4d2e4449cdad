//! `completions` and `man`: generate shell completions and man pages from the description of the command line.

use super::Cli;
use crate::terminal::Terminal;
use anyhow::Context as _;
use clap::{Args, CommandFactory as _};
use clap_complete::Shell;
use std::{fs, path::PathBuf};

/// Prints a completion script.
#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// Shell to print the script for
    shell: Shell,
}

/// Writes man pages.
#[derive(Debug, Args)]
pub(crate) struct ManArgs {
    /// Folder for the pages, such as /usr/local/share/man/man1; created if missing
    folder: PathBuf,
}

pub(crate) fn completions(terminal: Terminal, options: &CompletionsArgs) -> anyhow::Result<()> {
    // The generator panics if a write fails, as on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(options.shell, &mut Cli::command(), "microtome", &mut script);
    terminal.data(String::from_utf8_lossy(&script).trim_end())
}

/// Writes one page per command.
pub(crate) fn man(terminal: Terminal, options: &ManArgs) -> anyhow::Result<()> {
    let folder = &options.folder;
    fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), folder))
        .with_context(|| format!("cannot write man pages to {}", folder.display()))?;
    terminal.done(&format!("wrote the man pages to {}", folder.display()))
}
