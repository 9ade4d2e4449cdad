import assert from "node:assert/strict";
import { test } from "node:test";
import { classNamed, countByClass } from "../../app/viewer/annotations/classes.ts";
import { type Geometry, type Annotation, SHAPE, withProperties } from "../../app/shapes/annotation.ts";
import { measure, measureText } from "../../app/viewer/annotations/measure.ts";
import { type AnnotationChange, AnnotationModel } from "../../app/viewer/annotations/model.ts";
import { finished, moveHandle, shapeOf } from "../../app/viewer/annotations/drawing_tools.ts";

const annotation = (geometry: Geometry, id = "a"): Annotation => ({ type: "Feature", id, geometry, properties: { objectType: "annotation" } });
const square = (from: number, to: number, id?: string): Annotation => annotation(shapeOf("rectangle", [[from, from], [to, to]], 0), id);

test("measurements use both sides of pixels that are not square", () => {
  assert.equal(measureText(annotation(shapeOf("length", [[0, 0], [120, 80]], 0)), [0.25, 0.5]), "50 µm");
  assert.equal(measureText(square(0, 4000), [0.25, 0.5]), "2 mm²");
  const angle = withProperties(annotation(shapeOf("angle", [[-20, 10], [0, 0], [-20, -10]], 0)), { metadata: { [SHAPE]: "angle" } });
  assert.equal(measureText(angle, [0.25, 0.5]), "90.0°");
});

test("without a scale, measurements are in pixels", () => {
  assert.equal(measureText(annotation(shapeOf("length", [[0, 0], [3, 4]], 0)), undefined), "5 px");
  assert.equal(measureText(square(0, 10), undefined), "100 px²");
});

test("shapes are upright in a rotated view, and a resized ellipse stays one", () => {
  assert.deepEqual(finished(shapeOf("rectangle", [[0, 0], [20, 0]], 45))?.coordinates, [[[0, 0], [10, -10], [20, 0], [10, 10], [0, 0]]]);
  assert.equal(shapeOf("ellipse", [[0, 0], [20, 0]], 45).isEllipse, undefined);
  assert.equal(Math.round(measure(annotation(moveHandle(shapeOf("ellipse", [[0, 0], [10, 10]], 0), [10, 10], [20, 20])))), 314);
});

test("shapes without length or area are dropped", () => {
  assert.equal(finished(shapeOf("rectangle", [[0, 0], [20, 0]], 0)), undefined);
  assert.equal(finished(shapeOf("length", [[1, 1], [1, 1]], 0)), undefined);
});

test("edits, undo and redo are local changes, but remote changes and opening a slide are not", () => {
  const [model, a, local] = [new AnnotationModel(), square(0, 1), [] as AnnotationChange[]];
  model.save = (change) => local.push(change);
  model.edit({ put: [a] });
  model.undo();
  model.redo();
  model.applyRemote({ put: [square(0, 2, "b")] });
  assert.equal(model.size, 2);
  model.open("m-other");
  assert.deepEqual(local, [{ put: [a], delete: [] }, { put: [], delete: ["a"] }, { put: [a], delete: [] }]);
  assert.deepEqual([model.size, model.canUndo], [0, false]);
});

test("undo spares an annotation that someone else has changed, but not one that the server echoed", () => {
  const [model, theirs] = [new AnnotationModel(), square(0, 9, "b")];
  model.edit({ put: [withProperties(square(0, 1), { name: undefined }), square(0, 2, "b")] });
  model.applyRemote({ put: [square(0, 1), theirs] });
  model.undo();
  assert.deepEqual(model.all(), [theirs]);
});

test("the smallest annotation at a point is found, after small and large changes", () => {
  const model = new AnnotationModel();
  const { index } = model;
  model.edit({ put: [square(0, 100, "large"), square(40, 60, "small")] });
  assert.equal(index.at([50, 50], 1)?.id, "small");
  model.edit({ put: [square(200, 210, "small")] });
  model.edit({ put: Array.from({ length: 3000 }, (_, id) => square(49, 51, String(id))) });
  model.undo();
  assert.deepEqual([50, 150, 205].map((at) => index.at([at, at], 1)?.id), ["large", undefined, "small"]);
});

test("each point of a group counts, and class names match in any letter case", () => {
  const classification = classNamed("Tumor", []);
  const annotations = [annotation({ type: "MultiPoint", coordinates: [[0, 0], [1, 1]] }), square(0, 1)].map((one) => withProperties(one, { classification }));
  assert.deepEqual(countByClass(annotations), [{ name: "Tumor", classification, points: 2, shapes: 1 }]);
  assert.equal(classNamed(" tumor ", annotations), classification);
  assert.notDeepEqual(classNamed("Stroma", annotations)?.color, classification?.color);
});
