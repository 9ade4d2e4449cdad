//! Users, sessions, teams and cases: permissions by role, and cascading deletion.

mod lifecycle;
mod shutout;

use crate::{
    data::{
        commands::{
            accounts::{AccountCommand, NewCase},
            command::Command,
            materials::NewUpload,
            outcome::Outcome,
            runs::NewRun,
        },
        records::{
            accounts::{
                Revoked, SessionRecord, Sessions, SessionsByExpiry, SessionsOfUser, StoredPasswordHash, Teams,
                TeamsOfUser, Users, UsersByName,
            },
            cases::{Cases, DeletedCases, MaterialsByCase},
            cluster::Meta,
            materials::{Materials, spec::MaterialSpec},
        },
        state::reader::TableReader as _,
    },
    people::{
        access::{Action, Resource, Subject},
        accounts::revoked_tokens,
    },
    tests::support::*,
};
use microtome_proto::{
    CaseId, Code, MaterialId, NodeId, SessionId, TeamId, Timestamp, UserId,
    account::TeamRole,
    limits::{REVOKED_MAX, SESSIONS_MAX},
    material::{Owner, StorageOptions},
    page::PageQuery,
};

fn account(command: AccountCommand) -> Command {
    Command::Account(command)
}

fn password(text: &str) -> StoredPasswordHash {
    StoredPasswordHash(format!("hash of {text}"))
}

/// Returns the digest that identifies the hash a password was checked against.
fn password_digest(text: &str) -> StoredPasswordHash {
    StoredPasswordHash(blake3::hash(password(text).0.as_bytes()).to_hex().to_string())
}

pub(crate) fn create_user(name: &str, administrator: bool) -> Command {
    account(AccountCommand::CreateUser {
        request: None,
        name: name.to_owned(),
        service: false,
        administrator,
        password: Some(password(name)),
    })
}

pub(crate) fn user(world: &mut TestCluster, name: &str) -> UserId {
    let Outcome::User { user } = world.accept(create_user(name, false)) else { panic!() };
    user
}

pub(crate) fn create_team(administrator: &UserId) -> Command {
    let (request, name, administrator) = (None, "team".to_owned(), administrator.clone());
    account(AccountCommand::CreateTeam { request, name, administrator })
}

pub(crate) fn team(world: &mut TestCluster, administrator: &UserId) -> TeamId {
    let Outcome::Team { team } = world.accept(create_team(administrator)) else { panic!() };
    team
}

pub(crate) fn create_case(team: &TeamId, name: &str, description: &str) -> Command {
    account(AccountCommand::CreateCase(NewCase {
        identity: None,
        request: None,
        team: team.clone(),
        name: name.to_owned(),
        description: description.to_owned(),
        created_by: "somebody".to_owned(),
        expires_in_s: None,
        idle_expires_in_s: None,
    }))
}

pub(crate) fn case(world: &mut TestCluster, team: &TeamId) -> CaseId {
    let name = format!("case {}", world.view.get_record::<Meta>(&()).unwrap().unwrap().case_last);
    let Outcome::Case { case } = world.accept(create_case(team, &name, "")) else { panic!() };
    case
}

/// Creates a material in a case, with a verified replica on each node.
fn material_in(world: &mut TestCluster, case: &CaseId, nodes: &[NodeId]) -> MaterialId {
    let terms = StorageOptions { case: Some(case.clone()), ..StorageOptions::default() };
    let created = world.accept(with_terms(terms, create(5, u32::try_from(nodes.len()).unwrap(), &nodes[0])));
    let Outcome::Material { material, generation, .. } = created else { panic!() };
    world.verify(&material, &nodes[0], generation);
    for node in &nodes[1..] {
        world.add_replica(&material, node);
    }
    material
}

pub(crate) fn with_terms(wanted: StorageOptions, mut command: Command) -> Command {
    if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { terms, .. }, .. }) = &mut command {
        *terms = wanted;
    }
    command
}

pub(crate) fn set(team: &TeamId, user: &UserId, role: TeamRole) -> Command {
    account(AccountCommand::SetMember { team: team.clone(), user: user.clone(), role })
}

fn leave(team: &TeamId, user: &UserId) -> Command {
    account(AccountCommand::RemoveMember { team: team.clone(), user: user.clone() })
}

