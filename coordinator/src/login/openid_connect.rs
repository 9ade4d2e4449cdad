//! The client's side of OpenID Connect. Nothing is cached: logins are rare, and new keys and endpoints apply at once.

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, DecodingKey, Validation, jwk::Jwk};
use microtome_proto::{
    Code, Problem,
    account::Confidential,
    provider_login::{BrowserLogin, DeviceLogin},
    token::{KeysAt, LEEWAY_S, Secret, find_claim},
};
use microtome_server::external_requests::{self, Payload};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(5);

/// `[login]`: the identity provider at which people log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginProvider {
    /// The provider's name on the login button.
    pub name: String,
    /// Its description is found under this address.
    pub issuer: String,
    /// As registered at the provider.
    pub client_id: String,
    /// Likewise.
    pub client_secret: Secret,
    /// Replaces the scopes that are asked for by default.
    pub scopes: Option<String>,
    /// Dots select a nested claim.
    pub groups_claim: String,
    /// Its members administer the cluster.
    pub administrator_group: Option<String>,
    /// If set, people outside all named groups are refused.
    pub member_group: Option<String>,
    /// By a team's name or id, the groups of its members.
    pub teams: BTreeMap<String, Vec<String>>,
    /// Likewise, those of its administrators.
    pub team_administrators: BTreeMap<String, Vec<String>>,
    /// If set, nobody else logs in with a password.
    pub emergency_user: Option<String>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    device_authorization_endpoint: Option<String>,
    #[serde(default)]
    scopes_supported: Vec<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Tokens {
    #[serde(rename = "id_token")]
    id: Option<String>,
    #[serde(rename = "access_token")]
    access: String,
    #[serde(rename = "refresh_token")]
    refresh: Option<String>,
}

