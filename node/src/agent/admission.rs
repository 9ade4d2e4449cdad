//! Gets and renews the node's own credential.
//!
//! The node shows the random key in its `node.json`, and gets its pass, its certificate and the public keys for users'
//! tokens: at each start, every hour, and when the cluster's keys change. An admission key names the cluster's certificate
//! authority, so the node shows it to no other server.

use super::CALL_TIMEOUT;
use crate::{
    config::Config, error::NodeError, node::Node, spawn_helpers::blocking, storage::identity::StoredCredential,
};
use microtome_client::{Client, ClientError, TlsConfig};
use microtome_incoming_http::{
    join::{AUTHORITIES_PATH, JoinToken},
    tls::{CertificateKey, Peer},
};
use microtome_proto::{
    Code, NodeId, Problem,
    account::Confidential,
    internal::{
        HeartbeatResponse, Register, Registered,
        node_credentials::{AdmissionRequest, CredentialRequest, NodeCredential},
    },
    protocol::STOP_ALL_SERVERS,
    text,
};
use std::{
    collections::BTreeSet,
    fmt::Display,
    fs::File,
    io::{self, Read as _},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

/// Far below the day that a pass lasts, and the two weeks of a certificate.
const RENEW_AFTER: Duration = Duration::from_secs(3600);
const KEY_FILE_LEN_MAX: u64 = 4 << 10;

pub(crate) struct Admission {
    node: Arc<Node>,
    key_file: Option<PathBuf>,
    secret_ids: BTreeSet<String>,
    hosts: BTreeSet<String>,
    needs_certificate: bool,
    /// See [`StoredCredential::known_ids`].
    known_ids: BTreeSet<String>,
    renewed_at: Instant,
}

impl Admission {
    /// Puts the stored credential to use, unless the operator has given the node another secret since.
    pub(crate) fn resume(node: &Arc<Node>, config: &Config) -> Result<Self, NodeError> {
        let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let admission = Self {
            node: Arc::clone(node),
            key_file: config.folder.admission_key_file.clone(),
            secret_ids: config.auth.secret_ids(),
            hosts: [machine, config.listen.clone()].into(),
            needs_certificate: config.tls.certificate.is_none(),
            known_ids: node.store.identity.credential().map(|stored| stored.known_ids).unwrap_or_default(),
            renewed_at: Instant::now(),
        };
        if let Some(stored) = node.store.identity.credential()
            && node.auth.is_on()
            && admission.secret_ids.is_subset(&stored.known_ids)
        {
            admission.put_to_use(&stored).map_err(|error| NodeError::Config(format!("node.json: {error}")))?;

            // Whoever has left a secret here trusts its holders, also if they go back to it.
            node.tls.trust_also(&node.tls.own_authorities()).map_err(|error| NodeError::Config(error.to_string()))?;
        }
        Ok(admission)
    }

    pub(super) async fn register(&mut self, registration: Register) -> Result<Registered, ClientError> {
        let node = Arc::clone(&self.node);
        let client = node.store.client.with_deadline(CALL_TIMEOUT);
        if !node.auth.is_on() {
            return client.register(&registration).await;
        }
        // A node that is known needs no key, so what is wrong with one counts only if the node is not let in.
        let admission_key = self.admission_key().await;
        if node.auth.credential().is_none()
            && self.secret_ids.is_empty()
            && let Err(error) = admission_key
        {
            return Err(error);
        }
        let (keys, certificate_key) = self.new_keys()?;
        let request = AdmissionRequest {
            registration,
            keys,
            admission_key: admission_key.as_ref().ok().copied().flatten().map(|key| Confidential(key.to_string())),
            server_token: node.auth.server_token("node").map(Confidential),
            last_pass: node.store.identity.credential().map(|stored| stored.issued.pass),
            secret_ids: self.secret_ids.clone(),
            former_ids: self.known_ids.clone(),
            hosts: self.hosts.clone(),
            dicom_spaces: node.dicom.config.senders.iter().map(|sender| sender.space.clone()).collect(),
        };
        let error = match client.request_admission(&request).await {
            Ok(admitted) => {
                self.known_ids.extend(self.secret_ids.iter().cloned());
                self.known_ids.extend(admission_key.ok().flatten().map(|key| key.id()));
                self.keep(admitted.credential, certificate_key).await?;
                return Ok(admitted.registered);
            }
            Err(error) => error,
        };
        match error.code() {
            Some(Code::NotFound) => {
                let detail = format!("the coordinators are too old to admit this node. {STOP_ALL_SERVERS}");
                Err(ClientError::Problem(Problem::new(Code::VersionGap, detail)))
            }
            Some(Code::Unauthorized | Code::TokenExpired) => {
                Err(admission_key.err().unwrap_or_else(|| refusal(Problem::from(error).detail)))
            }
            _ => Err(error),
        }
    }

    /// Renews the credential if that is due. Returns whether the node has to register to get its first one.
    pub(super) async fn follow(&mut self, id: &NodeId, news: &HeartbeatResponse) -> Result<bool, ClientError> {
        let Some(digest) = &news.keys_digest else { return Ok(false) };
        let Some(credential) = self.node.auth.credential() else { return Ok(true) };
        if credential.keys_digest != *digest || self.renewed_at.elapsed() > RENEW_AFTER {
            let (keys, certificate_key) = self.new_keys()?;
            let renewed = self.node.store.client.with_deadline(CALL_TIMEOUT).renew_credential(id, &keys).await?;
            self.keep(renewed, certificate_key).await?;
        }
        Ok(false)
    }

    /// Whether the operator has supplied a key since the last registration.
    pub(super) async fn has_new_key(&self) -> bool {
        self.read_key().await.is_ok_and(|key| key.is_some_and(|key| !self.known_ids.contains(&key.id())))
    }

    async fn read_key(&self) -> Result<Option<JoinToken>, ClientError> {
        let Some(path) = &self.key_file else { return Ok(None) };
        let owned = path.clone();
        let read = blocking(move || {
            let mut bytes = Vec::new();
            File::open(owned)?.take(KEY_FILE_LEN_MAX).read_to_end(&mut bytes)?;
            text::decode(bytes).map_err(io::Error::other)?.trim().parse().map_err(io::Error::other)
        });
        read.await
            .map(Some)
            .map_err(|error| refusal(format!("the admission key in {} cannot be used: {error}", path.display())))
    }

    /// Returns the key. A new one also says which authority the coordinators have.
    async fn admission_key(&self) -> Result<Option<JoinToken>, ClientError> {
        let Some(key) = self.read_key().await? else { return Ok(None) };
        // An operator's authority also certifies strangers, and counts only by `ca_file`.
        if self.known_ids.contains(&key.id()) || !self.needs_certificate {
            return Ok(Some(key));
        }
        let tls = &self.node.tls;
        let unverified = TlsConfig::of_server(tls.client_config(Peer::Unverified).map_err(unusable)?, tls.encrypts());
        let client = Client::encrypted(self.node.store.client.servers(), Arc::new(|| None), unverified);
        let pem = client.with_deadline(CALL_TIMEOUT).text_at(AUTHORITIES_PATH).await?;
        let named = key.named_authorities(&pem).ok_or_else(|| {
            refusal("the admission key is of another cluster or an earlier secret, so it was not sent")
        })?;
        tls.trust_also(&named).map_err(unusable)?;
        Ok(Some(key))
    }

    fn new_keys(&self) -> Result<(CredentialRequest, Confidential), ClientError> {
        let CertificateKey { private, public } = CertificateKey::generate().map_err(unusable)?;
        let node_key = self.node.store.identity.key().ok_or_else(|| unusable("the node has no key"))?;
        let certificate_key = if self.needs_certificate { Some(public) } else { None };
        Ok((CredentialRequest { node_key, certificate_key }, Confidential(private)))
    }

    async fn keep(&mut self, issued: NodeCredential, certificate_key: Confidential) -> Result<(), ClientError> {
        let stored = StoredCredential { issued, certificate_key, known_ids: self.known_ids.clone() };
        self.put_to_use(&stored)?;
        self.renewed_at = Instant::now();
        let node = Arc::clone(&self.node);
        // A node with a full disk keeps working. Its key gets it a new credential after a restart.
        if let Err(error) = super::write_briefly(&self.node, move || node.store.identity.store_credential(stored)).await
        {
            tracing::warn!(%error, "cannot store the node's credential; will retry with the next one");
        }
        Ok(())
    }

    fn put_to_use(&self, stored: &StoredCredential) -> Result<(), ClientError> {
        self.node.tls.set_credential(&stored.issued, &stored.certificate_key.0).map_err(unusable)?;
        self.node.auth.set_credential(stored.issued.clone()).map_err(unusable)?;
        self.node.store.tickets.clear();
        Ok(())
    }
}

fn refusal(detail: impl Into<String>) -> ClientError {
    let way_out = "'microtome nodes keys add' creates a key for this node's admission_key_file.".to_owned();
    ClientError::Problem(Problem { way_out, ..Problem::new(Code::Unauthorized, detail) })
}

fn unusable(error: impl Display) -> ClientError {
    ClientError::Problem(Problem::new(Code::Internal, format!("the node's credential cannot be used: {error}")))
}
