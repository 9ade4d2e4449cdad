//! Checks that what a released version has stored has identities.

use crate::support::harness::Cluster;
use serde_json::Value;
use std::collections::HashSet;

/// Every item of these lists, none of which is empty, must have its own.
pub async fn assert_identities(cluster: &Cluster, token: &str, lists: &[&str]) {
    let mut seen = HashSet::new();
    for list in lists {
        let body = cluster.get(&format!("{}/v1/{list}?token={token}", cluster.coordinators[0].url)).await;
        let page: Value = serde_json::from_slice(&body).unwrap();
        let items = page["items"].as_array().unwrap();
        assert!(!items.is_empty(), "{list}");
        for item in items {
            assert!(seen.insert(item["identity"].as_str().unwrap().to_owned()), "{item}");
        }
    }
}
