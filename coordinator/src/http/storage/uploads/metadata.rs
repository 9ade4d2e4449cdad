//! Reads the fields of a new material from the tus header `Upload-Metadata`.

use crate::http::validate::{bad_request, digits};
use axum::http::HeaderMap;
use microtome_proto::{Problem, material::CreateMaterial, tus};

/// The header's text in the API description.
pub(super) const DESCRIPTION: &str = "Pairs of a key and a base64 value, separated by commas: `filename`, `filetype`, \
    `population`, `blake3`, `space`, `key`, `case`, `private`, `expires_in_s`, `idle_expires_in_s`, `node`, `zone`, \
    `label`, `microtome_path` and `microtome_parts` (one on each line). All others are kept as the material's metadata.";

const NAME_DEFAULT: &str = "upload";

/// The keys of `Upload-Metadata` that become other fields of the material. All others are kept as its metadata, `node`, `zone` and
/// `label` too: a scanner may mean something else by them.
const RESERVED_KEYS: [&str; 13] = [
    "microtome_path",
    "microtome_parts",
    "filename",
    "name",
    "filetype",
    "blake3",
    "population",
    "space",
    "key",
    "case",
    "private",
    "expires_in_s",
    "idle_expires_in_s",
];

pub(super) fn text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

pub(super) fn parse_metadata(headers: &HeaderMap, size: u64) -> Result<CreateMaterial, Problem> {
    let metadata = text(headers, tus::METADATA).unwrap_or_default();
    let mut metadata = tus::parse_metadata(metadata).map_err(|error| bad_request(error.to_string()))?;
    let value = |key: &str| metadata.get(key).filter(|value| !value.is_empty()).cloned();
    let population = value("population").map(|text| {
        text.parse().map_err(|_| bad_request(format!("population in Upload-Metadata is '{text}': it must be a number")))
    });
    let seconds = |key: &str| match value(key) {
        None => Ok(None),
        Some(text) => digits(&text).map(Some).ok_or_else(|| {
            bad_request(format!("{key} in Upload-Metadata is '{text}': it must be a number of seconds"))
        }),
    };
    let private = value("private").map(|text| match text.to_ascii_lowercase().as_str() {
        "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        _ => Err(bad_request(format!("private in Upload-Metadata is '{text}': it must be true or false"))),
    });
    let case = value("case").map(|text| {
        text.parse().map_err(|_| bad_request(format!("case in Upload-Metadata is '{text}': it must be a case id")))
    });
    Ok(CreateMaterial {
        name: value("filename").or_else(|| value("name")).unwrap_or_else(|| NAME_DEFAULT.to_owned()),
        size,
        media_type: value("filetype"),
        blake3: value("blake3"),
        skip_if_stored: false,
        population: population.transpose()?,
        space: value("space"),
        key: value("key"),
        case: case.transpose()?,
        private: private.transpose()?,
        expires_in_s: seconds("expires_in_s")?,
        idle_expires_in_s: seconds("idle_expires_in_s")?,
        node: value("node"),
        zone: value("zone"),
        label: value("label").filter(|label| label.contains('=')),
        origin: None,
        identity: None,
        continues: None,
        user: None,
        // These keys have a prefix, because programs send `path` as metadata of their own.
        path: metadata.get("microtome_path").cloned(),
        parts: value("microtome_parts").unwrap_or_default().lines().map(str::to_owned).collect(),
        metadata: {
            metadata.retain(|key, _| !RESERVED_KEYS.contains(&key.as_str()));
            metadata
        },
    })
}
