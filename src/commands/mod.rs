//! Global options and command dispatch. Each group of commands has one module.

mod accounts;
mod backup;
mod batches;
mod ca;
mod check;
mod cluster;
mod coordinators;
mod copies;
mod demo;
mod export;
mod foresight;
mod import;
mod logs;
mod maintenance;
mod materials;
mod password;
mod pipelines;
mod put;
mod rebalance;
mod recover;
mod restore;
mod runs;
mod scaling;
mod schedules;
mod serve;
mod slide;
mod spaces;
mod token;
mod watch;

use crate::{
    config::find_misspelt_variables,
    failure,
    terminal::{Terminal, note},
};
use clap::{Args, Parser, Subcommand};
use microtome_client::{ClientError, Cluster, Credentials, Encryption, check_address};
use microtome_proto::{
    operation::Operation,
    page::{Page, PageQuery},
};
use std::{
    path::PathBuf,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

/// How long a command retries while the cluster is unavailable, for example during a leader election.
const DEADLINE: Duration = Duration::from_secs(20);
/// How long a command retries while all connections are refused.
const REFUSED_MAX: Duration = Duration::from_secs(2);

/// Stores whole-slide images on storage nodes and processes them in place.
#[derive(Debug, Parser)]
#[command(name = "microtome", version, propagate_version = true, after_help = failure::HELP)]
pub(crate) struct Program {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

impl Program {
    pub(crate) fn is_json(&self) -> bool {
        self.global.json
    }
}

#[derive(Debug, Args)]
struct Global {
    /// URL of any coordinator or node; separate several with commas
    #[arg(long, global = true, value_name = "URL", env = "MICROTOME_SERVER", value_delimiter = ',',
          value_parser = check_address, default_value = "http://127.0.0.1:7400")]
    server: Vec<String>,
    /// Access token (see 'microtome token'); defaults to the one saved by 'microtome login'
    #[arg(long, global = true, value_name = "TOKEN", env = "MICROTOME_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// CA certificates for verifying HTTPS servers (see 'microtome ca'); defaults to the system trust store
    #[arg(long, global = true, value_name = "FILE", env = "MICROTOME_CA")]
    ca: Option<PathBuf>,
    /// Print results as JSON on standard output, and errors and notes as JSON lines on standard error
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a local demo cluster with a replicated slide, an analysis and the viewer
    Demo(demo::Demo),
    /// Run a coordinator
    Coordinator(serve::Coordinator),
    /// Run a storage node
    Node(serve::Node),
    /// Upload files and folders, resuming interrupted uploads
    Put(put::Put),
    /// Import files from folders, tusd, S3, Swift and web servers
    Import(import::Import),
    /// List materials, or the files in a space
    Ls(materials::Ls),
    /// Show a material's details, replicas and slide properties
    Show(materials::Show),
    /// Download a material
    Get(materials::Get),
    /// Export a space to a folder
    Export(export::Export),
    /// Delete materials and all their replicas
    Rm(materials::Rm),
    /// List storage nodes
    Nodes,
    /// Manage spaces, their permissions and their quotas
    #[command(subcommand)]
    Spaces(spaces::Spaces),
    /// Stop placing new data on a node, keeping its existing data
    Cordon(scaling::Act),
    /// Return a node to service and cancel any drain
    Uncordon(scaling::Act),
    /// Announce planned downtime of a node, so that its data is not re-replicated
    Maintenance(maintenance::Maintenance),
    /// Move all data off a node
    Drain(scaling::Act),
    /// Permanently remove a node from the cluster
    Remove(scaling::Remove),
    /// Move replicas to even out disk usage across nodes
    Rebalance(rebalance::Rebalance),
    /// Add or remove coordinators in a running cluster
    #[command(subcommand)]
    Coordinators(coordinators::Coordinators),
    /// Back up the cluster state, users and configuration to a file
    Backup(backup::Backup),
    /// Recreate a coordinator's data folder after data loss
    Restore(restore::Restore),
    /// Show cluster status: coordinators, leader and repair progress
    Cluster,
    /// Recover files that exist on nodes but are missing from the cluster state
    Recover(recover::Options),
    /// Run a pipeline on the nodes that store the materials
    Run(runs::Run),
    /// List runs
    Runs,
    /// Print a run's logs
    Logs(logs::Logs),
    /// Pause runs
    Pause(runs::Runs),
    /// Resume paused runs
    Resume(runs::Runs),
    /// Cancel runs
    Cancel(runs::Runs),
    /// Create, install and manage pipelines
    #[command(subcommand, visible_alias = "pipelines")]
    Pipeline(pipelines::Pipelines),
    /// Manage batches of runs (start one with 'microtome run --each')
    #[command(subcommand)]
    Batches(batches::Batches),
    /// Start batches on a schedule
    #[command(subcommand)]
    Schedules(schedules::Schedules),
    /// Watch a folder, upload new files and optionally run a pipeline on them
    Watch(watch::Watch),
    /// Run a program in a sandbox (used internally by nodes)
    #[command(name = microtome_pipeline::CONFINE, hide = true, disable_help_flag = true)]
    Confine {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        _arguments: Vec<std::ffi::OsString>,
    },
    /// Read a local slide file, without a cluster
    #[command(subcommand)]
    Slide(slide::SlideCommand),
    /// Log in with a user name and password
    Login(accounts::Login),
    /// Create an account, if the cluster allows self-registration
    Register(accounts::Register),
    /// Log out
    Logout,
    /// Show your identity and permissions
    Whoami,
    /// Change your password
    Passwd(accounts::Passwd),
    /// Manage users
    #[command(subcommand)]
    Users(accounts::Users),
    /// Manage teams
    #[command(subcommand)]
    Teams(accounts::Teams),
    /// Manage cases, which group a team's related materials
    #[command(subcommand)]
    Cases(accounts::Cases),
    /// Show the audit log
    Audit(accounts::Audit),
    /// Create a token with the cluster's secret or signing key, or revoke one
    Token(token::Token),
    /// Validate a configuration and print the effective settings
    Check(check::Check),
    /// Print the cluster's CA certificate, for --ca and for browsers
    Ca(ca::Ca),
}

