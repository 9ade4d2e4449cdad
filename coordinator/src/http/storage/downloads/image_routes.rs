//! Tiles, Deep Zoom, the IIIF Image API and regions.

use super::redirects;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{location, material, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::Code;
use serde_json::{Value, json};

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Pixels",
        text: "Tiles, Deep Zoom, IIIF and regions, read from the original on demand.",
        operations: vec![tile(), descriptor(), deep_zoom(), service(), info(), iiif_image(), region()],
    }
}

/// The colour conversion parameter.
pub(crate) fn colours() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "type": "string", "enum": ["srgb"] }));
    Parameter::query("icc", "`srgb` converts the pixels using the slide's ICC profile.", schema)
}

/// The parameters that choose among a file's images, focal planes, time points and channels.
pub(crate) fn selection() -> [Parameter; 4] {
    let index =
        |name, text| Parameter::query(name, text, SchemaRef::Inline(json!({ "type": "integer", "minimum": 0 })));
    let channels = "The channels to show, with commas between them, or `none`. Each is `INDEX[:RRGGBB][:MIN-MAX]`: its \
                    index from 0, its colour, and the values that are black and fully coloured. Defaults to the first six.";
    [
        index("image", "The index of an image in the file. Defaults to 0."),
        index("z", "The focal plane, from 0. Defaults to the middle or focused one."),
        index("t", "The time point. Defaults to 0."),
        Parameter::query("channels", channels, SchemaRef::Inline(text())),
    ]
}

fn index(name: &'static str, text: &'static str) -> Parameter {
    Parameter::path(name, text, SchemaRef::Inline(json!({ "type": "integer", "minimum": 0 })), 0)
}

fn choice(name: &'static str, text: &'static str, of: &[&str]) -> Parameter {
    let first = of.first().copied().unwrap_or_default();
    Parameter::path(name, text, SchemaRef::Inline(json!({ "type": "string", "enum": of })), first)
}

fn tile_source_header() -> (&'static str, &'static str, Value) {
    let text = "Whether the tile was copied from the file or rendered.";
    ("Microtome-Tile", text, json!({ "enum": ["native", "rendered"] }))
}

fn preview() -> Parameter {
    let text = "The tile is a thumbnail, or is fetched ahead. In a level of up to 4,096 pixels, the audit log then records a thumbnail and no viewing.";
    Parameter::query("preview", text, SchemaRef::Inline(json!({ "type": "boolean" })))
}

fn tile() -> Operation {
    Operation::get("/tiles/{id}/{level}/{column}_{row}.jpg", "getTile", "Returns a tile of the file's native grid")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::tile)
        .router_path("/tiles/{id}/{*rest}")
        .text("Baseline JPEG tiles are passed through without decoding.")
        .with([
            material(),
            index("level", "The level; 0 is the largest."),
            index("column", "The tile's column."),
            index("row", "The tile's row."),
            colours(),
            preview(),
        ])
        .with(selection())
        .returns_bytes(200, "The tile.", &["image/jpeg"])
        .required_headers([tile_source_header()])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn grid() -> [Parameter; 3] {
    let size = json!({ "type": "integer", "minimum": 32, "maximum": 2048 });
    let overlap = json!({ "type": "integer", "minimum": 0, "maximum": 64, "default": 0 });
    [
        Parameter::query(
            "tile_size",
            "Tile size in pixels. Defaults to the file's tile size.",
            SchemaRef::Inline(size),
        ),
        Parameter::query(
            "overlap",
            "Overlap with each neighbouring tile in pixels, at most half a tile.",
            SchemaRef::Inline(overlap),
        ),
        colours(),
    ]
}

fn descriptor() -> Operation {
    Operation::get("/dzi/{id}.dzi", "getDeepZoom", "Returns the Deep Zoom descriptor")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::deep_zoom)
        .router_path("/dzi/{name}")
        .with([material()])
        .with(grid())
        .with(selection())
        .returns_bytes(200, "The descriptor.", &["application/xml"])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn deep_zoom() -> Operation {
    let path = "/dzi/{id}_files/{level}/{column}_{row}.{format}";
    Operation::get(path, "getDeepZoomTile", "Returns a Deep Zoom tile")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::deep_zoom_tile)
        .router_path("/dzi/{name}/{*rest}")
        .with([
            material(),
            index("level", "The level; the last is the largest, level 0 one pixel."),
            index("column", "The tile's column."),
            index("row", "The tile's row."),
            choice("format", "The image format.", &["jpg", "jpeg", "png"]),
        ])
        .with([preview()])
        .with(grid())
        .with(selection())
        .returns_bytes(200, "The tile.", &["image/jpeg", "image/png"])
        .required_headers([tile_source_header()])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn version() -> Parameter {
    choice("version", "The version of the IIIF Image API.", &["3", "2"])
}

fn service() -> Operation {
    Operation::get("/iiif/{version}/{id}", "getIiifService", "Redirects to the image service's info.json")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::iiif)
        .with([version(), material()])
        .returns_empty(303, "Redirect to info.json.")
        .required_headers([location("The info.json.")])
        .on_nodes()
}

