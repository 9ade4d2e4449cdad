//! A file that is served from a source. It stays one material through all that administrators do.

use super::History;
use crate::support::harness::eventually;
use microtome_proto::MaterialId;
use std::fs;
use test_servers::Seen as _;

const BYTES: &[u8] = b"These bytes are only in the source.";

pub(super) struct Shelf {
    pub(super) folder: tempfile::TempDir,
    /// It is also the file's name.
    moves: usize,
    material: Option<MaterialId>,
}

impl Shelf {
    pub(super) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("0"), BYTES).unwrap();
        Self { folder, moves: 0, material: None }
    }
}

impl History {
    pub(super) async fn move_in_source(&mut self) {
        let path = |moves: usize| self.shelf.folder.path().join(moves.to_string());
        fs::rename(path(self.shelf.moves), path(self.shelf.moves + 1)).unwrap();
        self.shelf.moves += 1;
        if !self.awaits_review {
            self.insist(&["spaces", "scan", "shelf"]).await;
        }
    }

    pub(super) async fn check_source(&mut self) {
        // Scans rest until then.
        if self.awaits_review {
            return;
        }
        let files = format!("{}/v1/spaces/shelf/files", self.cluster.coordinators[0].url);
        let name = self.shelf.moves.to_string();
        let found = eventually("the source's file is verified and served under its path", || async {
            let listed: serde_json::Value = self.cluster.http.get(&files).send().await.seen()?.json().await.seen()?;
            let id: MaterialId = listed["items"][0]["material"].as_str()?.parse().unwrap();
            assert!(listed["items"][1].is_null(), "{listed}");
            self.cluster.client.material(&id).await.seen()?.blake3?;
            let response = self.cluster.http.get(format!("{files}/{name}")).send().await.seen()?;
            assert_eq!(response.error_for_status().seen()?.bytes().await.seen()?, BYTES);
            Some(id)
        })
        .await;
        assert_eq!(*self.shelf.material.get_or_insert(found.clone()), found);
    }
}
