//! S3's uploads in parts: their node, and what an abort removes.

use crate::{
    data::{
        commands::{command::Command, outcome::Outcome, s3::S3Command},
        records::s3::{MultipartRecord, MultipartUploads, part_key_prefix},
        state::reader::TableReader as _,
    },
    tests::support::*,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    internal::{S3File, S3Part},
};

const UPLOAD: &str = "upload-1";

fn begun(nodes: usize) -> (TestCluster, Vec<NodeId>) {
    let mut world = TestCluster::new();
    let nodes = world.nodes(nodes);
    let record = MultipartRecord {
        share: "share-1".parse().unwrap(),
        space: "lab".to_owned(),
        file: S3File { key: "a.svs".to_owned(), media_type: None, metadata: Default::default() },
        created_at: world.at(),
        nodes: Vec::new(),
    };
    world.accept(Command::S3(S3Command::BeginMultipart { upload: UPLOAD.to_owned(), record }));
    (world, nodes)
}

fn created(world: &mut TestCluster, key: &str, command: Command) -> (MaterialId, Generation) {
    let Outcome::Material { material, generation, .. } = world.accept(with_key(key, command)) else { panic!() };
    (material, generation)
}

fn part_under_way(world: &mut TestCluster, number: u32, node: &NodeId) -> (MaterialId, Generation) {
    created(world, &format!("{}{number}", part_key_prefix(UPLOAD)), create_part(5, node))
}

fn recorded_part(world: &mut TestCluster, number: u32, node: &NodeId) -> MaterialId {
    let (material, generation) = part_under_way(world, number, node);
    world.verify(&material, node, generation);
    let part = S3Part { number, material: material.clone(), size: 5, md5: String::new(), created_at: world.at() };
    world.accept(Command::S3(S3Command::RecordPart { upload: UPLOAD.to_owned(), part }));
    material
}

fn end(world: &mut TestCluster) {
    world.accept(Command::S3(S3Command::EndMultipart { upload: UPLOAD.to_owned() }));
}

fn obstacle(world: &TestCluster, silent: &[NodeId]) -> Option<Code> {
    let record = world.view.get_record::<MultipartUploads>(&UPLOAD.to_owned()).unwrap().unwrap();
    world.snapshot().missing_parts(UPLOAD, &record.nodes, silent).unwrap().map(|problem| problem.code)
}

/// Parts that were under way outlived the abort, and a drain waited for them.
#[test]
fn an_abort_removes_every_part_and_nothing_else() {
    let (mut world, n) = begun(1);
    let recorded = recorded_part(&mut world, 1, &n[0]);
    let (arriving, _) = part_under_way(&mut world, 2, &n[0]);
    let (unrecorded, generation) = part_under_way(&mut world, 3, &n[0]);
    world.verify(&unrecorded, &n[0], generation);
    let (of_another, _) = created(&mut world, &part_key_prefix("upload-10"), create_part(5, &n[0]));
    let (with_like_key, _) = created(&mut world, &part_key_prefix(UPLOAD), create(5, 1, &n[0]));
    end(&mut world);
    assert!([recorded, arriving, unrecorded].iter().all(|part| world.material(part).is_deleted_for_good()));
    assert!(!world.material(&of_another).is_deleted() && !world.material(&with_like_key).is_deleted());
}

#[test]
fn an_abort_removes_the_concatenation_unless_it_is_stored() {
    for is_stored in [false, true] {
        let (mut world, n) = begun(1);
        let parts = [recorded_part(&mut world, 1, &n[0])];
        let (whole, generation) = created(&mut world, UPLOAD, concatenate(&parts, &n[0]));
        if is_stored {
            world.verify(&whole, &n[0], generation);
        }
        end(&mut world);
        assert_eq!(world.material(&whole).is_deleted(), !is_stored);
        assert!(world.material(&parts[0]).is_deleted());
    }
}

#[test]
fn an_upload_waits_for_a_silent_node_with_a_part_and_fails_once_that_is_down() {
    let (mut world, n) = begun(3);
    recorded_part(&mut world, 1, &n[0]);
    let second = recorded_part(&mut world, 2, &n[1]);
    assert_eq!(obstacle(&world, &n[2..]), None, "that node has no part");
    assert_eq!(obstacle(&world, &n[1..2]), Some(Code::Unavailable));
    world.advance(60, &[&n[0], &n[2]]);
    assert_eq!(obstacle(&world, &[]), Some(Code::Gone));

    world.advance(1, &[&n[0], &n[1], &n[2]]);
    assert_eq!(obstacle(&world, &[]), None, "the node is back");
    world.add_replica(&second, &n[2]);
    world.advance(600, &[&n[0], &n[2]]);
    assert_eq!(obstacle(&world, &[]), None, "a drain has copied the part");
}

#[test]
fn the_node_that_is_asked_keeps_an_upload_only_if_it_is_among_the_best() {
    let (mut world, n) = begun(3);
    world.beat_as(&n[0], report(10 * GIB));
    let keeps = |node, population| world.snapshot().should_keep_upload(node, 5, population).unwrap();
    assert!(keeps(&n[1], 2) && keeps(&n[2], 2) && keeps(&n[0], 3));
    assert!(!keeps(&n[0], 2), "it is the fullest");
}
