import assert from "node:assert/strict";
import { test } from "node:test";
import { downsampleOf, isMask, isOverlay, planOverlay } from "../../app/pixels/overlay_resampling.ts";

const SLIDE = { width: 12_000, height: 9_000 };

test("a mask with the slide's aspect ratio keeps its size", () => {
  assert.deepEqual(planOverlay(SLIDE, { width: 3_000, height: 2_250 }, 4), {
    width: 3_000,
    height: 2_250,
    drawn: { width: 3_000, height: 2_250 },
  });
  assert.deepEqual(planOverlay(SLIDE, { width: 3_000, height: 2_250 }, undefined).drawn, {
    width: 3_000,
    height: 2_250,
  });
});

// Regression: stretching 64-pixel cells to fit the slide shifted them by half a cell at the right edge.
test("cells that extend past the slide's edge stay aligned", () => {
  const image = { width: 188, height: 141 };
  const { width, height, drawn } = planOverlay(SLIDE, image, 64);
  assert.ok(width >= 2_048 && width <= 4_096, `${width} pixels`);
  assert.ok(Math.abs(width / height - 12_000 / 9_000) < 1e-3);
  // The left edge of the last column, in pixels of level 0.
  const last = ((drawn.width * 187) / 188 / width) * SLIDE.width;
  assert.ok(Math.abs(last - 187 * 64) < 1e-6, `${last}`);
  assert.ok(drawn.width > width);
});

test("an oversized overlay is scaled down", () => {
  const { width, height } = planOverlay({ width: 200_000, height: 100_000 }, { width: 50_000, height: 25_000 }, 4);
  assert.deepEqual([width, height], [4_096, 2_048]);
});

test("a result's downsample applies only to the matching image", () => {
  const geometry = { width: 188, height: 141, downsample: 64 };
  assert.equal(downsampleOf(geometry, { width: 188, height: 141 }), 64);
  assert.equal(downsampleOf(geometry, { width: 100, height: 141 }), undefined);
  assert.equal(downsampleOf({}, { width: 188, height: 141 }), undefined);
  assert.equal(downsampleOf(undefined, { width: 188, height: 141 }), undefined);
});

test("overlays are recognised by name", () => {
  const names = ["mask", "overlay", "tumour-mask", "summary", "table", "unmask"];
  assert.deepEqual(
    names.filter((name) => isOverlay({ name })),
    ["mask", "overlay", "tumour-mask"],
  );
  assert.ok(isMask({ name: "tumour-mask" }) && !isMask({ name: "overlay" }));
});
