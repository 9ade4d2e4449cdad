//! Reverse proxy settings: trusted proxies, public URLs and allowed origins.

use super::{ConfigError, ConfigLayers, Setting, file::ConfigValue, setting_validation};
use microtome_proto::proxy::{Settings, TrustedProxies, check_base_path};
use reqwest::Url;

impl ConfigLayers {
    /// Resolves the proxy settings. The server's public URL comes from `flag`, `variable` or `configured`.
    pub(super) fn proxy(
        &self,
        configured: &ConfigValue<String>,
        flag: Option<&str>,
        variable: &str,
    ) -> Result<Settings, ConfigError> {
        let trusted = self.get(&self.file.cluster.trusted_proxies, None, "CLUSTER_TRUSTED_PROXIES")?;
        let parse = |all: Setting<Vec<String>>| {
            TrustedProxies::parse(all.value.iter().map(String::as_str)).map_err(|error| all.invalid(error))
        };
        let public_url = self.get(configured, flag, variable)?;
        let listed = self.file.coordinators.iter().filter_map(|one| Some((&one.url, one.public_url.as_ref()?)));
        let listed = listed.map(|(url, public_url)| {
            let setting = |value: &toml::Spanned<String>| Setting {
                value: value.get_ref().clone(),
                origin: Some(self.file.origin(value)),
            };
            Ok((setting_validation::url(&setting(url))?, public(&setting(public_url))?))
        });
        let origins = self.get(&self.file.cluster.allowed_origins, None, "CLUSTER_ALLOWED_ORIGINS")?;
        Ok(Settings {
            allowed_origins: origins.as_ref().map(allowed_origins).transpose()?.unwrap_or_default(),
            trusted: trusted.map(parse).transpose()?.unwrap_or_default(),
            public_url: public_url.as_ref().map(public).transpose()?,
            coordinators: listed.collect::<Result<_, ConfigError>>()?,
        })
    }
}

/// Returns the origins as browsers write them.
fn allowed_origins(setting: &Setting<Vec<String>>) -> Result<Vec<String>, ConfigError> {
    let parse = |text: &String| match Url::parse(text) {
        Ok(url) if url.origin().is_tuple() && url.path() == "/" && !text.contains('*') => {
            Ok(url.origin().ascii_serialization())
        }
        _ => Err(setting.invalid(format!(
            "'{text}' is not an origin: write https://HOST or http://HOST:PORT, without a path or a wildcard"
        ))),
    };
    setting.value.iter().map(parse).collect()
}

/// Validates a public URL.
fn public(url: &Setting<String>) -> Result<String, ConfigError> {
    let address = setting_validation::url(url)?;
    let invalid = |why: &str| url.invalid(format!("'{}' is not a valid public URL: {why}", url.value));
    if url.value.contains(['?', '#']) {
        return Err(invalid("it must have no query and no fragment"));
    }
    // The address has lost what looks like one of the servers' own paths.
    let rest = url.value.split_once("://").map_or(url.value.as_str(), |(_, rest)| rest).trim().trim_end_matches('/');
    check_base_path(rest.find('/').map_or("", |at| &rest[at..])).map_err(|why| invalid(&why))?;
    Ok(address)
}
