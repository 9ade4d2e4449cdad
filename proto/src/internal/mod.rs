//! The API between nodes and coordinators, under `/internal/v1`. It requires a pass, or a token with the role `server`.
//!
//! Nodes pull their work. A node registers, sends its inventory once after each start, and then sends heartbeats. Each
//! response contains *orders*, the difference between the node's desired and actual state. Orders are repeated until
//! they are fulfilled, so a node may safely lose, reject or repeat any of them.
//!
//! | call | request | response |
//! |---|---|---|
//! | coordinator `POST /internal/v1/nodes` | [`Register`] | [`Registered`] |
//! | coordinator `POST /internal/v1/admissions`, without a token | `AdmissionRequest` | `Admitted` |
//! | coordinator `POST /internal/v1/nodes/{id}/credential` | `CredentialRequest` | `NodeCredential` |
//! | coordinator `POST /internal/v1/nodes/{id}/tickets` | `TicketRequest` | the ticket |
//! | coordinator `POST /internal/v1/nodes/{id}/confirmations` | a caller's token | its bearer, or the refusal |
//! | coordinator `POST /internal/v1/materials/{id}/redirect` | a caller's token | a token for the material |
//! | coordinator `POST /internal/v1/nodes/{id}/inventory/begin` | – | [`InventoryTicket`] |
//! | coordinator `POST /internal/v1/nodes/{id}/inventory` | [`Inventory`] | [`InventoryResponse`] |
//! | coordinator `POST /internal/v1/nodes/{id}/heartbeat` | [`Heartbeat`] | [`HeartbeatResponse`] |
//! | coordinator `POST /internal/v1/nodes/{id}/descriptions` | material ids | their [descriptions](crate::recovery::MaterialDescription) |
//! | coordinator `POST /internal/v1/nodes/{id}/replicas/{material}` | [`ReplicaReport`] | 204 |
//! | coordinator `POST /internal/v1/nodes/{id}/replicas` | [`CombinedCalls`] of a material id and a [`ReplicaReport`] | a result for each |
//! | coordinator `POST /internal/v1/nodes/{id}/runs/{run}` | [`RunReport`] | 204 |
//! | coordinator `GET /internal/v1/materials/{id}` | [`LocateQuery`] | [`Located`] |
//! | coordinator `POST /internal/v1/materials/{id}/reader` | [`Reader`] | 204, or an error |
//! | coordinator `POST /internal/v1/accesses` | [`DetailedAccessReport`] | 204 |
//! | coordinator `POST /internal/v1/s3` | [`S3Call`] | see [`S3Operation`] |
//! | coordinator `POST /internal/v1/s3/combined` | [`CombinedCalls`] of the same | a result for each |
//! | coordinator `POST /internal/v1/shares/resolve` | [`SharedPath`] | [`SharedMaterial`] or null |
//! | both `GET /internal/v1/health` | – | [`HealthReport`] |
//! | node `GET /internal/v1/archives/{name}` | – | [`ArchiveListing`](crate::archive::ArchiveListing) |
//! | node `POST /internal/v1/archives/{name}/{id}`, repeated | [`ArchiveJob`] | [`ArchiveJobState`] |
//! | node `GET`, `DELETE /internal/v1/archives/{name}/{id}` | – | [`VersionedManifest`], 204 |
//! | node `GET /internal/v1/archives/{name}/{id}/{preview}` | – | a JPEG image |
//! | node `GET /internal/v1/identity`, without a token | – | [`NodeIdentity`] |
//! | node `POST /internal/v1/uploads` | [`Reserve`] | 204, or 507 `no_space` if the node has none of the upload |
//! | node `POST /internal/v1/uploads/combined` | [`CombinedCalls`] of the same | for each, its `Upload-Expires` or an error |
//! | node `GET /internal/v1/copies/unknown` | – | [`UnknownCopies`](crate::recovery::UnknownCopies) |
//! | node `GET /internal/v1/blobs/{id}/content` | – | [`Inspection`] |
//! | node `POST /internal/v1/blobs/{id}/verify` | – | 204 once the whole replica is read and intact |
//! | node `POST /internal/v1/blobs/{id}/twins` | `LostMaterial` | the [`InventoryEntry`] of its new replica |
//! | node `GET /internal/v1/blobs/{id}/contents/{len}` | – | `ReplicaContents` |
//! | node `GET /internal/v1/blobs/{id}/files` | – | the byte range of each file in a slide's archive |
//! | node `GET /internal/v1/blobs/{id}/leaves` | – | the leaves of the hash tree, 32 bytes per group |
//! | node `GET /internal/v1/blobs/{id}/data` with `Range` | – | bytes of the file |
//! | node `GET /internal/v1/blobs/{id}/arriving` | [`ArrivingRange`] | bytes of an upload, once they are there |

mod access_and_location;
mod access_reports;
mod archive;
#[doc(hidden)]
pub mod calls;
mod combined_calls;
mod heartbeat;
mod inspection;
#[doc(hidden)]
pub mod node_credentials;
mod orders;
#[doc(hidden)]
pub mod quick_lane;
mod registration_and_inventory;
#[doc(hidden)]
pub mod relay;
mod repeated_uploads;
mod s3;
mod server_health;
mod share_links;
#[doc(hidden)]
pub mod sources;
#[doc(hidden)]
pub mod timer;
mod upload_reservation;

