//! The further names in a node's certificate. The node's own word is not enough, or it could pose as another server.

use crate::{config, core::data::records::nodes::NodeRecord, http::App};
use microtome_incoming_http::tls::host_of;
use microtome_proto::proxy::PUBLIC_URL_LABEL;
use std::time::Duration;

/// The node waits for its credential meanwhile.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl App {
    /// Returns the names that the operator has given the node, and its `public_url` if this coordinator finds it there.
    pub(super) async fn further_names(&self, node: &NodeRecord, key_hash: &str) -> Vec<String> {
        let host = host_of(&node.url).unwrap_or_default();
        let mut names = self.config.certificate_names.of_nodes.get(&host).cloned().unwrap_or_default();
        if let Some(public) = node.labels.get(PUBLIC_URL_LABEL)
            && config::is_base_url(public)
            && !self.names_other_machine(public, &node.url)
            && tokio::time::timeout(PROBE_TIMEOUT, self.finds_node_at(public, key_hash)).await == Ok(true)
        {
            names.push(public.clone());
        }
        names
    }

    /// A proxy has one name for many servers, and a certificate does not tell its ports apart.
    fn names_other_machine(&self, public: &str, own_url: &str) -> bool {
        let host = host_of(public);
        let has_host = |address: &String| host_of(address) == host;
        let is_other = |url: &String| host_of(url) != host_of(own_url);
        self.config.certificate_names.own.iter().chain(&self.config.accounts.url).any(has_host)
            || self.group.urls().iter().any(has_host)
            || self.public_urls().iter().any(|(url, public)| is_other(url) && (has_host(url) || has_host(public)))
    }
}
