//! Input selection, output destinations and event-triggered schedules.

use super::runs_batches_and_schedules::{batch_over, done, every_minute, failed, pipeline_command};
use crate::{
    compute::{
        schedules,
        selection::{Among, Selector, filter::Filter},
    },
    data::{
        commands::{
            command::Command,
            materials::NewUpload,
            nodes::NodeRegistration,
            outcome::Outcome,
            pipelines::{NewBatch, PipelineCommand},
            runs::NewRun,
        },
        records::{
            materials::spec::MaterialSpec,
            runs::{self, RunOptions},
            space_files::FilesByKey,
        },
        state::reader::TableReader as _,
    },
    people::access::{Action, Resource, Scope, Subject},
    tests::support::*,
};
use microtome_proto::{
    Code, MaterialId, NodeId, RunId, ScheduleId,
    batch::{CreateBatch, CreateSchedule, Missed, Overlap},
    material::{Origin, StorageOptions},
    node::MACHINE_LABEL,
    page::PageQuery,
    run::{Destination, RunState},
    selection::Selection,
};

impl TestCluster {
    /// Completes an upload to a space, with or without a key.
    fn uploaded_to(&mut self, space: &str, key: &str, node: &NodeId) -> MaterialId {
        let created = self.accept(under(space, key, None, create(5, 1, node)));
        let Outcome::Material { material, generation, .. } = created else { panic!("{created:?}") };
        self.verify(&material, node, generation);
        material
    }

    /// Creates a run output for a key in the space 'results'.
    fn output_under_key(&mut self, run: &RunId, key: &str, node: &NodeId) -> MaterialId {
        let attempt = self.run(run).attempt;
        let mut command = under("results", key, None, create(10, 1, node));
        if let Command::CreateMaterial(NewUpload { origin, .. }) = &mut command {
            *origin = Some(Origin { run: run.clone(), attempt });
        }
        let created = self.accept(command);
        let Outcome::Material { material, generation, .. } = created else { panic!("{created:?}") };
        self.verify(&material, node, generation);
        material
    }

    fn under_key(&self, key: &str) -> Option<MaterialId> {
        self.view.get_record::<FilesByKey>(&("results".to_owned(), key.to_owned())).unwrap()
    }

    /// Returns the inputs that a batch selects.
    fn selected_inputs(&self, request: CreateBatch) -> Result<Vec<MaterialId>, String> {
        self.scheduled_inputs(Subject::administrator(), request)
    }

    pub(crate) fn fire_due(&mut self) {
        for command in self.due() {
            self.accept(command);
        }
        self.continue_batches();
    }
}

pub(crate) fn in_space(space: &str) -> CreateBatch {
    CreateBatch { space: Some(space.to_owned()), ..CreateBatch::of("tissue", vec![]) }
}

fn to_results(key: &str) -> RunOptions {
    RunOptions { to: Some(Destination { space: "results".to_owned(), key: key.to_owned() }), ..RunOptions::default() }
}

/// Partners' clients upload without keys.
#[test]
fn uploads_without_a_key_are_found_and_results_are_not() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let keyless = world.uploaded_to("public", "", &n[0]);
    let keyed = world.uploaded_to("public", "2026/a", &n[0]);
    world.uploaded_to("other", "", &n[0]);
    // An incomplete upload.
    world.accept(under("public", "", None, create(5, 1, &n[0])));
    let run = world.submit(&[&keyless]);
    let attempt = world.assign_run(&run, &n[0]);
    let mut output = under("public", "", None, create_output(&run, attempt, &n[0]));
    if let Command::CreateMaterial(NewUpload { size, .. }) = &mut output {
        *size = 5;
    }
    let created = world.accept(output);
    let Outcome::Material { material, generation, .. } = created else { panic!("{created:?}") };
    world.verify(&material, &n[0], generation);
    world.accept(done(&run, attempt, &[&material]));
    assert_eq!(world.selected_inputs(in_space("public")), Ok(vec![keyed.clone(), keyless]));
    let prefix = CreateBatch { prefix: "2026/".to_owned(), ..in_space("public") };
    assert_eq!(world.selected_inputs(prefix), Ok(vec![keyed]), "a prefix only matches keys");
}