fn change(user: &UserId, administrator: Option<bool>, disabled: Option<bool>) -> Command {
    let user = user.clone();
    account(AccountCommand::UpdateUser { user, name: None, password: None, administrator, disabled })
}

fn login(user: &UserId, name: &str, nth: u128, ends_at: Timestamp) -> Command {
    account(AccountCommand::StartSession {
        session: SessionId::from_random(nth),
        user: user.clone(),
        expected_password_digest: password_digest(name),
        refresh: format!("refresh {nth}.0"),
        ends_at,
        rehashed: None,
    })
}

fn refresh(nth: u128, old: u32, new: u32) -> Command {
    account(AccountCommand::RefreshSession {
        session: SessionId::from_random(nth),
        old: format!("refresh {nth}.{old}"),
        new: format!("refresh {nth}.{new}"),
        ends_at: Timestamp::from_millis(2_000_000_000_000),
    })
}

fn session(world: &TestCluster, nth: u128) -> Option<SessionRecord> {
    world.view.get_record::<Sessions>(&SessionId::from_random(nth)).unwrap()
}

fn far_future() -> Timestamp {
    Timestamp::from_millis(2_000_000_000_000)
}

#[test]
fn a_case_is_read_by_members_changed_by_administrators_and_hidden_from_others() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let [ada, bob, eve] = ["ada", "bob", "eve"].map(|name| user(&mut world, name));
    let Outcome::User { user: root } = world.accept(create_user("root", true)) else { panic!() };
    let team = team(&mut world, &ada);
    world.accept(set(&team, &bob, TeamRole::Member));
    let case = case(&mut world, &team);
    let material = material_in(&mut world, &case, &nodes);
    let rights = |world: &TestCluster, subject: &Subject| {
        let roles = [(Action::Delete, TeamRole::Administrator), (Action::Read, TeamRole::Member)];
        let role = roles.into_iter().find(|(action, _)| world.may(subject, *action, Resource::Case(&case)));
        (world.rights(subject, &material), role.map(|(_, role)| role))
    };
    let (all, reads, nothing) = ((true, true, true), (true, false, false), (false, false, false));
    assert_eq!(rights(&world, &world.as_user(&ada)), (all, Some(TeamRole::Administrator)));
    assert_eq!(rights(&world, &world.as_user(&bob)), (reads, Some(TeamRole::Member)));
    assert_eq!(rights(&world, &world.as_user(&eve)), (nothing, None));
    assert_eq!(rights(&world, &world.as_user(&root)), (all, Some(TeamRole::Administrator)));
    assert_eq!(rights(&world, &token_of(&lab())), (nothing, None));
    assert_eq!(rights(&world, &Subject::anonymous()), (nothing, None));
    let visible = |world: &TestCluster, subject: &Subject| {
        let query = PageQuery::default();
        let (teams, cases) = (world.snapshot().teams(subject, &query), world.snapshot().cases(subject, &query));
        (teams.unwrap().items.len(), cases.unwrap().items.len())
    };
    assert_eq!(visible(&world, &world.as_user(&bob)), (1, 1));
    assert_eq!(visible(&world, &world.as_user(&eve)), (0, 0));
    assert_eq!(visible(&world, &world.as_user(&root)), (1, 1));

    // A removed or disabled member loses access.
    world.accept(leave(&team, &bob));
    assert_eq!(rights(&world, &world.as_user(&bob)), (nothing, None));
    world.accept(set(&team, &bob, TeamRole::Member));
    world.accept(change(&bob, None, Some(true)));
    assert_eq!(rights(&world, &world.as_user(&bob)), (nothing, None));
}

