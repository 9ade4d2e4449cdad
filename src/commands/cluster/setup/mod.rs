//! `microtome cluster setup`: configures this machine as the first server of a cluster or joins it to one, and starts it.
//!
//! The configuration file is written last and marks the machine as configured. All later steps depend only on that
//! file, so repeating the command finishes an interrupted setup and otherwise changes nothing.

mod answers;
mod configuration;
mod disk_replacement;
mod encryption;
mod files;
mod join;
mod node_admission;
mod readiness_checks;
mod running_node;
mod systemd;

pub(crate) use answers::Host;
pub(crate) use disk_replacement::{ReplaceDiskArgs, run as replace_disk};
pub(crate) use readiness_checks::local_url;
pub(crate) use systemd::run as run_program;

use crate::{
    commands::{
        local_server::{AUTHORITIES_FILE, DEFAULT_CONFIG},
        single_server::is_of_serve,
    },
    config::{ConfigFlags, ConfigLayers},
    terminal::{Terminal, note, time},
    user_input::values::from_one_to,
};
use anyhow::Context as _;
use clap::Args;
use configuration::Configuration;
use join::Invitation;
use microtome_client::transfer::failure::{Refused, WrongUsage};
use microtome_coordinator::{
    Config as CoordinatorConfig,
    backup::is_unused,
    join::{JoinToken, Wants, authorities},
};
use microtome_node::Config as NodeConfig;
use microtome_proto::{
    CoordinatorId, Timestamp,
    tls::to_https,
    token::{Secret, now_s},
};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};
use systemd::Services;

/// New servers run a coordinator until the cluster has this many.
const COORDINATORS_WANTED: usize = 3;

/// Sets up this machine. Asks for what the flags leave open, if there is a terminal.
#[derive(Debug, Args)]
pub(crate) struct SetupArgs {
    /// Create a new cluster with this machine as its first server, and print a join command
    #[arg(long, conflicts_with = "join")]
    first: bool,
    /// Join a cluster, with the value that 'microtome cluster setup' printed there; '-' reads it from standard input
    #[arg(long, value_name = "HOST:PORT/TOKEN")]
    join: Option<String>,
    /// Only print a new join command, on a server that is set up
    #[arg(long, conflicts_with_all = ["first", "join", "address", "data_dir"])]
    invite: bool,
    /// Remove the node's access to the cluster's secret, and give the node its own system user; for a machine that an
    /// earlier version has set up
    #[arg(long, conflicts_with_all = ["first", "join", "invite"])]
    take_secret: bool,
    /// Name or IP address at which users and other servers reach this machine [default: its host name]
    #[arg(long, value_name = "HOST")]
    address: Option<String>,
    /// Folder for this machine's data; repeat it for each disk, the fastest first [default: /var/lib/microtome]
    #[arg(long, value_name = "FOLDER")]
    data_dir: Vec<PathBuf>,
    /// Port of the coordinator
    #[arg(long, value_name = "PORT", default_value_t = 7400, value_parser = from_one_to(u16::MAX))]
    port: u16,
    /// Port of the storage node
    #[arg(long, value_name = "PORT", default_value_t = 7500, value_parser = from_one_to(u16::MAX))]
    node_port: u16,
    /// Whether a joining machine runs a coordinator besides its node [default: if the cluster has fewer than three]
    #[arg(long, value_name = "true|false", hide_possible_values = true, conflicts_with = "first")]
    coordinator: Option<bool>,
    /// Configuration file to write; the secret is stored beside it
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG", default_value = DEFAULT_CONFIG)]
    config: PathBuf,
}

/// The servers that a configuration file describes for this machine.
struct Machine {
    coordinator: Option<CoordinatorConfig>,
    node: NodeConfig,
}

impl Machine {
    fn load(path: &Path) -> anyhow::Result<Self> {
        Self::of(&ConfigLayers::load(Some(path))?)
    }

    fn of(layers: &ConfigLayers) -> anyhow::Result<Self> {
        let flags = ConfigFlags::default();
        let coordinator = layers.names_own_coordinator().then(|| layers.coordinator(&flags)).transpose()?;
        let node = layers.node(&flags)?;
        coordinator.as_ref().map(CoordinatorConfig::check_start).transpose()?;
        node.check_start()?;
        Ok(Self { coordinator, node })
    }

    fn secret(&self) -> anyhow::Result<&Secret> {
        self.node.auth.secret.as_ref().context("the configuration has no secret: run this on a server with a coordinator, or set 'secret_file' under [auth]")
    }

    /// URL of this machine's coordinator, or else of another one.
    fn coordinator_url(&self) -> &str {
        let own = self.coordinator.as_ref().and_then(|own| own.coordinators.get(&own.id));
        own.or(self.node.coordinators.first()).map_or("", String::as_str)
    }

