//! `check`: validates a configuration and prints the effective settings.

use crate::{
    config::{ConfigError, ConfigLayers},
    terminal::{Terminal, note},
};
use clap::Args;
use comfy_table::Cell;
use std::path::PathBuf;

/// Checks a configuration.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Configuration file; if omitted, only environment variables and defaults are used
    #[arg(env = "MICROTOME_CONFIG")]
    file: Option<PathBuf>,
}

/// Prints the settings. Returns an error if a server would not start with them.
pub(crate) fn run(terminal: Terminal, options: &CheckArgs) -> anyhow::Result<()> {
    let validated = ConfigLayers::load(options.file.as_deref())?.validate();
    if terminal.json {
        terminal.document(&validated)?;
    } else {
        let row = |(name, value): (&String, &crate::config::EffectiveValue)| {
            vec![Cell::new(name), Cell::new(&value.value), Cell::new(&value.from)]
        };
        terminal.table(&["SETTING", "VALUE", "FROM"], validated.settings.iter().map(row).collect(), &[])?;
        for warning in &validated.warnings {
            note(&format!("warning: {warning}"));
        }
    }
    match validated.errors.split_last() {
        None => Ok(()),
        Some((last, others)) => {
            others.iter().for_each(|error| note(error));
            Err(ConfigError::plain(last).into())
        }
    }
}
