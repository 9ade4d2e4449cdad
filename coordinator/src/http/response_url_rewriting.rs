//! Rewrites server URLs in responses so that the client can use them. Public URLs are preferred, and a client that
//! connected over TLS gets TLS URLs, to avoid mixed content.

use microtome_incoming_http::ClientAddresses;
use microtome_proto::{
    cluster::{Cluster, Coordinator},
    material::Material,
    node::{Candidate, Node},
    page::Page,
    search::{FoundCase, FoundMaterial, SearchPage},
    worklist::MaterialsWithProgress,
};
use std::borrow::Cow;

/// A response that contains server URLs.
pub(super) trait HasAddresses {
    /// Whether the URLs describe the servers themselves, for which the relay cannot stand in.
    const DESCRIBES_SERVERS: bool = false;

    fn addresses(&mut self) -> Vec<&mut String>;
}

/// Rewrites the URLs for `client` and wraps the value in a JSON response.
pub(super) fn json_for<T: HasAddresses>(client: &ClientAddresses, mut value: T) -> axum::Json<T> {
    rewrite(client, &mut value);
    axum::Json(value)
}

/// Replaces server URLs with those that the client can use.
pub(super) fn rewrite<T: HasAddresses>(client: &ClientAddresses, value: &mut T) {
    if T::DESCRIBES_SERVERS && client.relay.is_some() {
        return rewrite(&ClientAddresses { relay: None, ..client.clone() }, value);
    }
    for address in value.addresses() {
        if let Cow::Owned(translated) = client.address(address) {
            *address = translated;
        }
    }
}

impl HasAddresses for Material {
    fn addresses(&mut self) -> Vec<&mut String> {
        let readers = self.source.iter_mut().flat_map(|source| &mut source.readers);
        self.replicas.iter_mut().map(|replica| &mut replica.url).chain(&mut self.upload_url).chain(readers).collect()
    }
}

impl HasAddresses for Node {
    const DESCRIBES_SERVERS: bool = true;

    fn addresses(&mut self) -> Vec<&mut String> {
        vec![&mut self.url]
    }
}

impl HasAddresses for Candidate {
    fn addresses(&mut self) -> Vec<&mut String> {
        vec![&mut self.url]
    }
}

impl HasAddresses for Coordinator {
    const DESCRIBES_SERVERS: bool = true;

    fn addresses(&mut self) -> Vec<&mut String> {
        vec![&mut self.url]
    }
}

impl HasAddresses for Cluster {
    const DESCRIBES_SERVERS: bool = true;

    fn addresses(&mut self) -> Vec<&mut String> {
        self.coordinators.addresses()
    }
}

impl<T: HasAddresses> HasAddresses for Vec<T> {
    const DESCRIBES_SERVERS: bool = T::DESCRIBES_SERVERS;

    fn addresses(&mut self) -> Vec<&mut String> {
        self.iter_mut().flat_map(T::addresses).collect()
    }
}

impl<T: HasAddresses> HasAddresses for Page<T> {
    const DESCRIBES_SERVERS: bool = T::DESCRIBES_SERVERS;

    fn addresses(&mut self) -> Vec<&mut String> {
        self.items.addresses()
    }
}

impl<T: HasAddresses> HasAddresses for SearchPage<T> {
    fn addresses(&mut self) -> Vec<&mut String> {
        self.items.addresses()
    }
}

impl HasAddresses for FoundMaterial {
    fn addresses(&mut self) -> Vec<&mut String> {
        self.material.addresses()
    }
}

impl HasAddresses for FoundCase {
    fn addresses(&mut self) -> Vec<&mut String> {
        self.slides.addresses()
    }
}

impl HasAddresses for MaterialsWithProgress {
    fn addresses(&mut self) -> Vec<&mut String> {
        self.page.addresses()
    }
}
