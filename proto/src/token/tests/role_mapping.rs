//! Mapping of claims to roles.

use super::{mock_identity_provider::*, *};

fn of(policy: Policy, changes: &Value) -> Result<Bearer, TokenError> {
    let ring = KeyRing::new(Vec::new(), [policy]).with_provider(0, keys(Forge::shared()));
    ring.check(&Forge::shared().sign(Kind::EdDsa, &claims(changes)), NOW)
}

fn own(changes: &Value) -> Result<Bearer, TokenError> {
    let ring = KeyRing::new(vec![Key::from_secret(SECRET).unwrap()], []);
    let mut claims = claims(changes);
    for foreign in ["iss", "aud"] {
        claims.as_object_mut().unwrap().remove(foreign);
    }
    ring.check(&sign_with_secret(SECRET.as_bytes(), "{\"alg\":\"HS256\"}", &claims), NOW)
}

#[test]
fn any_space_claim_grants_the_uploader_role() {
    for name in ["space", "goup_path", "goup-path"] {
        for bearer in [of(policy(ISSUER), &json!({ "sub": "bob", name: "lab/a" })), own(&json!({ name: "lab/a" }))] {
            let bearer = bearer.unwrap();
            assert_eq!((bearer.role, bearer.space.as_deref()), (Role::Uploader, Some("lab/a")), "{name}");
        }
        for wrong in [json!(""), json!("x".repeat(256)), json!("a\u{7}"), json!(["lab"]), json!(7)] {
            for rejected in [of(policy(ISSUER), &json!({ "sub": "bob", name: wrong })), own(&json!({ name: wrong }))] {
                assert!(matches!(rejected, Err(TokenError::NoRights(_))), "{name} {wrong}");
            }
        }
    }
    for (one, two) in [("space", "goup_path"), ("space", "goup-path"), ("goup_path", "goup-path")] {
        let both = |other: &str| own(&json!({ one: "lab", two: other }));
        assert!(both("lab").is_ok());
        assert!(matches!(both("other"), Err(TokenError::NoRights(_))), "{one} {two}");
    }
}

#[test]
fn the_operator_names_another_claim_for_the_space() {
    let policy = Policy { space_claim: Some("lab.folder".to_owned()), ..policy(ISSUER) };
    let bearer = of(policy.clone(), &json!({ "sub": "bob", "lab": { "folder": "partners" } })).unwrap();
    assert_eq!((bearer.role, bearer.space.as_deref()), (Role::Uploader, Some("partners")));
    // The others count as well, and must agree.
    assert!(of(policy.clone(), &json!({ "sub": "bob", "goup_path": "lab" })).is_ok());
    assert!(of(policy, &json!({ "sub": "bob", "goup_path": "lab", "lab": { "folder": "partners" } })).is_err());
    let own = Settings { space_claim: Some("folder".to_owned()), ..Settings::of_secret(SECRET) }.ring().unwrap();
    let claims = json!({ "folder": "partners", "exp": NOW + 60 });
    let bearer = own.check(&sign_with_secret(SECRET.as_bytes(), "{\"alg\":\"HS256\"}", &claims), NOW).unwrap();
    assert_eq!(bearer.space.as_deref(), Some("partners"));
}

#[test]
fn a_token_without_a_role_is_rejected_with_a_hint() {
    for rejected in
        [of(policy(ISSUER), &json!({ "sub": "bob" })), of(policy(ISSUER), &json!({ "sub": null })), own(&json!({}))]
    {
        let rejected = rejected.unwrap_err();
        assert_eq!(rejected.code(), crate::Code::NoRights, "{rejected}");
        assert!(rejected.to_string().contains("goup_path"), "{rejected}");
    }
}

/// A policy that reads roles from `claim`.
fn by_claim(claim: &str) -> Policy {
    Policy {
        administrators: Vec::new(),
        role_claim: Some(claim.to_owned()),
        administrator_role: Some("microtome-admin".to_owned()),
        member_role: Some("microtome-member".to_owned()),
        ..policy(ISSUER)
    }
}

