//! Files, tiles and regions. Nodes serve them, and coordinators redirect to a node.

pub(crate) mod file_routes;
pub(crate) mod image_routes;
pub(crate) mod redirects;
mod shape_routes;
