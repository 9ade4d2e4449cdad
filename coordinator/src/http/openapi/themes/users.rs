//! `/v1/users`.

use crate::http::openapi::{
    common::{idempotency_key, location, next, page, user},
    words::{Form, Link, Operation, Parameter, Theme},
};
use microtome_proto::{
    Code, SessionId,
    account::{CreateAccessToken, CreateUser, CreatedAccessToken, PatchUser, Session, User},
    limits::LIFE_S_MAX,
    page::Page,
};
use serde_json::json;

pub(super) fn theme() -> Theme {
    Theme {
        name: "Users",
        text: "Local users and service accounts, with their sessions and tokens. Cluster administrators manage them, \
             and users can view their own account.",
        operations: vec![
            Operation::get("/v1/users", "listUsers", "Lists users, a page at a time")
                .with([unused()])
                .with(page())
                .gives::<Page<User>>(200, "A page.")
                .leads([next("listUsers")])
                .led(),
            create(),
            Operation::get("/v1/users/{id}", "showUser", "Shows a user")
                .with([user()])
                .gives::<User>(200, "The user.")
                .led()
                .fails(&[Code::NotFound]),
            Operation::patch("/v1/users/{id}", "updateUser", "Changes or disables a user")
                .text("Omitted fields are unchanged. At least one cluster administrator who can log in must remain.")
                .with([user()])
                .takes::<PatchUser>(json!({ "disabled": true }))
                .gives::<User>(200, "The updated user.")
                .led()
                .fails(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/users/{id}", "deleteUser", "Deletes a user")
                .text("Ends the user's sessions. Their files are kept unless `materials` is true. Files in a case are \
                     always kept.")
                .with([user(), materials()])
                .gives_nothing(204, "The user was deleted.")
                .gives_nothing(202, "The user is disabled, and will be deleted once their files have been deleted in the background.")
                .led()
                .fails(&[Code::NotFound, Code::Conflict]),
            create_token(),
            Operation::get("/v1/users/{id}/sessions", "listSessions", "Lists the logins and tokens of a user")
                .with([user()])
                .with(page())
                .gives::<Page<Session>>(200, "A page of active sessions.")
                .led()
                .fails(&[Code::NotFound]),
            end_session(),
        ],
    }
}

fn unused() -> Parameter {
    let form = json!({ "type": "integer", "minimum": 1, "maximum": LIFE_S_MAX });
    let text = "Only users who have been inactive for this many seconds. Activity is recorded to the hour.";
    Parameter::query("unused_for_s", text, Form::Given(form))
}

fn materials() -> Parameter {
    let form = json!({ "type": "boolean", "default": false });
    Parameter::query("materials", "Deletes their files, too.", Form::Given(form))
}

fn create() -> Operation {
    let link = |name, operation| Link { name, operation, parameters: &[("path.id", "$response.body#/id")] };
    Operation::post("/v1/users", "createUser", "Creates a user, or a service account")
        .with([idempotency_key()])
        .takes::<CreateUser>(json!({ "name": "ada", "password": "a long passphrase" }))
        .gives::<User>(201, "The user.")
        .always([location("The user.")])
        .leads([
            link("show", "showUser"),
            link("update", "updateUser"),
            link("delete", "deleteUser"),
            link("sessions", "listSessions"),
            link("token", "createUserToken"),
        ])
        .led()
        .fails(&[Code::NotFound, Code::Conflict])
}

fn create_token() -> Operation {
    Operation::post("/v1/users/{id}/tokens", "createUserToken", "Creates a token for a service account")
        .text("The token is only shown once. It is valid as long as its session exists.")
        .with([user()])
        .takes::<CreateAccessToken>(json!({ "label": "the scanner's", "expires_in_s": 86_400 }))
        .gives::<CreatedAccessToken>(201, "The token.")
        .led()
        .fails(&[Code::NotFound, Code::Conflict])
}

fn end_session() -> Operation {
    let session = Parameter::path("session", "The session.", Form::of::<SessionId>(), "s-0123456789");
    Operation::delete("/v1/users/{id}/sessions/{session}", "endSession", "Ends a login, or a service account's token")
        .with([user(), session])
        .gives_nothing(204, "The session's tokens are revoked.")
        .led()
        .fails(&[Code::NotFound])
}
