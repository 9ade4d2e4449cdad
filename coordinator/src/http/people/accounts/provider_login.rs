//! Turns a login at the identity provider into an ordinary session, and asks the provider again at each refresh.

use super::provider_groups;
use crate::{
    control::provider_checks::{logins_job, renewals_job},
    core::data::{
        commands::{accounts::AccountCommand, command::Command},
        records::{
            actor::Actor,
            background::{Failure, Severity},
        },
    },
    http::{
        App, Shared,
        access::{Requires, forbidden},
        leader_forwarding,
        openapi::route_declaration::{ApiTag, Operation},
        safekeeping::audit::clinical_data::Gives,
    },
    login::{
        Confirmation, RefreshToken,
        openid_connect::{Claims, LoginProvider, Proof, ProviderClient},
        provider_requests::ProviderError,
        rotated_tokens::Rotation,
    },
};
use axum::{extract::State, http::request::Parts};
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem, SessionId, Timestamp, UserId,
    account::LoggedIn,
    provider_login::{BrowserLogin, DeviceLogin, FinishLogin, LoginOptions},
    token::find_claim,
};
use serde_json::json;
use std::{sync::Arc, time::Duration};

/// How long a session outlasts the provider's last confirmation: a shift.
const UNCONFIRMED_MS: u64 = 12 * 3_600_000;
/// The page gives up after 8 s. A slower provider's answer still takes effect.
const RENEWAL_WAIT: Duration = Duration::from_secs(5);
/// Marks the provider's refresh token of a login from the terminal.
const OF_DEVICE: &str = "device~";
const NO_REFRESH_TOKEN: &str = "Logins bring no refresh token, so an ended account keeps its session for up to 12 hours. Allow refresh tokens at the provider, or set prompt = \"consent\" under [login]";
const NO_GROUPS_AT_RENEWAL: &str = "A renewal brought neither an ID token nor groups, so its session keeps its rights for up to 12 hours and then ends. Have the provider put the groups into the user info";