/// A table is regenerated every morning. Readers get the old one until a run succeeds.
#[test]
fn results_take_their_key_when_their_run_is_done() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let input = world.uploaded_to("public", "", &n[0]);
    let mut submit = || {
        let mut command = create_run(None, vec![input.clone()]);
        if let Command::CreateRun(NewRun { options, .. }) = &mut command {
            *options = to_results("all.csv");
        }
        let Outcome::Run { run } = world.accept(command) else { panic!() };
        world.assign_run(&run, &n[0]);
        run
    };
    let (first, second, third) = (submit(), submit(), submit());
    let old = world.output_under_key(&first, "all.csv", &n[0]);
    assert_eq!(world.under_key("all.csv"), None, "the run may still fail");
    world.accept(done(&first, world.run(&first).attempt, &[&old]));
    assert_eq!(world.under_key("all.csv"), Some(old.clone()));

    let lost = world.output_under_key(&second, "all.csv", &n[0]);
    world.accept(failed(&second, world.run(&second).attempt, "no more rows"));
    assert!(world.material(&lost).is_deleted());
    assert_eq!(world.under_key("all.csv"), Some(old.clone()), "a run that fails takes nothing away");

    let (one, other) =
        (world.output_under_key(&third, "all.csv", &n[0]), world.output_under_key(&third, "all.csv", &n[0]));
    world.accept(done(&third, world.run(&third).attempt, &[&one, &other]));
    let run = world.run(&third);
    assert_eq!(run.state, RunState::Error);
    assert!(run.reason.unwrap().contains("{output}"), "two files cannot have one key");
    assert_eq!(world.under_key("all.csv"), Some(old));
}

#[test]
fn one_run_works_on_all_files_together_and_once() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (a, b) = (world.uploaded_to("lab", "a", &n[0]), world.uploaded_to("lab", "b", &n[0]));
    let together = CreateBatch { together: true, ..in_space("lab") };
    let mut inputs = world.selected_inputs(together.clone()).unwrap();
    inputs.sort_unstable();
    let batch = world.start_batch(NewBatch { together: true, inputs: inputs.clone(), ..batch_over(&[]) });
    assert_eq!(world.batch(&batch).runs.total, 1);
    let run = RunId::from_counter(1);
    assert_eq!(world.run(&run).inputs, inputs);
    assert!(inputs.contains(&a) && inputs.contains(&b));
    let attempt = world.assign_run(&run, &n[0]);
    world.accept(done(&run, attempt, &[]));
    assert!(world.selected_inputs(together.clone()).unwrap_err().contains("nothing to do"));
    world.uploaded_to("lab", "c", &n[0]);
    assert_eq!(world.selected_inputs(together.clone()).unwrap().len(), 3, "one more file makes other results");
    for key in 0..8 {
        world.uploaded_to("lab", &format!("more {key}"), &n[0]);
    }
    assert!(world.selected_inputs(together).unwrap_err().contains("1 to 10"), "11 inputs are too many");
}

/// A task that fetches external data has no inputs.
#[test]
fn a_run_without_inputs_starts_immediately_on_any_node() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.run_for(1, &[&n[0], &n[1]]);
    let batch = world.start_batch(NewBatch { together: true, ..batch_over(&[]) });
    let run = RunId::from_counter(1);
    world.run_for(1, &[&n[0], &n[1]]);
    let record = world.run(&run);
    assert!(record.node.is_some(), "{record:?}");
    world.accept(failed(&run, record.attempt, "the source does not answer"));
    let presented = world.snapshot().batch(&Subject::administrator(), &batch).unwrap().unwrap();
    assert_eq!(presented.reason.as_deref(), Some("the source does not answer"));
    let stranger = token_of(&lab());
    assert!(!world.may(&stranger, Action::See, Resource::Run(&world.run(&run))), "other users cannot see it");
}

