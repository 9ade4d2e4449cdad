//! Has this coordinator call the nodes, and has the leader [judge](crate::core::storage::calls::verdicts) all calls.

use super::Control;
use crate::core::{
    data::{
        encoding::stored_records::StateError,
        records::nodes::{NodeRecord, Nodes},
        state::reader::{StateReader, TableReader as _},
    },
    storage::calls::verdicts::{CallFacts, judge},
};
use microtome_proto::{NodeId, node::Lifecycle};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const INTERVAL: Duration = Duration::from_secs(1);
/// The time from the start of the calls to the judgement. Those that succeed are back by then.
const ANSWER_WAIT: Duration = Duration::from_millis(250);

impl Control {
    pub(super) async fn call_nodes(&self) {
        loop {
            tokio::time::sleep(INTERVAL - ANSWER_WAIT).await;
            // The planner reports a state that cannot be read.
            let Ok(nodes) = self.group.read(members) else { continue };
            let urls: Vec<_> = nodes.iter().map(|(_, record)| record.url.clone()).collect();
            self.group.peers().node_calls.start_round(&urls);
            tokio::time::sleep(ANSWER_WAIT).await;
            if self.group.leads_in_term().is_some() {
                self.judge_calls(nodes);
            }
        }
    }

    fn judge_calls(&self, nodes: Vec<(NodeId, NodeRecord)>) {
        let ms_ago = |age: Duration| self.now_ms().saturating_sub(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        let mut answers_ms = BTreeMap::new();
        for (id, record) in &nodes {
            if let Some(age) = self.group.peers().node_calls.answer_age(&record.url, &record.instance) {
                answers_ms.insert(id.clone(), ms_ago(age));
            }
        }
        let coordinators = self.group.coordinators();
        let mut heard = self.group.recent_callers();
        heard.extend(coordinators.iter().filter(|one| one.live).map(|one| one.id));
        let facts = CallFacts {
            leader: self.group.id(),
            coordinators: coordinators.into_iter().map(|one| (one.id, one.url)).collect(),
            witnesses: self.group.witnesses(|at: Instant| ms_ago(at.elapsed())),
            heard,
            nodes,
            answers_ms,
        };
        self.observe(|observed| {
            let now_ms = self.now_ms();
            let verdicts = judge(&facts, observed, now_ms, &self.timing);
            observed.set_calls(verdicts, now_ms, &self.timing);
        });
    }
}

fn members(view: &dyn StateReader) -> Result<Vec<(NodeId, NodeRecord)>, StateError> {
    let mut nodes = view.scan_records::<Nodes>(&[], None).collect::<Result<Vec<_>, _>>()?;
    nodes.retain(|(_, record)| record.lifecycle == Lifecycle::Member);
    Ok(nodes)
}
