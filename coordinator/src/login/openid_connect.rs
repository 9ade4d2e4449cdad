//! The client's side of OpenID Connect. Nothing is cached: logins are rare, and new keys and endpoints apply at once.

use super::provider_requests::{self, Answer, Credentials, ProviderError, Refusal, call, failing, unfit};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, DecodingKey, Validation, jwk::Jwk};
use microtome_incoming_http::external_requests::Payload;
use microtome_proto::{
    account::Confidential,
    provider_login::{BrowserLogin, DeviceLogin},
    token::{KeysAt, LEEWAY_S, Secret, find_claim},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

const GOOGLE: &str = "https://accounts.google.com";
/// Begins a device code that carries the verifier of PKCE, so that neither the server nor an earlier program has to keep it.
const WITH_VERIFIER: &str = "pkce~";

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
    /// The id and secret for `microtome login`, if the provider wants another client for that.
    pub device_client: Option<(String, Secret)>,
    /// The `prompt` of logins in the page. Some providers give a refresh token only with `consent`.
    pub prompt: Option<String>,
    /// Replaces the scopes that are asked for by default.
    pub scopes: Option<String>,
    /// Dots select a nested claim.
    pub groups_claim: String,
    /// Its members administer the cluster.
    pub administrator_group: Option<String>,
    /// Its members may log in, as may those of the other named groups.
    pub member_group: Option<String>,
    /// Whether all users of the provider may log in.
    pub everybody_may_enter: bool,
    /// By a team's name or id, the groups of its members.
    pub teams: BTreeMap<String, Vec<String>>,
    /// Likewise, those of its administrators.
    pub team_administrators: BTreeMap<String, Vec<String>>,
    /// If set, nobody else logs in with a password.
    pub emergency_user: Option<String>,
}

impl LoginProvider {
    /// If not, people outside the named groups need an account already.
    pub const fn says_who_may_enter(&self) -> bool {
        self.member_group.is_some() || self.everybody_may_enter
    }