pub(crate) fn on_arrival(batch: CreateBatch) -> CreateSchedule {
    CreateSchedule { cron: String::new(), on_arrival: true, ..every_minute(Overlap::Skip, Missed::Skip, batch) }
}

impl TestCluster {
    fn last_inputs(&self, schedule: &ScheduleId) -> Vec<MaterialId> {
        let batch = self.schedule(schedule).last_batch.unwrap();
        let runs = self.snapshot().runs_of(&Subject::administrator(), &batch, &PageQuery::default()).unwrap().items;
        runs.into_iter().flat_map(|run| run.inputs).collect()
    }

    fn end_all_runs(&mut self, nodes: &[NodeId], ends: impl Fn(&RunId, microtome_proto::Generation) -> Command) {
        for number in 1..=20 {
            let run = RunId::from_counter(number);
            let is_open = self.view.get_record::<runs::Runs>(&run).unwrap();
            if is_open.is_some_and(|record| !record.state.is_final()) {
                let attempt = self.assign_run(&run, &nodes[0]);
                self.accept(ends(&run, attempt));
            }
        }
    }
}

/// Files that arrive while a batch starts or runs are processed by the next one.
#[test]
fn a_schedule_fires_when_files_arrive_and_misses_none() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let schedule = world.create_schedule(on_arrival(in_space("drops")));
    world.advance(5, &[&n[0]]);
    assert!(world.due().is_empty(), "nothing has arrived");
    let first = world.uploaded_to("drops", "", &n[0]);
    world.uploaded_to("elsewhere", "", &n[0]);
    world.advance(3, &[&n[0]]);
    let planned = world.due();
    let second = world.uploaded_to("drops", "", &n[0]);
    planned.into_iter().for_each(|command| drop(world.accept(command)));
    world.continue_batches();
    assert_eq!(world.last_inputs(&schedule), [first], "the second file arrived after the selection");
    world.advance(3, &[&n[0]]);
    world.fire_due();
    assert!(world.schedule(&schedule).queued, "the first batch is in progress");
    world.end_all_runs(&n, |run, attempt| done(run, attempt, &[]));
    world.advance(1, &[&n[0]]);
    world.fire_due();
    assert_eq!(world.last_inputs(&schedule), [second]);
}

#[test]
fn a_schedule_fires_after_another_unless_all_its_runs_failed() {
    for fails in [false, true] {
        let mut world = TestCluster::new();
        let n = world.nodes(1);
        let import = world.create_schedule(on_arrival(in_space("drops")));
        let request =
            CreateSchedule { on_arrival: false, after: Some(import.clone()), ..on_arrival(in_space("drops")) };
        let refine = world.create_schedule(request);
        assert_eq!(
            world.rejected(pipeline_command(PipelineCommand::Unschedule { schedule: import.clone() })),
            Code::Conflict
        );
        world.uploaded_to("drops", "", &n[0]);
        world.advance(3, &[&n[0]]);
        world.fire_due();
        assert_eq!(world.schedule(&refine).last_batch, None, "the first batch is in progress");
        world.end_all_runs(
            &n,
            |run, attempt| if fails { failed(run, attempt, "no table") } else { done(run, attempt, &[]) },
        );
        world.advance(1, &[&n[0]]);
        world.fire_due();
        // Same pipeline and files, so the first schedule left nothing to do.
        let record = world.schedule(&refine);
        assert_eq!(record.reason.is_some(), !fails, "{record:?}");
    }
}

