//! Has the oldest deleted files give way when an upload or a repair lacks room.

use super::{
    commands::DeletionCommand,
    records::{GaveWay, KeptBytes, KeptOnNode},
};
use crate::{
    cluster::records::Meta,
    command::Command,
    placement::room::{NodeRoom, Room},
    plan_context::PlanContext,
    replicas::records::ReplicasToDelete,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
    },
    view_context::ClusterSnapshot,
};
use microtome_proto::NodeId;

/// A node reports the room of a deleted replica after this time.
const REPORT_DELAY_MS: u64 = 1_500;
/// If room is lacking again within this time, twice as much is freed, so that small uploads do not wait one by one.
const SHORTAGE_MS: u64 = 20_000;
/// That stops at this fraction of the disk.
const MARGIN_DIVISOR: u64 = 100;

/// What the trash can do for a file that lacks room.
#[derive(Debug, PartialEq)]
pub enum Relief {
    /// Nothing: even an empty trash would not be enough.
    None,
    /// A node has yet to report the room that it is freeing.
    Coming,
    By(Box<Command>),
}

/// A clone that waits for room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LackOfRoom {
    pub(crate) size: u64,
    /// The nodes that have a replica.
    pub(crate) holders: Vec<NodeId>,
}

/// # Errors
/// Fails if the state cannot be read.
pub fn for_upload(snapshot: &ClusterSnapshot<'_>, size: u64) -> Result<Relief, StateError> {
    let statuses = snapshot.statuses()?;
    let ctx = PlanContext::of(snapshot, &statuses)?;
    relief(&ctx, &Room::load(snapshot.view, &statuses)?, size, |_| true)
}

/// Makes room for the most urgent clone that can get some, or else on a node that is full.
pub(crate) fn plan(
    ctx: &PlanContext<'_>,
    room: &Room<'_>,
    clones: &[LackOfRoom],
) -> Result<Option<Command>, StateError> {
    for clone in clones {
        match relief(ctx, room, clone.size, |node| !clone.holders.contains(node.id))? {
            Relief::None => {}
            Relief::Coming => return Ok(None),
            Relief::By(command) => return Ok(Some(*command)),
        }
    }
    // Uploads of unknown length, DICOM instances and runs take room without asking.
    match relief(ctx, room, 1, |node| room.on(node) == 0)? {
        Relief::By(command) => Ok(Some(*command)),
        Relief::None | Relief::Coming => Ok(None),
    }
}

fn relief(
    ctx: &PlanContext<'_>,
    room: &Room<'_>,
    size: u64,
    may_take: impl Fn(&NodeRoom<'_>) -> bool,
) -> Result<Relief, StateError> {
    let candidates: Vec<_> = room.accepting_work().filter(|node| may_take(node)).collect();
    if candidates.is_empty() {
        return Ok(Relief::None);
    }
    let meta = ctx.view.get_record::<Meta>(&())?.unwrap_or_default();
    if meta.suspends_expiry(ctx.at) {
        return Ok(Relief::None);
    }
    let mut best = None;
    for node in candidates {
        if let Some(last) = &meta.gave_way
            && is_freeing(ctx, node, last)
        {
            return Ok(Relief::Coming);
        }
        let lacking = room.lacking(node, size);
        let kept = ctx.view.get_record::<KeptBytes>(node.id)?.unwrap_or_default().bytes;
        if (1..=kept).contains(&lacking) && best.is_none_or(|(least, _)| lacking < least) {
            best = Some((lacking, node));
        }
    }
    let Some((mut wanted, node)) = best else { return Ok(Relief::None) };
    if let Some(last) = meta.gave_way.filter(|last| ctx.at.millis_since(last.at) < SHORTAGE_MS) {
        wanted = wanted.max(last.bytes.saturating_mul(2).min(room.disk(node).total / MARGIN_DIVISOR));
    }
    let mut materials = Vec::new();
    for entry in ctx.view.scan_records::<KeptOnNode>(&key_encoding::node(node.id), None).take(ctx.limits.commands_max) {
        let ((_, _, id), freed) = entry?;
        materials.push(id);
        wanted = wanted.saturating_sub(freed);
        if wanted == 0 {
            break;
        }
    }
    Ok(Relief::By(Box::new(Command::Deletion(DeletionCommand::GiveWay { materials }))))
}

fn is_freeing(ctx: &PlanContext<'_>, node: &NodeRoom<'_>, last: &GaveWay) -> bool {
    if ctx.at.millis_since(last.at) >= SHORTAGE_MS {
        return false;
    }
    let is_deleting = ctx.view.scan_keys::<ReplicasToDelete>(&key_encoding::node(node.id), None).next().is_some();
    is_deleting || node.status.observation.is_none_or(|seen| seen.beat_at < last.at.plus_millis(REPORT_DELAY_MS))
}
