//! What the leader concludes from calls that fail, and what it then does and says.

use crate::{
    answers::alerts::delays::AlertDelays,
    data::{commands::command::Command, records::nodes::Nodes, state::reader::TableReader as _},
    storage::{
        calls::{
            CallReport,
            verdicts::{CallFacts, Witness, judge},
        },
        placement::upload_target::NoCandidate,
    },
    tests::{answers::alerts::check, support::*},
};
use microtome_proto::{
    MaterialId, NodeId,
    alert::AlertState,
    internal::{
        Order,
        calls::{CallFailure, FailedCall, address_of},
    },
    node::Availability,
};

/// Five nodes. Coordinator 1 leads, and each of the three shares a machine with the node of its number.
struct Site {
    world: TestCluster,
    n: Vec<NodeId>,
    /// The caller, the number of the called node, and since when its calls fail.
    broken: Vec<(Caller, usize, u64)>,
    /// The numbers of the nodes that send no heartbeats.
    silent: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq)]
enum Caller {
    Coordinator(usize),
    Node(usize),
}

impl Site {
    fn new() -> Self {
        let mut world = TestCluster::new();
        let n = world.nodes(5);
        Self { world, n, broken: Vec::new(), silent: Vec::new() }
    }

    fn node(&self, number: usize) -> NodeId {
        self.n[number - 1].clone()
    }

    fn stored_on(&mut self, numbers: &[usize]) -> MaterialId {
        let nodes: Vec<_> = numbers.iter().map(|number| &self.n[number - 1]).collect();
        self.world.stored(5, 2, &nodes)
    }

    fn cut(&mut self, callers: impl IntoIterator<Item = Caller>, callee: usize) {
        self.broken.extend(callers.into_iter().map(|caller| (caller, callee, self.world.now_ms)));
    }

    fn failed_calls(&self, caller: Caller) -> Vec<FailedCall> {
        let failed = self.broken.iter().filter(|link| link.0 == caller).map(|(_, callee, since_ms)| FailedCall {
            address: address_of(&url_of(*callee)),
            failure: CallFailure::NoAnswer,
            first_age_ms: self.world.now_ms - since_ms,
            last_age_ms: 0,
        });
        failed.collect()
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            let beating: Vec<_> = (1..=5).filter(|number| !self.silent.contains(number)).collect();
            self.world.advance(1, &beating.iter().map(|number| &self.n[number - 1]).collect::<Vec<_>>());
            for number in beating {
                let failed_calls = self.failed_calls(Caller::Node(number));
                let node = self.node(number);
                std::sync::Arc::make_mut(&mut self.world.observations.node_news)
                    .entry(node)
                    .or_default()
                    .failed_calls = failed_calls;
            }
            let verdicts = judge(&self.facts(), &self.world.observations, self.world.now_ms, &self.world.timing);
            self.world.observations.set_calls(verdicts, self.world.now_ms, &self.world.timing);
        }
    }

    fn facts(&self) -> CallFacts {
        let witness = |number| Witness {
            id: number as u64,
            report: CallReport { failed_nodes: self.failed_calls(Caller::Coordinator(number)), ..Default::default() },
            reported_ms: self.world.now_ms,
        };
        let is_cut = |number| self.broken.iter().any(|link| link.0 == Caller::Coordinator(1) && link.1 == number);
        CallFacts {
            leader: 1,
            coordinators: (1..=3).map(|number| (number, format!("http://node-{number}:7400"))).collect(),
            witnesses: (1..=3).map(witness).collect(),
            heard: Default::default(),
            nodes: self.world.view.scan_records::<Nodes>(&[], None).map(Result::unwrap).collect(),
            answers_ms: (1..=5).filter(|it| !is_cut(*it)).map(|it| (self.node(it), self.world.now_ms)).collect(),
        }
    }

    fn availability(&self, number: usize) -> Availability {
        self.world.availability(&self.node(number))
    }

    fn readers_go_to(&self, material: &MaterialId) -> Vec<String> {
        self.world.snapshot().locate(material).unwrap().unwrap().holders
    }

    fn takes_uploads(&self, number: usize) -> bool {
        self.world.candidates(1).unwrap().contains(&self.node(number))
    }

    /// Returns all summaries and remedies.
    fn status(&mut self) -> String {
        self.world.plan();
        let alerts = check(&mut self.world, &mut AlertDelays::default());
        alerts.iter().map(|alert| format!("{}. {}\n", alert.summary, alert.remedy)).collect()
    }
}

fn url_of(number: usize) -> String {
    url(&format!("node-{number}"))
}

#[test]
fn a_node_that_most_cannot_call_gets_no_clients_and_its_files_are_copied() {
    let mut site = Site::new();
    let material = site.stored_on(&[1, 4]);
    let only_there = site.stored_on(&[1]);
    // The leader is on its machine, and still reaches it.
    site.cut([Caller::Coordinator(2), Caller::Coordinator(3)], 1);
    site.pass(3);
    assert_eq!(site.availability(1), Availability::Unreachable);
    assert!(!site.takes_uploads(1));
    assert_eq!(site.readers_go_to(&material), [url_of(4)]);
    assert!(site.world.placement().summary.starts_with("not known while node-1"));

    site.pass(7);
    assert_eq!(site.readers_go_to(&only_there), [url_of(1)]);
    let status = site.status();
    let address = address_of(&url_of(1));
    let fault = format!("coordinator 2 on node-2 and coordinator 3 on node-3 cannot call {address}: no answer");
    assert!(status.contains(&fault) && !status.contains("Start") && !status.contains(" rm "), "{status}");
    assert!(site.world.placement().losses.iter().all(|loss| !loss.is_survived));
    assert_eq!(count_clones(&site.world.plan_and_apply()), 1);

    site.broken.clear();
    site.pass(1);
    assert!(site.takes_uploads(1));
}