pub(crate) fn api_tag() -> ApiTag {
    const ERRORS: &[Code] =
        &[Code::Conflict, Code::Unavailable, Code::Unauthorized, Code::Forbidden, Code::TooManyRequests];
    let operations = vec![
        Operation::get("/v1/login/options", "showLoginOptions", "Shows how people log in")
            .handler(Requires::Nothing, Gives::Nothing, options)
            .returns(200, "The options."),
        Operation::post("/v1/login/provider/browser", "startBrowserLogin", "Starts a login at the identity provider")
            .handler(Requires::Nothing, Gives::Nothing, browser)
            .returns(200, "Where to send the browser.")
            .errors(ERRORS),
        Operation::post("/v1/login/provider/device", "startDeviceLogin", "Starts a login for a program")
            .handler(Requires::Nothing, Gives::Nothing, device)
            .returns(200, "What to show to the user.")
            .errors(ERRORS),
        Operation::post("/v1/login/provider", "finishProviderLogin", "Exchanges the provider's code for tokens")
            .handler(Requires::Nothing, Gives::Nothing, finish)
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
    let has_page_url = provider.is_some() || app.config.accounts.url.is_some();
    Ok(axum::Json(LoginOptions {
        provider: provider.map(|provider| provider.name.clone()),
        page_url: has_page_url.then(|| app.web_url()),
        passwords: provider.is_none_or(|provider| provider.emergency_user.is_none()),
        idle_s: app.config.accounts.idle_after.map(|after| after.as_secs()),
    }))
}

/// Lets the administrators know of a failure that is not one person's.
fn reported(app: &App, is_device: bool, error: ProviderError) -> Problem {
    if let ProviderError::Failing(reason) | ProviderError::Unfit(reason) = &error {
        app.control.jobs.note(&logins_job(is_device), Err(Failure::fault(reason)));
    } else {
        tracing::info!(%error, "the identity provider has refused a login");
    }
    error.into()
}

async fn browser(State(app): Shared) -> Result<axum::Json<BrowserLogin>, Problem> {
    let report = |error| reported(&app, false, error);
    let provider = ProviderClient::discover(settings(&app)?, false).await.map_err(report)?;
    provider.browser_login(&return_address(&app)).map(axum::Json).map_err(report)
}

async fn device(State(app): Shared) -> Result<axum::Json<DeviceLogin>, Problem> {
    let report = |error| reported(&app, true, error);
    let provider = ProviderClient::discover(settings(&app)?, true).await.map_err(report)?;
    Box::pin(provider.device_login()).await.map_err(report)?.map(axum::Json).map_err(|why| {
        let advice = "allow it for this client there, or set 'device_client_id'";
        let detail = format!("the identity provider refuses the device flow with {why}: {advice}");
        let hint = Failure::new(Severity::Hint, format!("'microtome login' fails, because {detail}"));
        app.control.jobs.note(&logins_job(true), Err(hint));
        Problem::new(Code::Conflict, detail)
    })
}

async fn finish(
    State(app): Shared,
    parts: Parts,
    Json(FinishLogin { code, verifier }): Json<FinishLogin>,
) -> Result<axum::Json<Option<LoggedIn>>, Problem> {
    let return_to = &return_address(&app);
    let is_device = verifier.is_none();
    let proof = match &verifier {
        Some(verifier) => Proof::Code { code: &code.0, verifier: &verifier.0, return_to },
        None => Proof::Device(&code.0),
    };
    let mut refresh_token = String::new();
    let Some(claims) = Box::pin(ask(&app, is_device, proof, &mut refresh_token)).await? else {
        return Ok(axum::Json(None));
    };
    let mut login = provider_groups::admit(&app, settings(&app)?, &claims).await?;
    let user = login.person.user.clone();
    let confirmation = Confirmation { until: Timestamp::now().plus_millis(UNCONFIRMED_MS), refresh_token };
    let refresh = RefreshToken::generate(&SessionId::from_random(rand::random())).with(Some(confirmation));
    login.session = Some((refresh.session.clone(), refresh.hash(), app.refresh_expiry(&refresh)));
    let by =
        Actor { name: user.to_string(), user: None, address: leader_forwarding::verified_peer(&app, &parts).await };
    app.group.propose_by(Some(by), Command::ProviderLogin(Box::new(login))).await?.into_result()?;
    app.logged_in(&user, refresh).map(Some).map(axum::Json)
}

/// Returns `None` while the user has yet to confirm a device. A new refresh token is kept even if the rest fails.
async fn ask(
    app: &App,
    is_device: bool,
    proof: Proof<'_>,
    refresh_token: &mut String,
) -> Result<Option<Claims>, Problem> {
    let report = |error| reported(app, is_device, error);
    let provider = ProviderClient::discover(settings(app)?, is_device).await.map_err(report)?;
    let Some(tokens) = provider.exchange(proof).await.map_err(report)? else { return Ok(None) };
    if let Some(new) = &tokens.refresh {
        *refresh_token = if is_device { format!("{OF_DEVICE}{new}") } else { new.clone() };
    }
    let claims = provider.claims(&tokens, proof).await.map_err(report)?;
    let outcome = if refresh_token.is_empty() { Err(Failure::new(Severity::Hint, NO_REFRESH_TOKEN)) } else { Ok(()) };
    app.control.jobs.note(&logins_job(is_device), outcome);
    Ok(Some(claims))
}

/// Follows the changes at the provider. While it is down, the last confirmation holds.
pub(super) async fn confirm_again(
    app: &Arc<App>,
    user: &UserId,
    session: &SessionId,
    last: Confirmation,
) -> Result<Confirmation, Problem> {
    if last.refresh_token.is_empty() {
        return Ok(last);
    }
    let renewal = tokio::spawn(renew(Arc::clone(app), user.clone(), session.clone(), last.clone()));
    match tokio::time::timeout(RENEWAL_WAIT, renewal).await {
        Ok(Ok(renewed)) => renewed,
        _ => Ok(last),
    }
}

async fn renew(app: Arc<App>, user: UserId, session: SessionId, last: Confirmation) -> Result<Confirmation, Problem> {
    let mut rotation = app.rotated_tokens.lock(&session).await;
    if rotation.sent != last.refresh_token {
        *rotation = Rotation { sent: last.refresh_token.clone(), newest: last.refresh_token };
    }
    let until = match Box::pin(follow_account(&app, &user, &mut rotation.newest)).await {
        Ok(()) => Timestamp::now().plus_millis(UNCONFIRMED_MS),
        Err(problem) if problem.status >= 500 => last.until,
        Err(_) => {
            app.group.propose(Command::Account(AccountCommand::EndSession { user, session })).await?;
            return Err(Problem::new(Code::Unauthorized, "the identity provider has ended this login: log in again"));
        }
    };
    Ok(Confirmation { until, refresh_token: rotation.newest.clone() })
}

async fn follow_account(app: &App, user: &UserId, refresh_token: &mut String) -> Result<(), Problem> {
    let settings = settings(app)?;
    let sent = refresh_token.clone();
    let of_device = sent.strip_prefix(OF_DEVICE);
    let claims = ask(app, of_device.is_some(), Proof::Refresh(of_device.unwrap_or(&sent)), refresh_token).await?;
    let claims = claims.ok_or_else(|| forbidden("the identity provider has not renewed the login"))?;
    // A renewal needs no ID token (OpenID Connect Core, 12.2). The account exists, but its groups are not confirmed.
    if !claims.has_id_token && find_claim(&claims.values, &settings.groups_claim).is_none() {
        if !settings.uses_groups() {
            return Ok(());
        }
        let hint = format!("{NO_GROUPS_AT_RENEWAL}. {}", claims.describe());
        app.control.jobs.note(&renewals_job(), Err(Failure::new(Severity::Hint, &hint)));
        return Err(Problem::new(Code::Unavailable, hint));
    }
    let login = provider_groups::admit(app, settings, &claims).await?;
    if login.person.user != *user {
        return Err(forbidden("the identity provider has answered for another person"));
    }
    app.group.propose(Command::ProviderLogin(Box::new(login))).await?.into_result().map(drop)
}
