//! The answer in words, for `status` and the page.

use super::{LossesOfKind, Survival, votes::Majority};
use microtome_proto::{placement::FailureDomain, wording::size};

/// With fewer nodes, each has all files already, and none can take over from another.
const NODES_FOR_REPAIR_MIN: usize = 3;

pub(crate) fn count_files(count: u64) -> String {
    format!("{count} file{}", if count == 1 { "" } else { "s" })
}

impl Survival {
    /// Continues "survives". Names the losses that are survived, and what stands in the way of a larger one.
    pub(crate) fn summary(&self) -> String {
        if self.unreadable > 0 {
            return format!("no further loss: {} cannot be read", count_files(self.unreadable));
        }
        if let Some(doubt) = self.doubts.first() {
            return format!("not known {}", doubt.text);
        }
        let survived = self.kinds.iter().filter(|kind| self.survives(kind));
        let mut survived: Vec<_> = survived.map(|kind| format!("any one {}", kind.of.as_str())).collect();
        // The loss of a zone or a machine includes that of a node.
        if survived.len() > 1 {
            survived.pop();
        }
        let mut summary = if survived.is_empty() {
            "possibly not even the loss of one node".to_owned()
        } else {
            format!("the loss of {}", survived.join(" or "))
        };
        if let Some(kind) = self.kinds.iter().rfind(|kind| kind.at_risk > 0 && kind.with_nodes() > 1) {
            summary += &format!(" ({} without a second {})", count_materials(kind.at_risk), kind.of.as_str());
        }
        if !self.has_spare_vote {
            summary += "; no coordinator may fail";
        } else if let Some(loss) = self.kinds.iter().rev().flat_map(LossesOfKind::fatal).next() {
            summary += &format!("; the loss of {} stops the cluster", loss.name);
        }
        summary
    }

    /// Says whether the lost copies could be made again.
    pub(crate) fn room_for_repair(&self) -> String {
        if self.receivers < NODES_FOR_REPAIR_MIN {
            return "none: it takes a third node to replace a lost one".to_owned();
        }
        let mut largest = FailureDomain::Node;
        for kind in self.kinds.iter().rev().filter(|kind| kind.with_nodes() > 1) {
            let worst = kind.losses.iter().max_by_key(|loss| loss.repair_lacks);
            if let Some(loss) = worst.filter(|loss| loss.repair_lacks > 0) {
                return format!("{} too little to replace {}", size(loss.repair_lacks), loss.name);
            }
            largest = kind.of;
        }
        format!("enough to replace any one {}", largest.as_str())
    }

    /// Says how the cluster would have to be set up to survive more.
    pub(crate) fn hints(&self, has_always_had_one_node: bool) -> Vec<String> {
        let mut hints = Vec::new();
        let of = |of| self.kinds.iter().find(|kind| kind.of == of);
        let Some(machines) = of(FailureDomain::Machine) else { return hints };
        let always_stops = |kind: &LossesOfKind| {
            kind.losses.iter().find(|loss| loss.majority == Majority::Lost).map(|loss| loss.name.clone())
        };
        if has_always_had_one_node {
            hints.push(
                "The cluster has only ever had one node, so one copy of a file counts as complete. Its files get their \
                 second copy when a second node joins."
                    .to_owned(),
            );
        } else if machines.with_nodes() == 1 {
            hints.push(
                "The cluster stores everything on one machine. To survive its loss, add a node on another.".to_owned(),
            );
        } else if let Some(machine) = always_stops(machines) {
            hints.push(format!(
                "Work stops without {machine}, because more than half of the coordinators must run. To go on without \
                 any one machine, the cluster needs three coordinators on three machines. Coordinators now: {}.",
                self.voters
            ));
        } else if let Some(zones) = of(FailureDomain::Zone)
            && zones.with_nodes() > 1
            && let Some(zone) = always_stops(zones)
        {
            hints.push(self.hint_about_zone(&zone));
        }
        let lacks_room = |kind: &LossesOfKind| kind.losses.iter().any(|loss| loss.repair_lacks > 0);
        if self.receivers >= NODES_FOR_REPAIR_MIN && self.kinds.iter().any(lacks_room) {
            hints.push(
                "A repair would not fit. It would fill the disks and empty the trash, and files would still lack a copy. \
                 Add a node or a disk, or delete materials."
                    .to_owned(),
            );
        }
        hints
    }

    fn hint_about_zone(&self, zone: &str) -> String {
        if self.voters_without_zone.is_empty() {
            return format!(
                "Work stops without {zone}, because more than half of the coordinators must run. To go on without any \
                 one zone, the cluster needs coordinators in three zones."
            );
        }
        format!(
            "Work may stop without {zone}, because it may have these coordinators too: {}. A coordinator is in the zone of \
             the node on its machine, so run one there and give it a zone.",
            self.voters_without_zone.join(", ")
        )
    }
}

pub(crate) fn count_materials(count: u64) -> String {
    format!("{count} material{}", if count == 1 { "" } else { "s" })
}
