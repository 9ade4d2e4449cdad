//! The one way to give new fields to a released struct.
//!
//! Programs build [`Material`](crate::material::Material), [`Case`](crate::account::Case) and their requests with struct
//! literals, which a new field would break. Such a struct gets one `#[non_exhaustive]` companion for all later fields,
//! and [`Extended`] sends the two as one JSON object.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned, de::Error as _};
use serde_json::{Map, Value};
use std::{
    borrow::Cow,
    ops::{Deref, DerefMut},
};

/// A released struct with the fields that were added since.
///
/// Unknown fields are refused if `Base` refuses them. `Added` needs `#[serde(default)]`, because older programs do not
/// send its fields, and must not use `#[serde(flatten)]`.
///
/// ```
/// use microtome_proto::{Extended, material::PatchMaterial};
///
/// #[derive(Default, serde::Deserialize)]
/// #[serde(default)]
/// #[non_exhaustive]
/// pub struct PatchMaterialAdditions {
///     pub stain: Option<String>,
/// }
///
/// let body = r#"{"name": "A1.svs", "stain": "HE"}"#;
/// let patch: Extended<PatchMaterial, PatchMaterialAdditions> = serde_json::from_str(body)?;
/// assert_eq!(patch.name.as_deref(), Some("A1.svs"));
/// assert_eq!(patch.added.stain.as_deref(), Some("HE"));
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Extended<Base, Added> {
    /// The released fields.
    #[serde(flatten)]
    pub base: Base,
    /// The later ones.
    #[serde(flatten)]
    pub added: Added,
}

impl<Base, Added> Extended<Base, Added> {
    /// Joins the two parts.
    pub const fn new(base: Base, added: Added) -> Self {
        Self { base, added }
    }
}

impl<Base, Added> Deref for Extended<Base, Added> {
    type Target = Base;

    fn deref(&self) -> &Base {
        &self.base
    }
}

impl<Base, Added> DerefMut for Extended<Base, Added> {
    fn deref_mut(&mut self) -> &mut Base {
        &mut self.base
    }
}

impl<'de, Base: DeserializeOwned, Added: Deserialize<'de>> Deserialize<'de> for Extended<Base, Added> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // A flattened `Base` would lose its `deny_unknown_fields`, and a misspelt field would be dropped in silence.
        #[derive(Deserialize)]
        #[serde(expecting = "an object")]
        struct Parts<Added> {
            #[serde(flatten)]
            added: Added,
            #[serde(flatten)]
            rest: Map<String, Value>,
        }
        let parts = Parts::deserialize(deserializer)?;
        let base = Base::deserialize(Value::Object(parts.rest)).map_err(D::Error::custom)?;
        Ok(Self::new(base, parts.added))
    }
}

/// The schema keeps the name of `Base`, from which other programs have generated their types.
impl<Base: JsonSchema, Added: JsonSchema> JsonSchema for Extended<Base, Added> {
    fn schema_name() -> Cow<'static, str> {
        Base::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        format!("{} with {}", Base::schema_id(), Added::schema_id()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = Base::json_schema(generator);
        if let Some(Value::Object(added)) = Added::json_schema(generator).remove("properties")
            && let Some(Value::Object(properties)) = schema.get_mut("properties")
        {
            properties.extend(added);
        }
        schema
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::material::{CreateMaterial, Material, PatchMaterial};
    use serde_json::{from_value, json};

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(default)]
    struct Additions {
        #[serde(skip_serializing_if = "Option::is_none")]
        stain: Option<String>,
    }

    #[test]
    fn older_and_newer_programs_read_each_others_materials() {
        let older = json!({
            "id": "m-0123456789abc", "name": "A1.svs", "size": 1, "media_type": "image/tiff", "state": "ready",
            "population": 1, "population_live": 1, "replicas": [], "created_at": crate::Timestamp::now(),
            "space": "scans", "view": "/view",
        });
        let mut material: Extended<Material, Additions> = from_value(older.clone()).unwrap();
        assert_eq!(json!(material), older);

        material.added.stain = Some("HE".to_owned());
        let mut newer = json!(material);
        assert_eq!(newer["stain"], "HE");
        newer["of_a_later_version"] = json!(true);
        assert_eq!(from_value::<Material>(newer.clone()).unwrap(), material.base);
        assert_eq!(from_value::<Extended<Material, Additions>>(newer).unwrap(), material);
    }

    #[test]
    fn a_request_still_refuses_unknown_fields_and_tells_null_from_missing() {
        let patch = from_value::<Extended<PatchMaterial, Additions>>;
        assert!(patch(json!({ "stian": "HE" })).unwrap_err().to_string().contains("unknown field `stian`"));
        let accepted = patch(json!({ "stain": "HE", "expires_in_s": null })).unwrap();
        assert_eq!(accepted.expires_in_s, Some(None));
        assert_eq!(accepted.idle_expires_in_s, None);
    }

    #[test]
    fn the_schema_only_gains_the_new_fields() {
        let mut expected = schemars::schema_for!(CreateMaterial).to_value();
        expected["properties"]["stain"] = json!({ "type": ["string", "null"] });
        assert_eq!(schemars::schema_for!(Extended<CreateMaterial, Additions>).to_value(), expected);
    }
}
