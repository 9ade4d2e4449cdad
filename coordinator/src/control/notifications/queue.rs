//! Works through the queued notifications, and the queues of spaces. Each recipient has its own line, so one that fails holds up no other.

use super::{
    NotificationContent, NotificationSender, job_of,
    recipient_validation::{MAILTO, SPACE, space_recipient},
    sender::{PAUSE_MAX_MS, TRIES_MAX, retry_at},
};
use crate::{
    control::{Control, leader_timer::LeaderTimer, notifications::sender::DeliveryError},
    core::{
        data::{
            commands::{
                command::Command,
                pipelines::PipelineCommand,
                spaces::{Fate, SpaceCommand, WebhookStep},
            },
            encoding::{key_encoding, stored_records::StateError},
            records::{
                alerts::alert_key,
                background::{Failure, Job, Severity},
                notifications::{NotificationRecord, NotificationSubject, Notifications},
                webhooks::{MessageRecord, SpaceMessages, WebhookQueues},
            },
            state::reader::{StateReader, TableReader as _},
        },
        storage::cluster::lookup::awaits_review,
    },
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use microtome_proto::{Code, Problem, Timestamp, limits::MESSAGES_MAX, webhook::FileMessage};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Recipients that are served at once. Mail servers allow a client few connections.
const MAIL_LINES_MAX: usize = 8;
/// The webhooks of spaces have as many again.
const WEBHOOK_LINES_MAX: usize = 64;
/// The oldest messages of a space that a round looks at.
const SPACE_LINE_LEN: usize = 2_000;
/// Messages that a recipient gets before the others have their turn.
const TURN_LEN: usize = 200;

/// A mail server is given much longer, but `status` tells of the wait.
const SILENCE_MAX: Duration = Duration::from_secs(30);

type Line = Vec<(u64, NotificationRecord)>;

/// Sends due notifications whenever this coordinator is the leader.
pub(crate) async fn send(control: Arc<Control>, sender: Arc<NotificationSender>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL, &control, Job::upkeep("Queueing messages"));
    let mut turns = FuturesUnordered::new();
    let mut busy = BTreeSet::<String>::new();
    loop {
        tokio::select! {
            Some(to) = turns.next() => { busy.remove(&to); continue; }
            goes_on = timer.tick(&stop) => if !goes_on { return },
        }
        // A leader that has lost its quorum could not record the delivery.
        if control.group.linearize().await.is_err() {
            continue;
        }
        let Some(mut lines) = timer.check(lines(&control)) else { continue };
        timer.check(make_room(&control, &mut lines).await);
        lines.extend(timer.check(control.group.read(lines_of_spaces)).into_iter().flatten());
        let mut due: Vec<_> = lines
            .into_iter()
            .filter(|(to, _)| !busy.contains(to) && !is_paused(&control, to))
            .map(|(to, line)| (to, due(line)))
            .collect();
        // Failing recipients and repeated attempts come last, so that they do not block others.
        due.sort_by_cached_key(|(to, line)| {
            let is_failing = control.jobs.failure(&job_of(to)).is_some();
            line.first().map(|(number, message)| (is_failing, message.tries, *number))
        });
        for (to, line) in due {
            if !line.is_empty() && has_free_line(&busy, &to) {
                busy.insert(to.clone());
                turns.push(Box::pin(take_turn(&control, &sender, to, line)));
            }
        }
    }
}

fn lines(control: &Control) -> Result<BTreeMap<String, Line>, StateError> {
    control.group.read(|view| {
        let mut lines = BTreeMap::<_, Line>::new();
        for entry in view.scan_records::<Notifications>(&[], None) {
            let (number, message) = entry?;
            lines.entry(message.to.clone()).or_default().push((number, message));
        }
        Ok(lines)
    })
}

fn lines_of_spaces(view: &dyn StateReader) -> Result<BTreeMap<String, Line>, StateError> {
    let mut lines = BTreeMap::<_, Line>::new();
    // A restored state may be a rehearsal, or have a webhook that was removed since.
    if awaits_review(view)? {
        return Ok(lines);
    }
    for entry in view.scan_records::<WebhookQueues>(&[], None) {
        let (space, queue) = entry?;
        let line = lines.entry(space_recipient(&space)).or_default();
        for entry in view.scan_records::<SpaceMessages>(&key_encoding::text(&space), None).take(SPACE_LINE_LEN) {
            let ((space, number), MessageRecord { event, material, former_id, tries, due_at }) = entry?;
            let subject = NotificationSubject::FileOfSpace(FileMessage { event, space, material, former_id });
            line.push((number, NotificationRecord { to: queue.url.clone(), subject, tries, due_at }));
        }
    }
    Ok(lines)
}

/// A full queue takes no new messages. So beyond half of it, the longest failing line gives up its oldest.
async fn make_room(control: &Control, lines: &mut BTreeMap<String, Line>) -> Result<(), Problem> {
    let count: usize = lines.values().map(Vec::len).sum();
    let failing = lines.iter_mut().filter(|(to, _)| control.jobs.failure(&job_of(to)).is_some());
    if count > MESSAGES_MAX / 2
        && let Some((to, line)) = failing.max_by_key(|(_, line)| line.len())
    {
        let oldest = line
            .drain(..line.len().min(TURN_LEN))
            .map(|(message, _)| Command::Pipeline(PipelineCommand::NotificationSent { message }));
        let given_up = control.group.propose_all(oldest.collect()).await?.len();
        control.jobs.change(&job_of(to), |record| record.given_up += given_up as u64);
    }
    if count >= MESSAGES_MAX {
        return Err(Problem::new(Code::TooManyRequests, format!("{count} messages wait, so only alerts are added")));
    }
    Ok(())
}

