//! The coordinator. Coordinators use raft to agree on nodes, materials, replicas and runs, and the leader drives the
//! cluster towards the desired state.
//!
//! From the outside in:
//! - `startup` puts the parts together, as `config` says.
//! - `http` serves the API.
//! - `control` runs the leader's control loop.
//! - `login` verifies passwords.
//! - [`backup`] writes and restores backups, and [`join`] lets a new machine in.
//! - `raft` replicates commands through the log.
//! - `change_broadcast` passes the changes to event listeners.
//! - `store` persists the log, the state and snapshots.
//! - `old_data` opens what versions before 0.9.0 have stored.
//! - [`core`] makes all decisions. It is a crate of its own, so it cannot use the others.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod backup;
mod certificate_names;
mod change_broadcast;
mod config;
mod control;
mod error;
mod http;
mod old_data;
mod protection;

mod login;
mod raft;
mod startup;
mod store;

pub use crate::core::laboratory::sources::roots::SourceRoot;
pub use crate::core::{
    answers::alerts::settings::{AlertSettings, WebhookFormat},
    safekeeping::archive::policy::ArchivePolicy,
};
pub use certificate_names::CertificateNames;
pub use config::{Config, NotificationSettings, Smtp};
pub use error::CoordinatorError;
pub use login::{AccountSettings, UnusedAccountPolicy, openid_connect::LoginProvider};
pub use microtome_core as core;
pub use microtome_data_folders::private_folders::set_private_umask;
pub use microtome_incoming_http::tls::{check_own_certificate, host_of};
pub use microtome_incoming_http::{
    Reloadable, Tls,
    auth::{new_ticket, time_of},
    join,
    tls::{Peer, authority_pem},
    traces::{SPANS, TraceSettings, trace_layer},
};
pub use raft::RaftSettings;
pub use startup::run;
pub use store::StoreError;
