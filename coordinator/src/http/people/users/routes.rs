//! `/v1/users`.

use super::handlers;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{idempotency_key, location, next, page, user},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Link, Operation, Parameter},
        },
        people::grants,
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, SessionId, account::CreatedAccessToken, limits::LIFE_S_MAX};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Users",
        text: "Local users and service accounts, with their sessions and tokens. Cluster administrators \
               manage them, and users can view their own account.",
        operations: vec![
            Operation::get("/v1/users", "listUsers", "Lists users, a page at a time")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::list)
                .with([unused()])
                .with(page())
                .returns(200, "A page.")
                .links([next("listUsers")]),
            create(),
            Operation::get("/v1/users/{id}", "showUser", "Shows a user")
                .handler(Requires::User(Action::See), Gives::Nothing, handlers::show)
                .with([user()])
                .returns(200, "The user.")
                .with_version()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/users/{id}", "updateUser", "Changes or disables a user")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::update)
                .unless_changed()
                .text("Omitted fields are unchanged. At least one cluster administrator who can log in must remain.")
                .with([user()])
                .example(json!({ "disabled": true }))
                .returns(200, "The updated user.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/users/{id}", "deleteUser", "Deletes a user")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::delete)
                .text(
                    "Ends the user's sessions. Their files are kept unless `materials` is true. Files in a case \
                     are always kept.",
                )
                .with([user(), materials()])
                .returns_empty(204, "The user was deleted.")
                .returns_empty(
                    202,
                    "The user is disabled, and will be deleted once their files have been deleted in the \
                     background.",
                )
                .errors(&[Code::NotFound, Code::Conflict]),
            create_token(),
            Operation::get("/v1/users/{id}/sessions", "listSessions", "Lists the logins and tokens of a user")
                .handler(Requires::User(Action::See), Gives::Nothing, handlers::sessions)
                .with([user()])
                .with(page())
                .returns(200, "A page of active sessions.")
                .errors(&[Code::NotFound]),
            end_session(),
            Operation::get("/v1/users/{id}/leftovers", "listLeftovers", "Lists what depends on a user")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, grants::handlers::leftovers)
                .text("The links and schedules of the user. For a disabled one, also what needs a successor.")
                .with([user()])
                .returns(200, "The list.")
                .errors(&[Code::NotFound]),
        ],
    }
}

fn unused() -> Parameter {
    let schema = json!({ "type": "integer", "minimum": 1, "maximum": LIFE_S_MAX });
    let text = "Only users who have been inactive for this many seconds. Activity is recorded to the hour.";
    Parameter::query("unused_for_s", text, SchemaRef::Inline(schema))
}

fn materials() -> Parameter {
    let schema = json!({ "type": "boolean", "default": false });
    Parameter::query("materials", "Deletes their files, too.", SchemaRef::Inline(schema))
}

fn create() -> Operation {
    let link = |name, operation| Link { name, operation, parameters: &[("path.id", "$response.body#/id")] };
    Operation::post("/v1/users", "createUser", "Creates a user, or a service account")
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::create)
        .with([idempotency_key()])
        .example(json!({ "name": "ada", "password": "a long passphrase" }))
        .returns(201, "The user.")
        .required_headers([location("The user.")])
        .links([
            link("show", "showUser"),
            link("update", "updateUser"),
            link("delete", "deleteUser"),
            link("sessions", "listSessions"),
            link("token", "createUserToken"),
        ])
        .errors(&[Code::NotFound, Code::Conflict])
}

fn create_token() -> Operation {
    Operation::post("/v1/users/{id}/tokens", "createUserToken", "Creates a token for a service account")
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::create_token)
        .with([idempotency_key()])
        .text("The token is only shown once. It is valid as long as its session exists.")
        .with([user()])
        .example(json!({ "label": "the scanner's", "expires_in_s": 86_400 }))
        .returns_json::<CreatedAccessToken>(201, "The token.")
        .errors(&[Code::NotFound, Code::Conflict])
}

fn end_session() -> Operation {
    let session = Parameter::path("session", "The session.", SchemaRef::of::<SessionId>(), "s-0123456789");
    Operation::delete("/v1/users/{id}/sessions/{session}", "endSession", "Ends a login, or a service account's token")
        .handler(Requires::User(Action::Change), Gives::Nothing, handlers::end_session)
        .with([user(), session])
        .returns_empty(204, "The session's tokens are revoked.")
        .errors(&[Code::NotFound])
}
