//! The token of a guest link names its maker and the link in its subject. A node so tells the guest from the host
//! without reading further claims for each tile.

use microtome_proto::{
    ShareId,
    token::{Bearer, Role},
};

const SEPARATOR: &str = " through ";

pub(super) fn subject(maker: &str, link: &ShareId) -> String {
    format!("{maker}{SEPARATOR}{link}")
}

fn split(bearer: &Bearer) -> Option<(&str, &str)> {
    if bearer.role != Role::Ticket {
        return None;
    }
    bearer.name.rsplit_once(SEPARATOR).filter(|(_, link)| link.starts_with("share-"))
}

pub(super) fn link_of(bearer: &Bearer) -> Option<&str> {
    split(bearer).map(|(_, link)| link)
}

/// Returns a token's subject, without the link of a guest.
pub fn maker_of(bearer: &Bearer) -> &str {
    split(bearer).map_or(&bearer.name, |(maker, _)| maker)
}
