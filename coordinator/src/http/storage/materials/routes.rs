//! `/v1/materials`.

use super::{copies, handlers, move_and_trash};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{conditions, idempotency_key, location, material, next, page},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Link, Operation, Parameter},
        },
        people::accounts::tokens,
        safekeeping::audit::clinical_data::Gives,
        storage::{
            deletions::{handlers::delete_material, routes::deletion_header},
            spaces,
        },
    },
};
use microtome_proto::{Code, deletion::DeleteOptions, material::Material, token::IssuedTicket};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Materials",
        text: "Stored files, their replicas and their desired replica counts.",
        operations: vec![
            list(),
            create(),
            show(),
            update(),
            move_to_case(),
            copies::find_route(),
            copies::follow_route(),
            count_results(),
            trash(),
            restore(),
            delete(),
            token(),
        ],
    }
}

fn list() -> Operation {
    Operation::get("/v1/materials", "listMaterials", "Lists materials, a page at a time")
        .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::list)
        .text("Only includes materials that the caller may read.")
        .with([
            spaces::routes::in_space("Filters by space."),
            Parameter::query(
                "where",
                "Filters by metadata, e.g. `batch=2412`. If repeated, all conditions must match.",
                SchemaRef::Inline(json!({ "type": "array", "items": { "type": "string", "pattern": "^[^=]+=" } })),
            ),
        ])
        .with(page())
        .returns(200, "A page.")
        .links([next("listMaterials")])
}

fn create() -> Operation {
    let text = "Reserves space on a node and returns a tus URL in `upload_url`. No upload is needed if the \
                answer is a stored file.";
    Operation::post("/v1/materials", "createMaterial", "Creates a material for upload")
        .handler(Requires::Cluster(Action::Upload), Gives::Recorded, handlers::create)
        .text(text)
        .with([idempotency_key()])
        .with(conditions())
        .example(json!({ "name": "slide.svs", "size": 0, "media_type": "image/tiff" }))
        .returns_json::<Material>(201, "The new material.")
        .required_headers([location("The material.")])
        .links(links())
        .returns_json::<Material>(200, "The material of this idempotency key, or a stored file: see `blake3`.")
        .required_headers([location("The material.")])
        .errors(&[
            Code::NotFound,
            Code::Conflict,
            Code::Gone,
            Code::PreconditionFailed,
            Code::HashMismatch,
            Code::Upgrading,
            Code::NoSpace,
            Code::QuotaExceeded,
        ])
}

fn links() -> [Link; 6] {
    let link = |name, operation| Link { name, operation, parameters: &[("path.id", "$response.body#/id")] };
    [
        link("show", "showMaterial"),
        link("update", "updateMaterial"),
        link("delete", "deleteMaterial"),
        link("token", "createMaterialToken"),
        link("file", "getFile"),
        link("upload", "showUpload"),
    ]
}

fn show() -> Operation {
    Operation::get("/v1/materials/{id}", "showMaterial", "Shows a material and its replicas")
        .handler(Requires::Material(Action::See), Gives::Recorded, handlers::show)
        .with([material()])
        .returns(200, "The material.")
        .with_version()
        .errors(&[Code::NotFound])
}

fn update() -> Operation {
    Operation::patch("/v1/materials/{id}", "updateMaterial", "Changes a material's name, replica count or expiry")
        .handler(Requires::Material(Action::Change), Gives::Recorded, handlers::update)
        .unless_changed()
        .text("Omitted fields are unchanged. Replicas are created or deleted in the background.")
        .with([material()])
        .example(json!({ "population": 2 }))
        .returns(200, "The updated material.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone])
}

fn move_to_case() -> Operation {
    Operation::put("/v1/materials/{id}/case", "moveMaterial", "Moves a material to another case")
        .handler(Requires::Material(Action::Move), Gives::Recorded, move_and_trash::move_to_case)
        .unless_changed()
        .text("It leaves its former case or space, together with its annotations and the outputs of its runs.")
        .with([material()])
        .example(json!({ "case": "case-1" }))
        .returns(200, "The moved material.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading])
}

fn count_results() -> Operation {
    Operation::get("/v1/materials/{id}/results", "countResults", "Counts the results that would go with a material")
        .handler(Requires::Material(Action::Delete), Gives::Nothing, move_and_trash::count_results)
        .with([material()])
        .returns(200, "What trashing or deleting it would do now.")
        .errors(&[Code::NotFound])
}

fn trash() -> Operation {
    Operation::post("/v1/materials/{id}/trash", "trashMaterial", "Moves a material to the trash")
        .handler(Requires::Material(Action::Delete), Gives::Recorded, move_and_trash::trash)
        .text("Does what `DELETE` does to a complete file, and answers with the file. Its `deletion` is absent if that was final.")
        .with([material()])
        .returns(200, "The material.")
        .errors(&[Code::NotFound, Code::Conflict, Code::OnHold, Code::Gone, Code::Upgrading])
}

fn restore() -> Operation {
    Operation::post("/v1/materials/{id}/restore", "restoreMaterial", "Takes a material out of the trash")
        .handler(Requires::Material(Action::Delete), Gives::Recorded, move_and_trash::restore)
        .with([material()])
        .returns(200, "The material.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading])
}

fn delete() -> Operation {
    Operation::delete("/v1/materials/{id}", "deleteMaterial", "Deletes a material")
        .handler(Requires::Material(Action::Delete), Gives::Nothing, delete_material)
        .text("Unless the trash keeps it, its replicas are deleted in the background, also on nodes that are offline now.")
        .with([material()])
        .with(Parameter::fields_of::<DeleteOptions>())
        .returns_empty(202, "The material was deleted.")
        .optional_headers([deletion_header()])
        .errors(&[Code::NotFound, Code::Conflict, Code::OnHold, Code::Gone])
}

fn token() -> Operation {
    let text = "The ticket gives what its scope says, and no more than its maker may. Only a service account, or whoever may share the material, \
                gets one for somebody else. That of another reader ends with their session. \
                Returns `conflict` if authentication is off.";
    Operation::post("/v1/materials/{id}/tokens", "createMaterialToken", "Makes a ticket that reads one material")
        .handler(Requires::Material(Action::Delegate), Gives::Nothing, tokens::create)
        .text(text)
        .with([material()])
        .example(json!({ "scope": ["pixels"], "expires_in_s": 300 }))
        .returns_json::<IssuedTicket>(201, "The ticket.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading])
}
