//! `/v1/login`, `/v1/register`, `/v1/logout`, `/v1/me` and `/v1/tokens/revoke`.

use super::{login, me, registration, tokens};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::location,
            route_declaration::{ApiTag, Operation},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, account::User};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Logging in",
        text: "Authentication. Local users log in with a password, and any caller can look up their own \
               permissions. If authentication is off, logging in returns `conflict`.",
        operations: vec![
            login(),
            refresh(),
            Operation::get("/v1/register", "showRegistration", "Shows the registration settings")
                .handler(Requires::Nothing, Gives::Nothing, registration::show)
                .returns(200, "Who may register."),
            register(),
            register_by_mail(),
            forgotten(),
            reset(),
            Operation::post("/v1/logout", "logout", "Ends the current session")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, me::logout)
                .returns_empty(204, "The session's tokens are revoked.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::get("/v1/me", "showMe", "Shows the caller and their permissions")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, me::show)
                .returns(200, "The caller."),
            Operation::patch("/v1/me", "updateMe", "Changes the caller's display name or e-mail address")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, me::update)
                .text("Changing the address requires the current password.")
                .example(json!({ "display_name": "Ada Lovelace" }))
                .returns(200, "The updated user.")
                .errors(&[Code::WrongLogin, Code::NotFound, Code::Conflict]),
            change_password(),
            revoke(),
        ],
    }
}

fn login() -> Operation {
    let text = "Unknown and disabled users get the same response as a wrong password. After 10 wrong ones for a \
                name within 15 minutes, or 100 from an address that is not named as shared, further attempts return `too_many_requests`.";
    Operation::post("/v1/login", "login", "Exchanges a name and password for tokens")
        .handler(Requires::Nothing, Gives::Nothing, login::login)
        .text(text)
        .example(json!({ "name": "ada", "password": "a long passphrase" }))
        .returns(200, "The tokens.")
        .errors(&[Code::WrongLogin, Code::Conflict, Code::TooManyRequests])
}

fn refresh() -> Operation {
    let text = "A refresh token can be used once, and once more within 30 seconds in case the response was \
                lost. Any later reuse ends the session, because the token may have been stolen.";
    Operation::post("/v1/login/refresh", "refreshLogin", "Exchanges a refresh token for new tokens")
        .handler(Requires::Nothing, Gives::Nothing, login::refresh)
        .text(text)
        .example(json!({ "refresh_token": "s-0123456789.0123456789" }))
        .returns(200, "The new tokens.")
        .errors(&[Code::Unauthorized, Code::WrongLogin, Code::TokenRevoked, Code::Conflict, Code::TooManyRequests])
}

fn register() -> Operation {
    let text = "Unless registration is open, this requires the token from an invitation or from the link sent \
                by `POST /v1/register/mail`. Without a token, the response does not reveal whether the name \
                was free: log in to find out.";
    Operation::post("/v1/register", "register", "Creates the caller's own account")
        .handler(Requires::Nothing, Gives::Nothing, registration::register)
        .text(text)
        .example(json!({ "name": "ada", "password": "a long passphrase", "token": "i-0123456789.0123456789" }))
        .returns_json::<User>(201, "The new user, if the request had a token.")
        .required_headers([location("The user.")])
        .returns_empty(202, "The account was created if the name was free.")
        .errors(&[
            Code::Unauthorized,
            Code::TokenExpired,
            Code::Forbidden,
            Code::NotFound,
            Code::Conflict,
            Code::TooManyRequests,
        ])
}

fn register_by_mail() -> Operation {
    let text = "For addresses in the domains that the operator allows. The response does not reveal whether \
                the address has an account. The link is valid for one day and one account.";
    Operation::post("/v1/register/mail", "registerByMail", "Sends a link to register with an e-mail address")
        .handler(Requires::Nothing, Gives::Nothing, registration::register_by_mail)
        .text(text)
        .example(json!({ "email": "ada@lab.example" }))
        .returns_empty(202, "An e-mail is on its way.")
        .errors(&[Code::Forbidden, Code::Conflict, Code::TooManyRequests])
}

fn forgotten() -> Operation {
    let text = "The link is sent to the account's e-mail address, if it has one. The response does not reveal \
                whether the account exists. The link is valid for one hour and one use.";
    Operation::post("/v1/login/forgotten", "forgottenPassword", "Sends a link to set a new password")
        .handler(Requires::Nothing, Gives::Nothing, registration::forgotten)
        .text(text)
        .example(json!({ "user": "ada" }))
        .returns_empty(202, "If there is such an account, an e-mail is on its way.")
        .errors(&[Code::Conflict, Code::TooManyRequests])
}

fn reset() -> Operation {
    Operation::post("/v1/login/reset", "resetPassword", "Sets a new password using a reset token")
        .handler(Requires::Nothing, Gives::Nothing, registration::reset)
        .text("All sessions of the user end.")
        .example(json!({ "token": "eyJhbGciOiJIUzI1NiJ9.e30.c2lnbmF0dXJl", "password": "a new passphrase" }))
        .returns_empty(204, "The password was changed.")
        .errors(&[Code::Unauthorized, Code::TokenExpired, Code::TokenRevoked, Code::Conflict, Code::TooManyRequests])
}

fn change_password() -> Operation {
    Operation::put("/v1/me/password", "changePassword", "Changes the caller's password")
        .handler(Requires::Cluster(Action::See), Gives::Nothing, me::change_password)
        .text("Ends all other sessions of the user.")
        .example(json!({ "old": "a long passphrase", "new": "another long passphrase" }))
        .returns_empty(204, "The password was changed.")
        .errors(&[Code::WrongLogin, Code::NotFound, Code::Conflict])
}

fn revoke() -> Operation {
    let text = "Takes effect on coordinators immediately, and on nodes with their next heartbeat. Users can \
                revoke their own tokens, and cluster administrators those of others too.";
    Operation::post("/v1/tokens/revoke", "revokeToken", "Revokes a token")
        .handler(Requires::Cluster(Action::See), Gives::Nothing, tokens::revoke)
        .text(text)
        .example(json!({ "token": "eyJhbGciOiJIUzI1NiJ9.e30.c2lnbmF0dXJl" }))
        .returns_empty(204, "The token is revoked or had already expired.")
        .errors(&[Code::Conflict, Code::TooManyRequests])
}
