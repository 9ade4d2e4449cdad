//! `teams`: manages teams, members and invitations.

use super::arguments::names;
use crate::{
    commands::Context,
    terminal::{note, time},
    user_input::values::parse_duration,
};
use clap::Subcommand;
use comfy_table::Cell;
use microtome_client::fetch_all_pages;
use microtome_proto::{
    InvitationId,
    account::{CreateInvitation, CreateTeam, PatchTeam, RegistrationMode, Team, TeamRole},
};
use std::time::Duration;

/// Manages teams and their members. USER is a user name or ID.
#[derive(Debug, Subcommand)]
pub(crate) enum TeamsCommand {
    /// List your teams, or all teams if you are a cluster administrator
    Ls,
    /// Create a team with you as its administrator
    Add {
        /// Team name
        name: String,
        /// Make this user the team's administrator instead (cluster administrators only)
        #[arg(long, value_name = "USER")]
        administrator: Option<String>,
    },
    /// Show a team and its members
    Show {
        /// Team name or ID
        team: String,
    },
    /// Rename a team
    Rename {
        /// Team name or ID
        team: String,
        /// New name
        name: String,
    },
    /// Delete a team that has no cases
    Rm {
        /// Team name or ID
        team: String,
    },
    /// Add a user to a team, or change their role
    AddMember {
        /// Team name or ID
        team: String,
        /// User name or ID
        user: String,
        /// Role in the team: member or administrator; without it, a member keeps their role and others become members
        #[arg(long, value_name = "ROLE")]
        role: Option<TeamRole>,
    },
    /// Create an invitation to a team
    Invite {
        /// Team name or ID
        team: String,
        /// Send the invitation to this address instead of printing its link
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Role in the team: member or administrator
        #[arg(long, value_name = "ROLE", default_value = "member")]
        role: TeamRole,
        /// Lifetime of the invitation; defaults to 7 days
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        expires_in: Option<Duration>,
    },
    /// List pending invitations
    Invitations {
        /// List only invitations to this team
        #[arg(long, value_name = "TEAM")]
        team: Option<String>,
    },
    /// Revoke an invitation
    Uninvite {
        /// Invitation ID (see 'microtome teams invitations')
        invitation: InvitationId,
    },
    /// Accept an invitation and join the team
    Accept {
        /// Invitation link or its token
        invitation: String,
    },
    /// Remove a user from a team; remove yourself to leave it
    RmMember {
        /// Team name or ID
        team: String,
        /// User name or ID
        user: String,
    },
}

pub(crate) async fn run(context: &Context, command: TeamsCommand) -> anyhow::Result<()> {
    let client = &context.client;
    match command {
        TeamsCommand::Ls => list(context).await,
        TeamsCommand::Add { name, administrator } => {
            print_team(context, &client.create_team(&CreateTeam { name, administrator }).await?)
        }
        TeamsCommand::Show { team } => {
            let team = client.team(&names::team(context, &team).await?).await?;
            if context.terminal.json { context.terminal.document(&team) } else { print_team(context, &team) }
        }
        TeamsCommand::Rename { team, name } => print_team(
            context,
            &client.patch_team(&names::team(context, &team).await?, &PatchTeam { name: Some(name) }).await?,
        ),
        TeamsCommand::Rm { team } => {
            client.delete_team(&names::team(context, &team).await?).await?;
            context.terminal.done(&format!("deleted {team}"))
        }
        TeamsCommand::AddMember { team, user, role } => {
            let team = names::team(context, &team).await?;
            let role = match role {
                Some(role) => role,
                None => role_in(&client.team(&team).await?, &user).unwrap_or(TeamRole::Member),
            };
            print_team(context, &client.put_member(&team, &user, role).await?)
        }
        TeamsCommand::Invite { team, email, role, expires_in } => {
            let expires_in_s = expires_in.map(|time| time.as_secs());
            let request = CreateInvitation {
                team: Some(names::team(context, &team).await?),
                role: Some(role),
                email,
                expires_in_s,
            };
            invite(context, &request).await
        }
        TeamsCommand::Invitations { team } => invitations(context, team).await,
        TeamsCommand::Uninvite { invitation } => {
            client.revoke_invitation(&invitation).await?;
            context.terminal.done(&format!("revoked {invitation}"))
        }
        TeamsCommand::Accept { invitation } => {
            print_team(context, &client.accept_invitation(extract_token(&invitation)).await?)
        }
        TeamsCommand::RmMember { team, user } => {
            client.remove_member(&names::team(context, &team).await?, &user).await?;
            context.terminal.done(&format!("removed {user} from {team}"))
        }
    }
}

