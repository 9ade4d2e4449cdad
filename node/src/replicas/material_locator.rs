//! Finds the nodes that store a material.
//!
//! Nodes have no cluster state, so they query a coordinator and cache its responses briefly.

use microtome_client::Client;
use microtome_proto::{MaterialId, Problem, internal::Located, proxy};
use moka::future::Cache;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// How long locations are cached, so that a viewer's burst of tile requests causes one query.
const CACHE_TTL: Duration = Duration::from_secs(1);
/// Maximum number of cached locations.
const CACHE_CAPACITY: u64 = 10_000;
/// Timeout of a request to the coordinators.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Queries the coordinators for the locations of materials.
pub(crate) struct Locator {
    client: Client,
    locations: Cache<MaterialId, Arc<Result<Located, Problem>>>,
    /// Maps internal base URLs to public ones.
    public: Mutex<Arc<BTreeMap<String, String>>>,
}

impl Locator {
    pub(crate) fn new(client: &Client, own_url: &str, proxy: &proxy::Settings) -> Self {
        let locations = Cache::builder().max_capacity(CACHE_CAPACITY).time_to_live(CACHE_TTL).build();
        let own = proxy.public_url.as_ref().map(|url| (own_url.to_owned(), url.trim_end_matches('/').to_owned()));
        let public = Mutex::new(Arc::new(proxy.coordinators.clone().into_iter().chain(own).collect()));
        Self { client: client.with_deadline(REQUEST_TIMEOUT), locations, public }
    }

    /// Returns the material's locations, possibly from the cache.
    pub(crate) async fn locate(&self, id: &MaterialId) -> Arc<Result<Located, Problem>> {
        let query = async {
            let located = self.client.locate(id).await.map_err(Problem::from);
            if let Ok(located) = &located {
                self.update_public_urls(located.holders.iter().chain(&located.receiving), &located.public);
            }
            Arc::new(located)
        };
        self.locations.get_with_by_ref(id, query).await
    }

    /// Returns the map from internal base URLs to public ones.
    pub(crate) fn public_urls(&self) -> Arc<BTreeMap<String, String>> {
        Arc::clone(&self.public.lock())
    }

    /// Updates the public base URLs of `servers` from a coordinator's response.
    pub(crate) fn update_public_urls<'a>(
        &self,
        servers: impl IntoIterator<Item = &'a String>,
        public: &BTreeMap<String, String>,
    ) {
        let mut urls = self.public.lock();
        for url in servers {
            let public = public.get(url);
            if urls.get(url) != public {
                let urls = Arc::make_mut(&mut urls);
                urls.remove(url);
                urls.extend(public.map(|public| (url.clone(), public.clone())));
            }
        }
    }
}
