//! Limits of the cluster state, tested at and just above each limit.

use crate::{
    data::commands::{outcome::Outcome, pipelines::PipelineCommand},
    tests::{
        compute::runs_batches_and_schedules::{batch_over, every_minute, pipeline_command},
        people::accounts::{create_case, create_team, set, team, user},
        storage::spaces::configure,
        support::*,
    },
};
use microtome_proto::{
    Code, MaterialId, UserId,
    account::TeamRole,
    batch::{CreateBatch, Missed, Overlap},
    limits::{
        BATCH_INPUTS_MAX, DESCRIPTION_LEN_MAX, PIPELINES_MAX, RUN_INPUTS_MAX, RUN_OUTPUTS_MAX, SCHEDULES_MAX,
        SPACE_MEMBERS_MAX, TEAM_MEMBERS_MAX, TEAMS_OF_USER_MAX,
    },
    space::{Member, PatchSpace, SpaceRole},
};

#[test]
fn members_per_team_and_teams_per_user_are_limited() {
    let mut world = TestCluster::new();
    let admin = user(&mut world, "head");
    let full = team(&mut world, &admin);
    for nth in 1..TEAM_MEMBERS_MAX {
        let member = user(&mut world, &format!("member {nth}"));
        world.accept(set(&full, &member, TeamRole::Member));
    }
    let other = user(&mut world, "other");
    assert_eq!(world.rejected(set(&full, &other, TeamRole::Member)), Code::Conflict);
    (0..TEAMS_OF_USER_MAX).for_each(|_| drop(team(&mut world, &other)));
    assert_eq!(world.rejected(create_team(&other)), Code::Conflict);
}

#[test]
fn case_descriptions_are_limited_in_bytes() {
    let mut world = TestCluster::new();
    let admin = user(&mut world, "head");
    let team = team(&mut world, &admin);
    world.accept(create_case(&team, "a", &"é".repeat(DESCRIPTION_LEN_MAX / 2)));
    assert_eq!(world.rejected(create_case(&team, "b", &"é".repeat(DESCRIPTION_LEN_MAX / 2 + 1))), Code::BadRequest);
}

#[test]
fn members_per_space_are_limited() {
    let mut world = TestCluster::new();
    let member = |nth: usize| Member::User(UserId::from_counter(nth as u64));
    let with = |count: usize| {
        let members = (0..count).map(|nth| (member(nth), Some(SpaceRole::Reader))).collect();
        configure(PatchSpace { members, ..PatchSpace::default() })
    };
    world.accept(with(SPACE_MEMBERS_MAX));
    assert_eq!(world.rejected(with(SPACE_MEMBERS_MAX + 1)), Code::BadRequest);
}

#[test]
fn pipelines_and_schedules_are_limited() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let install = |world: &mut TestCluster| {
        let package = world.stored(5, 1, &[&n[0]]);
        pipeline_command(PipelineCommand::Install { request: None, package, options: Default::default() })
    };
    for _ in 0..PIPELINES_MAX {
        let command = install(&mut world);
        world.accept(command);
    }
    let command = install(&mut world);
    assert_eq!(world.rejected(command), Code::Conflict);

    let wanted = Box::new(every_minute(Overlap::Skip, Missed::Skip, CreateBatch::of("tissue", Vec::new())));
    let schedule = pipeline_command(PipelineCommand::Schedule {
        parent: Box::default(),
        request: None,
        definition: wanted,
        owner: None,
        next_at: None,
    });
    (0..SCHEDULES_MAX).for_each(|_| drop(world.accept(schedule.clone())));
    assert_eq!(world.rejected(schedule), Code::Conflict);
}

#[test]
fn inputs_and_outputs_of_runs_and_batches_are_limited() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let inputs: Vec<MaterialId> = (0..=RUN_INPUTS_MAX).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    assert_eq!(world.rejected(create_run(None, inputs.clone())), Code::BadRun);
    let Outcome::Run { run } = world.accept(create_run(None, inputs[1..].to_vec())) else { panic!() };
    let attempt = world.assign_run(&run, &n[0]);
    (0..RUN_OUTPUTS_MAX).for_each(|_| drop(world.accept(create_output(&run, attempt, &n[0]))));
    assert_eq!(world.rejected(create_output(&run, attempt, &n[0])), Code::TooLarge);

    let batch = |inputs: &[MaterialId]| {
        let batch = Box::new(batch_over(&inputs.iter().collect::<Vec<_>>()));
        pipeline_command(PipelineCommand::Batch { request: None, batch })
    };
    assert_eq!(world.rejected(batch(&inputs[..=BATCH_INPUTS_MAX])), Code::BadRun);
    world.accept(batch(&inputs[..BATCH_INPUTS_MAX]));
}
