import assert from "node:assert/strict";
import { type TestContext, afterEach, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Replica } from "../../app/api/types.ts";
import { NodeHealth } from "../../app/pixels/replicas.ts";
import { MaterialSource } from "../../app/pixels/material_reader.ts";
import { whenChanged } from "../../app/signals.ts";

Object.assign(globalThis, { sessionStorage: { getItem: () => null } });
const { fetch: realFetch } = globalThis;
afterEach(() => {
  globalThis.fetch = realFetch;
});

const [A, B] = ["http://a:7500", "http://b:7500"] as const;
const REPLICAS = [A, B].map((url): Replica => ({ node: url, state: "verified", generation: 1, url, live: true }));

/** Creates a source whose node A responds with `a` and whose node B is healthy. */
function source(a: () => Response): { source: MaterialSource; changes: [string, boolean][] } {
  globalThis.fetch = async (url) => (String(url).startsWith(A) ? a() : Response.json("fine"));
  const health = new NodeHealth();
  const changes: [string, boolean][] = [];
  whenChanged(health.lastChange, ({ url, healthy }) => changes.push([url, healthy]));
  const reader = new MaterialSource(health);
  reader.update(REPLICAS);
  return { source: reader, changes };
}

/** Enough paths for each node to come first for some. */
const PATHS = Array.from({ length: 20 }, (_, index) => `/v1/materials/m-${index}/slide`);

async function readAll(from: MaterialSource): Promise<void> {
  for (const path of PATHS) assert.equal(await from.json(path, new AbortController().signal), "fine");
}

// Regression: a busy node was reported as down.
test("a busy node is avoided without being reported", async () => {
  const { source: reader, changes } = source(() => Response.json({ code: "unavailable" }, { status: 503 }));
  await readAll(reader);
  assert.equal(reader.health.isHealthy(A), false);
  assert.deepEqual(changes, []);
});

test("an unreachable node is reported", async () => {
  const { source: reader, changes } = source(() => {
    throw new TypeError("failed to fetch");
  });
  await readAll(reader);
  assert.deepEqual(changes, [[A, false]]);
});

// Regression: refreshing the download link consumed the probe, so the node never recovered.
test("a link avoids a failed node", () => {
  const { source: reader } = source(() => Response.json("fine"));
  reader.health.recordFailure(A, Date.now() - 60_000);
  for (const path of PATHS) assert.equal(reader.url(path), B + path);
  assert.ok(reader.health.claimProbe(A, Date.now()), "the probe was not consumed");
});

/** Reads a file whose first node sends a byte every second, and then ends or falls silent. */
async function readSlowly({ mock }: TestContext, seconds: number, ends: boolean): Promise<{ file: Blob; requests: number }> {
  mock.timers.enable({ apis: ["setTimeout"] });
  const { source: reader } = source(() => Response.error());
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  let requests = 0;
  globalThis.fetch = async () => new Response(++requests === 1 ? readable : "from the other node", { headers: { "Content-Type": "image/png" } });
  const [file, writer] = [reader.file("/v1/materials/m-1"), writable.getWriter()];
  for (let second = 0; second < seconds; second += 1) {
    await writer.write(Buffer.from("x"));
    await setImmediate();
    mock.timers.tick(1_000);
  }
  if (ends) await writer.close();
  else mock.timers.tick(3_000);
  return { file: await file, requests };
}

test("a file that takes five minutes arrives whole, from one node", async (context) => {
  const { file, requests } = await readSlowly(context, 300, true);
  assert.deepEqual([await file.text(), file.type, requests], ["x".repeat(300), "image/png", 1]);
});

test("a file whose node falls silent comes from another", async (context) => {
  const { file } = await readSlowly(context, 10, false);
  assert.equal(await file.text(), "from the other node");
});

test("a sign-on page is not taken for a file, but a stored page is", async () => {
  const headers = new Headers({ "Content-Type": "text/html" });
  const { source: reader } = source(() => new Response("<p>", { headers }));
  reader.update(REPLICAS.slice(0, 1));
  await assert.rejects(reader.file("/v1/materials/m-1/file"), { detail: /sign-on page/ });
  headers.set("Access-Control-Expose-Headers", "microtome-tile");
  assert.equal(await (await reader.file("/v1/materials/m-1/file")).text(), "<p>");
});
