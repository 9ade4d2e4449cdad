//! GeoJSON geometries in pixels of level 0.

use crate::{
    area::{self, Area},
    error::{ReadError, Result},
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, IgnoredAny, SeqAccess, Visitor},
    ser::SerializeSeq as _,
};
use serde_json::{Map, Number, Value};
use std::{f64::consts::TAU, fmt, slice};

const COORDINATE_MAX: f64 = 1e9;
/// With so many corners, the area is 0.04 % less than that of the ellipse.
const ELLIPSE_CORNERS: u32 = 128;
/// QuPath's members of a geometry.
pub(crate) const PLANE: &str = "plane";
pub(crate) const IS_ELLIPSE: &str = "isEllipse";

/// A position.
#[derive(Debug, Clone, Copy)]
pub struct Point {
    pub x: f64,
    pub y: f64,
    /// Only passed on. NaN if there is none.
    z: f64,
    /// So that `5` and `5.0` are written as they were read.
    has_decimals: [bool; 3],
}

impl Point {
    pub(crate) const fn new(x: f64, y: f64) -> Self {
        Self { x, y, z: f64::NAN, has_decimals: [false; 3] }
    }

    /// For computed positions, whose further digits would only take room.
    pub(crate) fn rounded(x: f64, y: f64) -> Self {
        Self::new((x * 1e3).round() / 1e3, (y * 1e3).round() / 1e3)
    }

    pub(crate) fn is_near(&self, other: &Self, tolerance: f64) -> bool {
        (self.x - other.x).abs() <= tolerance && (self.y - other.y).abs() <= tolerance
    }

    pub(crate) fn checked(self) -> Result<Self> {
        if self.is_near(&Self::new(0.0, 0.0), COORDINATE_MAX) {
            Ok(self)
        } else {
            Err(ReadError::invalid(format!(
                "the position {:?}, {:?} is not within {COORDINATE_MAX} pixels",
                self.x, self.y
            )))
        }
    }
}

impl Serialize for Point {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(None)?;
        for (value, has_decimals) in [self.x, self.y, self.z].into_iter().zip(self.has_decimals) {
            if !has_decimals && value as i64 as f64 == value {
                list.serialize_element(&(value as i64))?;
            } else if !value.is_nan() {
                list.serialize_element(&value)?;
            }
        }
        list.end()
    }
}

impl<'de> Deserialize<'de> for Point {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        deserializer.deserialize_seq(PointVisitor)
    }
}

struct PointVisitor;

impl<'de> Visitor<'de> for PointVisitor {
    type Value = Point;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a position such as [120, 80]")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> std::result::Result<Point, A::Error> {
        let mut next = || list.next_element()?.ok_or_else(|| A::Error::custom("a position needs x and y"));
        let numbers: [Option<Number>; 3] = [Some(next()?), Some(next()?), list.next_element()?.flatten()];
        let has_decimals = numbers.each_ref().map(|number| number.as_ref().is_some_and(Number::is_f64));
        let [x, y, z] = numbers.map(|number| number.as_ref().and_then(Number::as_f64).unwrap_or(f64::NAN));
        while list.next_element::<IgnoredAny>()?.is_some() {}
        Point { x, y, z, has_decimals }.checked().map_err(A::Error::custom)
    }
}

/// The upright rectangle around a shape.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) min: Point,
    pub(crate) max: Point,
}

impl Extent {
    pub(crate) fn around<'a>(points: impl IntoIterator<Item = &'a Point>) -> Self {
        let empty = Self { min: Point::new(f64::MAX, f64::MAX), max: Point::new(f64::MIN, f64::MIN) };
        points.into_iter().fold(empty, |Self { min, max }, at| Self {
            min: Point::new(min.x.min(at.x), min.y.min(at.y)),
            max: Point::new(max.x.max(at.x), max.y.max(at.y)),
        })
    }

    pub(crate) fn touches(&self, other: &Self) -> bool {
        self.min.x <= other.max.x && other.min.x <= self.max.x && self.min.y <= other.max.y && other.min.y <= self.max.y
    }

    pub(crate) fn contains(&self, other: &Self) -> bool {
        self.min.x <= other.min.x && other.max.x <= self.max.x && self.min.y <= other.min.y && other.max.y <= self.max.y
    }

    pub(crate) fn centre(&self) -> Point {
        Point::new(self.min.x.midpoint(self.max.x), self.min.y.midpoint(self.max.y))
    }

    pub(crate) fn ring(&self) -> Vec<Point> {
        let Self { min, max } = *self;
        vec![min, Point::new(max.x, min.y), max, Point::new(min.x, max.y), min]
    }
}

