import assert from "node:assert/strict";
import { test } from "node:test";
import { classColour } from "../../app/shapes/annotation.ts";

test("an imported class keeps its colour, or gets one by its name", () => {
  assert.deepEqual(classColour({ name: "Tumor", color: [1, 2, 3] }), [1, 2, 3]);
  assert.deepEqual(classColour({ name: "TUMOUR" }), classColour({ name: "tumor" }));
  assert.equal(new Set(["Tumor", "Stroma", "Cartilage"].map((name) => String(classColour({ name })))).size, 3);
});
