//! Results are as private as their inputs and go with them, and runs stop when their submitter's rights are gone.

use crate::{
    compute::{results::dependents::Dependents, runs::lost_rights::stop_reason},
    data::{
        commands::{
            command::Command, outcome::Outcome, pipelines::PipelineCommand, retention::RetentionCommand, runs::NewRun,
            spaces::SpaceCommand,
        },
        records::{audit::Audit, runs::RunOptions},
        state::reader::TableReader as _,
    },
    people::{
        access::{Action, Resource, Scope},
        owners::owner_of,
    },
    tests::{
        people::accounts::{case, team, user},
        support::{self, TestCluster, create, create_output, create_run, delete, owned, under},
    },
};
use microtome_proto::{
    Code, MaterialId, NodeId, RunId, UserId,
    hold::PatchHold,
    internal::InputFolder,
    run::{Destination, Output, ResultCounts, RunState, Tails},
    token::Right,
};
use serde_json::{Value, json};

/// Ada writes in the spaces `study` and `clinic`, and Bob reads `study`.
struct Lab {
    world: TestCluster,
    node: NodeId,
    ada: UserId,
    bob: UserId,
}

impl Lab {
    fn new() -> Self {
        let mut world = TestCluster::new();
        let (node, ada, bob) = (world.node("one", None), user(&mut world, "ada"), user(&mut world, "bob"));
        let (writer, reader) = (format!("user:{ada}"), format!("user:{bob}"));
        let mut lab = Self { world, node, ada, bob };
        lab.configure("study", json!({ "members": { &writer: "writer", reader: "reader" } }));
        lab.configure("clinic", json!({ "members": { writer: "writer" } }));
        lab
    }

    fn configure(&mut self, space: &str, settings: Value) {
        let patch = serde_json::from_value(settings).unwrap();
        self.world.accept(Command::Space(SpaceCommand::Configure { space: space.to_owned(), patch, replace: true }));
    }

    fn store(&mut self, command: Command) -> MaterialId {
        self.world.now_ms += 1;
        let Outcome::Material { material, generation, .. } = self.world.accept(command) else { panic!() };
        self.world.verify(&material, &self.node, generation);
        self.world.now_ms += 1;
        material
    }

    fn upload(&mut self, space: &str, key: &str) -> MaterialId {
        self.store(under(space, key, None, create(5, 1, &self.node)))
    }

    fn submit(&mut self, inputs: &[&MaterialId], options: RunOptions) -> RunId {
        let Command::CreateRun(new) = create_run(None, inputs.iter().copied().cloned().collect()) else { panic!() };
        let command = Command::CreateRun(NewRun { owner: Some(owner_of(&self.ada)), options, ..new });
        let Outcome::Run { run } = self.world.accept(command) else { panic!() };
        run
    }

    /// Completes a run with one output in `study`.
    fn complete(&mut self, run: &RunId) -> MaterialId {
        let attempt = self.world.assign_run(run, &self.node);
        let key = self.world.run(run).options.to.map(|to| to.key).unwrap_or_default();
        let material = self.store(under("study", &key, None, create_output(run, attempt, &self.node)));
        let outputs = vec![Output { name: "mask.png".to_owned(), material: material.clone() }];
        let (result, logs) = (json!({ "nuclei": 7 }), Tails::default());
        self.world.accept(Command::RunDone { run: run.clone(), attempt, outputs, result, bytes_moved: 0, logs });
        material
    }

    fn result(&mut self, inputs: &[&MaterialId], options: RunOptions) -> MaterialId {
        let run = self.submit(inputs, options);
        self.complete(&run)
    }

    /// Whether Ada and Bob read a material.
    fn readers(&self, id: &MaterialId) -> [bool; 2] {
        [&self.ada, &self.bob].map(|user| self.world.rights(&self.world.as_user(user), id).0)
    }

    fn trash(&mut self, id: &MaterialId) {
        self.world.now_ms += 1;
        self.world.accept(Command::TrashMaterial { material: id.clone() });
    }
}

fn beside() -> RunOptions {
    RunOptions::default()
}

fn to_study() -> RunOptions {
    RunOptions { to: Some(Destination { space: "study".to_owned(), key: "table.csv".to_owned() }), ..beside() }
}

fn restore(id: &MaterialId) -> Command {
    Command::RestoreMaterial { material: id.clone() }
}

