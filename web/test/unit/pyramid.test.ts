import assert from "node:assert/strict";
import { test } from "node:test";
import type { Level, SlideInfo } from "../../app/api/types.ts";
import { NO_SMALL_LEVELS, pyramid, checkPyramid } from "../../app/pixels/pyramid.ts";

/** Creates a slide with levels at these downsamples. Sizes are rounded down, as scanners do. */
function slide(width: number, height: number, downsamples: number[], side = 256): SlideInfo {
  const levels = downsamples.map((downsample): Level => {
    const size = { width: Math.floor(width / downsample), height: Math.floor(height / downsample) };
    const grid = { columns: Math.ceil(size.width / side), rows: Math.ceil(size.height / side) };
    const rest = { downsample: width / size.width, compression: "jpeg", native: true };
    return { ...size, ...grid, tile_width: side, tile_height: side, ...rest };
  });
  const tiles = "/tiles/m-1/{level}/{col}_{row}.jpg";
  const unused = { associated: [], deep_zoom: "", iiif: "", properties: {} };
  return { id: "m-1", name: "a", vendor: "generic-tiff", width, height, levels, tiles, ...unused };
}

const widths = (whole: SlideInfo): number[] => pyramid(whole).map(({ width }) => width);

test("levels a factor of two apart need no rendered levels", () => {
  const paths = pyramid(slide(8_001, 6_001, [1, 2, 4])).map(({ tiles }) => tiles);
  assert.deepEqual(paths, [0, 1, 2].map((level) => `/tiles/m-1/${level}/{col}_{row}.jpg`));
});

// Regression: at 10×, a scan at 20× was shown from its level of 5×.
test("gaps between native levels are filled", () => {
  const aperio = slide(46_000, 32_914, [1, 4, 16], 240);
  assert.deepEqual(widths(aperio), [46_000, 23_000, 11_500, 5_750, 2_875]);
  assert.deepEqual(pyramid(aperio)[1], {
    width: 23_000,
    height: 16_457,
    tile_width: 480,
    tile_height: 480,
    columns: 48,
    rows: 35,
    // Level 16 is the whole slide: 2 ** 16 is the first power of two that is no less than 46,000.
    tiles: "/dzi/m-1_files/15/{col}_{row}.jpg?tile_size=480&overlap=0",
    isSlow: false,
  });
  assert.deepEqual(widths(slide(9_000, 9_000, [1, 3, 9])), [9_000, 4_500, 3_000, 2_250, 1_000]);
});

test("an overview of many small tiles is fetched in larger ones", () => {
  assert.equal(pyramid(slide(46_000, 32_914, [1, 4, 16], 240)).at(-1)?.tiles, "/dzi/m-1_files/12/{col}_{row}.jpg?tile_size=480&overlap=0");
  assert.equal(pyramid(slide(46_000, 32_914, [1, 4, 32], 240)).at(-1)?.tiles, "/tiles/m-1/2/{col}_{row}.jpg");
});

// Regression: a flat file of 50,000 × 50,000 pixels made the browser load and keep 38,000 tiles.
test("a flat slide gets rendered levels down to one with few tiles", () => {
  const flat = slide(50_000, 50_000, [1]);
  assert.deepEqual(pyramid(flat).map(({ columns, isSlow }) => [columns, isSlow]), [[196, false], [49, false], [49, true], [25, true], [13, true]]);
  assert.equal(checkPyramid(flat), undefined);
});

test("only the necessary small levels are added", () => {
  assert.deepEqual(widths(slide(16 * 256, 16 * 256, [1])), [4_096]);
  // Deep Zoom rounds up.
  assert.deepEqual(widths(slide(16 * 256 + 1, 16 * 256, [1])), [4_097, 2_049]);
});

test("rendered levels are at most 16 times smaller than a native level", () => {
  assert.deepEqual(widths(slide(204_800, 204_800, [1, 2])), [204_800, 102_400, 51_200, 25_600, 12_800, 6_400]);
  assert.deepEqual(widths(slide(204_800, 204_800, [1, 128])), [204_800, 102_400, 51_200, 25_600, 12_800, 1_600]);
});

test("a slide that is still too large is rejected", () => {
  const problem = checkPyramid(slide(300_000, 300_000, [1]));
  assert.equal(problem?.code, NO_SMALL_LEVELS);
  assert.equal(problem.retryable, false);
  assert.ok(problem.detail.includes("300000 × 300000"), problem.detail);
  assert.equal(checkPyramid(slide(300_000, 300_000, [1, 4, 16])), undefined);
});
