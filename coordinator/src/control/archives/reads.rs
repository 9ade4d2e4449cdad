//! Reads archives through any node.

use crate::{
    control::{
        Control,
        node_calls::{fetch_json, no_response, send},
        unreadable,
    },
    core::data::{encoding::stored_records::Table, state::reader::TableReader as _},
};
use bytes::Bytes;
use microtome_proto::{
    Code, MaterialId, Problem,
    archive::{ArchiveListing, Preview},
    internal::VersionedManifest,
    recovery::PageAfter,
};
use rand::seq::IndexedRandom as _;
use reqwest::{Method, RequestBuilder};
use std::time::Duration;

/// Shorter than the time for which a follower waits for the leader.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);

impl Control {
    pub(super) fn archive_request(&self, method: Method, node: &str, path: &str) -> RequestBuilder {
        self.group.peers().call(method, &format!("{node}/internal/v1/archives/{path}")).timeout(CALL_TIMEOUT)
    }

    pub(super) fn stored<T: Table>(&self, key: &T::Key) -> Result<Option<T::Record>, Problem> {
        self.group.read(|view| view.get_record::<T>(key)).map_err(|error| unreadable(&error))
    }

    pub(super) fn any_node(&self) -> Result<String, Problem> {
        let url = self.nodes_up()?.choose(&mut rand::rng()).map(|(_, url)| url.clone());
        url.ok_or_else(|| Problem::new(Code::Unavailable, "no node is up, and only nodes can use an archive"))
    }

    pub(crate) async fn archived_materials(&self, archive: &str, page: &PageAfter) -> Result<ArchiveListing, Problem> {
        fetch_json(self.archive_request(Method::GET, &self.any_node()?, archive).query(&[("after", &page.after)])).await
    }

    pub(crate) async fn archived_manifest(&self, archive: &str, id: &MaterialId) -> Result<VersionedManifest, Problem> {
        fetch_json(self.archive_request(Method::GET, &self.any_node()?, &format!("{archive}/{id}"))).await
    }

    pub(crate) async fn archived_preview(
        &self,
        archive: &str,
        id: &MaterialId,
        preview: Preview,
    ) -> Result<Bytes, Problem> {
        let path = format!("{archive}/{id}/{}", preview.as_str());
        send(self.archive_request(Method::GET, &self.any_node()?, &path)).await?.bytes().await.map_err(no_response)
    }
}
