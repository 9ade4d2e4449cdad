import assert from "node:assert/strict";
import { test } from "node:test";
import type { SlideInfo } from "../../app/api/types.ts";
import { parseSelection, selectionQuery } from "../../app/pixels/plane_selection.ts";

const channel = { name: "", bits: 12, shown: true, color: "0000ff", min: 0, max: 900 };
const slide = { z: { count: 3, index: 1 }, channels: [channel, channel] } as SlideInfo;
const rewritten = (query: string): string => decodeURIComponent(String(selectionQuery(slide, parseSelection(slide, new URLSearchParams(query)))));

test("an address with values that the slide lacks shows the default", () => {
  for (const query of ["", "z=1", "z=3&t=1", "z=-1", "z=x", "channels=0:5-5,1:0-70000,2"]) assert.equal(rewritten(query), "", query);
});

test("a chosen plane names its channels in full", () => {
  assert.equal(rewritten("z=0"), "z=0&channels=0:0000ff:0-900,1:0000ff:0-900");
  assert.equal(rewritten("channels=1:ff0000"), "channels=1:ff0000:0-900");
  assert.equal(rewritten("channels=none"), "channels=none");
});
