//! Registration, invitations, identity provider accounts and removal of unused accounts.

use super::*;
use crate::{
    data::{
        commands::{
            materials::NewUpload,
            registration_and_removal::{InvitationPass, NewUser, ProviderUser, UserLifecycleCommand},
        },
        records::{
            accounts::{self, Invitations, ProviderRights, UsersByEmail, UsersByOwner},
            materials::spec::MaterialSpec,
            spaces::owner_text,
        },
        state::since,
    },
    people::owners::user_of,
};
use microtome_proto::{InvitationId, account::INVITATIONS_MAX, space::PUBLIC, token::Parent};

fn lifecycle_command(command: UserLifecycleCommand) -> Command {
    account(AccountCommand::Lifecycle(command))
}

fn new_user(name: &str) -> NewUser {
    NewUser { name: name.to_owned(), password: Some(password(name)), ..NewUser::default() }
}

fn add(wanted: NewUser) -> Command {
    lifecycle_command(UserLifecycleCommand::Add(Box::new(wanted)))
}

fn pass(nth: u64) -> InvitationPass {
    InvitationPass { invitation: InvitationId::from_random(nth), token: format!("hash {nth}") }
}

fn invite(nth: u64, team: Option<&TeamId>, role: TeamRole, by: Option<&UserId>) -> Command {
    let InvitationPass { invitation, token } = pass(nth);
    let (team, invited_by) = (team.cloned(), by.cloned());
    lifecycle_command(UserLifecycleCommand::Invite {
        invitation,
        token,
        team,
        role,
        email: None,
        invited_by,
        ends_at: far_future(),
    })
}

fn accept(nth: u64, user: &UserId) -> Command {
    lifecycle_command(UserLifecycleCommand::Accept { pass: pass(nth), user: user.clone() })
}

/// Returns a user of an identity provider.
fn from_provider(name: &str, space: Option<&str>) -> ProviderUser {
    ProviderUser {
        rights: None,
        user: format!("u-{name}000").parse().unwrap(),
        issuer: "https://login.lab.example".to_owned(),
        subject: name.to_owned(),
        name: name.to_owned(),
        display_name: None,
        email: None,
        owner: space.map(|space| Owner { space: space.to_owned(), name: name.to_owned() }),
    }
}

fn sync_user(world: &mut TestCluster, person: &ProviderUser) -> UserId {
    let outcome = world.accept(lifecycle_command(UserLifecycleCommand::SyncProviderUser(Box::new(person.clone()))));
    let Outcome::User { user } = outcome else { panic!("{outcome:?}") };
    user
}

fn user_record(world: &TestCluster, user: &UserId) -> accounts::UserRecord {
    world.view.get_record::<Users>(user).unwrap().unwrap()
}

#[test]
fn a_registration_link_creates_only_one_account() {
    let mut world = TestCluster::new();
    let by_mail =
        |name: &str, email: &str| add(NewUser { email: Some(email.to_owned()), by_mail: true, ..new_user(name) });
    let Outcome::User { user: ada } = world.accept(by_mail("ada", "Ada@lab.example")) else { panic!() };
    assert_eq!(world.rejected(by_mail("eve", "ada@LAB.example")), Code::Conflict);
    assert_eq!(world.rejected(by_mail("ada", "bob@lab.example")), Code::Conflict, "the name is taken");
    assert_eq!(world.snapshot().users_by_name_or_email("ADA@lab.example").unwrap()[0].0, ada);
    // Rejected attempts leave nothing behind, and deleting the account releases the address.
    assert_eq!(world.view.scan_keys::<UsersByEmail>(&[], None).count(), 1);
    world.accept(create_user("root", true));
    world.accept(account(AccountCommand::DeleteUser { user: ada }));
    world.accept(by_mail("eve", "ada@lab.example"));
}

#[test]
fn a_forgotten_password_is_reset_once_and_all_sessions_end() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    world.accept(login(&ada, "ada", 1, far_future()));
    let reset = |old: &str, new: &str| {
        lifecycle_command(UserLifecycleCommand::ResetPassword {
            user: ada.clone(),
            expected_password_digest: password_digest(old),
            password: password(new),
        })
    };
    world.accept(reset("ada", "new"));
    assert_eq!(world.view.scan_keys::<Sessions>(&[], None).count(), 0);
    assert_eq!(world.view.scan_keys::<Revoked>(&[], None).count(), 1, "the token is revoked on nodes too");
    assert_eq!(world.rejected(reset("ada", "once more")), Code::WrongLogin);
    world.accept(login(&ada, "new", 2, far_future()));
    world.accept(create_user("root", true));
    world.accept(change(&ada, None, Some(true)));
    assert_eq!(world.rejected(reset("new", "x")), Code::Conflict);
}

