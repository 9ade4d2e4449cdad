//! One request changes all that it names or nothing, and a rename breaks no reference.

use crate::{
    data::{
        commands::{accounts::AccountCommand, command::Command, worklist::WorklistCommand},
        records::{audit::Audit, cases::Cases},
        state::reader::TableReader as _,
    },
    people::accounts::provider_login::first_team_named,
    tests::{
        people::accounts::{case, team, user},
        test_cluster::TestCluster,
    },
};
use microtome_proto::{CaseId, Code, worklist::CasePriority};

#[test]
fn joint_commands_apply_together_and_are_audited_singly() {
    let mut world = TestCluster::new();
    let leader = user(&mut world, "leader");
    let team = team(&mut world, &leader);
    let case = case(&mut world, &team);
    let both = |urgent| {
        let assign = WorklistCommand::Assign { case: case.clone(), assignee: Some(leader.clone()) };
        let hurry = WorklistCommand::SetPriority { case: urgent, priority: CasePriority::Urgent };
        Command::Together { commands: [assign, hurry].map(Command::Worklist).into() }
    };
    let before = world.view.clone();
    assert_eq!(world.rejected(both(CaseId::from_counter(99))), Code::NotFound);
    assert!(world.view == before);

    world.accept(both(case.clone()));
    let record = world.view.get_record::<Cases>(&case).unwrap().unwrap();
    assert_eq!((record.assignee, record.priority), (Some(leader), CasePriority::Urgent));
    let newest: Vec<_> =
        world.view.scan_records::<Audit>(&[], None).take(2).map(|entry| entry.unwrap().1.into_entry(0).act).collect();
    assert_eq!(newest, ["set_case_priority", "assign_case"]);
}

#[test]
fn a_name_means_the_team_that_had_it_first() {
    let mut world = TestCluster::new();
    let leader = user(&mut world, "leader");
    let older = team(&mut world, &leader);
    let histology = team(&mut world, &leader);
    let identity = world.snapshot().team(&histology).unwrap().unwrap().identity;
    for (team, name) in [(&histology, "Histology"), (&histology, "Histopathology"), (&older, "Histology")] {
        world.advance(1, &[]);
        world.accept(Command::Account(AccountCommand::UpdateTeam { team: team.clone(), name: Some(name.to_owned()) }));
        assert_eq!(first_team_named(&world.view, "HISTOLOGY").unwrap().as_ref(), Some(&histology));
    }
    assert_eq!(world.snapshot().team(&histology).unwrap().unwrap().identity, identity);
    assert_ne!(world.snapshot().team(&older).unwrap().unwrap().identity, identity);

    world.accept(Command::Account(AccountCommand::UpdateTeam { team: older, name: Some("Private".to_owned()) }));
    world.accept(Command::Account(AccountCommand::DeleteTeam { team: histology }));
    assert_eq!(first_team_named(&world.view, "Histology").unwrap(), None);
}
