// The job of test_generated_clients.py, with openapi-fetch and the types that openapi-typescript writes into api.ts.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { components, paths } from "./api.js";

type Problem = components["schemas"]["Problem"];
type Answer<T> = { data?: T; error?: Problem; response: Response };

const [server, token, node, file] = process.argv.slice(2);
const slide = readFileSync(file);
const backend = createClient<paths>({ baseUrl: server, headers: { Authorization: `Bearer ${token}` } });

/** A ticket goes into the query, which a redirect keeps. */
function withTicket(baseUrl: string, ticket: string) {
  const client = createClient<paths>({ baseUrl });
  client.use({
    onRequest({ request }) {
      const url = new URL(request.url);
      url.searchParams.set("token", ticket);
      return new Request(url, request);
    },
  });
  return client;
}

async function accepted<T>(request: Promise<Answer<T>>): Promise<T> {
  const { data, error, response } = await request;
  assert.ok(response.ok, JSON.stringify(error));
  return data as T;
}

async function refused(request: Promise<Answer<unknown>>, code: Problem["code"]): Promise<void> {
  const { error, response } = await request;
  assert.equal(error?.code, code, JSON.stringify(error));
  assert.equal(error?.status, response.status);
}

async function eventually<T>(request: () => Promise<Answer<T>>, isDone: (value: T) => boolean): Promise<T> {
  const end = Date.now() + 120_000;
  for (;;) {
    const value = await accepted(request());
    if (isDone(value)) return value;
    assert.ok(Date.now() < end, JSON.stringify(value));
    await setTimeout(100);
  }
}

const metadata = { client: "typescript" };
const created = await accepted(
  backend.POST("/v1/materials", {
    body: { name: "slide.tiff", size: slide.length, space: "app", node: `${node}!`, user: "ada", metadata },
  }),
);
const path = { id: created.id };

const address = new URL(created.upload_url ?? "");
const sender = withTicket(address.origin, address.searchParams.get("token") ?? "");
const send = (offset: number) =>
  sender.PATCH("/v1/uploads/{id}", {
    params: { path, header: { "Tus-Resumable": "1.0.0", "Upload-Offset": String(offset) } },
    headers: { "Content-Type": "application/offset+octet-stream" },
    // openapi-typescript takes bytes for a string.
    body: "",
    bodySerializer: () => slide.subarray(offset),
  });
await refused(send(1), "offset_mismatch");
await accepted(send(0));

const stored = await eventually(
  () => backend.GET("/v1/materials/{id}", { params: { path } }),
  (material) => material.state === "ready" && material.content?.kind === "slide",
);
assert.ok(stored.replicas.some((replica) => replica.node === node));

const list = (where: string) => backend.GET("/v1/materials", { params: { query: { space: "app", where: [where] } } });
assert.deepEqual(
  (await accepted(list("client=typescript"))).items.map((material) => material.id),
  [created.id],
);
assert.deepEqual((await accepted(list("client=none"))).items, []);

const ticket = await accepted(
  backend.POST("/v1/materials/{id}/tokens", { params: { path }, body: { scope: ["pixels"], user: "ada" } }),
);
assert.equal(ticket.user, "ada");
const viewer = withTicket(server, ticket.token);
const tile = await accepted(
  viewer.GET("/tiles/{id}/{level}/{column}_{row}.jpg", {
    params: { path: { ...path, level: 0, column: 0, row: 0 } },
    parseAs: "arrayBuffer",
  }),
);
assert.equal(Buffer.from(tile).toString("hex", 0, 2), "ffd8");
await refused(viewer.GET("/v1/materials/{id}/file", { params: { path }, parseAs: "arrayBuffer" }), "forbidden");

const download = (id: string) =>
  accepted(backend.GET("/v1/materials/{id}/file", { params: { path: { id } }, parseAs: "arrayBuffer" }));
assert.ok(slide.equals(Buffer.from(await download(created.id))));

await refused(backend.POST("/v1/runs", { body: { pipeline: "tissue" } }), "bad_run");
const submitted = await accepted(backend.POST("/v1/runs", { body: { pipeline: "tissue", inputs: [created.id] } }));
const run = await eventually(
  () => backend.GET("/v1/runs/{id}", { params: { path: { id: submitted.id } } }),
  ({ state }) => state === "done" || state === "error",
);
assert.equal(run.state, "done", JSON.stringify(run));
assert.ok((run.result as { fraction: number }).fraction > 0);
const mask = run.outputs.find((output) => output.name === "mask");
assert.equal(Buffer.from(await download(mask?.material ?? "")).toString("latin1", 1, 4), "PNG");

await refused(createClient<paths>({ baseUrl: server }).GET("/v1/materials"), "unauthorized");
await refused(backend.POST("/v1/materials", { body: { name: "", size: 1, space: "app" } }), "bad_request");

await accepted(backend.DELETE("/v1/materials/{id}", { params: { path } }));
assert.deepEqual((await accepted(list("client=typescript"))).items, []);
await refused(backend.GET("/v1/materials/{id}", { params: { path } }), "not_found");
