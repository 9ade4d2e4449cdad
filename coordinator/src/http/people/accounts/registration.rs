//! `/v1/register`, `/v1/login/forgotten` and `/v1/login/reset`: self-service registration and password reset.
//!
//! No token is required. Without a link or an invitation, neither the response nor its timing reveals whether an
//! account exists.

use crate::{
    control::{
        Control,
        notifications::{self, AccountMailer},
    },
    core::{
        data::{
            commands::{
                accounts::AccountCommand,
                command::Command,
                outcome::Outcome,
                registration_and_removal::{NewUser, UserLifecycleCommand},
            },
            records::{
                accounts::{StoredPasswordHash, UserRecord, Users},
                actor::Actor,
            },
            state::reader::TableReader as _,
        },
        people::accounts::invitations,
    },
    http::{
        App, Shared, leader_forwarding,
        people::users::handlers::unexpected,
        validate::{self, email},
    },
    login::{AttemptLimiter, InvitationToken, password_digest},
};
use axum::{
    extract::State,
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    Code, Problem, Timestamp, UserId,
    account::{
        ForgottenPassword, LINK_TOKEN_LEN_MAX, Register, RegisterByMail, Registration, RegistrationMode, ResetPassword,
    },
    token::{Link, Purpose, now_s},
    wording,
};
use parking_lot::Mutex;

/// How long a link to register is valid, in seconds.
const REGISTRATION_LINK_S: u64 = 86_400;
/// How long a link to set a new password is valid, in seconds.
const RESET_LINK_S: u64 = 3_600;
/// Maximum number of reset links sent at once for accounts that share an e-mail address.
const RESET_LINKS_MAX: usize = 5;

/// Mailer and rate limiter for registrations.
pub(crate) struct Registrations {
    pub(crate) mailer: AccountMailer,
    attempts: Mutex<AttemptLimiter>,
}

impl Registrations {
    pub(crate) fn new(config: &crate::Config, control: &Control) -> Self {
        Self {
            mailer: AccountMailer::new(&config.messages, control),
            attempts: Mutex::new(AttemptLimiter::for_registration(&config.accounts.shared_addresses)),
        }
    }
}

pub(crate) async fn show(State(app): Shared) -> axum::Json<Registration> {
    let accounts = &app.config.accounts;
    let domains = match accounts.registration {
        RegistrationMode::Domain => accounts.mail_domains.clone(),
        _ => Vec::new(),
    };
    let password_reset = app.auth.is_on() && app.registrations.mailer.can_send();
    axum::Json(Registration { mode: accounts.registration, domains, password_reset })
}

pub(crate) async fn register(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<Register>,
) -> Result<Response, Problem> {
    app.auth.must_be_on()?;
    validate::user_name(&params.name)?;
    validate::password(&params.password)?;
    params.display_name.as_deref().map_or(Ok(()), |name| validate::name("display_name", name))?;
    params.email.as_deref().map_or(Ok(()), email)?;
    let mode = app.config.accounts.registration;
    let mut new = NewUser { name: params.name, display_name: params.display_name, ..NewUser::default() };
    let address = leader_forwarding::verified_peer(&app, &parts).await;
    match &params.token {
        None if mode == RegistrationMode::Open => app.count_registration(&new.name, &address)?,
        None => return Err(app.not_open()),
        Some(_) if mode == RegistrationMode::Closed => return Err(app.not_open()),
        Some(token) if token.0.len() > LINK_TOKEN_LEN_MAX => {
            return Err(validate::bad_request(format!("token has more than {LINK_TOKEN_LEN_MAX} bytes")));
        }
        Some(token) => {
            app.require_unblocked(None, &address)?;
            app.group.linearize().await?;
            if let Err(problem) = app.apply_token(&token.0, &mut new) {
                app.count_failure(None, &address)?;
                return Err(problem);
            }
        }
    }
    // Keep the address that the link has verified.
    if !new.by_mail {
        new.email = params.email.or(new.email);
    }
    new.password = Some(app.passwords.hash(&params.password.0).await?);
    let by = Actor { name: new.name.clone(), user: None, address };
    let has_token = params.token.is_some();
    let result = app.propose_for_people(Some(by), UserLifecycleCommand::Add(Box::new(new))).await;
    match result {
        // Respond identically without a token, to prevent user name enumeration.
        Ok(_) if !has_token => Ok(StatusCode::ACCEPTED.into_response()),
        Err(problem) if !has_token && problem.code == Code::Conflict => Ok(StatusCode::ACCEPTED.into_response()),
        Err(problem) => Err(problem),
        Ok(Outcome::User { user }) => {
            let user = app.read_local(|snapshot| snapshot.user(&user))?.ok_or_else(unexpected)?;
            let location = [(header::LOCATION, format!("/v1/users/{}", user.id))];
            Ok((StatusCode::CREATED, location, axum::Json(user)).into_response())
        }
        Ok(_) => Err(unexpected()),
    }
}