#[test]
fn deleting_any_input_takes_all_results_but_the_published_and_the_held() {
    let mut lab = Lab::new();
    let (first, second) = (lab.upload("study", "a"), lab.upload("clinic", "b"));
    let run = lab.submit(&[&first, &second], beside());
    let joined = lab.complete(&run);
    let [refined, held, published] = [beside(), beside(), to_study()].map(|options| lab.result(&[&joined], options));
    let unrelated = lab.result(&[&first], beside());
    let patch = PatchHold { legal_hold: Some(Some("claim".to_owned())), keep_until: None };
    lab.world.accept(Command::SetHold { material: held.clone(), patch });
    let all = [&joined, &refined, &held, &published, &unrelated];
    assert_eq!(all.map(|id| lab.readers(id)), [false, false, false, true, true].map(|bob| [true, bob]));
    let dependents = Dependents::of(&lab.world.view, &second, &lab.world.material(&second)).unwrap();
    assert_eq!(dependents.counts(lab.world.at()), ResultCounts { removed: 2, kept: 2 });

    lab.world.accept(delete(&second));
    assert_eq!(all.map(|id| lab.world.material(id).is_deleted()), [true, true, false, false, false]);
    assert_eq!(lab.world.run(&run).result, None);
    for id in [&second, &joined] {
        lab.world.accept(support::replica_gone(id, &lab.node, lab.world.generation(id, &lab.node)));
    }
    assert_eq!(lab.readers(&held), [true, false], "the former place of its input decides");
    lab.configure("clinic", json!({}));
    assert_eq!(lab.readers(&held), [false, false]);
}

#[test]
fn figures_go_once_the_input_and_the_published_result_are_deleted_in_either_order() {
    for order in [[0, 1], [1, 0]] {
        let mut lab = Lab::new();
        let slide = lab.upload("study", "a");
        let run = lab.submit(&[&slide], to_study());
        let files = [slide, lab.complete(&run)];
        for index in order {
            assert!(lab.world.run(&run).result.is_some());
            lab.world.accept(delete(&files[index]));
        }
        assert_eq!(lab.world.run(&run).result, None);
    }
}

#[test]
fn a_result_leaves_the_trash_with_the_last_of_its_inputs_and_expires_with_the_first() {
    let mut lab = Lab::new();
    lab.world.turn_trash_on();
    let (first, second) = (lab.upload("study", "a"), lab.upload("study", "b"));
    let (joined, unwanted) = (lab.result(&[&first, &second], beside()), lab.result(&[&first], beside()));
    for id in [&unwanted, &first, &second] {
        lab.trash(id);
    }
    lab.world.accept(restore(&first));
    assert_eq!(lab.world.rejected(restore(&joined)), Code::Conflict);
    assert_eq!(lab.readers(&joined), [false, false]);
    lab.world.accept(restore(&second));
    assert_eq!([&joined, &unwanted].map(|id| lab.readers(id)), [[true, true], [false, false]]);

    let (material, now) = (second.clone(), lab.world.at());
    let expiry =
        RetentionCommand::Set { material, name: None, population: None, expires_at: Some(Some(now)), idle_s: None };
    for command in [expiry, RetentionCommand::Expire { due: vec![(second, now)] }] {
        lab.world.accept(Command::Retention(command));
    }
    assert!(lab.world.material(&joined).is_deleted());
}

#[test]
fn the_files_of_a_folder_are_inputs_only_if_the_run_has_read_them() {
    let mut lab = Lab::new();
    let [largest, overwritten, small, outside] =
        ["run/a", "run/b", "run/b", "other"].map(|key| lab.upload("study", key));
    let folder = InputFolder { space: "study".to_owned(), prefix: "run/".to_owned(), ..InputFolder::default() };
    let result = lab.result(&[&largest], RunOptions { input_folder: Some(Box::new(folder)), ..beside() });
    for id in [overwritten, outside, lab.upload("study", "run/later")] {
        lab.world.accept(delete(&id));
    }
    assert!(!lab.world.material(&result).is_deleted());
    assert_eq!(lab.readers(&result), [true, true]);
    let team = team(&mut lab.world, &lab.ada);
    let case = Some(case(&mut lab.world, &team));
    lab.world.accept(Command::MoveToCase { material: small.clone(), case });
    assert_eq!(lab.readers(&result), [true, false]);
    lab.world.accept(delete(&small));
    assert!(lab.world.material(&result).is_deleted());
}

