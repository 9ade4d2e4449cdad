//! `/v1/teams`, `/v1/invitations`, `/v1/people` and `/v1/cases`.

use super::{cases, handlers, invitations};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{idempotency_key, link, location, next, page},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Link, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
        storage::deletions::{handlers::delete_case, routes::deletion_header},
    },
};
use microtome_proto::{
    CaseId, Code, InvitationId, TeamId,
    account::{CreatedInvitation, SEARCH_CHARS_MAX, SEARCH_CHARS_MIN},
    deletion::DeleteOptions,
};
use serde_json::json;

pub(in crate::http) fn team() -> Parameter {
    Parameter::path("id", "The team.", SchemaRef::of::<TeamId>(), "t-1")
}

pub(crate) fn case() -> Parameter {
    Parameter::path("id", "The case.", SchemaRef::of::<CaseId>(), "case-1")
}

fn member() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "type": "string", "minLength": 1 }));
    Parameter::path("user", "The user, by id or name.", schema, "u-1")
}

pub(crate) fn teams() -> ApiTag {
    ApiTag {
        name: "Teams",
        text: "Users who work on cases together. A team is only visible to its members and to cluster \
               administrators.",
        operations: vec![
            Operation::get("/v1/teams", "listTeams", "Lists the caller's teams, a page at a time")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::list)
                .text("Cluster administrators see all teams.")
                .with(page())
                .returns(200, "A page.")
                .links([next("listTeams")]),
            create_team(),
            Operation::get("/v1/teams/{id}", "showTeam", "Shows a team and its members")
                .handler(Requires::Team(Action::See), Gives::Nothing, handlers::show)
                .with([team()])
                .returns(200, "The team.")
                .with_version()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/teams/{id}", "updateTeam", "Changes a team's name")
                .handler(Requires::Team(Action::Change), Gives::Nothing, handlers::update)
                .unless_changed()
                .with([team()])
                .example(json!({ "name": "Neuropathology" }))
                .returns(200, "The updated team.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/teams/{id}", "deleteTeam", "Deletes a team that has no cases")
                .handler(Requires::Team(Action::Delete), Gives::Nothing, handlers::delete)
                .with([team()])
                .returns_empty(204, "The team was deleted.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::put("/v1/teams/{id}/members/{user}", "setMember", "Adds a member or changes their role")
                .handler(Requires::Team(Action::Manage), Gives::Nothing, handlers::set_member)
                .with([team(), member()])
                .example(json!({ "role": "member" }))
                .returns(200, "The updated team.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/teams/{id}/members/{user}", "removeMember", "Removes a member from a team")
                .handler(Requires::Team(Action::See), Gives::Nothing, handlers::remove_member)
                .text("Members may remove themselves. The last administrator cannot be removed.")
                .with([team(), member()])
                .returns_empty(204, "The member was removed.")
                .errors(&[Code::NotFound, Code::Conflict]),
            find_people(),
            Operation::get(
                "/v1/invitations",
                "listInvitations",
                "Lists the invitations to teams that the caller administers",
            )
            .handler(Requires::Cluster(Action::See), Gives::Nothing, invitations::list)
            .text("Cluster administrators see all invitations. Accepted and expired ones are omitted.")
            .with([Parameter::query("team", "Filters by team.", SchemaRef::of::<TeamId>())])
            .with(page())
            .returns(200, "A page.")
            .links([next("listInvitations")]),
            invite(),
            Operation::delete("/v1/invitations/{id}", "deleteInvitation", "Revokes an invitation")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, invitations::revoke)
                .with([Parameter::path("id", "The invitation.", SchemaRef::of::<InvitationId>(), "i-0123456789")])
                .returns_empty(204, "The invitation was revoked.")
                .errors(&[Code::NotFound]),
            Operation::post(
                "/v1/invitations/accept",
                "acceptInvitation",
                "Joins the team that the caller is invited to",
            )
            .handler(Requires::Cluster(Action::See), Gives::Nothing, invitations::accept)
            .text("People without an account register with the invitation instead: `POST /v1/register`.")
            .example(json!({ "token": "i-0123456789.0123456789" }))
            .returns(200, "The team.")
            .errors(&[Code::NotFound, Code::Conflict]),
        ],
    }
}

fn find_people() -> Operation {
    let schema = json!({ "type": "string", "minLength": SEARCH_CHARS_MIN, "maxLength": SEARCH_CHARS_MAX });
    Operation::get("/v1/people", "findPeople", "Finds people by a part of their name")
        .handler(Requires::Cluster(Action::Manage), Gives::Nothing, invitations::find)
        .text("Lets team administrators find people to invite. Returns at most 20.")
        .with([Parameter::query("q", "A part of the name.", SchemaRef::Inline(schema)).required("ada")])
        .returns(200, "Matching people, prefix matches first.")
}

