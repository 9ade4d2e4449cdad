//! Turns a login at the identity provider into an ordinary session, and asks the provider again at each refresh.

use crate::{
    core::{
        accounts::{
            commands::AccountCommand,
            provider_login::{ProviderLogin, first_team_named},
            records::Users,
            registration_and_removal_commands::ProviderUser,
        },
        command::{Actor, Command},
        state::reader::TableReader as _,
    },
    http::{
        App, Shared,
        access::{Requires, forbidden},
        leader_forwarding,
        openapi::route_declaration::{ApiTag, Operation},
    },
    login::{
        Confirmation, RefreshToken,
        openid_connect::{Confirmed, LoginProvider, Proof, ProviderClient},
    },
};
use axum::{extract::State, http::request::Parts};
use microtome_proto::{
    Code, Problem, SessionId, Timestamp, UserId,
    account::{LoggedIn, TeamRole},
    provider_login::{BrowserLogin, DeviceLogin, FinishLogin, LoginOptions},
    token::{Person, find_claim},
};
use microtome_server::extract::Json;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// How long a session outlasts the provider's last confirmation: a shift.
const UNCONFIRMED_MS: u64 = 12 * 3_600_000;

pub(crate) fn api_tag() -> ApiTag {
    const ERRORS: &[Code] =
        &[Code::Conflict, Code::Unavailable, Code::Unauthorized, Code::Forbidden, Code::TooManyRequests];
    let operations = vec![
        Operation::get("/v1/login/options", "showLoginOptions", "Shows how people log in")
            .handler(Requires::Nothing, options)
            .returns(200, "The options."),
        Operation::post("/v1/login/provider/browser", "startBrowserLogin", "Starts a login at the identity provider")
            .handler(Requires::Nothing, browser)
            .returns(200, "Where to send the browser.")
            .errors(ERRORS),
        Operation::post("/v1/login/provider/device", "startDeviceLogin", "Starts a login for a program")
            .handler(Requires::Nothing, device)
            .returns(200, "What to show to the user.")
            .errors(ERRORS),
        Operation::post("/v1/login/provider", "finishProviderLogin", "Exchanges the provider's code for tokens")
            .handler(Requires::Nothing, finish)
            .example(json!({ "code": "a code" }))
            .returns(200, "The tokens, or null while a device is not confirmed.")
            .errors(ERRORS),
    ];
    ApiTag { name: "Identity provider", text: "Logins with OpenID Connect.", operations }
}

fn settings(app: &App) -> Result<&LoginProvider, Problem> {
    app.auth.must_be_on()?;
    app.config
        .accounts
        .login
        .as_ref()
        .ok_or_else(|| Problem::new(Code::Conflict, "the configuration has no identity provider under [login]"))
}

/// Never taken from a request.
fn return_address(app: &App) -> String {
    format!("{}login", app.web_url())
}

async fn options(State(app): Shared) -> Result<axum::Json<LoginOptions>, Problem> {
    let provider = settings(&app).ok();
    Ok(axum::Json(LoginOptions {
        provider: provider.map(|provider| provider.name.clone()),
        page_url: provider.map(|_| app.web_url()),
        passwords: provider.is_none_or(|provider| provider.emergency_user.is_none()),
        idle_s: app.config.accounts.idle_after.map(|after| after.as_secs()),
    }))
}

async fn browser(State(app): Shared) -> Result<axum::Json<BrowserLogin>, Problem> {
    ProviderClient::discover(settings(&app)?).await?.browser_login(&return_address(&app)).map(axum::Json)
}

async fn device(State(app): Shared) -> Result<axum::Json<DeviceLogin>, Problem> {
    ProviderClient::discover(settings(&app)?).await?.device_login().await.map(axum::Json)
}

