//! API representations of materials, runs and nodes.

use crate::{
    data::{commands::command::Command, state::pagination::PresentError},
    people::access::Subject,
    tests::support::*,
};
use microtome_proto::{Code, Generation, material::MaterialState, node::Availability, page::PageQuery, run::RunState};

fn query(limit: u32, cursor: Option<String>) -> PageQuery {
    PageQuery { limit: Some(limit), cursor }
}

#[test]
fn a_materials_state_follows_its_replicas_and_their_nodes() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, generation) = world.upload(5, 2, &n[0]);
    let presented = |world: &TestCluster| world.snapshot().material(&m).unwrap().unwrap();
    let receiving = presented(&world);
    assert_eq!((receiving.state, receiving.population_live), (MaterialState::Receiving, 0));
    assert_eq!(receiving.upload_url, Some(format!("{}/v1/uploads/{m}", url("node-1"))));
    assert_eq!((receiving.view, receiving.replicas[0].offset), (format!("/view/{m}"), None));
    world.beat_receiving(&n[0], &m, generation, 3);
    assert_eq!(presented(&world).replicas[0].offset, Some(3));
    world.beat_receiving(&n[0], &m, Generation(generation.0 + 1), 4);
    assert_eq!(presented(&world).replicas[0].offset, None, "a different generation");
    world.verify(&m, &n[0], generation);
    assert_eq!((presented(&world).state, presented(&world).upload_url), (MaterialState::Degraded, None));
    world.add_replica(&m, &n[1]);
    assert_eq!((presented(&world).state, presented(&world).population_live), (MaterialState::Ready, 2));
    world.advance(3, &[&n[1]]);
    assert_eq!(presented(&world).state, MaterialState::Degraded);
    assert_eq!(presented(&world).replicas.iter().map(|replica| replica.live).collect::<Vec<_>>(), [false, true]);
    world.advance(3, &[]);
    assert_eq!(presented(&world).state, MaterialState::Unavailable);
    world.accept(delete(&m));
    assert_eq!(presented(&world).state, MaterialState::Deleting);
    assert_eq!(world.snapshot().locate(&m).unwrap(), None);
    assert_eq!(world.snapshot().material(&"m-unknown".parse().unwrap()).unwrap(), None);
}

#[test]
fn reads_go_to_the_least_busy_reachable_holder() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(5, 3, &[&n[0], &n[1], &n[2]]);
    let mut busy = report(GIB);
    busy.requests_active = 7;
    world.beat_as(&n[0], busy);
    let holders = |world: &TestCluster| world.snapshot().locate(&m).unwrap().unwrap().holders;
    assert_eq!(holders(&world), ["node-2", "node-3", "node-1"].map(url));
    world.advance(3, &[&n[2]]);
    assert_eq!(holders(&world), [url("node-3")]);
    world.advance(3, &[]);
    assert_eq!(holders(&world).len(), 3, "briefly unreachable nodes are the fallback");
    world.advance(10, &[]);
    assert_eq!(holders(&world).len(), 0);
    let (upload, _) = world.upload(5, 2, &n[1]);
    let receiving = |world: &TestCluster| world.snapshot().locate(&upload).unwrap().unwrap().receiving;
    assert_eq!(receiving(&world), None, "it is down");
    world.beat(&n[1]);
    assert_eq!(receiving(&world), Some(url("node-2")));
}

#[test]
fn without_a_holder_reads_go_to_the_most_advanced_clone() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(5, 3, &[&n[0]]);
    let generations = [world.assign(&m, &n[1]), world.assign(&m, &n[2])];
    for (node, (generation, offset)) in n[1..].iter().zip(generations.into_iter().zip([3, 4])) {
        world.beat_receiving(node, &m, generation, offset);
    }
    let arriving = |world: &TestCluster| world.snapshot().furthest_clone_url(&m).unwrap();
    assert_eq!(arriving(&world), Some(url("node-3")));
    world.advance(4, &[&n[1]]);
    assert_eq!(arriving(&world), Some(url("node-2")), "the other one does not answer");
    world.accept(delete(&m));
    assert_eq!(arriving(&world), None);
}

