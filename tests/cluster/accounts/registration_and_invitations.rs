//! Registration, invitations and account e-mails, with a recording SMTP server.

use super::*;
use crate::cluster::analysis::mock_mail_and_webhook::Sink;
use microtome_coordinator::{
    Config,
    core::{
        apply::apply,
        data::{
            commands::{
                accounts::AccountCommand,
                command::{Command, Proposal},
                outcome::Outcome,
                registration_and_removal::{NewUser, UserLifecycleCommand},
            },
            records::accounts::StoredPasswordHash,
            state::reader::MemoryState,
        },
    },
};
use microtome_proto::{ClusterId, Timestamp, protocol::PROTOCOL};
use test_servers::{Seen as _, saw};

/// Starts a cluster that sends e-mail, with extra `[accounts]` settings.
async fn start_with_mail(mail: &Sink, accounts: &str) -> Cluster {
    let specs = loopback(2);
    let more = format!(
        "[accounts]\n{accounts}\n[messages]\nsmtp = \"smtp://{}\"\nsmtp_from = \"microtome@lab.example\"\n",
        mail.address
    );
    start_with_auth_at(&specs[..1], &specs[1..], &more).await
}

/// Posts without a token. Returns the status and error code.
async fn post_anonymous(cluster: &Cluster, path: &str, body: Value) -> (u16, String) {
    let request = cluster.http.post(format!("{}{path}", cluster.coordinators[0].url)).json(&body);
    status_and_code(cluster.send(&request).await).await
}

/// Returns the `nth` e-mail, with soft line breaks and `=` decoded (quoted-printable, RFC 2045).
async fn email(mail: &Sink, nth: usize) -> String {
    let email = eventually("an e-mail", || async { saw(mail.received()).get(nth).cloned() }).await;
    email.replace("=\n", "").replace("=3D", "=")
}

/// The token in the `nth` e-mail's link.
async fn token_in(mail: &Sink, nth: usize, kind: &str) -> String {
    let email = email(mail, nth).await;
    let link = format!("/#{kind}=");
    let (_, rest) = email.split_once(&link).unwrap_or_else(|| panic!("no link in {email}"));
    rest.split_whitespace().next().unwrap().to_owned()
}

fn accepted() -> (u16, String) {
    (202, String::new())
}

