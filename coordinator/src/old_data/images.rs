//! Has nodes read the images again that a version before 0.7.0 has inspected, to learn whether they show tissue.

use crate::{
    control::{
        Control,
        leader_timer::LeaderTimer,
        upload_inspections::{BATCH_LEN, POLL_INTERVAL, inspect_all},
    },
    core::{
        data::{
            records::{background::Job, materials::Materials},
            state::reader::TableReader as _,
        },
        storage::materials::pending_inspections::is_pending,
    },
};
use tokio_util::sync::CancellationToken;

/// Records that one round searches.
const SEARCHED_PER_ROUND: usize = 1024;

/// Walks through the materials until no image from before the upgrade is left. In the queue, they would hold up new uploads.
pub(crate) async fn inspect(control: &Control, stop: &CancellationToken) {
    let mut timer =
        LeaderTimer::every(POLL_INTERVAL, control, Job::upkeep("Inspecting the images of earlier versions"));
    let (mut after, mut has_found_any) = (None, false);
    while timer.tick_in_charge(stop).await {
        let records = control.group.read(|view| {
            view.scan_records::<Materials>(&[], after.as_ref()).take(SEARCHED_PER_ROUND).collect::<Result<Vec<_>, _>>()
        });
        let Some(records) = timer.check(records) else {
            continue;
        };
        after = records.get(SEARCHED_PER_ROUND - 1).map(|(id, _)| id.clone());
        let older = records.into_iter().filter(|(_, record)| record.content.is_some() && is_pending(record));
        for batch in older.map(|(id, _)| id).collect::<Vec<_>>().chunks(BATCH_LEN) {
            has_found_any = true;
            timer.check(stop.run_until_cancelled(Box::pin(inspect_all(control, batch.to_vec()))).await.transpose());
        }
        if after.is_none() && !std::mem::take(&mut has_found_any) {
            return;
        }
    }
}
