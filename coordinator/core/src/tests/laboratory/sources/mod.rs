//! What becomes of people's work when the files of a source change.

mod facility;
mod histories;
mod keeper;

use crate::{
    compute::results::outdated::{Judge, Outdated},
    data::{
        commands::{command::Command, retention::RetentionCommand, sources::SourceCommand, worklist::WorklistCommand},
        records::{
            runs::Runs,
            worklist::{NoteContent, Topic},
        },
        state::reader::TableReader as _,
    },
    storage::replicas::population,
    tests::{people::accounts::create_user, support::*},
};
use facility::{Bytes, Facility};
use microtome_proto::{
    MaterialId, UserId,
    internal::sources::FileTask,
    source_findings::{
        FindingAnswer::{Ignore, New, Same},
        FindingKind,
    },
    space::{Member, PatchSpace, SpaceRole, Visibility},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    Nothing,
    Sample,
    Hash,
}

/// Two sources, with an annotated slide at `one/a.svs`.
fn annotated(known: Known) -> (Facility, MaterialId) {
    let mut lab = Facility::new(&["one", "other"]);
    lab.write("one/a.svs", Bytes::of(1));
    lab.scan("one");
    let slide = lab.at("one/a.svs").unwrap();
    lab.annotate(&slide, "tumour");
    match known {
        Known::Nothing => {}
        Known::Sample => lab.take_samples("one"),
        Known::Hash => lab.hash("one"),
    }
    (lab, slide)
}

fn answer_only_question(
    lab: &mut Facility,
    space: &str,
    answer: microtome_proto::source_findings::FindingAnswer,
) -> Option<String> {
    let [question] = &lab.questions(space)[..] else { panic!("{:?}", lab.findings(space)) };
    let refused = lab.answer(space, question, answer);
    lab.settle();
    refused
}

#[test]
fn a_slide_keeps_its_work_through_new_permissions_a_copy_and_a_move() {
    type Event = (fn(&mut Facility), &'static str);
    let events: [Event; 4] = [
        (|lab| lab.write_in_secret("one/a.svs", Bytes::of(1)), "one/a.svs"),
        (|lab| lab.write("one/a.svs", Bytes::of(1)), "one/a.svs"),
        (|lab| lab.rename("one/a.svs", "one/done/b.svs"), "one/done/b.svs"),
        (|lab| lab.rename("one/a.svs", "other/b.svs"), "other/b.svs"),
    ];
    for known in [Known::Sample, Known::Hash] {
        for (event, place) in events {
            for first_scanned in ["one", "other"] {
                let (mut lab, slide) = annotated(known);
                event(&mut lab);
                lab.scan(first_scanned);
                lab.settle();
                assert_eq!(lab.at(place), Some(slide), "{known:?} {place}");
                assert_eq!((lab.materials().len(), lab.findings("one"), lab.findings("other")), (1, vec![], vec![]));
            }
        }
    }
}

#[test]
fn other_bytes_with_the_old_size_time_and_inode_never_get_the_work_unasked() {
    for known in [Known::Nothing, Known::Sample, Known::Hash] {
        let (mut lab, slide) = annotated(known);
        lab.write_in_secret("one/a.svs", Bytes::of(2));
        lab.settle();
        assert_eq!(answer_only_question(&mut lab, "one", New), None);
        assert!(lab.annotations(&lab.at("one/a.svs").unwrap()).is_empty(), "{known:?}");
        assert_eq!((lab.annotations(&slide).len(), lab.findings("one")), (1, vec![]));
    }
}

#[test]
fn without_a_sample_or_a_hash_to_prove_it_a_person_is_asked() {
    let (mut lab, _) = annotated(Known::Nothing);
    lab.write_in_secret("one/a.svs", Bytes::of(1));
    lab.settle();
    answer_only_question(&mut lab, "one", Same);
    assert_eq!(lab.annotations(&lab.at("one/a.svs").unwrap()), ["tumour"]);

    let (mut lab, slide) = annotated(Known::Sample);
    lab.remove("one/a.svs");
    lab.write("one/b.svs", Bytes::of(1));
    lab.settle();
    answer_only_question(&mut lab, "one", Same);
    assert_eq!(lab.at("one/b.svs"), Some(slide));
}

#[test]
fn work_puts_a_file_first_and_no_hash_waits_for_a_verdict() {
    let (mut lab, slide) = annotated(Known::Nothing);
    lab.write("one/b.svs", Bytes::of(2));
    lab.scan("one");
    let due =
        |lab: &Facility, task| lab.due("one", task).into_iter().map(|(file, _)| file.material).collect::<Vec<_>>();
    assert_eq!((due(&lab, FileTask::HashWanted), due(&lab, FileTask::Hash).len()), (vec![slide], 1));
    lab.hash("one");
    assert_eq!((due(&lab, FileTask::Hash).len(), due(&lab, FileTask::Judge).len()), (0, 2));
}

#[test]
fn the_duplicate_that_stays_gets_the_work_of_both() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.write("one/b.svs", Bytes::of(1));
    lab.settle();
    let copy = lab.at("one/b.svs").unwrap();
    lab.set_attribute(&copy, "grade", "2");
    let (run, output) = lab.analyse(&copy);
    lab.remove("one/a.svs");
    assert_eq!(lab.scan("one"), "0 new, 1 moved, 0 changed, 0 missing, 0 returned");
    lab.check();
    assert_eq!((lab.at("one/b.svs"), lab.world.run(&run).inputs), (Some(slide.clone()), vec![slide.clone()]));
    let record = lab.world.material(&slide);
    assert_eq!((record.spec.terms.metadata.len(), &record.spec.lineage.repeats[..]), (1, &[copy][..]));
    assert!(lab.world.run(&run).result.is_some() && !lab.world.material(&output).is_deleted());
}

