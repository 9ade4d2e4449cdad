//! `login`, and `account register`, `logout`, `show` and `passwd`: the user's own account.

use crate::{
    commands::{Context, arguments::password_input, teams::extract_token},
    terminal::note,
};
use anyhow::Context as _;
use clap::Args;
use microtome_client::Credentials;
use microtome_proto::{
    Code,
    account::{Confidential, LoggedIn, PatchMe, Register as NewAccount},
    provider_login::FinishLogin,
};
use std::{
    io::{BufRead as _, IsTerminal as _},
    path::PathBuf,
};

/// Logs in.
#[derive(Debug, Args)]
pub(crate) struct LoginArgs {
    /// User name; prompts if omitted
    name: Option<String>,
    /// Read the password from this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// Changes the user's password.
#[derive(Debug, Args)]
pub(crate) struct PasswdArgs {
    /// Read the current password from this file instead of prompting
    #[arg(long, value_name = "FILE")]
    old_file: Option<PathBuf>,
    /// Read the new password from this file instead of prompting
    #[arg(long, value_name = "FILE")]
    new_file: Option<PathBuf>,
    /// Send a password reset link to this user's e-mail address
    #[arg(long, value_name = "USER", conflicts_with_all = ["reset", "old_file", "new_file"])]
    forgotten: Option<String>,
    /// Set a new password using a reset link or its token
    #[arg(long, value_name = "TOKEN", conflicts_with = "old_file")]
    reset: Option<String>,
    /// Change your e-mail address for reset links instead of the password; "" removes it
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["reset", "forgotten", "new_file"])]
    email: Option<String>,
}

