//! The routes of assignments, notes, notices and seen slides.

use super::{browser_key, handlers};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{idempotency_key, material},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        people::teams::routes::case,
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, worklist::ColleaguesQuery};
use serde_json::json;

const WRITE_ERRORS: &[Code] = &[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading];

fn number() -> Parameter {
    Parameter::path(
        "number",
        "The note's number.",
        SchemaRef::Inline(json!({ "type": "integer", "minimum": 0, "maximum": u64::MAX })),
        1,
    )
}

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Worklist",
        text: "Assignments, notes and questions. Notes are open to those who may annotate, and never to links.",
        operations: vec![
            Operation::patch("/v1/cases/{id}/assignment", "assignCase", "Sets a case's assignee or priority")
                .handler(Requires::Case(Action::Annotate), Gives::Recorded, handlers::assign)
                .unless_changed()
                .with([case()])
                .example(json!({ "priority": "urgent" }))
                .returns_empty(204, "The case was changed.")
                .errors(WRITE_ERRORS),
            Operation::get("/v1/cases/{id}/notes", "listCaseNotes", "Lists the notes on a case")
                .handler(Requires::Case(Action::Annotate), Gives::Recorded, handlers::notes)
                .with([case()])
                .returns(200, "The notes, oldest first.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/cases/{id}/notes", "addCaseNote", "Adds a note to a case")
                .handler(Requires::Case(Action::Annotate), Gives::Recorded, handlers::add_note)
                .with([case(), idempotency_key()])
                .example(json!({ "text": "Is the margin free?" }))
                .returns_empty(204, "The note was added.")
                .errors(WRITE_ERRORS),
            Operation::delete("/v1/cases/{id}/notes/{number}", "deleteCaseNote", "Deletes a note on a case")
                .handler(Requires::Case(Action::Annotate), Gives::Nothing, handlers::delete_note)
                .with([case(), number()])
                .returns_empty(204, "The note was deleted.")
                .errors(WRITE_ERRORS),
            Operation::get("/v1/materials/{id}/notes", "listMaterialNotes", "Lists the notes on a slide")
                .handler(Requires::Material(Action::Annotate), Gives::Recorded, handlers::notes)
                .with([material()])
                .returns(200, "The notes, oldest first.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/materials/{id}/notes", "addMaterialNote", "Adds a note to a slide")
                .handler(Requires::Material(Action::Annotate), Gives::Recorded, handlers::add_note)
                .with([material(), idempotency_key()])
                .example(json!({ "text": "Is the margin free?" }))
                .returns_empty(204, "The note was added.")
                .errors(WRITE_ERRORS),
            Operation::delete("/v1/materials/{id}/notes/{number}", "deleteMaterialNote", "Deletes a note on a slide")
                .handler(Requires::Material(Action::Annotate), Gives::Nothing, handlers::delete_note)
                .with([material(), number()])
                .returns_empty(204, "The note was deleted.")
                .errors(WRITE_ERRORS),
            Operation::put("/v1/materials/{id}/seen", "markSeen", "Marks a slide as seen by the caller")
                .handler(Requires::Material(Action::Annotate), Gives::Nothing, handlers::mark_seen)
                .with([material()])
                .returns_empty(204, "Searches list it as seen.")
                .errors(WRITE_ERRORS),
            Operation::get("/v1/me/notices", "listNotices", "Lists the notes that wait for the caller")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::notices)
                .returns(200, "The newest 100."),
            Operation::delete("/v1/me/notices/{number}", "dismissNotice", "Dismisses the notice of a note")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::dismiss_notice)
                .with([number()])
                .returns_empty(204, "The note stays.")
                .errors(&[Code::Upgrading]),
            browser_key::route(),
            Operation::get("/v1/me/colleagues", "listColleagues", "Lists the people in the caller's teams")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::colleagues)
                .with(Parameter::fields_of::<ColleaguesQuery>())
                .returns(200, "The people."),
        ],
    }
}
