//! Cases whose numbers became one with protocol 9.

use crate::{
    data::{
        commands::{
            accounts::{AccountCommand, NewCase},
            command::Command,
        },
        records::cluster::Meta,
        state::{
            reader::TableReader as _,
            since::{ARRIVALS, GRANTS},
            transaction::StateTransaction,
        },
    },
    laboratory::cases::numbers::{case_with_number, cases_with_number},
    tests::{people::accounts, test_cluster::TestCluster},
};
use microtome_proto::Code;

#[test]
fn the_upgrade_keeps_twins_apart_and_refuses_a_third() {
    let mut world = TestCluster::new();
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = GRANTS;
    let mut txn = StateTransaction::new(&world.view);
    txn.put::<Meta>(&(), &meta).unwrap();
    let changes = txn.into_changes();
    world.write(changes);
    world.accept(accounts::create_user("root", true));
    let leader = accounts::user(&mut world, "leader");
    let team = accounts::team(&mut world, &leader);
    let create = |name: &str| {
        Command::Account(AccountCommand::CreateCase(NewCase {
            identity: None,
            request: None,
            team: team.clone(),
            name: name.to_owned(),
            description: String::new(),
            created_by: leader.to_string(),
            expires_in_s: None,
            idle_expires_in_s: None,
        }))
    };
    let names = ["S26-00080", "S2600080"];
    for name in names {
        world.accept(create(name));
    }

    world.accept(Command::RaiseProtocol { protocol: ARRIVALS });
    let twins = cases_with_number(&world.view, &team, "s-26/00080").unwrap();
    assert_eq!(twins, names.map(|name| case_with_number(&world.view, &team, name).unwrap().unwrap()));
    assert_eq!(world.rejected(create("S-26-00080")), Code::Conflict);
}