fn invite() -> Operation {
    let text = "If an e-mail address is given, the invitation is sent there. Otherwise the response contains \
                a link, which is only shown once. An invitation is valid for one person and, by default, for \
                7 days.";
    Operation::post("/v1/invitations", "createInvitation", "Invites a person to a team")
        .handler(Requires::Cluster(Action::See), Gives::Nothing, invitations::create)
        .with([idempotency_key()])
        .text(text)
        .example(json!({ "team": "t-1", "email": "ada@lab.example" }))
        .returns_json::<CreatedInvitation>(201, "The invitation.")
        .required_headers([location("The invitation.")])
        .links([Link {
            name: "delete",
            operation: "deleteInvitation",
            parameters: &[("path.id", "$response.body#/invitation/id")],
        }])
        .errors(&[Code::NotFound, Code::Conflict, Code::TooManyRequests])
}

fn create_team() -> Operation {
    let text = "The creator becomes the team's administrator. Cluster administrators may name another user, \
                and must do so if they have no user account.";
    Operation::post("/v1/teams", "createTeam", "Creates a team")
        .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::create)
        .text(text)
        .with([idempotency_key()])
        .example(json!({ "name": "Neuropathology", "administrator": "u-1" }))
        .returns(201, "The team.")
        .required_headers([location("The team.")])
        .links([link("show", "showTeam"), link("update", "updateTeam"), link("delete", "deleteTeam")])
        .errors(&[Code::NotFound, Code::Conflict])
}

pub(crate) fn cases() -> ApiTag {
    let of_team = Parameter::query("team", "Filters by team.", SchemaRef::of::<TeamId>());
    ApiTag {
        name: "Cases",
        text: "Groups of related materials that belong to a team. Members can read and create cases and edit \
               their own. Team administrators can edit and delete all of them.",
        operations: vec![
            Operation::get("/v1/cases", "listCases", "Lists the cases of the caller's teams, a page at a time")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, cases::list)
                .with([of_team])
                .with(page())
                .returns(200, "A page.")
                .links([next("listCases")])
                .errors(&[Code::NotFound]),
            create_case(),
            Operation::get("/v1/cases/{id}", "showCase", "Shows a case")
                .handler(Requires::Case(Action::Read), Gives::Recorded, cases::show)
                .with([case()])
                .returns(200, "The case.")
                .with_version()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/cases/{id}", "updateCase", "Changes a case")
                .handler(Requires::Case(Action::Annotate), Gives::Recorded, cases::update)
                .unless_changed()
                .text("Omitted fields are unchanged. Existing materials keep their expiry.")
                .with([case()])
                .example(json!({ "description": "Second opinion" }))
                .returns(200, "The updated case.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone]),
            Operation::patch("/v1/cases/{id}/status", "setCaseStatus", "Sets a case's state, or marks it as read")
                .handler(Requires::Case(Action::Annotate), Gives::Recorded, cases::set_status)
                .with([case()])
                .example(json!({ "state": "closed", "read": true }))
                .returns_empty(204, "The status was set.")
                .errors(&[Code::NotFound, Code::Gone, Code::Upgrading]),
            Operation::delete("/v1/cases/{id}", "deleteCase", "Deletes a case with all its materials")
                .handler(Requires::Case(Action::Delete), Gives::Nothing, delete_case)
                .text("The case immediately stops accepting materials. Its materials are deleted in the background.")
                .with([case()])
                .with(Parameter::fields_of::<DeleteOptions>())
                .returns_empty(202, "The case was deleted.")
                .optional_headers([deletion_header()])
                .errors(&[Code::NotFound, Code::Conflict, Code::OnHold, Code::Gone]),
            Operation::get("/v1/cases/{id}/materials", "listMaterialsOfCase", "Lists the materials of a case")
                .handler(Requires::Case(Action::Read), Gives::Recorded, cases::materials)
                .with([case()])
                .with(page())
                .returns(200, "A page.")
                .errors(&[Code::NotFound]),
        ],
    }
}

fn create_case() -> Operation {
    Operation::post("/v1/cases", "createCase", "Creates a case")
        .handler(Requires::Cluster(Action::See), Gives::Recorded, cases::create)
        .with([idempotency_key()])
        .example(json!({ "team": "t-1", "name": "2026-117" }))
        .returns(201, "The case.")
        .required_headers([location("The case.")])
        .links([
            link("show", "showCase"),
            link("update", "updateCase"),
            link("delete", "deleteCase"),
            link("materials", "listMaterialsOfCase"),
        ])
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone])
}