#[test]
fn duplicates_that_disagree_wait_for_a_person() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.write("one/b.svs", Bytes::of(1));
    lab.settle();
    let copy = lab.at("one/b.svs").unwrap();
    lab.set_attribute(&slide, "grade", "1");
    lab.set_attribute(&copy, "Grade", "2");
    lab.annotate(&copy, "stroma");
    lab.remove("one/a.svs");
    lab.settle();
    assert!(answer_only_question(&mut lab, "one", Same).unwrap().contains("attribute 'Grade'"));
    assert!(answer_only_question(&mut lab, "one", Ignore).unwrap().contains("somebody has worked on it"));
    lab.set_attribute(&copy, "Grade", "1");
    assert_eq!(answer_only_question(&mut lab, "one", Same), None);
    assert_eq!(lab.annotations(&lab.at("one/b.svs").unwrap()), ["stroma", "tumour"]);
}

#[test]
fn work_reaches_new_readers_only_after_an_answer() {
    let (mut lab, slide) = annotated(Known::Hash);
    let (_, output) = lab.analyse(&slide);
    lab.configure("other", PatchSpace { visibility: Some(Visibility::Public), ..PatchSpace::default() });
    lab.rename("one/a.svs", "other/a.svs");
    lab.settle();
    let space_of = |lab: &Facility, id| lab.world.material(id).spec.terms.space.unwrap();
    assert!(lab.annotations(&lab.at("other/a.svs").unwrap()).is_empty());
    assert_eq!([space_of(&lab, &slide), space_of(&lab, &output)], ["one", "one"]);
    answer_only_question(&mut lab, "other", Same);
    assert_eq!([space_of(&lab, &slide), space_of(&lab, &output)], ["other", "other"]);
}

#[test]
fn a_space_without_members_gets_no_work_unasked_that_others_could_read_or_were_asked_about() {
    let reader = |nth| {
        let members = [(Member::User(UserId::from_counter(nth)), Some(SpaceRole::Reader))].into();
        PatchSpace { members, ..PatchSpace::default() }
    };
    for with_members in ["one", "third"] {
        let (mut lab, slide) = annotated(Known::Hash);
        lab.attach("third", "third");
        lab.world.accept(create_user("ada", true));
        lab.configure(with_members, reader(1));
        lab.rename("one/a.svs", "third/a.svs");
        lab.settle();
        lab.write("other/a.svs", Bytes::of(1));
        lab.settle();
        assert_eq!(lab.world.material(&slide).spec.terms.space.as_deref(), Some("one"));
        assert_eq!((lab.questions("third").len(), lab.questions("other").len()), (1, 1));
    }
}

