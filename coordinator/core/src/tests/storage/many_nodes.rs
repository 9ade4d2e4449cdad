//! The shortcuts for large clusters give what the long ways give.

use crate::{
    data::state::reader::StateReader as _,
    storage::placement::{
        node_preference::NodePreference,
        upload_target::{best_candidates, candidates},
    },
    tests::support::*,
};
use microtome_proto::{material::CreateMaterial, node::Scheduling};

#[test]
fn the_kept_nodes_follow_the_state() {
    let mut world = TestCluster::new();
    let n = world.nodes(12);
    let mut is_kept_after = |change: &dyn Fn(&mut TestCluster)| {
        world.directory = Some(world.view.nodes().unwrap());
        change(&mut world);
        let Some(kept) = &world.directory else { return false };
        assert_eq!(*kept, world.view.nodes().unwrap());
        true
    };
    assert!(is_kept_after(&|world| drop(world.stored(5, 2, &[&n[1], &n[10]]))));
    assert!(is_kept_after(&|world| {
        let material = world.stored(7, 2, &[&n[1], &n[11]]);
        world.accept(delete(&material));
    }));
    assert!(!is_kept_after(&|world| drop(world.node("new", Some("cellar")))));
    assert!(is_kept_after(&|world| drop(world.node("new", Some("cellar")))), "it has only registered again");
    assert!(!is_kept_after(&|world| drop(world.node("new", Some("attic")))));
    assert!(!is_kept_after(&|world| schedule(world, &n[3], Scheduling::Draining)));
}

#[test]
fn the_best_candidates_are_the_first_of_all() {
    let mut world = TestCluster::new();
    for number in 0..30 {
        let node = world.node(&format!("node-{number}"), Some(&format!("zone-{}", number % 9)));
        world.beat_as(&node, report((20 + number % 7) * GIB));
    }
    for (node, zone) in
        [("", ""), ("node-7", ""), ("", "zone-1"), ("node-11", "zone-2!"), ("node-14!", ""), ("", "none!")]
    {
        let given = |text: &str| if text.is_empty() { None } else { Some(text.to_owned()) };
        let request = CreateMaterial { node: given(node), zone: given(zone), ..CreateMaterial::default() };
        let preference = NodePreference::from_request(&request).unwrap();
        for sender in [None, Some("scanner")] {
            let mut expected = preference.sort(candidates(&world.snapshot(), 1, sender).unwrap().unwrap());
            if let Ok(all) = &mut expected {
                all.truncate(5);
            }
            let best = best_candidates(&world.snapshot(), 1, sender, &preference, 5).unwrap().unwrap();
            assert_eq!(preference.sort(best), expected, "{node} {zone}");
        }
    }
}