#[test]
fn an_invitation_is_accepted_once_by_a_new_person_or_by_a_user() {
    let mut world = TestCluster::new();
    let [ada, bob] = ["ada", "bob"].map(|name| user(&mut world, name));
    let team = team(&mut world, &ada);
    let role = |world: &TestCluster, user: &UserId| {
        world.view.get_record::<TeamsOfUser>(&(user.clone(), team.clone())).unwrap()
    };
    world.accept(invite(1, Some(&team), TeamRole::Administrator, Some(&ada)));
    let guessed = InvitationPass { token: "hash of a guess".to_owned(), ..pass(1) };
    assert_eq!(
        world.rejected(lifecycle_command(UserLifecycleCommand::Accept { pass: guessed, user: bob.clone() })),
        Code::NotFound
    );
    world.accept(accept(1, &bob));
    assert_eq!(role(&world, &bob), Some(TeamRole::Administrator));
    assert_eq!(world.rejected(accept(1, &bob)), Code::NotFound);
    // An invitation never demotes a member.
    world.accept(invite(2, Some(&team), TeamRole::Member, Some(&ada)));
    world.accept(accept(2, &bob));
    assert_eq!(role(&world, &bob), Some(TeamRole::Administrator));

    world.accept(invite(3, Some(&team), TeamRole::Member, Some(&ada)));
    let eve = NewUser { invitation: Some(pass(3)), ..new_user("eve") };
    let Outcome::User { user: eve } = world.accept(add(eve)) else { panic!() };
    assert_eq!(role(&world, &eve), Some(TeamRole::Member));
    let again = add(NewUser { invitation: Some(pass(3)), ..new_user("mallory") });
    assert_eq!(world.rejected(again), Code::NotFound);
    assert!(world.snapshot().user_named("mallory").unwrap().is_none(), "no account without an invitation");
}

#[test]
fn an_invitation_is_invalid_after_expiry_or_when_the_inviter_loses_permission() {
    let mut world = TestCluster::new();
    let [ada, bob, eve] = ["ada", "bob", "eve"].map(|name| user(&mut world, name));
    let team = team(&mut world, &ada);
    world.accept(set(&team, &bob, TeamRole::Administrator));
    world.accept(invite(1, Some(&team), TeamRole::Member, Some(&bob)));
    world.accept(set(&team, &bob, TeamRole::Member));
    assert_eq!(world.rejected(accept(1, &eve)), Code::NotFound);
    // Members see no invitations, administrators of the team do.
    let listed = |world: &TestCluster, user: &UserId| {
        let page = world.snapshot().invitations(&world.as_user(user), Some(&team), &PageQuery::default());
        page.unwrap().items.len()
    };
    assert_eq!((listed(&world, &ada), listed(&world, &bob), listed(&world, &eve)), (1, 0, 0));
    world.accept(lifecycle_command(UserLifecycleCommand::Uninvite { invitation: pass(1).invitation }));
    assert_eq!(listed(&world, &ada), 0);

    let mut short = invite(2, Some(&team), TeamRole::Member, Some(&ada));
    if let Command::Account(AccountCommand::Lifecycle(UserLifecycleCommand::Invite { ends_at, .. })) = &mut short {
        *ends_at = world.at().plus_millis(1_000);
    }
    world.accept(short);
    world.now_ms += 1_000;
    assert_eq!(world.rejected(accept(2, &eve)), Code::NotFound);
    world.accept(account(AccountCommand::PruneExpired));
    assert_eq!(world.view.scan_keys::<Invitations>(&[], None).count(), 0);

    // An invitation without a team only creates an account.
    world.accept(invite(3, None, TeamRole::Member, None));
    assert_eq!(world.rejected(accept(3, &eve)), Code::Conflict);
    world.accept(add(NewUser { invitation: Some(pass(3)), ..new_user("new") }));
    let record = accounts::InvitationRecord {
        team: None,
        role: TeamRole::Member,
        email: None,
        invited_by: None,
        token: String::new(),
        created_at: world.at(),
        ends_at: far_future(),
    };
    for nth in 0..INVITATIONS_MAX as u64 {
        world.put::<Invitations>(&InvitationId::from_random(100 + nth), &record);
    }
    assert_eq!(world.rejected(invite(4, None, TeamRole::Member, None)), Code::Conflict);
}