    /// Whether any setting names a group.
    pub(crate) fn uses_groups(&self) -> bool {
        self.member_group.is_some()
            || self.administrator_group.is_some()
            || !self.teams.is_empty()
            || !self.team_administrators.is_empty()
    }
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
pub(crate) struct Tokens {
    #[serde(rename = "id_token")]
    id: Option<String>,
    #[serde(rename = "access_token")]
    access: String,
    #[serde(rename = "refresh_token")]
    pub(crate) refresh: Option<String>,
}

/// An OAuth authorization grant.
#[derive(Clone, Copy)]
pub(crate) enum Proof<'a> {
    Code { code: &'a str, verifier: &'a str, return_to: &'a str },
    Device(&'a str),
    Refresh(&'a str),
}

/// What the provider says about a person.
pub(crate) struct Claims {
    pub(crate) values: Map<String, Value>,
    /// Without an ID token, missing groups do not mean that there are none.
    pub(crate) has_id_token: bool,
    /// Why the user info has added nothing, if it has refused.
    user_info_refusal: Option<Refusal>,
}

impl Claims {
    /// For an administrator who misses a claim.
    pub(crate) fn describe(&self) -> String {
        let names: Vec<_> = self.values.keys().map(String::as_str).collect();
        let listed = format!("Its claims are [{}]", names.join(", "));
        match &self.user_info_refusal {
            Some(refusal) => format!("{listed}, and the user info answers {refusal}"),
            None => listed,
        }
    }
}

pub(crate) struct ProviderClient<'a> {
    settings: &'a LoginProvider,
    discovery: Discovery,
    /// Whether the login is from the terminal.
    is_device: bool,
}

fn random_text() -> String {
    BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

fn digest(text: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

/// Derived, so that the page keeps one secret and the server none.
fn nonce_of(verifier: &str) -> String {
    digest(&format!("nonce {verifier}"))
}

impl<'a> ProviderClient<'a> {
    pub(crate) async fn discover(settings: &'a LoginProvider, is_device: bool) -> Result<Self, ProviderError> {
        let issuer = settings.issuer.trim_end_matches('/');
        let discovery: Discovery =
            call(&format!("{issuer}/.well-known/openid-configuration"), Payload::Nothing).await?.map_err(failing)?;
        if discovery.issuer.trim_end_matches('/') != issuer {
            return Err(failing(format_args!(
                "it calls itself '{:.200}', but 'issuer' is '{issuer}'",
                discovery.issuer
            )));
        }
        Ok(Self { settings, discovery, is_device })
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

    pub(crate) fn browser_login(&self, return_to: &str) -> Result<BrowserLogin, ProviderError> {
        let state = random_text();
        let verifier = random_text();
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
        let mut url = reqwest::Url::parse_with_params(endpoint, parameters).map_err(failing)?;
        // Google's way of asking for a refresh token. Others ignore it (RFC 6749, 3.1).
        if !self.scopes().contains("offline_access") {
            url.query_pairs_mut().append_pair("access_type", "offline");
        }
        let usual_prompt = if self.discovery.issuer == GOOGLE { "consent" } else { "" };
        let prompt = self.settings.prompt.as_deref().unwrap_or(usual_prompt);
        if !prompt.is_empty() {
            url.query_pairs_mut().append_pair("prompt", prompt);
        }
        Ok(BrowserLogin { url: url.into(), state, verifier: Confidential(verifier) })
    }

    /// The inner error says why the provider has no device flow for this client.
    pub(crate) async fn device_login(&self) -> Result<Result<DeviceLogin, String>, ProviderError> {
        let Some(url) = &self.discovery.device_authorization_endpoint else { return Ok(Err("no endpoint".to_owned())) };
        let scope = ("scope", &*self.scopes());
        let refusal = match self.post(url, &[scope]).await? {
            Ok(answer) => return read_device_login(&answer, "").map(Ok),
            Err(refusal) => refusal,
        };
        // RFC 8628 has no PKCE, but Keycloak demands it of a client that uses it in the page.
        let verifier = random_text();
        match self
            .post(url, &[scope, ("code_challenge", &digest(&verifier)), ("code_challenge_method", "S256")])
            .await?
        {
            Ok(answer) => read_device_login(&answer, &format!("{WITH_VERIFIER}{verifier}~")).map(Ok),
            Err(_) => Ok(Err(refusal.to_string())),
        }
    }

    /// Returns the id and the secret.
    fn client(&self) -> [&str; 2] {
        match &self.settings.device_client {
            Some((id, secret)) if self.is_device => [id, secret.as_str()],
            _ => [&self.settings.client_id, self.settings.client_secret.as_str()],
        }
    }

    async fn post<T: DeserializeOwned>(&self, url: &str, fields: &[(&str, &str)]) -> Answer<T> {
        let methods = self.discovery.token_endpoint_auth_methods_supported.as_ref();
        let mut ways = vec![Credentials::Form];
        if methods.is_none_or(|all| all.iter().any(|one| one == "client_secret_basic")) {
            ways = vec![Credentials::Header, Credentials::Form, Credentials::HeaderAndIdInForm];
        }
        if self.is_device {
            ways.push(Credentials::IdInForm);
        }
        provider_requests::post(url, fields, self.client(), &ways).await
    }

    /// Most providers check the client before the token, so a made-up one shows whether they take the secret.
    pub(crate) async fn try_secret(&self) -> Result<(), ProviderError> {
        let fields = [("grant_type", "authorization_code"), ("code", "microtome-checks-its-secret")];
        match self.post::<Value>(&self.discovery.token_endpoint, &fields).await? {
            Err(refusal) if refusal.is_of_client() => Err(refused_client(&refusal)),
            Err(refusal) if matches!(refusal.code.as_str(), "" | "unsupported_grant_type") => Err(failing(refusal)),
            _ => Ok(()),
        }
    }

    /// Returns `None` while the user has yet to confirm a device.
    pub(crate) async fn exchange(&self, proof: Proof<'_>) -> Result<Option<Tokens>, ProviderError> {
        let device = ("grant_type", "urn:ietf:params:oauth:grant-type:device_code");
        let fields = match proof {
            Proof::Code { code, verifier, return_to } => vec![
                ("grant_type", "authorization_code"),
                ("code", code),
                ("code_verifier", verifier),
                ("redirect_uri", return_to),
            ],
            Proof::Device(code) => match code.strip_prefix(WITH_VERIFIER).and_then(|both| both.split_once('~')) {
                Some((verifier, code)) => vec![device, ("device_code", code), ("code_verifier", verifier)],
                None => vec![device, ("device_code", code)],
            },
            Proof::Refresh(token) => vec![("grant_type", "refresh_token"), ("refresh_token", token)],
        };
        let refusal = match self.post(&self.discovery.token_endpoint, &fields).await? {
            Ok(tokens) => return Ok(Some(tokens)),
            Err(refusal) => refusal,
        };
        match refusal.code.as_str() {
            "authorization_pending" => Ok(None),
            "slow_down" => Err(ProviderError::SlowDown),
            "" | "temporarily_unavailable" | "server_error" => Err(failing(refusal)),
            // The device flow may be off on purpose, and anybody can send a code.
            "unauthorized_client" if matches!(proof, Proof::Device(_)) => {
                Err(ProviderError::Refused(refusal.to_string()))
            }
            _ if refusal.is_of_client() => Err(refused_client(&refusal)),
            _ => Err(ProviderError::Refused(refusal.to_string())),
        }
    }

    pub(crate) async fn claims(&self, tokens: &Tokens, proof: Proof<'_>) -> Result<Claims, ProviderError> {
        let mut values = match (&tokens.id, proof) {
            (Some(token), _) => self.verify(token).await?,
            (None, Proof::Refresh(_)) => Map::new(),
            (None, _) => return Err(unfit("it sent no ID token")),
        };
        if let Proof::Code { verifier, .. } = proof
            && values.get("nonce").is_none_or(|nonce| *nonce != nonce_of(verifier))
        {
            return Err(ProviderError::Refused("its nonce is that of another login".to_owned()));
        }
        let lacks_groups = self.settings.uses_groups() && find_claim(&values, &self.settings.groups_claim).is_none();
        let mut user_info_refusal = None;
        if let Some(url) = &self.discovery.userinfo_endpoint
            && (lacks_groups || !values.contains_key("name") || !values.contains_key("email"))
        {
            match call::<Map<_, _>>(url, Payload::Bearer(&tokens.access)).await {
                Ok(Ok(mut more)) => {
                    if values.get("sub").is_some_and(|subject| Some(subject) != more.get("sub")) {
                        return Err(unfit("its answers are about two people"));
                    }
                    more.extend(values);
                    values = more;
                }
                Err(error) if lacks_groups => return Err(error),
                Ok(Err(refusal)) if lacks_groups && refusal.code == "insufficient_scope" => {
                    return Err(failing(format_args!("its user info answers {refusal}")));
                }
                // AD FS refuses an application's token there, and has everything in the ID token.
                Ok(Err(refusal)) => user_info_refusal = Some(refusal),
                Err(_) => {}
            }
        }
        Ok(Claims { values, has_id_token: tokens.id.is_some(), user_info_refusal })
    }

    pub(crate) async fn keys(&self) -> Result<Vec<Jwk>, ProviderError> {
        let set: Value = call(&self.discovery.jwks_uri, Payload::Nothing).await?.map_err(failing)?;
        let keys: Vec<_> =
            set["keys"].as_array().into_iter().flatten().filter_map(|key| Jwk::deserialize(key).ok()).collect();
        if keys.is_empty() { Err(failing("it publishes no signing key")) } else { Ok(keys) }
    }

    async fn verify(&self, token: &str) -> Result<Map<String, Value>, ProviderError> {
        let header = jsonwebtoken::decode_header(token).map_err(unfit)?;
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err(unfit("its ID token is not signed with a public key: choose RS256 there"));
        }
        let mut rules = Validation::new(header.alg);
        rules.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        let issuer = self.discovery.issuer.as_str();
        // Google also signs without the scheme.
        rules.set_issuer(&[issuer, if issuer == GOOGLE { "accounts.google.com" } else { issuer }]);
        let [client_id, _] = self.client();
        rules.set_audience(&[client_id]);
        (rules.leeway, rules.validate_nbf) = (LEEWAY_S, true);
        let results = self
            .keys()
            .await?
            .into_iter()
            .filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
            .map(|key| jsonwebtoken::decode::<Map<String, Value>>(token, &DecodingKey::from_jwk(&key)?, &rules));
        let claims = results
            .reduce(Result::or)
            .ok_or_else(|| unfit("its signing key is not published"))?
            .map_err(|error| unfit(format_args!("its ID token is invalid ({error})")))?
            .claims;
        if claims.get("azp").is_some_and(|party| *party != client_id) {
            Err(unfit("its ID token is for another client"))
        } else {
            Ok(claims)
        }
    }
}

fn refused_client(refusal: &Refusal) -> ProviderError {
    failing(format_args!("it refuses 'client_id' or 'client_secret': {refusal}"))
}

/// Google has another name for the address, and some providers write numbers as text.
fn read_device_login(answer: &Value, before_code: &str) -> Result<DeviceLogin, ProviderError> {
    let text = |name| answer[name].as_str().ok_or_else(|| failing(format_args!("its device flow gives no '{name}'")));
    let number = |name| answer[name].as_u64().or_else(|| text(name).ok()?.parse().ok());
    Ok(DeviceLogin {
        verification_uri: text("verification_url").or_else(|_| text("verification_uri"))?.to_owned(),
        user_code: text("user_code")?.to_owned(),
        device_code: Confidential(format!("{before_code}{}", text("device_code")?)),
        interval: number("interval"),
        expires_in: number("expires_in").ok_or_else(|| failing("its device flow gives no 'expires_in'"))?,
    })
}