pub(crate) async fn register_by_mail(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<RegisterByMail>,
) -> Result<StatusCode, Problem> {
    app.auth.must_be_on()?;
    email(&params.email)?;
    let accounts = &app.config.accounts;
    if !matches!(accounts.registration, RegistrationMode::Domain | RegistrationMode::Open) {
        return Err(app.not_open());
    }
    if !accounts.allows(&params.email) {
        let domains = accounts.mail_domains.join(", ");
        return Err(Problem::new(
            Code::Forbidden,
            format!("only addresses in these domains can register here: {domains}"),
        ));
    }
    app.require_mailable(&params.email)?;
    let address = leader_forwarding::verified_peer(&app, &parts).await;
    app.count_registration(&params.email, &address)?;
    app.group.linearize().await?;
    in_background(move || app.send_registration_link(&params.email));
    Ok(StatusCode::ACCEPTED)
}

pub(crate) async fn forgotten(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<ForgottenPassword>,
) -> Result<StatusCode, Problem> {
    app.auth.must_be_on()?;
    validate::name("user", &params.user)?;
    if !app.registrations.mailer.can_send() {
        return Err(no_mail_server("ask an administrator for a new password"));
    }
    let address = leader_forwarding::verified_peer(&app, &parts).await;
    app.count_registration(&params.user, &address)?;
    app.group.linearize().await?;
    in_background(move || app.send_reset_links(&params.user));
    Ok(StatusCode::ACCEPTED)
}

pub(crate) async fn reset(
    State(app): Shared,
    parts: Parts,
    Json(params): Json<ResetPassword>,
) -> Result<StatusCode, Problem> {
    app.auth.must_be_on()?;
    validate::password(&params.password)?;
    let used = || {
        Problem::new(
            Code::TokenRevoked,
            "the link was already used, or the password has changed since: request a new one",
        )
    };
    let link = app.auth.check_link(&params.token.0, Purpose::PasswordReset)?;
    let user = link.sub.parse::<UserId>().map_err(|_| used())?;
    let address = leader_forwarding::verified_peer(&app, &parts).await;
    app.group.linearize().await?;
    let record = app.read_state(|view| view.get_record::<Users>(&user))?.ok_or_else(used)?;
    let hash = record.password.as_ref().ok_or_else(used)?;
    // Reject a used link before the expensive hash.
    if link.proof != Some(reset_proof(hash, record.generation)) {
        return Err(used());
    }
    let password = app.passwords.hash(&params.password.0).await?;
    let command = UserLifecycleCommand::ResetPassword {
        user: user.clone(),
        expected_password_digest: password_digest(hash),
        password,
    };
    let by = Actor { name: user.to_string(), user: None, address };
    match app.propose_for_people(Some(by), command).await {
        Ok(_) => {
            // Reset the rate limit for failed logins.
            app.attempts.lock().forgive(&record.name);
            Ok(StatusCode::NO_CONTENT)
        }
        Err(problem) if matches!(problem.code, Code::WrongLogin | Code::NotFound | Code::Conflict) => Err(used()),
        Err(problem) => Err(problem),
    }
}

/// A reset link carries this, so that it ends when the password changes or the user is shut out.
fn reset_proof(hash: &StoredPasswordHash, generation: u32) -> String {
    let digest = password_digest(hash).0;
    if generation == 0 { digest } else { format!("{digest}.{generation}") }
}

/// Runs `send` in the background, so that the response time does not reveal whether an account exists.
fn in_background(send: impl FnOnce() -> Result<(), Problem> + Send + 'static) {
    tokio::spawn(async move {
        if let Err(problem) = send() {
            tracing::error!(%problem, "a link cannot be sent");
        }
    });
}

impl App {
    /// Fills in what an invitation or a registration link says.
    fn apply_token(&self, token: &str, new: &mut NewUser) -> Result<(), Problem> {
        let Some(pass) = InvitationToken::parse(token) else {
            new.email = Some(self.auth.check_link(token, Purpose::Registration)?.sub);
            new.by_mail = true;
            return Ok(());
        };
        let invitation = self.read_state(|view| invitations::find_valid(view, Timestamp::now(), &pass))?;
        new.email = invitation.ok_or_else(|| Problem::new(Code::NotFound, invitations::INVALID))?.email;
        new.invitation = Some(pass);
        Ok(())
    }

