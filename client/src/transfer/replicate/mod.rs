//! Copies a space, or the cases of a team, to another cluster.
//!
//! It stores no state of its own, so it can be killed at any time and repeated on any machine. It lists both sides once, and then
//! asks only for their changes. For a whole cluster, see [`standby`].

mod agreement;
mod annotations;
mod attributes;
mod case_pairs;
mod cases;
mod comparison;
mod conflicts;
mod copy;
mod earlier_copies;
mod file_work;
mod follow;
mod holds;
mod listing;
mod missing_files;
mod moved_files;
mod outbox;
mod plan;
mod remote_source;
mod replicated_from_marker;
mod results;
mod site_reports;
pub mod standby;
mod status;
mod sync_round;

pub use status::Status;

use super::{
    context::Context,
    failure::{FailureKind, ItemsFailed, WrongUsage},
    observer::OnResult,
};
use crate::{BandwidthLimit, Client};
use agreement::Terms;
use anyhow::{Context as _, bail};
use comparison::Sides;
use microtome_proto::{CaseId, ClusterId, MaterialId, TeamId, site::SiteScope};
use outbox::Outbox;
use replicated_from_marker::Marker;
use site_reports::{SiteReports, Verdict};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

/// Context of the target's errors, whose advice names the options of the source.
pub const AT_TARGET: &str = "at the target (--to, --to-token, --to-ca)";

/// How often the source is asked for its bandwidth limit.
const LIMIT_INTERVAL: Duration = Duration::from_secs(3);

/// What to replicate, and how.
#[derive(Debug, Clone)]
pub struct ReplicateOptions {
    /// The space or team at the source.
    pub from: SiteScope,
    /// That at the target, of the same kind.
    pub to: SiteScope,
    /// Whether to go on, and copy files as they arrive.
    pub follow: bool,
    /// The delay above which the clusters raise an alert.
    pub max_delay: Option<Duration>,
    /// How long the target keeps deleted and overwritten copies in its trash.
    pub keep_s: u64,
    /// Whether to change and delete copies although the source was restored.
    pub accept_restore: bool,
    /// Whether copies go to the trash once their original has left the source.
    pub delete: bool,
    /// Whether more than half of the copies may be deleted.
    pub force: bool,
    /// Whether to replace files at the target that were not replicated from this source.
    pub overwrite: bool,
    /// Number of replicas at the target.
    pub population: Option<u32>,
    /// Number of files copied concurrently.
    pub jobs: u8,
    /// Without `follow`, how long to wait for the next archived file.
    pub restore_timeout: Duration,
}

impl ReplicateOptions {
    fn space(&self) -> Option<&str> {
        if let SiteScope::Space(name) = &self.from { Some(name) } else { None }
    }

    fn to_team(&self) -> Option<&TeamId> {
        if let SiteScope::Team(id) = &self.to { Some(id) } else { None }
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
    options: &'a ReplicateOptions,
    source: &'a Context,
    target: &'a Context,
    on_status: OnResult<'a, Status>,
    source_id: ClusterId,
    target_id: ClusterId,
    /// The name of the source's space or team.
    name: String,
    /// How ties at the source name the target.
    target_peer: String,
    /// False if its token is too weak.
    target_takes_work: Cell<bool>,
    /// The source's cases that this round has created at the target.
    new_cases: RefCell<BTreeSet<CaseId>>,
    /// What has been printed about differences.
    noted: RefCell<BTreeSet<String>>,
    marker: Marker,
    reports: SiteReports<'a>,
    limit: Arc<BandwidthLimit>,
    /// Files that the target's virus scanner has rejected. Later rounds would send all their bytes in vain.
    rejected: RefCell<BTreeSet<MaterialId>>,
}

/// Copies what the target lacks. `on_status` gets the final status or, with `follow`, that of each round.
pub async fn run(
    source: &Context,
    target: &Context,
    options: &ReplicateOptions,
    on_status: OnResult<'_, Status>,
) -> anyhow::Result<()> {
    match Replication::connect(source, target, options, on_status).await {
        Ok(replication) => {
            let _updates = follow_limit(source.client.clone(), Arc::clone(&replication.limit)).await;
            if options.follow {
                Box::pin(follow::run(&replication)).await
            } else {
                Box::pin(replication.catch_up()).await
            }
        }
        Err(error) => {
            report_failed_start(source, &target.servers, options).await;
            Err(error)
        }
    }
}

fn check_all_verified(unverified: u64) -> anyhow::Result<()> {
    if unverified == 0 {
        return Ok(());
    }
    let text = format!(
        "files left out, because they are not yet verified: {unverified}. 'microtome spaces sources' shows when they \
         are ready"
    );
    Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into())
}

