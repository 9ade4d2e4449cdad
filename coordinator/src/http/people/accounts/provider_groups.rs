//! Gives a person of the identity provider the roles of their groups.

use crate::{
    control::provider_checks::groups_job,
    core::{
        data::{
            commands::{accounts::ProviderLogin, command::Command, registration_and_removal::ProviderUser},
            records::{
                accounts::Users,
                background::{Failure, Severity},
            },
            state::reader::TableReader as _,
        },
        people::accounts::provider_login::first_team_named,
    },
    http::{App, access::forbidden},
    login::openid_connect::{Claims, LoginProvider},
};
use microtome_proto::{
    Problem,
    account::{TeamRole, is_email},
    token::{Person, find_claim},
};
use serde_json::Value;
use std::collections::BTreeMap;

/// Returns the command that brings the account in line, unless the person may not log in.
pub(super) async fn admit(app: &App, settings: &LoginProvider, stated: &Claims) -> Result<ProviderLogin, Problem> {
    let claims = &stated.values;
    let Person { user, issuer, subject, name, display_name, email } = Person::from_claims(&settings.issuer, claims)
        .ok_or_else(|| forbidden("the identity provider names no subject"))?;
    let email = email.filter(|email| is_email(email));
    let shown_name = name.clone();
    let note_refusal = |why: &str| {
        tracing::warn!(target: "audit", name = shown_name, why, "a login was refused");
        app.control.jobs.note(
            &groups_job(),
            Err(Failure::new(Severity::Hint, format!("The login of {shown_name} was refused: {why}"))),
        );
    };
    let claim = &settings.groups_claim;
    let groups: Vec<_> = match find_claim(claims, claim) {
        Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
        None if settings.uses_groups()
            && claims.get("_claim_names").is_some_and(|names| names.get(claim).is_some()) =>
        {
            let why = "the identity provider left out the groups, because they are too many: have it send only this application's";
            note_refusal(why);
            return Err(forbidden(why));
        }
        one => Vec::from_iter(one.and_then(Value::as_str)),
    };
    let is_in = |group: &String| groups.iter().any(|one| is_same_group(one, group));
    let mut teams = BTreeMap::<_, Option<TeamRole>>::new();
    for (table, role) in [(&settings.teams, TeamRole::Member), (&settings.team_administrators, TeamRole::Administrator)]
    {
        for (name, groups) in table {
            let Some(team) = app.read_state(|view| first_team_named(view, name))? else {
                tracing::warn!(name, "[login] names a team that does not exist: create it");
                continue;
            };
            let held = teams.entry(team).or_default();
            *held = groups.iter().any(is_in).then_some(role).or(*held);
        }
    }
    let administrator = settings.administrator_group.as_ref().map(is_in);
    let is_known = app.read_state(|view| view.get_record::<Users>(&user))?.is_some();
    let is_member = match &settings.member_group {
        Some(group) => is_in(group),
        None => settings.everybody_may_enter || is_known,
    };
    let is_admitted = is_member || administrator == Some(true) || teams.values().any(Option::is_some);
    let person = ProviderUser { user, issuer, subject, name, display_name, email, owner: None, rights: None };
    let login = ProviderLogin { person, administrator, teams, session: None };
    if !is_admitted {
        // Their links must lose the rights too.
        if is_known {
            app.group.propose(Command::ProviderLogin(Box::new(login))).await?;
        }
        if !settings.says_who_may_enter() {
            note_refusal("the person has no account, and [login] has no 'member_group'");
        } else if groups.is_empty() {
            note_refusal(&format!("it brought no group, as a text or a list, in '{claim}'. {}", stated.describe()));
        } else {
            note_refusal(&format!("[login] names none of its {} groups: {}", groups.len(), groups.join(", ")));
        }
        return Err(forbidden("you are in none of the groups that may use Microtome: ask your administrator"));
    }
    Ok(login)
}

/// Keycloak writes a group as a path. Letter case can tell two names apart, but not two GUIDs.
fn is_same_group(one: &str, other: &str) -> bool {
    let is_guid = one.len() == 36 && one.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit());
    one.trim_start_matches('/') == other.trim_start_matches('/') || (is_guid && one.eq_ignore_ascii_case(other))
}
