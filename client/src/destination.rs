//! Completes the addresses that a person has typed with what their computer remembers.

use crate::{
    Client, ClientError, Credential, Credentials, TlsConfig, TokenSource, check_address,
    saved_clusters::{self, SavedCluster},
};
use microtome_proto::account::LoggedIn;
use std::path::{Path, PathBuf};

const DEFAULT_SERVER: &str = "http://127.0.0.1:7400";

/// A cluster as the command line finds it: with the saved authority, and with the other coordinators.
#[derive(Debug, Clone)]
pub struct Destination {
    servers: Vec<String>,
    login_servers: Vec<String>,
    /// The other addresses whose login counts here, unless there is one for `servers`.
    related: Vec<String>,
    given_authority: Option<PathBuf>,
    tls: TlsConfig,
}

impl Destination {
    /// Without `typed` addresses, the cluster is on this computer. With `logins`, a login at another coordinator of the
    /// cluster counts too, and so does its authority.
    ///
    /// # Errors
    /// Fails if an address is invalid, or a file cannot be read.
    pub fn resolve(
        typed: &[String],
        authority: Option<&Path>,
        logins: Option<&Credentials>,
    ) -> Result<Self, ClientError> {
        let mut servers = if typed.is_empty() { vec![DEFAULT_SERVER.to_owned()] } else { Vec::new() };
        // Where else the login may have been saved.
        let mut related = Vec::new();
        for text in typed {
            let server = check_address(text)?;
            let name = name_of(text)?;
            if name != server {
                related.push(name);
            }
            related.extend(SavedCluster::read(&server).named_by);
            servers.push(server);
        }
        let login_servers = match logins {
            Some(logins) if logins.find(&servers)?.is_none() && logins.find(&related)?.is_some() => related.clone(),
            _ => servers.clone(),
        };
        let saved = servers.iter().chain(&login_servers).find_map(|server| saved_clusters::authority(server));
        let tls = match (authority, saved) {
            (Some(file), _) => TlsConfig::by_file(file)?,
            (None, Some(file)) => TlsConfig::by_machine_and(&file)?,
            (None, None) => TlsConfig::by_machine(),
        };
        let given_authority = authority.map(Path::to_owned);
        Ok(Self { servers, login_servers, related, given_authority, tls })
    }

    /// The addresses by which [`Credentials`] finds the login.
    pub fn login_servers(&self) -> &[String] {
        &self.login_servers
    }

    /// Returns a login at another address of the cluster. A new login here does not replace it.
    ///
    /// # Errors
    /// Fails if the file with the logins cannot be read.
    pub fn login_elsewhere(&self, logins: &Credentials) -> Result<Option<Credential>, ClientError> {
        logins.find(&self.related)
    }

    /// Returns the addresses by which unfinished transfers are found.
    ///
    /// # Errors
    /// Fails if an address is invalid.
    pub fn names(typed: &[String]) -> Result<Vec<String>, ClientError> {
        if typed.is_empty() {
            return Ok(vec![DEFAULT_SERVER.to_owned()]);
        }
        typed.iter().map(|text| name_of(text)).collect()
    }

    /// Returns a client that keeps what it learns about the cluster for later ones.
    pub fn client(&self, token: TokenSource) -> Client {
        let client = Client::encrypted(self.servers.clone(), token, self.tls.clone()).remembering();
        for server in &self.servers {
            client.shared.servers.add(SavedCluster::read(server).coordinators);
        }
        client
    }

    /// Saves a login, with the authority that was given for it and with the cluster's coordinators.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub async fn save_login(&self, logins: &Credentials, login: LoggedIn) -> Result<(), ClientError> {
        let token = login.access_token.0.clone();
        logins.remember(&Credential::new(&self.servers, login))?;
        if let Some(file) = &self.given_authority {
            for server in self.servers.iter().filter(|server| server.starts_with("https:")) {
                saved_clusters::save_authority(server, file)?;
            }
        }
        // Any response to a known user names the coordinators, so the next command makes up for a failure.
        let _ = self.client(std::sync::Arc::new(move || Some(token.clone()))).me().await;
        Ok(())
    }
}

/// What is saved for an address without a scheme has `http://` in its name, since version 0.9.0. Nothing is sent there.
fn name_of(typed: &str) -> Result<String, ClientError> {
    let server = check_address(typed)?;
    if typed.contains("://") { Ok(server) } else { Ok(server.replacen("https://", "http://", 1)) }
}
