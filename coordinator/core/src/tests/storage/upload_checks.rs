//! Which nodes take uploads when only some have the cluster's upload check.

use crate::{
    answers::alerts::delays::AlertDelays,
    storage::{concatenation::node_choice, placement::upload_target::NoCandidate},
    tests::{answers::alerts::check, support::*},
};
use microtome_proto::{
    NodeId,
    node::{NodeReport, UPLOAD_CHECK_LABEL},
};

const CHECKS: [(&str, &str); 1] = [(UPLOAD_CHECK_LABEL, "true")];

/// Returns a node with the check, and one without.
fn two_nodes() -> (TestCluster, NodeId, NodeId) {
    let mut world = TestCluster::new();
    let checking = world.node("first", None);
    let added = world.node("added", None);
    world.accept(register_labelled("first", None, &CHECKS));
    (world, checking, added)
}

fn complaints(world: &mut TestCluster) -> Vec<String> {
    let alerts = check(world, &mut AlertDelays::default());
    alerts.into_iter().map(|alert| alert.summary).filter(|summary| summary.contains("upload check")).collect()
}

#[test]
fn a_node_without_the_check_takes_replicas_but_no_uploads() {
    let (mut world, checking, added) = two_nodes();
    assert_eq!(world.candidates(1), Ok(vec![checking.clone()]));
    let material = world.stored(1, 2, &[&checking]);
    assert_eq!(world.plan(), [add(&material, &added)]);
    let told = complaints(&mut world);
    assert!(told.len() == 1 && told[0].starts_with("The node added"), "{told:?}");
}

#[test]
fn parts_are_joined_where_the_whole_is_checked() {
    let (mut world, checking, added) = two_nodes();
    let part = world.part(1, &added);
    let snapshot = world.snapshot();
    let found = node_choice::candidates(snapshot.view, &world.observations, &[part], world.now_ms, &world.timing);
    let nodes: Vec<_> = found.unwrap().unwrap().unwrap().into_iter().map(|candidate| candidate.node).collect();
    assert_eq!(nodes, [checking]);
}

#[test]
fn the_check_counts_while_its_only_node_is_down() {
    let (mut world, _, added) = two_nodes();
    world.advance(60, &[&added]);
    assert_eq!(world.candidates(1), Err(NoCandidate::Unchecked));
}

#[test]
fn all_take_uploads_once_all_have_the_check_or_none_has() {
    for (name, labels) in [("added", &CHECKS[..]), ("first", &[])] {
        let (mut world, ..) = two_nodes();
        world.accept(register_labelled(name, None, labels));
        assert_eq!(world.candidates(1).unwrap().len(), 2);
        assert_eq!(complaints(&mut world), [""; 0]);
    }
}

#[test]
fn a_node_that_is_too_old_to_tell_comes_last() {
    let (mut world, checking, old) = two_nodes();
    world.beat_as(&old, NodeReport { protocol: 10, ..report(100 * GIB) });
    assert_eq!(world.candidates(1), Ok(vec![checking, old]));
    assert_eq!(complaints(&mut world), [""; 0]);
}
