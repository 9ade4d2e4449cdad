//! Copies a space, or the cases of a team, to another cluster.
//!
//! It stores no state of its own, so it can be killed at any time and repeated on any machine. It lists both sides once, and then
//! asks only for their changes. For a whole cluster, see [`standby`].
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `options`, `names`, `bandwidth`, `retries` | what to do; names as they are compared; the limit; pauses |
//! | `lookups`, `listing`, `remote_source`, `file_pair` | what a cluster has; a file at both |
//! | `replicated_from_marker`, `sides`, `site_reports` | which file is a copy; both listings; reports to the clusters |
//! | `plan` | which files differ |
//! | `status` | how far the target is behind |
//! | `replication`, `standby` | the state of one space or team; a whole cluster |
//! | `outbox`, `holds` | what is sent in few requests; holds |
//! | `agreement`, `conflicts`, `results` | which site has changed a field; what both have changed; runs |
//! | `annotations`, `attributes`, `case_pairs`, `moved_files` | work on a file; where a case or file is at the target |
//! | `cases`, `file_work`, `earlier_copies` | the fields of cases; all work on files; copies that stay the same file |
//! | `comparison`, `copy` | from the listings to a plan; the bytes of one file |
//! | `missing_files` | the bytes of all missing files |
//! | `sync_round` | one round |
//! | `follow` | a round after each change |
//!
//! The target has ids and rights of its own, and a team there has its own identity. So this makes ordinary requests, and
//! changes or deletes only files that have a [tie](microtome_proto::copies::Tie) to an original. A copy has its original's
//! identity, and the target remembers the last values on which the two agreed.

mod agreement;
mod annotations;
mod attributes;
mod bandwidth;
mod case_pairs;
mod cases;
mod comparison;
mod conflicts;
mod copy;
mod earlier_copies;
mod file_pair;
mod file_work;
mod follow;
mod holds;
mod listing;
mod lookups;
mod missing_files;
mod moved_files;
mod names;
mod options;
mod outbox;
mod plan;
mod remote_source;
mod replicated_from_marker;
mod replication;
mod results;
mod retries;
mod sides;
mod site_reports;
pub mod standby;
mod status;
mod sync_round;

pub use options::{AT_TARGET, ReplicateOptions};
pub use status::Status;

use super::{context::Context, observer::OnResult};
use agreement::Terms;
use anyhow::bail;
use bandwidth::follow_limit;
use case_pairs::case_pairs;
use cases::copy_cases;
use comparison::{compare, list_sides, open_files};
use file_work::copy_work;
use outbox::Outbox;
use replication::Replication;
use sides::Sides;
use site_reports::{Verdict, source_link};
use status::check_all_verified;
use std::{sync::Arc, time::Duration};
use sync_round::run_round;
use tokio::time::{Instant, sleep};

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
                Box::pin(catch_up(&replication)).await
            }
        }
        Err(error) => {
            report_failed_start(source, &target.servers, options).await;
            Err(error)
        }
    }
}

/// Tells the source that the target, whose addresses are `to`, cannot be used, so that its `status` says so at once.
pub async fn report_failed_start(source: &Context, to: &[String], options: &ReplicateOptions) {
    site_reports::report(source, source_link(options, to), &Verdict::incomplete(None), Duration::ZERO).await;
}

/// Compares both sides, and changes nothing.
pub async fn status(source: &Context, target: &Context, options: &ReplicateOptions) -> anyhow::Result<Status> {
    let replication = Replication::connect(source, target, options, &|_| Ok(())).await?;
    let mut sides = Sides::default();
    list_sides(&replication, &mut sides, true).await?;
    replication.target_takes_work.set(sides.target.position.is_some());
    let terms = Terms { is_dry_run: true, ..Terms::default() };
    let mut outbox = Outbox::default();
    copy_cases(&replication, &mut sides, terms, &mut outbox).await?;
    let open = open_files(&replication, &mut sides);
    let plan = compare(&replication, &sides, open).await?;
    copy_work(&replication, &mut sides, &plan, &plan.pairs, terms, &mut outbox).await?;
    let mut status = outbox.status;
    status.count(&replication.name, &plan, &sides);
    status.lacks_work = sides.source.position.is_none();
    let due = std::mem::take(&mut status.changes);
    let missing_cases = sides.source.cases.len() - case_pairs(&replication, &sides).len();
    status.due =
        missing_cases + plan.moves.len() + due.cases + due.notes + due.annotated + due.renamed + due.attributes;
    Ok(status)
}

/// Runs one round, and further ones while files are being restored from an archive.
async fn catch_up(replication: &Replication<'_>) -> anyhow::Result<()> {
    let mut sides = Sides::default();
    let mut round = run_round(replication, &mut sides, true).await?;
    let mut last_progress = Instant::now();
    while let Some(restore) = &round.restore
        && last_progress.elapsed() < replication.options.restore_timeout
    {
        sleep(restore.retry_after).await;
        let earlier = round.status;
        round = run_round(replication, &mut sides, false).await?;
        if round.status.changes.copied > 0 {
            last_progress = Instant::now();
        }
        round.status.changes.add(earlier.changes);
    }
    (replication.on_status)(&round.status)?;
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
