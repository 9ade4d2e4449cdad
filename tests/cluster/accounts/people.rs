//! Registration, invitations and account e-mails, with a recording SMTP server.

use super::*;
use crate::analysis::sinks::Sink;
use microtome_coordinator::{
    Config,
    core::{
        apply::apply,
        command::{AccountCommand, Command, NewUser, Outcome, PeopleCommand, Proposal},
        tables::Hidden,
        view::Memory,
    },
};
use microtome_proto::{ClusterId, Timestamp, protocol::PROTOCOL};

/// Starts a cluster that sends e-mail, with extra `[accounts]` settings.
async fn mailing(mail: &Sink, accounts: &str) -> Cluster {
    let places = loopback(2);
    let more = format!(
        "[accounts]\n{accounts}\n[messages]\nsmtp = \"smtp://{}\"\nsmtp_from = \"microtome@lab.example\"\n",
        mail.address
    );
    guarded_at(&places[..1], &places[1..], &more).await
}

/// Posts without a token. Returns the status and error code.
async fn tell(cluster: &Cluster, path: &str, body: Value) -> (u16, String) {
    let request = cluster.http.post(format!("{}{path}", cluster.coordinators[0].url)).json(&body);
    verdict(cluster.send(&request).await).await
}

/// Returns the `nth` e-mail, with soft line breaks and `=` decoded (quoted-printable, RFC 2045).
async fn letter(mail: &Sink, nth: usize) -> String {
    let letter = eventually("an e-mail", || async { mail.told().get(nth).cloned() }).await;
    letter.replace("=\n", "").replace("=3D", "=")
}

/// The token in the `nth` e-mail's link.
async fn token_in(mail: &Sink, nth: usize, kind: &str) -> String {
    let letter = letter(mail, nth).await;
    let link = format!("/#{kind}=");
    let (_, rest) = letter.split_once(&link).unwrap_or_else(|| panic!("no link in {letter}"));
    rest.split_whitespace().next().unwrap().to_owned()
}

fn accepted() -> (u16, String) {
    (202, String::new())
}