/// An OAuth authorization grant.
#[derive(Clone, Copy)]
pub(crate) enum Proof<'a> {
    Code { code: &'a str, verifier: &'a str, return_to: &'a str },
    Device(&'a str),
    Refresh(&'a str),
}

pub(crate) struct Confirmed {
    pub(crate) claims: Map<String, Value>,
    pub(crate) refresh_token: Option<String>,
}

pub(crate) struct ProviderClient<'a> {
    settings: &'a LoginProvider,
    discovery: Discovery,
}

fn failing(reason: impl std::fmt::Display) -> Problem {
    Problem::new(
        Code::Unavailable,
        format!("the identity provider cannot be used now ({reason}): try again, or tell an administrator"),
    )
}

fn refused(reason: impl std::fmt::Display) -> Problem {
    Problem::new(Code::Unauthorized, format!("the login at the identity provider was not accepted: {reason}"))
}

/// The inner error is OAuth's code for a refusal.
async fn call<T: DeserializeOwned>(url: &str, payload: Payload<'_>) -> Result<Result<T, String>, Problem> {
    KeysAt::url(url).map_err(|_| failing(format_args!("{url} is not HTTPS")))?;
    let (status, body) = external_requests::request(url, payload, TIMEOUT).await.map_err(failing)?;
    if status.is_success() {
        return serde_json::from_slice(&body).map(Ok).map_err(|error| failing(format_args!("{url}: {error}")));
    }
    let error = serde_json::from_slice::<Value>(&body).ok().filter(|_| status.is_client_error() && status != 429);
    error
        .and_then(|body| Some(Err(format!("{:.60}", body["error"].as_str()?))))
        .ok_or_else(|| failing(format_args!("{url}: {status}")))
}

fn digest(text: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

/// Derived, so that the page keeps one secret and the server none.
fn nonce_of(verifier: &str) -> String {
    digest(&format!("nonce {verifier}"))
}

impl<'a> ProviderClient<'a> {
    pub(crate) async fn discover(settings: &'a LoginProvider) -> Result<Self, Problem> {
        let issuer = settings.issuer.trim_end_matches('/');
        let discovery: Discovery =
            call(&format!("{issuer}/.well-known/openid-configuration"), Payload::Nothing).await?.map_err(failing)?;
        if discovery.issuer.trim_end_matches('/') != issuer {
            return Err(failing(format_args!(
                "it calls itself '{:.200}', but 'issuer' is '{issuer}'",
                discovery.issuer
            )));
        }
        Ok(Self { settings, discovery })
    }

    fn scopes(&self) -> String {
        let offered = ["groups", "offline_access"]
            .into_iter()
            .filter(|scope| self.discovery.scopes_supported.iter().any(|one| one == scope));
        self.settings
            .scopes
            .clone()
            .unwrap_or_else(|| ["openid", "profile", "email"].into_iter().chain(offered).collect::<Vec<_>>().join(" "))
    }

    pub(crate) fn browser_login(&self, return_to: &str) -> Result<BrowserLogin, Problem> {
        let [state, verifier] = [(); 2].map(|()| BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>()));
        let parameters = [
            ("response_type", "code"),
            ("client_id", &self.settings.client_id),
            ("redirect_uri", return_to),
            ("scope", &self.scopes()),
            ("state", &state),
            ("nonce", &nonce_of(&verifier)),
            ("code_challenge", &digest(&verifier)),
            ("code_challenge_method", "S256"),
        ];
        let endpoint = &self.discovery.authorization_endpoint;
        KeysAt::url(endpoint).map_err(|_| failing("its login page is not on HTTPS"))?;
        let url = reqwest::Url::parse_with_params(endpoint, parameters).map_err(failing)?.into();
        Ok(BrowserLogin { url, state, verifier: Confidential(verifier) })
    }

    pub(crate) async fn device_login(&self) -> Result<DeviceLogin, Problem> {
        let lacking = |why: String| {
            Problem::new(
                Code::Conflict,
                format!("the identity provider refuses the device flow ({why}): allow it for this client there"),
            )
        };
        let url =
            self.discovery.device_authorization_endpoint.as_ref().ok_or_else(|| lacking("no endpoint".to_owned()))?;
        self.post(url, vec![("scope", &self.scopes())]).await?.map_err(lacking)
    }

    async fn post<'b, T: DeserializeOwned>(
        &'b self,
        url: &str,
        mut fields: Vec<(&str, &'b str)>,
    ) -> Result<Result<T, String>, Problem> {
        let (id, secret) = (self.settings.client_id.as_str(), self.settings.client_secret.as_str());
        let takes_basic = self
            .discovery
            .token_endpoint_auth_methods_supported
            .as_ref()
            .is_none_or(|all| all.iter().any(|one| one == "client_secret_basic"));
        fields.push(("client_id", id));
        fields.extend((!takes_basic).then_some(("client_secret", secret)));
        // RFC 6749, 2.3.1 encodes both once more.
        let basic =
            takes_basic.then(|| [id, secret].map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect()));
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        call(url, Payload::Form { body, basic }).await
    }

    /// Returns `None` while the user has yet to confirm a device.
    pub(crate) async fn confirm(&self, proof: Proof<'_>) -> Result<Option<Confirmed>, Problem> {
        let fields = match proof {
            Proof::Code { code, verifier, return_to } => vec![
                ("grant_type", "authorization_code"),
                ("code", code),
                ("code_verifier", verifier),
                ("redirect_uri", return_to),
            ],
            Proof::Device(code) => {
                vec![("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), ("device_code", code)]
            }
            Proof::Refresh(token) => vec![("grant_type", "refresh_token"), ("refresh_token", token)],
        };
        let tokens: Tokens = match self.post(&self.discovery.token_endpoint, fields).await? {
            Ok(tokens) => tokens,
            Err(error) if error == "authorization_pending" => return Ok(None),
            Err(error) if error == "slow_down" => return Err(Problem::new(Code::TooManyRequests, "ask less often")),
            Err(error) if error == "invalid_client" => {
                return Err(failing("it refuses 'client_id' or 'client_secret'"));
            }
            Err(error) => return Err(refused(error)),
        };
        let mut claims = match (&tokens.id, proof) {
            (Some(token), _) => self.verify(token).await?,
            (None, Proof::Refresh(_)) => Map::new(),
            (None, _) => return Err(refused("it sent no ID token")),
        };
        if let Proof::Code { verifier, .. } = proof
            && claims.get("nonce").is_none_or(|nonce| *nonce != nonce_of(verifier))
        {
            return Err(refused("its nonce is that of another login"));
        }
        let is_complete = claims.contains_key("name") && find_claim(&claims, &self.settings.groups_claim).is_some();
        if let Some(url) = self.discovery.userinfo_endpoint.as_ref().filter(|_| !is_complete) {
            let mut more: Map<_, _> = call(url, Payload::Bearer(&tokens.access)).await?.map_err(failing)?;
            if claims.get("sub").is_some_and(|subject| Some(subject) != more.get("sub")) {
                return Err(refused("its answers are about two people"));
            }
            more.extend(claims);
            claims = more;
        }
        Ok(Some(Confirmed { claims, refresh_token: tokens.refresh }))
    }

    async fn verify(&self, token: &str) -> Result<Map<String, Value>, Problem> {
        let header = jsonwebtoken::decode_header(token).map_err(refused)?;
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(refused("its ID token is not signed with a public key: choose RS256 there"));
        }
        let mut rules = Validation::new(header.alg);
        rules.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        rules.set_issuer(&[&self.discovery.issuer]);
        rules.set_audience(&[&self.settings.client_id]);
        (rules.leeway, rules.validate_nbf) = (LEEWAY_S, true);
        let set: Value = call(&self.discovery.jwks_uri, Payload::Nothing).await?.map_err(failing)?;
        let keys = set["keys"].as_array().into_iter().flatten().filter_map(|key| Jwk::deserialize(key).ok());
        let results = keys
            .filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
            .map(|key| jsonwebtoken::decode::<Map<String, Value>>(token, &DecodingKey::from_jwk(&key)?, &rules));
        let claims = results
            .reduce(Result::or)
            .ok_or_else(|| refused("its signing key is not published"))?
            .map_err(|error| refused(format_args!("its ID token is invalid ({error})")))?
            .claims;
        if claims.get("azp").is_some_and(|party| *party != self.settings.client_id) {
            Err(refused("its ID token is for another client"))
        } else {
            Ok(claims)
        }
    }
}
