import assert from "node:assert/strict";
import { test } from "node:test";
import { parseOverlaySources } from "../../app/viewer/overlays/overlay_source.ts";

test("malformed overlays in a guest link are left out", () => {
  const classes = [{ colour: "#00ff00", label: "few" }];
  const source = { key: "r-1/mask", name: "mask", material: "m-1", kind: "mask", title: "Tissue", findings: [], classes, token: "t" };
  const parse = (changes: object): unknown => parseOverlaySources(JSON.stringify([{ ...source, ...changes }]));
  assert.deepEqual(parse({}), [source]);
  assert.deepEqual(parse({ classes: [...classes, { colour: "url(x)", label: "many" }] }), [source]);
  for (const changes of [{ material: "../users" }, { title: {} }, { findings: [{ label: 1 }] }, { findings: null }]) {
    assert.deepEqual(parse(changes), []);
  }
  assert.deepEqual(parseOverlaySources(JSON.stringify([source]).slice(0, -9)), []);
});
