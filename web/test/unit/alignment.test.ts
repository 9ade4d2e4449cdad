import assert from "node:assert/strict";
import { test } from "node:test";
import { formatAlignment, fromPoints, fromViews, inverse, mapPoint, mapPosition, parseAlignment, through } from "../../app/viewer/compare/alignment.ts";
import { type Thumbnail, matchTissue } from "../../app/viewer/compare/tissue_match.ts";
import { distance } from "../../app/shapes/geometry.ts";
import { isInL } from "../page/tiled_slide_generator.ts";

function thumbnail(isTissue: (x: number, y: number) => boolean, downsample = 6, glass = 240): Thumbnail {
  const side = 180;
  const data = new Uint8ClampedArray(4 * side * side).fill(glass);
  for (let at = 0; at < side * side; at += 1) {
    if (isTissue(((at % side) + 0.5) * downsample, (Math.floor(at / side) + 0.5) * downsample)) data[4 * at + 1] = 120;
  }
  return { width: side, height: side, data, downsample };
}

test("two points give scale, rotation and shift, and so do two views", () => {
  const alignment = fromPoints([[0, 0], [100, 0]], [[50, 60], [50, 260]]);
  assert.deepEqual(alignment, { scale: 2, rotation: 90, x: 50, y: 60 });
  const view = { x: 30, y: 40, zoom: 0.5, rotation: 10 };
  assert.equal(formatAlignment(fromViews(view, mapPosition(alignment, view))), "2,90,50,60");
  assert.equal(fromPoints([[0, 0], [1, 1]], [[0, 0], [99, 99]]), undefined);
});

test("damaged alignments in a link are ignored", () => {
  for (const text of ["", "0,0,0,0", "1,0,0", "1,0,0,", "1,x,0,0", "1,0,1e99,0"]) assert.equal(parseAlignment(text.split(",")), undefined, text);
});

test("tissue is matched at any rotation, at another resolution, and on black", () => {
  for (const [rotation, knownScale] of [[7, 2], [143, 2], [261, undefined]] as const) {
    const truth = through([512, 512], [1100, 1000], 2, rotation);
    const match = matchTissue(thumbnail(isInL), thumbnail((x, y) => isInL(...mapPoint(inverse(truth), [x, y])), 12, 0), knownScale);
    assert.ok("alignment" in match);
    assert.ok(distance(mapPoint(match.alignment, [380, 200]), mapPoint(truth, [380, 200])) < 18, `at ${rotation}°`);
  }
});

test("empty, different, symmetric and mirrored tissue is refused", () => {
  const [l, oval] = [thumbnail(isInL), thumbnail((x, y) => Math.hypot(x - 500, 2 * (y - 500)) < 300)];
  const outcome = (from: Thumbnail, to: Thumbnail): string => JSON.stringify(matchTissue(from, to, 1));
  assert.match(outcome(l, thumbnail(() => false)), /no clear outline/);
  assert.match(outcome(l, oval), /differ too much/);
  assert.match(outcome(oval, oval), /several rotations/);
  assert.match(outcome(l, thumbnail((x, y) => isInL(1024 - x, y))), /mirrored/);
});
