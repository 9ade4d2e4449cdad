//! Files, tiles and regions. Nodes serve them, and coordinators redirect to a node.

pub(super) mod file_routes;
pub(super) mod image_routes;
pub(super) mod redirects;
mod shape_routes;
