//! `replicate`: copies a space to another cluster.
//!
//! The command keeps no state of its own. Each [`sync_round`] lists both spaces and copies what the target lacks, so it can
//! be killed at any time and repeated on any machine.

mod copy;
mod follow;
mod plan;
mod remote_source;
mod replicated_from_marker;
mod status;
mod sync_round;

use super::{Context, GlobalArgs};
use crate::{
    config::parse_duration,
    failure::{Interrupted, WrongUsage},
    terminal::span,
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_client::check_address;
use microtome_proto::{MaterialId, limits::POPULATION_MAX};
use replicated_from_marker::Marker;
use std::{cell::RefCell, collections::BTreeSet, path::PathBuf, time::Duration};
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
    space: String,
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
    /// With --status, fail if the delay is longer than this, such as 30m or 4h
    #[arg(long, value_name = "TIME", requires = "status", value_parser = parse_duration)]
    max_delay: Option<Duration>,
    /// Delete replicated files at the target once they have left the source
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

/// The two spaces, and the clusters that they are in.
struct Replication<'a> {
    options: &'a ReplicateArgs,
    source: &'a Context,
    target: Context,
    target_space: &'a str,
    marker: Marker,
    /// Files that the target's virus scanner has rejected. Later rounds would send all their bytes in vain.
    rejected: RefCell<BTreeSet<MaterialId>>,
}

/// Runs the command until it is done or interrupted.
pub(crate) async fn run(context: &Context, options: &ReplicateArgs) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let work = async {
        let replication = Replication::connect(context, options).await?;
        match (options.status, options.follow) {
            (true, _) => replication.show_status().await,
            (false, true) => follow::run(&replication).await,
            (false, false) => replication.catch_up().await,
        }
    };
    tokio::select! {
        ended = Box::pin(work) => ended,
        _ = interrupt.recv() => {
            Err(Interrupted(format!("stopped replicating '{}': run the same command to resume", options.space)).into())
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
        let target_space = options.to_space.as_ref().unwrap_or(&options.space);
        if source_id == target_id && plan::normalised(target_space) == plan::normalised(&options.space) {
            let message = "the source and the target are the same space of the same cluster: check --server and --to";
            return Err(WrongUsage(message.to_owned()).into());
        }
        Ok(Self {
            options,
            source,
            target,
            target_space,
            marker: Marker::new(&source_id, &options.space),
            rejected: RefCell::default(),
        })
    }

    async fn show_status(&self) -> anyhow::Result<()> {
        let status = status::Status::of(&self.options.space, &self.compare(true).await?);
        status.print(self.source.terminal)?;
        if let Some(max) = self.options.max_delay.map(|max| max.as_secs()).filter(|max| status.delay_s > *max) {
            bail!("the delay is longer than {}: check that 'microtome replicate' is running, and its log", span(max));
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
