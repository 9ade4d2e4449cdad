//! The API operations, grouped by OpenAPI tag.

mod accounts;
mod batches;
mod cluster;
mod files;
mod images;
mod materials;
mod nodes;
mod pipelines;
mod recovery;
mod runs;
mod server;
mod spaces;
mod teams;
mod uploads;
mod users;

use super::builder::ApiTag;

/// Returns all tags in display order.
pub(crate) fn all() -> Vec<ApiTag> {
    vec![
        materials::api_tag(),
        uploads::api_tag(),
        files::api_tag(),
        images::api_tag(),
        spaces::api_tag(),
        pipelines::api_tag(),
        runs::api_tag(),
        batches::api_tag(),
        batches::schedules(),
        teams::cases(),
        teams::teams(),
        users::api_tag(),
        accounts::api_tag(),
        nodes::api_tag(),
        cluster::api_tag(),
        recovery::api_tag(),
        server::api_tag(),
    ]
}