/// Registers an account.
#[derive(Debug, Args)]
pub(crate) struct RegisterArgs {
    /// User name
    #[arg(required_unless_present = "email")]
    name: Option<String>,
    /// Invitation or registration link, or its token
    #[arg(long, value_name = "TOKEN")]
    with: Option<String>,
    /// Send a registration link to this address
    #[arg(long, value_name = "ADDRESS", conflicts_with = "name")]
    email: Option<String>,
    /// Name shown to other users
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// Read the password from this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// `login`.
pub(crate) async fn log_in(context: &Context, login: LoginArgs) -> anyhow::Result<()> {
    let credentials = Credentials::of_user()
        .context("there is no home folder to save the login in: set HOME, or use MICROTOME_TOKEN instead")?;
    let is_plain = login.name.is_some() || login.password_file.is_some();
    let response = if !is_plain && context.client.login_options().await.is_ok_and(|options| options.provider.is_some())
    {
        at_provider(context).await?
    } else {
        with_password(context, login).await?
    };
    let user = response.user.clone();
    context.destination.save_login(&credentials, response).await?;
    if let Some(other) = context.destination.login_elsewhere(&credentials)?
        && other.name != user.name
    {
        note(&format!(
            "warning: {} is still logged in at this cluster's other addresses. End that with 'microtome account logout --server {}'",
            other.name,
            other.servers.join(",")
        ));
    }
    if context.terminal.json {
        return context.terminal.document(&user);
    }
    context.terminal.line(&format!("logged in as {} ({})", user.name, user.id))
}

async fn with_password(context: &Context, login: LoginArgs) -> anyhow::Result<LoggedIn> {
    let name = match login.name {
        Some(name) => name,
        None => {
            let input = std::io::stdin();
            if input.is_terminal() {
                note("user name:");
            }
            let mut line = String::new();
            input.lock().read_line(&mut line)?;
            line.trim().to_owned()
        }
    };
    let password = password_input::get(login.password_file.as_deref(), "password: ")?;
    Ok(context.client.log_in(&name, &password).await?)
}

async fn at_provider(context: &Context) -> anyhow::Result<LoggedIn> {
    let device = context.client.start_device_login().await?;
    note(&format!("open {} and enter the code {}", device.verification_uri, device.user_code));
    let (started, mut interval_s) = (std::time::Instant::now(), device.interval.unwrap_or(5).max(1));
    while started.elapsed().as_secs() < device.expires_in {
        tokio::time::sleep(std::time::Duration::from_secs(interval_s)).await;
        match context
            .client
            .finish_provider_login(&FinishLogin { code: device.device_code.clone(), verifier: None })
            .await
        {
            Ok(Some(response)) => return Ok(response),
            Ok(None) => {}
            Err(error) if error.code() == Some(Code::TooManyRequests) => interval_s += 5,
            Err(error) => return Err(error.into()),
        }
    }
    anyhow::bail!("the code was not confirmed in time: log in again")
}

/// `register`.
pub(crate) async fn register(context: &Context, options: RegisterArgs) -> anyhow::Result<()> {
    let client = &context.client;
    let (name, email) = (options.name, options.email);
    let Some(name) = name else {
        let email = email.unwrap_or_default();
        client.register_by_mail(&email).await?;
        return context.terminal.done(&format!("sending a registration link to {email}"));
    };
    let password = password_input::get_new(options.password_file.as_deref(), "your password: ")?;
    let request = NewAccount {
        name: name.clone(),
        password: Confidential(password.clone()),
        display_name: options.display_name,
        email: None,
        token: options.with.as_deref().map(|token| Confidential(extract_token(token).to_owned())),
    };
    client.register_account(&request).await?;
    // With open registration, the response does not reveal whether the name was available.
    let login = client.log_in(&name, &password).await.context("the name may be taken: choose another one")?;
    let user = login.user.clone();
    if let Some(credentials) = Credentials::of_user() {
        context.destination.save_login(&credentials, login).await?;
    }
    if context.terminal.json {
        return context.terminal.document(&user);
    }
    context.terminal.line(&format!("registered and logged in as {} ({})", user.name, user.id))
}

/// `logout`.
pub(crate) async fn log_out(context: &Context) -> anyhow::Result<()> {
    let me = context.client.me().await;
    let result = context.client.log_out().await;
    if context.has_token {
        // The saved login may be somebody else's.
        result?;
    } else {
        if let Some(credentials) = Credentials::of_user() {
            credentials.forget(context.destination.login_servers())?;
        }
        result.context("the saved login was removed, but the session may still be active on the cluster")?;
    }
    if let Ok(me) = me
        && let Some(user) = me.user
        && user.service
    {
        note(&format!("this token of {} is now revoked, for every computer that uses it", user.name));
    }
    context.terminal.done("logged out")
}

/// `account show`.
pub(crate) async fn show(context: &Context) -> anyhow::Result<()> {
    let me = context.client.me().await?;
    if context.terminal.json {
        return context.terminal.document(&me);
    }
    let name = me.user.as_ref().map_or_else(|| me.name.clone(), |user| format!("{} ({})", user.name, user.id));
    let role = if me.administrator { "administrator of the cluster".to_owned() } else { me.role.clone() };
    let mut pairs = vec![("name", name), ("role", role)];
    pairs.extend(me.space.map(|space| ("space", space)));
    pairs.extend(me.teams.iter().map(|team| ("team", format!("{} {} ({})", team.team, team.name, team.role))));
    pairs.extend(me.expires_at.map(|at| ("token expires", crate::terminal::time(at))));
    context.terminal.pairs(&pairs)
}

const LINKS_GO_ON: &str = "Your links and key pairs go on, also any that a thief has made: 'microtome account grants' \
                           lists and ends them";

/// `passwd`.
pub(crate) async fn passwd(context: &Context, options: PasswdArgs) -> anyhow::Result<()> {
    if let Some(user) = options.forgotten {
        context.client.forgot_password(&user).await?;
        return context.terminal.done("if this user exists and has an e-mail address, a reset link will be sent to it");
    }
    if let Some(token) = options.reset {
        let new = password_input::get_new(options.new_file.as_deref(), "new password: ")?;
        context.client.reset_password(extract_token(&token), &new).await?;
        return context.terminal.done(&format!("password reset; all sessions were logged out. {LINKS_GO_ON}"));
    }
    if let Some(email) = options.email {
        let password = Some(Confidential(password_input::get(options.old_file.as_deref(), "current password: ")?));
        let email = Some(Some(email).filter(|email| !email.is_empty()));
        context.client.patch_me(&PatchMe { email, password, display_name: None }).await?;
        return context.terminal.done("e-mail address changed");
    }
    let old = password_input::get(options.old_file.as_deref(), "current password: ")?;
    let new = password_input::get_new(options.new_file.as_deref(), "new password: ")?;
    context.client.change_password(&old, &new).await?;
    context.terminal.done(&format!("password changed; all other sessions were logged out. {LINKS_GO_ON}"))
}
