//! The routes for the holds of cases and spaces.

use super::holds;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{next, page},
            route_declaration::{ApiTag, Operation},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::Code;
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Retention",
        text: "The holds of cases and spaces, which keep their files.",
        operations: vec![
            Operation::get("/v1/holds", "listHolds", "Lists the held cases and spaces")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, holds::places)
                .with(page())
                .returns(200, "A page.")
                .links([next("listHolds")]),
            Operation::post("/v1/holds", "changeHold", "Holds or releases a case or a space")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, holds::change)
                .text("To wait until it has reached all files, send only the place until `is_spreading` is false.")
                .example(json!({ "case": "case-1", "release": "Claim 17" }))
                .returns(200, "The hold as it is now.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading]),
            Operation::get("/v1/holds/materials", "listHeldMaterials", "Lists the materials with a hold of their own")
                .handler(Requires::Cluster(Action::Administer), Gives::Recorded, holds::files)
                .with(page())
                .returns(200, "A page, which may be empty although another follows.")
                .links([next("listHeldMaterials")]),
        ],
    }
}
