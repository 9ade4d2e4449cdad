//! `/v1/search`.

use super::handlers;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::route_declaration::{ApiTag, Operation, Parameter},
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{
    Code,
    search::{CaseSearch, MaterialSearch},
    selection::Selection,
    worklist::{VerdictQuery, WorklistQuery},
};

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Search",
        text: "Searches, sorts and counts everything that the caller may read.",
        operations: vec![
            Operation::get("/v1/search/materials", "searchMaterials", "Searches materials")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::materials)
                .with(Parameter::fields_of::<MaterialSearch>())
                .with(Parameter::fields_of::<VerdictQuery>())
                .with(Parameter::fields_of::<Selection>())
                .errors(&[Code::NotFound])
                .returns(200, "A page."),
            Operation::get("/v1/search/cases", "searchCases", "Searches cases, the latest activity first")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::cases)
                .with(Parameter::fields_of::<CaseSearch>())
                .with(Parameter::fields_of::<WorklistQuery>())
                .returns(200, "A page."),
        ],
    }
}
