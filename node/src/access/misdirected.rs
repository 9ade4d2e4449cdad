//! Recognises requests that were meant for another node.
//!
//! A browser reuses a connection for every host that has the same address and certificate. After 421 it opens a new one.

use axum::{
    extract::Request,
    http::{header, uri::Authority},
};
use microtome_proto::{Code, Problem, internal::node_credentials::ServerUrls};
use parking_lot::RwLock;
use reqwest::Url;
use std::collections::BTreeSet;

/// Names that only other nodes have. Ports say nothing, because proxies change them.
#[derive(Default)]
pub(crate) struct OtherHosts(RwLock<BTreeSet<String>>);

impl OtherHosts {
    pub(crate) fn set(&self, urls: &ServerUrls) {
        let names = |urls: &[String]| -> BTreeSet<_> {
            urls.iter().filter_map(|url| Url::parse(url).ok()?.domain().map(str::to_owned)).collect()
        };
        let mut others = &names(&urls.of_other_nodes) - &names(&urls.leading_here);
        others.remove("localhost");
        *self.0.write() = others;
    }

    pub(crate) fn refusal(&self, request: &Request) -> Option<Problem> {
        let others = self.0.read();
        if others.is_empty() || request.uri().path().starts_with("/internal/") {
            return None;
        }
        let host =
            Authority::try_from(request.headers().get(header::HOST)?.as_bytes()).ok()?.host().to_ascii_lowercase();
        if !others.contains(host.trim_end_matches('.')) {
            return None;
        }
        Some(Problem {
            status: 421,
            way_out: "Repeat the request on a new connection. If that ends here too, correct the proxy or the DNS."
                .to_owned(),
            ..Problem::new(Code::BadRequest, format!("{host} is another node of the cluster"))
        })
    }
}
