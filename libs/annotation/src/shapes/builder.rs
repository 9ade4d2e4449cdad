//! Builds the index in one pass over the file.

use super::{
    Bounds, Entry, GROUP_LEN, Kind, Role, ShapeIndex,
    paths::{self, Path, STEPS_PER_PIXEL},
    property_store::PropertyStore,
};
use crate::{
    SeekRead,
    error::{ReadError, Result},
    feature::NUCLEUS,
    formats::{
        self,
        geojson::{Members, geometries_of, read_geometries},
        json_objects,
    },
    geometry::{Point, Shape},
    properties::{self, CLASS, COLOUR, NAME, OBJECT_TYPE, Properties, type_of_old_id},
};
use microtome_proto::{
    limits::{CONTROL_BODY_LEN_MAX, SHAPE_CLASSES_MAX, SHAPE_FILE_LEN_MAX},
    shapes::{ShapeClass, ShapeCounts},
};
use serde_json::Value;
use std::{cmp::Reverse, collections::HashMap};

/// Entries are sorted into rows of this height, in pixels.
const ROW_HEIGHT: i32 = 512;
const NAME_CHARS_MAX: usize = 200;
const NAME_OVERHEAD: usize = 64;
/// The properties that decide how a shape is drawn.
const STYLE_KEYS: [&str; 5] = [CLASS, COLOUR, "colorRGB", OBJECT_TYPE, "object_type"];
const STYLES_MAX: usize = 4096;
const STYLE_LEN_MAX: usize = 1024;

#[derive(Clone, Copy)]
struct Style {
    class: u16,
    paint: u32,
    is_annotation: bool,
}

struct Builder {
    index: ShapeIndex,
    memory_max: usize,
    objects: u32,
    keeps_properties: bool,
    class_numbers: HashMap<String, u16>,
    /// By the text of their properties, which most cells share.
    styles: HashMap<String, Style>,
}

impl ShapeIndex {
    /// Reads GeoJSON in any form that an import takes. Properties are kept until they take a third of `memory_max`.
    ///
    /// # Errors
    /// Fails if the file is not valid GeoJSON, or if the index would take more than `memory_max` bytes.
    pub fn read(file: &mut dyn SeekRead, memory_max: u32) -> Result<Self> {
        let index = Self {
            counts: ShapeCounts::default(),
            entries: Vec::new(),
            groups: Vec::new(),
            paths: Vec::new(),
            names: HashMap::new(),
            names_len: 0,
            properties: PropertyStore::default(),
        };
        let memory_max = memory_max as usize;
        let mut builder = Builder {
            index,
            memory_max,
            objects: 0,
            keeps_properties: true,
            class_numbers: HashMap::new(),
            styles: HashMap::new(),
        };
        formats::unpack(file, SHAPE_FILE_LEN_MAX, &mut |text| {
            if !matches!(formats::next_sign(text)?, Some(b'{' | b'[')) {
                return Err(ReadError::invalid("it is not GeoJSON"));
            }
            let mut number = 0;
            json_objects::for_each(text, &mut |object| {
                number += 1;
                builder.add_object(object).map_err(|error| error.in_object(number))
            })
        })?;
        Ok(builder.finish())
    }
}

impl Builder {
    fn add_object(&mut self, text: &str) -> Result<()> {
        let mut members = Members::of(text)?;
        let kind = members.take_text("type").unwrap_or_default();
        let old_type = members.take_text("id").and_then(|id| type_of_old_id(&id));
        let properties_text = members.take("properties").filter(|text| *text != "[]").unwrap_or("{}");
        let mut properties = Members::of(properties_text)?;
        let children = properties.take("childObjects");
        let is_root = old_type == Some("root")
            || properties.get(OBJECT_TYPE).or(properties.get("object_type")) == Some("\"root\"");
        let is_collection = members.take("features") == Some("[]");
        if !is_root && !is_collection {
            let nucleus = read_geometries(members.take(NUCLEUS))?;
            let geometries = if kind.eq_ignore_ascii_case("Feature") || members.has("geometry") {
                read_geometries(members.take("geometry"))?
            } else {
                geometries_of(&kind, members)?
            };
            let style = self.style_of(&properties, old_type)?;
            let shapes_before = self.index.entries.len();
            let mut nucleus: Vec<Path> = nucleus.iter().flat_map(|part| rings(part.shape.paths())).collect();
            for geometry in &geometries {
                self.add_parts(&geometry.shape, &mut nucleus, style)?;
            }
            if self.index.entries.len() == shapes_before {
                self.index.counts.left_out += 1;
            } else if children.is_some() {
                self.describe_object(&properties, &properties.to_text()?, style)?;
            } else {
                self.describe_object(&properties, properties_text, style)?;
            }
        }
        json_objects::for_each(&mut children.unwrap_or_default().as_bytes(), &mut |child| self.add_object(child))
    }

    fn describe_object(&mut self, properties: &Members<'_>, text: &str, style: Style) -> Result<()> {
        if text.len() > CONTROL_BODY_LEN_MAX {
            return Err(ReadError::too_large("the properties are larger than 1 MiB"));
        }
        if style.is_annotation
            && let Some(name) = properties.get(NAME)
        {
            let name = name_of(&serde_json::from_str(name)?);
            self.index.names_len += name.len() + NAME_OVERHEAD;
            self.index.names.insert(self.objects, name);
        }
        self.objects += 1;
        if self.keeps_properties {
            self.index.properties.add(text)?;
            self.keeps_properties = self.index.properties.memory_len() < self.memory_max / 3;
        }
        Ok(())
    }

