//! GeoJSON as QuPath, shapely, geopandas and cell segmenters write it.

use super::json_objects;
use crate::{
    collector::Collector,
    error::{ReadError, Result},
    feature::{Feature, NUCLEUS, derived_id, is_uuid},
    geometry::{Geometry, PLANE, Shape},
    properties::{self, OBJECT_TYPE, Properties, type_of_old_id},
};
use microtome_proto::limits::{ANNOTATIONS_MAX, CONTROL_BODY_LEN_MAX};
use serde::{
    Deserializer as _,
    de::{Error as _, MapAccess, Visitor},
};
use serde_json::{Deserializer, Map, Value, value::RawValue};
use std::{collections::BTreeMap, fmt, io::BufRead};

/// More do not fit into an annotation.
const MEMBERS_MAX: usize = 100_000;

/// Returns the id to store an object under, if the one in the file identifies it.
pub(crate) type OwnId<'a> = &'a dyn Fn(&str) -> Option<String>;

pub(crate) struct GeoJsonReader<'a> {
    pub(super) own_id: OwnId<'a>,
    pub(super) collector: &'a mut Collector,
}

impl GeoJsonReader<'_> {
    pub(super) fn read_file(&mut self, text: &mut dyn BufRead) -> Result<()> {
        let mut number = 0;
        json_objects::for_each(text, &mut |object| {
            number += 1;
            self.read_object(object, None).map_err(|error| error.in_object(number))
        })
    }

    pub(crate) fn read_stored(text: &str, id: &str, collector: &mut Collector) -> Result<()> {
        GeoJsonReader { own_id: &|id| is_uuid(id).then(|| id.to_ascii_lowercase()), collector }
            .read_object(text, Some(id))
    }

    fn read_object(&mut self, text: &str, stored_id: Option<&str>) -> Result<()> {
        let mut members = Members::of(text)?;
        let kind = members.take_text("type").unwrap_or_default();
        let given_id = members.take_text("id");
        let mut unread = Members::of(members.take("properties").filter(|text| *text != "[]").unwrap_or("{}"))?;
        let children = unread.take("childObjects");
        let mut properties = unread.into_values()?;
        properties::normalise(&mut properties);
        let id = self.identify(stored_id, given_id.as_deref(), &mut properties);

        if properties.get(OBJECT_TYPE).is_none_or(|kind| kind != "root") {
            let geometries = if kind.eq_ignore_ascii_case("Feature") || members.has("geometry") {
                read_geometries(members.take("geometry"))?
            } else if members.take("features") == Some("[]") {
                return Ok(());
            } else {
                geometries_of(&kind, std::mem::take(&mut members))?
            };
            if geometries.is_empty() {
                self.collector.report.skip("the object has no shape");
            }
            let mut nucleus = read_geometries(members.take(NUCLEUS))?.into_iter().next();
            members.take("bbox");
            let is_anonymous = id.is_none();
            let (id, other_members) = (id.map_or_else(|| id_of_content(text), Ok)?, members.into_values()?);
            let shared = std::iter::repeat_n((id, properties, other_members), geometries.len());
            for (geometry, (id, properties, other_members)) in geometries.into_iter().zip(shared) {
                self.collector.add(Feature {
                    id,
                    is_anonymous,
                    geometry,
                    nucleus: nucleus.take(),
                    properties,
                    other_members,
                })?;
            }
        }
        json_objects::for_each(&mut children.unwrap_or_default().as_bytes(), &mut |child| self.read_object(child, None))
    }

    /// geopandas moves the id into the properties.
    fn identify(&self, stored: Option<&str>, given: Option<&str>, properties: &mut Properties) -> Option<String> {
        let in_column = properties.get("id").and_then(Value::as_str).map(str::to_owned);
        if let Some(kind) = given.into_iter().chain(in_column.as_deref()).find_map(type_of_old_id) {
            properties.entry(OBJECT_TYPE).or_insert(kind.into());
        }
        let from_column = in_column.as_deref().and_then(self.own_id);
        let id = stored.map(str::to_owned).or_else(|| given.and_then(self.own_id)).or_else(|| from_column.clone());
        if (id.is_some() && id == from_column) || in_column.as_deref().and_then(type_of_old_id).is_some() {
            properties.remove("id");
        }
        id
    }
}