/// A time beyond the longest pause stems from a clock that was ahead.
fn is_pending(time: Timestamp) -> bool {
    (1..=PAUSE_MAX_MS).contains(&time.millis_since(Timestamp::now()))
}

fn is_paused(control: &Control, to: &str) -> bool {
    control.jobs.failure(&job_of(to)).and_then(|failure| failure.retry_at).is_some_and(is_pending)
}

fn has_free_line(busy: &BTreeSet<String>, to: &str) -> bool {
    let kind_of = |to: &str| [MAILTO, SPACE].into_iter().find(|prefix| to.starts_with(prefix));
    let lines_max = if to.starts_with(MAILTO) { MAIL_LINES_MAX } else { WEBHOOK_LINES_MAX };
    busy.iter().filter(|other| kind_of(other) == kind_of(to)).count() < lines_max
}

/// Leaves out the messages that wait, and the later ones about the same thing.
fn due(mut line: Line) -> Line {
    let mut waiting = BTreeSet::new();
    line.retain(|(_, message)| {
        let thing = thing_of(&message.subject);
        if is_pending(message.due_at) {
            waiting.insert(thing);
            false
        } else {
            !waiting.contains(&thing)
        }
    });
    line.truncate(TURN_LEN);
    line
}

fn thing_of(subject: &NotificationSubject) -> String {
    match subject {
        NotificationSubject::Run(id) => id.to_string(),
        NotificationSubject::Batch(id) => id.to_string(),
        NotificationSubject::File { name, .. } => name.clone(),
        NotificationSubject::Alert { alert, .. } => alert_key(alert),
        NotificationSubject::CaseComplete { case, .. } => case.to_string(),
        NotificationSubject::Arrival { address, .. } => address.clone(),
        NotificationSubject::FileOfSpace(message) => message.material.to_string(),
    }
}

/// Sends one message after the other, until one has to be tried again. Returns the recipient.
async fn take_turn(control: &Control, sender: &NotificationSender, to: String, line: Line) -> String {
    let job = job_of(&to);
    for (number, message) in line {
        let mut delivery = Box::pin(deliver(control, sender, &job, number, &message));
        let fate = match timeout(SILENCE_MAX, &mut delivery).await {
            Ok(fate) => fate,
            Err(_) => {
                control.jobs.note(&job, Err(Failure::new(Severity::Doubt, "the mail server has not answered yet")));
                delivery.await
            }
        };
        // It is rejected if a space's webhook was removed meanwhile.
        let recorded = control.group.propose(command_for(number, &message.subject, fate)).await;
        if !recorded.is_ok_and(|outcome| outcome.into_result().is_ok()) || matches!(fate, Fate::RetryAt(_)) {
            break;
        }
    }
    to
}

fn command_for(message: u64, subject: &NotificationSubject, fate: Fate) -> Command {
    if let NotificationSubject::FileOfSpace(FileMessage { space, .. }) = subject {
        let step = WebhookStep::Tried { message, fate };
        return Command::Space(SpaceCommand::Webhook { space: space.clone(), step });
    }
    Command::Pipeline(match fate {
        Fate::Done | Fate::GivenUp => PipelineCommand::NotificationSent { message },
        Fate::RetryAt(due_at) => PipelineCommand::NotificationFailed { message, due_at },
    })
}

async fn deliver(
    control: &Control,
    sender: &NotificationSender,
    job: &Job,
    number: u64,
    message: &NotificationRecord,
) -> Fate {
    if sender.is_needless(message) {
        return Fate::Done;
    }
    let cluster = control.group.peers().cluster().map(|cluster| cluster.to_string()).unwrap_or_default();
    let sent = match control.with_snapshot(|snapshot| NotificationContent::of(&snapshot, &message.subject)) {
        Ok(None) => return Fate::Done,
        Ok(Some(content)) => sender.send(&format!("{cluster}.{number}"), &message.to, &content).await,
        Err(error) => Err(DeliveryError::transient(error)),
    };
    control.jobs.note(job, sent.clone().map_err(|error| error.failure));
    let Err(error) = sent else { return Fate::Done };
    if error.is_permanent || message.tries + 1 >= TRIES_MAX {
        control.jobs.change(job, |record| record.given_up += 1);
        return Fate::GivenUp;
    }
    Fate::RetryAt(retry_at(message.tries, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_webhooks_of_spaces_take_no_line_from_others() {
        let busy: BTreeSet<_> = (0..WEBHOOK_LINES_MAX).map(|number| space_recipient(&number.to_string())).collect();
        assert!(!has_free_line(&busy, &space_recipient("lab")));
        for other in ["alerts:slack", "https://hooks.lab.example/run", "mailto:ada@lab.example"] {
            assert!(has_free_line(&busy, other), "{other}");
        }
    }
}