#[test]
fn a_team_is_never_without_an_administrator() {
    let mut world = TestCluster::new();
    let [ada, bob] = ["ada", "bob"].map(|name| user(&mut world, name));
    world.accept(create_user("root", true));
    let team = team(&mut world, &ada);
    world.accept(set(&team, &bob, TeamRole::Member));
    for command in [leave(&team, &ada), set(&team, &ada, TeamRole::Member)] {
        assert_eq!(world.rejected(command), Code::Conflict);
    }
    let gone = account(AccountCommand::DeleteUser { user: ada.clone() });
    let Outcome::Rejected { code: Code::Conflict, detail } = world.apply(gone.clone()) else { panic!() };
    assert!(detail.contains("'team'") && detail.contains(team.as_str()), "{detail}");
    world.accept(set(&team, &bob, TeamRole::Administrator));
    world.accept(gone);
    let record = world.view.get_record::<Teams>(&team).unwrap().unwrap();
    assert_eq!(record.members.into_iter().collect::<Vec<_>>(), [(bob.clone(), TeamRole::Administrator)]);
    assert_eq!(world.view.get_record::<TeamsOfUser>(&(ada.clone(), team.clone())).unwrap(), None);
    assert_eq!(world.rejected(leave(&team, &bob)), Code::Conflict);
    assert_eq!(world.rejected(set(&team, &ada, TeamRole::Member)), Code::NotFound);
    // A team that has cases stays.
    let case = case(&mut world, &team);
    let end = account(AccountCommand::DeleteTeam { team: team.clone() });
    assert_eq!(world.rejected(end.clone()), Code::Conflict);
    world.accept(account(AccountCommand::DeleteCase { case }));
    world.accept(end);
    assert_eq!(world.view.get_record::<TeamsOfUser>(&(bob, team)).unwrap(), None);
}

#[test]
fn deleting_a_case_deletes_all_replicas_of_its_materials_and_then_its_record() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(3);
    let ada = user(&mut world, "ada");
    let team = team(&mut world, &ada);
    let (case, other) = (case(&mut world, &team), case(&mut world, &team));
    let materials: Vec<_> = (0..5).map(|_| material_in(&mut world, &case, &nodes[..2])).collect();
    let kept = material_in(&mut world, &other, &nodes);
    let beating: Vec<_> = nodes.iter().collect();
    world.run_for(10, &beating);
    world.limits.commands_max = 2;
    world.accept(account(AccountCommand::DeleteCase { case: case.clone() }));
    // The case is now hidden and accepts no uploads.
    assert!(!world.may(&world.as_user(&ada), Action::Read, Resource::Case(&case)));
    let terms = StorageOptions { case: Some(case.clone()), ..StorageOptions::default() };
    assert_eq!(world.rejected(with_terms(terms, create(5, 1, &nodes[0]))), Code::Gone);
    assert_eq!(world.rejected(account(AccountCommand::DeleteCase { case: case.clone() })), Code::Gone);

    let planned = world.run_for(1, &beating);
    assert_eq!(planned.iter().filter(|command| matches!(command, Command::DeleteMaterial { .. })).count(), 2);
    assert!(world.view.get_record::<Cases>(&case).unwrap().is_some());
    // Nodes delete the replicas as usual, including a node that returns later.
    world.run_for(10, &[&nodes[0], &nodes[2]]);
    assert_eq!(world.view.get_record::<Cases>(&case).unwrap(), None);
    assert_eq!(world.view.get_record::<DeletedCases>(&case).unwrap(), None);
    for material in &materials {
        let record = world.view.get_record::<Materials>(material).unwrap();
        let record = record.expect("it waits for its nodes");
        assert!(record.is_deleted());
        for replica in record.replicas {
            world.accept(replica_gone(material, &replica.node, replica.generation));
        }
        assert_eq!(world.view.get_record::<Materials>(material).unwrap(), None);
    }
    assert!(!world.view.get_record::<Materials>(&kept).unwrap().unwrap().is_deleted());
    assert_eq!(world.view.scan_keys::<MaterialsByCase>(&[], None).count(), 1);
    let terms = StorageOptions { case: Some(case), ..StorageOptions::default() };
    assert_eq!(world.rejected(with_terms(terms, create(5, 1, &nodes[0]))), Code::NotFound);
}

#[test]
fn user_names_are_case_insensitive_and_released_on_deletion() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "Ada");
    let root = world.accept(create_user("root", true));
    assert!(matches!(root, Outcome::User { .. }));
    for (name, code) in [
        ("ADA", Code::Conflict),
        ("", Code::BadRequest),
        ("a\u{7}", Code::BadRequest),
        (" ada", Code::BadRequest),
        ("u-7", Code::BadRequest),
        (&"x".repeat(65), Code::BadRequest),
    ] {
        assert_eq!(world.rejected(create_user(name, false)), code, "{name}");
    }
    user(&mut world, &"é".repeat(64));
    let rename = |name: &str| {
        let (name, user) = (Some(name.to_owned()), ada.clone());
        account(AccountCommand::UpdateUser { user, name, password: None, administrator: None, disabled: None })
    };
    world.accept(rename("ada"));
    world.accept(rename("lovelace"));
    assert_eq!(world.view.get_record::<UsersByName>(&"ada".to_owned()).unwrap(), None);
    assert_eq!(world.rejected(rename("Root")), Code::Conflict);
    world.accept(account(AccountCommand::DeleteUser { user: ada.clone() }));
    assert_eq!(world.view.get_record::<UsersByName>(&"lovelace".to_owned()).unwrap(), None);
    assert_ne!(user(&mut world, "lovelace"), ada, "an id is not used again");
}

