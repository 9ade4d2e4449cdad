//! Filters that could be read in two ways, plain words, and what a list asks of a selection.

use super::{support::*, test_cluster::TestCluster};
use crate::{
    access::Subject,
    attributes::apply::AttributeRows,
    command::Command,
    outcome::Outcome,
    selection::{Selected, Selector},
};
use microtome_proto::{
    page::PageQuery,
    selection::{Selection, SelectionOrder},
};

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

fn mice(filter: Option<&str>) -> Selected {
    let world = study(
        &["Animal", "Sex", "words", "Weight"],
        &[
            &["M1", "male", "fold at edge", "21"],
            &["M10", "female", "", "9.5"],
            &["mouse_007", "Male", "Größe", "unknown"],
            &["mouse_107", "", "fold", ""],
        ],
    );
    let selection = Selection::new(Some("lab".to_owned()), None, filter.map(str::to_owned));
    let mut selected = world.select(&Subject::administrator(), &Selector::new(&selection).unwrap()).unwrap();
    selected.sort_by_path();
    selected
}

#[test]
fn words_find_the_beginnings_of_words_and_whole_numbers() {
    for (filter, keys) in [
        ("words(m1)", "0"),
        ("words(MAL)", "02"),
        ("words(fold)", "03"),
        ("words('edge  male ')", "0"),
        ("words(7)", "2"),
        ("words(grösse)", "2"),
        ("not words(mouse) and Weight < 10", "1"),
        ("words = fold", "3"),
    ] {
        let found: String = mice(Some(filter)).files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!(found, keys, "{filter}");
    }
    for refused in ["words('')".to_owned(), "words(a".to_owned(), format!("words({})", "a ".repeat(101))] {
        assert!(Selector::new(&Selection::new(None, None, Some(refused))).is_err());
    }
}

#[test]
fn a_column_has_counts_and_a_range() {
    let selected = mice(None);
    let sexes = selected.column_values("Sex").unwrap();
    let counts: Vec<_> = sexes.counts.iter().map(|count| (count.value.as_str(), count.files)).collect();
    assert_eq!((counts, sexes.empty, sexes.least), (vec![("female", 1), ("male", 2)], 1, None));
    let weights = selected.column_values("Weight").unwrap();
    assert_eq!((weights.numbers, weights.least, weights.greatest), (2, Some(9.5), Some(21.0)));
    assert!(selected.column_values("Height").is_err());
}

#[test]
fn a_page_begins_at_any_offset() {
    let selected = mice(None);
    for (offset, start, keys) in [(0, 0, "01"), (1, 1, "12"), (3, 3, "3"), (9, 4, "")] {
        let mut order = SelectionOrder::default();
        order.offset = Some(offset);
        let query: PageQuery = serde_json::from_value(serde_json::json!({ "limit": 2 })).unwrap();
        let (page, files) = selected.page("", &order, &query).unwrap();
        let found: String = files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!((page.offset, found.as_str()), (start, keys));
    }
}
