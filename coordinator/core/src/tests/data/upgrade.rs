//! The protocol of the cluster state.

use crate::{
    data::{
        commands::command::Command,
        encoding::stored_records::{stored_key, stored_record},
        records::cluster::{FIRST, Meta},
        state::{reader::TableReader as _, since::CLUSTERED_IDS},
    },
    tests::support::*,
};
use microtome_proto::protocol::PROTOCOL;

#[test]
fn commands_that_a_coordinator_does_not_support_are_not_planned() {
    let (mut world, n, _) = TestCluster::replicated(3);
    world.accept(Command::MaintainNode { node: n[0].clone(), for_ms: Some(0) });
    n.iter().for_each(|node| world.beat(node));
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = CLUSTERED_IDS;
    let key = stored_key::<Meta>(&());
    let old = stored_record::<Meta>(&key, &meta).unwrap();
    let new = world.view.insert(key.clone(), old).unwrap();
    assert_eq!(world.plan(), []);
    world.view.insert(key, new);
    assert_eq!(world.plan(), [Command::EndMaintenance { node: n[0].clone() }]);
}

#[test]
fn the_protocol_only_rises() {
    let mut world = TestCluster::new();
    let protocol = |world: &TestCluster| world.view.get_record::<Meta>(&()).unwrap().unwrap().protocol();
    assert_eq!(protocol(&world), PROTOCOL);
    for (raised, expected) in [(FIRST, PROTOCOL), (PROTOCOL + 1, PROTOCOL + 1), (PROTOCOL, PROTOCOL + 1)] {
        world.accept(Command::RaiseProtocol { protocol: raised });
        assert_eq!(protocol(&world), expected);
    }
}

/// Later entries of an old log name files by these ids.
#[test]
fn an_old_log_gives_files_their_old_ids() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = CLUSTERED_IDS - 1;
    let key = stored_key::<Meta>(&());
    world.view.insert(key.clone(), stored_record::<Meta>(&key, &meta).unwrap());
    let id_len = |world: &mut TestCluster| world.upload(5, 1, &node).0.as_str().len();
    assert_eq!(id_len(&mut world), "m-0123456789".len());
    world.accept(Command::RaiseProtocol { protocol: CLUSTERED_IDS });
    assert_eq!(id_len(&mut world), "m-0123456789a".len());
}