#[test]
fn the_last_administrator_who_can_log_in_cannot_be_removed() {
    let mut world = TestCluster::new();
    let first = AccountCommand::FirstUser { name: "admin".to_owned(), password: password("admin") };
    let Outcome::User { user: admin } = world.accept(account(first.clone())) else { panic!() };
    assert_eq!(world.rejected(account(first)), Code::Conflict);
    // A service account does not count, since it cannot log in.
    let (request, name) = (None, "robot".to_owned());
    let robot = AccountCommand::CreateUser { request, name, service: true, administrator: true, password: None };
    world.accept(account(robot));
    let gone = account(AccountCommand::DeleteUser { user: admin.clone() });
    for command in [gone.clone(), change(&admin, Some(false), None), change(&admin, None, Some(true))] {
        assert_eq!(world.rejected(command), Code::Conflict);
    }
    let Outcome::User { user: other } = world.accept(create_user("other", true)) else { panic!() };
    world.accept(change(&other, None, Some(true)));
    assert_eq!(world.rejected(gone.clone()), Code::Conflict);
    world.accept(change(&other, None, Some(false)));
    world.accept(gone);
    assert_eq!(world.rejected(change(&other, Some(false), None)), Code::Conflict);
}

#[test]
fn a_refresh_token_is_single_use_except_for_one_retry() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    let refreshed = |nth| Outcome::Session { session: SessionId::from_random(nth), user: ada.clone() };
    // Normal rotation.
    world.accept(login(&ada, "ada", 1, far_future()));
    assert_eq!(world.apply(refresh(1, 0, 1)), refreshed(1));
    assert_eq!(world.apply(refresh(1, 1, 2)), refreshed(1));
    assert_eq!(world.rejected(refresh(1, 0, 3)), Code::Unauthorized, "older tokens are not recognised");
    assert!(session(&world, 1).is_some());
    // A retry after a lost response.
    world.now_ms += 29_000;
    assert_eq!(world.apply(refresh(1, 1, 3)), refreshed(1));
    assert_eq!(world.apply(refresh(1, 3, 5)), refreshed(1));
    assert_eq!(world.rejected(refresh(1, 2, 4)), Code::Unauthorized);
    // A stolen token: reused twice within 30 s, or once after that.
    assert_eq!(world.apply(refresh(1, 3, 6)), refreshed(1));
    assert_eq!(world.apply(refresh(1, 3, 7)), Outcome::RefreshTokenReused { user: ada.clone() });
    assert_eq!(session(&world, 1), None);
    world.accept(login(&ada, "ada", 2, far_future()));
    world.accept(refresh(2, 0, 1));
    world.now_ms += 31_000;
    assert_eq!(world.apply(refresh(2, 0, 2)), Outcome::RefreshTokenReused { user: ada.clone() });
    assert_eq!(world.rejected(refresh(2, 1, 3)), Code::Unauthorized);
    // A thief reuses the token within 30 s, and then the real client refreshes.
    world.accept(login(&ada, "ada", 3, far_future()));
    assert_eq!(world.apply(refresh(3, 0, 1)), refreshed(3));
    assert_eq!(world.apply(refresh(3, 0, 2)), refreshed(3));
    assert_eq!(world.apply(refresh(3, 1, 4)), Outcome::RefreshTokenReused { user: ada.clone() });
    assert_eq!(world.rejected(refresh(3, 2, 5)), Code::Unauthorized);
    assert_eq!(world.view.scan_keys::<SessionsOfUser>(&[], None).count(), 0);
    assert_eq!(world.view.scan_keys::<SessionsByExpiry>(&[], None).count(), 0);
}

