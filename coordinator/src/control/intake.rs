//! Has a node check each new slide, and then applies the intake rule.

use super::{Control, leader_timer::LeaderTimer};
use crate::core::{
    data::{
        commands::{command::Command, intake::IntakeCommand},
        records::{
            background::{Job, JobKind},
            intake::PendingIntake,
            materials::Materials,
        },
        state::reader::TableReader as _,
    },
    laboratory::intake::plan::next_step,
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{MaterialId, intake::ScanReport};
use std::time::Duration;
use tokio::{sync::mpsc, time::Instant};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Enough small slides to keep the nodes busy while the first ones keep their keys.
const BATCH_LEN: usize = 1_024;
/// After this, a round begins no further check, so that it reports to `status` and notices a new leader.
const ROUND_MAX: Duration = Duration::from_secs(30);
const CONCURRENT_CALLS: usize = 4;
/// A node checks one slide at a time, and gives way to viewers.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Programs look at a key again after they have written it.
const KEY_KEPT_FOR: Duration = Duration::from_secs(2);

/// A slide, whether it has a key, and its report if it needed one.
type Checked = Result<(MaterialId, bool, Option<ScanReport>), String>;

pub(super) async fn run(control: &Control, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(
        POLL_INTERVAL,
        control,
        Job::new(JobKind::Intake, "slides", "Checking and filing new slides"),
    );
    let mut after = None;
    while timer.tick_in_charge(stop).await {
        let pending = control.group.read(|view| {
            view.scan_keys::<PendingIntake>(&[], after.as_ref()).take(BATCH_LEN).collect::<Result<Vec<_>, _>>()
        });
        let pending = timer.check(pending).unwrap_or_default();
        let (to_decide, checked) = mpsc::unbounded_channel();
        let round = async { tokio::join!(check(control, pending, to_decide), take_in(control, checked, &mut timer)).0 };
        after = stop.run_until_cancelled(Box::pin(round)).await.flatten();
    }
}

/// Returns the slide after which the next round goes on, so that slides on unreachable nodes do not hold up the others.
async fn check(
    control: &Control,
    pending: Vec<MaterialId>,
    to_decide: mpsc::UnboundedSender<Checked>,
) -> Option<MaterialId> {
    let began = Instant::now();
    let in_time = pending.clone().into_iter().take_while(|_| began.elapsed() < ROUND_MAX);
    let mut reports = stream::iter(in_time).map(|id| scan_report(control, id)).buffer_unordered(CONCURRENT_CALLS);
    let mut count = 0;
    while let Some(report) = reports.next().await {
        count += 1;
        if let Some(report) = report {
            to_decide.send(report).ok()?;
        }
    }
    let has_more = count < pending.len() || count == BATCH_LEN;
    if has_more { pending[..count].last().cloned() } else { None }
}

async fn take_in(control: &Control, mut checked: mpsc::UnboundedReceiver<Checked>, timer: &mut LeaderTimer<'_>) {
    let keys_kept_until = Instant::now() + KEY_KEPT_FOR;
    // One decision at a time, because each depends on those before.
    while let Some(report) = checked.recv().await {
        let Some((id, has_key, scan)) = timer.check(report) else { continue };
        let decide = || control.group.read(|view| next_step(view, &id, scan.clone()));
        let mut step = decide();
        if has_key
            && Instant::now() < keys_kept_until
            && matches!(step, Ok(Some(Command::Intake(IntakeCommand::File(_)))))
        {
            tokio::time::sleep_until(keys_kept_until).await;
            step = decide();
        }
        let Some(Some(command)) = timer.check(step) else { continue };
        timer.check(control.group.propose(command).await);
    }
}

/// Returns `None` to try again later, and no report if none is needed.
pub(crate) async fn scan_report(control: &Control, id: MaterialId) -> Option<Checked> {
    let record = control.group.read(|view| view.get_record::<Materials>(&id)).ok()??;
    if record.spec.lineage.continues.is_some() {
        return None;
    }
    let has_key = record.spec.terms.key.is_some();
    if record.scan().is_some() || record.is_archived() {
        return Some(Ok((id, has_key, None)));
    }
    let report = control.ask_a_holder(&id, "scan", CALL_TIMEOUT).await?;
    Some(report.map(|report| (id, has_key, Some(report))))
}