/// An outline and its holes.
pub(crate) type Polygon = Vec<Vec<Point>>;

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "type", content = "coordinates")]
pub(crate) enum Shape {
    Point(Point),
    MultiPoint(Vec<Point>),
    LineString(Vec<Point>),
    MultiLineString(Vec<Vec<Point>>),
    Polygon(Polygon),
    MultiPolygon(Vec<Polygon>),
}

impl Shape {
    /// Reads the coordinates of a geometry of the type `kind`.
    pub(crate) fn read<'de>(
        kind: &str,
        coordinates: impl Deserializer<'de, Error = serde_json::Error>,
    ) -> Result<Self> {
        Ok(match kind.to_ascii_lowercase().as_str() {
            "point" => Self::Point(Point::deserialize(coordinates)?),
            "multipoint" => Self::MultiPoint(Vec::deserialize(coordinates)?),
            "linestring" | "linearring" => Self::LineString(Vec::deserialize(coordinates)?),
            "multilinestring" => Self::MultiLineString(Vec::deserialize(coordinates)?),
            "polygon" => Self::Polygon(Vec::deserialize(coordinates)?),
            "multipolygon" => Self::MultiPolygon(Vec::deserialize(coordinates)?),
            _ => return Err(ReadError::invalid(format!("'{kind}' is not a type of geometry in GeoJSON"))),
        })
    }

    pub(crate) fn of_polygons(polygons: Vec<Polygon>) -> Self {
        <[Polygon; 1]>::try_from(polygons).map_or_else(Self::MultiPolygon, |[only]| Self::Polygon(only))
    }

    pub(crate) fn of_points(points: Vec<Point>) -> Self {
        if let [only] = points[..] { Self::Point(only) } else { Self::MultiPoint(points) }
    }

    /// An outline of a format that does not repeat the first corner.
    pub(crate) fn of_corners(mut corners: Vec<Point>) -> Self {
        match corners.len() {
            0 | 1 => Self::of_points(corners),
            2 => Self::LineString(corners),
            _ => {
                close(&mut corners);
                Self::Polygon(vec![corners])
            }
        }
    }

    pub(crate) const fn dimensions(&self) -> u8 {
        match self {
            Self::Point(_) | Self::MultiPoint(_) => 0,
            Self::LineString(_) | Self::MultiLineString(_) => 1,
            Self::Polygon(_) | Self::MultiPolygon(_) => 2,
        }
    }

    /// Empty for points and lines.
    pub(crate) fn polygons(&self) -> &[Polygon] {
        match self {
            Self::Polygon(polygon) => slice::from_ref(polygon),
            Self::MultiPolygon(polygons) => polygons,
            _ => &[],
        }
    }

    pub(crate) fn paths(&self) -> Vec<&[Point]> {
        match self {
            Self::Point(point) => vec![slice::from_ref(point)],
            Self::MultiPoint(points) | Self::LineString(points) => vec![points],
            Self::MultiLineString(paths) | Self::Polygon(paths) => paths.iter().map(Vec::as_slice).collect(),
            Self::MultiPolygon(polygons) => polygons.iter().flatten().map(Vec::as_slice).collect(),
        }
    }

    pub(crate) fn point_count(&self) -> usize {
        self.paths().iter().map(|path| path.len()).sum()
    }

    pub(crate) fn extent(&self) -> Extent {
        Extent::around(self.paths().into_iter().flatten())
    }

    pub(crate) fn shift(&mut self, [across, down]: [i64; 2]) {
        // Without the rounding, 0.1 would not come back as 0.1.
        let add = |value: f64, by: i64| if by == 0 { value } else { ((value + by as f64) * 1e8).round() / 1e8 };
        let shift = |point: &mut Point| (point.x, point.y) = (add(point.x, across), add(point.y, down));
        match self {
            Self::Point(point) => shift(point),
            Self::MultiPoint(points) | Self::LineString(points) => points.iter_mut().for_each(shift),
            Self::MultiLineString(paths) | Self::Polygon(paths) => paths.iter_mut().flatten().for_each(shift),
            Self::MultiPolygon(polygons) => polygons.iter_mut().flatten().flatten().for_each(shift),
        }
    }

    /// Makes the shape valid, which may leave it without points. Returns a note if anything has changed.
    pub(crate) fn repair(&mut self) -> Result<Option<&'static str>> {
        const SHORT_LINE: &str = "repaired: a line had fewer than two points";
        let polygons = match self {
            Self::LineString(points) if points.len() == 1 => {
                *self = Self::Point(points[0]);
                return Ok(Some(SHORT_LINE));
            }
            Self::MultiLineString(lines) if lines.iter().any(|line| line.len() < 2) => {
                lines.retain(|line| line.len() >= 2);
                return Ok(Some(SHORT_LINE));
            }
            Self::Polygon(polygon) => slice::from_mut(polygon),
            Self::MultiPolygon(polygons) => polygons,
            _ => return Ok(None),
        };
        let was_open = polygons.iter_mut().flatten().fold(false, |any, ring| close(ring) | any);
        let Some(valid) = area::repaired(polygons)? else {
            return Ok(was_open.then_some("repaired: an open outline was closed"));
        };
        *self = Self::of_polygons(valid);
        Ok(Some("repaired: outlines crossed, touched or overlapped"))
    }
}

