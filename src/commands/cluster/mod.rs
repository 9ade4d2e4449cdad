//! `cluster`: sets up, audits, backs up and restores a cluster.

mod audit;
mod audit_verification;
#[cfg(servers)]
pub(super) mod backup;
#[cfg(servers)]
pub(super) mod backup_file;
mod bandwidth;
#[cfg(servers)]
mod ca;
#[cfg(servers)]
mod check_config;
pub(super) mod overview;
mod recover;
mod recover_archive;
mod replicate;
mod replicated_policy;
#[cfg(servers)]
mod restore_coordinator;
mod review;
mod self_test;
#[cfg(servers)]
pub(super) mod setup;
mod sites;
mod standby;
#[cfg(servers)]
mod token;

use super::Context;
use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the coordinators, the leader and the repair progress
    Show,
    /// Set up this machine as the first server of a cluster, or join it to one
    #[cfg(servers)]
    Setup(setup::SetupArgs),
    /// Validate a configuration and print the effective settings
    #[cfg(servers)]
    Check(check_config::CheckArgs),
    /// Print the cluster's CA certificate, for --ca and for browsers
    #[cfg(servers)]
    Ca(ca::CaArgs),
    /// Create a token with the cluster's secret or signing key, or revoke one; for a program, prefer a service account
    #[cfg(servers)]
    Token(token::TokenArgs),
    /// Send a test message to each recipient of alerts, and try each identity provider
    Test(self_test::TestArgs),
    /// Show or change the limits on clones, archiving and replication
    Bandwidth(bandwidth::BandwidthArgs),
    /// Show, export or verify the audit log
    Audit(audit::AuditArgs),
    /// Back up the cluster state, users and configuration to a file
    #[cfg(servers)]
    Backup(backup::BackupArgs),
    /// Recreate a coordinator's data folder after data loss
    #[cfg(servers)]
    Restore(restore_coordinator::RestoreArgs),
    /// Recover files that exist on nodes but are missing from the cluster state
    Recover(recover::RecoverArgs),
    /// Show the credentials and deletions that are suspended after a restore, or end that review
    Review(review::ReviewArgs),
    /// Keep a standby up to date (--all), or copy only a space or a team's cases to another cluster
    Replicate(replicate::ReplicateArgs),
    /// List the replications to and from other clusters, or forget one
    Sites(sites::SitesArgs),
    /// Put a standby in charge, when the first site is lost
    TakeOver(standby::TakeOverArgs),
    /// Turn a cluster that is in use into a standby; the first site's accounts, cases and files will replace its own
    StandBy(standby::StandByArgs),
    /// List what two sites have changed in different ways
    Conflicts(standby::ConflictsArgs),
    /// Print the secret with which a recipient verifies its webhooks
    WebhookSecret {
        /// The recipient's whole URL
        url: String,
    },
}

#[cfg(servers)]
impl ClusterCommand {
    pub(super) fn uses_login(&self) -> bool {
        !matches!(
            self,
            Self::Setup(_)
                | Self::Check(_)
                | Self::Ca(_)
                | Self::Restore(_)
                | Self::Token(token::TokenArgs { act: None, .. })
        )
    }
}

pub(super) async fn run(context: &Context, command: ClusterCommand) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Show => overview::cluster(context).await,
        #[cfg(servers)]
        ClusterCommand::Setup(options) => Box::pin(setup::run(context.terminal, options)).await,
        #[cfg(servers)]
        ClusterCommand::Check(options) => check_config::run(context.terminal, &options),
        #[cfg(servers)]
        ClusterCommand::Ca(options) => ca::run(context.terminal, &options),
        #[cfg(servers)]
        ClusterCommand::Token(options) => token::run(context, &options).await,
        ClusterCommand::Test(options) => self_test::run(context, &options).await,
        ClusterCommand::Bandwidth(options) => bandwidth::run(context, options).await,
        ClusterCommand::Audit(options) => audit::audit(context, options).await,
        #[cfg(servers)]
        ClusterCommand::Backup(options) => backup::run(context, &options).await,
        #[cfg(servers)]
        ClusterCommand::Restore(options) => restore_coordinator::run(context.terminal, options),
        ClusterCommand::WebhookSecret { url } => {
            let shown = context.client.webhook_secret(&url).await?;
            if context.terminal.json {
                context.terminal.document(&shown)
            } else {
                context.terminal.line(&shown.secret.0)
            }
        }
        ClusterCommand::Recover(options) => recover::run(context, options).await,
        ClusterCommand::Review(options) => review::run(context, options).await,
        ClusterCommand::Replicate(options) => Box::pin(replicate::run(context, &options)).await,
        ClusterCommand::TakeOver(options) => Box::pin(standby::take_over(context, options)).await,
        ClusterCommand::StandBy(options) => Box::pin(standby::stand_by(context, options)).await,
        ClusterCommand::Conflicts(options) => Box::pin(standby::conflicts(context, options)).await,
        ClusterCommand::Sites(options) => Box::pin(sites::run(context, options)).await,
    }
}
