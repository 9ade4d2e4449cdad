//! `replicate`: copies a space, or the cases of a team, to another cluster.
//!
//! The command keeps no state of its own. Each [`sync_round`] lists both sides and copies what the target lacks, so it can
//! be killed at any time and repeated on any machine.

mod cases;
mod comparison;
mod copy;
mod follow;
mod holds_and_annotations;
mod plan;
mod remote_source;
mod replicated_from_marker;
mod site_reports;
mod status;
mod sync_round;

use crate::{
    commands::{Context, GlobalArgs},
    config::parse_duration,
    failure::{Interrupted, WrongUsage},
    terminal::span,
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_client::check_address;
use microtome_proto::{
    ClusterId, MaterialId, TeamId,
    limits::{LIFE_S_MAX, POPULATION_MAX},
    site::{RoundResult, SiteScope},
};
use replicated_from_marker::Marker;
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    path::PathBuf,
    time::Duration,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

/// Context of the target's errors, whose advice names the options of the source.
const AT_TARGET: &str = "at the target (--to, --to-token, --to-ca)";

/// Replicates a space.
#[derive(Debug, Args)]
pub(crate) struct ReplicateArgs {
    /// Space to copy; --server, --token and --ca select its cluster
    #[arg(required_unless_present = "team")]
    space: Option<String>,
    /// Copy the cases of this team instead of a space
    #[arg(long, value_name = "ID", conflicts_with_all = ["space", "to_space"], requires = "to_team")]
    team: Option<TeamId>,
    /// Team in the target cluster that gets the cases
    #[arg(long, value_name = "ID", requires = "team", conflicts_with = "space")]
    to_team: Option<TeamId>,
    /// URL of the target cluster; separate several with commas
    #[arg(long, value_name = "URL", required = true, value_delimiter = ',', value_parser = check_address)]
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
    /// Longest acceptable delay, such as 30m or 4h, for --status and for 'microtome status' [default there: 26h, or 1h
    /// with --follow]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    max_delay: Option<Duration>,
    /// How long the target keeps deleted and overwritten copies in its trash
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_keep)]
    keep: u64,
    /// After a restore of the source and its review, change and delete copies that may be newer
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
    /// Number of replicas at the target [default: the target's setting]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(POPULATION_MAX)))]
    population: Option<u32>,
    /// Number of files copied concurrently
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=32))]
    jobs: u8,
    /// Give up if no archived file is restored for this long; --follow waits indefinitely
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    restore_timeout: Duration,
}

fn parse_keep(text: &str) -> Result<u64, String> {
    let seconds = parse_duration(text)?.as_secs();
    (1..=LIFE_S_MAX).contains(&seconds).then_some(seconds).ok_or_else(|| "expected 1s to 99y".to_owned())
}

impl ReplicateArgs {
    fn source_scope(&self) -> SiteScope {
        self.team.clone().map_or_else(|| SiteScope::Space(self.space.clone().unwrap_or_default()), SiteScope::Team)
    }

    fn target_scope(&self) -> SiteScope {
        let named = self.to_team.clone().map(SiteScope::Team).or_else(|| self.to_space.clone().map(SiteScope::Space));
        named.unwrap_or_else(|| self.source_scope())
    }
}

/// The name of a scope in markers and in the output.
fn scope_name(scope: &SiteScope) -> String {
    match scope {
        SiteScope::Space(name) => plan::normalised(name),
        SiteScope::Team(id) => format!("team:{id}"),
    }
}

/// The two spaces or teams, and the clusters that they are in.
struct Replication<'a> {
    options: &'a ReplicateArgs,
    source: &'a Context,
    target: Context,
    source_id: ClusterId,
    target_id: ClusterId,
    /// The name of the source's space or team.
    name: String,
    /// When `--follow` next compares the annotations of all files.
    annotations_due: Cell<Instant>,
    marker: Marker,
    /// Files that the target's virus scanner has rejected. Later rounds would send all their bytes in vain.
    rejected: RefCell<BTreeSet<MaterialId>>,
}

/// Runs the command until it is done or interrupted.
pub(crate) async fn run(context: &Context, options: &ReplicateArgs) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let work = async {
        let replication = Replication::connect(context, options).await;
        if replication.is_err() && !options.status {
            site_reports::report(context, options.source_link(), RoundResult::Incomplete, Duration::ZERO, None).await;
        }
        let replication = replication?;
        match (options.status, options.follow) {
            (true, _) => replication.show_status().await,
            (false, true) => follow::run(&replication).await,
            (false, false) => replication.catch_up().await,
        }
    };
    tokio::select! {
        ended = Box::pin(work) => ended,
        _ = interrupt.recv() => {
            Err(Interrupted(format!("stopped replicating {}: run the same command to resume", options.source_scope())).into())
        }
    }
}

impl<'a> Replication<'a> {
    async fn connect(source: &'a Context, options: &'a ReplicateArgs) -> anyhow::Result<Self> {
        // The target never gets the source's token or trusts its authorities.
        let token = options.to_token.clone().filter(|token| !token.is_empty());
        let has_token = token.is_some();
        let global =
            GlobalArgs { server: options.to.clone(), token, ca: options.to_ca.clone(), json: source.terminal.json };
        let mut target = Context::new(global).context(AT_TARGET)?;
        if !has_token {
            target = target.with_login().await.context(AT_TARGET)?;
        }
        let source_id = source.client.cluster().await?.id;
        let target_id = target.client.cluster().await.context(AT_TARGET)?.id;
        let name = scope_name(&options.source_scope());
        if source_id == target_id && scope_name(&options.target_scope()) == name {
            let message =
                "the source and the target are the same space or team of one cluster: check --server and --to";
            return Err(WrongUsage(message.to_owned()).into());
        }
        Ok(Self {
            options,
            source,
            target,
            marker: Marker::new(&source_id, &name),
            source_id,
            target_id,
            name,
            annotations_due: Cell::new(Instant::now()),
            rejected: RefCell::default(),
        })
    }

    async fn show_status(&self) -> anyhow::Result<()> {
        let status = status::Status::of(&self.name, &self.compare(self.list(true).await?).await?);
        status.print(self.source.terminal)?;
        if let Some(max) = self.options.max_delay.map(|max| max.as_secs()).filter(|max| status.delay_s > *max) {
            bail!(
                "the delay is longer than {}: check that 'microtome cluster replicate' is running, and its log",
                span(max)
            );
        }
        Ok(())
    }

    /// Runs one round, and further ones while files are being restored from an archive.
    async fn catch_up(&self) -> anyhow::Result<()> {
        let mut round = self.round(true).await?;
        let mut last_progress = Instant::now();
        while let Some(restore) = &round.restore
            && last_progress.elapsed() < self.options.restore_timeout
        {
            sleep(restore.retry_after.max(round.pause)).await;
            let earlier = round.status;
            round = self.round(false).await?;
            if round.status.changes.copied > 0 {
                last_progress = Instant::now();
            }
            round.status.changes.add(earlier.changes);
        }
        round.status.print(self.source.terminal)?;
        round.outcome?;
        match round.restore {
            Some(restore) => bail!(
                "{} archived files were not restored within --restore-timeout ({}): repeat the command later",
                round.status.archived,
                restore.reason
            ),
            None => Ok(()),
        }
    }
}
