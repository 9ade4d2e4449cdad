//! Which node scans a source.

use super::facility::Facility;
use microtome_proto::{NodeId, internal::sources::Reach};

const SPACE: &str = "one";

fn poll(lab: &mut Facility, node: &NodeId, reach: Reach) {
    let source = lab.source(SPACE);
    lab.world.observations.sources.entry(SPACE.to_owned()).or_default().note(&source, node, Some(reach));
}

fn set_scanning(lab: &mut Facility, node: Option<&NodeId>) {
    lab.world.observations.sources.get_mut(SPACE).unwrap().set_scanning(node.cloned());
}

fn keeper(lab: &Facility) -> NodeId {
    lab.world.snapshot().keeper(SPACE).unwrap().unwrap()
}

/// The first node scans. Only the second has seen yet that the source has its landmarks.
fn during_a_scan() -> (Facility, [NodeId; 2]) {
    let mut lab = Facility::new(&[SPACE]);
    let [first, second] = ["first", "second"].map(|name| lab.world.node(name, None));
    poll(&mut lab, &first, Reach::default());
    poll(&mut lab, &second, Reach::default());
    assert_eq!(keeper(&lab), first);
    set_scanning(&mut lab, Some(&first));
    poll(&mut lab, &second, Reach { is_familiar: true, ..Reach::default() });
    (lab, [first, second])
}

/// After a rename, another node took over in the middle of a scan, and reported that nothing had changed.
#[test]
fn a_node_keeps_the_source_until_its_scan_ends() {
    let (mut lab, [first, second]) = during_a_scan();
    assert_eq!(keeper(&lab), first);
    set_scanning(&mut lab, None);
    assert_eq!(keeper(&lab), second);
}

#[test]
fn a_node_that_loses_the_source_is_replaced_during_its_scan() {
    let (mut lab, [first, second]) = during_a_scan();
    poll(&mut lab, &first, Reach { problem: Some("it does not answer".to_owned()), ..Reach::default() });
    assert_eq!(keeper(&lab), second);
}
