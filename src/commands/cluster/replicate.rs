//! `cluster replicate`: copies a whole cluster, a space or the cases of a team, to another cluster.

use super::replicated_policy::{PolicyRefused, Spaces, with_policy};
use crate::{
    commands::{
        Context, GlobalArgs, address_as_typed,
        arguments::names::{self, Names},
    },
    interrupt::Interrupt,
    user_input::values::{from_one_to, parse_duration},
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_client::{
    Destination,
    transfer::replicate::{
        self, AT_TARGET, ReplicateOptions, Status,
        standby::{self, StandbyStatus},
    },
};
use microtome_proto::{
    limits::{LIFE_S_MAX, POPULATION_MAX},
    site::SiteScope,
    wording::period,
};
use std::{path::PathBuf, time::Duration};

/// Replicates a space.
#[derive(Debug, Args)]
pub(crate) struct ReplicateArgs {
    /// Space to copy, instead of --all; --server, --token and --ca select its cluster
    #[arg(required_unless_present_any = ["team", "all"])]
    space: Option<String>,
    /// Keep the target ready as a standby, with all files, cases, users and settings
    #[arg(long, conflicts_with_all = ["space", "team", "to_team", "to_space", "delete", "overwrite"])]
    all: bool,
    /// With --all: after copying, put the target in charge, and make the source its standby
    #[arg(long, requires = "all", conflicts_with_all = ["space", "team", "follow", "status"])]
    hand_over: bool,
    /// Copy the cases of this team instead of a space
    #[arg(long, value_name = "TEAM", conflicts_with_all = ["space", "to_space"], requires = "to_team")]
    team: Option<String>,
    /// Team in the target cluster that gets the cases
    #[arg(long, value_name = "TEAM", requires = "team", conflicts_with = "space")]
    to_team: Option<String>,
    /// URL of the target cluster; separate several with commas
    #[arg(long, value_name = "URL", required = true, value_delimiter = ',', value_parser = address_as_typed)]
    to: Vec<String>,
    /// Space in the target cluster [default: the same name]
    #[arg(long, value_name = "NAME")]
    to_space: Option<String>,
    /// Token for the target; defaults to the one saved by 'microtome login --server URL'
    #[arg(long, value_name = "TOKEN", env = "MICROTOME_TO_TOKEN", hide_env_values = true)]
    to_token: Option<String>,
    /// CA certificates for verifying the target; defaults to the system trust store
    #[arg(long, value_name = "FILE", env = "MICROTOME_TO_CA")]
    to_ca: Option<PathBuf>,
    /// Keep running, and copy files as they arrive
    #[arg(long)]
    follow: bool,
    /// Show what is missing and the delay, and change nothing
    #[arg(long, conflicts_with_all = ["follow", "delete", "overwrite"])]
    status: bool,
    /// How far the copy may fall behind before --status and 'microtome status' fail, such as 30min or 4h; by default
    /// 'microtome status' allows 26h, or 1h with --follow
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    max_delay: Option<Duration>,
    /// How long the target keeps deleted and overwritten copies in its trash
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_keep)]
    keep: u64,
    /// Change and delete copies even if they may be newer than the restored source; end the review there first
    #[arg(long, conflicts_with_all = ["follow", "status"])]
    accept_restore: bool,
    /// Move replicated files to the target's trash once they have left the source
    #[arg(long)]
    delete: bool,
    /// Allow --delete to remove more than half of the replicated files
    #[arg(long, requires = "delete")]
    force: bool,
    /// Also replace files at the target that were not replicated from this space
    #[arg(long)]
    overwrite: bool,
    /// Copy a space although the target shows labels or identifiers that the source hides
    #[arg(long, requires = "space")]
    without_policy: bool,
    /// Number of replicas at the target [default: the target's setting]
    #[arg(long, value_name = "N", value_parser = from_one_to(POPULATION_MAX))]
    population: Option<u32>,
    /// Number of files copied concurrently
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = from_one_to(32_u8))]
    jobs: u8,
    /// Give up if no archived file is restored for this long; --follow waits indefinitely
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    restore_timeout: Duration,
}

