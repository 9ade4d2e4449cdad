//! Global options and command dispatch. Daily verbs stand alone, and the rest is `microtome NOUN VERB`. Each noun has
//! one module.

mod account;
mod arguments;
mod batches;
mod cases;
mod cluster;
mod completions_and_man;
mod coordinators;
mod deletions;
#[cfg(servers)]
mod demo;
pub(crate) mod help;
pub(crate) mod intake;
mod intake_rule;
mod local_server;
#[cfg(all(test, servers))]
mod manual_tests;
mod materials;
mod nodes;
mod pipelines;
mod place_expiry;
mod runs;
mod schedules;
#[cfg(servers)]
mod serve;
mod shares;
#[cfg(servers)]
mod single_server;
mod slides;
mod spaces;
mod status;
pub(crate) mod suggestions;
mod table;
mod teams;
mod undo;
mod users;

use crate::{
    failure,
    terminal::{Terminal, note},
    transfer_display::TransferDisplay,
    user_input::typo_suggestions::find_misspelt_variables,
};
use account::login;
use clap::{
    Args, Parser, Subcommand,
    builder::{OsStringValueParser, TypedValueParser as _},
};
use materials::{daily_verbs, find, put, remove, watch};
use microtome_client::{Client, ClientError, Credentials, Destination, check_address, transfer};
use microtome_proto::internal::timer::Timer;
use std::{
    path::PathBuf,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

/// How long a command retries while the cluster is unavailable, for example during a leader election.
const DEADLINE: Timer = Timer::from_secs(20).in_tests_of("retries", 3);
/// How long a command retries while all connections are refused.
const REFUSED_MAX: Duration = Duration::from_secs(2);

/// Stores whole-slide images on storage nodes and processes them in place.
#[derive(Debug, Parser)]
#[command(name = "microtome", version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_COMMIT"), ")"), propagate_version = true, after_help = failure::HELP)]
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
// Lists these after each command's own options.
#[command(next_display_order = 100)]
struct GlobalArgs {
    /// Address of any coordinator or node, with TLS unless it begins with http:// or is on loopback; separate several
    /// with commas; by default 127.0.0.1:7400
    #[arg(long, global = true, value_name = "URL", env = "MICROTOME_SERVER", value_delimiter = ',',
          value_parser = address_as_typed)]
    server: Vec<String>,
    /// Access token, such as a service account's (see 'microtome users token'); defaults to the one saved by
    /// 'microtome login'
    #[arg(long, global = true, value_name = "TOKEN", env = "MICROTOME_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// CA certificates for verifying HTTPS servers (see 'microtome cluster ca'); defaults to those given at the login,
    /// and the system's
    #[arg(long, global = true, value_name = "FILE", env = "MICROTOME_CA",
          value_parser = OsStringValueParser::new().map(PathBuf::from))]
    ca: Option<PathBuf>,
    /// Print results as JSON on standard output, and errors and notes as JSON lines on standard error
    #[arg(long, global = true)]
    json: bool,
    /// Ask nothing. Without a terminal, this is needed to delete a selection or a whole case or space for good
    #[arg(long, global = true)]
    yes: bool,
}

