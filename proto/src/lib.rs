//! Types shared by Microtome's servers and clients: identifiers, requests, responses, error codes and tokens.
//!
//! This crate does no I/O and has no async code. Only [`Timestamp::now`] reads the clock. Everything is stored and sent
//! as JSON. Fields that are added later have defaults, so that older data stays readable.

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod account;
pub mod admission;
pub mod alert;
pub mod annotation;
pub mod annotation_files;
pub mod announcement;
pub mod archive;
pub mod arrival;
pub mod attributes;
pub mod audit;
pub mod backup;
pub mod batch;
pub mod calibration;
pub mod capacity;
pub mod case_number;
pub mod cluster;
pub mod columns;
pub mod consultation;
#[doc(hidden)]
pub mod copies;
pub mod deletion;
pub mod disk;
pub mod erasure;
pub mod event;
pub mod evidence;
pub mod grant;
pub mod hold;
pub mod ids;
pub mod intake;
pub mod internal;
pub mod limits;
pub mod link_contents;
pub mod material;
pub mod media_type;
pub mod node;
pub mod node_operation;
pub mod note;
pub mod page;
pub mod path_prefix;
pub mod pipeline;
pub mod placement;
#[doc(hidden)]
pub mod portable_case;
pub mod problem;
pub mod protocol;
pub mod provenance;
pub mod provider_login;
pub mod proxy;
pub mod recovery;
pub mod redaction;
pub mod review;
pub mod run;
pub mod search;
pub mod selection;
pub mod shapes;
pub mod share;
pub mod sheet;
pub mod site;
pub mod slide;
pub mod source;
pub mod source_findings;
pub mod space;
#[doc(hidden)]
pub mod standby;
pub mod table;
pub mod tes;
pub mod text;
pub mod time;
pub mod tls;
pub mod token;
pub mod trend;
pub mod tus;
pub mod webhook;
#[doc(hidden)]
pub mod wording;
pub mod worklist;

pub use ids::{
    BatchId, CaseId, ClusterId, CoordinatorId, DeletionId, Generation, InvitationId, LastingId, MaterialId, NodeId,
    PipelineId, RunId, ScheduleId, SessionId, ShareId, TeamId, UserId,
};
pub use problem::{Code, Problem};
pub use time::Timestamp;

/// For `#[schemars(skip_serializing_if)]` on a field that is always sent, but that the API's description does not require.
const fn optional_in_schema<T>(_: &T) -> bool {
    false
}