/// Keeps `limit` at the source's setting until the handle is dropped.
async fn follow_limit(source: Client, limit: Arc<BandwidthLimit>) -> AbortOnDropHandle<()> {
    update_limit(&source, &limit).await;
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            sleep(LIMIT_INTERVAL).await;
            update_limit(&source, &limit).await;
        }
    }))
}

/// Keeps the last limit if the source does not tell it.
async fn update_limit(source: &Client, limit: &BandwidthLimit) {
    if let Ok(bandwidth) = source.bandwidth().await {
        limit.set(bandwidth.replicate);
    }
}

/// Tells the source that the target, whose addresses are `to`, cannot be used, so that its `status` says so at once.
pub async fn report_failed_start(source: &Context, to: &[String], options: &ReplicateOptions) {
    site_reports::report(source, options.source_link(to), &Verdict::incomplete(None), Duration::ZERO).await;
}

/// Compares both sides, and changes nothing.
pub async fn status(source: &Context, target: &Context, options: &ReplicateOptions) -> anyhow::Result<Status> {
    let replication = Replication::connect(source, target, options, &|_| Ok(())).await?;
    let mut sides = Sides::default();
    replication.list(&mut sides, true).await?;
    replication.target_takes_work.set(sides.target.position.is_some());
    let terms = Terms { is_dry_run: true, ..Terms::default() };
    let mut outbox = Outbox::default();
    replication.copy_cases(&mut sides, terms, &mut outbox).await?;
    let open = replication.open_files(&mut sides);
    let plan = replication.compare(&sides, open).await?;
    replication.copy_work(&mut sides, &plan, &plan.pairs, terms, &mut outbox).await?;
    let mut status = outbox.status;
    status.count(&replication.name, &plan, &sides);
    status.lacks_work = sides.source.position.is_none();
    let due = std::mem::take(&mut status.changes);
    let missing_cases = sides.source.cases.len() - replication.case_pairs(&sides).len();
    status.due =
        missing_cases + plan.moves.len() + due.cases + due.notes + due.annotated + due.renamed + due.attributes;
    Ok(status)
}

impl<'a> Replication<'a> {
    async fn connect(
        source: &'a Context,
        target: &'a Context,
        options: &'a ReplicateOptions,
        on_status: OnResult<'a, Status>,
    ) -> anyhow::Result<Self> {
        if options.space().is_some() == options.to_team().is_some() {
            return Err(WrongUsage("a space is replicated to a space, and a team to a team".to_owned()).into());
        }
        let source_id = source.client.cluster().await?.id;
        let target_id = target.client.cluster().await.context(AT_TARGET)?.id;
        let name = scope_name(&options.from);
        if source_id == target_id && scope_name(&options.to) == name {
            let message =
                "the source and the target are the same space or team of one cluster: check --server and --to";
            return Err(WrongUsage(message.to_owned()).into());
        }
        Ok(Self {
            options,
            source,
            target,
            on_status,
            marker: Marker::new(&source_id, &name),
            target_peer: Marker::new(&target_id, &scope_name(&options.to)).prefix,
            reports: SiteReports::new(source, target, options, &source_id),
            source_id,
            target_id,
            name,
            target_takes_work: Cell::new(false),
            new_cases: RefCell::default(),
            noted: RefCell::default(),
            rejected: RefCell::default(),
            limit: Arc::default(),
        })
    }

    /// Runs one round, and further ones while files are being restored from an archive.
    async fn catch_up(&self) -> anyhow::Result<()> {
        let mut sides = Sides::default();
        let mut round = self.round(&mut sides, true).await?;
        let mut last_progress = Instant::now();
        while let Some(restore) = &round.restore
            && last_progress.elapsed() < self.options.restore_timeout
        {
            sleep(restore.retry_after).await;
            let earlier = round.status;
            round = self.round(&mut sides, false).await?;
            if round.status.changes.copied > 0 {
                last_progress = Instant::now();
            }
            round.status.changes.add(earlier.changes);
        }
        (self.on_status)(&round.status)?;
        round.outcome?;
        match round.restore {
            Some(restore) => bail!(
                "{} archived files were not restored within --restore-timeout ({}): repeat the command later",
                round.status.archived,
                restore.reason
            ),
            None => check_all_verified(round.status.unverified as u64),
        }
    }
}
