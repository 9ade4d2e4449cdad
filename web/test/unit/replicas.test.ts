import assert from "node:assert/strict";
import { test } from "node:test";
import type { Replica } from "../../app/api/types.ts";
import { NodeHealth, replicaOrder } from "../../app/pixels/replicas.ts";
import { whenChanged } from "../../app/signals.ts";

const [A, B, C] = ["http://a:7500", "http://b:7500", "http://c:7500"] as const;

function replica(url: string, change: Partial<Replica> = {}): Replica {
  return { node: url, state: "verified", generation: 1, url, live: true, ...change };
}

const KEYS = Array.from({ length: 600 }, (_, index) => `/tiles/m-1/0/${index % 30}_${Math.floor(index / 30)}.jpg`);

test("tiles are spread evenly and consistently over live replicas", () => {
  const health = new NodeHealth();
  const replicas = [replica(A), replica(B), replica(C)];
  const first = KEYS.map((key) => replicaOrder(replicas, health, key, 0, true)[0]);
  for (const url of [A, B, C]) {
    const share = first.filter((chosen) => chosen === url).length;
    assert.ok(share > 150 && share < 250, `${url} has ${share} of 600`);
  }
  assert.deepEqual(KEYS.map((key) => replicaOrder(replicas.toReversed(), health, key, 0, true)[0]), first);
});

test("losing a node moves only its tiles", () => {
  const health = new NodeHealth();
  const all = [replica(A), replica(B), replica(C)];
  const without = [replica(A), replica(B), replica(C, { live: false })];
  for (const key of KEYS) {
    const [before] = replicaOrder(all, health, key, 0, true);
    const [after] = replicaOrder(without, health, key, 0, true);
    assert.equal(after, before === C ? replicaOrder(all, health, key, 0, true)[1] : before);
  }
});

test("unverified replicas are skipped and unreachable ones come last", () => {
  const health = new NodeHealth();
  const replicas = [replica(A, { live: false }), replica(B, { state: "copying" }), replica(C)];
  assert.deepEqual(replicaOrder(replicas, health, "x", 0, true), [C, A]);
});

test("a failed node is probed once after its backoff and recovers on success", () => {
  const health = new NodeHealth();
  const changes: [string, boolean][] = [];
  whenChanged(health.lastChange, ({ url, healthy }) => changes.push([url, healthy]));
  const replicas = [replica(A), replica(B)];
  health.recordFailure(A, 0);
  health.recordFailure(A, 10);
  for (const key of KEYS) assert.deepEqual(replicaOrder(replicas, health, key, 1_500, true), [B, A]);
  // Two failures give a backoff of two seconds.
  const probes = KEYS.filter((key) => replicaOrder(replicas, health, key, 2_500, true)[0] === A);
  assert.equal(probes.length, 1);
  health.recordSuccess(A, 2_600);
  assert.ok(KEYS.some((key) => replicaOrder(replicas, health, key, 2_700, true)[0] === A));
  assert.deepEqual(changes, [[A, false], [A, true]]);
});

test("all nodes are still tried if all have failed", () => {
  const health = new NodeHealth();
  const replicas = [replica(A), replica(B)];
  health.recordFailure(A, 0);
  health.recordFailure(B, 0);
  assert.equal(replicaOrder(replicas, health, "x", 1, true).length, 2);
});

test("a link neither uses a failed node nor consumes its probe", () => {
  const health = new NodeHealth();
  const replicas = [replica(A), replica(B)];
  health.recordFailure(A, 0);
  for (const key of KEYS) assert.deepEqual(replicaOrder(replicas, health, key, 1_500, false), [B, A]);
  assert.deepEqual(replicaOrder(replicas, health, "x", 1_500, true), [A, B]);
});

test("a slow node is not reported and an unreachable one is reported once", () => {
  const health = new NodeHealth();
  const changes: [string, boolean][] = [];
  whenChanged(health.lastChange, ({ url, healthy }) => changes.push([url, healthy]));
  const replicas = [replica(A), replica(B)];
  health.recordSlow(A, 0);
  for (const key of KEYS) assert.deepEqual(replicaOrder(replicas, health, key, 500, true), [B, A]);
  health.recordSuccess(A, 600);
  assert.deepEqual(changes, []);
  health.recordSlow(A, 700);
  health.recordFailure(A, 800);
  health.recordSlow(A, 900);
  health.recordFailure(A, 1_000);
  health.recordSuccess(A, 1_100);
  assert.deepEqual(changes, [[A, false], [A, true]]);
});
