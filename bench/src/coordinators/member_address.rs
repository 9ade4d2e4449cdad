//! The addresses of one member of a measured group.

use std::net::SocketAddr;

#[derive(Clone, Copy, Debug)]
pub(super) struct MemberAddress {
    pub(super) clients: SocketAddr,
    /// Address for traffic between members (etcd only).
    pub(super) members: SocketAddr,
}
