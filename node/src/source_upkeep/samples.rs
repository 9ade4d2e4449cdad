//! Takes a sample of each file soon after it is listed, and at once of one that somebody uses. No limit on bandwidth applies.

use super::watch::Watch;
use crate::{sources::sample::sample, spawn_helpers::blocking};
use microtome_proto::{
    Problem,
    internal::sources::{CheckPosition, FileTask, SampledFile, SourceMaterial, Upkeep},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// Between two looks for files that somebody uses.
const ROUND: Duration = Duration::from_millis(500);

pub(super) async fn run(watch: &Arc<Watch>) {
    let mut polls = watch.order.subscribe();
    let mut after = None;
    let mut has_more = false;
    loop {
        if !has_more {
            tokio::select! {
                () = watch.samples_due.notified() => has_more = true,
                _ = polls.changed() => {}
            }
        }
        if !watch.keeps() {
            after = None;
            has_more = false;
            continue;
        }
        let _ = take_samples(watch, FileTask::HashWanted, None).await;
        if has_more {
            match take_samples(watch, FileTask::Sample, after.clone()).await {
                Ok(Some(last)) => after = Some(last),
                Ok(None) => has_more = false,
                Err(_) => drop(polls.changed().await),
            }
        }
    }
}

/// Returns the last position that it has seen.
async fn take_samples(
    watch: &Arc<Watch>,
    task: FileTask,
    after: Option<CheckPosition>,
) -> Result<Option<CheckPosition>, Problem> {
    let mut page: Vec<(CheckPosition, SourceMaterial)> = watch.ask(Upkeep::Due { task, after }).await?;
    page.retain(|(_, file)| !file.has_sample);
    if page.is_empty() {
        return Ok(None);
    }
    let place = Arc::clone(&watch.place);
    let sampling = blocking(move || {
        let began = Instant::now();
        let mut sampled = Vec::new();
        let mut last = None;
        for (position, SourceMaterial { material, item, .. }) in page {
            if task == FileTask::Sample {
                place.right_of_way().give_way();
            }
            match sample(&place, &item) {
                Ok(sample) => sampled.push(SampledFile { material, stamp: item.stamp, sample }),
                Err(error) => drop(place.fail(&material, &error)),
            }
            last = Some(position);
            if began.elapsed() > ROUND {
                break;
            }
        }
        Ok((sampled, last))
    });
    let Ok((sampled, last)) = sampling.await else { return Ok(None) };
    if !sampled.is_empty() {
        watch.ask::<()>(Upkeep::Sampled(sampled)).await?;
    }
    Ok(last)
}
