//! Archiving, restoring and holding a material, and `/v1/recovery/archives`.

use super::{handlers, recovery};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{material, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_RECORDS},
    },
};
use microtome_proto::{Code, archive::Preview};
use serde_json::json;

const MATERIAL_ERRORS: &[Code] = &[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading];

pub(crate) fn api_tag() -> ApiTag {
    let archive =
        || Parameter::path("name", "The archive's name in the configuration.", SchemaRef::Inline(text()), "cold");
    ApiTag {
        name: "Archives and holds",
        text: "Unused materials move to an archive and stay in all lists. Any request for an archived material's file or \
               pixels starts to restore it, and gets the error `restoring` until it is back. A hold prevents deletion.",
        operations: vec![
            Operation::post("/v1/materials/{id}/archive", "archiveMaterial", "Starts to archive a material now")
                .handler(Requires::Material(Action::Delete), Gives::Recorded, handlers::archive)
                .text("Its replicas are deleted once the copy in the archive is verified.")
                .with([material()])
                .returns(200, "The material. `archive` shows the progress.")
                .errors(MATERIAL_ERRORS),
            Operation::post(
                "/v1/materials/{id}/unarchive",
                "unarchiveMaterial",
                "Starts to restore an archived material",
            )
            .handler(Requires::Material(Action::Unarchive), Gives::Recorded, handlers::unarchive)
            .text("Also cancels archiving that is in progress.")
            .with([material()])
            .returns(200, "The material. `archive` shows the progress.")
            .errors(MATERIAL_ERRORS),
            Operation::get(
                "/v1/materials/{id}/previews/{preview}",
                "getPreview",
                "Returns an image of an archived slide",
            )
            .handler(Requires::Material(Action::Read), Gives::Recorded, handlers::preview)
            .text("Does not restore the material.")
            .with([material(), Parameter::path("preview", "Which image.", SchemaRef::of::<Preview>(), "thumbnail")])
            .forwarding(Forwarding::Streaming)
            .returns_bytes(200, "The image.", &["image/jpeg"])
            .errors(&[Code::NotFound, Code::ArchiveUnavailable]),
            Operation::patch(
                "/v1/materials/{id}/hold",
                "holdMaterial",
                "Protects a material against deletion, or releases it",
            )
            .handler(Requires::Cluster(Action::Administer), Gives::Recorded, handlers::hold)
            .unless_changed()
            .with([material()])
            .text("A file in a source is copied first. Until then, the response is `unavailable`.")
            .example(json!({ "legal_hold": null }))
            .returns(200, "The material.")
            .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading, Code::Unavailable]),
            Operation::get(
                "/v1/recovery/archives/{name}",
                "listUnknownInArchive",
                "Lists the copies in an archive that the cluster does not know",
            )
            .handler(Requires::Cluster(Action::Administer), Gives::Always(READ_RECORDS), recovery::list)
            .text("Also lists those whose description is newer than the cluster's.")
            .with([
                archive(),
                Parameter::query("after", "The `next` value of the previous page.", SchemaRef::Inline(text())),
            ])
            .returns(200, "A page.")
            .errors(&[Code::NotFound, Code::ArchiveUnavailable]),
            Operation::post("/v1/recovery/archives/{name}", "recoverFromArchive", "Recovers materials from an archive")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, recovery::recover)
                .text("They are listed as archived, with their newest names, places and holds. Safe to retry.")
                .with([archive()])
                .example(json!({ "materials": [] }))
                .returns(200, "The result for each material.")
                .errors(&[Code::NotFound, Code::Upgrading, Code::ArchiveUnavailable]),
        ],
    }
}
