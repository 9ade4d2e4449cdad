//! `microtome coordinators serve` and `microtome nodes serve`: run a server until it receives a stop signal.

use crate::{
    config::{ConfigError, ConfigFlags, ConfigLayers, NODE_DATA_DIR, unreachable_loopback},
    terminal::{Terminal, log_fields::LogFields},
    user_input::values::parse_pair,
};
use anyhow::Context as _;
use clap::{Args, ValueEnum};
use microtome_coordinator::{Config as CoordinatorConfig, Reloadable, SPANS, set_private_umask, trace_layer};
use microtome_proto::CoordinatorId;
use std::{
    env, io,
    net::SocketAddr,
    path::{Path, PathBuf},
};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::{oneshot, watch},
    task::block_in_place,
};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::{EnvFilter, layer::SubscriberExt as _, util::SubscriberInitExt as _};

/// What a build without `--release` says when it starts a server.
pub(super) const UNOPTIMISED: &str =
    "this build is not optimised, and much slower: for real use, run 'cargo install --locked --path .' in the checkout";

/// Format of the log on standard error.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum LogFormat {
    Text,
    Json,
}

/// Options shared by coordinators and nodes.
#[derive(Debug, Args)]
struct ServerArgs {
    /// Configuration file; the defaults suit a single machine
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG")]
    config: Option<PathBuf>,
    /// Address to listen on
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// URL at which clients and other servers reach this server, if it differs from the listen address
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// URL given to clients when this server is behind a reverse proxy
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,

    /// Start without a secret although the data folder has had one: only the user who runs the server, and root, get in
    #[arg(long)]
    without_authentication: bool,
    /// Log format; set the log filter with MICROTOME_LOG (info, debug, microtome_node=debug, …)
    #[arg(long, value_enum, default_value = "text")]
    log_format: LogFormat,
    /// Exit when the parent process with this ID exits
    #[arg(long, hide = true)]
    exit_with_parent: Option<i32>,
}

/// Runs a coordinator.
#[derive(Debug, Args)]
pub(crate) struct CoordinatorArgs {
    /// Numeric ID of this coordinator
    #[arg(long, value_name = "N")]
    id: Option<CoordinatorId>,
    /// Repeat for every coordinator, including this one; overrides the configuration
    #[arg(long, value_name = "ID=URL")]
    coordinator: Vec<String>,
    /// Data folder
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<String>,
    #[command(flatten)]
    common: ServerArgs,
}

/// Runs a storage node.
#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// Node name; defaults to the host name
    #[arg(long)]
    name: Option<String>,
    /// Failure domain of the node
    #[arg(long)]
    zone: Option<String>,
    /// Node label; can be repeated
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = parse_pair)]
    labels: Vec<(String, String)>,
    /// URL of any coordinator; overrides the configuration
    #[arg(long, value_name = "URL")]
    coordinator: Vec<String>,
    /// Join as a new node with the files in the data folder; use it after this node was removed, or for a copy of a
    /// folder whose original is still in use
    #[arg(long)]
    new_identity: bool,
    /// File with a key from 'microtome nodes keys add', with which the node joins without the cluster's secret
    #[arg(long, value_name = "FILE")]
    admission_key_file: Option<String>,
    /// Data folder; repeat it for each disk
    #[arg(long, value_name = "FOLDER")]
    data_dir: Vec<String>,
    #[command(flatten)]
    common: ServerArgs,
}