#[test]
fn inviters_can_search_users_by_part_of_a_name() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    for name in ["Adele", "bernadette", "carl"] {
        user(&mut world, name);
    }
    let carl = world.snapshot().user_named("carl").unwrap().unwrap();
    let described =
        UserLifecycleCommand::UpdateProfile { user: carl, display_name: Some("Dr. Ada Carl".to_owned()), email: None };
    world.accept(lifecycle_command(described));
    let (request, name) = (None, "adapter".to_owned());
    let robot = AccountCommand::CreateUser { request, name, service: true, administrator: false, password: None };
    world.accept(account(robot));
    let found = |world: &TestCluster, text: &str| {
        let found = world.snapshot().search_users(text).unwrap();
        found.into_iter().map(|user| user.name).collect::<Vec<_>>()
    };
    assert_eq!(
        found(&world, "AD"),
        ["ada", "Adele", "bernadette", "carl"],
        "prefix matches first, no service accounts"
    );
    assert_eq!(found(&world, "dr. a"), ["carl"]);
    assert!(found(&world, "zz").is_empty());
    for text in ["a", " a ", "", &"a".repeat(65)] {
        assert!(world.snapshot().search_users(text).is_err(), "{text}");
    }
    for nth in 0..30 {
        user(&mut world, &format!("many {nth}"));
    }
    assert_eq!(found(&world, "many").len(), 20);
    let subject = world.as_user(&ada);
    assert!(!world.may(&subject, Action::Manage, Resource::Cluster));
    team(&mut world, &ada);
    assert!(world.may(&subject, Action::Manage, Resource::Cluster));
}

#[test]
fn provider_users_have_teams_cases_and_spaces_and_keep_earlier_uploads() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let ada = user(&mut world, "ada");
    let (bob, eve) = (from_provider("bob", Some("lab")), from_provider("eve", None));
    // Uploaded under version 0.6, which identified the owner by space and subject.
    let mut sent = create(5, 1, &nodes[0]);
    if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { owner, .. }, .. }) = &mut sent {
        owner.clone_from(&bob.owner);
    }
    let Outcome::Material { material, .. } = world.accept(sent) else { panic!() };
    let (bob_id, eve_id) = (sync_user(&mut world, &bob), sync_user(&mut world, &eve));
    let persons = [Subject::of_owner(&world.view, bob.owner.as_ref()).unwrap(), world.as_user(&eve_id)];
    let team = team(&mut world, &ada);
    let case = case(&mut world, &team);
    for (person, id) in persons.iter().zip([&bob_id, &eve_id]) {
        assert!(!world.may(person, Action::Read, Resource::Case(&case)));
        world.accept(set(&team, id, TeamRole::Member));
        assert!(world.may(person, Action::Read, Resource::Case(&case)));
        assert_eq!(world.snapshot().cases(person, &PageQuery::default()).unwrap().items.len(), 1);
        assert_eq!(world.snapshot().teams(person, &PageQuery::default()).unwrap().items.len(), 1);
    }
    assert_eq!(
        persons.each_ref().map(|person| world.rights(person, &material)),
        [(true, true, true), (false, false, false)]
    );
    let write = |person: &Subject, space: &str| world.may(person, Action::Upload, Resource::Space(space));
    assert!(write(&persons[0], "lab") && write(&persons[0], PUBLIC) && !write(&persons[0], "other"));
    assert!(!write(&persons[1], "lab"), "without a claim no space");
    // Background work for the owner uses their account.
    assert_eq!(persons[0].user(), Some(&bob_id));
    assert_eq!(world.view.get_record::<UsersByOwner>(&owner_text(&bob.owner.clone().unwrap())).unwrap(), Some(bob_id));
}

