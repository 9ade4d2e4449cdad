//! Filters that could be read in two ways, missing values, prefixes, places, and what a list asks of a selection.

use super::batch_inputs_and_outputs::{in_space, on_arrival};
use crate::{
    compute::{
        schedules::due::prepare,
        selection::{Selected, Selector},
    },
    data::{
        commands::{attributes::AttributeRows, command::Command, outcome::Outcome},
        records::schedules::ScheduleRecord,
        state::pagination::PresentError,
    },
    people::access::Subject,
    tests::{support::*, test_cluster::TestCluster},
};
use microtome_proto::{
    batch::CreateBatch,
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
fn a_missing_value_meets_no_comparison() {
    for (filter, keys) in [
        ("Sex != male", "1"),
        ("Sex not in (male, other)", "1"),
        ("not Sex = male", "1"),
        ("not not Sex = male", "02"),
        ("Sex not contains fe", "02"),
        ("Sex != male or Sex is empty", "13"),
        ("not Sex is empty", "012"),
        ("not Weight < 10", "02"),
        ("not (Sex = male or Animal = M1)", "1"),
        ("not (Sex = male and Animal = M1)", "123"),
    ] {
        let found: String = mice(Some(filter)).files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!(found, keys, "{filter}");
    }
}

#[test]
fn a_schedule_of_an_older_version_keeps_the_files_without_a_value() {
    let mut world = study(&["grade"], &[&["1"], &["2"], &[""]]);
    let batch = CreateBatch { filter: Some("grade != 2".to_owned()), ..in_space("lab") };
    let id = world.create_schedule(on_arrival(batch));
    let count = |record: &ScheduleRecord| {
        let batch = prepare(&world.view, record, world.at()).unwrap().unwrap();
        world.select(&batch.caller, &batch.scheduled_selector().unwrap().unwrap()).unwrap().files.len()
    };
    let mut stored = serde_json::to_value(world.schedule(&id)).unwrap();
    stored.as_object_mut().unwrap().remove("leaves_out_missing").unwrap();
    assert_eq!(count(&world.schedule(&id)), 1);
    assert_eq!(count(&serde_json::from_value(stored).unwrap()), 2);
}

/// Each file is a space and a key.
fn stored(files: &[(&str, &str)]) -> TestCluster {
    let mut world = TestCluster::new();
    let node = world.nodes(1).remove(0);
    world.index_scopes(100);
    for (space, key) in files {
        let upload = under(space, key, None, create(5, 1, &node));
        let Outcome::Material { material, generation, .. } = world.accept(upload) else { panic!() };
        world.verify(&material, &node, generation);
    }
    world
}

/// Returns the number of files, or the refusal.
fn outcome(world: &TestCluster, selection: &Selection) -> Result<usize, String> {
    match world.select(&Subject::administrator(), &Selector::new(selection).unwrap()) {
        Ok(selected) => Ok(selected.files.len()),
        Err(PresentError::Query(problem)) => Err(problem.detail),
        Err(PresentError::State(error)) => panic!("{error}"),
    }
}

#[test]
fn a_prefix_that_matches_only_within_a_name_is_refused() {
    let world = stored(&[("lab", "P1/a"), ("lab", "P1/a.bak"), ("lab", "P10/a"), ("lab", "P20_HE")]);
    let under_prefix = |prefix: &str, whole_names: bool| {
        let mut selection = Selection::new(Some("lab".to_owned()), Some(prefix.to_owned()), None);
        selection.whole_names = Some(whole_names);
        outcome(&world, &selection)
    };
    for (prefix, count) in [("P1", 2), ("P1/", 2), ("P1/a", 1), ("P3", 0), ("", 4)] {
        assert_eq!(under_prefix(prefix, true), Ok(count), "{prefix}");
    }
    assert!(under_prefix("P2", true).unwrap_err().ends_with("path starts with \"P2\""));
    assert_eq!(under_prefix("P1", false), Ok(3));
}

#[test]
fn a_change_in_several_places_must_name_them() {
    let world = stored(&[("lung", "17"), ("lung", "18"), ("breast", "17"), ("skin", "17")]);
    for (filter, count) in [
        ("path = 18", Some(1)),
        ("path = 17", None),
        ("path = 17 and space in (lung, breast)", Some(2)),
        ("space = skin or space = breast", Some(2)),
        ("space = skin or path = 18", None),
        ("path = 17 and space != skin", None),
        ("space contains n", None),
    ] {
        let mut selection = Selection::new(None, None, Some(filter.to_owned()));
        let listed = outcome(&world, &selection).unwrap();
        selection.to_change = Some(true);
        assert_eq!(outcome(&world, &selection).ok(), count, "{filter}");
        selection.everywhere = Some(true);
        assert_eq!(outcome(&world, &selection), Ok(listed), "{filter}");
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
