//! Original files and slide metadata.

use super::{
    image_routes::{self, SLIDE_ERRORS, selection},
    redirects, shape_routes,
};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{count, material, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{
    Code,
    slide::{DicomInstanceList, SlideDescription, SlideFileList},
};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Files and slides",
        text: "The original file as uploaded, and the metadata of the slide or the shapes in it.",
        operations: [
            file(),
            head(),
            slide_files(),
            slide_file(),
            slide_zip(),
            dicom_instances(),
            dicom_instance(),
            slide("/v1/materials/{id}/slide", "getSlide", "Describes the slide in a material"),
            slide("/tiles/{id}/tiles.json", "getTilesDescription", "Returns the same description under the tile path")
                .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::tile)
                .router_path("/tiles/{id}/{*rest}"),
            icc_profile(),
            associated(),
        ]
        .into_iter()
        .chain(shape_routes::operations())
        .collect(),
    }
}

/// Adds range and conditional requests.
fn with_ranges(operation: Operation) -> Operation {
    operation
        .with_etag()
        .with([
            Parameter::header("Range", "The requested range, `bytes=FIRST-LAST`.", SchemaRef::Inline(text()))
                .example("bytes=0-1023"),
            Parameter::header("If-Range", "The range applies only if this `ETag` matches.", SchemaRef::Inline(text())),
        ])
        .on_nodes()
        .errors(&[Code::RangeNotSatisfiable])
}

pub(crate) fn download() -> Parameter {
    let text = "Whether browsers should save a file that they could display.";
    Parameter::query("download", text, SchemaRef::Inline(json!({ "type": "boolean", "default": false })))
}

fn file() -> Operation {
    let operation =
        Operation::get("/v1/materials/{id}/file", "getFile", "Downloads the original file or a range of it")
            .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
            .text(
                "Browsers display PDF files, images and plain text in a sandbox. They save all other files, \
                 and any file requested with `download=true`.",
            )
            .with([material(), download()])
            .returns_bytes(206, "The requested range.", &["*/*"])
            .required_headers([("Content-Range", "The range and the total size.", text())])
            .returns_bytes(200, "The entire file.", &["*/*"])
            .required_headers([
                ("Content-Disposition", "The file name.", text()),
                ("Accept-Ranges", "Range requests are supported.", json!({ "const": "bytes" })),
                ("Last-Modified", "When the material was created.", text()),
            ]);
    with_ranges(operation)
}

fn head() -> Operation {
    let operation = Operation::head("/v1/materials/{id}/file", "headFile", "Returns the original's length and ETag")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .with([material(), download()])
        .returns_empty(200, "The same headers as for GET.")
        .required_headers([("Content-Length", "File size in bytes.", count())]);
    with_ranges(operation)
}

fn slide_files() -> Operation {
    Operation::get("/v1/materials/{id}/files", "listSlideFiles", "Lists the files of a slide that has several")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .with([material()])
        .returns_json::<SlideFileList>(200, "The files in the material's uncompressed ZIP or tar archive.")
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn slide_file() -> Operation {
    let path = SchemaRef::Inline(json!({ "type": "string", "minLength": 1 }));
    let operation =
        Operation::get("/v1/materials/{id}/files/{path}", "getSlideFile", "Downloads one of a slide's files")
            .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material_part)
            .router_path("/v1/materials/{id}/files/{*path}")
            .with([material(), Parameter::path("path", "As listed. Its slashes need no escaping.", path, "a.mrxs")])
            .with([download()])
            .returns_bytes(206, "The requested range.", &["application/octet-stream"])
            .returns_bytes(200, "The entire file.", &["application/octet-stream"]);
    with_ranges(operation).errors(SLIDE_ERRORS)
}

fn slide_zip() -> Operation {
    let operation = Operation::get("/v1/materials/{id}/files.zip", "getSlideZip", "Downloads a slide's files as a ZIP")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .text("For slides that were uploaded as a tar file, as the web page does.")
        .with([material(), download()])
        .returns_bytes(206, "The requested range.", &["application/zip"])
        .returns_bytes(200, "The entire ZIP.", &["application/zip"]);
    with_ranges(operation).errors(SLIDE_ERRORS)
}

fn dicom_instances() -> Operation {
    Operation::get(
        "/v1/materials/{id}/dicom",
        "listDicomInstances",
        "Lists the DICOM instances of a slide of any format",
    )
    .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
    .with([material()])
    .returns_json::<DicomInstanceList>(200, "The levels, the label and the overview.")
    .on_nodes()
    .errors(SLIDE_ERRORS)
}

fn dicom_instance() -> Operation {
    let uid = SchemaRef::Inline(json!({ "type": "string", "pattern": "^[0-9][0-9.]*$" }));
    Operation::get("/v1/materials/{id}/dicom/{uid}", "getDicomInstance", "Downloads an instance as a DICOM file")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material_part)
        .with([material(), Parameter::path("uid", "As listed.", uid, "2.25.1"), download()])
        .returns_bytes(200, "The original file, or one with JPEG frames.", &["application/dicom"])
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn slide(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    Operation::get(path, id, summary)
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .with([material()])
        .with(selection())
        .with([Parameter::query(
            "holes",
            "Whether to search for tiles that the file lacks.",
            SchemaRef::Inline(json!({ "type": "boolean" })),
        )])
        .with([Parameter::query(
            "calibration",
            "Whether to find the colour of the glass and the mask of the tissue.",
            SchemaRef::Inline(json!({ "type": "boolean" })),
        )])
        .returns_json::<SlideDescription>(
            200,
            "Size, levels, tiles, resolution, channels, associated images, ICC profile.",
        )
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn icc_profile() -> Operation {
    Operation::get("/v1/materials/{id}/icc", "getIccProfile", "Returns the slide's ICC profile")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .with([material()])
        .with(selection())
        .returns_bytes(200, "The profile as stored in the file.", &["application/vnd.iccprofile"])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
        .errors(&[Code::NoIccProfile])
}

fn associated() -> Operation {
    let name = json!({ "type": "string", "minLength": 1 });
    let text = "A suffix (`label.png`) or `Accept` chooses between JPEG and PNG.";
    Operation::get("/v1/materials/{id}/associated/{name}", "getAssociated", "Returns an associated image")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material_part)
        .text(text)
        .with([
            material(),
            Parameter::path("name", "`label`, `macro`, `thumbnail`, …", SchemaRef::Inline(name), "thumbnail"),
            image_routes::colours(),
        ])
        .returns_bytes(200, "The image.", &["image/jpeg", "image/png"])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}
