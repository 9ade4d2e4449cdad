import assert from "node:assert/strict";
import { test } from "node:test";
import { namesByPattern } from "../../app/file_actions/name_pattern.ts";
import { inNaturalOrder } from "../../app/files/slide_names.ts";

test("slides sort by their numbers, whatever the separators and letter case", () => {
  const names = ["S26-1 A1.svs", "S26-1 A1 HE.svs", "s26_1_a2.svs", "S26-1 A10.svs", "S26-1 B1.svs"];
  const slides = names.map((name) => ({ material: { id: name, name } })).reverse();
  assert.deepEqual(inNaturalOrder(slides).map(({ material }) => material.name), names);
});

test("a block's H&E comes before its other stains", () => {
  const names = ["S1_A1_HE.svs", "S1_A1_ER.svs", "S1 A2 H&E.svs", "S1 A2 CD3.svs", "S1_A10_he.svs"];
  assert.deepEqual(inNaturalOrder(names.toReversed().map((name) => ({ material: { id: "", name } }))).map(({ material }) => material.name), names);
});

test("a pattern keeps extensions, and takes what it replaces as plain text", () => {
  const files = ["a.1 (x) HE.ome.tiff", "S26.A1", "b.mrxs.tar"].map((name) => ({ material: { name }, case_name: "$& {n}", stain: name.includes("HE") ? "H&E" : "" }));
  assert.deepEqual(namesByPattern(files, "{CASE} {n} {name}", "(x)", "$1"), ["$& {n} 1 a.1 $1 HE.ome.tiff", "$& {n} 2 S26.A1", "$& {n} 3 b.mrxs.tar"]);
  assert.throws(() => namesByPattern(files, "{stain}", "", ""), /S26.A1 has no \{stain\}/);
});
