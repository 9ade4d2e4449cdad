//! Lists and reads containers of OpenStack Swift and compatible stores.

use super::{
    ListedObject, encode, encode_path, join,
    remote::{RemoteServer, client, get},
    split_bucket,
};
use crate::transfer::failure::WrongUsage;
use anyhow::{Context as _, bail};
use futures_util::{Stream, future::BoxFuture, stream};
use microtome_outgoing_http::requests::follow;
use reqwest::{
    Client, Request, RequestBuilder, Response, Url,
    header::{HeaderMap, HeaderValue},
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    env,
    sync::{Arc, PoisonError, RwLock},
};

const EXAMPLE: &str = "swift+https://HOST/v1/ACCOUNT/CONTAINER/PREFIX, or swift://CONTAINER/PREFIX";
/// Media type of folder markers.
const FOLDER: &str = "application/directory";

/// A container and the name prefix to import.
pub(super) struct Container {
    pub(super) server: Swift,
    pub(super) prefix: String,
}

/// A container's server.
pub(super) struct Swift {
    client: Client,
    /// URL of the container.
    base: Url,
    token: RwLock<Option<String>>,
}

impl Container {
    pub(super) async fn open(source: &str) -> anyhow::Result<Self> {
        let client = client()?;
        let login = log_in(&client).await?;
        let token = login.as_ref().map(|login| login.token.clone());
        let (base, prefix) = match source.strip_prefix("swift+") {
            Some(address) => split(address)?,
            None => {
                let (container, prefix) = split_bucket(source, "swift://", EXAMPLE)?;
                let missing = || {
                    let what = "the container's URL is unknown: set OS_AUTH_URL, ST_AUTH or OS_STORAGE_URL";
                    WrongUsage(format!("{what}, or use swift+https://HOST/v1/ACCOUNT/{container}"))
                };
                let storage = variable("OS_STORAGE_URL").or_else(|| login?.storage).ok_or_else(missing)?;
                (join(&Url::parse(&storage).context("invalid storage URL")?, &encode(container))?, prefix.to_owned())
            }
        };
        Ok(Self { server: Swift { client, base, token: RwLock::new(token) }, prefix })
    }
}