    fn style_of(&mut self, properties: &Members<'_>, old_type: Option<&str>) -> Result<Style> {
        let texts = STYLE_KEYS.map(|key| properties.get(key).unwrap_or_default());
        let key = texts.join("\0") + old_type.unwrap_or_default();
        if let Some(style) = self.styles.get(&key) {
            return Ok(*style);
        }
        if key.len() > CONTROL_BODY_LEN_MAX {
            return Err(ReadError::too_large("the properties are larger than 1 MiB"));
        }
        let mut values = Properties::new();
        for (name, text) in STYLE_KEYS.into_iter().zip(texts).filter(|(_, text)| !text.is_empty()) {
            values.insert(name.to_owned(), serde_json::from_str(text)?);
        }
        properties::normalise(&mut values);
        let values = Value::Object(values);
        let class = self.class_number(&values[CLASS])?;
        let paint = match colour_of(&values[COLOUR]) {
            Some([red, green, blue]) => u32::from_be_bytes([0, red, green, blue]) * 2 + 1,
            None => u32::from(class) * 2,
        };
        let is_annotation = values[OBJECT_TYPE].as_str().or(old_type).unwrap_or("annotation") == "annotation";
        let style = Style { class, paint, is_annotation };
        if self.styles.len() < STYLES_MAX && key.len() <= STYLE_LEN_MAX {
            self.styles.insert(key, style);
        }
        Ok(style)
    }

    fn class_number(&mut self, class: &Value) -> Result<u16> {
        let name = name_of(class.get(NAME).unwrap_or(&class["names"]));
        let classes = &mut self.index.counts.classes;
        let number = *self.class_numbers.entry(name.clone()).or_insert(classes.len() as u16);
        if usize::from(number) == SHAPE_CLASSES_MAX {
            return Err(ReadError::too_large(format!("it has more than {SHAPE_CLASSES_MAX} classes")));
        }
        if usize::from(number) == classes.len() {
            classes.push(ShapeClass::default());
        }
        let known = &mut classes[usize::from(number)];
        known.name = name;
        known.colour = known.colour.or(colour_of(&class[COLOUR]));
        Ok(number)
    }

    /// The first part takes the nucleus.
    fn add_parts(&mut self, shape: &Shape, nucleus: &mut Vec<Path>, style: Style) -> Result<()> {
        for polygon in shape.polygons() {
            self.add_shape(Kind::Area, rings(polygon.iter().map(Vec::as_slice)), nucleus, style)?;
        }
        if shape.dimensions() == 1 {
            for line in shape.paths() {
                self.add_shape(Kind::Line, vec![in_steps(line)], nucleus, style)?;
            }
        }
        if shape.dimensions() == 0 {
            for point in shape.paths().into_iter().flat_map(|points| points.chunks(1)) {
                self.add_shape(Kind::Point, vec![in_steps(point)], &mut Vec::new(), style)?;
            }
        }
        Ok(())
    }

    fn add_shape(&mut self, kind: Kind, mut paths: Vec<Path>, nucleus: &mut Vec<Path>, style: Style) -> Result<()> {
        paths.retain(|path| !path.is_empty());
        if paths.is_empty() {
            return Ok(());
        }
        let index = &mut self.index;
        if index.memory_len() > self.memory_max {
            let mib = self.memory_max >> 20;
            return Err(ReadError::too_large(format!("its shapes need more than {mib} MiB of the node's memory")));
        }
        let role = if !nucleus.is_empty() {
            Role::CellWithNucleus
        } else if style.is_annotation {
            Role::Annotation
        } else {
            Role::Detection
        };
        paths.extend(nucleus.drain(..).filter(|path| !path.is_empty()));
        let bounds = paths.iter().flatten().copied().map(Bounds::of_point).fold(Bounds::EMPTY, Bounds::union);
        let paths_at = index.paths.len() as u32;
        paths::write(&mut index.paths, &paths, &mut bounds.corner());
        let Style { class, paint, .. } = style;
        index.entries.push(Entry { bounds, paths_at, object: self.objects, paint, class, kind, role });
        index.counts.shapes += 1;
        index.counts.classes[usize::from(class)].shapes += 1;
        Ok(())
    }

    fn finish(self) -> ShapeIndex {
        let mut index = self.index;
        index.entries.sort_unstable_by_key(|Entry { bounds, .. }| {
            (Reverse(bounds.size_class()), bounds.top.div_euclid(ROW_HEIGHT), bounds.left)
        });
        let around = |group: &[Entry]| group.iter().map(|entry| entry.bounds).fold(Bounds::EMPTY, Bounds::union);
        index.groups = index.entries.chunks(GROUP_LEN).map(around).collect();
        index.entries.shrink_to_fit();
        index.paths.shrink_to_fit();
        index
    }
}

fn in_steps(points: &[Point]) -> Path {
    points
        .iter()
        .map(|point| [point.x, point.y].map(|pixels| (pixels * STEPS_PER_PIXEL as f64).round() as i64))
        .collect()
}

fn rings<'a>(rings: impl IntoIterator<Item = &'a [Point]>) -> Vec<Path> {
    let open = |ring| {
        let mut path = in_steps(ring);
        if path.len() > 1 && path.first() == path.last() {
            path.pop();
        }
        path
    };
    rings.into_iter().map(open).collect()
}

/// A derived class has a list of names.
fn name_of(value: &Value) -> String {
    let name = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Array(parts) => parts.iter().map(name_of).collect::<Vec<_>>().join(": "),
        _ => String::new(),
    };
    name.chars().take(NAME_CHARS_MAX).collect()
}

fn colour_of(value: &Value) -> Option<[u8; 3]> {
    let part = |nth: usize| u8::try_from(value[nth].as_u64()?).ok();
    Some([part(0)?, part(1)?, part(2)?])
}