#[test]
fn notes_reach_a_reader_who_writes_in_the_new_space_only_after_an_answer() {
    let with_role = |role| {
        let members = [(Member::User(UserId::from_counter(1)), Some(role))].into();
        PatchSpace { members, ..PatchSpace::default() }
    };
    for has_note in [false, true] {
        let (mut lab, slide) = annotated(Known::Hash);
        lab.world.accept(create_user("ada", true));
        lab.configure("one", with_role(SpaceRole::Reader));
        lab.configure("other", with_role(SpaceRole::Writer));
        if has_note {
            let by = "bob".to_owned();
            let content = NoteContent { text: "?".to_owned(), signature: by.clone(), by, annotation: None, to: None };
            lab.world.accept(Command::Worklist(WorklistCommand::AddNote { topic: Topic::Material(slide), content }));
        }
        lab.rename("one/a.svs", "other/a.svs");
        lab.settle();
        assert_eq!(lab.questions("other").len(), usize::from(has_note));
    }
}

#[test]
fn detaching_a_source_takes_its_work_to_the_copies() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.write("other/a.svs", Bytes::of(1));
    lab.settle();
    lab.step("one", SourceCommand::Detach);
    lab.check();
    assert_eq!(lab.at("other/a.svs"), Some(slide));
}

#[test]
fn a_rescan_that_was_listed_under_another_name_is_asked_about() {
    let replacements: [fn(&mut Facility); 2] = [
        |lab| lab.rename("one/new.svs", "one/a.svs"),
        |lab| {
            lab.write("one/a.svs", Bytes::of(2));
            lab.settle();
            lab.remove("one/new.svs");
        },
    ];
    for replace in replacements {
        let (mut lab, _) = annotated(Known::Hash);
        lab.write("one/new.svs", Bytes::of(2));
        lab.settle();
        replace(&mut lab);
        lab.settle();
        assert_eq!(answer_only_question(&mut lab, "one", Same), None);
        assert_eq!(lab.annotations(&lab.at("one/a.svs").unwrap()), ["tumour"]);
    }
}

#[test]
fn a_deleted_slide_that_is_listed_again_returns_from_the_trash_with_its_work() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.world.limits.keep_deleted_s = 86_400;
    let node = lab.world.node("reader", None);
    lab.world.run_for(4, &[&node]);
    lab.world.accept(delete(&slide));
    lab.settle();
    let [deleted] = &lab.findings("one")[..] else { panic!() };
    assert_eq!(lab.answer("one", deleted, New), None);
    lab.settle();
    assert_eq!((lab.annotations(&slide), lab.at("one/a.svs")), (vec!["tumour".to_owned()], Some(slide)));
}

#[test]
fn one_answer_carries_work_to_a_blanked_label_but_not_to_another_size() {
    let (mut lab, slide) = annotated(Known::Hash);
    let (run, _) = lab.analyse(&slide);
    lab.write("one/a.svs", Bytes::of(1_001));
    lab.settle();
    assert!(answer_only_question(&mut lab, "one", Same).unwrap().contains("501 × 400 pixels"));
    lab.write("one/a.svs", Bytes { label: 1, ..Bytes::of(1) });
    lab.settle();
    answer_only_question(&mut lab, "one", Same);
    let [(blanked, _)] = &lab.materials()[..] else { panic!() };
    assert_eq!(
        (lab.annotations(blanked), lab.world.run(&run).inputs),
        (vec!["tumour".to_owned()], vec![blanked.clone()])
    );
}

#[test]
fn a_rescan_of_a_deleted_slide_waits_for_an_answer_and_ignoring_lasts() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.world.accept(delete(&slide));
    lab.settle();
    assert_eq!(lab.findings("one")[0].kind, FindingKind::Deleted);
    lab.write("one/a.svs", Bytes::of(2));
    lab.settle();
    assert!(
        lab.world.snapshot().sources().unwrap()[0].questions.examples == ["a.svs"] && lab.at("one/a.svs").is_none()
    );
    answer_only_question(&mut lab, "one", Ignore);
    lab.write("one/a.svs", Bytes::of(3));
    lab.settle();
    let [ignored] = &lab.findings("one")[..] else { panic!() };
    assert_eq!((ignored.kind, lab.at("one/a.svs")), (FindingKind::Ignored, None));
    lab.answer("one", ignored, New);
    lab.settle();
    assert!(lab.at("one/a.svs").is_some() && lab.findings("one").is_empty());
}

#[test]
fn versions_without_work_leave_no_record() {
    let mut lab = Facility::new(&["one"]);
    for version in 0..5 {
        lab.write("one/table.csv", Bytes::of(version));
        lab.settle();
        assert_eq!((lab.materials().len(), lab.findings("one")), (1, vec![]));
    }
}

