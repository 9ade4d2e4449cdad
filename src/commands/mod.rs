//! Global options and command dispatch. Each group of commands has one module.

mod accounts;
mod annotations;
mod archive;
mod backup;
mod backup_file;
mod batch_table;
mod batches;
mod ca;
mod check_config;
mod completions_and_man;
mod coordinators;
mod dates;
mod demo;
mod event_subscription;
mod export;
mod find;
mod grants;
pub(crate) mod help;
mod holds;
mod ignore_rules;
mod import;
mod input_pairs;
mod maintenance;
mod materials;
mod move_and_trash;
mod node_operation_summary;
mod node_operations;
mod nodes_and_cluster_status;
mod parquet_table;
mod password_input;
mod pipeline_install;
mod pipelines;
mod placement;
mod population;
mod put;
mod rebalance;
mod recover;
mod recover_archive;
mod replicate;
mod replication_wait;
mod restore_coordinator;
mod result_download;
mod review;
mod ro_crate;
mod run_logs;
mod runs;
mod schedules;
mod serve;
mod setup;
mod shares;
mod sites;
mod slide;
mod slide_files;
mod source_restore;
mod space_file_listing;
mod spaces;
mod status;
mod token;
mod watch;

use crate::{
    config::find_misspelt_variables,
    failure,
    terminal::{Terminal, note},
};
use clap::{Args, Parser, Subcommand};
use microtome_client::{Client, ClientError, Credentials, TlsConfig, check_address};
use microtome_proto::{
    node_operation::Operation,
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
pub(crate) struct Cli {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Command,
}

impl Cli {
    pub(crate) fn is_json(&self) -> bool {
        self.global.json
    }
}

#[derive(Debug, Args)]
struct GlobalArgs {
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
    Demo(demo::DemoArgs),
    /// Set up this machine as the first server of a cluster, or join it to one
    Setup(setup::SetupArgs),
    /// Run a coordinator
    Coordinator(serve::CoordinatorArgs),
    /// Run a storage node
    Node(serve::NodeArgs),
    /// Upload files and folders, resuming interrupted uploads
    Put(put::PutArgs),
    /// Import files from folders, tusd, S3, Swift and web servers
    Import(import::ImportArgs),
    /// List materials, or the files in a space
    Ls(materials::LsArgs),
    /// Show a material's details, replicas and slide properties
    Show(materials::ShowArgs),
    /// Download a material
    Get(materials::GetArgs),
    /// Export a space to a folder
    Export(export::ExportArgs),
    /// Copy a space or a team's cases to another cluster, and keep the copy up to date
    Replicate(replicate::ReplicateArgs),
    /// List the replications to and from other clusters, or forget one
    Sites(sites::SitesArgs),
    /// Search materials by name, barcode, case or uploader
    Find(find::FindArgs),
    /// Rename a material
    Rename(move_and_trash::RenameArgs),
    /// Move materials to a case
    Mv(move_and_trash::MoveArgs),
    /// Move materials to the trash, which keeps them for 24 hours
    Trash(move_and_trash::MaterialIds),
    /// Restore materials from the trash
    Untrash(move_and_trash::MaterialIds),
    /// Move materials to their archive now
    Archive(archive::ArchiveArgs),
    /// Restore materials from their archive
    Unarchive(archive::ArchiveArgs),
    /// Create a link that lets programs read a space, case or material without a login
    Share(shares::ShareArgs),
    /// Create a key pair with which S3 clients use a space as a bucket
    #[command(name = "s3-key")]
    S3Key(shares::S3KeyArgs),
    /// List share links and S3 key pairs, with their last use
    Shares,
    /// Revoke a share link or an S3 key pair
    Unshare(shares::UnshareArgs),
    /// List or end sessions, service tokens, links and S3 key pairs
    Grants(grants::GrantsArgs),
    /// Protect materials against deletion, until a date or by a legal hold
    Hold(holds::HoldArgs),
    /// End a legal hold
    Release(holds::ReleaseArgs),
    /// Import and export a slide's annotations as GeoJSON
    #[command(subcommand)]
    Annotations(annotations::AnnotationsCommand),
    /// Delete materials and all their replicas
    Rm(materials::RmArgs),
    /// List storage nodes
    Nodes,
    /// Manage spaces, their permissions and their quotas
    #[command(subcommand)]
    Spaces(spaces::SpacesCommand),
    /// Stop placing new data on a node, keeping its existing data
    Cordon(node_operations::NodeOperationArgs),
    /// Return a node to service and cancel any drain
    Uncordon(node_operations::NodeOperationArgs),
    /// Announce planned downtime of a node, so that its data is not re-replicated
    Maintenance(maintenance::MaintenanceArgs),
    /// Move all data off a node
    Drain(node_operations::NodeOperationArgs),
    /// Permanently remove a node from the cluster
    Remove(node_operations::RemoveNodeArgs),
    /// Move replicas to even out disk usage across nodes
    Rebalance(rebalance::RebalanceArgs),
    /// Explain why a material's replicas lie where they do
    Placement(placement::PlacementArgs),
    /// Change the number of replicas of stored materials
    Population(population::PopulationArgs),
    /// Add or remove coordinators in a running cluster
    #[command(subcommand)]
    Coordinators(coordinators::CoordinatorsCommand),
    /// Back up the cluster state, users and configuration to a file
    Backup(backup::BackupArgs),
    /// Recreate a coordinator's data folder after data loss
    Restore(restore_coordinator::RestoreArgs),
    /// Show whether all is well, and if not, what to do
    Status(status::StatusArgs),
    /// Show the coordinators, the leader and the repair progress
    Cluster,
    /// Recover files that exist on nodes but are missing from the cluster state
    Recover(recover::RecoverArgs),
    /// Show what waits after a restore, or end that review
    Review(review::ReviewArgs),
    /// Run a pipeline on the nodes that store the materials
    Run(runs::RunArgs),
    /// List runs, show one, or download its results
    Runs {
        #[command(subcommand)]
        command: Option<runs::RunsCommand>,
    },
    /// Print a run's logs
    Logs(run_logs::LogsArgs),
    /// Pause runs
    Pause(runs::RunIdsArgs),
    /// Resume paused runs
    Resume(runs::RunIdsArgs),
    /// Cancel runs
    Cancel(runs::RunIdsArgs),
    /// Create, install and manage pipelines
    #[command(subcommand, visible_alias = "pipelines")]
    Pipeline(pipelines::PipelinesCommand),
    /// Manage batches of runs (start one with 'microtome run --each')
    #[command(subcommand)]
    Batches(batches::BatchesCommand),
    /// Start batches on a schedule
    #[command(subcommand)]
    Schedules(schedules::SchedulesCommand),
    /// Watch a folder, upload new files and optionally run a pipeline on them
    Watch(watch::WatchArgs),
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
    Login(accounts::LoginArgs),
    /// Create an account, if the cluster allows self-registration
    Register(accounts::RegisterArgs),
    /// Log out
    Logout,
    /// Show your identity and permissions
    Whoami,
    /// Change your password
    Passwd(accounts::PasswdArgs),
    /// Manage users
    #[command(subcommand)]
    Users(accounts::UsersCommand),
    /// Manage teams
    #[command(subcommand)]
    Teams(accounts::TeamsCommand),
    /// Manage cases, which group a team's related materials
    #[command(subcommand)]
    Cases(accounts::CasesCommand),
    /// Show, export or verify the audit log
    Audit(accounts::AuditArgs),
    /// Create a token with the cluster's secret or signing key, or revoke one
    Token(token::TokenArgs),
    /// Validate a configuration and print the effective settings
    Check(check_config::CheckArgs),
    /// Print the cluster's CA certificate, for --ca and for browsers
    Ca(ca::CaArgs),
    /// Print a shell completion script
    Completions(completions_and_man::CompletionsArgs),
    /// Write the man pages to a folder
    Man(completions_and_man::ManArgs),
}

impl Command {
    /// Whether the command calls the cluster as the logged-in user.
    fn uses_login(&self) -> bool {
        !matches!(
            self,
            Self::Demo(_)
                | Self::Setup(_)
                | Self::Completions(_)
                | Self::Man(_)
                | Self::Coordinator(_)
                | Self::Node(_)
                | Self::Slide(_)
                | Self::Pipeline(pipelines::PipelinesCommand::New(_) | pipelines::PipelinesCommand::Pack(_))
                | Self::Restore(_)
                | Self::Ca(_)
                | Self::Check(_)
                | Self::Login(_)
                | Self::Register(_)
                | Self::Token(token::TokenArgs { act: None, .. })
        )
    }
}

/// Shared state of commands that call a cluster.
pub(crate) struct Context {
    pub(crate) terminal: Terminal,
    pub(crate) client: Client,
    /// The server list as the user gave it. Identifies the cluster in local state.
    pub(crate) named_servers: String,
    pub(crate) servers: Vec<String>,
    tls: TlsConfig,
}

/// How often to check whether the access token needs refreshing.
const REFRESH_INTERVAL: Duration = Duration::from_secs(20);

impl Context {
    fn new(global: GlobalArgs) -> Result<Self, ClientError> {
        let (named_servers, servers) = (global.server.join(","), global.server.clone());
        let tls = global.ca.as_deref().map_or_else(|| Ok(TlsConfig::by_machine()), TlsConfig::by_file)?;
        let token = global.token;
        let client = Client::encrypted(global.server, Arc::new(move || token.clone()), tls.clone());
        let client = client.with_deadline(DEADLINE).with_refused_max(REFUSED_MAX);
        Ok(Self { terminal: Terminal { json: global.json }, client, named_servers, servers, tls })
    }

    /// Uses the saved login for these servers, if there is one, and refreshes it in the background.
    async fn with_login(self) -> anyhow::Result<Self> {
        let Some(credentials) = Credentials::of_user() else { return Ok(self) };
        let Some(login) = credentials.fresh(&self.client, &self.servers).await? else { return Ok(self) };
        let token = Arc::new(RwLock::new(login.access_token.0));
        let current = Arc::clone(&token);
        let source = move || Some(current.read().unwrap_or_else(PoisonError::into_inner).clone());
        let client = Client::encrypted(self.servers.clone(), Arc::new(source), self.tls.clone());
        let client = client.with_deadline(DEADLINE).with_refused_max(REFUSED_MAX);
        let (refreshing, servers) = (client.clone(), self.servers.clone());
        // Long operations such as uploads outlive an access token.
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(REFRESH_INTERVAL).await;
                if let Ok(Some(login)) = credentials.fresh(&refreshing, &servers).await {
                    *token.write().unwrap_or_else(PoisonError::into_inner) = login.access_token.0;
                }
            }
        });
        Ok(Self { client, ..self })
    }

    /// Returns the URL of a page of the web interface.
    pub(crate) fn page_url(&self, path: &str) -> String {
        let base = self.client.servers().into_iter().next().unwrap_or_default();
        format!("{base}{path}")
    }
}

