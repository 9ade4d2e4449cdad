//! Notes in a URL which nodes have sent its reader on, so that nodes do not send it round in a circle.

use axum::http::Uri;

/// A query parameter with a mark for each such node.
#[derive(Clone, Copy)]
pub(super) struct PassedNodes(&'static str);

impl PassedNodes {
    /// Their disks were slow. The last replica answers however slow it is.
    pub(super) const SLOW: Self = Self("slow=");
    /// Their replicas lack the bytes, or have them damaged. The last one answers with its error.
    pub(super) const FAILED: Self = Self("failed=");

    pub(super) fn include(self, uri: &Uri, node_url: &str) -> bool {
        self.marks(uri).contains(&mark(node_url))
    }

    /// Returns the path and the query, with one more node.
    pub(super) fn with(self, uri: &Uri, node_url: &str) -> String {
        let parameter = format!("{}{}{}", self.0, self.marks(uri), mark(node_url));
        let query: Vec<_> = pairs(uri).filter(|pair| !pair.starts_with(self.0)).chain([parameter.as_str()]).collect();
        format!("{}?{}", uri.path(), query.join("&"))
    }

    fn marks(self, uri: &Uri) -> &str {
        pairs(uri).find_map(|pair| pair.strip_prefix(self.0)).unwrap_or_default()
    }
}

fn pairs(uri: &Uri) -> impl Iterator<Item = &str> {
    uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty())
}

fn mark(url: &str) -> String {
    blake3::hash(url.as_bytes()).to_hex()[..8].to_owned()
}
