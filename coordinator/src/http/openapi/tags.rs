//! The API operations, grouped by OpenAPI tag.

use super::{route_declaration::ApiTag, server_routes};
use crate::http::{
    compute::{batches, pipelines, runs, studies},
    laboratory::{annotations, intake, search, shares, sources, worklist},
    people::{accounts, grants, teams, users},
    safekeeping::{archives, audit, recovery, retention, sites, standby},
    storage::{
        cluster, deletions,
        downloads::{file_routes, image_routes},
        materials, nodes, spaces, uploads,
    },
};

/// Returns all tags in display order.
pub(crate) fn all() -> Vec<ApiTag> {
    vec![
        materials::routes::api_tag(),
        uploads::routes::api_tag(),
        file_routes::api_tag(),
        image_routes::api_tag(),
        worklist::routes::api_tag(),
        intake::routes::api_tag(),
        accounts::provider_login::api_tag(),
        shares::consultations::api_tag(),
        search::routes::api_tag(),
        studies::routes::api_tag(),
        annotations::routes::api_tag(),
        spaces::routes::api_tag(),
        sources::routes::api_tag(),
        shares::routes::api_tag(),
        grants::routes::api_tag(),
        archives::routes::api_tag(),
        pipelines::routes::api_tag(),
        runs::routes::api_tag(),
        batches::routes::api_tag(),
        batches::routes::schedules(),
        teams::routes::cases(),
        teams::routes::teams(),
        users::routes::api_tag(),
        accounts::routes::api_tag(),
        audit::routes::api_tag(),
        nodes::routes::api_tag(),
        cluster::routes::api_tag(),
        recovery::routes::api_tag(),
        sites::routes::api_tag(),
        standby::routes::api_tag(),
        deletions::routes::api_tag(),
        retention::routes::api_tag(),
        server_routes::api_tag(),
    ]
}
