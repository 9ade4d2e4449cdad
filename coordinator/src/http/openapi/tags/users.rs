//! `/v1/users`.

use crate::http::openapi::{
    builder::{ApiTag, Link, Operation, Parameter, SchemaRef},
    common::{idempotency_key, location, next, page, user},
};
use microtome_proto::{
    Code, SessionId,
    account::{CreateAccessToken, CreateUser, CreatedAccessToken, PatchUser, Session, User},
    limits::LIFE_S_MAX,
    page::Page,
};
use serde_json::json;

pub(super) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Users",
        text: "Local users and service accounts, with their sessions and tokens. Cluster administrators manage them, \
             and users can view their own account.",
        operations: vec![
            Operation::get("/v1/users", "listUsers", "Lists users, a page at a time")
                .with([unused()])
                .with(page())
                .returns::<Page<User>>(200, "A page.")
                .links([next("listUsers")])
                .needs_leader(),
            create(),
            Operation::get("/v1/users/{id}", "showUser", "Shows a user")
                .with([user()])
                .returns::<User>(200, "The user.")
                .needs_leader()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/users/{id}", "updateUser", "Changes or disables a user")
                .text("Omitted fields are unchanged. At least one cluster administrator who can log in must remain.")
                .with([user()])
                .takes::<PatchUser>(json!({ "disabled": true }))
                .returns::<User>(200, "The updated user.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/users/{id}", "deleteUser", "Deletes a user")
                .text(
                    "Ends the user's sessions. Their files are kept unless `materials` is true. Files in a case are \
                     always kept.",
                )
                .with([user(), materials()])
                .returns_empty(204, "The user was deleted.")
                .returns_empty(
                    202,
                    "The user is disabled, and will be deleted once their files have been deleted in the background.",
                )
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            create_token(),
            Operation::get("/v1/users/{id}/sessions", "listSessions", "Lists the logins and tokens of a user")
                .with([user()])
                .with(page())
                .returns::<Page<Session>>(200, "A page of active sessions.")
                .needs_leader()
                .errors(&[Code::NotFound]),
            end_session(),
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
        .with([idempotency_key()])
        .takes::<CreateUser>(json!({ "name": "ada", "password": "a long passphrase" }))
        .returns::<User>(201, "The user.")
        .required_headers([location("The user.")])
        .links([
            link("show", "showUser"),
            link("update", "updateUser"),
            link("delete", "deleteUser"),
            link("sessions", "listSessions"),
            link("token", "createUserToken"),
        ])
        .needs_leader()
        .errors(&[Code::NotFound, Code::Conflict])
}

fn create_token() -> Operation {
    Operation::post("/v1/users/{id}/tokens", "createUserToken", "Creates a token for a service account")
        .text("The token is only shown once. It is valid as long as its session exists.")
        .with([user()])
        .takes::<CreateAccessToken>(json!({ "label": "the scanner's", "expires_in_s": 86_400 }))
        .returns::<CreatedAccessToken>(201, "The token.")
        .needs_leader()
        .errors(&[Code::NotFound, Code::Conflict])
}

fn end_session() -> Operation {
    let session = Parameter::path("session", "The session.", SchemaRef::of::<SessionId>(), "s-0123456789");
    Operation::delete("/v1/users/{id}/sessions/{session}", "endSession", "Ends a login, or a service account's token")
        .with([user(), session])
        .returns_empty(204, "The session's tokens are revoked.")
        .needs_leader()
        .errors(&[Code::NotFound])
}
