import assert from "node:assert/strict";
import { test } from "node:test";
import { toHex } from "../../app/pixels/adjustment.ts";
import { coloursOf } from "../../app/viewer/overlays/shape_window.ts";

test("classes without a colour get different ones, and none is dark", () => {
  const names = ["a", "b", "c", "d", "e", "f", "Negative"];
  const classes = [{ name: "Own", colour: [224, 32, 32], shapes: 1 }, ...names.map((name) => ({ name, shapes: 1 }))];
  const colours = coloursOf(classes as Parameters<typeof coloursOf>[0]);
  assert.deepEqual(colours[0], [224, 32, 32]);
  assert.equal(new Set(colours.map(toHex)).size, classes.length);
  assert.ok(colours.every((colour) => Math.max(...colour) >= 200));
});
