//! `microtome cluster ca`: prints the CA certificate for verifying a cluster's servers.

use crate::{config::ConfigLayers, terminal::Terminal};
use anyhow::Context as _;
use clap::Args;
use std::{fs, path::PathBuf};

/// Prints the cluster's CA certificate.
#[derive(Debug, Args)]
pub(crate) struct CaArgs {
    /// Configuration file that contains the secret or the signing key
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG")]
    config: Option<PathBuf>,
}

/// Prints the certificate as PEM, for `--ca`, browsers and other clients.
pub(crate) fn run(terminal: Terminal, options: &CaArgs) -> anyhow::Result<()> {
    let layers = ConfigLayers::load(options.config.as_deref())?;
    let auth = layers.auth()?;
    let tls = layers.tls(auth.is_on())?;
    let pem = match (tls.certificate, tls.ca_file) {
        (None, _) => microtome_coordinator::authority_pem(&auth)?.context(
            "there is no secret to derive a CA from: pass the configuration file with --config, or set \
             MICROTOME_AUTH_SECRET. For a cluster without a secret, use http://",
        )?,
        (Some(_), Some(file)) => {
            fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?
        }
        (Some(files), None) => anyhow::bail!(
            "the certificate in {} was issued by an external CA: set 'ca_file' under [tls] unless this machine \
             already trusts it",
            files.certificate.display()
        ),
    };
    if terminal.json {
        return terminal.document(&serde_json::json!({ "certificate": pem }));
    }
    terminal.data(pem.trim_end())
}