impl Command {
    /// Whether the command calls the cluster as the logged-in user.
    fn asks_as_somebody(&self) -> bool {
        !matches!(
            self,
            Self::Demo(_)
                | Self::Coordinator(_)
                | Self::Node(_)
                | Self::Slide(_)
                | Self::Pipeline(pipelines::Pipelines::New(_) | pipelines::Pipelines::Pack(_))
                | Self::Restore(_)
                | Self::Ca(_)
                | Self::Check(_)
                | Self::Login(_)
                | Self::Register(_)
                | Self::Token(token::Token { act: None, .. })
        )
    }
}

/// Shared state of commands that call a cluster.
pub(crate) struct Context {
    pub(crate) terminal: Terminal,
    pub(crate) cluster: Cluster,
    /// The server list as the user gave it. Identifies the cluster in local state.
    pub(crate) named_servers: String,
    pub(crate) servers: Vec<String>,
    encryption: Encryption,
}

/// How often to check whether the access token needs refreshing.
const REFRESH_EVERY: Duration = Duration::from_secs(20);

impl Context {
    fn new(global: Global) -> Result<Self, ClientError> {
        let (named_servers, servers) = (global.server.join(","), global.server.clone());
        let encryption = global.ca.as_deref().map_or_else(|| Ok(Encryption::by_machine()), Encryption::by_file)?;
        let token = global.token;
        let cluster = Cluster::encrypted(global.server, Arc::new(move || token.clone()), encryption.clone());
        let cluster = cluster.with_deadline(DEADLINE).with_refused_max(REFUSED_MAX);
        Ok(Self { terminal: Terminal { json: global.json }, cluster, named_servers, servers, encryption })
    }

    /// Uses the saved login for these servers, if there is one, and refreshes it in the background.
    async fn with_login(self) -> anyhow::Result<Self> {
        let Some(credentials) = Credentials::of_user() else { return Ok(self) };
        let Some(login) = credentials.fresh(&self.cluster, &self.servers).await? else { return Ok(self) };
        let token = Arc::new(RwLock::new(login.access_token.0));
        let present = Arc::clone(&token);
        let source = move || Some(present.read().unwrap_or_else(PoisonError::into_inner).clone());
        let cluster = Cluster::encrypted(self.servers.clone(), Arc::new(source), self.encryption.clone());
        let cluster = cluster.with_deadline(DEADLINE).with_refused_max(REFUSED_MAX);
        let (refreshing, servers) = (cluster.clone(), self.servers.clone());
        // Long operations such as uploads outlive an access token.
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(REFRESH_EVERY).await;
                if let Ok(Some(login)) = credentials.fresh(&refreshing, &servers).await {
                    *token.write().unwrap_or_else(PoisonError::into_inner) = login.access_token.0;
                }
            }
        });
        Ok(Self { cluster, ..self })
    }

    /// Returns the URL of a page of the web interface.
    pub(crate) fn page(&self, path: &str) -> String {
        let base = self.cluster.servers().into_iter().next().unwrap_or_default();
        format!("{base}{path}")
    }
}

