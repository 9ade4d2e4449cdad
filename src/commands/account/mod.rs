//! `account`: the caller's own account.

mod grants;
pub(super) mod login;

use super::Context;
use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Show your identity and permissions
    Show,
    /// Create an account, if the cluster allows self-registration
    Register(login::RegisterArgs),
    /// Change your password
    Passwd(login::PasswdArgs),
    /// List or end sessions, service tokens, links and S3 key pairs
    Grants(grants::GrantsArgs),
    /// Log out
    Logout,
}

pub(super) async fn run(context: &Context, command: AccountCommand) -> anyhow::Result<()> {
    match command {
        AccountCommand::Show => login::show(context).await,
        AccountCommand::Register(options) => login::register(context, options).await,
        AccountCommand::Passwd(options) => login::passwd(context, options).await,
        AccountCommand::Grants(options) => grants::run(context, options).await,
        AccountCommand::Logout => login::log_out(context).await,
    }
}
