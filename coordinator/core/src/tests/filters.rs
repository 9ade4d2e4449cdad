//! Filters that could be read in two ways.

use super::{support::*, test_cluster::TestCluster};
use crate::{
    access::Subject, attributes::apply::AttributeRows, command::Command, outcome::Outcome, selection::Selector,
};
use microtome_proto::selection::Selection;

fn study(names: &[&str], rows: &[&[&str]]) -> TestCluster {
    let mut world = TestCluster::new();
    let node = world.nodes(1).remove(0);
    world.index_scopes(100);
    let texts = |all: &[&str]| all.iter().map(|text| (*text).to_owned()).collect();
    for (number, row) in rows.iter().enumerate() {
        let upload = under("lab", &number.to_string(), None, create(5, 1, &node));
        let Outcome::Material { material, generation, .. } = world.accept(upload) else { panic!() };
        world.verify(&material, &node, generation);
        world.accept(Command::SetAttributes(AttributeRows {
            names: texts(names),
            rows: vec![(material, texts(row))],
            sheet: None,
        }));
    }
    world
}

#[test]
fn a_column_in_place_of_a_value_gives_a_note_and_changes_nothing() {
    let world = study(&["er", "PR", "stain", "Other"], &[&["+", "+", "ER", "x"], &["+", "-", "HE", "y"]]);
    for (filter, count, is_doubtful) in [
        ("er != pr", 2, true),
        ("er in (+, PR)", 2, true),
        ("er < pr", 2, true),
        ("er contains name", 0, true),
        ("er != 'pr'", 2, false),
        ("stain = er", 1, false),
        ("kind != other", 2, false),
    ] {
        let mut selection = Selection::new(Some("lab".to_owned()), None, Some(filter.to_owned()));
        let select = |wanted: &Selection| world.select(&Subject::administrator(), &Selector::new(wanted).unwrap());
        let selected = select(&selection).unwrap();
        assert_eq!(selected.files.len(), count, "{filter}");
        assert_eq!(selected.notes.concat().contains("cannot compare two columns"), is_doubtful, "{filter}");
        selection.to_change = Some(true);
        assert_eq!(select(&selection).is_err(), is_doubtful, "{filter}");
    }
}
