//! Generates the Rust client's `generated_requests.rs` from the OpenAPI description, and checks that the file is up to date.

use super::{document::document, tags};
use serde_json::Value;
use std::{collections::BTreeSet, env, fs, path::Path};

const HEADER: &str = "\
//! The requests of the public API. Generated from the OpenAPI description by `cargo xtask generate`. Do not edit.

use crate::{ClientError, transport::{Call, segment}};
use reqwest::Method;
use serde::Serialize;
use std::fmt::Display;
";

#[test]
fn the_generated_client_requests_are_up_to_date() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../client/src");
    let (file, used) = (folder.join("generated_requests.rs"), used_functions(&folder));
    let mut expected = HEADER.to_owned();
    for (path, methods) in document(&tags::all(), true)["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let name = snake_case(operation["operationId"].as_str().unwrap());
            if used.contains(&name) {
                expected += &function(&name, &method.to_uppercase(), path, operation);
            }
        }
    }
    if env::var_os("MICROTOME_GENERATE").is_some() {
        fs::write(&file, &expected).unwrap();
    }
    assert!(
        fs::read_to_string(file).unwrap() == expected,
        "client/src/generated_requests.rs: run 'cargo xtask generate'"
    );
}

/// The names that follow `generated_requests::` in the client's source.
fn used_functions(folder: &Path) -> BTreeSet<String> {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
    let sources: String = files.map(|path| fs::read_to_string(path).unwrap()).collect();
    sources.split("generated_requests::").skip(1).filter_map(|rest| Some(rest.split_once('(')?.0.to_owned())).collect()
}

fn function(name: &str, method: &str, path: &str, operation: &Value) -> String {
    let parameters: Vec<_> = path.split('{').skip(1).map(|rest| rest.split_once('}').unwrap().0).collect();
    let mut arguments: Vec<_> = parameters.iter().map(|name| format!("{name}: impl Display")).collect();
    let encoded: String = parameters.iter().map(|name| format!(", {name} = segment({name})")).collect();
    let url = if parameters.is_empty() { format!("\"{path}\"") } else { format!("format!(\"{path}\"{encoded})") };
    let (mut call, mut returned) = (format!("Call::new(Method::{method}, {url})"), "Call");
    if operation["requestBody"]["content"]["application/json"].is_object() {
        arguments.push("body: &impl Serialize".to_owned());
        (call, returned) = (format!("{call}.json(body)"), "Result<Call, ClientError>");
    }
    let (summary, arguments) = (operation["summary"].as_str().unwrap(), arguments.join(", "));
    format!("\n/// {summary}.\npub(crate) fn {name}({arguments}) -> {returned} {{ {call} }}\n")
}

fn snake_case(name: &str) -> String {
    name.chars()
        .map(|letter| if letter.is_uppercase() { format!("_{}", letter.to_lowercase()) } else { letter.to_string() })
        .collect()
}
