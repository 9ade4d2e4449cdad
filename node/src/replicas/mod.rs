//! Keeps the stored replicas intact, and the coordinators informed of them.

pub(crate) mod background_repair;
pub(crate) mod confirmation;
pub(crate) mod journal_flush;
pub(crate) mod material_locator;
pub(crate) mod reports;
pub(crate) mod scrub;
pub(crate) mod store;
pub(crate) mod surplus;
pub(crate) mod tickets;
pub(crate) mod unknown;
