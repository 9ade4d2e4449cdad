import assert from "node:assert/strict";
import { test } from "node:test";
import { horizontalPixelSize, magnificationSteps, nativeMagnification, scaleBar } from "../../app/pixels/scale.ts";

test("the scale bar has the longest round length that fits", () => {
  assert.deepEqual(scaleBar(0.5, 160), { micrometres: 50, widthPx: 100 });
  assert.deepEqual(scaleBar(1, 100), { micrometres: 100, widthPx: 100 });
  assert.equal(scaleBar(1, 99)?.micrometres, 50);
  assert.equal(scaleBar(1, 19)?.micrometres, 10);
});

test("the bar is accurate, round and close to its maximum width at every zoom", () => {
  for (let zoom = 0.001; zoom < 20; zoom *= 1.07) {
    const micrometresPerPx = 0.2527 / zoom;
    const bar = scaleBar(micrometresPerPx, 160);
    assert.ok(bar);
    assert.ok(Math.abs(bar.widthPx * micrometresPerPx - bar.micrometres) < 1e-9 * bar.micrometres);
    assert.ok(bar.widthPx <= 160.001 && bar.widthPx >= 160 / 2.51, `${bar.widthPx} px at ${zoom}`);
    const mantissa = bar.micrometres / 10 ** Math.floor(Math.log10(bar.micrometres) + 1e-9);
    assert.ok([1, 2, 5].some((round) => Math.abs(mantissa - round) < 1e-6), `${bar.micrometres}`);
  }
});

test("without a known pixel size there is no bar", () => {
  for (const unknown of [Number.NaN, 0, Number.POSITIVE_INFINITY, -1]) assert.equal(scaleBar(unknown, 160), undefined);
});

test("the objective power comes from the scanner or is estimated from the pixel size", () => {
  assert.equal(nativeMagnification(20, 0.25), 40);
  assert.equal(nativeMagnification(20, 0.4), 25);
  assert.equal(nativeMagnification(20, undefined), 20);
  assert.equal(nativeMagnification(undefined, 0.499), 20);
  assert.equal(nativeMagnification(undefined, 0.2527), 40);
  assert.equal(nativeMagnification(0, undefined), undefined);
});

test("every slide has the same magnifications, with those beyond the scan marked", () => {
  const labels = (native: number | undefined): string =>
    magnificationSteps(native).map(({ label, enlarged }) => (enlarged ? `(${label})` : label)).join(" ");
  assert.equal(labels(40), "1× 2× 5× 10× 20× 40×");
  assert.equal(labels(10), "1× 2× 5× 10× (20×) (40×)");
  assert.equal(labels(100), "1× 2× 5× 10× 20× 40× 100×");
  assert.equal(labels(undefined), "1:32 1:16 1:8 1:4 1:2 1:1");
  assert.equal(magnificationSteps(40)[3]?.zoom, 0.25);
});

test("with pixels that are not square, the bar follows the rotation", () => {
  assert.deepEqual([0, 90, 180].map((degrees) => horizontalPixelSize([0.25, 0.5], degrees)), [0.25, 0.5, 0.25]);
});
