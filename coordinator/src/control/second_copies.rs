//! Reserves the second copy of an upload, and lets a sender's answer wait for it.

use super::{Control, placement::TRIES_MAX, reservations::ReserveError, room_from_trash::Choice};
use crate::core::{
    answers::standing::Standing,
    data::{
        commands::{command::Command, second_copies::SecondCopyCommand},
        records::materials::{Materials, spec::MaterialSpec},
        state::reader::TableReader as _,
    },
    storage::second_copies::choice::{SecondNode, Wanted},
};
use microtome_proto::{Code, MaterialId, NodeId, Problem, protocol::TWO_COPIES, wording};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A node that goes down changes a standing without a write, so it is also asked for this often.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a request for a file that is there already waits for its second copy. Its client then repeats it.
const REPEAT_PATIENCE: Duration = Duration::from_secs(10);

impl Control {
    pub(super) fn wanted(&self, spec: &MaterialSpec) -> Result<Wanted, Problem> {
        match self.look(|state| Wanted::of(state.view, spec))? {
            // Until all coordinators are upgraded, the file is live with one copy, and only its sender waits.
            Wanted::TwoCopies if self.group.protocol() < TWO_COPIES => Ok(Wanted::SecondCopyLater),
            wanted => Ok(wanted),
        }
    }

    /// Refuses a choice of first nodes if other nodes work, but none has room for the second copy.
    pub(super) fn with_second_copy(&self, choice: Choice, size: u64) -> Result<Choice, Problem> {
        if let Ok([first, ..]) = choice.as_deref()
            && let SecondNode::LacksRoom(_) = self.look(|state| state.second_node(&first.node, size, true, &[]))?
        {
            return Ok(Err(no_room_for_two(size)));
        }
        Ok(choice)
    }

    pub(super) fn second_node_of_new(&self, first: &NodeId, size: u64) -> Result<Option<NodeId>, Problem> {
        self.look(|state| {
            if state.statuses()?.is(first, |status| status.lacks_second_copies()) {
                return Ok(None);
            }
            Ok(match state.second_node(first, size, true, &[])? {
                SecondNode::Found(node) => Some(node),
                SecondNode::Expected | SecondNode::LacksRoom(_) | SecondNode::Nobody => None,
            })
        })
    }

    /// Has the second node reserve its room and begin, or else another. Fails only if none has the room. The planner deals
    /// with every other failure, while the bytes already go to the first node.
    pub(super) async fn reserve_second_copy(&self, id: &MaterialId) -> Result<(), Problem> {
        let mut refused = Vec::new();
        while refused.len() < TRIES_MAX {
            let Some(file) = self.look(|state| state.view.get_record::<Materials>(id))? else { break };
            let Some(first) = file.uploaded_to() else { break };
            let Some(assigned) = self.assignment_of(file.second_copy())? else { break };
            let lacks_room = match self.reserve(id, &assigned, None).await {
                Ok(_) => break,
                Err(ReserveError::Rejected(refusal)) => refusal.code == Code::NoSpace,
                Err(ReserveError::Unreachable(_)) => false,
            };
            refused.push(assigned.node);
            match self.look(|state| state.second_node(&first.node, file.size, false, &refused))? {
                SecondNode::Found(node) => {
                    let command = SecondCopyCommand::Assign { material: id.clone(), node };
                    // It is rejected if the upload has moved meanwhile.
                    self.group.propose(Command::SecondCopy(command)).await?;
                }
                SecondNode::LacksRoom(_) | SecondNode::Nobody if lacks_room => return Err(no_room_for_two(file.size)),
                SecondNode::LacksRoom(_) | SecondNode::Nobody | SecondNode::Expected => break,
            }
        }
        Ok(())
    }

    /// A node of version 0.9.0 answers its sender when its own copy is recorded, so the file must be live by then.
    pub(crate) async fn accept_from_old_node(&self, id: &MaterialId, node: &NodeId) -> Result<(), Problem> {
        let is_old =
            self.observe(|observed| observed.observation(node).is_some_and(|it| it.report.protocol < TWO_COPIES));
        if is_old && self.record(id).is_ok_and(|file| file.arrived_blake3().is_some()) {
            let command = Command::SecondCopy(SecondCopyCommand::GoWithout { material: id.clone() });
            self.group.propose(command).await?.into_result()?;
        }
        Ok(())
    }

    /// Waits for at most `patience` until the sender of an upload may be answered. Fails if it will not be stored.
    pub(crate) async fn until_stored(&self, id: &MaterialId, patience: Duration) -> Result<Standing, Problem> {
        let deadline = Instant::now() + patience;
        let mut applied = self.group.applied();
        let mut recheck_at = Instant::now() + RECHECK_INTERVAL;
        let mut has_reminded = false;
        loop {
            applied.mark_unchanged();
            let standing = self.look(|state| state.standing(id))??;
            if standing != Standing::Waiting || Instant::now() >= deadline {
                return Ok(standing);
            }
            match timeout_at(recheck_at.min(deadline), applied.changed()).await {
                Ok(Ok(())) => continue,
                // The coordinator is stopping.
                Ok(Err(_)) => return Ok(standing),
                Err(_) => recheck_at = Instant::now() + RECHECK_INTERVAL,
            }
            // After a pause of the upload, the second node waits for an order.
            if !std::mem::replace(&mut has_reminded, true)
                && let Ok(file) = self.record(id)
            {
                self.notify_nodes(file.second_copy().map(|replica| &replica.node));
            }
        }
    }

    /// For an answer that says "stored" without a transfer: to a retry, a repeat, or for an empty file.
    pub(crate) async fn require_stored(&self, id: &MaterialId) -> Result<Standing, Problem> {
        match self.until_stored(id, REPEAT_PATIENCE).await? {
            Standing::Waiting => {
                let detail = format!("{id} is on one node, and is still being copied to a second: try again");
                Err(Problem::new(Code::NotReady, detail))
            }
            standing => Ok(standing),
        }
    }
}

fn no_room_for_two(size: u64) -> Problem {
    let detail = format!("the file needs {} of free space on two nodes, and only one has that", wording::size(size));
    Problem::new(Code::NoSpace, detail)
}
