//! Consistency checks of the API description.

use super::{
    document::{document, names_in_both},
    html_pages, tags,
};
use microtome_proto::Code;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Error codes that only occur in calls between servers.
const BETWEEN_SERVERS: &[Code] = &[Code::WrongCluster, Code::WrongAddress, Code::EncryptionNeeded];

#[test]
fn operations_are_unique_and_consistent() {
    let all_tags = tags::all();
    let operations: Vec<_> = all_tags.iter().flat_map(|tag| &tag.operations).collect();
    let ids: BTreeSet<_> = operations.iter().map(|operation| operation.id).collect();
    let addresses: BTreeSet<_> = operations.iter().map(|operation| (operation.method, operation.path)).collect();
    assert_eq!((ids.len(), addresses.len()), (operations.len(), operations.len()));
    for operation in &operations {
        let placeholders = operation.path.matches('{').count();
        let named =
            operation.parameters.iter().filter(|parameter| operation.path.contains(&format!("{{{}}}", parameter.name)));
        assert_eq!(named.count(), placeholders, "{}", operation.path);
        for link in operation.responses.iter().flat_map(|response| &response.links) {
            assert!(ids.contains(link.operation), "{} leads to {}", operation.id, link.operation);
        }
        let statuses: BTreeSet<_> = operation.responses.iter().map(|response| response.status).collect();
        assert_eq!(statuses.len(), operation.responses.len(), "{}: duplicate response status", operation.id);
    }
}

#[test]
fn each_error_code_is_listed_by_an_operation() {
    let all_tags = tags::all();
    let listed: Vec<_> =
        all_tags.iter().flat_map(|tag| &tag.operations).flat_map(|operation| &operation.codes).collect();
    let missing: Vec<_> =
        Code::ALL.iter().filter(|code| !listed.contains(code) && !BETWEEN_SERVERS.contains(code)).collect();
    assert!(missing.is_empty(), "no operation lists {missing:?}");
}

/// The document has one schema per name, so a type must have the same schema in requests and responses.
#[test]
fn request_and_response_schemas_agree() {
    for (name, read, written) in names_in_both(&tags::all()) {
        assert_eq!(read, written, "{name}");
    }
}

/// schemars numbers the second type of a name.
#[test]
fn no_two_types_share_a_name() {
    let document = document(&tags::all(), true);
    let schemas = document["components"]["schemas"].as_object().unwrap();
    for name in schemas.keys() {
        assert!(!schemas.contains_key(&format!("{name}2")), "the routes use two types that are named {name}");
    }
}

#[test]
fn texts_are_for_users_of_the_api() {
    let text = document(&tags::all(), true).to_string();
    assert!(!text.contains("[`") && !text.contains("crate::"), "a link into the sources is in the description");
    for code in Code::ALL {
        assert!(html_pages::problems().contains(&format!("id=\"{code}\"")), "{code}");
    }
    let pages = html_pages::operations(&tags::all());
    assert!(pages.contains("href=\"docs/problems#no_space\""));
    assert!(pages.contains("<code>running</code></td><td>Its program is running."), "a state has its meaning");
    for reference in pages.split("href=\"#").skip(1).filter_map(|rest| rest.split('"').next()) {
        assert!(pages.contains(&format!("id=\"{reference}\"")), "#{reference} leads nowhere");
    }
    assert!(!pages.contains("src=") && !pages.contains("@import"), "the pages must be self-contained");
}

#[test]
fn integers_have_a_maximum() {
    let document = document(&tags::all(), true);
    let id = document.pointer("/paths/~1v1~1coordinators~1{id}/delete/parameters/0/schema/maximum");
    assert_eq!(id.and_then(Value::as_u64), Some(u64::MAX));
    let own = document.pointer("/components/schemas/CreateMaterial/properties/size/maximum");
    assert_eq!(own.and_then(Value::as_u64), Some(1 << 40), "an explicit limit is kept");
}

#[test]
fn all_references_resolve() {
    fn references(value: &Value, found: &mut BTreeMap<String, usize>) {
        match value {
            Value::Object(fields) => fields.iter().for_each(|(name, value)| match (name.as_str(), value.as_str()) {
                ("$ref", Some(to)) => *found.entry(to.to_owned()).or_default() += 1,
                _ => references(value, found),
            }),
            Value::Array(items) => items.iter().for_each(|item| references(item, found)),
            _ => {}
        }
    }
    for checks_tokens in [true, false] {
        let document = document(&tags::all(), checks_tokens);
        let mut found = BTreeMap::new();
        references(&document, &mut found);
        assert!(found.len() > 20, "{found:?}");
        for reference in found.keys() {
            assert!(document.pointer(reference.trim_start_matches('#')).is_some(), "{reference}");
        }
    }
}