#[test]
fn a_source_around_another_leaves_its_folder_out_until_it_is_detached() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.attach("all", "");
    let node = lab.world.node("reader", None);
    let nested = |lab: &Facility| lab.world.snapshot().source_orders(&node).unwrap().remove(0).rules.nested;
    assert_eq!(nested(&lab).into_keys().collect::<Vec<_>>(), ["one", "other"]);
    lab.step("one", SourceCommand::Detach);
    assert_eq!(nested(&lab).into_keys().collect::<Vec<_>>(), ["other"]);
    lab.write("all/one/a.svs", Bytes::of(1));
    lab.settle();
    assert_eq!(lab.at("all/one/a.svs"), Some(slide));
}

#[test]
fn a_failed_read_stays_until_one_succeeds() {
    let (mut lab, slide) = annotated(Known::Hash);
    lab.step("one", SourceCommand::Read(slide.clone(), Some("Input/output error".to_owned())));
    lab.settle();
    assert_eq!(lab.world.snapshot().sources().unwrap()[0].failed_reads.examples, ["a.svs: Input/output error"]);
    assert_eq!(lab.due("one", FileTask::Retry).len(), 1);
    lab.step("one", SourceCommand::Read(slide, None));
    assert_eq!(lab.findings("one"), []);
}

#[test]
fn a_lasting_population_reaches_later_files_and_only_readers_count_for_survival() {
    let (mut lab, _) = annotated(Known::Hash);
    assert!(lab.world.placement().summary.starts_with("not known until a node reaches the source"));
    let keeper = lab.world.snapshot().statuses().unwrap().iter().next().unwrap().0.clone();
    lab.world.advance(5, &[&keeper]);
    assert_eq!(lab.world.placement().unreadable, 1);
    let source = lab.source("one");
    let reach = microtome_proto::internal::sources::Reach { is_familiar: true, ..Default::default() };
    lab.world.observations.sources.entry("one".to_owned()).or_default().note(&source, &keeper, Some(reach));
    let status = lab.world.placement();
    assert!(status.unreadable == 0 && status.losses.iter().all(|loss| loss.at_risk == 1), "{status:?}");
    let mut settings = lab.source("one").settings;
    settings.population = 2;
    lab.world.accept(Command::Source { space: "one".to_owned(), step: SourceCommand::Attach(settings) });
    lab.write("one/b.svs", Bytes::of(2));
    lab.settle();
    assert_eq!(lab.world.material(&lab.at("one/b.svs").unwrap()).spec.population, 2);
}

#[test]
fn a_population_is_not_raised_for_a_file_that_has_gone() {
    let mut lab = Facility::new(&["one"]);
    lab.write("one/a.svs", Bytes::of(1));
    lab.write("one/b.svs", Bytes::of(2));
    lab.settle();
    lab.remove("one/a.svs");
    lab.settle();
    let request = serde_json::from_value(serde_json::json!({ "population": 1, "all": true })).unwrap();
    let (_, raised) = population::next_page(&lab.world.snapshot(), &request, lab.world.at()).unwrap();
    assert_eq!(raised, [lab.at("one/b.svs").unwrap()]);
}

#[test]
fn results_that_a_rescan_takes_over_are_outdated() {
    let is_of_earlier_scan = |lab: &Facility, run| {
        let record = lab.world.view.get_record::<Runs>(run).unwrap().unwrap();
        Judge::default().reasons(&lab.world.view, &record).unwrap().contains(&Outdated::EarlierScan)
    };
    let (mut lab, slide) = annotated(Known::Hash);
    let (run, _) = lab.analyse(&slide);
    lab.rename("one/a.svs", "one/b.svs");
    lab.settle();
    assert!(!is_of_earlier_scan(&lab, &run));

    lab.write("one/b.svs", Bytes::of(2));
    lab.settle();
    assert_eq!(answer_only_question(&mut lab, "one", Same), None);
    assert!(is_of_earlier_scan(&lab, &run));
}

#[test]
fn a_served_file_is_exempt_from_the_periods_of_its_space() {
    let (mut lab, slide) = annotated(Known::Hash);
    let patch = serde_json::from_str(r#"{"expires_in_s": 1, "idle_expires_in_s": 1}"#).unwrap();
    lab.configure("one", patch);
    lab.world.accept(Command::Retention(RetentionCommand::FollowPlace { material: slide.clone() }));
    assert_eq!(lab.world.material(&slide).expiry_in(&lab.world.view).unwrap(), None);
}