/// Responses must not reveal whether an account exists. Only the e-mails differ.
#[tokio::test(flavor = "multi_thread")]
async fn users_register_with_an_address_in_an_allowed_domain() {
    let mail = Sink::smtp().await;
    let cluster = start_with_mail(&mail, "registration = \"domain\"\nmail_domains = [\"lab.example\"]").await;
    let policy = call_api(&cluster, "", "GET /v1/register", Value::Null).await;
    assert_eq!((&policy["mode"], &policy["domains"]), (&json!("domain"), &json!(["lab.example"])));
    let register = |name: &str, token: Option<&str>| json!({ "name": name, "password": PASSWORD, "token": token });
    assert_eq!(post_anonymous(&cluster, "/v1/register", register("eve", None)).await, rejection(403, "forbidden"));
    let elsewhere = json!({ "email": "eve@evil.example" });
    assert_eq!(post_anonymous(&cluster, "/v1/register/mail", elsewhere).await, rejection(403, "forbidden"));

    let address = json!({ "email": "ada@lab.example" });
    assert_eq!(post_anonymous(&cluster, "/v1/register/mail", address.clone()).await, accepted());
    let token = token_in(&mail, 0, "register").await;
    assert_eq!(
        post_anonymous(&cluster, "/v1/register", register("admin", Some(&token))).await,
        rejection(409, "conflict")
    );
    assert_eq!(post_anonymous(&cluster, "/v1/register", register("ada", Some(&token))).await.0, 201);
    let login = call_api(&cluster, "", "POST /v1/login", json!({ "name": "ada", "password": PASSWORD })).await;
    assert_eq!(login["user"]["email"], "ada@lab.example");
    // The token creates one account and grants nothing else.
    assert_eq!(
        post_anonymous(&cluster, "/v1/register", register("eve", Some(&token))).await,
        rejection(409, "conflict")
    );
    let me = format!("{}/v1/me", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &me, &token).await, rejection(401, "unauthorized"));
    assert_eq!(post_anonymous(&cluster, "/v1/register/mail", address.clone()).await, accepted());
    let email = email(&mail, 1).await;
    assert!(email.contains("already belongs to the account") && !email.contains("#register="), "{email}");
    // E-mails to one address are rate-limited.
    let mut result = accepted();
    for _ in 0..10 {
        result = post_anonymous(&cluster, "/v1/register/mail", address.clone()).await;
    }
    assert_eq!(result, rejection(429, "too_many_requests"));
    // No token and no password is in a log.
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        assert!(!server.log().contains(&token) && !server.log().contains(PASSWORD), "{}", server.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn open_registration_hides_taken_names_and_closed_registration_rejects() {
    let specs = loopback(2);
    let open = start_with_auth_at(&specs[..1], &specs[1..], "[accounts]\nregistration = \"open\"\n").await;
    for name in ["ada", "admin"] {
        let params = json!({ "name": name, "password": "a password of one's own" });
        assert_eq!(post_anonymous(&open, "/v1/register", params).await, accepted(), "{name}");
    }
    let login = |name: &str| json!({ "name": name, "password": "a password of one's own" });
    assert_eq!(post_anonymous(&open, "/v1/login", login("ada")).await.0, 200);
    assert_eq!(post_anonymous(&open, "/v1/login", login("admin")).await, rejection(401, "wrong_login"));
    assert_eq!(post_anonymous(&open, "/v1/register", json!({ "name": "bob", "password": "short" })).await.0, 400);
    for nth in 0..60 {
        let result =
            post_anonymous(&open, "/v1/register/mail", json!({ "email": format!("a{nth}@lab.example") })).await;
        assert!([400, 409, 429].contains(&result.0), "{result:?}: there is no mail server");
    }

    let closed = start_with_auth(1, 0).await;
    assert_eq!(post_anonymous(&closed, "/v1/register", login("ada")).await, rejection(403, "forbidden"));
    assert_eq!(
        post_anonymous(&closed, "/v1/register/mail", json!({ "email": "a@b.example" })).await,
        rejection(403, "forbidden")
    );
    assert_eq!(
        post_anonymous(&closed, "/v1/login/forgotten", json!({ "user": "admin" })).await,
        rejection(409, "conflict")
    );
}

/// A new user registers with an invitation on the command line, and an existing user joins by link.
#[tokio::test(flavor = "multi_thread")]
async fn people_are_invited_to_a_team_by_mail_and_by_a_link() {
    let mail = Sink::smtp().await;
    let cluster = start_with_mail(&mail, "registration = \"invitation\"").await;
    let (ada, bob) = (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await);
    let people = format!("{}/v1/people?q=ad", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &people, &bob).await, rejection(403, "forbidden"), "only team administrators may search");
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let found = call_api(&cluster, &ada, "GET /v1/people?q=BO", Value::Null).await;
    assert_eq!(found["items"], json!([{ "id": found["items"][0]["id"], "name": "bob" }]), "no address, no rights");

    // By e-mail: the token appears only in the message.
    let params = json!({ "team": team["id"], "email": "carl@lab.example" });
    let invited = call_api(&cluster, &ada, "POST /v1/invitations", params.clone()).await;
    assert!(invited.get("token").is_none() && invited.get("url").is_none(), "{invited}");
    let token = token_in(&mail, 0, "invitation").await;
    let password = cluster.dir.path().join("password");
    fs::write(&password, PASSWORD).unwrap();
    let run = |args: &[&str]| {
        let output = cluster.program(args).env("HOME", cluster.dir.path().join("carl")).output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(err.trim().to_owned()) }
    };
    let file = password.to_str().unwrap();
    run(&["account", "register", "carl", "--with", &token, "--password-file", file]).unwrap();
    let who = run(&["account", "show"]).unwrap();
    assert!(who.contains("carl") && who.contains("pathology"), "{who}");
    assert!(
        run(&["account", "register", "dora", "--with", &token, "--password-file", file])
            .unwrap_err()
            .contains("invitation")
    );

    // By link, for an existing user, who cannot see other users' invitations.
    let invited = call_api(&cluster, &ada, "POST /v1/invitations", json!({ "team": team["id"] })).await;
    let all = call_api(&cluster, &ada, "GET /v1/invitations", Value::Null).await;
    assert_eq!(all["items"].as_array().unwrap().len(), 1);
    assert!(!all.to_string().contains(invited["token"].as_str().unwrap()));
    assert!(call_api(&cluster, &bob, "GET /v1/invitations", Value::Null).await["items"].as_array().unwrap().is_empty());
    let one =
        format!("{}/v1/invitations/{}", cluster.coordinators[0].url, invited["invitation"]["id"].as_str().unwrap());
    let revoke =
        async |who: &str| status_and_code(cluster.send(&cluster.http.delete(&one).bearer_auth(who)).await).await;
    assert_eq!(revoke(&bob).await, rejection(404, "not_found"));
    let joined = call_api(&cluster, &bob, "POST /v1/invitations/accept", json!({ "token": invited["token"] })).await;
    assert_eq!(joined["members"].as_array().unwrap().len(), 3);
    assert_eq!(revoke(&ada).await, rejection(404, "not_found"), "it was accepted");
    let invited = call_api(&cluster, &ada, "POST /v1/invitations", json!({ "team": team["id"] })).await;
    let one = invited["invitation"]["id"].as_str().unwrap();
    call_api(&cluster, &ada, &format!("DELETE /v1/invitations/{one}"), Value::Null).await;
    let late = cluster.http.post(format!("{}/v1/invitations/accept", cluster.coordinators[0].url)).bearer_auth(&bob);
    let late = cluster.send(&late.json(&json!({ "token": invited["token"] }))).await;
    assert_eq!(status_and_code(late).await, rejection(404, "not_found"));
    // Plain members cannot invite.
    let theirs = cluster.http.post(format!("{}/v1/invitations", cluster.coordinators[0].url)).bearer_auth(&bob);
    assert_eq!(status_and_code(cluster.send(&theirs.json(&params)).await).await, rejection(403, "forbidden"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_reset_works_once_and_does_not_reveal_accounts() {
    let mail = Sink::smtp().await;
    let cluster = start_with_mail(&mail, "").await;
    let ada = new_user(&cluster, "ada").await;
    let address = json!({ "email": "ada@lab.example" });
    let change = |body: Value| {
        let url = format!("{}/v1/me", cluster.coordinators[0].url);
        cluster.http.patch(url).bearer_auth(&ada).json(&body)
    };
    assert_eq!(status_and_code(cluster.send(&change(address)).await).await.0, 400, "the current password is missing");
    let address = json!({ "email": "ada@lab.example", "password": PASSWORD });
    assert_eq!(cluster.send(&change(address)).await.status(), 200);
    // An unknown user, a user without an address, and a user by name and by address.
    for user in ["nobody", "admin", "ada", "ada@lab.example"] {
        assert_eq!(
            post_anonymous(&cluster, "/v1/login/forgotten", json!({ "user": user })).await,
            accepted(),
            "{user}"
        );
    }
    let (first, second) = (token_in(&mail, 0, "reset").await, token_in(&mail, 1, "reset").await);
    let reset = |token: &str, password: &str| json!({ "token": token, "password": password });
    assert_eq!(post_anonymous(&cluster, "/v1/login/reset", reset(&first, "short")).await.0, 400);
    assert_eq!(post_anonymous(&cluster, "/v1/login/reset", reset(&first, "a new password")).await.0, 204);
    for used in [&first, &second] {
        let again = post_anonymous(&cluster, "/v1/login/reset", reset(used, "another password")).await;
        assert_eq!(again, rejection(403, "token_revoked"), "changing the password revokes the token");
    }
    let me = format!("{}/v1/me", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &me, &ada).await, rejection(403, "token_revoked"), "all sessions end");
    call_api(&cluster, "", "POST /v1/login", json!({ "name": "ada", "password": "a new password" })).await;
    assert_eq!(mail.received().len(), 2, "no other e-mail was sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_edit_their_own_cases_and_delete_their_own_slides() {
    let cluster = start_with_auth(1, 1).await;
    let (ada, bob, eve) =
        (new_user(&cluster, "ada").await, new_user(&cluster, "bob").await, new_user(&cluster, "eve").await);
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    for name in ["bob", "eve"] {
        let member = format!("PUT /v1/teams/{}/members/{name}", team["id"].as_str().unwrap());
        call_api(&cluster, &ada, &member, json!({ "role": "member" })).await;
    }
    let case = call_api(&cluster, &bob, "POST /v1/cases", json!({ "team": team["id"], "name": "B-71" })).await;
    let path = format!("/v1/cases/{}", case["id"].as_str().unwrap());
    let correct = json!({ "name": "B-17", "description": "second opinion", "expires_in_s": 86_400 });
    let corrected = call_api(&cluster, &bob, &format!("PATCH {path}"), correct.clone()).await;
    assert_eq!((&corrected["name"], &corrected["expires_in_s"]), (&json!("B-17"), &json!(86_400)));
    let url = |path: &str| format!("{}{path}", cluster.coordinators[0].url);
    let others = cluster.send(&cluster.http.patch(url(&path)).bearer_auth(&eve).json(&correct)).await;
    assert_eq!(status_and_code(others).await, rejection(403, "forbidden"));
    let whole = cluster.send(&cluster.http.delete(url(&path)).bearer_auth(&bob)).await;
    assert_eq!(status_and_code(whole).await, rejection(403, "forbidden"), "the case stays the team's");

    let params = json!({ "name": "wrong.bin", "size": 3, "population": 1, "case": case["id"] });
    let id = put(&cluster, &bob, params, b"abc").await;
    let material = format!("/v1/materials/{id}");
    call_api(&cluster, &bob, &format!("PATCH {material}"), json!({ "name": "right.bin" })).await;
    for request in
        [cluster.http.patch(url(&material)).json(&json!({ "name": "x" })), cluster.http.delete(url(&material))]
    {
        assert_eq!(status_and_code(cluster.send(&request.bearer_auth(&eve)).await).await, rejection(403, "forbidden"));
    }
    call_api(&cluster, &bob, &format!("DELETE {material}?for_good=true"), Value::Null).await;
    cluster.wait_until_gone(&id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unused_accounts_are_listed_and_removed_with_their_files() {
    let cluster = start_with_auth(1, 1).await;
    let ada = new_user(&cluster, "ada").await;
    let own = put(&cluster, &ada, json!({ "name": "own.bin", "size": 3, "population": 1 }), b"abc").await;
    let team = call_api(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let case = call_api(&cluster, &ada, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let params = json!({ "name": "case.bin", "size": 3, "population": 1, "case": case["id"] });
    let of_team = put(&cluster, &ada, params, b"abd").await;
    let run = |args: &[&str]| {
        let output = cluster.program(args).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(err.trim().to_owned()) }
    };
    let users: Value = serde_json::from_str(&run(&["users", "ls", "--json"]).unwrap()).unwrap();
    let listed = users.as_array().unwrap().iter().find(|user| user["name"] == "ada").unwrap();
    assert!(listed["last_login_at"].is_string(), "{listed}");
    assert!(run(&["users", "ls"]).unwrap().contains("LAST LOGIN"));
    assert!(!run(&["users", "ls", "--unused-for", "90d"]).unwrap().contains("ada"));
    eventually("a second without activity", || async {
        saw(run(&["users", "ls", "--unused-for", "1s"])).unwrap().contains("ada").then_some(())
    })
    .await;
    // The team would have no administrator.
    assert!(run(&["users", "rm", "ada", "--with-materials"]).unwrap_err().contains("administrator"));
    new_user(&cluster, "bob").await;
    let member = format!("PUT /v1/teams/{}/members/bob", team["id"].as_str().unwrap());
    call_api(&cluster, &ada, &member, json!({ "role": "administrator" })).await;
    run(&["users", "rm", "ada", "--with-materials"]).unwrap();
    eventually("her file is in the trash", || async {
        saw(run(&["find", "--trashed"])).unwrap().contains(own.as_str()).then_some(())
    })
    .await;
    eventually("the account is gone", || async {
        (!saw(run(&["users", "ls"])).unwrap().contains("ada")).then_some(())
    })
    .await;
    call_api(&cluster, &token(SECRET), &format!("GET /v1/materials/{of_team}"), Value::Null).await;
}

const DAY_MS: u64 = 86_400_000;

/// A cluster state with no activity for a year. Only `dora`'s account has been reported, a month ago.
fn inactive_state() -> MemoryState {
    let mut state = MemoryState::new();
    let now = Timestamp::now();
    let mut at = now.minus_millis(400 * DAY_MS);
    let mut execute = |command: Command, at: Timestamp| {
        let (changes, outcome) = apply(&state, &Proposal { at, by: None, command }).unwrap();
        assert!(!matches!(outcome, Outcome::Rejected { .. }), "{outcome:?}");
        for (key, record) in changes {
            match record {
                Some(record) => state.insert(key, record),
                None => state.remove(&key),
            };
        }
        outcome
    };
    execute(Command::FoundCluster { cluster: ClusterId::from_random(7), name: "test".to_owned() }, at);
    execute(Command::RaiseProtocol { protocol: PROTOCOL }, at);
    for _ in 0..10 {
        execute(Command::IndexScopes { records: 10 }, at);
    }
    let mut users = Vec::new();
    for name in ["admin", "ada", "dora"] {
        at = at.plus_millis(1);
        let new = NewUser {
            name: name.to_owned(),
            administrator: name == "admin",
            password: Some(StoredPasswordHash("none".to_owned())),
            email: Some(format!("{name}@lab.example")),
            ..NewUser::default()
        };
        let created =
            execute(Command::Account(AccountCommand::Lifecycle(UserLifecycleCommand::Add(Box::new(new)))), at);
        let Outcome::User { user } = created else { panic!("{created:?}") };
        users.push(user);
    }
    let mut people = |command: UserLifecycleCommand, at: Timestamp| {
        execute(Command::Account(AccountCommand::Lifecycle(command)), at);
    };
    people(UserLifecycleCommand::TrackActivity, at);
    people(UserLifecycleCommand::ReportedUnused { users: users.split_off(2) }, now.minus_millis(30 * DAY_MS));
    state
}

/// Administrators get one e-mail listing the unused accounts. An account is removed a week after it was reported.
#[tokio::test(flavor = "multi_thread")]
async fn unused_accounts_are_reported_and_optionally_removed() {
    let mail = Sink::smtp().await;
    let folder = tempfile::tempdir().unwrap();
    let data_dir = folder.path().join("coordinator");
    let config = Config { data_dir: data_dir.clone(), cluster_name: "test".to_owned(), ..Config::default() };
    tokio::task::spawn_blocking(move || {
        microtome_coordinator::backup::restore_state(&config.into(), &inactive_state())
    })
    .await
    .unwrap()
    .unwrap();
    let mut specs = loopback(1);
    specs[0].data_dir = Some(data_dir);
    let more = format!(
        "[accounts]\nunused_after = \"90d\"\nunused = \"remove\"\n[messages]\nsmtp = \"smtp://{}\"\n\
         smtp_from = \"microtome@lab.example\"\n",
        mail.address
    );
    let cluster = start_with_auth_at(&specs, &[], &more).await;
    let report = email(&mail, 0).await;
    assert!(report.contains("To: admin@lab.example") && report.contains("ada (u-2)"), "{report}");
    assert!(!report.contains("dora"), "one report for each account");
    let names = eventually("the account that was reported before is gone", || async {
        let users = cluster.client.users(&PageQuery::default()).await.seen()?;
        Some(users.items.into_iter().map(|user| user.name).collect::<Vec<_>>()).filter(|names| names.len() == 2)
    })
    .await;
    assert_eq!(names, ["admin", "ada"]);
    assert_eq!(mail.received().len(), 1);
}