#[test]
fn sessions_end_on_password_change_disabling_and_expiry() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    let begin = |world: &mut TestCluster, nth| world.accept(login(&ada, "ada", nth, far_future()));
    begin(&mut world, 1);
    begin(&mut world, 2);
    let keep = Some(SessionId::from_random(1));
    let renew = |old: &str, new: &str, keep: &Option<SessionId>| {
        let (digest, password, keep) = (password_digest(old), password(new), keep.clone());
        account(AccountCommand::ChangePassword { user: ada.clone(), expected_password_digest: digest, password, keep })
    };
    assert_eq!(world.rejected(renew("other", "new", &keep)), Code::WrongLogin);
    world.accept(renew("ada", "new", &keep));
    assert!(session(&world, 1).is_some() && session(&world, 2).is_none());
    // A login checked against the old password is rejected.
    assert_eq!(world.rejected(login(&ada, "ada", 3, far_future())), Code::WrongLogin);
    world.accept(login(&ada, "new", 3, far_future()));
    world.accept(change(&ada, None, Some(true)));
    assert_eq!(world.view.scan_keys::<Sessions>(&[], None).count(), 0);
    assert_eq!(world.rejected(login(&ada, "new", 4, far_future())), Code::Conflict);
    // Nodes do not check sessions, so live tokens are revoked. The session that the user ended earlier is not.
    let revoked = world.view.scan_records::<Revoked>(&[], None).map(Result::unwrap);
    let revoked: Vec<_> = revoked.map(|(id, until)| (id, until.millis_since(world.at()))).collect();
    let id = |nth| SessionId::from_random(nth).to_string();
    assert_eq!(revoked, [(id(1), 930_000), (id(3), 930_000), (ada.to_string(), 930_000)]);
    world.accept(change(&ada, None, Some(false)));
    // The oldest session is evicted at the limit, and expired ones are pruned.
    for nth in 0..SESSIONS_MAX as u128 + 1 {
        world.now_ms += 1_000;
        world.accept(login(&ada, "new", 100 + nth, world.at().plus_millis(5_000)));
    }
    assert!(session(&world, 100).is_none() && session(&world, 101).is_some());
    assert_eq!(world.view.scan_keys::<Sessions>(&[], None).count(), SESSIONS_MAX);
    world.accept(account(AccountCommand::PruneExpired));
    assert_eq!(world.view.scan_keys::<Sessions>(&[], None).count(), 5);
    world.accept(create_user("root", true));
    world.accept(account(AccountCommand::DeleteUser { user: ada.clone() }));
    assert_eq!(world.view.scan_keys::<Sessions>(&[], None).count(), 0);
    assert_eq!(world.rejected(login(&ada, "new", 500, far_future())), Code::NotFound);
}

#[test]
fn tokens_are_for_service_accounts_and_revocations_are_pruned_after_expiry() {
    let mut world = TestCluster::new();
    let (request, name) = (None, "robot".to_owned());
    let robot = AccountCommand::CreateUser { request, name, service: true, administrator: false, password: None };
    let Outcome::User { user: robot } = world.accept(account(robot)) else { panic!() };
    let ada = user(&mut world, "ada");
    let make = |user: &UserId, nth| {
        let (session, user, label) = (SessionId::from_random(nth), user.clone(), "nightly".to_owned());
        account(AccountCommand::StartTokenSession { session, user, label, ends_at: far_future() })
    };
    world.accept(make(&robot, 1));
    assert_eq!(world.rejected(make(&ada, 2)), Code::Conflict);
    let version = |world: &TestCluster| world.view.get_record::<Meta>(&()).unwrap().unwrap().revoked_version;
    let revoke = |token: &str, until: Timestamp| {
        account(AccountCommand::RevokeToken { token: token.to_owned(), until, bearer: String::new() })
    };
    world.accept(revoke("one", world.at().plus_millis(1_000)));
    world.accept(revoke("one", world.at().plus_millis(1_000)));
    assert_eq!(version(&world), 1, "a repeat changes nothing");
    world.accept(revoke("two", far_future()));
    world.now_ms += 1_000;
    world.accept(account(AccountCommand::PruneExpired));
    assert_eq!(world.view.scan_keys::<Revoked>(&[], None).map(Result::unwrap).collect::<Vec<_>>(), ["two"]);
    assert_eq!(version(&world), 3);
    world.accept(account(AccountCommand::PruneExpired));
    assert_eq!(version(&world), 3);
    for nth in 1..REVOKED_MAX {
        // The other half is reserved for administrators.
        if [0, 1].contains(&(REVOKED_MAX / 2).abs_diff(nth)) {
            assert_eq!(revoked_tokens::has_room_for_users(&world.view).unwrap(), nth < REVOKED_MAX / 2, "{nth}");
        }
        world.put::<Revoked>(&nth.to_string(), &far_future());
    }
    assert_eq!(world.rejected(revoke("one too many", far_future())), Code::Conflict);
    world.put::<Revoked>(&"two".to_owned(), &world.at());
    world.accept(revoke("one too many", far_future()));
}

