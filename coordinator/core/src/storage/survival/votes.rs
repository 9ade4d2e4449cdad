//! Whether the coordinators keep their majority after a loss.
//!
//! A coordinator has no labels. It is on the machine, and in the zone, of each node that has its host name or runs on its
//! kernel. If no such node names a zone, it may be in any, and so counts as lost with each.

use crate::storage::{placement::room::Room, replicas::exposure::Absences};
use microtome_proto::{CoordinatorId, NodeId, internal::calls::host_of, node::MACHINE_LABEL, placement::FailureDomain};
use std::collections::{BTreeMap, BTreeSet};

/// What the leader knows about the servers, besides the nodes' heartbeats.
#[derive(Debug, Clone, Default)]
pub struct Attendance {
    pub coordinators: Vec<Attendee>,
    /// Each of these sets needs a majority. There are two while the coordinators are being changed.
    pub voters: Vec<BTreeSet<CoordinatorId>>,
    /// The nodes that have just failed to answer, although their heartbeats may not be overdue yet.
    pub silent_nodes: BTreeSet<NodeId>,
}

/// A coordinator.
#[derive(Debug, Clone)]
pub struct Attendee {
    pub id: CoordinatorId,
    pub url: String,
    /// The id of its kernel, which is the default of a node's label `machine`.
    pub machine: Option<String>,
    /// Whether it follows the leader.
    pub runs: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Majority {
    #[default]
    Kept,
    /// Only because other coordinators are away.
    LostForNow,
    /// Even if all others run.
    Lost,
}

/// A voter and where it stands.
struct Seat<'a> {
    attendee: &'a Attendee,
    /// It runs, and its machine is not in maintenance.
    is_present: bool,
    /// The nodes on its machine.
    on_machine: BTreeSet<&'a NodeId>,
    /// The nodes in its zone, if that is known.
    in_zone: Option<BTreeSet<&'a NodeId>>,
}

pub(super) struct Votes<'a> {
    seats: Vec<Seat<'a>>,
    voters: &'a [BTreeSet<CoordinatorId>],
}

impl<'a> Votes<'a> {
    pub(super) fn of(attendance: &'a Attendance, room: &Room<'a>, absences: &Absences) -> Self {
        let mut seats = Vec::new();
        for attendee in &attendance.coordinators {
            if attendance.voters.iter().any(|voters| voters.contains(&attendee.id)) {
                seats.push(Seat::of(attendee, room, absences));
            }
        }
        Self { seats, voters: &attendance.voters }
    }

    pub(super) fn count(&self) -> usize {
        self.seats.len()
    }

    /// After the loss of the zone, machine or node that has these nodes.
    pub(super) fn without(&self, of: FailureDomain, nodes: &[NodeId]) -> Majority {
        let has_any = |beside: &BTreeSet<&NodeId>| nodes.iter().any(|node| beside.contains(node));
        match of {
            FailureDomain::Zone => self.majority_without(|seat| seat.in_zone.as_ref().is_none_or(has_any)),
            FailureDomain::Machine => self.majority_without(|seat| has_any(&seat.on_machine)),
            FailureDomain::Node => Majority::Kept,
        }
    }

    /// Returns the name of each machine that has only coordinators, and what its loss does.
    pub(super) fn without_machines_that_have_no_node(&self) -> Vec<(String, Majority)> {
        let mut machines = BTreeMap::new();
        for seat in self.seats.iter().filter(|seat| seat.on_machine.is_empty()) {
            machines.entry(seat.machine()).or_insert(seat.attendee.id);
        }
        let loss = |(machine, id)| {
            (format!("the machine of coordinator {id}"), self.majority_without(|seat| seat.machine() == machine))
        };
        machines.into_iter().map(loss).collect()
    }

    pub(super) fn has_spare(&self) -> bool {
        let may_fail = |one: &Seat<'_>| self.majority_without(|seat| seat.attendee.id == one.attendee.id);
        self.seats.iter().all(|seat| may_fail(seat) == Majority::Kept)
    }

    pub(super) fn missing(&self) -> Vec<String> {
        self.seats.iter().filter(|seat| !seat.is_present).map(Seat::name).collect()
    }

    pub(super) fn without_zone(&self) -> Vec<String> {
        self.seats.iter().filter(|seat| seat.in_zone.is_none()).map(Seat::name).collect()
    }

    fn majority_without(&self, is_lost: impl Fn(&Seat<'_>) -> bool) -> Majority {
        if self.is_majority(|seat| seat.is_present && !is_lost(seat)) {
            Majority::Kept
        } else if self.is_majority(|seat| !is_lost(seat)) {
            Majority::LostForNow
        } else {
            Majority::Lost
        }
    }

    fn is_majority(&self, votes: impl Fn(&Seat<'_>) -> bool) -> bool {
        self.voters.iter().all(|voters| {
            let cast = self.seats.iter().filter(|seat| voters.contains(&seat.attendee.id) && votes(seat));
            2 * cast.count() > voters.len()
        })
    }
}

impl<'a> Seat<'a> {
    fn of(attendee: &'a Attendee, room: &Room<'a>, absences: &Absences) -> Self {
        let host = host_of(&attendee.url);
        let mut machines = BTreeSet::new();
        for node in room.nodes() {
            let record = &node.status.record;
            let shares_kernel =
                attendee.machine.is_some() && record.labels.get(MACHINE_LABEL) == attendee.machine.as_ref();
            if shares_kernel || host_of(&record.url).eq_ignore_ascii_case(&host) {
                machines.insert(node.site.machine);
            }
        }
        let mut on_machine = BTreeSet::new();
        let mut zones = BTreeSet::new();
        for node in room.nodes().iter().filter(|node| machines.contains(&node.site.machine)) {
            on_machine.insert(node.id);
            if node.status.record.zone.is_some() {
                zones.insert(node.site.zone);
            }
        }
        let in_zone = room.nodes().iter().filter(|node| zones.contains(&node.site.zone)).map(|node| node.id);
        Self {
            attendee,
            is_present: attendee.runs && !on_machine.iter().any(|node| absences.is_stopping(node)),
            on_machine,
            in_zone: if zones.is_empty() { None } else { Some(in_zone.collect()) },
        }
    }

    fn machine(&self) -> String {
        self.attendee.machine.clone().unwrap_or_else(|| host_of(&self.attendee.url))
    }

    fn name(&self) -> String {
        format!("coordinator {} on {}", self.attendee.id, host_of(&self.attendee.url))
    }
}