fn parse_keep(text: &str) -> Result<u64, String> {
    let seconds = parse_duration(text)?.as_secs();
    (1..=LIFE_S_MAX)
        .contains(&seconds)
        .then_some(seconds)
        .ok_or_else(|| "expected a period from 1 second to 99 years, such as 30d".to_owned())
}

/// Runs the command until it is done or interrupted.
pub(super) async fn run(context: &Context, args: &ReplicateArgs) -> anyhow::Result<()> {
    let from = names::optional(context, args.team.as_deref(), names::team).await?;
    let from = from.map_or_else(|| SiteScope::Space(args.space.clone().unwrap_or_default()), SiteScope::Team);
    let from = if args.all { standby::whole_cluster() } else { from };
    let mut to = args.to_space.clone().map_or_else(|| from.clone(), SiteScope::Space);
    let target = connect_target(context, args).await.context(AT_TARGET);
    if let Some(team) = &args.to_team {
        to = SiteScope::Team(match (&target, names::id(team)) {
            (_, Some(id)) => id,
            (Ok(target), None) => names::team(target, team).await.context(AT_TARGET)?,
            (Err(_), None) => return target.map(drop),
        });
    }
    let ReplicateArgs { follow, max_delay, accept_restore, delete, force, overwrite, population, jobs, .. } = *args;
    let options = ReplicateOptions {
        from,
        to,
        follow,
        max_delay,
        keep_s: args.keep,
        accept_restore,
        delete,
        force,
        overwrite,
        population,
        jobs,
        restore_timeout: args.restore_timeout,
    };
    let source = context.transfers();
    if target.is_err() && !args.status {
        replicate::report_failed_start(&source, &Destination::names(&args.to)?, &options).await;
    }
    let at_target = target?;
    let target = at_target.transfers();
    let names = if args.team.is_some() { Names::of_teams(&context.client).await } else { Names::default() };
    let print = |status: &Status| {
        context.display.suspend(|| context.terminal.record_or_line(status, &names.in_scope(&options.from, status)))
    };
    let print_standby = |status: &StandbyStatus| {
        context.display.suspend(|| context.terminal.record_or_line(status, &status.to_string()))
    };
    if !args.status {
        let scope = names.in_scope(&options.from, &options.from);
        let stopped = || format!("stopped replicating {scope}: run the same command to resume");
        let work = async {
            if args.hand_over {
                standby::hand_over(&source, &target, &options, &print_standby).await
            } else if args.all {
                standby::run(&source, &target, &options, &print_standby).await
            } else if let Some(from) = args.space.as_deref().filter(|_| !args.without_policy) {
                let to = args.to_space.as_deref().unwrap_or(from);
                let spaces = Spaces { source: context, from, target: &at_target, to };
                let outcome = with_policy(&spaces, Box::pin(replicate::run(&source, &target, &options, &print))).await;
                if outcome.as_ref().is_err_and(anyhow::Error::is::<PolicyRefused>) {
                    replicate::report_failed_start(&source, &Destination::names(&args.to)?, &options).await;
                }
                outcome
            } else {
                replicate::run(&source, &target, &options, &print).await
            }
        };
        return Interrupt::listen()?.during(Box::pin(work), stopped).await;
    }
    let delay_s = if args.all {
        let status = standby::status(&source, &target).await?;
        print_standby(&status)?;
        status.delay_s
    } else {
        let status = replicate::status(&source, &target, &options).await?;
        print(&status)?;
        status.delay_s
    };
    if let Some(max) = max_delay.map(|max| max.as_secs()).filter(|max| delay_s > *max) {
        bail!(
            "the delay is longer than {}: check that 'microtome cluster replicate' is running, and its log",
            period(max)
        );
    }
    Ok(())
}

/// The target never gets the source's token or trusts its authorities.
async fn connect_target(source: &Context, args: &ReplicateArgs) -> anyhow::Result<Context> {
    let token = args.to_token.clone().filter(|token| !token.is_empty());
    let target =
        GlobalArgs { server: args.to.clone(), token, ca: args.to_ca.clone(), json: source.terminal.json, yes: false };
    Context::open(target, true).await
}
