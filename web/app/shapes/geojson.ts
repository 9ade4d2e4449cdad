// Turns stored features and the outputs of runs into shapes that can be drawn. Imported files are read by the server.

import { count } from "../format.ts";
import { type Rgb, fromHex, unpackRgb } from "../pixels/adjustment.ts";
import { distance, isArea, isPoints, pathsOf } from "./geometry.ts";
import { type Classification, type Geometry, type Annotation } from "./annotation.ts";
import type { Point } from "./point.ts";

export const ANNOTATIONS_MAX = 250_000;
const COORDINATE_MAX = 1e9;
const NESTING_MAX = 64;
/** How many arrays enclose a position. */
const DEPTHS = new Map<unknown, number>(Object.entries({ Point: 0, MultiPoint: 1, LineString: 1, MultiLineString: 2, Polygon: 2, MultiPolygon: 3 }));
/** QuPath 0.2 wrote the object's type as its id. */
const OLD_TYPES = new Map<unknown, string>(
  Object.entries({ PathDetectionObject: "detection", PathCellObject: "cell", PathTileObject: "tile", TMACoreObject: "tmaCore", PathRootObject: "root" }),
);

type Json = Record<string, unknown>;

export function writeGeoJson(annotations: readonly Annotation[]): string {
  return `{"type":"FeatureCollection","features":[\n${annotations.map((annotation) => JSON.stringify(annotation)).join(",\n")}\n]}\n`;
}

/**
 * Accepts a collection, a feature, a geometry or an array of these. Child objects become annotations of their own.
 * Ids are the numbers from 1.
 */
export function readFeatures(json: unknown): Annotation[] {
  const annotations: Annotation[] = [];
  const visit = (value: unknown, depth: number): void => {
    if (depth > NESTING_MAX) throw new Error(`its objects are nested more than ${NESTING_MAX} deep`);
    const object = asObject(value) ?? {};
    const list = object["features"] ?? value;
    if (Array.isArray(list)) return list.forEach((item) => visit(item, depth + 1));
    const feature = "geometry" in object ? object : { geometry: object };
    const { childObjects, object_type: oldType, ...properties } = asObject(feature["properties"]) ?? {};
    const objectType = asText(properties["objectType"] ?? oldType) ?? OLD_TYPES.get(feature["id"]) ?? "annotation";
    const parts = asObject(feature["geometry"])?.["geometries"];
    if (Array.isArray(parts)) {
      visit(parts.map((geometry: unknown) => ({ geometry, properties })), depth + 1);
    } else if (objectType !== "root" && feature["geometry"] !== null) {
      if (annotations.length === ANNOTATIONS_MAX) throw new Error(`it has more than ${count(ANNOTATIONS_MAX)} shapes`);
      const number = annotations.length + 1;
      const annotation = readAnnotation(String(number), objectType, feature, properties);
      if (!annotation) throw new Error(`shape ${number} is not a point, line or polygon with valid coordinates`);
      annotations.push(annotation);
    }
    if (Array.isArray(childObjects)) visit(childObjects, depth + 1);
  };
  visit(json, 0);
  return annotations;
}

function readAnnotation(id: string, objectType: string, feature: Json, given: Json): Annotation | undefined {
  const geometry = readGeometry(feature["geometry"]);
  const nucleusGeometry = readGeometry(feature["nucleusGeometry"]);
  const properties = Object.assign(given, {
    objectType,
    name: asText(given["name"]),
    color: readColour(given["color"] ?? given["colorRGB"]),
    classification: readClass(given["classification"]),
    metadata: asObject(given["metadata"]),
  });
  return geometry && { type: "Feature", id, geometry, ...(nucleusGeometry && { nucleusGeometry }), properties };
}

function readGeometry(value: unknown): Geometry | undefined {
  const object = asObject(value);
  const depth = DEPTHS.get(object?.["type"]);
  if (depth === undefined || !hasPositions(object?.["coordinates"], depth)) return undefined;
  const geometry = value as Geometry;
  if (isPoints(geometry)) return geometry;
  for (const path of pathsOf(geometry)) {
    const [first, last] = [path[0], path.at(-1)] as [Point, Point];
    // Scripts often leave rings open, which QuPath would refuse in an export.
    if (isArea(geometry) && distance(first, last) > 0) path.push(first);
    if (path.length < (isArea(geometry) ? 4 : 2)) return undefined;
  }
  return geometry;
}

function hasPositions(value: unknown, depth: number): boolean {
  if (!Array.isArray(value)) return false;
  if (depth > 0) return value.length > 0 && value.every((item) => hasPositions(item, depth - 1));
  return value.length >= 2 && value.every((item) => typeof item === "number" && Math.abs(item) <= COORDINATE_MAX);
}

function readClass(value: unknown): Classification | undefined {
  const object = asObject(value) ?? { name: value, names: value };
  const color = readColour(object["color"] ?? object["colorRGB"]);
  const name = asText(object["name"]);
  if (name) return { name, color };
  const names = Array.isArray(object["names"]) ? object["names"].flatMap((part) => asText(part) ?? []) : [];
  return names.length > 0 ? { names, color } : undefined;
}

function readColour(value: unknown): Rgb | undefined {
  if (typeof value === "number") return unpackRgb(value);
  if (typeof value === "string") return /^#[\da-f]{6}$/i.test(value) ? fromHex(value) : undefined;
  const usable = Array.isArray(value) && value.length >= 3 && value.every((part) => Number.isInteger(part) && part >= 0 && part <= 255);
  return usable ? (value.slice(0, 3) as Rgb) : undefined;
}

function asObject(value: unknown): Json | undefined {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as Json) : undefined;
}

function asText(value: unknown): string | undefined {
  return typeof value === "string" || typeof value === "number" ? String(value) : undefined;
}