#[test]
fn the_leaders_word_alone_keeps_only_uploads_from_a_node() {
    let mut site = Site::new();
    let material = site.stored_on(&[2, 4]);
    site.cut([Caller::Coordinator(1)], 2);
    site.pass(60);
    assert_eq!(site.availability(2), Availability::Up);
    assert!(!site.takes_uploads(2));
    assert_eq!(site.readers_go_to(&material).len(), 2);
    assert!(site.world.plan_and_apply().is_empty());
    assert!(site.status().contains("runs, but coordinator 1 on node-1 cannot call"));
}

#[test]
fn an_upload_is_told_if_all_nodes_are_cut_off() {
    let mut site = Site::new();
    for number in 1..=5 {
        site.cut((1..=3).filter(|caller| *caller != number).map(Caller::Coordinator), number);
    }
    site.pass(3);
    assert_eq!(site.world.candidates(1), Err(NoCandidate::Uncallable));
}

#[test]
fn a_clone_that_fails_between_two_nodes_takes_another_pair_and_condemns_nobody() {
    let mut site = Site::new();
    let material = site.stored_on(&[4]);
    site.world.assign(&material, &site.node(5));
    site.cut([1, 2, 5].map(Caller::Node), 4);
    site.pass(2);
    let cancelled = drop_replica(&material, &site.node(5), site.world.generation(&material, &site.node(5)));
    assert_eq!(site.world.plan_and_apply(), [add(&material, &site.node(3)), cancelled]);
    site.pass(60);
    assert!(site.takes_uploads(4));
    assert!(site.status().contains("and node n-5 on node-5 cannot call"));
}

#[test]
fn a_clone_is_not_offered_a_source_that_it_cannot_call() {
    let mut site = Site::new();
    let material = site.stored_on(&[3, 4]);
    site.world.accept(set_population(&material, 3));
    site.world.assign(&material, &site.node(5));
    site.cut([Caller::Node(5)], 4);
    site.pass(2);
    assert!(!site.world.plan_and_apply().iter().any(|command| matches!(command, Command::DropReplica { .. })));
    let orders = site.world.orders(&site.node(5));
    assert!(matches!(&orders[..], [Order::Copy { sources, .. }] if *sources == [url_of(3)]), "{orders:?}");
}

#[test]
fn calls_that_fail_while_a_node_is_off_say_nothing_about_the_network() {
    let mut site = Site::new();
    site.silent.push(4);
    site.cut([1, 2, 3].map(Caller::Coordinator), 4);
    site.pass(20);
    let status = site.status();
    assert!(status.contains("does not respond to the leader at") && !status.contains("runs, but"), "{status}");
    // Its heartbeat comes before the coordinators' next calls.
    site.silent.clear();
    site.pass(1);
    assert_eq!(site.availability(4), Availability::Up);
}

#[test]
fn a_node_that_answers_but_sends_no_heartbeats_serves_what_no_other_has() {
    let mut site = Site::new();
    let material = site.stored_on(&[4]);
    site.silent.push(4);
    site.pass(20);
    assert_eq!(site.availability(4), Availability::Down);
    assert_eq!(site.readers_go_to(&material), [url_of(4)]);
}

#[test]
fn a_port_that_keeps_closing_gets_a_longer_timeout() {
    let mut site = Site::new();
    for expected in [Availability::Down, Availability::Unreachable] {
        site.cut([1, 2, 3].map(Caller::Coordinator), 4);
        site.pass(15);
        assert_eq!(site.availability(4), expected);
        site.broken.clear();
        site.pass(5);
    }
}

/// An alert that was only waiting for its end came back with another node's fault, and blamed the first node.
#[test]
fn a_new_fault_brings_back_neither_the_text_nor_the_time_of_an_earlier_one() {
    let mut site = Site::new();
    let mut delays = AlertDelays::default();
    site.stored_on(&[4, 5]);
    let mut problems_after = |site: &mut Site, seconds| {
        site.pass(seconds);
        site.world.plan();
        let mut alerts = check(&mut site.world, &mut delays);
        alerts.retain(|alert| alert.state != AlertState::Ending);
        alerts
    };
    site.cut([1, 2, 3].map(Caller::Coordinator), 4);
    problems_after(&mut site, 20);
    assert_eq!(problems_after(&mut site, 70).len(), 2, "the node, and the replicas");
    site.broken.clear();
    assert_eq!(problems_after(&mut site, 5), []);
    site.cut([1, 2, 3].map(Caller::Coordinator), 4);
    let problems = problems_after(&mut site, 5);
    assert_eq!(problems.iter().map(|alert| alert.since).collect::<Vec<_>>(), [site.world.at()], "{problems:?}");
}