/// Splits a URL into the container URL and the prefix. RADOS gateway URLs have no account.
fn split(address: &str) -> anyhow::Result<(Url, String)> {
    let wrong = || WrongUsage(format!("'{address}' has no container: expected {EXAMPLE}"));
    let mut url = Url::parse(address).map_err(|_| wrong())?;
    let path = percent_encoding::percent_decode_str(url.path()).decode_utf8().map_err(|_| wrong())?.into_owned();
    let parts: Vec<_> = path.trim_start_matches('/').split('/').collect();
    let version = parts.iter().position(|part| matches!(*part, "v1" | "v1.0")).ok_or_else(wrong)?;
    let next = parts.get(version + 1).copied().unwrap_or_default();
    let is_gateway = version > 0 && parts[version - 1] == "swift" && !next.contains("AUTH_");
    let container = version + if is_gateway { 1 } else { 2 };
    if parts.get(container).is_none_or(|name| name.is_empty()) {
        return Err(wrong().into());
    }
    url.set_query(None);
    url.set_path(&encode_path(&parts[..=container].join("/")));
    Ok((url, parts[container + 1..].join("/")))
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

struct SwiftLogin {
    token: String,
    /// URL of the account.
    storage: Option<String>,
}

/// Logs in with the credentials from the environment. Returns `None` if there are none.
async fn log_in(client: &Client) -> anyhow::Result<Option<SwiftLogin>> {
    if let Some(token) = variable("OS_AUTH_TOKEN") {
        return Ok(Some(SwiftLogin { token, storage: None }));
    }
    if let (Some(auth), Some(user), Some(key)) = (variable("ST_AUTH"), variable("ST_USER"), variable("ST_KEY")) {
        let request = client.get(&auth).header("x-auth-user", user).header("x-auth-key", key);
        let response = send(client, request).await.with_context(|| format!("cannot log in at {auth}"))?;
        let header = |name: &str| response.headers().get(name)?.to_str().ok().map(str::to_owned);
        let Some(token) = header("x-auth-token") else {
            bail!("cannot log in at {auth}: the server returned {} (check ST_USER and ST_KEY)", response.status());
        };
        return Ok(Some(SwiftLogin { token, storage: header("x-storage-url") }));
    }
    let Some(auth) = variable("OS_AUTH_URL") else { return Ok(None) };
    let base = auth.trim_end_matches('/');
    let url = if base.ends_with("/v3") { format!("{base}/auth/tokens") } else { format!("{base}/v3/auth/tokens") };
    let request = client.post(&url).json(&keystone_request()?);
    let response = send(client, request).await.with_context(|| format!("cannot log in at {url}"))?;
    let status = response.status();
    let token = response.headers().get("x-subject-token").and_then(|token| token.to_str().ok()).map(str::to_owned);
    let body: Value = response.json().await.unwrap_or_default();
    let Some(token) = token.filter(|_| status.is_success()) else {
        let reason = body["error"]["message"].as_str().unwrap_or_default().to_owned();
        bail!("cannot log in at {url}: the server returned {status} {reason}");
    };
    Ok(Some(SwiftLogin { token, storage: object_store(&body, variable("OS_REGION_NAME").as_deref()) }))
}

async fn send(client: &Client, request: RequestBuilder) -> anyhow::Result<Response> {
    Ok(follow(client, request.build().map_err(reqwest::Error::without_url)?).await?)
}

/// Builds a Keystone authentication request from the standard OpenStack variables.
fn keystone_request() -> Result<Value, WrongUsage> {
    if let (Some(id), Some(secret)) =
        (variable("OS_APPLICATION_CREDENTIAL_ID"), variable("OS_APPLICATION_CREDENTIAL_SECRET"))
    {
        let identity =
            json!({ "methods": ["application_credential"], "application_credential": { "id": id, "secret": secret } });
        return Ok(json!({ "auth": { "identity": identity } }));
    }
    let domain = |name: &str, id: &str| match (variable(id), variable(name)) {
        (Some(id), _) => json!({ "id": id }),
        (None, Some(name)) => json!({ "name": name }),
        (None, None) => json!({ "id": "default" }),
    };
    let missing = || WrongUsage("OS_AUTH_URL is set, but OS_USERNAME or OS_PASSWORD is not".to_owned());
    let (name, password) = variable("OS_USERNAME").zip(variable("OS_PASSWORD")).ok_or_else(missing)?;
    let user =
        json!({ "name": name, "password": password, "domain": domain("OS_USER_DOMAIN_NAME", "OS_USER_DOMAIN_ID") });
    let project = match (variable("OS_PROJECT_ID").or_else(|| variable("OS_TENANT_ID")), variable("OS_PROJECT_NAME")) {
        (Some(id), _) => Some(json!({ "id": id })),
        (None, name) => name
            .or_else(|| variable("OS_TENANT_NAME"))
            .map(|name| json!({ "name": name, "domain": domain("OS_PROJECT_DOMAIN_NAME", "OS_PROJECT_DOMAIN_ID") })),
    };
    let mut auth = json!({ "identity": { "methods": ["password"], "password": { "user": user } } });
    if let Some(project) = project {
        auth["scope"] = json!({ "project": project });
    }
    Ok(json!({ "auth": auth }))
}

/// Returns the object store's public URL from Keystone's catalogue.
fn object_store(response: &Value, region: Option<&str>) -> Option<String> {
    let catalog = response["token"]["catalog"].as_array()?;
    let service = catalog.iter().find(|service| service["type"] == "object-store")?;
    let endpoints = service["endpoints"].as_array()?.iter().filter(|endpoint| endpoint["interface"] == "public");
    let mut matching = endpoints
        .filter(|endpoint| region.is_none_or(|region| endpoint["region_id"] == region || endpoint["region"] == region));
    matching.next()?["url"].as_str().map(str::to_owned)
}

impl RemoteServer for Swift {
    fn client(&self) -> &Client {
        &self.client
    }

    fn address(&self, key: &str) -> anyhow::Result<Url> {
        join(&self.base, &encode_path(key))
    }

    fn sign<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, anyhow::Result<()>> {
        Box::pin(async {
            let token = self.token.read().unwrap_or_else(PoisonError::into_inner).clone();
            if let Some(token) = token {
                request.headers_mut().insert("x-auth-token", HeaderValue::from_str(&token)?);
            }
            Ok(())
        })
    }

    /// Tokens expire after a few hours.
    fn renew(&self) -> BoxFuture<'_, anyhow::Result<bool>> {
        Box::pin(async {
            let Some(login) = log_in(&self.client).await? else { return Ok(false) };
            let mut token = self.token.write().unwrap_or_else(PoisonError::into_inner);
            let is_new = token.as_ref() != Some(&login.token);
            *token = Some(login.token);
            Ok(is_new)
        })
    }

    /// The ETag of a segmented large object is not its MD5.
    fn has_md5_etag(&self, headers: &HeaderMap) -> bool {
        !headers.contains_key("x-static-large-object") && !headers.contains_key("x-object-manifest")
    }
}

