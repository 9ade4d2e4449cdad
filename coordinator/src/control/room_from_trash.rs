//! Lets an upload that lacks room wait until the trash has made it.

use super::{Control, unreadable};
use crate::core::{
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            outcome::Outcome,
        },
        records::actor::Actor,
    },
    storage::trash::room::{Demand, for_upload, has_room_to_give},
};
use microtome_proto::{Code, NodeId, Problem, Timestamp, node::Candidate};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// How long a request waits for a node to report the room that it has freed. After that, its client repeats it.
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Room that was just freed may show in no report for a moment. So an upload waits this long before it frees more,
/// or gives up.
const SETTLING_TIME: Duration = Duration::from_secs(1);
/// An upload that has found room is in the state a moment later.
const TURN_INTERVAL: Duration = Duration::from_millis(10);

/// The best nodes for an upload, in order and never empty, or the reason why there are none.
pub(super) type Choice = Result<Vec<Candidate>, Problem>;

/// The sizes of the uploads whose room the state does not count yet, in the order of their arrival.
#[derive(Default)]
pub(super) struct RoomQueue(Mutex<BTreeMap<u64, u64>>);

/// Keeps later uploads from the room that this one needs. Drop it once the upload is assigned to its node.
pub(super) struct PlaceInQueue<'a> {
    queue: &'a RoomQueue,
    number: u64,
}

impl RoomQueue {
    fn join(&self, size: u64) -> PlaceInQueue<'_> {
        let mut sizes = self.0.lock();
        let number = sizes.last_key_value().map_or(0, |(last, _)| last + 1);
        sizes.insert(number, size);
        PlaceInQueue { queue: self, number }
    }
}

impl PlaceInQueue<'_> {
    fn ahead(&self) -> Vec<u64> {
        self.queue.0.lock().range(..self.number).map(|(_, size)| *size).collect()
    }
}

impl Drop for PlaceInQueue<'_> {
    fn drop(&mut self) {
        self.queue.0.lock().remove(&self.number);
    }
}

/// Returns when a request that begins now stops waiting for room.
pub(super) fn deadline() -> Instant {
    Instant::now() + WAIT_MAX
}

impl Control {
    /// Repeats `choose` while it lacks room that the trash can make. Nothing gives way unless the upload `is_needed`.
    pub(super) async fn with_room(
        &self,
        demand: Demand<'_>,
        deadline: Instant,
        choose: impl Fn() -> Result<Choice, Problem>,
        is_needed: impl Fn(&NodeId) -> Result<bool, Problem>,
    ) -> Result<(Choice, PlaceInQueue<'_>), Problem> {
        let place = self.room_queue.join(demand.size);
        let mut may_free_at = Instant::now();
        let mut may_refuse_at = Instant::now();
        let mut freeing_nodes = Vec::new();
        loop {
            let ahead = place.ahead();
            let is_late = Instant::now() > deadline;
            let mut choice = choose()?;
            if demand.has_second_copy {
                choice = self.with_second_copy(choice, demand.size)?;
            }
            let reason = match choice {
                Ok(best) => {
                    let wanted = ahead.iter().copied().fold(demand.size, u64::saturating_add);
                    if is_late || best.first().is_none_or(|first| first.room >= wanted) {
                        return Ok((Ok(best), place));
                    }
                    sleep(TURN_INTERVAL).await;
                    continue;
                }
                Err(reason) => reason,
            };
            // With a conflict, only nodes that the sender has ruled out have room.
            if !matches!(reason.code, Code::NoSpace | Code::Conflict) {
                return Ok((Err(reason), place));
            }
            let relief = self.with_snapshot(|snapshot| for_upload(&snapshot, demand, &ahead));
            let relief = match relief.map_err(|error| unreadable(&error))? {
                Some(relief) if is_needed(&relief.node)? => relief,
                // The files that gave way have left the state, and their node has yet to report the room.
                None if Instant::now() < may_refuse_at => {
                    self.notify_nodes(&freeing_nodes);
                    sleep(POLL_INTERVAL).await;
                    continue;
                }
                _ => return Ok((Err(reason), place)),
            };
            if is_late {
                return Err(giving_way());
            }
            if !relief.commands.is_empty() && Instant::now() >= may_free_at {
                for command in relief.commands {
                    self.group.propose(command).await?.into_result()?;
                }
                may_free_at = Instant::now() + SETTLING_TIME;
            }
            may_refuse_at = Instant::now() + SETTLING_TIME;
            // Its heartbeat fetches the orders to delete, and the next one reports the room.
            freeing_nodes = [relief.node].into_iter().chain(relief.second).collect();
            self.notify_nodes(&freeing_nodes);
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Tries a command without proposing it. Fails as it would, and returns `false` for a repeated request.
    pub(super) fn would_create(&self, by: Option<&Actor>, command: Command) -> Result<bool, Problem> {
        let proposal = Proposal { at: Timestamp::now(), by: by.cloned(), command };
        let (_, outcome) = self.group.read(|view| apply(view, &proposal)).map_err(|error| unreadable(&error))?;
        Ok(!matches!(outcome.into_result()?, Outcome::Material { existed: true, .. }))
    }

    /// Whether nodes have refused for lack of room although the trash has some. Other work was faster then.
    pub(super) fn is_passing(&self, refusal: &Problem) -> Result<bool, Problem> {
        if refusal.code != Code::NoSpace {
            return Ok(false);
        }
        self.with_snapshot(|snapshot| has_room_to_give(&snapshot)).map_err(|error| unreadable(&error))
    }

    /// Turns such a refusal into the request to try again.
    pub(super) fn unless_passing(&self, refusal: Problem) -> Problem {
        match self.is_passing(&refusal) {
            Ok(true) => giving_way(),
            Ok(false) => refusal,
            Err(problem) => problem,
        }
    }

    /// Waits for a node to report why it has refused.
    pub(super) async fn await_report(&self, node: &NodeId) {
        self.notify_nodes([node]);
        sleep(2 * POLL_INTERVAL).await;
    }
}

fn giving_way() -> Problem {
    Problem::new(Code::NotReady, "files in the trash are giving way to this upload: try again")
}