    fn authorities(&self) -> anyhow::Result<String> {
        authorities(&self.node.tls, &self.node.auth).map_err(anyhow::Error::msg)
    }

    async fn invite(&self) -> anyhow::Result<Invitation> {
        let unlisted = JoinToken::issue(self.secret()?, &self.authorities()?, now_s());
        let token = readiness_checks::listed_join_token(self).await.unwrap_or_else(|error| {
            note(&format!(
                "the cluster has not recorded this join token, so it cannot be ended before its first use: {error}"
            ));
            unlisted
        });
        let url = self.coordinator_url();
        Ok(Invitation { server: url.split_once("://").map_or(url, |(_, server)| server).to_owned(), token })
    }
}

/// Gives a configuration a file with a secret, as a first server has it. Returns that file.
pub(crate) fn ensure_secret(config: &Path) -> anyhow::Result<PathBuf> {
    files::write_secret(config, &files::existing_or_new_secret(config)?)
}

/// Writes the certificate for browsers beside a configuration.
pub(crate) fn publish_authorities(config: &Path, layers: &ConfigLayers) -> anyhow::Result<()> {
    let node = layers.node(&ConfigFlags::default())?;
    files::write_authorities(config, &authorities(&node.tls, &node.auth).map_err(anyhow::Error::msg)?)
}

pub(crate) async fn join_command(config: &Path) -> anyhow::Result<String> {
    Ok(Machine::load(config)?.invite().await?.command())
}

pub(crate) async fn run(terminal: Terminal, options: SetupArgs) -> anyhow::Result<()> {
    let path = std::path::absolute(&options.config)?;
    if options.invite {
        let invitation = Machine::load(&path)?.invite().await?;
        return if terminal.json {
            terminal.document(&invitation_json(&invitation))
        } else {
            terminal.line(&invitation.command())
        };
    }
    files::check_writable(&path)?;
    let services = Services::find(&path);
    let invitation = options.join.as_deref().map(Invitation::from_argument).transpose()?;
    let is_written = if options.take_secret {
        node_admission::take_secret(&path, services.as_ref()).await?
    } else if path.exists() {
        reconfigure(&options, &path, invitation.as_ref()).await?
    } else {
        configure(terminal, &options, &path, invitation.clone(), services.as_ref()).await.map(|()| true)?
    };
    let layers = ConfigLayers::load(Some(&path))?;
    let machine = Machine::of(&layers)?;
    machine.coordinator.as_ref().map(|own| layers.check_not_lost(&own.data_dir)).transpose()?;
    files::write_authorities(&path, &machine.authorities()?)?;
    let node_url = if machine.coordinator.is_none() { machine.node.url.as_deref().map(to_https) } else { None };
    files::write_local_server(&path, node_url.as_deref())?;
    let is_started = match &services {
        Some(services) => services.start(&path, &machine)?,
        None if readiness_checks::is_responding(&machine).await? => false,
        None => return print_manual_start(terminal, &path, &machine, is_written),
    };
    let logs = if services.is_some() { "\"journalctl --unit 'microtome-*'\"" } else { "the servers' logs" };
    let (coordinators, is_added) =
        readiness_checks::complete(&path, &machine, invitation.as_ref()).await.inspect_err(|_| {
            note(&format!("setup is not complete: see {logs}, then run 'microtome cluster setup' again"));
        })?;
    let has_new_coordinator = machine.coordinator.is_some() && !layers.is_initialised();
    if has_new_coordinator {
        let mut configuration = Configuration::read(&path)?;
        configuration.set_initialised();
        write(&path, &configuration)?;
    }
    // A join token gives the secret. Without --invite, only --first makes one, or the call that finishes its work.
    let is_first = options.first || (has_new_coordinator && coordinators == 1);
    let for_others = if is_first && machine.secret().is_ok() { Some(machine.invite().await?) } else { None };
    print_summary(terminal, &path, &machine, coordinators, is_written || is_started || is_added, for_others).await
}