#[test]
fn the_grants_of_a_provider_user_lose_a_withdrawn_space_and_pause_while_they_stay_away() {
    let mut world = TestCluster::new();
    let bob = from_provider("bob", Some("lab"));
    let with_space = |space: &str| ProviderUser {
        rights: Some(ProviderRights { administrator: false, space: Some(space.to_owned()), issued_s: 0 }),
        ..bob.clone()
    };
    let parent = Parent { account: Some(sync_user(&mut world, &with_space("lab"))), ..Parent::default() };
    let reads_lab = |world: &TestCluster, after_days: u64| {
        let subject = Subject::of_grant(
            &world.view,
            bob.owner.as_ref(),
            &parent,
            world.at().plus_millis(after_days * 86_400_000),
        );
        subject.unwrap().is_ok_and(|subject| world.may(&subject, Action::Read, Resource::Space("lab")))
    };
    assert!(reads_lab(&world, 29) && !reads_lab(&world, 31));
    sync_user(&mut world, &with_space("other"));
    assert!(!reads_lab(&world, 0));
}

#[test]
fn a_provider_account_gets_an_unused_name_and_is_kept_up_to_date() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "Ada");
    let person = from_provider("ada", None);
    let id = sync_user(&mut world, &person);
    assert_ne!(id, ada);
    assert_eq!(user_record(&world, &id).name, "ada-2");
    assert_eq!(user_record(&world, &id).last_login_at, Some(world.at()));
    world.now_ms += 5_000;
    let updated = ProviderUser { email: Some("ada@lab.example".to_owned()), ..person.clone() };
    assert_eq!(sync_user(&mut world, &updated), id);
    let record = user_record(&world, &id);
    assert_eq!((record.email.as_deref(), record.name.as_str()), (Some("ada@lab.example"), "ada-2"));
    assert_eq!(record.last_login_at, Some(world.at()));
    // It has no password, and cannot be the only administrator because the provider may be unavailable.
    let password = Some(password("x"));
    let set =
        AccountCommand::UpdateUser { user: id.clone(), name: None, password, administrator: None, disabled: None };
    assert_eq!(world.rejected(account(set)), Code::Conflict);
    let Outcome::User { user: root } = world.accept(create_user("root", true)) else { panic!() };
    world.accept(change(&id, Some(true), None));
    assert_eq!(world.rejected(change(&root, Some(false), None)), Code::Conflict);
    // The same subject and space at another provider is a different user.
    let (one, other) = (from_provider("bob", Some("lab")), from_provider("mallory", Some("lab")));
    let other = ProviderUser { owner: one.owner.clone(), ..other };
    let bob = sync_user(&mut world, &one);
    sync_user(&mut world, &other);
    assert_eq!(user_of(&world.view, one.owner.as_ref().unwrap()).unwrap(), Some(bob));
}

#[test]
fn a_member_can_delete_and_rename_only_their_own_uploads_in_a_case() {
    let mut world = TestCluster::new();
    let nodes = world.nodes(1);
    let [ada, bob, eve] = ["ada", "bob", "eve"].map(|name| user(&mut world, name));
    let team = team(&mut world, &ada);
    for member in [&bob, &eve] {
        world.accept(set(&team, member, TeamRole::Member));
    }
    let case = case(&mut world, &team);
    let mut sent =
        with_terms(StorageOptions { case: Some(case), ..StorageOptions::default() }, create(5, 1, &nodes[0]));
    if let Command::CreateMaterial(NewUpload { spec: MaterialSpec { owner, .. }, .. }) = &mut sent {
        *owner = Some(Owner { space: String::new(), name: bob.to_string() });
    }
    let Outcome::Material { material, .. } = world.accept(sent) else { panic!() };
    let rights = |world: &TestCluster, user: &UserId| world.rights(&world.as_user(user), &material);
    assert_eq!(rights(&world, &ada), (true, true, true));
    assert_eq!(rights(&world, &bob), (true, true, true));
    assert_eq!(rights(&world, &eve), (true, false, false));
    // The material stays with the team when the uploader leaves.
    world.accept(leave(&team, &bob));
    assert_eq!(rights(&world, &bob), (false, false, false));
}

const DAY_MS: u64 = 86_400_000;

