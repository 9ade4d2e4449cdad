import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cluster, Material, Replica } from "../../app/api/types.ts";
import { folderPath, parseFolderPath } from "../../app/files/folder_path.ts";
import { materialState } from "../../app/files/material_state.ts";
import { healthSummary } from "../../app/frame/health_summary.ts";
import { Store } from "../../app/live/store.ts";
import { parseRoute } from "../../app/router.ts";
import { formatPosition, parsePosition } from "../../app/viewer/slide/position_encoding.ts";

const COPYING: Replica = { node: "n-2", state: "copying", generation: 1, url: "http://b", live: true };

function material(change: Partial<Material>): Material {
  return {
    id: "m-1",
    name: "a.svs",
    size: 1_000,
    media_type: "application/octet-stream",
    state: "ready",
    content: { kind: "slide" },
    population: 2,
    population_live: 2,
    replicas: [],
    created_at: "2026-01-01T00:00:00.000Z",
    view: "/view/m-1",
    ...change,
  };
}

const stateWithCopies = (of: Material) => materialState(of, true);

test("only a file that was read as a slide is ready, and only administrators are told", () => {
  const { content: _, ...unread } = material({});
  assert.deepEqual(materialState(unread, false), { tone: "quiet", text: "Not checked yet" });
  assert.equal(stateWithCopies(material({ content: { kind: "other" } })).tone, "quiet");
  assert.equal(stateWithCopies(material({ content: { kind: "unreadable", reason: "", detail: "" } })).tone, "bad");
  assert.equal(materialState(material({ state: "degraded" }), false).text, "");
});

test("a material's state includes transfer progress", () => {
  assert.deepEqual(stateWithCopies(material({})), { tone: "good", text: "Ready · 2 copies" });
  const degraded = { state: "degraded", population_live: 1 } as const;
  assert.deepEqual(stateWithCopies(material(degraded)), { tone: "warn", text: "Degraded · 1 of 2 copies" });
  const copying = stateWithCopies(material({ ...degraded, replicas: [COPYING] }));
  assert.deepEqual(copying, { tone: "busy", text: "Copying · 1 of 2 copies", progress: "unknown" });
  const half = stateWithCopies(material({ ...degraded, replicas: [{ ...COPYING, offset: 500 }] }));
  assert.equal(half.progress, 0.5);
});

test("the health summary reports the most severe condition", () => {
  const healthy: Cluster = {
    id: "c-1",
    name: "x",
    version: "1",
    coordinators: [1, 2, 3].map((id) => ({ id, url: `http://${id}`, leader: id === 1, live: true })),
    auth: "off",
    leader: 1,
    term: 1,
    protocol: 1,
    nodes: 3,
    nodes_up: 3,
    materials: 1,
    bytes: 1,
    healing: { materials: 0, copies: 0, bytes_left: 0, bytes_per_s: 0, single_copy: 0, waiting: 0, unreadable: 0, to_drain: 0 },
  };
  assert.deepEqual(healthSummary(healthy), { tone: "good", text: "Healthy" });
  const rebalance = { copies: 3, bytes_left: 2_500_000_000, seconds_left: 60, bytes_per_s: 0, emptiest: 0, fullest: 1, since: "" };
  assert.deepEqual(healthSummary({ ...healthy, rebalance }), { tone: "busy", text: "Rebalancing: 2.5 GB to move, 1 min" });
  assert.deepEqual(healthSummary({ ...healthy, nodes_up: 2 }), { tone: "warn", text: "1 node of 3 is not responding" });
  const healing = { ...healthy.healing, materials: 2, copies: 1, bytes_left: 3e9, bytes_per_s: 1e8, seconds_left: 30 };
  const healed = healthSummary({ ...healthy, nodes_up: 2, healing });
  assert.deepEqual(healed, { tone: "busy", text: "2 files lack a copy. Repairing: 3 GB to copy, 30 s" });
  const unreadable = healthSummary({ ...healthy, nodes_up: 1, healing: { ...healing, unreadable: 2 } });
  assert.deepEqual(unreadable, { tone: "bad", text: "2 files cannot be read" });
  const draining = healthSummary({ ...healthy, healing: { ...healthy.healing, to_drain: 8 } });
  assert.deepEqual(draining, { tone: "busy", text: "Draining: 8 files left to move" });
  const leaderless = healthy.coordinators.map((coordinator) => ({ ...coordinator, leader: false }));
  assert.equal(healthSummary({ ...healthy, coordinators: leaderless, healing }).tone, "bad");
});

test("a position round-trips through the URL", () => {
  const position = { x: 1234, y: 5678, zoom: 0.125, rotation: 90 };
  assert.deepEqual(parsePosition(formatPosition(position)), position);
  assert.equal(formatPosition({ ...position, rotation: -90 }), "#x=1234&y=5678&zoom=0.125&rotation=270");
  assert.equal(formatPosition({ ...position, rotation: 360 }), "#x=1234&y=5678&zoom=0.125");
  for (const nonsense of ["", "#", "#x=1", "#x=1&y=2&zoom=0", "#x=a&y=2&zoom=1", "#x=1&y=&zoom=1"]) {
    assert.equal(parsePosition(nonsense), undefined, nonsense);
  }
});

test("paths are parsed into routes", () => {
  assert.deepEqual(parseRoute("/"), {});
  assert.deepEqual(parseRoute("/view/m-0123456789"), { material: "m-0123456789" });
  assert.deepEqual(parseRoute("/cases/case-1"), { case: "case-1" });
  assert.deepEqual(parseRoute("/trash"), { list: "trash" });
  assert.deepEqual(parseRoute("/runs"), { board: "runs" });
  assert.deepEqual(parseRoute("/spaces"), { board: "spaces" });
  assert.deepEqual(parseRoute("/spaces/lab%2F1/RUN%201/"), { board: "spaces", item: "lab%2F1/RUN%201/" });
  assert.deepEqual(parseFolderPath("lab%2F1/RUN%201/"), { space: "lab/1", prefix: "RUN 1/" });
  assert.equal(folderPath("lab/1", "RUN 1/"), "/spaces/lab%2F1/RUN%201/");
  assert.deepEqual(parseRoute("/batches/batch-3/"), { board: "batches", item: "batch-3" });
  for (const other of ["/view/", "/view/../x", "/view/m-1/x", "/v1/materials/m-1", "/docs", "/runs/r-1/logs"]) {
    assert.equal(parseRoute(other), undefined, other);
  }
});

test("watchers are notified once and only for their keys", async () => {
  const store = new Store({ a: 1, b: 1 });
  const seen: number[] = [];
  store.watch(["a"], ({ a }) => seen.push(a));
  store.patch({ a: 2 });
  store.patch({ a: 3 });
  await Promise.resolve();
  store.patch({ b: 5 });
  store.patch({ a: 3 });
  await Promise.resolve();
  assert.deepEqual(seen, [1, 3]);
});