    fn send_registration_link(&self, email: &str) -> Result<(), Problem> {
        let text = match self.read_local(|snapshot| snapshot.users_with_email(email))?.first() {
            Some((_, user)) => format!(
                "We received a request to register with this e-mail address.\n\nIt already belongs to the account \
                 {}. If you forgot the password, request a new one at\n{}\n",
                user.name,
                self.web_url()
            ),
            None => {
                let link = Link::new(Purpose::Registration, email, now_s(), REGISTRATION_LINK_S);
                let token = self.auth.link_token(&link)?;
                format!(
                    "To register with this e-mail address, open this link within a day:\n\n{}\n\nor run:\n\n    microtome \
                     account register NAME --with {token}\n\nIf you did not ask for it, ignore this e-mail.\n",
                    self.link("register", &token)
                )
            }
        };
        self.registrations.mailer.send(email, &format!("{}: register", self.config.cluster_name), text);
        Ok(())
    }

    fn send_reset_links(&self, user: &str) -> Result<(), Problem> {
        let users = self.read_local(|snapshot| snapshot.users_by_name_or_email(user))?;
        let can_reset =
            |(_, user): &(UserId, UserRecord)| !user.disabled && user.has_password() && user.email.is_some();
        for (id, user) in users.into_iter().filter(can_reset).take(RESET_LINKS_MAX) {
            let (Some(email), Some(hash)) = (&user.email, &user.password) else { continue };
            self.require_mailable(email)?;
            let link = Link::new(Purpose::PasswordReset, id.as_str(), now_s(), RESET_LINK_S);
            let token = self.auth.link_token(&Link { proof: Some(reset_proof(hash, user.generation)), ..link })?;
            let text = format!(
                "To set a new password for the account {}, open this link within an hour:\n\n{}\n\nor run:\n\n    microtome \
                 account passwd --reset {token}\n\nIf you did not ask for it, ignore this e-mail: your password will not change.\n",
                user.name,
                self.link("reset", &token)
            );
            self.registrations.mailer.send(email, &format!("{}: new password", self.config.cluster_name), text);
        }
        Ok(())
    }

    /// Proposes a command that needs all coordinators to run this version.
    pub(crate) async fn propose_for_people(
        &self,
        by: Option<Actor>,
        command: UserLifecycleCommand,
    ) -> Result<Outcome, Problem> {
        self.group.propose_by(by, Command::Account(AccountCommand::Lifecycle(command))).await?.into_result()
    }

    /// The web page's address.
    pub(crate) fn web_url(&self) -> String {
        self.config.page_url(&self.group)
    }

    /// Builds a link to the web page. The token is in the fragment, which browsers do not send to servers.
    pub(crate) fn link(&self, kind: &str, token: &str) -> String {
        format!("{}#{kind}={token}", self.web_url())
    }

    /// Checks that e-mail can be sent to the address.
    pub(crate) fn require_mailable(&self, email: &str) -> Result<(), Problem> {
        if !self.registrations.mailer.can_send() {
            return Err(no_mail_server("ask an administrator of the cluster"));
        }
        notifications::check(&[format!("mailto:{email}")], &self.config.messages).map_err(validate::bad_request)
    }

    /// Applies the limit for account e-mails, and for registrations that nobody has invited.
    pub(crate) fn count_registration(&self, name: &str, address: &str) -> Result<(), Problem> {
        self.registrations.attempts.lock().count(Some(name), address, self.control.now_ms()).map_err(|wait_s| {
            tracing::warn!(target: "audit", name, address, wait_s, "a registration was refused: too many attempts");
            let detail = format!(
                "too many requests for this account or from this address: try again in {}",
                wording::period(wait_s.into())
            );
            Problem { retry_after_s: Some(wait_s), ..Problem::new(Code::TooManyRequests, detail) }
        })
    }

    fn not_open(&self) -> Problem {
        let detail = match self.config.accounts.registration {
            RegistrationMode::Closed => "registration is closed: ask an administrator of the cluster for an account",
            RegistrationMode::Invitation => "registering needs an invitation: send its 'token'",
            RegistrationMode::Domain | RegistrationMode::Open => {
                "registering needs an invitation, or the link of POST /v1/register/mail: send its 'token'"
            }
        };
        Problem::new(Code::Forbidden, detail)
    }
}

fn no_mail_server(hint: &str) -> Problem {
    let detail = format!("no e-mail can be sent: there is no mail server ('smtp' under [messages]); {hint}");
    Problem::new(Code::Conflict, detail)
}