#[test]
fn unused_accounts_are_reported_once_and_removed_a_week_later_unless_they_are_used() {
    let mut world = TestCluster::new();
    let [ada, bob] = ["ada", "bob"].map(|name| user(&mut world, name));
    let Outcome::User { user: root } = world.accept(create_user("root", true)) else { panic!() };
    let unused = |world: &TestCluster| {
        let unused = world.snapshot().unused_accounts(world.at(), 90 * DAY_MS).unwrap();
        let names: Vec<_> = unused.to_report.into_iter().map(|(_, name, _)| name).collect();
        (names, unused.to_remove)
    };
    world.now_ms += 100 * DAY_MS;
    assert_eq!(unused(&world), (vec![], vec![]), "an older version did not record who was active");
    world.accept(lifecycle_command(UserLifecycleCommand::TrackActivity));
    world.now_ms += 89 * DAY_MS;
    world.accept(login(&bob, "bob", 1, far_future()));
    world.accept(lifecycle_command(UserLifecycleCommand::TrackActivity));
    world.now_ms += DAY_MS;
    assert_eq!(unused(&world).0, ["ada", "root"]);
    let listed = world.snapshot().unused_users(world.at().minus_millis(90 * DAY_MS), &PageQuery::default()).unwrap();
    assert_eq!(listed.items.iter().map(|user| &user.id).collect::<Vec<_>>(), [&ada, &root]);
    let users = vec![ada.clone(), root];
    world.accept(lifecycle_command(UserLifecycleCommand::ReportedUnused { users }));
    assert_eq!(unused(&world), (vec![], vec![]));
    world.now_ms += 7 * DAY_MS;
    assert_eq!(unused(&world), (vec![], vec![ada.clone()]), "administrators are not removed");
    world.accept(lifecycle_command(UserLifecycleCommand::Active { user: ada }));
    assert_eq!(unused(&world), (vec![], vec![]));
    world.now_ms += 90 * DAY_MS;
    assert_eq!(unused(&world).0, ["ada", "bob"], "a new period of inactivity is reported again");
}

#[test]
fn a_user_being_removed_stays_disabled_until_deleted() {
    let mut world = TestCluster::new();
    let [ada, bob] = ["ada", "bob"].map(|name| user(&mut world, name));
    let Outcome::User { user: root } = world.accept(create_user("root", true)) else { panic!() };
    let team = team(&mut world, &ada);
    world.accept(login(&ada, "ada", 1, far_future()));
    let remove = |user: &UserId| lifecycle_command(UserLifecycleCommand::RemoveWithMaterials { user: user.clone() });
    assert_eq!(world.rejected(remove(&root)), Code::Conflict);
    assert_eq!(world.rejected(remove(&ada)), Code::Conflict, "the team would have no administrator");
    world.accept(set(&team, &bob, TeamRole::Administrator));
    world.accept(remove(&ada));
    world.accept(remove(&ada));
    let removing = |world: &TestCluster| world.view.get_record::<Meta>(&()).unwrap().unwrap().users_removing;
    assert_eq!((removing(&world), session(&world, 1)), (1, None));
    assert_eq!(world.rejected(login(&ada, "ada", 2, far_future())), Code::Conflict);
    assert_eq!(world.rejected(change(&ada, None, Some(false))), Code::Conflict);
    world.accept(account(AccountCommand::DeleteUser { user: ada }));
    assert_eq!(removing(&world), 0);
}

#[test]
fn lifecycle_commands_round_trip() {
    let command = invite(7, None, TeamRole::Member, None);
    let text = serde_json::to_string(&command).unwrap();
    assert!(text.starts_with(r#"{"do":"account","account":"people","people":"invite""#), "{text}");
    for command in [
        command,
        add(NewUser { invitation: Some(pass(1)), ..new_user("ada") }),
        lifecycle_command(UserLifecycleCommand::SyncProviderUser(Box::new(from_provider("ada", Some("lab"))))),
        lifecycle_command(UserLifecycleCommand::TrackActivity),
    ] {
        let text = serde_json::to_string(&command).unwrap();
        assert_eq!(serde_json::from_str::<Command>(&text).unwrap(), command, "{text}");
    }
    // The cluster's protocol version, not the program's, decides whether a login time is recorded.
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = since::CLUSTERED_IDS;
    world.put::<Meta>(&(), &meta);
    world.accept(login(&ada, "ada", 1, far_future()));
    assert_eq!(user_record(&world, &ada).last_login_at, None);
    meta.raised_to = since::RECOVERY;
    world.put::<Meta>(&(), &meta);
    world.accept(login(&ada, "ada", 2, far_future()));
    assert_eq!(user_record(&world, &ada).last_login_at, Some(world.at()));
}