#[test]
fn a_result_moves_with_its_first_input_until_it_is_published_by_a_move_of_its_own() {
    let mut lab = Lab::new();
    let slide = lab.upload("study", "a");
    let (published, mask) = (lab.result(&[&slide], beside()), lab.result(&[&slide], beside()));
    let table = lab.result(&[&mask], beside());
    let team = team(&mut lab.world, &lab.ada);
    let cases = [(); 2].map(|()| Some(case(&mut lab.world, &team)));
    for (material, case) in [published.clone(), slide.clone()].into_iter().zip(cases.clone()) {
        lab.world.accept(Command::MoveToCase { material, case });
    }
    assert_eq!([&published, &table].map(|id| lab.world.material(id).spec.terms.case), cases);
    let entries = lab.world.view.scan_records::<Audit>(&[], None).map(|entry| entry.unwrap().1);
    assert_eq!(entries.filter(|entry| entry.act == "publish_result" && entry.object == slide.as_str()).count(), 1);
    lab.world.accept(delete(&slide));
    assert_eq!([&published, &table].map(|id| lab.world.material(id).is_deleted()), [false, true]);
}

#[test]
fn a_run_whose_input_was_trashed_meanwhile_leaves_no_result() {
    let mut lab = Lab::new();
    let slide = lab.upload("study", "a");
    let run = lab.submit(&[&slide], beside());
    lab.trash(&slide);
    let output = lab.complete(&run);
    assert!(lab.world.run(&run).was_stopped() && lab.world.material(&output).is_deleted());
}

#[test]
fn publishing_to_a_wider_place_takes_the_right_to_give_out_each_input() {
    let mut lab = Lab::new();
    let (here, foreign) = (lab.upload("study", "a"), lab.upload("clinic", "b"));
    let own = lab.store(owned(&owner_of(&lab.ada), under("clinic", "c", None, create(5, 1, &lab.node))));
    let derived = lab.result(&[&here, &foreign], beside());
    let allowed = |lab: &Lab| {
        [&here, &own, &foreign, &derived].map(|id| {
            lab.world.may(
                &lab.world.as_user(&lab.ada),
                Action::Analyse,
                Resource::Work(&[here.clone(), id.clone()], &to_study()),
            )
        })
    };
    assert_eq!(allowed(&lab), [true, true, false, false]);
    let ada = format!("user:{}", lab.ada);
    lab.configure("clinic", json!({ "members": { &ada: "writer" }, "hide": "label" }));
    assert_eq!(allowed(&lab), [true, false, false, false]);
    lab.configure("clinic", json!({ "members": { ada: "manager" } }));
    assert_eq!(allowed(&lab), [true; 4]);
}

#[test]
fn waiting_running_and_paused_runs_stop_when_the_submitter_is_removed() {
    let mut lab = Lab::new();
    let slide = lab.upload("clinic", "a");
    let [done, waiting, running, paused] = [(); 4].map(|()| lab.submit(&[&slide], beside()));
    lab.complete(&done);
    for run in [&running, &paused] {
        lab.world.assign_run(run, &lab.node);
    }
    lab.world.accept(Command::Pipeline(PipelineCommand::Pause { run: paused.clone() }));
    assert_eq!(stop_reason(&lab.world.view, &lab.world.run(&running), lab.world.at()).unwrap(), None);
    lab.configure("clinic", json!({}));
    lab.world.run_for(2, &[&lab.node]);
    let shown = |run| lab.world.snapshot().run(&lab.world.as_user(&lab.ada), run).unwrap().unwrap();
    for run in [&waiting, &running, &paused].map(shown) {
        assert!(run.state == RunState::Error && run.reason.unwrap().contains(slide.as_str()));
    }
    assert_eq!((shown(&done).result, shown(&done).outputs), (None, Vec::new()));
}

#[test]
fn a_ticket_gives_only_results_whose_one_input_is_its_file() {
    let mut lab = Lab::new();
    let slide = lab.upload("study", "a.svs");
    let other = lab.upload("study", "b.svs");
    let own = lab.result(&[&slide], beside());
    let published = lab.result(&[&slide], to_study());
    let of_both = lab.result(&[&slide, &other], beside());
    let of_other = lab.result(&[&other], beside());
    let of_result = lab.result(&[&own], beside());
    let gives = |lab: &Lab, right: Right, id: &MaterialId| {
        let scope = Scope::Ticket { id: slide.clone(), rights: [right].into(), even_in_trash: false };
        lab.world.rights(&lab.world.as_user(&lab.bob).within(scope), id).0
    };
    let given = [&own, &of_both, &of_other, &of_result, &other].map(|id| gives(&lab, Right::Results, id));
    assert_eq!(given, [true, false, false, false, false]);
    assert!(!gives(&lab, Right::Original, &own));
    lab.configure("study", json!({ "members": {} }));
    assert!(!gives(&lab, Right::Results, &own));
    lab.configure("study", json!({ "members": { format!("user:{}", lab.bob): "reader" } }));
    assert!(gives(&lab, Right::Results, &published));
    lab.world.accept(delete(&slide));
    assert!(!gives(&lab, Right::Results, &published));
}