pub use access_and_location::{ASKED_BY, LocateQuery, Located, Reader, TokenPurpose, TokenUse};
pub use access_reports::{
    ACCESS_WINDOW_MS, ACCESSES_PER_REPORT_MAX, AccessKind, DetailedAccess, DetailedAccessReport, MaterialAccess,
    RecentAccesses, SlidePart,
};
pub use archive::{
    ARCHIVE_LEASE_MS, ARCHIVE_SOURCE_PREFIX, ArchiveDeletion, ArchiveJob, ArchiveJobKind, ArchiveJobState,
    ArchiveLayout, ArchiveProbe, ExpectedArchive, VersionedManifest,
};
pub use combined_calls::CombinedCalls;
pub use heartbeat::{ChangeMark, Heartbeat, HeartbeatResponse, Incoming, Read, ReadsReport, RevokedTokens, RunBeat};
pub use inspection::{DicomSeries, Inspection};
pub use orders::OrderedParameters;
pub use orders::{DatabaseFile, InputFolder, Order, Package, ReplicaReport, RunDetails, RunReport};
pub use registration_and_inventory::{
    Inventory, InventoryEntry, InventoryResponse, InventoryTicket, NodeIdentity, Register, Registered,
};
pub use repeated_uploads::{LostMaterial, ReplicaContents};
pub use s3::{
    S3Bucket, S3Call, S3Checksums, S3Condition, S3File, S3ListedPart, S3Listing, S3MultipartUpload, S3Object,
    S3Operation, S3Part, S3Refusal, S3Upload,
};
pub use server_health::{
    Aged, ConnectionLimit, DicomBacklog, DiskHealth, HealthReport, ReplicaHealth, SecretsInUse, ServerHealth,
};
pub use share_links::{Alias, Representation, SHARE_ROUTE, SharedCase, SharedMaterial, SharedPath, ZarrVersion};
pub use upload_reservation::{
    ArrivingRange, DEFERRED_ROOM, Reserve, SINGLE_REQUEST, SIZE_DEFERRED, UploadContext, refused_upload,
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Generation, MaterialId, Timestamp,
        limits::{
            CHECK_STATUS_LEN_MAX, CHECK_STATUSES_MAX, CONTROL_BODY_LEN_MAX, DAMAGED_MAX, INVENTORY_PAGE_SENT,
            ORDERS_MAX, UPLOADS_MAX, USES_MAX,
        },
        node::NodeReport,
        run::Progress,
    };

    #[test]
    fn a_join_order_round_trips() {
        let wanted = Reserve {
            material: "m-a".parse().unwrap(),
            generation: Generation(7),
            size: 1 << 40,
            name: "a.svs".to_owned(),
            media_type: "image/tiff".to_owned(),
            blake3: None,
            concat: Some("final;/v1/uploads/m-b".to_owned()),
            owner: None,
            metadata: None,
            belonging: UploadContext::default(),
            gives_back: false,
            follows: None,
            description: None,
        };
        assert!(wanted.is_final());
        let order = Order::Join { wanted, parts: vec!["m-b".parse().unwrap()] };
        let json = serde_json::to_value(&order).unwrap();
        assert_eq!(
            (&json["order"], &json["material"], &json["size"]),
            (&"join".into(), &"m-a".into(), &(1_u64 << 40).into())
        );
        assert_eq!(serde_json::from_value::<Order>(json).unwrap(), order);
    }

    /// A node whose heartbeats exceeded the body limit would appear to be down.
    #[test]
    fn the_largest_heartbeat_and_inventory_page_fit_the_body_limit() {
        let material = MaterialId::from_random(Timestamp::now(), u128::MAX);
        let generation = Generation(u64::MAX >> 16);
        let check = Some("\"".repeat(CHECK_STATUS_LEN_MAX));
        let incoming = Incoming { material: material.clone(), generation, offset: 1 << 40, check: None };
        let checked = Incoming { check, ..incoming.clone() };
        let read = Read { material: material.clone(), ago_ms: u64::MAX };
        let uses = ReadsReport {
            read: vec![read; USES_MAX],
            open: vec![material.clone(); USES_MAX],
            more_read: true,
            more_open: true,
            known_for_ms: u64::MAX,
        };
        let progress = Progress { value: 0.123_456_789, label: "x".repeat(100) };
        let run = RunBeat {
            run: "r-0123456789".parse().unwrap(),
            attempt: generation,
            progress,
            bytes_moved: 1 << 40,
            held: true,
        };
        let beat = Heartbeat {
            instance: "f".repeat(32),
            start: Some("f".repeat(32)),
            report: NodeReport::default(),
            incoming: [vec![incoming; UPLOADS_MAX + ORDERS_MAX], vec![checked; CHECK_STATUSES_MAX]].concat(),
            damaged: vec![(material.clone(), generation); DAMAGED_MAX],
            runs: vec![run; ORDERS_MAX],
            uses,
            revoked_version: u64::MAX,
            applied: u64::MAX,
            ..Heartbeat::default()
        };
        let held = InventoryEntry {
            material: material.clone(),
            generation,
            size: 1 << 40,
            blake3: "f".repeat(64),
            description: Some("f".repeat(16)),
        };
        let page = Inventory {
            after: Some(material.clone()),
            held: vec![held; INVENTORY_PAGE_SENT],
            last: true,
            incoming: vec![(material, generation); UPLOADS_MAX + ORDERS_MAX],
            count: Some(u64::MAX),
        };
        for bytes in [serde_json::to_vec(&beat).unwrap(), serde_json::to_vec(&page).unwrap()] {
            assert!(bytes.len() < CONTROL_BODY_LEN_MAX, "{}", bytes.len());
        }
    }
}
