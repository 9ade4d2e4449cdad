//! `microtome cluster token`: creates tokens with the cluster's secret or signing key, and revokes tokens.

use crate::{
    commands::{Context, single_server::usual_configuration},
    config::ConfigLayers,
    terminal::note,
    user_input::values::parse_duration,
};
use anyhow::Context as _;
use clap::{Args, Subcommand, ValueEnum};
use microtome_client::transfer::failure::WrongUsage;
use microtome_coordinator::{
    join::{JoinToken, authorities},
    new_ticket, time_of,
};
use microtome_proto::{
    MaterialId,
    admission::ADMISSION_KEY_S_MAX,
    token::{Claims, IssuedTicket, IssuedToken, Right, Role, now_s},
};
use std::{io::Read as _, path::PathBuf, time::Duration};

/// Role of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum RoleArg {
    /// Full access
    Administrator,
    /// Can upload to one space (--space) but cannot read
    Uploader,
    /// Can upload to and read from one space (--space)
    Member,
    /// A ticket for one material (--material)
    Viewer,
    /// Can only read /metrics, for Prometheus
    Metrics,
}

/// Maximum number of bytes read from standard input for a token.
const TEXT_LEN_MAX: u64 = 16 << 10;

/// Subcommands of `token`.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Revoke a token
    Revoke {
        /// Token to revoke; '-' reads it from standard input, which keeps it out of the process list
        #[arg(value_name = "TOKEN")]
        taken_back: String,
    },
}

/// Creates a token.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct TokenArgs {
    #[command(subcommand)]
    pub(crate) act: Option<TokenCommand>,
    /// Role of the token; defaults to uploader with --space, viewer with --material, and administrator otherwise
    #[arg(long, value_enum)]
    role: Option<RoleArg>,
    /// Space that an uploader or member token is limited to
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Make a ticket for this material
    #[arg(long, value_name = "ID", conflicts_with = "space")]
    material: Option<MaterialId>,
    /// What the ticket gives, separated by commas: pixels, label, original, results [default: all but results; with --user, pixels]
    #[arg(long, value_name = "RIGHTS", value_delimiter = ',', requires = "material")]
    scope: Vec<Right>,
    /// Whom the ticket is for; the audit log shows this name beside --name
    #[arg(long, value_name = "NAME", requires = "material")]
    user: Option<String>,
    /// Token lifetime, such as 90s, 30min, 12h, 7d or 6mo
    #[arg(long, value_name = "TIME", default_value = "12h", value_parser = parse_duration)]
    expires_in: Duration,
    /// Name of the token's holder, shown in server logs [default: the role]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Print the cluster's public signing key instead, as a JWKS for 'verifying_keys_file'
    #[arg(long, conflicts_with_all = ["role", "space", "material", "name"])]
    public_key: bool,
    /// Print a reusable admission key for nodes instead, for a cluster that does not run yet
    #[arg(long, conflicts_with_all = ["role", "space", "material", "name", "public_key"])]
    admits_nodes: bool,
    /// Configuration file that contains the secret or the signing key
    #[arg(long, value_name = "FILE", env = "MICROTOME_CONFIG")]
    config: Option<PathBuf>,
}

/// Prints a new token or revokes an existing one.
pub(crate) async fn run(context: &Context, options: &TokenArgs) -> anyhow::Result<()> {
    let terminal = context.terminal;
    if let Some(TokenCommand::Revoke { taken_back }) = &options.act {
        let mut text = taken_back.clone();
        if text == "-" {
            text.clear();
            std::io::stdin().take(TEXT_LEN_MAX).read_to_string(&mut text)?;
        }
        context.client.revoke_token(text.trim()).await?;
        return context.terminal.done("token revoked; nodes will reject it after their next heartbeat");
    }
    let role = options.role()?;
    let mut layers = ConfigLayers::load(options.config.as_deref())?;
    if options.config.is_none()
        && layers.auth()?.signer()?.is_none()
        && let Some(file) = usual_configuration()
    {
        note(&format!("using the configuration of 'microtome serve', {}", file.display()));
        layers = ConfigLayers::load(Some(&file))?;
    }
    let auth = layers.auth()?;
    let signer = auth.signer()?.context(
        "there is no secret to sign with: pass the configuration file with --config, or set MICROTOME_AUTH_SECRET. A \
         cluster without a secret needs no token",
    )?;
    if options.public_key {
        let keys =
            signer.jwks().context("the cluster signs with its secret: only a 'signing_key_file' has a public key")?;
        return terminal.document(&keys);
    }
    let name = options.name.as_deref().unwrap_or(match role {
        Role::Uploader => "uploader",
        Role::Member => "member",
        Role::Ticket => "viewer",
        Role::Metrics => "metrics",
        _ => "administrator",
    });
    let mut claims = Claims::new(name, role, now_s(), options.expires_in.as_secs());
    claims.space.clone_from(&options.space);
    if let Some(material) = &options.material {
        let mut scope = options.scope.clone();
        if scope.is_empty() {
            scope = Right::default_scope(options.user.is_some());
        }
        let ticket = new_ticket(material, scope, options.user.clone());
        claims.ticket = Some(ticket.map_err(|problem| WrongUsage(problem.detail))?);
    }
    let token = match auth.secrets().next() {
        Some(secret) if options.admits_nodes => {
            anyhow::ensure!(
                options.expires_in.as_secs() <= ADMISSION_KEY_S_MAX,
                WrongUsage("a key lasts 3650 days at most: choose a shorter --expires-in".to_owned())
            );
            let authorities = authorities(&layers.tls(true)?, &auth).map_err(anyhow::Error::msg)?;
            JoinToken::for_nodes(secret, &authorities, true, claims.iat, options.expires_in.as_secs()).to_string()
        }
        _ => signer.sign(&claims)?,
    };
    if terminal.json {
        let expires_at = time_of(claims.exp);
        return match claims.ticket {
            Some(ticket) => terminal.document(&IssuedTicket::new(token, ticket, expires_at)),
            None => terminal.document(&IssuedToken { token, expires_at }),
        };
    }
    terminal.line(&token)
}

impl TokenArgs {
    fn role(&self) -> Result<Role, WrongUsage> {
        let implied = match (&self.space, &self.material) {
            (Some(_), _) => RoleArg::Uploader,
            (_, Some(_)) => RoleArg::Viewer,
            _ => RoleArg::Administrator,
        };
        if self.space.as_ref().is_some_and(|space| space.is_empty() || space.len() > 255) {
            return Err(WrongUsage("a space name must be 1 to 255 bytes long".to_owned()));
        }
        match (self.role.unwrap_or(implied), implied) {
            (RoleArg::Uploader, RoleArg::Uploader) => Ok(Role::Uploader),
            (RoleArg::Member, RoleArg::Uploader) => Ok(Role::Member),
            (RoleArg::Viewer, RoleArg::Viewer) => Ok(Role::Ticket),
            (RoleArg::Administrator, RoleArg::Administrator) => Ok(Role::Administrator),
            (RoleArg::Metrics, RoleArg::Administrator) => Ok(Role::Metrics),
            (RoleArg::Metrics, _) => {
                Err(WrongUsage("a metrics token cannot be limited to a space or a material".to_owned()))
            }
            (RoleArg::Uploader | RoleArg::Member, _) => {
                Err(WrongUsage("the uploader and member roles require --space".to_owned()))
            }
            (RoleArg::Viewer, _) => Err(WrongUsage("the viewer role requires --material".to_owned())),
            (RoleArg::Administrator, _) => {
                Err(WrongUsage("an administrator token cannot be limited to a space or a material".to_owned()))
            }
        }
    }
}
