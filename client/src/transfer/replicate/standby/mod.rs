//! Keeps a whole second cluster ready.
//!
//! The clusters decide what travels and remember how far they are. This passes pages of records from one to the other, and
//! sends the bytes that either lacks.

mod records;
mod refills;
mod roles;
mod rounds;
mod status;

pub use status::StandbyStatus;

use super::{
    options::{AT_TARGET, ReplicateOptions},
    site_reports::{self, Verdict, source_link},
};
use crate::{
    Client, ClientError,
    transfer::{
        context::Context,
        failure::{Refused, describe},
        observer::OnResult,
    },
};
use anyhow::Context as _;
use microtome_proto::{
    Timestamp,
    site::SiteScope,
    standby::{OwnContents, PageOptions, StandBy, TakeOver, WHOLE_CLUSTER},
};
use roles::Pair;
use std::time::Duration;

/// Returns the scope that [`ReplicateOptions`] need for these functions.
pub fn whole_cluster() -> SiteScope {
    SiteScope::Space(WHOLE_CLUSTER.to_owned())
}

/// Makes the target a standby of the source, and brings it up to date. `on_status` gets the final status or, with
/// `follow`, each new one.
pub async fn run(
    source: &Context,
    target: &Context,
    options: &ReplicateOptions,
    on_status: OnResult<'_, StandbyStatus>,
) -> anyhow::Result<()> {
    let prepared = async {
        let pair = Pair::connect(source, target).await?;
        pair.prepare(options).await?;
        anyhow::Ok(pair)
    };
    match Box::pin(prepared).await {
        Ok(pair) => Box::pin(rounds::run(&pair, options, on_status)).await,
        Err(error) => {
            let verdict = Verdict::incomplete(Some(describe(&error)));
            site_reports::report(source, source_link(options, &target.servers), &verdict, Duration::ZERO).await;
            Err(error)
        }
    }
}

/// Swaps the roles without losing a change. Calling it again finishes what was interrupted.
pub async fn hand_over(
    source: &Context,
    target: &Context,
    options: &ReplicateOptions,
    on_status: OnResult<'_, StandbyStatus>,
) -> anyhow::Result<()> {
    let pair = Pair::connect(source, target).await?;
    if !pair.source_stands_by() {
        // Most of the work is done while people can still make changes.
        run(source, target, options, &|_| Ok(())).await?;
        source.client.stand_by(&StandBy { source: pair.at_target.cluster, contents: OwnContents::HandedOver }).await?;
        source.note("the source refuses changes now, and sends its last ones");
    }
    let pair = Pair::connect(source, target).await?;
    if pair.target_stands_by() {
        Box::pin(rounds::run(&pair, options, &|_| Ok(()))).await.context(
            "neither cluster takes changes until the hand-over is repeated in the direction in which it began",
        )?;
        target.client.take_over(TakeOver::default()).await.context(AT_TARGET)?;
    }
    source.note("the target is in charge now, and the source is its standby");
    run(target, source, &ReplicateOptions { population: None, ..options.clone() }, on_status).await
}

/// Compares both clusters, and changes nothing.
pub async fn status(source: &Context, target: &Context) -> anyhow::Result<StandbyStatus> {
    let pair = Pair::connect(source, target).await?;
    if !pair.target_stands_by() {
        return Err(Refused(format!(
            "the target is not a standby of the source ({}): check --server and --to",
            pair.at_source.cluster
        ))
        .into());
    }
    let options = PageOptions { dry_run: Some(true), ..PageOptions::default() };
    let mut status = StandbyStatus::default();
    status.take_totals(&pair.at_source);
    status.records_behind = records::Pipe::forwards(source, target, options).pass().await?.changed;
    let missing = target.client.missing_files(usize::MAX).await.context(AT_TARGET)?;
    status.count_missing(missing.items.iter());
    status.faults = missing.faults;
    status.awaits_nodes = missing.awaits_nodes;
    if !status.is_up_to_date() {
        let complete_at = last_complete(&target.client).await.context(AT_TARGET)?.unwrap_or_default();
        status.delay_s = Timestamp::now().millis_since(complete_at).div_ceil(1_000);
    }
    Ok(status)
}

/// Returns when a standby last had all records and bytes.
pub async fn last_complete(standby: &Client) -> Result<Option<Timestamp>, ClientError> {
    let sites = standby.sites().await?.items;
    Ok(sites
        .iter()
        .filter(|site| site.settings.link.scope == whole_cluster())
        .filter_map(|site| site.complete_at)
        .max())
}
