import assert from "node:assert/strict";
import { test } from "node:test";
import { ANNOTATIONS_MAX, readFeatures, writeGeoJson } from "../../app/shapes/geojson.ts";
import { classOf, colourOf } from "../../app/shapes/annotation.ts";

const POINT = { type: "Point", coordinates: [1.5, 2] };
const RING = [[0, 0], [9, 0], [9, 9], [0, 0]];
const CELL = {
  type: "Feature",
  id: "0b6f3c1e-52a4-4f0e-9d57-3e1c2a7b8d90",
  geometry: { type: "Polygon", coordinates: [RING], plane: { c: -1, z: 1, t: 0 } },
  nucleusGeometry: { type: "Polygon", coordinates: [RING] },
  properties: { objectType: "cell", name: "Größe", classification: { names: ["Tumor", "Positive"], color: [1, 2, 3] }, isLocked: true, measurements: { Area: 4 } },
};

test("a cell is written as it was read", () => {
  assert.deepEqual(JSON.parse(writeGeoJson(readFeatures(structuredClone(CELL)))), { type: "FeatureCollection", features: [{ ...CELL, id: "1" }] });
  assert.deepEqual(readFeatures(CELL).map(classOf), ["Tumor: Positive"]);
});

test("old types and colours are converted", () => {
  const old = { id: "PathDetectionObject", geometry: POINT, properties: { classification: { name: "Tumor", colorRGB: -3670016 } } };
  const annotations = readFeatures([old, { geometry: POINT, properties: { object_type: "tile" } }, CELL, CELL]);
  assert.deepEqual(annotations.map(({ properties }) => properties.objectType), ["detection", "tile", "cell", "cell"]);
  assert.equal(annotations.map(colourOf)[0], "#c80000");
});

test("children, collections of geometries and open rings are read", () => {
  const geometry = { type: "GeometryCollection", geometries: [POINT, { type: "Polygon", coordinates: [RING.slice(0, 3)] }] };
  const root = { geometry: {}, properties: { objectType: "root", childObjects: [{ geometry, properties: null }] } };
  assert.deepEqual(readFeatures(root).map((annotation) => annotation.geometry.coordinates), [POINT.coordinates, [RING]]);
});

test("unusable files are refused with the reason", () => {
  for (const coordinates of [[1], ["1", "2"], [1e30, 0], [[1, 2]], null]) {
    assert.throws(() => readFeatures([POINT, { type: "Point", coordinates }]), /shape 2 is not/);
  }
  assert.throws(() => readFeatures(JSON.parse("[".repeat(100) + "]".repeat(100))), /nested/);
  assert.throws(() => readFeatures(Array(ANNOTATIONS_MAX + 1).fill(POINT)), /more than 250.000 shapes/);
});