/// Checks an address, but leaves it to [`Destination`] to add a missing scheme.
fn address_as_typed(text: &str) -> Result<String, ClientError> {
    check_address(text).map(|_| text.to_owned())
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a local demo cluster with a slide
    #[cfg(servers)]
    Demo(demo::DemoArgs),
    /// Show the slides of a folder, without copying them
    #[cfg(servers)]
    Serve(single_server::ServeArgs),
    /// Log in with a password or the identity provider
    Login(login::LoginArgs),
    /// Upload files and folders; repeat it to resume
    Put(put::PutArgs),
    /// Download a material
    Get(daily_verbs::GetArgs),
    /// List materials, or the files in a space
    Ls(daily_verbs::LsArgs),
    /// Search materials by name, barcode, case or uploader
    Find(find::FindArgs),
    /// Delete materials, into the trash
    Rm(remove::RmArgs),
    /// Upload and analyse the new files of a folder
    Watch(watch::WatchArgs),
    /// Run a pipeline where the materials are stored
    Run(runs::RunArgs),
    /// Show whether all is well, and if not, what to do
    Status(status::StatusArgs),
    /// Show, move, hold, import and bring back files
    #[command(subcommand)]
    Materials(materials::MaterialsCommand),
    /// Read local slide files, and exchange annotations
    #[command(subcommand)]
    Slides(slides::SlidesCommand),
    /// Group a team's related materials
    #[command(subcommand)]
    Cases(cases::CasesCommand),
    /// Manage and export spaces, with rights and quotas
    #[command(subcommand)]
    Spaces(spaces::SpacesCommand),
    /// Give out files by share link, or to S3 clients
    #[command(subcommand)]
    Shares(shares::SharesCommand),
    /// Create, install and remove pipelines
    #[command(subcommand)]
    Pipelines(pipelines::PipelinesCommand),
    /// List, follow and control runs
    #[command(subcommand)]
    Runs(runs::RunsCommand),
    /// Follow the runs of a pipeline on many materials
    #[command(subcommand)]
    Batches(batches::BatchesCommand),
    /// Start batches at set times or on events
    #[command(subcommand)]
    Schedules(schedules::SchedulesCommand),
    /// Manage your own account, or log out
    #[command(subcommand)]
    Account(account::AccountCommand),
    /// Manage users and service accounts
    #[command(subcommand)]
    Users(users::UsersCommand),
    /// Manage teams, members and invitations
    #[command(subcommand)]
    Teams(teams::TeamsCommand),
    /// Run, list, drain and remove storage nodes
    #[command(subcommand)]
    Nodes(nodes::NodesCommand),
    /// Run, list, add and remove coordinators
    #[command(subcommand)]
    Coordinators(coordinators::CoordinatorsCommand),
    /// Set up, audit, back up, restore and keep a standby
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// The same as 'nodes serve', for units and containers
    #[cfg(servers)]
    #[command(hide = true)]
    Node(Box<serve::NodeArgs>),
    /// The same as 'coordinators serve', for units and containers
    #[cfg(servers)]
    #[command(hide = true)]
    Coordinator(Box<serve::CoordinatorArgs>),
    /// Print a shell completion script
    #[command(hide = true)]
    Completions(completions_and_man::CompletionsArgs),
    /// Write the man pages to a folder
    #[command(hide = true)]
    Man(completions_and_man::ManArgs),
}

impl Command {
    /// Whether the command calls the cluster as the logged-in user.
    fn uses_login(&self) -> bool {
        match self {
            #[cfg(servers)]
            Self::Cluster(command) => command.uses_login(),
            Self::Login(_)
            | Self::Completions(_)
            | Self::Man(_)
            | Self::Account(account::AccountCommand::Register(_))
            | Self::Slides(slides::SlidesCommand::LocalFile(_)) => false,
            #[cfg(servers)]
            Self::Demo(_)
            | Self::Serve(_)
            | Self::Node(_)
            | Self::Coordinator(_)
            | Self::Coordinators(coordinators::CoordinatorsCommand::Serve(_))
            | Self::Nodes(nodes::NodesCommand::Serve(_) | nodes::NodesCommand::ReplaceDisk(_))
            | Self::Pipelines(pipelines::PipelinesCommand::New(_) | pipelines::PipelinesCommand::Pack(_)) => false,
            _ => true,
        }
    }
}

/// Shared state of commands that call a cluster.
pub(crate) struct Context {
    pub(crate) terminal: Terminal,
    pub(crate) client: Client,
    /// The server list as the user gave it. Identifies the cluster in local state.
    pub(crate) servers: Vec<String>,
    destination: Destination,
    /// Whether a token was given, in place of the saved login.
    has_token: bool,
    display: Arc<TransferDisplay>,
}

/// How often to check whether the access token needs refreshing.
const REFRESH_INTERVAL: Duration = Duration::from_secs(20);

impl Context {
    /// With `uses_login`, the saved login is used unless a token is given.
    async fn open(mut global: GlobalArgs, uses_login: bool) -> anyhow::Result<Self> {
        if global.server.is_empty()
            && let Some(local) = local_server::find()
        {
            global.server.push(local.url);
            global.ca = global.ca.or(local.authorities);
        }
        // A script that was written on Windows leaves a byte-order mark and a carriage return.
        let token = global.token.map(|token| token.trim_start_matches('\u{feff}').trim().to_owned());
        let authority = global.ca.filter(|file| !file.as_os_str().is_empty());
        let has_token = token.as_ref().is_some_and(|token| !token.is_empty());
        let credentials = if uses_login && !has_token { Credentials::of_user() } else { None };
        let destination = Destination::resolve(&global.server, authority.as_deref(), credentials.as_ref())?;
        // A script whose token is missing must not get the rights of whoever is logged in.
        if token.is_some()
            && let Some(credentials) = &credentials
            && credentials.find(destination.login_servers())?.is_some()
        {
            anyhow::bail!(
                "the token in --token or MICROTOME_TOKEN is empty: give one, or unset it to use your saved login"
            );
        }
        let client = destination.client(Arc::new(move || token.clone()));
        let context = Self {
            terminal: Terminal { json: global.json, yes: global.yes },
            client: client.with_deadline(DEADLINE.get()).with_refused_max(REFUSED_MAX),
            servers: Destination::names(&global.server)?,
            destination,
            has_token,
            display: Arc::default(),
        };
        match credentials {
            Some(credentials) => context.with_login(credentials).await,
            None => Ok(context),
        }
    }