/// Stored annotations have such ids, so the way to derive them must stay.
fn id_of_content(text: &str) -> Result<String> {
    Ok(if text.len() > 2 * CONTROL_BODY_LEN_MAX {
        derived_id(text)
    } else {
        derived_id(&serde_json::from_str::<Value>(text)?.to_string())
    })
}

pub(crate) fn read_geometries(text: Option<&str>) -> Result<Vec<Geometry>> {
    let Some(text) = text.filter(|text| *text != "{}") else { return Ok(Vec::new()) };
    let mut members = Members::of(text)?;
    geometries_of(&members.take_text("type").unwrap_or_default(), members)
}

/// The areas of a collection become one geometry, which comes first.
pub(crate) fn geometries_of(kind: &str, mut members: Members<'_>) -> Result<Vec<Geometry>> {
    if kind.is_empty() {
        return Err(ReadError::invalid("it is not GeoJSON: an object has no \"type\""));
    }
    let [coordinates, collection, _] = ["coordinates", "geometries", "bbox"].map(|key| members.take(key));
    let other_members = members.into_values()?;
    let Some(collection) = collection else {
        return match coordinates.ok_or_else(|| ReadError::invalid(format!("a '{kind}' has no coordinates")))? {
            "[]" => Ok(Vec::new()),
            text => Ok(vec![Geometry { shape: Shape::read(kind, &mut Deserializer::from_str(text))?, other_members }]),
        };
    };
    let (mut polygons, mut shapes, mut plane) = (Vec::new(), Vec::new(), other_members.get(PLANE).cloned());
    json_objects::for_each(&mut collection.as_bytes(), &mut |text| {
        for mut part in read_geometries(Some(text))? {
            plane = plane.take().or(part.other_members.remove(PLANE));
            if part.shape.dimensions() == 2 {
                polygons.extend_from_slice(part.shape.polygons());
            } else {
                shapes.push(part.shape);
            }
        }
        if shapes.len() as u64 > ANNOTATIONS_MAX { Err(ReadError::slide_is_full()) } else { Ok(()) }
    })?;
    // Only its numbers are copied to each part.
    let plane = plane.map(|plane| {
        (
            PLANE.to_owned(),
            ["c", "z", "t"].into_iter().filter_map(|axis| Some((axis, plane[axis].as_i64()?))).collect::<Value>(),
        )
    });
    let area = (!polygons.is_empty()).then(|| Shape::of_polygons(polygons));
    Ok(area
        .into_iter()
        .chain(shapes)
        .map(|shape| Geometry { shape, other_members: plane.clone().into_iter().collect() })
        .collect())
}

/// The members of an object, still as text: a tree of values takes many times the memory.
#[derive(Default)]
pub(crate) struct Members<'a>(BTreeMap<String, &'a RawValue>);

impl<'a> Members<'a> {
    pub(crate) fn of(text: &'a str) -> Result<Self> {
        Ok(Deserializer::from_str(text).deserialize_map(Self::default())?)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    pub(crate) fn get(&self, key: &str) -> Option<&'a str> {
        self.0.get(key).map(|value| value.get()).filter(|text| *text != "null")
    }

    pub(crate) fn to_text(&self) -> Result<String> {
        Ok(serde_json::to_string(&self.0)?)
    }

    pub(crate) fn take(&mut self, key: &str) -> Option<&'a str> {
        self.0.remove(key).map(RawValue::get).filter(|text| *text != "null")
    }

    pub(crate) fn take_text(&mut self, key: &str) -> Option<String> {
        serde_json::from_str(self.take(key)?).ok()
    }

    fn into_values(self) -> Result<Map<String, Value>> {
        if self.0.iter().map(|(key, value)| key.len() + value.get().len()).sum::<usize>() > CONTROL_BODY_LEN_MAX {
            return Err(ReadError::too_large("the properties are larger than 1 MiB"));
        }
        self.0.into_iter().map(|(key, value)| Ok((key, serde_json::from_str(value.get())?))).collect()
    }
}

impl<'a> Visitor<'a> for Members<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> std::result::Result<Self, A::Error> {
        while let Some((key, value)) = map.next_entry()? {
            self.0.insert(key, value);
            if self.0.len() > MEMBERS_MAX {
                return Err(A::Error::custom(format!("an object has more than {MEMBERS_MAX} members")));
            }
        }
        Ok(self)
    }
}
