//! Maps the servers' internal base URLs to the public ones that clients use.

use super::{App, leader_forwarding::ENTRY_COORDINATOR};
use crate::core::data::{records::nodes::Nodes, state::reader::TableReader as _};
use axum::{
    extract::Request,
    http::{Extensions, HeaderMap, HeaderValue, header},
};
use microtome_incoming_http::{
    ClientAddresses, Proxied, Scheme,
    auth::Caller,
    forwarded_headers::is_plain_host,
    original_client::{EntryNode, relay_base},
};
use microtome_proto::{
    NodeId, Problem,
    internal::{node_credentials::ServerUrls, relay::COORDINATORS},
    node::Lifecycle,
    proxy,
};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// How long the public URLs are cached.
const CACHE_TTL: Duration = Duration::from_secs(1);

type Urls = Arc<BTreeMap<String, String>>;

/// Cache of public base URLs by internal URL.
#[derive(Debug, Default)]
pub(super) struct PublicUrls(Mutex<Option<(Instant, Urls)>>);

impl PublicUrls {
    /// Clears the cache. Called when a node registers.
    pub(super) fn invalidate(&self) {
        *self.0.lock() = None;
    }
}

impl App {
    /// Returns all public base URLs by internal URL.
    pub(super) fn public_urls(&self) -> Urls {
        let mut cached = self.public_urls.0.lock();
        if let Some((read, urls)) = &*cached
            && read.elapsed() < CACHE_TTL
        {
            return Arc::clone(urls);
        }
        let mut urls = self.config.proxy.coordinators.clone();
        urls.extend(self.config.proxy.public_url.clone().map(|public| (self.own_url(), public)));
        let nodes = self.read_state(|view| {
            let records = view.scan_records::<Nodes>(&[], None);
            let with_label = records.filter_map(|found| match found {
                Ok((_, record)) if record.lifecycle == Lifecycle::Member => {
                    let public = record.labels.get(proxy::PUBLIC_URL_LABEL)?.clone();
                    crate::config::is_public_url(&public).then_some(Ok((record.url, public)))
                }
                Ok(_) => None,
                Err(error) => Some(Err(error)),
            });
            with_label.collect::<Result<Vec<_>, _>>()
        });
        match nodes {
            Ok(nodes) => urls.extend(nodes),
            Err(problem) => tracing::warn!(%problem, "the nodes' public addresses cannot be read"),
        }
        let urls = Arc::new(urls);
        *cached = Some((Instant::now(), Arc::clone(&urls)));
        urls
    }

    /// Returns the public base URLs of `servers` by internal URL.
    pub(super) fn public_urls_of<'a>(&self, servers: impl IntoIterator<Item = &'a String>) -> BTreeMap<String, String> {
        let public = self.public_urls();
        servers.into_iter().filter_map(|url| Some((url.clone(), public.get(url)?.clone()))).collect()
    }

    pub(super) fn server_urls(&self, asking: &NodeId) -> Result<ServerUrls, Problem> {
        let mut urls = ServerUrls { leading_here: self.group.urls(), of_other_nodes: Vec::new() };
        let nodes: Vec<_> = self.read_state(|view| view.scan_records::<Nodes>(&[], None).collect())?;
        for (id, record) in nodes {
            if id == *asking {
                urls.leading_here.push(record.url);
            } else if record.lifecycle == Lifecycle::Member {
                urls.of_other_nodes.push(record.url);
            }
        }
        for list in [&mut urls.leading_here, &mut urls.of_other_nodes] {
            list.extend(self.public_urls_of(&*list).into_values());
        }
        urls.leading_here.push(self.web_url());
        Ok(urls)
    }

    /// Returns the address mapping for a request's client. Servers keep using internal URLs.
    pub(super) fn client_addresses(
        &self,
        headers: &HeaderMap,
        extensions: &Extensions,
        scheme: Scheme,
    ) -> ClientAddresses {
        if headers.get(proxy::ADDRESSES).is_some_and(|value| value == proxy::INTERNAL) {
            return ClientAddresses::default();
        }
        ClientAddresses {
            scheme,
            public: self.public_urls(),
            contacted: self.entry_coordinator(headers, extensions),
            relay: relay_base(headers).map(str::to_owned),
        }
    }

    /// For addresses that the client hands to somebody else, who cannot go round the proxy as a backend can.
    pub(super) fn use_public_relay(&self, client: &mut ClientAddresses) {
        if client.relay.is_some() && self.config.proxy.public_url.is_some() {
            client.relay.clone_from(&self.config.proxy.public_url);
        }
    }

    /// Returns the internal and the client-facing URL of the server that the client contacted.
    pub(super) fn entry_coordinator(&self, headers: &HeaderMap, extensions: &Extensions) -> Option<(String, String)> {
        if let Some(node) = EntryNode::of(headers) {
            return Some((node.url.to_owned(), node.base.to_owned()));
        }
        if super::leader_forwarding::was_forwarded(headers) {
            let (own, public) = headers.get(ENTRY_COORDINATOR)?.to_str().ok()?.split_once(' ')?;
            return crate::config::is_public_url(public).then(|| (own.to_owned(), public.to_owned()));
        }
        extensions.get::<Proxied>()?;
        let host = headers.get(header::HOST)?.to_str().ok().filter(|host| is_plain_host(host))?;
        let scheme = Scheme::of(extensions).as_str();
        Some((self.own_url(), format!("{scheme}://{host}{}", self.config.proxy.base_path())))
    }

    /// Returns the [`ENTRY_COORDINATOR`] value for a forwarded request.
    pub(super) fn entry_coordinator_header(&self, headers: &HeaderMap, extensions: &Extensions) -> Option<HeaderValue> {
        let (own, public) = self.entry_coordinator(headers, extensions)?;
        HeaderValue::try_from(format!("{own} {public}")).ok()
    }

    /// Returns the value of [`COORDINATORS`] for a caller with a token.
    pub(super) fn coordinators_if_asked(&self, request: &Request, client: &ClientAddresses) -> Option<HeaderValue> {
        request.headers().get(COORDINATORS)?;
        // Only a refused token tells a client that a remembered address belongs to another cluster by now.
        if !self.auth.is_on() {
            return Some(HeaderValue::from_static(""));
        }
        Caller::of(request.extensions()).ok()?.bearer()?;
        let urls: Vec<_> = self.group.urls().iter().map(|url| client.address(url).into_owned()).collect();
        urls.join(" ").try_into().ok()
    }

    pub(super) fn own_url(&self) -> String {
        self.group.peers().configured().get(&self.group.id()).cloned().unwrap_or_default()
    }
}