/// Runs a coordinator until SIGTERM or SIGINT.
pub(crate) async fn coordinator(terminal: Terminal, options: CoordinatorArgs) -> anyhow::Result<()> {
    let layers = prepare(&options.common)?;
    let saved = layers.saved();
    let flags = ConfigFlags {
        id: options.id,
        data_dir: options.data_dir,
        coordinators: options.coordinator,
        ..options.common.into_flags()
    };
    let config = CoordinatorConfig { configuration: Reloadable::new(saved), ..layers.coordinator(&flags)? };
    layers.check_not_lost(&config.data_dir)?;
    if config.coordinators.len().is_multiple_of(2) && !config.coordinators.is_empty() {
        tracing::warn!(
            coordinators = config.coordinators.len(),
            "even number of coordinators: more than half must run, so one fewer would tolerate as many failures"
        );
    }
    ignore_hangups()?;
    let (name, url) = (format!("coordinator {}", config.id), config.url.clone());
    log_warnings(&layers);
    if let Some(missing) = microtome_web::MISSING_PAGE {
        tracing::warn!("{missing}");
    }
    let (ready, listening) = oneshot::channel();
    let console = microtome_web::console(config.proxy.base_path());
    let served = microtome_coordinator::run(config, console, stop_on_signal()?, ready);
    let (served, ()) = tokio::join!(served, announce(terminal, &name, url, listening));
    served.with_context(|| name)
}

/// Runs a node until SIGTERM or SIGINT.
pub(crate) async fn node(terminal: Terminal, options: NodeArgs) -> anyhow::Result<()> {
    let layers = prepare(&options.common)?;
    let file = options.common.config.clone();
    let flags = ConfigFlags {
        data_dir: match &options.data_dir[..] {
            [] | [_] => options.data_dir.first().cloned(),
            several => Some(serde_json::to_string(several)?),
        },
        name: options.name,
        zone: options.zone,
        labels: options.labels,
        coordinators: options.coordinator,
        new_identity: options.new_identity,
        admission_key_file: options.admission_key_file,
        ..options.common.into_flags()
    };
    let mut config = layers.node(&flags)?;
    config.folder.reloads = if file.is_some() || !config.folder.others.is_empty() {
        Some(reload_on_hangup(file, flags, config.data_dir.clone())?)
    } else {
        None
    };
    if let Some((address, coordinator)) = unreachable_loopback(&config) {
        tracing::warn!(
            address,
            coordinator,
            "other machines cannot reach this node at its address: set 'listen' to the bind address (0.0.0.0:7500) \
             and 'url' to the address that they should use (http://HOST:7500)"
        );
    }
    let url = config.url.clone();
    log_warnings(&layers);
    let (ready, listening) = oneshot::channel();
    let served = microtome_node::run(config, stop_on_signal()?, ready);
    let (served, ()) = tokio::join!(served, announce(terminal, "node", url, listening));

    served.context("node")
}

/// Reads the list of data folders again on SIGHUP.
fn reload_on_hangup(
    file: Option<PathBuf>,
    flags: ConfigFlags,
    first: PathBuf,
) -> io::Result<watch::Receiver<Vec<PathBuf>>> {
    let (mut hangup, (folders, reloads)) = (signal(SignalKind::hangup())?, watch::channel(Vec::new()));
    tokio::spawn(async move {
        while hangup.recv().await.is_some() {
            match block_in_place(|| ConfigLayers::load(file.as_deref())?.node(&flags)) {
                Ok(config) if config.data_dir == Path::new(NODE_DATA_DIR) && config.data_dir != first => {
                    tracing::error!(
                        "cannot reload the configuration, because it has no data_dir under [node]; nothing has changed"
                    );
                }
                Ok(config) => {
                    tracing::info!(folders = ?config.data_folders(), "reloaded data_dir; other settings need a restart");
                    folders.send_replace(config.data_folders());
                }
                Err(error) => tracing::error!(%error, "cannot reload the configuration; nothing has changed"),
            }
        }
    });
    Ok(reloads)
}

/// Operators reload all servers of a machine at once.
pub(super) fn ignore_hangups() -> io::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::spawn(async move {
        while hangup.recv().await.is_some() {
            tracing::info!("a coordinator reloads nothing on SIGHUP: changed settings need a restart");
        }
    });
    Ok(())
}

impl ServerArgs {
    fn into_flags(self) -> ConfigFlags {
        ConfigFlags {
            listen: self.listen,
            url: self.url,
            public_url: self.public_url,
            without_authentication: self.without_authentication,
            ..ConfigFlags::default()
        }
    }
}