fn role_in(team: &Team, user: &str) -> Option<TeamRole> {
    let name = user.to_lowercase();
    let member = team.members.iter().find(|one| one.user.as_str() == user || one.name.to_lowercase() == name)?;
    Some(member.role)
}

async fn list(context: &Context) -> anyhow::Result<()> {
    let teams = fetch_all_pages(async |query| context.client.teams(&query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&teams);
    }
    let rows = teams.iter().map(|team| {
        vec![
            Cell::new(&team.id),
            Cell::new(&team.name),
            Cell::new(team.members.len()),
            Cell::new(time(team.created_at)),
        ]
    });
    context.terminal.table(&["ID", "NAME", "MEMBERS", "SINCE"], rows.collect(), &[2])
}

fn print_team(context: &Context, team: &Team) -> anyhow::Result<()> {
    if context.terminal.json {
        return context.terminal.document(team);
    }
    context.terminal.line(&format!("{}  {}", team.id, team.name))?;
    let rows = team.members.iter().map(|one| vec![Cell::new(&one.user), Cell::new(&one.name), Cell::new(one.role)]);
    context.terminal.table(&["USER", "NAME", "ROLE"], rows.collect(), &[])
}

async fn invitations(context: &Context, team: Option<String>) -> anyhow::Result<()> {
    let team = names::optional(context, team.as_deref(), names::team).await?;
    let all = fetch_all_pages(async |query| context.client.invitations(team.as_ref(), &query).await).await?;
    if context.terminal.json {
        return context.terminal.document(&all);
    }
    let rows = all.iter().map(|one| {
        vec![
            Cell::new(&one.id),
            Cell::new(one.team_name.as_deref().unwrap_or_default()),
            Cell::new(one.role),
            Cell::new(one.email.as_deref().unwrap_or("by link")),
            Cell::new(time(one.ends_at)),
        ]
    });
    context.terminal.table(&["ID", "TEAM", "ROLE", "TO", "UNTIL"], rows.collect(), &[])
}

/// Creates an invitation and prints its link, or its recipient if it is sent by e-mail.
pub(super) async fn invite(context: &Context, request: &CreateInvitation) -> anyhow::Result<()> {
    let created = &context.client.invite(request).await?;
    if context.client.registration().await.is_ok_and(|registration| registration.mode == RegistrationMode::Closed) {
        note(
            "registration is closed, so nobody gets an account with this: set registration = \"invitation\" under \
             [accounts], or use 'microtome users add'",
        );
    }
    if context.terminal.json {
        return context.terminal.document(created);
    }
    let invitation = &created.invitation;
    match (&created.url, &invitation.email) {
        (Some(url), _) => context.terminal.line(&url.0),
        (None, email) => {
            let to = email.as_deref().unwrap_or_default();
            context.terminal.line(&format!("sending {} to {to}", invitation.id))
        }
    }
}

/// Extracts the token from a link. Returns any other text unchanged.
pub(super) fn extract_token(text: &str) -> &str {
    text.split_once('#').and_then(|(_, rest)| rest.split_once('=')).map_or(text, |(_, token)| token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_extracted_from_a_link() {
        assert_eq!(extract_token("https://lab.example/#invitation=i-7.ab"), "i-7.ab");
        assert_eq!(extract_token("i-7.ab"), "i-7.ab");
    }
}