#[test]
fn password_hashes_are_not_logged() {
    let text = format!("{:?}", create_user("eve", false));
    assert!(!text.contains("hash of"), "{text}");
}

#[test]
fn a_run_is_visible_to_readers_of_its_inputs_and_cancellable_by_its_owner() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let [ada, bob, eve] = ["ada", "bob", "eve"].map(|name| user(&mut world, name));
    let team = team(&mut world, &ada);
    world.accept(set(&team, &bob, TeamRole::Member));
    let case = case(&mut world, &team);
    let material = material_in(&mut world, &case, &nodes);
    let mut submit = create_run(None, vec![material.clone()]);
    if let Command::CreateRun(NewRun { owner, .. }) = &mut submit {
        *owner = Some(Owner { space: String::new(), name: bob.to_string() });
    }
    let Outcome::Run { run } = world.accept(submit) else { panic!() };
    let rights = |world: &TestCluster, subject: &Subject| {
        let may = |action| world.may(subject, action, Resource::Run(&world.run(&run)));
        let listed = world.snapshot().runs(subject, &PageQuery::default()).unwrap().items.len();
        (may(Action::Read), may(Action::Change), listed)
    };
    assert_eq!(rights(&world, &world.as_user(&bob)), (true, true, 1));
    assert_eq!(rights(&world, &world.as_user(&ada)), (true, true, 1));
    assert_eq!(rights(&world, &world.as_user(&eve)), (false, false, 0));
    world.accept(set(&team, &eve, TeamRole::Member));
    assert_eq!(rights(&world, &world.as_user(&eve)), (true, false, 1));
    assert_eq!(rights(&world, &Subject::administrator()), (true, true, 1));
    world.accept(delete(&material));
    let freed = world.view.get_record::<Materials>(&material).unwrap().unwrap().replicas;
    world.accept(replica_gone(&material, &nodes[0], freed[0].generation));
    assert_eq!(rights(&world, &world.as_user(&ada)), (false, false, 0));
    assert_eq!(rights(&world, &world.as_user(&bob)), (true, true, 1));
}

#[test]
fn an_idempotency_key_creates_only_one_user_team_or_case() {
    let mut world = TestCluster::new();
    let keyed = |command: &Command, key: &str| {
        let mut command = command.clone();
        if let Command::Account(
            AccountCommand::CreateUser { request, .. }
            | AccountCommand::CreateTeam { request, .. }
            | AccountCommand::CreateCase(NewCase { request, .. }),
        ) = &mut command
        {
            *request = Some(key.to_owned());
        }
        command
    };
    let ada = keyed(&create_user("ada", false), "a");
    let Outcome::User { user } = world.accept(ada.clone()) else { panic!() };
    assert_eq!(world.accept(ada), Outcome::User { user: user.clone() });
    let make = AccountCommand::CreateTeam { request: None, name: "team".to_owned(), administrator: user.clone() };
    let make = keyed(&account(make), "b");
    let Outcome::Team { team } = world.accept(make.clone()) else { panic!() };
    assert_eq!(world.accept(make.clone()), Outcome::Team { team: team.clone() });
    let make_case = keyed(&create_case(&team, "case", ""), "c");
    let Outcome::Case { case } = world.accept(make_case.clone()) else { panic!() };
    assert_eq!(world.accept(make_case.clone()), Outcome::Case { case: case.clone() });
    assert_eq!(world.rejected(keyed(&make_case, "b")), Code::Conflict);
    // Deleting an object releases its key.
    world.accept(account(AccountCommand::DeleteCase { case }));
    world.accept(account(AccountCommand::DeleteTeam { team: team.clone() }));
    assert_ne!(world.accept(make), Outcome::Team { team });
    assert!(world.view.get_record::<Users>(&user).unwrap().is_some());
}