async fn finish(
    State(app): Shared,
    parts: Parts,
    Json(FinishLogin { code, verifier }): Json<FinishLogin>,
) -> Result<axum::Json<Option<LoggedIn>>, Problem> {
    let return_to = &return_address(&app);
    let proof = verifier.as_ref().map_or(Proof::Device(&code.0), |verifier| Proof::Code {
        code: &code.0,
        verifier: &verifier.0,
        return_to,
    });
    let Some((mut login, confirmation)) = confirm(&app, proof).await? else { return Ok(axum::Json(None)) };
    let (user, refresh) = (
        login.person.user.clone(),
        RefreshToken::generate(&SessionId::from_random(rand::random())).with(Some(confirmation)),
    );
    login.session = Some((refresh.session.clone(), refresh.hash(), app.refresh_expiry(&refresh)));
    let by = Actor { name: user.to_string(), address: leader_forwarding::verified_peer(&app, &parts).await };
    app.group.propose_by(Some(by), Command::ProviderLogin(Box::new(login))).await?.into_result()?;
    app.logged_in(&user, refresh).map(Some).map(axum::Json)
}

/// Follows the changes at the provider. While it is down, the last confirmation holds.
pub(super) async fn confirm_again(
    app: &App,
    user: &UserId,
    session: &SessionId,
    last: Confirmation,
) -> Result<Confirmation, Problem> {
    if last.refresh_token.is_empty() {
        return Ok(last);
    }
    // The page gives up after 8 s, and would lose the new refresh token.
    match tokio::time::timeout(std::time::Duration::from_secs(5), confirm(app, Proof::Refresh(&last.refresh_token)))
        .await
    {
        Ok(Ok(Some((login, new)))) if login.person.user == *user => {
            app.group.propose(Command::ProviderLogin(Box::new(login))).await?.into_result()?;
            Ok(if new.refresh_token.is_empty() { Confirmation { until: new.until, ..last } } else { new })
        }
        Err(_) | Ok(Err(Problem { code: Code::Unavailable, .. })) => Ok(last),
        _ => {
            app.group
                .propose(Command::Account(AccountCommand::EndSession { user: user.clone(), session: session.clone() }))
                .await?;
            Err(Problem::new(Code::Unauthorized, "the identity provider has ended this login: log in again"))
        }
    }
}

async fn confirm(app: &App, proof: Proof<'_>) -> Result<Option<(ProviderLogin, Confirmation)>, Problem> {
    let settings = settings(app)?;
    let Some(Confirmed { claims, refresh_token }) =
        Box::pin(ProviderClient::discover(settings).await?.confirm(proof)).await?
    else {
        return Ok(None);
    };
    let Person { user, issuer, subject, name, display_name, email } = Person::from_claims(&settings.issuer, &claims)
        .ok_or_else(|| forbidden("the identity provider names no subject"))?;
    let groups = match find_claim(&claims, &settings.groups_claim) {
        Some(Value::Array(all)) => all.iter().collect(),
        None if claims.get("_claim_names").is_some_and(|names| names.get(&settings.groups_claim).is_some()) => {
            return Err(forbidden(
                "the identity provider left out your groups, because they are too many: have it send only this application's",
            ));
        }
        one => Vec::from_iter(one),
    };
    // Keycloak writes a group as a path.
    let is_in = |group: &String| {
        groups
            .iter()
            .filter_map(|one| one.as_str())
            .any(|one| one.trim_start_matches('/') == group.trim_start_matches('/'))
    };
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
    let is_admitted = settings.member_group.as_ref().is_none_or(is_in)
        || administrator == Some(true)
        || teams.values().any(Option::is_some);
    let is_known = app.read_state(|view| view.get_record::<Users>(&user))?.is_some();
    let person = ProviderUser { user, issuer, subject, name, display_name, email, owner: None, rights: None };
    let login = ProviderLogin { person, administrator, teams, session: None };
    if !is_admitted {
        // Their links must lose the rights too.
        if is_known {
            app.group.propose(Command::ProviderLogin(Box::new(login))).await?;
        }
        return Err(forbidden("you are in none of the groups that may use Microtome: ask your administrator"));
    }
    Ok(Some((
        login,
        Confirmation {
            until: Timestamp::now().plus_millis(UNCONFIRMED_MS),
            refresh_token: refresh_token.unwrap_or_default(),
        },
    )))
}
