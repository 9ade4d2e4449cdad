//! Gets this machine's node into the cluster without the secret.

use super::{Machine, configuration::Configuration, files, join::Invitation, systemd::Services};
use crate::{config::ConfigLayers, terminal::note};
use anyhow::Context as _;
use microtome_client::transfer::failure::Refused;
use microtome_coordinator::join::{JoinToken, LIFETIME_S, Wants};
use microtome_node::FolderOptions;
use microtome_proto::token::now_s;
use std::{
    fs,
    os::unix::fs::{MetadataExt as _, chown},
    path::Path,
};

/// Writes a key for one node, where the node looks for it.
pub(super) async fn supply_key(
    config: &Path,
    machine: &Machine,
    invitation: Option<&Invitation>,
) -> anyhow::Result<()> {
    let file = machine
        .node
        .folder
        .admission_key_file
        .as_ref()
        .context("the cluster refuses the node: set 'admission_key_file' under [node]")?;
    let key = match (machine.secret(), invitation) {
(Ok(secret), _) => JoinToken::for_nodes(secret, &machine.authorities()?, false, now_s(), LIFETIME_S).to_string(),
(Err(_), Some(invitation)) => {
files::write_authorities(config, &invitation.authorities().await?)?;
invitation.redeem(Wants::AdmissionKey).await?.admission_key.context("the coordinators admit no node without the secret: upgrade them")? }
(Err(_), None) => return Err(Refused("the cluster does not know this node: print a join command with 'sudo microtome cluster setup --invite' on \
                 a server with a coordinator, and run it here".to_owned()).into()),
};
    files::replace(file, &format!("{key}\n"), 0o640)?;
    chown(file, None, Some(fs::metadata(config)?.gid()))
        .with_context(|| format!("cannot set the group of {}", file.display()))
}

/// Stops the node, and leaves the secret to the coordinator if there is one. Returns whether anything has changed.
pub(super) async fn take_secret(config: &Path, services: Option<&Services>) -> anyhow::Result<bool> {
    let machine = Machine::load(config)?;
    let folder = FolderOptions { admission_key_file: None, ..machine.node.folder.clone() };
    if !folder.replace_the_secret(&machine.node.data_dir) {
        return Err(Refused(
            "the node has no credential of its own yet: upgrade all servers, and let it run once".to_owned(),
        )
        .into());
    }
    let mut configuration = Configuration::read(config)?;
    let before = configuration.to_string();
    if machine.node.folder.admission_key_file.is_none() {
        configuration.set_admission_key_file(&config.with_file_name(files::ADMISSION_KEY));
    }
    if machine.coordinator.is_none() && ConfigLayers::load(Some(config))?.has_coordinator_data() {
        return Err(Refused(format!(
            "a coordinator may use {} too: set its 'id' under [coordinator], or remove the secret by hand",
            config.display()
        ))
        .into());
    }
    let unused = if machine.coordinator.is_none() { configuration.remove_secrets() } else { Vec::new() };
    if configuration.contains_secret() {
        return Err(Refused(format!(
            "the node reads {}, so move the secret from there into a 'secret_file' first",
            config.display()
        ))
        .into());
    }
    if configuration.to_string() == before {
        return Ok(false);
    }
    super::write(config, &configuration)?;
    for file in unused {
        // Any other file may be shared with coordinators.
        if file.starts_with(config.with_file_name(files::SECRETS)) {
            fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
        } else {
            note(&format!("remove {} from this machine", file.display()));
        }
    }
    match services {
        Some(_) => Services::stop_node()?,
        None => note("restart the node, as a user who cannot read the secret"),
    }
    Ok(true)
}
