import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import type { Replica } from "../../app/api/types.ts";
import { NodeHealth } from "../../app/pixels/replicas.ts";
import { MaterialSource } from "../../app/pixels/source.ts";

Object.assign(globalThis, { sessionStorage: { getItem: () => null } });
const { fetch: realFetch } = globalThis;
afterEach(() => {
  globalThis.fetch = realFetch;
});

const [A, B] = ["http://a:7500", "http://b:7500"] as const;
const REPLICAS = [A, B].map((url): Replica => ({ node: url, state: "verified", generation: 1, url, live: true }));

/** Creates a source whose node A responds with `a` and whose node B is healthy. */
function source(a: () => Response): { source: MaterialSource; told: [string, boolean][] } {
  globalThis.fetch = async (url) => (String(url).startsWith(A) ? a() : Response.json("fine"));
  const health = new NodeHealth();
  const told: [string, boolean][] = [];
  health.onChange = (url, well) => told.push([url, well]);
  const made = new MaterialSource(health);
  made.update(REPLICAS);
  return { source: made, told };
}

/** Enough paths for each node to come first for some. */
const PATHS = Array.from({ length: 20 }, (_, index) => `/v1/materials/m-${index}/slide`);

async function readAll(from: MaterialSource): Promise<void> {
  for (const path of PATHS) assert.equal(await from.json(path, new AbortController().signal), "fine");
}

// Regression: a busy node was reported as down.
test("a busy node is avoided without being reported", async () => {
  const { source: made, told } = source(() => Response.json({ code: "unavailable" }, { status: 503 }));
  await readAll(made);
  assert.equal(made.health.isWell(A), false);
  assert.deepEqual(told, []);
});

test("an unreachable node is reported", async () => {
  const { source: made, told } = source(() => {
    throw new TypeError("failed to fetch");
  });
  await readAll(made);
  assert.deepEqual(told, [[A, false]]);
});

// Regression: refreshing the download link consumed the probe, so the node never recovered.
test("a link avoids a failed node", () => {
  const { source: made } = source(() => Response.json("fine"));
  made.health.failed(A, Date.now() - 60_000);
  for (const path of PATHS) assert.equal(made.address(path), B + path);
  assert.ok(made.health.mayTry(A, Date.now()), "the probe was not consumed");
});
