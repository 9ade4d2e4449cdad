import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import type { Api } from "../../app/api/api.ts";
import { dayPeriod } from "../../app/api/search.ts";
import type { Material } from "../../app/api/types.ts";
import { LiveSearch, THROTTLE_MS } from "../../app/live/live_search.ts";

const material = (id: string, more: Partial<Material> = {}): Material => ({ id, name: id, ...more }) as Material;

/** A search that has loaded the first page, with the slide "a". */
async function start(context: TestContext) {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const paths: string[] = [];
  let resolve: (page: unknown) => void = () => {};
  const get = (path: string): Promise<unknown> => (paths.push(path), new Promise((done) => (resolve = done)));
  const respond = (ids: string[] | Error): Promise<void> => {
    resolve(ids instanceof Error ? Promise.reject(ids) : { items: ids.map((id) => ({ material: material(id) })), total: 2, next_cursor: "c" });
    return settle();
  };
  const search = new LiveSearch({ get } as Api, "materials");
  search.set({ kind: "slide", q: "", limit: 1 });
  await respond(["a"]);
  const ids = (): string[] => search.materials.map((found) => found.material.id);
  return { search, paths, respond, ids, wait: () => context.mock.timers.tick(THROTTLE_MS) };
}

test("a thousand new slides cause one request, after a pause", async (context) => {
  const { search, paths, respond, wait } = await start(context);
  for (let at = 0; at < 1_000; at += 1) search.applyChange(material(`m-${at}`));
  assert.deepEqual(paths, ["/v1/search/materials?kind=slide&limit=1"]);
  wait();
  await respond(["m-999"]);
  wait();
  assert.equal(paths.length, 2);
});

test("new copies, outputs of runs and unlisted deletions cause no request", async (context) => {
  const { search, paths, wait } = await start(context);
  search.applyChange(material("a", { population_live: 2 }));
  search.applyChange(material("mask", { origin: { run: "r-1", attempt: 1 } }));
  search.applyDeletion("b");
  wait();
  assert.deepEqual([paths.length, search.materials[0]?.material.population_live], [1, 2]);
});

test("a late response to an earlier query is dropped", async (context) => {
  const { search, respond, ids } = await start(context);
  search.refresh("now");
  search.set(undefined);
  search.set({ case: "case-2", limit: 1 });
  await respond(["a"]);
  assert.deepEqual(ids(), []);
  await respond(["b"]);
  assert.deepEqual(ids(), ["b"]);
});

test("an outage keeps the results, and the request is repeated", async (context) => {
  const { search, respond, ids, wait } = await start(context);
  search.refresh("now");
  await respond(new TypeError("fetch failed"));
  assert.deepEqual(ids(), ["a"]);
  wait();
  await respond(["b"]);
  assert.deepEqual(ids(), ["b"]);
});

test("a page that has become empty gives way to the one before", async (context) => {
  const { search, paths, respond } = await start(context);
  search.turnPage(1);
  await respond([]);
  assert.deepEqual(paths.map((path) => path.endsWith("cursor=c")), [false, true, false]);
});

test("a day runs from one local midnight to the next, also when the clocks change", () => {
  process.env["TZ"] = "Europe/Berlin";
  assert.deepEqual(dayPeriod("2026-03-29"), { from: "2026-03-28T23:00:00.000Z", before: "2026-03-29T22:00:00.000Z" });
  assert.deepEqual(dayPeriod("0020-03-29"), {});
});