/// Responses must not reveal whether an account exists. Only the e-mails differ.
#[tokio::test(flavor = "multi_thread")]
async fn users_register_with_an_address_in_an_allowed_domain() {
    let mail = Sink::of_mail().await;
    let cluster = mailing(&mail, "registration = \"domain\"\nmail_domains = [\"lab.example\"]").await;
    let how = ask(&cluster, "", "GET /v1/register", Value::Null).await;
    assert_eq!((&how["mode"], &how["domains"]), (&json!("domain"), &json!(["lab.example"])));
    let register = |name: &str, token: Option<&str>| json!({ "name": name, "password": PASSWORD, "token": token });
    assert_eq!(tell(&cluster, "/v1/register", register("eve", None)).await, refusal(403, "forbidden"));
    let elsewhere = json!({ "email": "eve@evil.example" });
    assert_eq!(tell(&cluster, "/v1/register/mail", elsewhere).await, refusal(403, "forbidden"));

    let address = json!({ "email": "ada@lab.example" });
    assert_eq!(tell(&cluster, "/v1/register/mail", address.clone()).await, accepted());
    let token = token_in(&mail, 0, "register").await;
    assert_eq!(tell(&cluster, "/v1/register", register("admin", Some(&token))).await, refusal(409, "conflict"));
    assert_eq!(tell(&cluster, "/v1/register", register("ada", Some(&token))).await.0, 201);
    let login = ask(&cluster, "", "POST /v1/login", json!({ "name": "ada", "password": PASSWORD })).await;
    assert_eq!(login["user"]["email"], "ada@lab.example");
    // The token creates one account and grants nothing else.
    assert_eq!(tell(&cluster, "/v1/register", register("eve", Some(&token))).await, refusal(409, "conflict"));
    let me = format!("{}/v1/me", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &me, &token).await, refusal(401, "unauthorized"));
    assert_eq!(tell(&cluster, "/v1/register/mail", address.clone()).await, accepted());
    let letter = letter(&mail, 1).await;
    assert!(letter.contains("an account already") && !letter.contains("#register="), "{letter}");
    // E-mails to one address are rate-limited.
    let mut told = accepted();
    for _ in 0..10 {
        told = tell(&cluster, "/v1/register/mail", address.clone()).await;
    }
    assert_eq!(told, refusal(429, "too_many_requests"));
    // No token and no password is in a log.
    for server in cluster.coordinators.iter().chain(&cluster.nodes) {
        assert!(!server.log().contains(&token) && !server.log().contains(PASSWORD), "{}", server.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn open_registration_hides_taken_names_and_closed_registration_rejects() {
    let places = loopback(2);
    let open = guarded_at(&places[..1], &places[1..], "[accounts]\nregistration = \"open\"\n").await;
    for name in ["ada", "admin"] {
        let wanted = json!({ "name": name, "password": "a password of one's own" });
        assert_eq!(tell(&open, "/v1/register", wanted).await, accepted(), "{name}");
    }
    let login = |name: &str| json!({ "name": name, "password": "a password of one's own" });
    assert_eq!(tell(&open, "/v1/login", login("ada")).await.0, 200);
    assert_eq!(tell(&open, "/v1/login", login("admin")).await, refusal(401, "wrong_login"));
    assert_eq!(tell(&open, "/v1/register", json!({ "name": "bob", "password": "short" })).await.0, 400);
    for nth in 0..60 {
        let told = tell(&open, "/v1/register/mail", json!({ "email": format!("a{nth}@lab.example") })).await;
        assert!([400, 409, 429].contains(&told.0), "{told:?}: there is no mail server");
    }

    let closed = guarded(1, 0).await;
    assert_eq!(tell(&closed, "/v1/register", login("ada")).await, refusal(403, "forbidden"));
    assert_eq!(tell(&closed, "/v1/register/mail", json!({ "email": "a@b.example" })).await, refusal(403, "forbidden"));
    assert_eq!(tell(&closed, "/v1/login/forgotten", json!({ "user": "admin" })).await, refusal(409, "conflict"));
}

/// A new user registers with an invitation on the command line, and an existing user joins by link.
#[tokio::test(flavor = "multi_thread")]
async fn people_are_invited_to_a_team_by_mail_and_by_a_link() {
    let mail = Sink::of_mail().await;
    let cluster = mailing(&mail, "registration = \"invitation\"").await;
    let (ada, bob) = (joined(&cluster, "ada").await, joined(&cluster, "bob").await);
    let people = format!("{}/v1/people?q=ad", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &people, &bob).await, refusal(403, "forbidden"), "only team administrators may search");
    let team = ask(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let found = ask(&cluster, &ada, "GET /v1/people?q=BO", Value::Null).await;
    assert_eq!(found["items"], json!([{ "id": found["items"][0]["id"], "name": "bob" }]), "no address, no rights");

    // By e-mail: the token appears only in the message.
    let wanted = json!({ "team": team["id"], "email": "carl@lab.example" });
    let invited = ask(&cluster, &ada, "POST /v1/invitations", wanted.clone()).await;
    assert!(invited.get("token").is_none() && invited.get("url").is_none(), "{invited}");
    let token = token_in(&mail, 0, "invitation").await;
    let password = cluster.dir.path().join("password");
    fs::write(&password, PASSWORD).unwrap();
    let run = |words: &[&str]| {
        let output = cluster.program(words).env("HOME", cluster.dir.path().join("carl")).output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(err.trim().to_owned()) }
    };
    let file = password.to_str().unwrap();
    run(&["register", "carl", "--with", &token, "--password-file", file]).unwrap();
    let who = run(&["whoami"]).unwrap();
    assert!(who.contains("carl") && who.contains("pathology"), "{who}");
    assert!(run(&["register", "dora", "--with", &token, "--password-file", file]).unwrap_err().contains("invitation"));

    // By link, for an existing user, who cannot see other users' invitations.
    let invited = ask(&cluster, &ada, "POST /v1/invitations", json!({ "team": team["id"] })).await;
    let all = ask(&cluster, &ada, "GET /v1/invitations", Value::Null).await;
    assert_eq!(all["items"].as_array().unwrap().len(), 1);
    assert!(!all.to_string().contains(invited["token"].as_str().unwrap()));
    assert!(ask(&cluster, &bob, "GET /v1/invitations", Value::Null).await["items"].as_array().unwrap().is_empty());
    let one =
        format!("{}/v1/invitations/{}", cluster.coordinators[0].url, invited["invitation"]["id"].as_str().unwrap());
    let take_back = async |who: &str| verdict(cluster.send(&cluster.http.delete(&one).bearer_auth(who)).await).await;
    assert_eq!(take_back(&bob).await, refusal(404, "not_found"));
    let joined = ask(&cluster, &bob, "POST /v1/invitations/accept", json!({ "token": invited["token"] })).await;
    assert_eq!(joined["members"].as_array().unwrap().len(), 3);
    assert_eq!(take_back(&ada).await, refusal(404, "not_found"), "it was accepted");
    let invited = ask(&cluster, &ada, "POST /v1/invitations", json!({ "team": team["id"] })).await;
    let one = invited["invitation"]["id"].as_str().unwrap();
    ask(&cluster, &ada, &format!("DELETE /v1/invitations/{one}"), Value::Null).await;
    let late = cluster.http.post(format!("{}/v1/invitations/accept", cluster.coordinators[0].url)).bearer_auth(&bob);
    let late = cluster.send(&late.json(&json!({ "token": invited["token"] }))).await;
    assert_eq!(verdict(late).await, refusal(404, "not_found"));
    // Plain members cannot invite.
    let theirs = cluster.http.post(format!("{}/v1/invitations", cluster.coordinators[0].url)).bearer_auth(&bob);
    assert_eq!(verdict(cluster.send(&theirs.json(&wanted)).await).await, refusal(403, "forbidden"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_reset_works_once_and_does_not_reveal_accounts() {
    let mail = Sink::of_mail().await;
    let cluster = mailing(&mail, "").await;
    let ada = joined(&cluster, "ada").await;
    let address = json!({ "email": "ada@lab.example" });
    let change = |body: Value| {
        let url = format!("{}/v1/me", cluster.coordinators[0].url);
        cluster.http.patch(url).bearer_auth(&ada).json(&body)
    };
    assert_eq!(verdict(cluster.send(&change(address)).await).await.0, 400, "the current password is missing");
    let address = json!({ "email": "ada@lab.example", "password": PASSWORD });
    assert_eq!(cluster.send(&change(address)).await.status(), 200);
    // An unknown user, a user without an address, and a user by name and by address.
    for user in ["nobody", "admin", "ada", "ada@lab.example"] {
        assert_eq!(tell(&cluster, "/v1/login/forgotten", json!({ "user": user })).await, accepted(), "{user}");
    }
    let (first, second) = (token_in(&mail, 0, "reset").await, token_in(&mail, 1, "reset").await);
    let reset = |token: &str, password: &str| json!({ "token": token, "password": password });
    assert_eq!(tell(&cluster, "/v1/login/reset", reset(&first, "short")).await.0, 400);
    assert_eq!(tell(&cluster, "/v1/login/reset", reset(&first, "a new password")).await.0, 204);
    for used in [&first, &second] {
        let again = tell(&cluster, "/v1/login/reset", reset(used, "another password")).await;
        assert_eq!(again, refusal(403, "token_revoked"), "changing the password revokes the token");
    }
    let me = format!("{}/v1/me", cluster.coordinators[0].url);
    assert_eq!(get(&cluster, &me, &ada).await, refusal(403, "token_revoked"), "all sessions end");
    ask(&cluster, "", "POST /v1/login", json!({ "name": "ada", "password": "a new password" })).await;
    assert_eq!(mail.told().len(), 2, "no other e-mail was sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_edit_their_own_cases_and_delete_their_own_slides() {
    let cluster = guarded(1, 1).await;
    let (ada, bob, eve) = (joined(&cluster, "ada").await, joined(&cluster, "bob").await, joined(&cluster, "eve").await);
    let team = ask(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    for name in ["bob", "eve"] {
        let member = format!("PUT /v1/teams/{}/members/{name}", team["id"].as_str().unwrap());
        ask(&cluster, &ada, &member, json!({ "role": "member" })).await;
    }
    let case = ask(&cluster, &bob, "POST /v1/cases", json!({ "team": team["id"], "name": "B-71" })).await;
    let path = format!("/v1/cases/{}", case["id"].as_str().unwrap());
    let correct = json!({ "name": "B-17", "description": "second opinion", "expires_in_s": 86_400 });
    let corrected = ask(&cluster, &bob, &format!("PATCH {path}"), correct.clone()).await;
    assert_eq!((&corrected["name"], &corrected["expires_in_s"]), (&json!("B-17"), &json!(86_400)));
    let url = |path: &str| format!("{}{path}", cluster.coordinators[0].url);
    let others = cluster.send(&cluster.http.patch(url(&path)).bearer_auth(&eve).json(&correct)).await;
    assert_eq!(verdict(others).await, refusal(403, "forbidden"));
    let whole = cluster.send(&cluster.http.delete(url(&path)).bearer_auth(&bob)).await;
    assert_eq!(verdict(whole).await, refusal(403, "forbidden"), "the case stays the team's");

    let wanted = json!({ "name": "wrong.bin", "size": 3, "population": 1, "case": case["id"] });
    let id = put(&cluster, &bob, wanted, b"abc").await;
    let material = format!("/v1/materials/{id}");
    ask(&cluster, &bob, &format!("PATCH {material}"), json!({ "name": "right.bin" })).await;
    for request in
        [cluster.http.patch(url(&material)).json(&json!({ "name": "x" })), cluster.http.delete(url(&material))]
    {
        assert_eq!(verdict(cluster.send(&request.bearer_auth(&eve)).await).await, refusal(403, "forbidden"));
    }
    ask(&cluster, &bob, &format!("DELETE {material}"), Value::Null).await;
    cluster.wait_until_gone(&id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unused_accounts_are_listed_and_removed_with_their_files() {
    let cluster = guarded(1, 1).await;
    let ada = joined(&cluster, "ada").await;
    let own = put(&cluster, &ada, json!({ "name": "own.bin", "size": 3, "population": 1 }), b"abc").await;
    let team = ask(&cluster, &ada, "POST /v1/teams", json!({ "name": "pathology" })).await;
    let case = ask(&cluster, &ada, "POST /v1/cases", json!({ "team": team["id"], "name": "B-17" })).await;
    let wanted = json!({ "name": "case.bin", "size": 3, "population": 1, "case": case["id"] });
    let of_team = put(&cluster, &ada, wanted, b"abd").await;
    let run = |words: &[&str]| {
        let output = cluster.program(words).env("MICROTOME_TOKEN", token(SECRET)).output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(err.trim().to_owned()) }
    };
    let users: Value = serde_json::from_str(&run(&["users", "list", "--json"]).unwrap()).unwrap();
    let seen = users.as_array().unwrap().iter().find(|user| user["name"] == "ada").unwrap();
    assert!(seen["last_login_at"].is_string(), "{seen}");
    assert!(run(&["users", "list"]).unwrap().contains("LAST LOGIN"));
    assert!(!run(&["users", "list", "--unused-for", "90d"]).unwrap().contains("ada"));
    eventually("a second without activity", || async {
        run(&["users", "list", "--unused-for", "1s"]).unwrap().contains("ada").then_some(())
    })
    .await;
    // The team would have no administrator.
    assert!(run(&["users", "rm", "ada", "--with-materials"]).unwrap_err().contains("administrator"));
    joined(&cluster, "bob").await;
    let member = format!("PUT /v1/teams/{}/members/bob", team["id"].as_str().unwrap());
    ask(&cluster, &ada, &member, json!({ "role": "administrator" })).await;
    run(&["users", "rm", "ada", "--with-materials"]).unwrap();
    cluster.wait_until_gone(&own).await;
    eventually("the account is gone", || async { (!run(&["users", "list"]).unwrap().contains("ada")).then_some(()) })
        .await;
    ask(&cluster, &token(SECRET), &format!("GET /v1/materials/{of_team}"), Value::Null).await;
}

const DAY_MS: u64 = 86_400_000;

/// A cluster state with no activity for a year. Only `dora`'s account has been reported, a month ago.
fn a_year_later() -> Memory {
    let mut state = Memory::new();
    let now = Timestamp::now();
    let mut at = now.minus_millis(400 * DAY_MS);
    let mut carry_out = |command: Command, at: Timestamp| {
        let (changes, outcome) = apply(&state, &Proposal { at, by: None, command }).unwrap();
        assert!(!matches!(outcome, Outcome::Refused { .. }), "{outcome:?}");
        for (key, record) in changes {
            match record {
                Some(record) => state.insert(key, record),
                None => state.remove(&key),
            };
        }
        outcome
    };
    carry_out(Command::Found { cluster: ClusterId::from_random(7), name: "test".to_owned() }, at);
    carry_out(Command::RaiseProtocol { protocol: PROTOCOL }, at);
    for _ in 0..10 {
        carry_out(Command::IndexScopes { records: 10 }, at);
    }
    let mut users = Vec::new();
    for name in ["admin", "ada", "dora"] {
        at = at.plus_millis(1);
        let new = NewUser {
            name: name.to_owned(),
            administrator: name == "admin",
            password: Some(Hidden("none".to_owned())),
            email: Some(format!("{name}@lab.example")),
            ..NewUser::default()
        };
        let made = carry_out(Command::Account(AccountCommand::People(PeopleCommand::Add(Box::new(new)))), at);
        let Outcome::User { user } = made else { panic!("{made:?}") };
        users.push(user);
    }
    let mut people = |command: PeopleCommand, at: Timestamp| {
        carry_out(Command::Account(AccountCommand::People(command)), at);
    };
    people(PeopleCommand::FollowActivity, at);
    people(PeopleCommand::ReportedUnused { users: users.split_off(2) }, now.minus_millis(30 * DAY_MS));
    state
}

/// Administrators get one e-mail listing the unused accounts. An account is removed a week after it was reported.
#[tokio::test(flavor = "multi_thread")]
async fn unused_accounts_are_reported_and_optionally_removed() {
    let mail = Sink::of_mail().await;
    let folder = tempfile::tempdir().unwrap();
    let data_dir = folder.path().join("coordinator");
    let config = Config { data_dir: data_dir.clone(), cluster_name: "test".to_owned(), ..Config::default() };
    tokio::task::spawn_blocking(move || microtome_coordinator::seed(&config, &a_year_later())).await.unwrap().unwrap();
    let mut places = loopback(1);
    places[0].data_dir = Some(data_dir);
    let more = format!(
        "[accounts]\nunused_after = \"90d\"\nunused = \"remove\"\n[messages]\nsmtp = \"smtp://{}\"\n\
         smtp_from = \"microtome@lab.example\"\n",
        mail.address
    );
    let cluster = guarded_at(&places, &[], &more).await;
    let report = letter(&mail, 0).await;
    assert!(report.contains("To: admin@lab.example") && report.contains("ada (u-2)"), "{report}");
    assert!(!report.contains("dora"), "one report for each account");
    let names = eventually("the account that was reported before is gone", || async {
        let users = cluster.client.users(&PageQuery::default()).await.ok()?;
        Some(users.items.into_iter().map(|user| user.name).collect::<Vec<_>>()).filter(|names| names.len() == 2)
    })
    .await;
    assert_eq!(names, ["admin", "ada"]);
    assert_eq!(mail.told().len(), 1);
}