/// Writes the configuration of a new server.
async fn configure(
    terminal: Terminal,
    options: &SetupArgs,
    path: &Path,
    invitation: Option<Invitation>,
    services: Option<&Services>,
) -> anyhow::Result<()> {
    let answers = answers::collect(options, invitation)?;
    for folder in &answers.data_dirs {
        services.map(|services| services.check_data_folder(folder)).transpose()?;
    }
    encryption::confirm(terminal, &answers.data_dirs, "before setup")?;
    let (secret, mut configuration, coordinators, id) = match &answers.invitation {
        None => (Some(files::existing_or_new_secret(path)?), Configuration::first()?, BTreeMap::new(), Some(1)),
        Some(invitation) => {
            let grant = invitation.redeem(Wants::Nothing).await?;
            // A machine at the address of a lost coordinator is meant to replace it.
            let replaces = grant.coordinators.values().any(|url| *url == answers.address.url(options.port));
            let is_needed = replaces || grant.coordinators.len() < COORDINATORS_WANTED;
            let is_coordinator = options.coordinator.unwrap_or(is_needed);
            let id = is_coordinator.then(|| new_id(&grant.coordinators)).transpose()?;
            let secret = if is_coordinator { invitation.redeem(Wants::Secret).await?.secret } else { None };
            let mut configuration = Configuration::inherit(&grant.configuration, &grant.cluster_name)?;
            if is_of_serve(&grant.configuration) && id.is_none() {
                for folder in configuration.remove_unreached_sources() {
                    note(&format!("{folder} is not on this machine, so its slides are read by the other one"));
                }
            }
            (secret, configuration, grant.coordinators, id)
        }
    };
    let host = &answers.address;
    let folder = answers.data_dirs[0].join("coordinator");
    if id.is_some() && answers.invitation.is_some() {
        check_empty(&folder)?;
    }
    let of_node: Vec<_> = answers.data_dirs.iter().map(|folder| folder.join("node")).collect();
    configuration.set_node(host, options.node_port, &of_node);
    configuration.set_coordinators(&coordinators, id.map(|id| (id, host, options.port, folder.as_path())))?;
    readiness_checks::check_ports(host, id.map(|_| options.port).into_iter().chain([options.node_port]))?;
    configuration.set_admission_key_file(&path.with_file_name(files::ADMISSION_KEY));
    let secret_file = secret.map(|secret| files::write_secret(path, &secret)).transpose()?;
    match &secret_file {
        Some(file) => configuration.set_secret_file(file),
        None => drop(configuration.remove_secrets()),
    }
    let written = write(path, &configuration);
    if written.is_err()
        && answers.invitation.is_some()
        && let Some(file) = secret_file
    {
        // Otherwise a later 'setup --first' would create a cluster with the other one's secret.
        fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
    }
    written?;
    node_admission::supply_key(path, &Machine::load(path)?, answers.invitation.as_ref()).await?;
    Ok(())
}

/// Handles a machine that is already configured. With an invitation, it gets a new coordinator if it has lost its own
/// or is asked to run one. Returns whether the configuration has changed.
async fn reconfigure(options: &SetupArgs, path: &Path, invitation: Option<&Invitation>) -> anyhow::Result<bool> {
    let machine = Machine::load(path)?;
    let host = Host::of_node(&machine.node)?;
    let of_node = machine.node.data_folders();
    let is_used = |given: &PathBuf| {
        std::path::absolute(given).is_ok_and(|given| of_node.iter().any(|folder| folder.parent() == Some(&given)))
    };
    let differs = options.address.as_ref().is_some_and(|address| address.parse().ok().as_ref() != Some(&host))
        || !options.data_dir.iter().all(is_used);
    if differs {
        let path = path.display();
        return Err(Refused(format!(
            "this server is set up with another address or data folder: edit {path}, and restart its services"
        ))
        .into());
    }
    let Some(invitation) = invitation else { return Ok(false) };
    if machine.secret().is_ok_and(|secret| !invitation.token.is_signed_with(secret)) {
        let path = path.display();
        return Err(Refused(format!("this server belongs to another cluster, which is configured in {path}")).into());
    }
    let (folder, port) = match &machine.coordinator {
        Some(own) if is_unused(&own.data_dir)? => (own.data_dir.clone(), answers::port_of(machine.coordinator_url())),
        None if options.coordinator == Some(true) => (machine.node.data_dir.with_file_name("coordinator"), None),
        _ => return Ok(false),
    };
    check_empty(&folder)?;
    let grant = invitation.redeem(if machine.secret().is_ok() { Wants::Nothing } else { Wants::Secret }).await?;
    let coordinators = grant.coordinators;
    let has_joined = ConfigLayers::load(Some(path))?.is_initialised();
    let id = match &machine.coordinator {
        // It may be starting with this id right now.
        Some(own) if !has_joined && !coordinators.contains_key(&own.id) => own.id,
        _ => new_id(&coordinators)?,
    };
    let own = (id, &host, port.unwrap_or(options.port), folder.as_path());
    let mut configuration = Configuration::read(path)?;
    configuration.set_coordinators(&coordinators, Some(own))?;
    if let Some(secret) = grant.secret
        && machine.secret().is_err()
    {
        configuration.set_secret_file(&files::write_secret(path, &secret)?);
    }
    write(path, &configuration).map(|()| true)
}