/// An entry of a container's list.
#[derive(Debug, Deserialize)]
struct SwiftEntry {
    name: String,
    #[serde(default)]
    bytes: u64,
    #[serde(default)]
    hash: String,
    #[serde(default)]
    content_type: String,
}

/// Streams the pages of objects whose names start with `prefix`.
pub(super) fn list(server: Arc<Swift>, prefix: String) -> impl Stream<Item = anyhow::Result<Vec<ListedObject>>> {
    stream::try_unfold(String::new(), move |marker| {
        let (server, prefix) = (Arc::clone(&server), prefix.clone());
        async move {
            let mut url = server.base.clone();
            url.set_query(Some(&format!("format=json&marker={}&prefix={}", encode(&marker), encode(&prefix))));
            let page = get(&*server, &url, 0).await.with_context(|| format!("cannot list {}", server.base))?;
            let text = page.text().await?;
            // An empty container may return an empty body.
            let page: Vec<SwiftEntry> = if text.is_empty() { Vec::new() } else { serde_json::from_str(&text)? };
            let Some(last) = page.last().map(|entry| entry.name.clone()) else { return Ok(None) };
            let object = |entry: SwiftEntry| ListedObject {
                is_marker: entry.content_type == FOLDER || entry.name.ends_with('/') && entry.bytes == 0,
                key: entry.name,
                size: entry.bytes,
                version: entry.hash,
            };
            Ok(Some((page.into_iter().map(object).collect(), last)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_is_found_in_its_address() {
        let parts = |address: &str| split(address).map(|(url, prefix)| (url.to_string(), prefix)).unwrap();
        let swift = parts("https://a.example/v1/AUTH_7/my%20files/P/6");
        assert_eq!(swift, ("https://a.example/v1/AUTH_7/my%20files".to_owned(), "P/6".to_owned()));
        let gateway = parts("http://a.example:8080/swift/v1/files");
        assert_eq!(gateway, ("http://a.example:8080/swift/v1/files".to_owned(), String::new()));
        assert!(split("https://a.example/v1/AUTH_7").is_err() && split("https://a.example/files").is_err());
    }

    #[test]
    fn the_store_of_the_region_is_taken_from_the_catalogue() {
        let endpoint = |region: &str, interface: &str| json!({ "interface": interface, "region_id": region, "url": format!("https://{region}.{interface}") });
        let endpoints = [endpoint("GRA", "admin"), endpoint("GRA", "public"), endpoint("SBG", "public")];
        let service = json!({ "type": "object-store", "endpoints": endpoints });
        let response = json!({ "token": { "catalog": [{ "type": "image", "endpoints": [] }, service] } });
        assert_eq!(object_store(&response, None).unwrap(), "https://GRA.public");
        assert_eq!(object_store(&response, Some("SBG")).unwrap(), "https://SBG.public");
    }
}