#[test]
fn administrators_are_those_whom_the_configuration_names() {
    let role = |policy: Policy, changes: &Value| of(policy, changes).map(|bearer| bearer.role).ok();
    let administrator = Some(Role::Administrator);
    for (claim, value) in [
        ("groups", json!({ "groups": ["a", "microtome-admin"] })),
        ("groups", json!({ "groups": "microtome-admin" })),
        ("realm_access.roles", json!({ "realm_access": { "roles": ["microtome-admin"] } })),
        ("https://lab.example/roles", json!({ "https://lab.example/roles": ["microtome-admin"] })),
    ] {
        assert_eq!(role(by_claim(claim), &value), administrator, "{claim} {value}");
    }
    for value in [json!({ "groups": ["other"] }), json!({ "groups": { "microtome-admin": true } }), json!({})] {
        assert_eq!(role(by_claim("groups"), &value), None, "{value}");
    }
    // This policy lists no administrators by subject.
    assert_eq!(role(by_claim("groups"), &json!({ "sub": "ada" })), None);
    let bearer = of(policy(ISSUER), &json!({ "goup_path": "lab" })).unwrap();
    assert_eq!((bearer.role, bearer.space.as_deref()), (Role::Administrator, Some("lab")));
}

#[test]
fn the_role_claim_distinguishes_members_from_uploaders() {
    let role = |value: &Value| of(by_claim("groups"), value).map(|bearer| bearer.role);
    assert_eq!(role(&json!({ "goup_path": "lab", "groups": ["microtome-member"] })), Ok(Role::Member));
    assert_eq!(role(&json!({ "goup_path": "lab", "groups": ["other"] })), Ok(Role::Uploader));
    assert_eq!(
        role(&json!({ "goup_path": "lab", "groups": ["microtome-member", "microtome-admin"] })),
        Ok(Role::Administrator)
    );
    // Members need no space: they have an account.
    assert_eq!(role(&json!({ "groups": ["microtome-member"] })), Ok(Role::Member));
    assert!(matches!(role(&json!({ "sub": "", "groups": ["microtome-member"] })), Err(TokenError::NoRights(_))));
    assert!(matches!(role(&json!({ "groups": ["other"] })), Err(TokenError::NoRights(_))));
}

#[test]
fn members_and_administrators_have_an_account_by_issuer_and_subject_and_uploaders_have_none() {
    let member = |changes: &Value| {
        let mut claims = json!({ "sub": "bob", "groups": ["microtome-member"] });
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        of(by_claim("groups"), &claims).unwrap()
    };
    let bob = member(&json!({ "preferred_username": " bob\u{7} ", "name": "Bob Ross", "email": "bob@lab.example" }));
    let person = bob.person.clone().unwrap();
    assert_eq!((person.name.as_str(), person.subject.as_str()), ("bob", "bob"));
    assert_eq!((person.display_name.as_deref(), person.email.as_deref()), (Some("Bob Ross"), Some("bob@lab.example")));
    // The account depends only on issuer and subject.
    let account = |changes: &Value| member(changes).person.unwrap().user.clone();
    assert_eq!(account(&json!({ "name": "Robert", "goup_path": "lab" })), person.user);
    assert_ne!(account(&json!({ "sub": "Bob" })), person.user);
    let elsewhere = Policy { all_are_members: true, ..policy(OTHER) };
    let elsewhere = KeyRing::new(Vec::new(), [elsewhere]).with_provider(0, keys(Forge::shared()));
    let theirs = Forge::shared().sign(Kind::EdDsa, &claims(&json!({ "iss": OTHER, "sub": "bob" })));
    assert_ne!(elsewhere.check(&theirs, NOW).unwrap().person.unwrap().user, person.user);
    // The account owns an upload only if the token names no space.
    let owner = |bearer: &Bearer| bearer.owner().map(|owner| (owner.space, owner.name)).unwrap();
    assert_eq!(owner(&bob), (String::new(), person.user.to_string()));
    assert_eq!(owner(&member(&json!({ "goup_path": "lab" }))), ("lab".to_owned(), "bob".to_owned()));
    let unverified = member(&json!({ "email": "bob@lab.example", "email_verified": false }));
    assert_eq!(unverified.person.unwrap().email, None);
    assert!(of(policy(ISSUER), &json!({})).unwrap().person.is_some(), "an administrator");
    assert_eq!(of(policy(ISSUER), &json!({ "sub": "bob", "goup_path": "lab" })).unwrap().person, None);
}

