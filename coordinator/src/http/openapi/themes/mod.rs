//! The API operations, grouped by OpenAPI tag.

mod accounts;
mod batches;
mod cluster;
mod files;
mod materials;
mod nodes;
mod pictures;
mod pipelines;
mod recovery;
mod runs;
mod server;
mod spaces;
mod teams;
mod uploads;
mod users;

use super::words::Theme;

/// Returns all tags in display order.
pub(super) fn all() -> Vec<Theme> {
    vec![
        materials::theme(),
        uploads::theme(),
        files::theme(),
        pictures::theme(),
        spaces::theme(),
        pipelines::theme(),
        runs::theme(),
        batches::theme(),
        batches::schedules(),
        teams::cases(),
        teams::teams(),
        users::theme(),
        accounts::theme(),
        nodes::theme(),
        cluster::theme(),
        recovery::theme(),
        server::theme(),
    ]
}
