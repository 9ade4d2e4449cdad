//! The answer for one machine, which a maintenance asks for.

use super::{Loss, LossesOfKind, Survival, votes::Majority, wording::count_files};
use microtome_proto::{NodeId, node_operation::Amount, placement::FailureDomain};

/// Why a machine must not stop now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Danger {
    pub kind: DangerKind,
    /// What would happen, and why.
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DangerKind {
    /// The leader cannot tell yet.
    Unknown,
    /// It ends when other servers are back, or when copies are complete.
    Passing,
    /// It follows from how the cluster is set up, so waiting does not help.
    Lasting,
}

impl Survival {
    /// Returns `None` if the machine of this member may stop, with all its nodes and coordinators.
    pub fn danger_of_stopping(&self, node: &NodeId) -> Option<Danger> {
        let (machines, loss) = self.machine_of(node)?;
        let danger = |kind, text| Some(Danger { kind, text });
        let stopping = format!("stopping {}", loss.name);
        let unreadable = |count| format!("{stopping} would make {} unreadable", count_files(count));
        if loss.majority == Majority::Lost {
            let text = format!(
                "{stopping} would stop the cluster, because more than half of the coordinators must run. No safe moment \
                 will come until it has three coordinators on three machines"
            );
            return danger(DangerKind::Lasting, text);
        }
        if loss.files.copies > 0 && machines.with_nodes() == 1 {
            let cause = "No safe moment will come until another machine has a node";
            return danger(DangerKind::Lasting, format!("{}. {cause}", unreadable(loss.files.copies)));
        }
        if loss.files_kept_once > 0 {
            let cause = "whose population is 1. No safe moment will come until they get a second copy with 'microtome \
                         materials population 2 --all'";
            return danger(DangerKind::Lasting, format!("{}, {cause}", unreadable(loss.files_kept_once)));
        }
        if loss.majority == Majority::LostForNow {
            let missing = self.missing_voters.join(", ");
            let text = format!("{stopping} would stop the cluster. Away or in maintenance: {missing}");
            return danger(DangerKind::Passing, text);
        }
        if loss.files.copies > 0 {
            let cause = "No other machine that runs, and is not in maintenance, has a copy yet";
            return danger(DangerKind::Passing, format!("{}. {cause}", unreadable(loss.files.copies)));
        }
        // The replicas of its own nodes make no difference.
        let is_relevant = |about: &NodeId| !loss.nodes.contains(about);
        let doubt = self.doubts.iter().find(|doubt| doubt.node.as_ref().is_none_or(is_relevant))?;
        danger(DangerKind::Unknown, format!("whether {stopping} is safe is not known {}", doubt.text))
    }

    /// Returns the files that could not be read without the machine of this member.
    pub fn only_on_machine_of(&self, node: &NodeId) -> Amount {
        self.machine_of(node).map(|(_, loss)| loss.files).unwrap_or_default()
    }

    fn machine_of(&self, node: &NodeId) -> Option<(&LossesOfKind, &Loss)> {
        let machines = self.kinds.iter().find(|kind| kind.of == FailureDomain::Machine)?;
        Some((machines, machines.losses.iter().find(|loss| loss.nodes.contains(node))?))
    }
}