/// Returns whether the ring was open.
fn close(ring: &mut Vec<Point>) -> bool {
    let missing = ring.first().copied().filter(|first| ring.last().is_some_and(|last| !last.is_near(first, 0.0)));
    ring.extend(missing);
    missing.is_some()
}

/// A geometry other than a collection.
#[derive(Debug, Clone, Serialize)]
pub struct Geometry {
    #[serde(flatten)]
    pub(crate) shape: Shape,
    #[serde(flatten)]
    pub(crate) other_members: Map<String, Value>,
}

impl From<Shape> for Geometry {
    fn from(shape: Shape) -> Self {
        Self { shape, other_members: Map::new() }
    }
}

impl Geometry {
    /// Reads a GeoJSON geometry.
    ///
    /// # Errors
    /// Fails if the coordinates are not those of its type.
    pub fn from_json(json: &Value) -> Result<Self> {
        let shape = Shape::read(json["type"].as_str().unwrap_or_default(), &json["coordinates"])?;
        let others = json
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(key, _)| !matches!(key.as_str(), "type" | "coordinates" | "bbox"));
        Ok(Self { shape, other_members: others.map(|(key, value)| (key.clone(), value.clone())).collect() })
    }

    pub(crate) fn ellipse(inside: &Extent) -> Self {
        let centre = inside.centre();
        let corners = (0..ELLIPSE_CORNERS).map(|nth| {
            let (sin, cos) = (TAU * f64::from(nth) / f64::from(ELLIPSE_CORNERS)).sin_cos();
            Point::rounded(centre.x + (inside.max.x - centre.x) * cos, centre.y + (inside.max.y - centre.y) * sin)
        });
        Self {
            shape: Shape::of_corners(corners.collect()),
            other_members: Map::from_iter([(IS_ELLIPSE.to_owned(), true.into())]),
        }
    }

    pub(crate) fn is_ellipse(&self) -> bool {
        self.other_members.get(IS_ELLIPSE) == Some(&Value::Bool(true))
    }

    /// Another shape in the same plane.
    pub(crate) fn with_shape(&self, shape: Shape) -> Self {
        let mut other_members = self.other_members.clone();
        other_members.remove(IS_ELLIPSE);
        Self { shape, other_members }
    }

    /// The focal plane and the time point, if the geometry names them. As in QuPath, one that is missing is 0.
    pub fn plane(&self) -> Option<[usize; 2]> {
        let plane = self.other_members.get(PLANE).filter(|plane| plane.is_object())?;
        Some(["z", "t"].map(|axis| plane[axis].as_f64().unwrap_or(0.0) as usize))
    }

    /// The borders of the geometry's area on a slide. They are closed and never cross.
    ///
    /// # Errors
    /// Fails if it covers nothing of a slide of this size, or if the outlines cross too often.
    pub fn borders_on_slide(&self, width: u64, height: u64) -> Result<Vec<Vec<Point>>> {
        let area = Area::of(self.shape.polygons())?;
        if area.is_empty() {
            return Err(ReadError::invalid("it encloses no area: give a Polygon or MultiPolygon that is not empty"));
        }
        let slide = Extent { min: Point::new(0.0, 0.0), max: Point::new(width as f64, height as f64) };
        let on_slide = area.within(&slide);
        if on_slide.is_empty() {
            let Point { x, y, .. } = self.shape.extent().min;
            return Err(ReadError::invalid(format!(
                "it lies at x {x:.0}, y {y:.0}, outside the slide of {width} × {height} pixels: check that it belongs to this slide"
            )));
        }
        Ok(on_slide.into_polygons().concat())
    }
}
