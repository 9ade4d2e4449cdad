//! `/v1/teams`, `/v1/invitations`, `/v1/people` and `/v1/cases`.

use crate::http::openapi::{
    builder::{ApiTag, Link, Operation, Parameter, SchemaRef},
    common::{idempotency_key, link, location, next, page},
};
use microtome_proto::{
    CaseId, Code, InvitationId, TeamId,
    account::{
        AcceptInvitation, Case, CreateCase, CreateInvitation, CreateTeam, CreatedInvitation, FoundUser, Invitation,
        PatchCase, PatchTeam, PutMember, SEARCH_CHARS_MAX, SEARCH_CHARS_MIN, Team,
    },
    material::Material,
    page::Page,
};
use serde_json::json;

fn team() -> Parameter {
    Parameter::path("id", "The team.", SchemaRef::of::<TeamId>(), "t-1")
}

fn case() -> Parameter {
    Parameter::path("id", "The case.", SchemaRef::of::<CaseId>(), "case-1")
}

fn member() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "type": "string", "minLength": 1 }));
    Parameter::path("user", "The user, by id or name.", schema, "u-1")
}

pub(super) fn teams() -> ApiTag {
    ApiTag {
        name: "Teams",
        text: "Users who work on cases together. A team is only visible to its members and to cluster administrators.",
        operations: vec![
            Operation::get("/v1/teams", "listTeams", "Lists the caller's teams, a page at a time")
                .text("Cluster administrators see all teams.")
                .with(page())
                .returns::<Page<Team>>(200, "A page.")
                .links([next("listTeams")])
                .needs_leader(),
            create_team(),
            Operation::get("/v1/teams/{id}", "showTeam", "Shows a team and its members")
                .with([team()])
                .returns::<Team>(200, "The team.")
                .needs_leader()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/teams/{id}", "updateTeam", "Changes a team's name")
                .with([team()])
                .takes::<PatchTeam>(json!({ "name": "Neuropathology" }))
                .returns::<Team>(200, "The updated team.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/teams/{id}", "deleteTeam", "Deletes a team that has no cases")
                .with([team()])
                .returns_empty(204, "The team was deleted.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::put("/v1/teams/{id}/members/{user}", "setMember", "Adds a member or changes their role")
                .with([team(), member()])
                .takes::<PutMember>(json!({ "role": "member" }))
                .returns::<Team>(200, "The updated team.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::delete("/v1/teams/{id}/members/{user}", "removeMember", "Removes a member from a team")
                .text("Members may remove themselves. The last administrator cannot be removed.")
                .with([team(), member()])
                .returns_empty(204, "The member was removed.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
            find_people(),
            Operation::get(
                "/v1/invitations",
                "listInvitations",
                "Lists the invitations to teams that the caller administers",
            )
            .text("Cluster administrators see all invitations. Accepted and expired ones are omitted.")
            .with([Parameter::query("team", "Filters by team.", SchemaRef::of::<TeamId>())])
            .with(page())
            .returns::<Page<Invitation>>(200, "A page.")
            .links([next("listInvitations")])
            .needs_leader(),
            invite(),
            Operation::delete("/v1/invitations/{id}", "deleteInvitation", "Revokes an invitation")
                .with([Parameter::path("id", "The invitation.", SchemaRef::of::<InvitationId>(), "i-0123456789")])
                .returns_empty(204, "The invitation was revoked.")
                .needs_leader()
                .errors(&[Code::NotFound]),
            Operation::post(
                "/v1/invitations/accept",
                "acceptInvitation",
                "Joins the team that the caller is invited to",
            )
            .text("People without an account register with the invitation instead: `POST /v1/register`.")
            .takes::<AcceptInvitation>(json!({ "token": "i-0123456789.0123456789" }))
            .returns::<Team>(200, "The team.")
            .needs_leader()
            .errors(&[Code::NotFound, Code::Conflict]),
        ],
    }
}

fn find_people() -> Operation {
    let schema = json!({ "type": "string", "minLength": SEARCH_CHARS_MIN, "maxLength": SEARCH_CHARS_MAX });
    Operation::get("/v1/people", "findPeople", "Finds people by a part of their name")
        .text("Lets team administrators find people to invite. Returns at most 20.")
        .with([Parameter::query("q", "A part of the name.", SchemaRef::Inline(schema)).required("ada")])
        .returns::<Page<FoundUser>>(200, "Matching people, prefix matches first.")
        .needs_leader()
}

fn invite() -> Operation {
    let text = "If an e-mail address is given, the invitation is sent there. Otherwise the response contains a link, which \
         is only shown once. An invitation is valid for one person and, by default, for 7 days.";
    Operation::post("/v1/invitations", "createInvitation", "Invites a person to a team")
        .text(text)
        .takes::<CreateInvitation>(json!({ "team": "t-1", "email": "ada@lab.example" }))
        .returns::<CreatedInvitation>(201, "The invitation.")
        .required_headers([location("The invitation.")])
        .links([Link {
            name: "delete",
            operation: "deleteInvitation",
            parameters: &[("path.id", "$response.body#/invitation/id")],
        }])
        .needs_leader()
        .errors(&[Code::NotFound, Code::Conflict, Code::TooManyRequests])
}

fn create_team() -> Operation {
    let text = "The creator becomes the team's administrator. Cluster administrators may name another user, and must do so \
         if they have no user account.";
    Operation::post("/v1/teams", "createTeam", "Creates a team")
        .text(text)
        .with([idempotency_key()])
        .takes::<CreateTeam>(json!({ "name": "Neuropathology", "administrator": "u-1" }))
        .returns::<Team>(201, "The team.")
        .required_headers([location("The team.")])
        .links([link("show", "showTeam"), link("update", "updateTeam"), link("delete", "deleteTeam")])
        .needs_leader()
        .errors(&[Code::NotFound, Code::Conflict])
}

pub(super) fn cases() -> ApiTag {
    let of_team = Parameter::query("team", "Filters by team.", SchemaRef::of::<TeamId>());
    ApiTag {
        name: "Cases",
        text: "Groups of related materials that belong to a team. Members can read and create cases and edit their \
             own. Team administrators can edit and delete all of them.",
        operations: vec![
            Operation::get("/v1/cases", "listCases", "Lists the cases of the caller's teams, a page at a time")
                .with([of_team])
                .with(page())
                .returns::<Page<Case>>(200, "A page.")
                .links([next("listCases")])
                .needs_leader()
                .errors(&[Code::NotFound]),
            create_case(),
            Operation::get("/v1/cases/{id}", "showCase", "Shows a case")
                .with([case()])
                .returns::<Case>(200, "The case.")
                .needs_leader()
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/cases/{id}", "updateCase", "Changes a case")
                .text("Omitted fields are unchanged. Existing materials keep their expiry.")
                .with([case()])
                .takes::<PatchCase>(json!({ "description": "Second opinion" }))
                .returns::<Case>(200, "The updated case.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone]),
            Operation::delete("/v1/cases/{id}", "deleteCase", "Deletes a case with all its materials")
                .text("The case immediately stops accepting materials. Its materials are deleted in the background.")
                .with([case()])
                .returns_empty(202, "The case was deleted.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone]),
            Operation::get("/v1/cases/{id}/materials", "listMaterialsOfCase", "Lists the materials of a case")
                .with([case()])
                .with(page())
                .returns::<Page<Material>>(200, "A page.")
                .needs_leader()
                .errors(&[Code::NotFound]),
        ],
    }
}

fn create_case() -> Operation {
    Operation::post("/v1/cases", "createCase", "Creates a case")
        .with([idempotency_key()])
        .takes::<CreateCase>(json!({ "team": "t-1", "name": "2026-117" }))
        .returns::<Case>(201, "The case.")
        .required_headers([location("The case.")])
        .links([
            link("show", "showCase"),
            link("update", "updateCase"),
            link("delete", "deleteCase"),
            link("materials", "listMaterialsOfCase"),
        ])
        .needs_leader()
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone])
}