/// Runs the command.
pub(crate) async fn run(program: Program) -> anyhow::Result<()> {
    if program.command.asks_as_somebody() {
        find_misspelt_variables().iter().for_each(|variable| note(&variable.describe()));
    }
    let has_token = program.global.token.as_ref().is_some_and(|token| !token.is_empty());
    let mut context = Context::new(program.global)?;
    if !has_token && program.command.asks_as_somebody() {
        context = context.with_login().await?;
    }
    let terminal = context.terminal;
    match program.command {
        Command::Demo(demo) => Box::pin(demo::run(terminal, demo)).await,
        Command::Coordinator(options) => Box::pin(serve::coordinator(terminal, options)).await,
        Command::Node(options) => Box::pin(serve::node(terminal, options)).await,
        Command::Put(put) => Box::pin(put::run(&context, put)).await,
        Command::Import(import) => Box::pin(import::run(&context, import)).await,
        Command::Ls(ls) => materials::list(&context, ls).await,
        Command::Show(show) => materials::show(&context, show).await,
        Command::Get(get) => Box::pin(materials::get(&context, get)).await,
        Command::Export(options) => Box::pin(export::run(&context, options)).await,
        Command::Rm(rm) => materials::remove(&context, rm).await,
        Command::Spaces(command) => spaces::run(&context, command).await,
        Command::Nodes => cluster::nodes(&context).await,
        Command::Cordon(act) => scaling::act(&context, Operation::Cordon, act).await,
        Command::Uncordon(act) => scaling::act(&context, Operation::Uncordon, act).await,
        Command::Maintenance(options) => maintenance::maintain(&context, options).await,
        Command::Drain(act) => scaling::act(&context, Operation::Drain, act).await,
        Command::Remove(remove) => scaling::remove(&context, remove).await,
        Command::Rebalance(options) => rebalance::run(&context, options).await,
        Command::Coordinators(command) => coordinators::run(&context, command).await,
        Command::Backup(options) => backup::run(&context, &options).await,
        Command::Restore(options) => restore::run(terminal, options),
        Command::Cluster => cluster::cluster(&context).await,
        Command::Recover(options) => recover::run(&context, options).await,
        Command::Run(run) => runs::run(&context, run).await,
        Command::Runs => runs::list(&context).await,
        Command::Logs(logs) => logs::show(&context, logs).await,
        Command::Pause(runs) => runs::act(&context, runs, runs::Act::Pause).await,
        Command::Resume(runs) => runs::act(&context, runs, runs::Act::Resume).await,
        Command::Cancel(runs) => runs::act(&context, runs, runs::Act::Cancel).await,
        Command::Pipeline(command) => Box::pin(pipelines::run(&context, command)).await,
        Command::Batches(command) => batches::run(&context, command).await,
        Command::Schedules(command) => schedules::run(&context, command).await,
        Command::Watch(watch) => Box::pin(watch::run(&context, watch)).await,
        // Handled in `main`, before the runtime starts.
        Command::Confine { .. } => Ok(()),
        Command::Slide(command) => slide::run(terminal, command),
        Command::Ca(ca) => ca::run(terminal, &ca),
        Command::Check(check) => check::run(terminal, &check),
        Command::Login(login) => accounts::log_in(&context, login).await,
        Command::Register(options) => accounts::register(&context, options).await,
        Command::Logout => accounts::log_out(&context).await,
        Command::Whoami => accounts::who(&context).await,
        Command::Passwd(options) => accounts::passwd(&context, options).await,
        Command::Users(command) => accounts::users(&context, command).await,
        Command::Teams(command) => accounts::teams(&context, command).await,
        Command::Cases(command) => accounts::cases(&context, command).await,
        Command::Audit(options) => accounts::audit(&context, options).await,
        Command::Token(token) => token::run(&context, &token).await,
    }
}

/// Fetches all pages of a list.
async fn every<T>(fetch: impl AsyncFn(PageQuery) -> Result<Page<T>, ClientError>) -> Result<Vec<T>, ClientError> {
    let mut all = Vec::new();
    let mut query = PageQuery { limit: Some(microtome_proto::limits::PAGE_ITEMS_MAX), cursor: None };
    loop {
        let page = fetch(query.clone()).await?;
        all.extend(page.items);
        if page.next_cursor.is_none() || page.next_cursor == query.cursor {
            return Ok(all);
        }
        query.cursor = page.next_cursor;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_well_formed() {
        Program::command().debug_assert();
    }

    #[test]
    fn global_flags_are_accepted_before_and_after_the_command() {
        let program = Program::parse_from(["microtome", "ls", "--server", "a:7400,b:7400", "--json"]);
        assert_eq!(program.global.server, ["http://a:7400", "http://b:7400"]);
        assert!(program.global.json);
        assert!(Program::try_parse_from(["microtome", "--server", "no address", "ls"]).is_err());
        let run = Program::try_parse_from(["microtome", "run", "tissue", "m-1", "--param", "level"]);
        assert_eq!(run.unwrap_err().exit_code(), 2);
    }
}