    /// Uses the saved login for these servers, if there is one, and refreshes it in the background.
    async fn with_login(self, credentials: Credentials) -> anyhow::Result<Self> {
        let servers = self.destination.login_servers().to_vec();
        let Some(login) = credentials.fresh(&self.client, &servers).await? else { return Ok(self) };
        let token = Arc::new(RwLock::new(login.access_token.0));
        let current = Arc::clone(&token);
        let source = move || Some(current.read().unwrap_or_else(PoisonError::into_inner).clone());
        let client = self.destination.client(Arc::new(source));
        let client = client.with_deadline(DEADLINE.get()).with_refused_max(REFUSED_MAX);
        let refreshing = client.clone();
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

    fn transfers(&self) -> transfer::Context {
        transfer::Context::new(self.client.clone(), &self.servers, Arc::clone(&self.display) as _)
    }
}

/// Runs the command.
pub(crate) async fn run(program: Cli) -> anyhow::Result<()> {
    if program.command.uses_login() {
        find_misspelt_variables().iter().for_each(|variable| note(&variable.describe()));
    }
    let context = &Context::open(program.global, program.command.uses_login()).await?;
    match program.command {
        #[cfg(servers)]
        Command::Demo(options) => Box::pin(demo::run(context.terminal, options)).await,
        #[cfg(servers)]
        Command::Serve(options) => Box::pin(single_server::run(context.terminal, options)).await,
        #[cfg(servers)]
        Command::Node(options) => Box::pin(serve::node(context.terminal, *options)).await,
        #[cfg(servers)]
        Command::Coordinator(options) => Box::pin(serve::coordinator(context.terminal, *options)).await,
        Command::Login(options) => login::log_in(context, options).await,
        Command::Put(options) => Box::pin(put::run(context, options)).await,
        Command::Get(options) => Box::pin(daily_verbs::get(context, options)).await,
        Command::Ls(options) => daily_verbs::list(context, options).await,
        Command::Find(options) => find::materials(context, options).await,
        Command::Rm(options) => remove::run(context, options).await,
        Command::Watch(options) => Box::pin(watch::run(context, options)).await,
        Command::Run(options) => runs::run(context, options).await,
        Command::Status(options) => status::run(context, &options).await,
        Command::Materials(options) => Box::pin(materials::run(context, options)).await,
        Command::Slides(options) => Box::pin(slides::run(context, options)).await,
        Command::Cases(options) => Box::pin(cases::run(context, options)).await,
        Command::Spaces(options) => Box::pin(spaces::run(context, options)).await,
        Command::Shares(options) => Box::pin(shares::run(context, options)).await,
        Command::Pipelines(options) => Box::pin(pipelines::run(context, options)).await,
        Command::Runs(options) => Box::pin(runs::manage(context, options)).await,
        Command::Batches(options) => Box::pin(batches::run(context, options)).await,
        Command::Schedules(options) => Box::pin(schedules::run(context, options)).await,
        Command::Account(options) => Box::pin(account::run(context, options)).await,
        Command::Users(options) => Box::pin(users::run(context, options)).await,
        Command::Teams(options) => Box::pin(teams::run(context, options)).await,
        Command::Nodes(options) => Box::pin(nodes::run(context, options)).await,
        Command::Coordinators(options) => Box::pin(coordinators::run(context, options)).await,
        Command::Cluster(options) => Box::pin(cluster::run(context, options)).await,
        Command::Completions(options) => completions_and_man::completions(context.terminal, &options),
        Command::Man(options) => completions_and_man::man(context.terminal, &options),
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

    /// An argument named like a global option replaces it: `teams accept` sent its invitation as the access token.
    #[test]
    fn no_argument_hides_a_global_option() {
        let cli = Cli::command();
        let mut commands: Vec<_> = cli.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            commands.extend(command.get_subcommands());
            for argument in command.get_arguments().map(clap::Arg::get_id) {
                assert!(cli.get_arguments().all(|global| global.get_id() != argument), "{argument} of {command}");
            }
        }
    }

    #[test]
    fn global_flags_are_accepted_before_and_after_the_command() {
        let program = Cli::parse_from(["microtome", "ls", "--server", "a:7400,b:7400", "--json"]);
        assert_eq!(program.global.server, ["a:7400", "b:7400"]);
        assert!(program.global.json);
        assert!(Cli::try_parse_from(["microtome", "--server", "no address", "ls"]).is_err());
        let run = Cli::try_parse_from(["microtome", "run", "tissue", "m-1", "--param", "level"]);
        assert_eq!(run.unwrap_err().exit_code(), 2);
    }
}
