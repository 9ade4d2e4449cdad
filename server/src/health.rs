//! The part of a server's health that coordinators and nodes have in common.

use crate::{Auth, Tls};
use microtome_proto::internal::ServerHealth;

pub fn health(auth: &Auth, tls: &Tls) -> ServerHealth {
    ServerHealth {
        certificate_expires_at: tls.certificate_expires_at(),
        unreachable_providers: auth.unreachable_providers(),
        ..ServerHealth::default()
    }
}