fn prepare(common: &ServerArgs) -> anyhow::Result<ConfigLayers> {
    if let Some(parent) = common.exit_with_parent {
        exit_with(parent)?;
    }
    prepare_process(common.log_format, "info")?;
    Ok(ConfigLayers::load(common.config.as_deref())?)
}

/// For a server that runs in its user's terminal.
pub(super) fn prepare_quietly() -> Result<(), ConfigError> {
    // It says in its own words that a cluster is new.
    prepare_process(LogFormat::Text, "warn,microtome_coordinator::founding=error")
}

fn prepare_process(format: LogFormat, level: &str) -> Result<(), ConfigError> {
    // Keep materials, logs and passwords private from other local users.
    set_private_umask();
    crate::freed_memory::release_at_once_if_scarce();
    crate::freed_memory::release_every(crate::freed_memory::INTERVAL);
    log_to_stderr(format, level)
}

fn log_warnings(layers: &ConfigLayers) {
    if cfg!(unoptimised) {
        tracing::warn!("{UNOPTIMISED}");
    }
    for warning in layers.warnings() {
        tracing::warn!("{warning}");
    }
}

/// Prints the ready line once the server is listening.
async fn announce(terminal: Terminal, name: &str, url: Option<String>, listening: oneshot::Receiver<SocketAddr>) {
    // A server that fails before it listens reports its own error.
    let Ok(address) = listening.await else { return };
    let url = url.unwrap_or_else(|| format!("http://{address}"));
    // Keep serving even if the parent has closed standard output.
    let _ = if terminal.json {
        terminal.record(&serde_json::json!({ "server": name, "url": url, "listen": address.to_string() }))
    } else {
        terminal.line(&format!("{name} is ready at {url}"))
    };
}

/// Returns a token that SIGTERM or SIGINT cancels. A second signal exits immediately.
pub(super) fn stop_on_signal() -> anyhow::Result<CancellationToken> {
    let stop = CancellationToken::new();
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let trigger = stop.clone();
    tokio::spawn(async move {
        for is_second in [false, true] {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            if is_second {
                std::process::exit(1);
            }
            tracing::info!("stopping");
            trigger.cancel();
        }
    });
    Ok(stop)
}

fn log_to_stderr(format: LogFormat, level: &str) -> Result<(), ConfigError> {
    let filter = match env::var("MICROTOME_LOG") {
        Ok(text) if !text.is_empty() => EnvFilter::try_new(&text).map_err(|error| {
            ConfigError::at("MICROTOME_LOG", format!("'{text}' is not a valid log filter: {error}"))
        })?,
        _ => EnvFilter::new(format!("{level},openraft=error,s3s=off")),
    };
    // Spans print nothing themselves, and traces need them at any level.
    let filter = format!("{SPANS}=info").parse().into_iter().fold(filter, EnvFilter::add_directive);
    let subscriber = tracing_subscriber::registry().with(filter);
    let log = tracing_subscriber::fmt::layer().with_writer(io::stderr);
    match format {
        LogFormat::Text => {
            let log = log.with_ansi(io::IsTerminal::is_terminal(&io::stderr())).fmt_fields(LogFields);
            subscriber.with(log).with(trace_layer()).init();
        }
        LogFormat::Json => subscriber.with(log.json()).with(trace_layer()).init(),
    }
    Ok(())
}

/// Has the kernel kill this process when its parent exits for any reason.
fn exit_with(parent: i32) -> anyhow::Result<()> {
    use rustix::process::{Signal, getppid, set_parent_process_death_signal};
    set_parent_process_death_signal(Some(Signal::KILL)).context("cannot tie this process to its parent")?;
    // The parent may have exited before the signal was set.
    if getppid().is_none_or(|pid| pid.as_raw_nonzero().get() != parent) {
        anyhow::bail!("the parent process {parent} has exited");
    }
    Ok(())
}
