// Tests of how a visitor's slides are chosen and ordered.

import assert from "node:assert/strict";
import { test } from "node:test";
import { choose, ordered, subfolders } from "../../app/visits/choice.ts";

const PATHS = ["liver/M10 H&E.svs", "liver/M2 PSR.svs", "liver/old/M2.svs", "liver 2/M1.svs", "top.svs"];
const COMPOSED = "Gr\u00f6\u00dfe/a.svs";
const DECOMPOSED = "Gro\u0308\u00dfe/b.svs";

function slides(paths: string[]) {
  return ordered(paths.map((path) => ({ id: path, path, base: "" })));
}

function found(folder: string, words: string, paths = PATHS): string[] {
  return choose(slides(paths), { folder, words }).map(({ path }) => path);
}

test("a folder has the slides below it in natural order, and none of a folder with a longer name", () => {
  assert.deepEqual(found("liver/", ""), ["liver/M2 PSR.svs", "liver/M10 H&E.svs", "liver/old/M2.svs"]);
  assert.deepEqual([...subfolders(choose(slides(PATHS), { folder: "liver/", words: "" }), "liver/")], [["old", 1]]);
});

test("a slide must have all words, in any order and letter case", () => {
  assert.deepEqual(found("", " psr LIVER "), ["liver/M2 PSR.svs"]);
  assert.deepEqual(found("", "h&e"), ["liver/M10 H&E.svs"]);
  assert.deepEqual(found("", "m2 kidney"), []);
});

test("both Unicode forms of a name are one folder", () => {
  assert.deepEqual([...subfolders(slides([COMPOSED, DECOMPOSED]), "")], [["Größe", 2]]);
  assert.deepEqual(found("Größe/", "größe", [COMPOSED, DECOMPOSED]), [COMPOSED, DECOMPOSED]);
});
