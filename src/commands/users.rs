//! `users`: user management for administrators.

use super::arguments::names;
use crate::{
    commands::{Context, arguments::password_input, teams::invite},
    terminal::{note, time},
    user_input::values::parse_duration,
};
use clap::{Args, Subcommand};
use comfy_table::Cell;
use microtome_client::fetch_all_pages;
use microtome_proto::{
    SessionId, UserId,
    account::{Confidential, CreateAccessToken, CreateInvitation, CreateUser, PatchUser, User},
    space::{Member, PatchSpace, SpaceRole},
};
use std::{path::PathBuf, time::Duration};

/// Lists, creates, updates and deletes users. USER is a user name or ID.
#[derive(Debug, Subcommand)]
pub(crate) enum UsersCommand {
    /// List users
    Ls {
        /// List only users who have been inactive for this long, such as 12h or 90d
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        unused_for: Option<Duration>,
    },
    /// Search for users by name, for example to invite them
    Find {
        /// Part of a name, at least two characters
        text: String,
    },
    /// Create an invitation to register an account
    Invite {
        /// Send the invitation to this address instead of printing its link
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Lifetime of the invitation; defaults to 7 days
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        expires_in: Option<Duration>,
    },
    /// Create a user
    Add(AddUserArgs),
    /// Change a user's name, password or permissions, or disable the user
    Set(SetUserArgs),
    /// Delete a user, with their sessions and team memberships
    Rm {
        /// User name or ID
        user: String,
        /// Also delete the user's files, except those in cases
        #[arg(long)]
        with_materials: bool,
    },
    /// Create a token for a service account; it is shown only once
    Token(ServiceTokenArgs),
    /// List a user's sessions or a service account's tokens
    Sessions {
        /// User name or ID
        user: String,
    },
    /// End a person's session, or revoke a service account's token
    EndSession {
        /// User name or ID
        user: String,
        /// Session ID (see 'microtome users sessions')
        session: SessionId,
    },
}

/// See [`UsersCommand::Add`].
#[derive(Debug, Args)]
pub(crate) struct AddUserArgs {
    /// User name for logging in
    name: String,
    /// Make the user a cluster administrator
    #[arg(long)]
    administrator: bool,
    /// Create a service account for a scanner or a program, which uses tokens instead of a password
    #[arg(long, conflicts_with = "password_file")]
    service: bool,
    /// Read the password from this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Name shown to other users
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// E-mail address for password reset links
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// Let the user view, annotate and upload in this space; can be repeated
    #[arg(long = "space", value_name = "SPACE")]
    spaces: Vec<String>,
}

/// See [`UsersCommand::Set`].
#[derive(Debug, Args)]
pub(crate) struct SetUserArgs {
    /// User name or ID
    user: String,
    /// New user name
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Whether the user is a cluster administrator
    #[arg(long, value_name = "BOOL")]
    administrator: Option<bool>,
    /// Whether the user is disabled; disabling ends their links, key pairs and tokens for good
    #[arg(long, value_name = "BOOL")]
    disabled: Option<bool>,
    /// Prompt for a new password; that ends the user's links, key pairs and tokens for good
    #[arg(long)]
    password: bool,
    /// Read a new password from this file
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Name shown to other users; "" removes it
    #[arg(long, value_name = "TEXT")]
    display_name: Option<String>,
    /// E-mail address for password reset links; "" removes it
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
}

/// See [`UsersCommand::Token`].
#[derive(Debug, Args)]
pub(crate) struct ServiceTokenArgs {
    /// Name or ID of the service account
    user: String,
    /// Description of the token's purpose
    #[arg(long, value_name = "TEXT")]
    label: String,
    /// Token lifetime, such as 90s, 30min, 12h, 7d or 6mo
    #[arg(long, value_name = "TIME", default_value = "90d", value_parser = parse_duration)]
    expires_in: Duration,
}

