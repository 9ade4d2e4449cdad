//! What ends with an account's access, and what is listed because it does not.

use super::*;
use crate::{
    answers::grants::leftovers,
    data::{
        commands::{registration_and_removal::UserLifecycleCommand, shares::ShareCommand},
        records::{accounts::Invitations, shares::Shares},
    },
    people::owners::owner_of,
};
use microtome_proto::{
    InvitationId, ShareId,
    protocol::{ENDED_LINKS_GO, FINAL_SHUTOUT, OLDEST_SUPPORTED},
    share::ShareTarget,
};
use serde_json::json;

/// Gives the user a link and an invitation.
fn grant(world: &mut TestCluster, user: &UserId, nth: u64) {
    let record = json!({
        "token_hash": format!("hash {nth}"), "seed": "seed", "hide": "nothing", "target": ShareTarget::Space("lab".to_owned()),
        "owner": owner_of(user), "account": user, "created_by": user, "created_at": world.at(), "expires_at": far_future(),
    });
    let record = serde_json::from_value(record).unwrap();
    world.accept(Command::Share(ShareCommand::Create { share: ShareId::from_random(nth), record }));
    world.accept(account(AccountCommand::Lifecycle(UserLifecycleCommand::Invite {
        invitation: InvitationId::from_random(nth),
        token: format!("hash {nth}"),
        team: None,
        role: TeamRole::Member,
        email: None,
        invited_by: Some(user.clone()),
        ends_at: far_future(),
    })));
}

/// Whether the user's link, invitation and tickets are all there. Fails if only some are.
fn has_grants(world: &TestCluster, user: &UserId) -> bool {
    let is_own = |maker: Option<UserId>| maker.as_ref() == Some(user);
    let has_link = world.view.scan_records::<Shares>(&[], None).any(|entry| is_own(entry.unwrap().1.account));
    let has_invitation =
        world.view.scan_records::<Invitations>(&[], None).any(|entry| is_own(entry.unwrap().1.invited_by));
    let has_tokens = world.view.get_record::<Users>(user).unwrap().unwrap().generation == 0;
    assert_eq!([has_invitation, has_tokens], [has_link; 2]);
    has_link
}

fn replace_password(user: &UserId) -> Command {
    let user = user.clone();
    let password = Some(password("another"));
    account(AccountCommand::UpdateUser { user, name: None, password, administrator: None, disabled: None })
}

#[test]
fn grants_end_when_their_maker_is_disabled_or_gets_a_password_from_an_administrator() {
    let mut world = TestCluster::new();
    let users = ["disabled", "robbed", "promoted", "careful"].map(|name| user(&mut world, name));
    for (nth, user) in (1..).zip(&users) {
        grant(&mut world, user, nth);
    }
    let [disabled, robbed, promoted, careful] = &users;
    world.accept(change(disabled, None, Some(true)));
    assert!(!has_grants(&world, disabled));
    // This request was checked before the account was disabled.
    grant(&mut world, disabled, 5);
    world.accept(change(disabled, None, Some(false)));
    world.accept(replace_password(robbed));
    world.accept(change(promoted, Some(true), Some(false)));
    world.accept(account(AccountCommand::ChangePassword {
        user: careful.clone(),
        expected_password_digest: password_digest("careful"),
        password: password("new"),
        keep: None,
    }));
    assert_eq!(users.each_ref().map(|user| has_grants(&world, user)), [false, false, true, true]);
}

#[test]
fn the_upgrade_ends_the_grants_of_those_who_are_disabled_already() {
    let mut world = TestCluster::at_protocol(OLDEST_SUPPORTED);
    let users = ["disabled", "forgetful"].map(|name| user(&mut world, name));
    for (nth, user) in (1..).zip(&users) {
        grant(&mut world, user, nth);
    }
    world.accept(change(&users[0], None, Some(true)));
    world.accept(replace_password(&users[1]));
    assert_eq!(users.each_ref().map(|user| has_grants(&world, user)), [true, true], "old entries keep their result");
    world.accept(Command::RaiseProtocol { protocol: FINAL_SHUTOUT });
    assert_eq!(users.each_ref().map(|user| has_grants(&world, user)), [false, true]);
}

#[test]
fn an_administrator_whose_maker_is_not_in_the_audit_log_is_listed() {
    let mut world = TestCluster::new();
    let ada = user(&mut world, "ada");
    let mut record = world.view.get_record::<Users>(&ada).unwrap().unwrap();
    record.administrator = true;
    world.put::<Users>(&"u-9".parse().unwrap(), &record);
    let listed = leftovers::list(&world.view, &ada, world.at()).unwrap();
    assert_eq!(listed.len(), 1, "{listed:?}");
    assert!(listed[0].id == "u-9" && listed[0].text.contains("does not say who has made"), "{listed:?}");
}

#[test]
fn a_link_that_has_ended_is_gone_when_the_clock_is_set_back() {
    for (protocol, links_left) in [(ENDED_LINKS_GO, 0), (OLDEST_SUPPORTED, 1)] {
        let mut world = TestCluster::at_protocol(protocol);
        let ada = user(&mut world, "ada");
        grant(&mut world, &ada, 1);
        world.accept(account(AccountCommand::PruneExpired));
        assert!(has_grants(&world, &ada));
        world.now_ms = far_future().as_millis().cast_unsigned();
        world.accept(account(AccountCommand::PruneExpired));
        assert_eq!(world.view.scan_keys::<Shares>(&[], None).count(), links_left, "with protocol {protocol}");
    }
}