/// Runs the command.
pub(crate) async fn run(program: Cli) -> anyhow::Result<()> {
    if program.command.uses_login() {
        find_misspelt_variables().iter().for_each(|variable| note(&variable.describe()));
    }
    let has_token = program.global.token.as_ref().is_some_and(|token| !token.is_empty());
    let mut context = Context::new(program.global)?;
    if !has_token && program.command.uses_login() {
        context = context.with_login().await?;
    }
    let terminal = context.terminal;
    match program.command {
        Command::Demo(demo) => Box::pin(demo::run(terminal, demo)).await,
        Command::Setup(options) => Box::pin(setup::run(terminal, options)).await,
        Command::Completions(options) => completions_and_man::completions(terminal, &options),
        Command::Man(options) => completions_and_man::man(&options),
        Command::Coordinator(options) => Box::pin(serve::coordinator(terminal, options)).await,
        Command::Node(options) => Box::pin(serve::node(terminal, options)).await,
        Command::Put(put) => Box::pin(put::run(&context, put)).await,
        Command::Import(import) => Box::pin(import::run(&context, import)).await,
        Command::Ls(ls) => materials::list(&context, ls).await,
        Command::Show(show) => materials::show(&context, show).await,
        Command::Get(get) => Box::pin(materials::get(&context, get)).await,
        Command::Export(options) => Box::pin(export::run(&context, options)).await,
        Command::Sites(options) => Box::pin(sites::run(&context, options)).await,
        Command::Replicate(options) => Box::pin(replicate::run(&context, &options)).await,
        Command::Find(options) => find::materials(&context, options).await,
        Command::Rename(options) => move_and_trash::rename(&context, options).await,
        Command::Mv(options) => move_and_trash::move_to_case(&context, options).await,
        Command::Trash(ids) => move_and_trash::trash(&context, ids).await,
        Command::Untrash(ids) => move_and_trash::untrash(&context, ids).await,
        Command::Archive(options) => archive::archive(&context, options).await,
        Command::Unarchive(options) => archive::unarchive(&context, options).await,
        Command::Share(options) => shares::create(&context, options).await,
        Command::S3Key(options) => shares::create_s3_key(&context, options).await,
        Command::Grants(options) => grants::run(&context, options).await,
        Command::Shares => shares::list(&context).await,
        Command::Unshare(options) => shares::revoke(&context, options).await,
        Command::Hold(options) => holds::hold(&context, options).await,
        Command::Release(options) => holds::release(&context, options).await,
        Command::Annotations(command) => annotations::run(&context, command).await,
        Command::Rm(rm) => materials::remove(&context, rm).await,
        Command::Spaces(command) => spaces::run(&context, command).await,
        Command::Nodes => nodes_and_cluster_status::nodes(&context).await,
        Command::Cordon(action) => node_operations::act(&context, Operation::Cordon, action).await,
        Command::Uncordon(action) => node_operations::act(&context, Operation::Uncordon, action).await,
        Command::Maintenance(options) => maintenance::maintain(&context, options).await,
        Command::Drain(action) => node_operations::act(&context, Operation::Drain, action).await,
        Command::Remove(remove) => node_operations::remove(&context, remove).await,
        Command::Rebalance(options) => rebalance::run(&context, options).await,
        Command::Placement(options) => placement::run(&context, options).await,
        Command::Population(options) => population::run(&context, options).await,
        Command::Coordinators(command) => coordinators::run(&context, command).await,
        Command::Backup(options) => backup::run(&context, &options).await,
        Command::Restore(options) => restore_coordinator::run(terminal, options),
        Command::Status(options) => status::run(&context, &options).await,
        Command::Cluster => nodes_and_cluster_status::cluster(&context).await,
        Command::Recover(options) => recover::run(&context, options).await,
        Command::Review(options) => review::run(&context, options).await,
        Command::Run(run) => runs::run(&context, run).await,
        Command::Runs { command } => runs::inspect(&context, command).await,
        Command::Logs(logs) => run_logs::show(&context, logs).await,
        Command::Pause(runs) => runs::act(&context, runs, runs::RunAction::Pause).await,
        Command::Resume(runs) => runs::act(&context, runs, runs::RunAction::Resume).await,
        Command::Cancel(runs) => runs::act(&context, runs, runs::RunAction::Cancel).await,
        Command::Pipeline(command) => Box::pin(pipelines::run(&context, command)).await,
        Command::Batches(command) => batches::run(&context, command).await,
        Command::Schedules(command) => schedules::run(&context, command).await,
        Command::Watch(watch) => Box::pin(watch::run(&context, watch)).await,
        // Handled in `main`, before the runtime starts.
        Command::Confine { .. } => Ok(()),
        Command::Slide(command) => slide::run(terminal, command),
        Command::Ca(ca) => ca::run(terminal, &ca),
        Command::Check(check) => check_config::run(terminal, &check),
        Command::Login(login) => accounts::log_in(&context, login).await,
        Command::Register(options) => accounts::register(&context, options).await,
        Command::Logout => accounts::log_out(&context).await,
        Command::Whoami => accounts::whoami(&context).await,
        Command::Passwd(options) => accounts::passwd(&context, options).await,
        Command::Users(command) => accounts::users(&context, command).await,
        Command::Teams(command) => accounts::teams(&context, command).await,
        Command::Cases(command) => accounts::cases(&context, command).await,
        Command::Audit(options) => accounts::audit(&context, options).await,
        Command::Token(token) => token::run(&context, &token).await,
    }
}

/// Fetches all pages of a list.
async fn fetch_all_pages<T>(
    fetch: impl AsyncFn(PageQuery) -> Result<Page<T>, ClientError>,
) -> Result<Vec<T>, ClientError> {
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
        Cli::command().debug_assert();
    }

    #[test]
    fn global_flags_are_accepted_before_and_after_the_command() {
        let program = Cli::parse_from(["microtome", "ls", "--server", "a:7400,b:7400", "--json"]);
        assert_eq!(program.global.server, ["http://a:7400", "http://b:7400"]);
        assert!(program.global.json);
        assert!(Cli::try_parse_from(["microtome", "--server", "no address", "ls"]).is_err());
        let run = Cli::try_parse_from(["microtome", "run", "tissue", "m-1", "--param", "level"]);
        assert_eq!(run.unwrap_err().exit_code(), 2);
    }
}