pub(crate) async fn run(context: &Context, command: UsersCommand) -> anyhow::Result<()> {
    match command {
        UsersCommand::Ls { unused_for } => list(context, unused_for).await,
        UsersCommand::Find { text } => {
            let found = context.client.find_people(&text).await?.items;
            if context.terminal.json {
                return context.terminal.document(&found);
            }
            let rows = found.iter().map(|one| {
                vec![
                    Cell::new(&one.id),
                    Cell::new(&one.name),
                    Cell::new(one.display_name.as_deref().unwrap_or_default()),
                ]
            });
            context.terminal.table(&["ID", "NAME", "DISPLAY NAME"], rows.collect(), &[])
        }
        UsersCommand::Invite { email, expires_in } => {
            let expires_in_s = expires_in.map(|time| time.as_secs());
            let request = CreateInvitation { email, expires_in_s, ..CreateInvitation::default() };
            invite(context, &request).await
        }
        UsersCommand::Add(args) => Box::pin(add(context, args)).await,
        UsersCommand::Set(set) => {
            let password = if set.password || set.password_file.is_some() {
                Some(Confidential(password_input::get_new(
                    set.password_file.as_deref(),
                    "new password for the user: ",
                )?))
            } else {
                None
            };
            let id = names::user(context, &set.user).await?;
            let or_none = |text: Option<String>| text.map(|text| Some(text).filter(|text| !text.is_empty()));
            let patch = PatchUser {
                name: set.name,
                password,
                administrator: set.administrator,
                disabled: set.disabled,
                display_name: or_none(set.display_name),
                email: or_none(set.email),
            };
            print_user(context, &context.client.patch_user(&id, &patch).await?)?;
            if patch.password.is_some() || patch.disabled == Some(true) {
                note(
                    "the user's sessions, links, key pairs and tokens have ended for good, unless they are named below",
                );
                note_leftovers(context, &id).await;
            }
            Ok(())
        }
        UsersCommand::Rm { user, with_materials } => {
            let id = names::user(context, &user).await?;
            if with_materials {
                context.terminal.confirm(&format!(
                    "this deletes {user} and all files that they have sent to any space, with everybody's annotations on them"
                ))?;
                context.client.delete_user_with_materials(&id).await?;
                return context
                    .terminal
                    .done(&format!("{user} is disabled and will be removed once all their files have been deleted"));
            }
            context.client.delete_user(&id).await?;
            context.terminal.done(&format!("deleted {user}"))
        }
        UsersCommand::Token(token) => {
            let id = names::user(context, &token.user).await?;
            let request = CreateAccessToken { label: token.label, expires_in_s: token.expires_in.as_secs() };
            let created = context.client.create_access_token(&id, &request).await?;
            if context.terminal.json {
                context.terminal.document(&created)
            } else {
                context.terminal.line(&created.access_token.0)
            }
        }
        UsersCommand::Sessions { user } => {
            let id = names::user(context, &user).await?;
            let sessions = fetch_all_pages(async |query| context.client.sessions(&id, &query).await).await?;
            if context.terminal.json {
                return context.terminal.document(&sessions);
            }
            let rows = sessions.iter().map(|session| {
                let label = session.label.clone().unwrap_or_default();
                vec![
                    Cell::new(&session.id),
                    Cell::new(time(session.created_at)),
                    Cell::new(time(session.ends_at)),
                    Cell::new(label),
                ]
            });
            context.terminal.table(&["ID", "SINCE", "UNTIL", "LABEL"], rows.collect(), &[])
        }
        UsersCommand::EndSession { user, session } => {
            let id = names::user(context, &user).await?;
            context.client.end_session(&id, &session).await?;
            context.terminal.done(&format!("revoked {session}"))
        }
    }
}

async fn note_leftovers(context: &Context, user: &UserId) {
    match context.client.leftovers(user).await {
        Ok(leftovers) => leftovers.iter().for_each(|leftover| note(&leftover.text)),
        // The change is made, and may have ended the caller's own login.
        Err(error) => note(&format!("cannot list what the user leaves behind: {error}")),
    }
}

async fn list(context: &Context, unused_for: Option<Duration>) -> anyhow::Result<()> {
    let users = match unused_for {
        Some(time) => fetch_all_pages(async |query| context.client.unused_users(time.as_secs(), &query).await).await?,
        None => fetch_all_pages(async |query| context.client.users(&query).await).await?,
    };
    if context.terminal.json {
        return context.terminal.document(&users);
    }
    let rows = users.iter().map(|user| {
        let kind = [
            (user.service, "service"),
            (user.issuer.is_some(), "identity provider"),
            (user.administrator, "administrator"),
            (user.removing_since.is_some(), "being removed"),
            (user.disabled && user.removing_since.is_none(), "disabled"),
        ];
        let kind: Vec<_> = kind.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect();
        let last_login = user.last_login_at.or(user.last_active_at).map(time).unwrap_or_default();
        vec![
            Cell::new(&user.id),
            Cell::new(&user.name),
            Cell::new(kind.join(", ")),
            Cell::new(time(user.created_at)),
            Cell::new(last_login),
        ]
    });
    context.terminal.table(&["ID", "NAME", "KIND", "SINCE", "LAST LOGIN"], rows.collect(), &[])
}

async fn add(context: &Context, args: AddUserArgs) -> anyhow::Result<()> {
    let AddUserArgs { name, administrator, service, password_file, display_name, email, spaces } = args;
    for space in &spaces {
        // A misspelt name must not create a space.
        context.client.space(space).await?;
    }
    let mut password = None;
    if !service {
        password =
            Some(Confidential(password_input::get_new(password_file.as_deref(), "password for the new user: ")?));
    }
    let request = CreateUser { name, password, service, administrator, display_name, email };
    let user = context.client.create_user(&request).await?;
    let members = [(Member::User(user.id.clone()), Some(SpaceRole::Writer))].into();
    let patch = PatchSpace { members, ..PatchSpace::default() };
    for space in &spaces {
        context.client.patch_space(space, &patch).await?;
    }
    print_user(context, &user)
}

fn print_user(context: &Context, user: &User) -> anyhow::Result<()> {
    if context.terminal.json {
        context.terminal.document(user)
    } else {
        context.terminal.line(&format!("{}  {}", user.id, user.name))
    }
}