fn info() -> Operation {
    Operation::get("/iiif/{version}/{id}/info.json", "getIiifInfo", "Describes the slide as a IIIF image service")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::iiif_rest)
        .router_path("/iiif/{version}/{id}/{*rest}")
        .with([version(), material()])
        .with(selection())
        .response(
            200,
            "The image information; `Accept` chooses between JSON and JSON-LD.",
            &["application/json", "application/ld+json"],
            SchemaRef::Inline(
                json!({ "type": "object", "required": ["@context", "protocol", "width", "height", "profile"] }),
            ),
        )
        .optional_headers([("Link", "The JSON-LD context of plain JSON.", text())])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

fn iiif_image() -> Operation {
    let path = "/iiif/{version}/{id}/{region}/{size}/{rotation}/{quality}.{format}";
    let schema = |pattern: &str| SchemaRef::Inline(json!({ "type": "string", "pattern": pattern }));
    let about = "IIIF Image API 3.0 and 2.1 at level 2, with mirroring. A request that matches a native tile \
                 passes it through. As the API requires, malformed or out-of-bounds requests return 400, and \
                 upscaling returns 501.";
    Operation::get(path, "getIiifPicture", "Returns a region of the slide, scaled and rotated")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::iiif_rest)
        .router_path("/iiif/{version}/{id}/{*rest}")
        .text(about)
        .with([
            version(),
            material(),
            Parameter::path(
                "region",
                "`full`, `square`, `x,y,w,h` or `pct:x,y,w,h`.",
                schema(r"^(full|square|[0-9]{1,9}(,[0-9]{1,9}){3}|pct:[0-9]{1,2}(,[0-9]{1,2}){3})$"),
                "full",
            ),
            Parameter::path(
                "size",
                "`max`, `w,`, `,h`, `pct:n`, `w,h` or `!w,h`; `full` in version 2, `^` before it in version 3.",
                schema(r"^(max|!?[0-9]{1,5},[0-9]{1,5}|[0-9]{1,5},|,[0-9]{1,5}|pct:[0-9]{1,2})$"),
                "64,",
            ),
            Parameter::path(
                "rotation",
                "0, 90, 180 or 270; a leading `!` mirrors the image first.",
                schema("^!?(0|90|180|270)$"),
                "0",
            ),
            choice("quality", "The colours.", &["default", "color", "gray", "bitonal"]),
            choice("format", "The image format.", &["jpg", "png"]),
            colours(),
        ])
        .with(selection())
        .returns_bytes(200, "The image.", &["image/jpeg", "image/png"])
        .required_headers([tile_source_header(), ("Link", "The canonical address and the profile.", text())])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
        .errors(&[Code::NotImplemented])
}

fn region() -> Operation {
    let number = |name, text, from: i64, to: i64| {
        let schema = json!({ "type": "integer", "minimum": from, "maximum": to });
        Parameter::query(name, text, SchemaRef::Inline(schema))
    };
    let side = i64::from(u32::MAX);
    let format =
        json!({ "type": "string", "enum": ["jpg", "jpeg", "png", "raw", "npy", "tiff", "tif"], "default": "jpg" });
    let bits = "16 gives the stored values of each selected channel, by default all, as `raw`, `npy`, `png` or `tiff`. \
                Areas outside the slide are then 0. `tiff` always has 16.";
    Operation::get("/regions/{id}", "getRegion", "Returns a region of a level")
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .text(
            "Like OpenSlide's read_region. Limited to 64 Mi pixels, and to 65,535 per side for JPEG. Areas \
             outside the slide are white. Unknown query parameters are refused.",
        )
        .with([
            material(),
            number("w", "Width in pixels of the result.", 1, side).required(64),
            number("h", "Height in pixels of the result.", 1, side).required(64),
            number("level", "The level; 0 is the largest.", 0, side),
            Parameter::query(
                "mpp",
                "Microns per pixel of the result, instead of `level`. At least half of the slide's own.",
                SchemaRef::Inline(json!({ "type": "number", "exclusiveMinimum": 0 })),
            ),
            Parameter::query(
                "at",
                "Up to 256 corners instead of `x` and `y`, as `X,Y;X,Y`, for `raw` and `npy`.",
                SchemaRef::Inline(json!({ "type": "string" })),
            ),
            number("x", "Left edge in pixels of level 0.", i64::MIN, i64::MAX),
            number("y", "Upper edge in pixels of level 0.", i64::MIN, i64::MAX),
            Parameter::query("format", "`raw` has no header, and is little-endian.", SchemaRef::Inline(format)),
            Parameter::query("bits", bits, SchemaRef::Inline(json!({ "type": "integer", "enum": [8, 16] }))),
            colours(),
        ])
        .with(selection())
        .returns_bytes(200, "The pixels.", &["image/jpeg", "image/png", "image/tiff", "application/octet-stream"])
        .required_headers([
            ("Microtome-Width", "Width in pixels.", json!({ "type": "integer" })),
            ("Microtome-Height", "Height in pixels.", json!({ "type": "integer" })),
            ("Microtome-Samples", "Samples per pixel.", json!({ "type": "integer" })),
        ])
        .with_etag()
        .on_nodes()
        .errors(SLIDE_ERRORS)
}

/// Errors of operations that read a file as a slide.
pub(crate) const SLIDE_ERRORS: &[Code] = &[
    Code::OutsideSlide,
    Code::TooLarge,
    Code::NotASlide,
    Code::UnsupportedSlide,
    Code::DamagedSlide,
    Code::BadIccProfile,
    Code::TooManyRequests,
];
