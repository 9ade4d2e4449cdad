//! Concurrent edits, history, limits and removal of annotations.

use crate::{
    data::{
        commands::{
            annotations::{AnnotationEdit, AnnotationEdits},
            command::Command,
            outcome::Outcome,
        },
        encoding::stored_records::Table as _,
        records::annotations::{
            AnnotationHistory, AnnotationTotals, AnnotationTotalsRecord, Annotations, AnnotationsById,
            AnnotationsToDelete,
        },
        state::reader::TableReader as _,
    },
    laboratory::annotations::pages,
    tests::support::*,
};
use microtome_proto::{
    Code, MaterialId,
    limits::{ANNOTATION_HISTORY_LEN_MAX, ANNOTATIONS_MAX},
};

fn edit(material: &MaterialId, ids: &[&str], replaces: Option<u64>, comment: Option<&str>) -> Command {
    let feature = comment.map(|comment| format!(r#"{{"comment":"{comment}"}}"#));
    let edits = ids.iter().map(|id| AnnotationEdit { id: (*id).to_owned(), replaces, feature: feature.clone() });
    Command::Annotate(AnnotationEdits { material: material.clone(), author: "ada".to_owned(), edits: edits.collect() })
}

#[test]
fn no_edit_overwrites_a_version_that_its_author_has_not_seen() {
    let (mut world, _, slide) = TestCluster::replicated(2);
    for (replaces, comment, version, why) in [
        (None, Some("first"), Some(1), "new"),
        (None, Some("first"), Some(1), "a retry"),
        (Some(1), Some("second"), Some(2), "an edit"),
        (Some(1), Some("other"), None, "a concurrent edit"),
        (Some(1), None, None, "a concurrent deletion"),
        (Some(2), None, Some(3), "a deletion"),
        (Some(2), Some("third"), Some(4), "an edit wins against a deletion"),
    ] {
        assert_eq!(
            world.accept(edit(&slide, &["a"], replaces, comment)),
            Outcome::Annotated { versions: vec![version] },
            "{why}"
        );
    }
    let history = pages::page::<AnnotationHistory>(&world.view, &slide, 0, true).unwrap().items;
    assert_eq!(
        history.iter().map(|old| (old.version, old.feature.is_some())).collect::<Vec<_>>(),
        [(1, true), (2, true), (3, false)]
    );
    let since = |version| pages::page::<Annotations>(&world.view, &slide, version, true).unwrap().items.len();
    assert_eq!([since(0), since(3), since(4)], [1, 1, 0]);
}

#[test]
fn at_the_limits_the_oldest_history_is_dropped_and_new_annotations_are_rejected() {
    let (mut world, _, slide) = TestCluster::replicated(2);
    world.accept(edit(&slide, &["a"], None, Some("1")));
    world.accept(edit(&slide, &["a"], Some(1), Some("2")));
    let totals = world.view.get_record::<AnnotationTotals>(&slide).unwrap().unwrap();
    world.put::<AnnotationTotals>(
        &slide,
        &AnnotationTotalsRecord { count: ANNOTATIONS_MAX, history_bytes: ANNOTATION_HISTORY_LEN_MAX, ..totals },
    );
    assert_eq!(world.rejected(edit(&slide, &["b"], None, Some("1"))), Code::TooLarge);
    world.accept(edit(&slide, &["a"], Some(2), Some("3")));
    let history = pages::page::<AnnotationHistory>(&world.view, &slide, 0, true).unwrap().items;
    assert_eq!(history.iter().map(|old| old.version).collect::<Vec<_>>(), [2]);
}

#[test]
fn nothing_remains_of_the_annotations_of_a_deleted_slide() {
    let (mut world, nodes, slide) = TestCluster::replicated(2);
    let ids: Vec<_> = (0..1_500).map(|number| number.to_string()).collect();
    world.accept(edit(&slide, &ids.iter().map(String::as_str).collect::<Vec<_>>(), None, Some("1")));
    world.accept(edit(&slide, &["0"], Some(1), None));
    world.accept(delete(&slide));
    world.run_for(5, &nodes.iter().collect::<Vec<_>>());
    let tables = [
        Annotations::TAG,
        AnnotationHistory::TAG,
        AnnotationsById::TAG,
        AnnotationTotals::TAG,
        AnnotationsToDelete::TAG,
    ];
    assert!(!world.view.keys().any(|key| tables.contains(&key[0])));
}
