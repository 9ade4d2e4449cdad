//! The new server's side of joining. [`microtome_coordinator::join`] describes the protocol.

use super::answers::read_line;
use anyhow::Context as _;
use microtome_client::transfer::failure::{FailureKind, ItemsFailed, Refused, WrongUsage};
use microtome_coordinator::{
    Tls,
    join::{AUTHORITIES_PATH, JOIN_PATH, JoinGrant, JoinRequest, JoinToken, Wants},
};
use microtome_outgoing_http::{
    clients::{self, Caller},
    diagnose,
};
use microtome_proto::{Code, Problem};
use reqwest::{ClientBuilder, RequestBuilder, StatusCode, Url};
use std::{fmt, str::FromStr, time::Duration};
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// Longest response, in bytes. It exceeds the limits of a CA file and of a configuration file.
const RESPONSE_LEN_MAX: usize = 8 << 20;
const NEW_TOKEN_HINT: &str =
    "print a new join command with 'sudo microtome cluster setup --invite' on a server with a coordinator";

/// The value of `--join`.
#[derive(Clone)]
pub(super) struct Invitation {
    /// `HOST:PORT` of a coordinator.
    pub(super) server: String,
    pub(super) token: JoinToken,
}

impl Invitation {
    pub(super) fn from_argument(text: &str) -> anyhow::Result<Self> {
        Ok(if text == "-" { read_line()?.unwrap_or_default().parse()? } else { text.parse()? })
    }

    pub(super) fn command(&self) -> String {
        // Brackets are a pattern for shells.
        let quote = if self.server.contains('[') { "'" } else { "" };
        format!("sudo microtome cluster setup --join {quote}{self}{quote}")
    }

    /// Returns the certificate authorities of the cluster that issued the token.
    pub(super) async fn authorities(&self) -> anyhow::Result<String> {
        let server = &self.server;
        let plain = client().tls_certs_only([]).build()?;
        let pem = self.receive(plain.get(format!("http://{server}{AUTHORITIES_PATH}"))).await?;
        let pem = String::from_utf8_lossy(&pem);
        if !self.token.matches_authorities(&pem) {
            return Err(Refused(format!(
                "the server at {server} does not belong to the cluster that issued this token, so the token was not \
                 sent: check the address, or {NEW_TOKEN_HINT}"
            ))
            .into());
        }
        Ok(pem.into_owned())
    }

    /// Verifies the coordinator, and exchanges the token for the configuration and what is wanted.
    pub(super) async fn redeem(&self, wants: Wants) -> anyhow::Result<JoinGrant> {
        let server = &self.server;
        let pem = self.authorities().await?;
        let verified = if pem.is_empty() { client() } else { client().tls_backend_preconfigured(Tls::joining(&pem)?) };
        let request = verified.build()?.post(format!("https://{server}{JOIN_PATH}"));
        let grant = self.receive(request.json(&JoinRequest { token: self.token.to_string(), wants })).await?;
        serde_json::from_slice(&grant).with_context(|| format!("{server} sent an invalid response"))
    }

    /// Returns the body of a successful response. Retries while the cluster starts or elects a leader.
    async fn receive(&self, request: RequestBuilder) -> anyhow::Result<Vec<u8>> {
        let deadline = Instant::now() + TIMEOUT;
        let (status, body) = loop {
            let (status, body) = self.send(request.try_clone().context("the request cannot be repeated")?).await?;
            if status != StatusCode::SERVICE_UNAVAILABLE || Instant::now() >= deadline {
                break (status, body);
            }
            sleep(RETRY_DELAY).await;
        };
        if status.is_success() {
            return Ok(body);
        }
        let reason = match serde_json::from_slice::<Problem>(&body) {
            Ok(Problem { code: Code::TokenExpired | Code::Unauthorized, detail, .. }) => {
                format!("{}: {NEW_TOKEN_HINT}", printable(&detail))
            }
            Ok(Problem { code, detail, .. }) if code != Code::NotFound => printable(&detail),
            _ => format!("it is not a coordinator of this version ({status})"),
        };
        Err(Refused(format!("cannot join through {}: {reason}", self.server)).into())
    }

    async fn send(&self, request: RequestBuilder) -> anyhow::Result<(StatusCode, Vec<u8>)> {
        let server = &self.server;
        let unreachable = |error: reqwest::Error| {
            let failure = diagnose(&error);
            let text = format!(
                "this machine cannot connect securely to {server}: {failure}. Check that its coordinator runs. {}",
                failure.remedy(server)
            );
            ItemsFailed { text, kind: FailureKind::Unreachable }
        };
        let mut response = request.send().await.map_err(unreachable)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(unreachable)? {
            body.extend_from_slice(&chunk);
            anyhow::ensure!(body.len() <= RESPONSE_LEN_MAX, "{server} sent more than {} MiB", RESPONSE_LEN_MAX >> 20);
        }
        Ok((response.status(), body))
    }
}

/// The first response comes from an unverified server, which must not control the terminal.
fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(500).collect()
}

fn client() -> ClientBuilder {
    clients::inside(Caller::Server).timeout(TIMEOUT)
}

impl FromStr for Invitation {
    type Err = WrongUsage;

    /// Also accepts the whole command.
    fn from_str(text: &str) -> Result<Self, WrongUsage> {
        let parse = || {
            let (server, token) = text.split_whitespace().last()?.trim_matches('\'').split_once('/')?;
            Url::parse(&format!("http://{server}")).ok().filter(|_| !server.contains(['@', '?', '#', '\\']))?;
            Some(Self { server: server.to_owned(), token: token.parse().ok()? })
        };
        // The text is not repeated, because it may be most of a valid token.
        parse()
            .ok_or_else(|| WrongUsage(format!("the join command is incomplete: copy all of it, or {NEW_TOKEN_HINT}")))
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.server, self.token)
    }
}
