//! What is known about a file before and after nodes of either version have read it.

use crate::{
    data::{
        commands::command::Command,
        records::{cluster::Meta, materials::PendingInspections},
        state::{reader::TableReader as _, since},
    },
    storage::materials::slide_detection::is_known_slide,
    tests::support::*,
};
use microtome_proto::{MaterialId, material::Content};

fn found_image(id: &MaterialId, shows_tissue: Option<bool>) -> Command {
    let shows_tissue = Vec::from_iter(shows_tissue.map(|shows| (id.clone(), shows)));
    Command::RecordContents {
        contents: vec![(id.clone(), Content::Slide { barcode: None })],
        shows_tissue,
        dicom: Vec::new(),
    }
}

fn is_queued(world: &TestCluster, id: &MaterialId) -> bool {
    world.view.get_record::<PendingInspections>(id).unwrap().is_some()
}

#[test]
fn a_policy_gives_out_what_a_node_has_found_to_be_tissue() {
    for shows_tissue in [false, true] {
        let (mut world, _, id) = TestCluster::replicated(3);
        let known = |world: &TestCluster| {
            ["a.svs", "a.tif"].map(|name| {
                let mut record = world.material(&id);
                record.spec.name = name.to_owned();
                is_known_slide(&record)
            })
        };
        assert_eq!(known(&world), [false; 2]);
        world.accept(found_image(&id, None));
        assert_eq!((known(&world), is_queued(&world, &id)), ([true, false], true));
        world.accept(found_image(&id, Some(shows_tissue)));
        assert_eq!((known(&world), is_queued(&world, &id)), ([shows_tissue; 2], false));
    }
}

#[test]
fn an_image_is_inspected_again_only_after_the_upgrade() {
    let (mut world, _, id) = TestCluster::replicated(3);
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = since::RECOVERY;
    world.put::<Meta>(&(), &meta);
    world.accept(found_image(&id, None));
    assert!(!is_queued(&world, &id));
    world.accept(Command::RaiseProtocol { protocol: since::GRANTS });
    world.accept(found_image(&id, Some(true)));
    assert_eq!(world.material(&id).shows_tissue, Some(true));
}