fn write(path: &Path, configuration: &Configuration) -> anyhow::Result<()> {
    let text = configuration.to_string();
    let validated = ConfigLayers::from_text("the cluster's configuration", text.clone());
    validated.map_err(anyhow::Error::from).and_then(|layers| Machine::of(&layers)).context(
        "the configuration does not work on this machine, and was not written. Copy the files that it names from \
         another server, and replace secrets in it with files",
    )?;
    files::write_configuration(path, &text)
}

/// Chooses a coordinator id at random. The next free number could be that of a removed coordinator, or of a server that
/// joins at the same time.
fn new_id(taken: &BTreeMap<CoordinatorId, String>) -> anyhow::Result<CoordinatorId> {
    loop {
        let id = 1_000 + u64::from_le_bytes(files::random()?) % 9_000;
        if !taken.contains_key(&id) {
            return Ok(id);
        }
    }
}

fn check_empty(folder: &Path) -> anyhow::Result<()> {
    let name = folder.display();
    if !is_unused(folder).with_context(|| format!("cannot read {name}"))? {
        return Err(WrongUsage(format!("{name} contains a coordinator's data: move it to a safe place first")).into());
    }
    Ok(())
}

fn invitation_json(invitation: &Invitation) -> serde_json::Value {
    serde_json::json!({ "join": invitation.to_string(), "join_expires_at": expiry(invitation) })
}

fn expiry(invitation: &Invitation) -> Timestamp {
    Timestamp::from_millis(invitation.token.expires_s().cast_signed() * 1000)
}

fn print_manual_start(terminal: Terminal, path: &Path, machine: &Machine, changed: bool) -> anyhow::Result<()> {
    if terminal.json {
        let id = machine.coordinator.as_ref().map(|own| own.id);
        return terminal
            .document(&serde_json::json!({ "changed": changed, "running": false, "config": path, "coordinator": id }));
    }
    let path = path.display();
    note(&format!(
        "no systemd service reads {path}. Start these servers, then run 'microtome cluster setup' again to finish:"
    ));
    if machine.coordinator.is_some() {
        note("start the node as a user who cannot read the folder 'secrets', or it holds the secret too");
        terminal.line(&format!("microtome coordinators serve --config {path}"))?;
    }
    terminal.line(&format!("microtome nodes serve --config {path}"))
}

async fn print_summary(
    terminal: Terminal,
    path: &Path,
    machine: &Machine,
    coordinators: usize,
    changed: bool,
    invitation: Option<Invitation>,
) -> anyhow::Result<()> {
    let url = readiness_checks::present_coordinator(machine).await;
    let url = to_https(&url);
    let password_file = machine.coordinator.as_ref().map(|own| own.data_dir.join(readiness_checks::FIRST_PASSWORD));
    let password_file = password_file.filter(|file| file.exists());
    let ca_file = Some(path.with_file_name(AUTHORITIES_FILE)).filter(|file| file.exists());
    if terminal.json {
        let mut summary = serde_json::json!({
            "changed": changed, "running": true, "config": path, "url": url, "ca_file": ca_file,
            "coordinator": machine.coordinator.as_ref().map(|own| own.id), "coordinators": coordinators,
            "password_file": password_file, "join": null, "join_expires_at": null,
        });
        for (key, value) in
            invitation.as_ref().map(invitation_json).unwrap_or_default().as_object().into_iter().flatten()
        {
            summary[key] = value.clone();
        }
        return terminal.document(&summary);
    }
    let servers = match &machine.coordinator {
        Some(own) => format!("coordinator {} and a storage node", own.id),
        None => "a storage node".to_owned(),
    };
    let mut pairs = vec![("running", servers), ("configuration", path.display().to_string()), ("page", url.into())];
    pairs.extend(ca_file.map(|file| ("CA certificate", format!("{} (import it into browsers)", file.display()))));
    let password = password_file.and_then(|file| fs::read_to_string(file).ok());
    pairs.extend(password.map(|password| ("login", format!("admin, password {}", password.trim()))));
    terminal.pairs(&pairs)?;
    if coordinators < COORDINATORS_WANTED {
        let advice = "The cluster survives the loss of a server once it has three coordinators";
        terminal.lines(["", &format!("{advice}; it has {coordinators}.")])?;
    }
    let Some(invitation) = invitation else {
        return terminal.lines(["", "To add a server, run 'sudo microtome cluster setup --invite' on a coordinator."]);
    };
    let advice =
        format!("To add a server, run this on it before {}. Treat it like a password:", time(expiry(&invitation)));
    terminal.lines(["", &advice, "", &format!("  {}", invitation.command())])
}