#[test]
fn lists_are_newest_first_and_cursors_survive_deletions() {
    let mut world = TestCluster::new();
    let n = world.nodes(12);
    let materials: Vec<_> = (0..7).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    let first = world.snapshot().materials_for(&Subject::administrator(), &query(3, None)).unwrap();
    let ids: Vec<_> = first.items.iter().map(|material| material.id.clone()).collect();
    assert_eq!(ids, [&materials[6], &materials[5], &materials[4]].map(Clone::clone));
    // Delete the entry at the cursor and create a new one.
    let generation = world.generation(&materials[4], &n[0]);
    world.accept(delete(&materials[4]));
    world.accept(replica_gone(&materials[4], &n[0], generation));
    world.stored(5, 1, &[&n[0]]);
    let second = world.snapshot().materials_for(&Subject::administrator(), &query(3, first.next_cursor)).unwrap();
    let ids: Vec<_> = second.items.iter().map(|material| material.id.clone()).collect();
    assert_eq!(ids, [&materials[3], &materials[2], &materials[1]].map(Clone::clone));
    let last = world.snapshot().materials_for(&Subject::administrator(), &query(3, second.next_cursor)).unwrap();
    assert_eq!((last.items.len(), last.next_cursor), (1, None));
    let whole = world.snapshot().materials_for(&Subject::administrator(), &query(7, None)).unwrap();
    assert_eq!((whole.items.len(), whole.next_cursor), (7, None), "no empty page follows a full one");

    let nodes = world.snapshot().nodes(&query(11, None)).unwrap();
    assert_eq!(nodes.items[10].id.as_str(), "n-11", "in the order of registration");
    assert_eq!(world.snapshot().nodes(&query(11, nodes.next_cursor)).unwrap().items[0].id.as_str(), "n-12");

    let runs: Vec<_> = (0..11).map(|_| world.submit(&[&materials[0]])).collect();
    let page = world.snapshot().runs(&Subject::administrator(), &query(2, None)).unwrap();
    assert_eq!([&page.items[0].id, &page.items[1].id], [&runs[10], &runs[9]]);
    assert_eq!(world.snapshot().runs(&Subject::administrator(), &query(20, page.next_cursor)).unwrap().items.len(), 9);
}

#[test]
fn invalid_cursors_and_limits_are_rejected() {
    let world = TestCluster::new();
    let rejected = |query: &PageQuery| match world.snapshot().materials_for(&Subject::administrator(), query) {
        Err(PresentError::Query(problem)) => problem.code,
        other => panic!("{other:?}"),
    };
    assert_eq!(rejected(&query(0, None)), Code::BadRequest);
    assert_eq!(rejected(&query(1001, None)), Code::BadRequest);
    for cursor in ["", "zz", "00", "ffffffffffffffffff", "../x"] {
        assert_eq!(rejected(&query(5, Some(cursor.to_owned()))), Code::BadRequest, "{cursor:?}");
    }
}

#[test]
fn a_run_shows_its_progress_and_why_it_waits() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (m, generation) = world.upload(5, 1, &n[0]);
    let run = world.submit(&[&m]);
    let presented = |world: &TestCluster| world.snapshot().run(&Subject::administrator(), &run).unwrap().unwrap();
    assert!(presented(&world).reason.unwrap().contains("still being uploaded"));
    world.verify(&m, &n[0], generation);
    assert!(presented(&world).reason.unwrap().contains("free slot"));
    let attempt = world.assign_run(&run, &n[0]);
    let mut beat = run_beat(&run, attempt);
    beat.bytes_moved = 9;
    world.beat_with(&n[0], report(GIB), Vec::new(), vec![beat]);
    let running = presented(&world);
    assert_eq!((running.state, running.bytes_moved, running.reason), (RunState::Initializing, 9, None));
    assert_eq!(running.progress.label, "half");
    world.accept(Command::RequeueRun { run: run.clone(), attempt, reason: "node n-1 does not answer".to_owned() });
    assert!(presented(&world).reason.unwrap().contains("n-1 does not answer"));
    assert_eq!(presented(&world).progress.label, "", "an ended attempt's progress is ignored");
}

#[test]
fn repair_progress_shows_remaining_bytes_and_time() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let m = world.stored(1000, 2, &[&n[0], &n[1]]);
    world.stored(50, 2, &[&n[1], &n[2]]);
    world.upload(77, 2, &n[1]);
    let calm = world.snapshot().overview().unwrap();
    assert_eq!((calm.nodes, calm.nodes_up, calm.materials, calm.bytes), (3, 3, 3, 1127));
    assert_eq!(world.healing(), Default::default());

    world.advance(10, &[&n[1], &n[2]]);
    let healing = world.healing();
    assert_eq!((healing.materials, healing.copies, healing.bytes_left), (1, 0, 1000));
    assert_eq!(healing.seconds_left, None);
    let generation = world.assign(&m, &n[2]);
    for offset in [0, 100, 200] {
        world.now_ms += 1000;
        world.beat_receiving(&n[2], &m, generation, offset);
        world.beat(&n[1]);
    }
    let healing = world.healing();
    assert_eq!((healing.materials, healing.copies, healing.bytes_left), (1, 1, 800));
    assert_eq!((healing.bytes_per_s, healing.seconds_left), (100.0, Some(8.0)));
    world.verify(&m, &n[2], generation);
    assert_eq!(world.healing(), Default::default());
}

#[test]
fn a_node_shows_its_replica_count() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.stored(5, 2, &[&n[0], &n[1]]);
    world.stored(5, 2, &[&n[0]]);
    let presented = world.snapshot().node(&n[0]).unwrap().unwrap();
    assert_eq!((presented.replicas, presented.availability), (2, Availability::Up));
    assert!(presented.report.is_some() && presented.seen_at == Some(world.at()));
    assert_eq!(world.snapshot().node(&"n-9".parse().unwrap()).unwrap(), None);
}