#[test]
fn a_token_in_a_link_serves_its_purpose_and_nothing_else() {
    let signer = Signer::from_secret(SECRET).unwrap();
    let ring = KeyRing::new(vec![signer.key()], [policy(ISSUER)]).with_provider(0, keys(Forge::shared()));
    let link = Link { proof: Some("00".to_owned()), ..Link::new(Purpose::PasswordReset, "u-7", NOW, 3_600) };
    let token = signer.sign_link(&link).unwrap();
    assert_eq!(ring.check_link(&token, Purpose::PasswordReset, NOW), Ok(link));
    assert_eq!(ring.check_link(&token, Purpose::Registration, NOW), Err(TokenError::Audience));
    assert_eq!(ring.check(&token, NOW), Err(TokenError::Audience), "a link token is not an access token");
    assert!(matches!(ring.check_link(&token, Purpose::PasswordReset, NOW + 3_700), Err(TokenError::Expired(_))));
    // Access tokens and provider tokens are not link tokens.
    let access = signer.sign(&Claims::new("u-7", Role::Administrator, NOW, 60)).unwrap();
    assert_eq!(ring.check_link(&access, Purpose::PasswordReset, NOW), Err(TokenError::Audience));
    let theirs = claims(&json!({ "aud": "microtome-password-reset", "sub": "u-7" }));
    let theirs = Forge::shared().sign(Kind::EdDsa, &theirs);
    assert_eq!(ring.check_link(&theirs, Purpose::PasswordReset, NOW), Err(TokenError::Audience));
}

#[test]
fn cluster_tokens_carry_their_role() {
    let role = |changes: &Value| own(changes).map(|bearer| bearer.role);
    assert_eq!(role(&json!({ "role": "server" })), Ok(Role::Server));
    assert_eq!(role(&json!({ "role": "administrator" })), Ok(Role::Administrator));
    assert_eq!(role(&json!({ "role": "uploader", "space": "lab" })), Ok(Role::Uploader));
    assert_eq!(role(&json!({ "role": "member", "space": "lab" })), Ok(Role::Member));
    let user = own(&json!({ "role": "user", "sub": "u-7", "sid": "s-1" })).unwrap();
    assert_eq!((user.role, user.session), (Role::User, Some("s-1".parse().unwrap())));
    let viewer = own(&json!({ "role": "viewer", "material": "m-1" })).unwrap();
    assert_eq!(viewer.ticket, Some(Ticket::for_whole_file("m-1".parse().unwrap())));
    for wrong in [
        json!({ "role": "king" }),
        json!({ "role": ["administrator"] }),
        json!({ "role": "uploader" }),
        json!({ "role": "member" }),
        json!({ "role": "user", "sub": "u-7" }),
        json!({ "role": "user", "sub": "ada", "sid": "s-1" }),
        json!({ "role": "viewer" }),
        json!({ "role": "viewer", "material": "../x" }),
    ] {
        assert!(matches!(role(&wrong), Err(TokenError::NoRights(_))), "{wrong}");
    }
}

/// Auth0 and Entra ID (version 1) end their names with a slash.
#[test]
fn a_trailing_slash_in_the_issuer_is_ignored() {
    let with_slash = format!("{ISSUER}/");
    assert!(of(policy(ISSUER), &json!({ "iss": with_slash })).is_ok());
    assert!(of(policy(&with_slash), &json!({})).is_ok());
    assert!(of(policy(&with_slash), &json!({ "iss": with_slash })).is_ok());
}

/// Entra ID omits the groups if there are more than 200.
#[test]
fn omitted_groups_are_explained_in_the_error() {
    let elsewhere = json!({ "sub": "bob", "_claim_names": { "groups": "src1" }, "_claim_sources": { "src1": {} } });
    for claims in [elsewhere, json!({ "sub": "bob", "hasgroups": true })] {
        let rejected = of(by_claim("groups"), &claims).unwrap_err().to_string();
        assert!(rejected.contains("too many"), "{rejected}");
    }
    let listed = of(by_claim("groups"), &json!({ "sub": "bob", "groups": ["a", "b"] })).unwrap_err().to_string();
    assert!(!listed.contains("too many"), "{listed}");
}
