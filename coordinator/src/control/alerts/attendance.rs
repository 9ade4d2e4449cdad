//! Tells the core which servers answer, and on which machines the coordinators run.

use super::{AlertMonitor, server_health::node_of};
use crate::core::storage::survival::votes::{Attendance, Attendee};
use microtome_proto::Problem;

impl AlertMonitor {
    /// Goes by the coordinators' heartbeats, and asks nobody.
    pub(crate) fn attendance(&self) -> Attendance {
        let group = &self.control.group;
        let mut attendance = Attendance { voters: group.voter_sets(), ..Attendance::default() };
        let coordinators = group.coordinators();
        let state = self.state.lock();
        for coordinator in coordinators {
            let last = state.health.get(&format!("coordinator {}", coordinator.id));
            attendance.coordinators.push(Attendee {
                id: coordinator.id,
                url: coordinator.url,
                machine: last.and_then(|last| last.report.machine.clone()),
                runs: coordinator.live,
            });
        }
        attendance
    }

    /// Asks all servers first, so that one that has stopped a moment ago, or has not caught up, does not count.
    pub(crate) async fn fresh_attendance(&self) -> Result<Attendance, Problem> {
        self.collect_health().await?;
        let mut attendance = self.attendance();
        let state = self.state.lock();
        for attendee in &mut attendance.coordinators {
            let last = state.health.get(&format!("coordinator {}", attendee.id));
            attendee.runs &= last.is_some_and(|last| last.is_current && last.report.entries_behind == Some(0));
        }
        let silent = state.health.iter().filter(|(_, last)| !last.is_current);
        attendance.silent_nodes = silent.filter_map(|(server, _)| node_of(server)).collect();
        Ok(attendance)
    }
}
