//! The routes of intake.

use super::{announcements, handlers, rules, webhook_secrets};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::material,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        people::teams::routes::{case, team},
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, intake::LookupQuery};
use serde_json::json;

const WRITE_ERRORS: &[Code] = &[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading];

pub(crate) fn api_tag() -> ApiTag {
    let example = json!({ "text": "S26-01234_A1_HE.svs", "accession": "S26-01234" });
    let rule = json!({ "examples": [example], "from_members": true, "spaces": [], "notify": [] });
    ApiTag {
        name: "Intake",
        text: "How slides find their case, and the verdict on each scan.",
        operations: vec![
            Operation::get("/v1/teams/{id}/intake", "showIntakeRule", "Shows a team's intake rule")
                .handler(Requires::Team(Action::Read), Gives::Nothing, rules::rule)
                .with([team()])
                .returns(200, "The rule. Only the team's administrators see its recipients.")
                .with_version()
                .errors(&[Code::NotFound]),
            Operation::put("/v1/teams/{id}/intake", "setIntakeRule", "Replaces a team's intake rule")
                .handler(Requires::Team(Action::Manage), Gives::Nothing, rules::set_rule)
                .unless_changed()
                .with([team()])
                .example(rule.clone())
                .returns_empty(204, "It applies to slides that arrive from now on.")
                .errors(WRITE_ERRORS),
            Operation::post("/v1/teams/{id}/intake/preview", "previewIntakeRule", "Shows what a rule would do")
                .handler(Requires::Team(Action::Read), Gives::Names, rules::preview)
                .with([team()])
                .example(rule)
                .returns(200, "Up to 1,000 slides that it would move, and then up to 1,000 that stay.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/teams/{id}/intake/filings", "fileSlide", "Puts a slide into the case of a number")
                .handler(Requires::Team(Action::Upload), Gives::Recorded, handlers::file)
                .unless_changed()
                .with([team()])
                .example(json!({ "material": "m-1", "accession": "S26-01234" }))
                .returns_empty(204, "The slide is in that case.")
                .errors(WRITE_ERRORS),
            Operation::post(
                "/v1/teams/{id}/intake/arrivals",
                "applyIntakeRule",
                "Treats a slide as if it had just arrived",
            )
            .handler(Requires::Team(Action::Upload), Gives::Names, rules::apply)
            .with([team()])
            .example(json!({ "material": "m-1" }))
            .returns(200, "What the rule has done with it.")
            .errors(WRITE_ERRORS),
            Operation::post(
                "/v1/teams/{id}/intake/announcements",
                "announceSlides",
                "Says which slides a case will have",
            )
            .handler(Requires::Team(Action::Upload), Gives::Recorded, announcements::announce)
            .with([team()])
            .example(json!({ "accession": "S26-01234", "slides": [{ "barcode": "70012345", "stain": "HE" }] }))
            .returns(200, "The case. Slides that were waiting join it within seconds.")
            .errors(WRITE_ERRORS),
            Operation::get(
                "/v1/cases/{id}/announcement",
                "showAnnouncement",
                "Shows which announced slides are missing",
            )
            .handler(Requires::Case(Action::Read), Gives::Recorded, announcements::show)
            .with([case()])
            .returns(200, "Both lists are empty if nothing was announced.")
            .errors(&[Code::NotFound]),
            Operation::post("/v1/cases/{id}/mismatches", "findMismatches", "Finds files that name another case")
                .handler(Requires::Case(Action::Read), Gives::Names, handlers::mismatches)
                .with([case()])
                .example(json!({ "names": ["S26-01299_A1_HE.svs"] }))
                .returns(200, "Those about which to ask first.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/materials/{id}/intake", "showSlideIntake", "Shows a slide's verdict and numbers")
                .handler(Requires::Material(Action::Analyse), Gives::Names, handlers::slide)
                .with([material()])
                .returns(200, "What is known so far.")
                .errors(&[Code::NotFound]),
            webhook_secrets::route(),
            Operation::get("/v1/lookup", "lookUpCase", "Finds a case by accession number or barcode")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::look_up)
                .with(Parameter::fields_of::<LookupQuery>())
                .returns(200, "The matches in the caller's teams. None if it has not arrived."),
        ],
    }
}