#[test]
fn schedule_cycles_are_detected() {
    let mut world = TestCluster::new();
    let to = |space: &str, key: &str| Some(Destination { space: space.to_owned(), key: key.to_owned() });
    let request =
        |space: &str, prefix: &str, to| on_arrival(CreateBatch { to, prefix: prefix.to_owned(), ..in_space(space) });
    let first = world.create_schedule(request("a", "", to("b", "in/{name}")));
    let cycle =
        |world: &TestCluster, request: &CreateSchedule| schedules::due::find_cycle(&world.view, request).unwrap();
    assert_eq!(cycle(&world, &request("b", "", to("a", "{name}"))), Some(first.clone()));
    assert_eq!(cycle(&world, &request("b", "out/", to("a", "{name}"))), None, "its results go elsewhere in that space");
    assert_eq!(cycle(&world, &request("b", "in/", to("c", "{name}"))), None);
    assert_eq!(cycle(&world, &request("a", "", to("a", "{name}"))), None, "no pipeline works on its own results");
    let after = CreateSchedule { on_arrival: false, after: Some(first), ..request("b", "", to("c", "{name}")) };
    let second = world.create_schedule(after);
    assert_eq!(cycle(&world, &request("c", "", to("a", "{name}"))), Some(second));
}

/// A server with two disks runs two nodes, and both replicas would be lost with it.
#[test]
fn replicas_go_to_different_machines_if_no_zone_is_set() {
    let mut world = TestCluster::new();
    let mut node = |name: &str, machine: &str| {
        let node = world.node(name, None);
        let mut again = register(name, None);
        if let Command::RegisterNode(NodeRegistration { labels, .. }) = &mut again {
            labels.insert(MACHINE_LABEL.to_owned(), machine.to_owned());
        }
        world.accept(again);
        node
    };
    let (first, second, other) = (node("disk-1", "a"), node("disk-2", "a"), node("other", "b"));
    for node in [&first, &second] {
        world.beat(node);
    }
    // It has the least free space but is chosen anyway.
    world.beat_as(&other, report(20 * GIB));
    let material = world.stored(5, 2, &[&first]);
    let copies = world.plan();
    let expected = Command::AddReplica { material, node: other };
    assert!(copies.contains(&expected), "{copies:?}");
}

/// Uploaders attach metadata, and colleagues search by it.
#[test]
fn materials_are_found_by_metadata() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    world.index_scopes(100);
    let mut send = |batch: &str, kind: &str| {
        let mut command = under("lab", "", None, create(5, 1, &n[0]));
        if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { terms, .. }, .. }) = &mut command {
            let metadata = [("batch", batch), ("kind", kind)].map(|(key, value)| (key.to_owned(), value.to_owned()));
            *terms = StorageOptions { metadata: metadata.into(), ..terms.clone() };
        }
        let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
        world.verify(&material, &n[0], generation);
        material
    };
    let (raw, table, _later) = (send("2412", "raw"), send("2412", "Caf\u{e9}"), send("2501", "raw"));
    let found = |world: &TestCluster, caller: &Subject, filter: &[(&str, &str)], space: Option<&str>| {
        let filter: Vec<_> = filter.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let mut selector = Selector::new(&Selection::new(space.map(str::to_owned), None, None)).unwrap();
        selector.filter = Filter::exactly(filter);
        selector.among = Among::Listed;
        world.select(caller, &selector).unwrap().newest(&PageQuery::default()).unwrap().items
    };
    let admin = Subject::administrator();
    assert_eq!(found(&world, &admin, &[("batch", "2412")], None), [table.clone(), raw.clone()], "the newest first");
    assert_eq!(found(&world, &admin, &[("batch", "2412"), ("kind", "raw")], Some("lab")), std::slice::from_ref(&raw));
    assert_eq!(found(&world, &admin, &[("kind", "Cafe\u{301}")], None), [table], "both forms of Unicode mean the same");
    assert!(found(&world, &admin, &[("batch", "2412")], Some("other")).is_empty());
    assert!(
        found(&world, &token_of(&lab()).within(Scope::Uploads), &[("batch", "2412")], None).is_empty(),
        "it reads nothing"
    );
    world.accept(delete(&raw));
    assert_eq!(found(&world, &admin, &[("batch", "2412"), ("kind", "raw")], None), []);
}
