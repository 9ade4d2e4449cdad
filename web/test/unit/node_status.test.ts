import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeStatus } from "../../app/administration/node_status.ts";
import type { NodeReport, StorageNode } from "../../app/api/types.ts";

const NOW = Date.parse("2026-11-26T12:00:00Z");

function node(report: Partial<NodeReport>, change: Partial<StorageNode> = {}): StorageNode {
  const full = { disk_total: 10, disk_free: 5, disk_full: false, damaged: 0, ...report } as NodeReport;
  return { id: "n-1", name: "a", availability: "up", scheduling: "active", report: full, ...change } as StorageNode;
}

const texts = (of: StorageNode) => nodeStatus(of, NOW).map(({ tone, text }) => `${tone}: ${text}`);

test("a healthy node shows only its scrub status", () => {
  assert.deepEqual(texts(node({})), []);
  const scrub = { started_at: "2026-11-26T09:00:00Z", read: 3, left: 1, damaged: 0 };
  assert.deepEqual(texts(node({ scrub })), ["quiet: Verifying data: 75 %"]);
  const finished = { ...scrub, left: 0, finished_at: "2026-11-26T10:00:00Z" };
  assert.deepEqual(texts(node({ scrub: finished })), ["quiet: Data verified 2 h ago"]);
});

test("problems are listed by severity", () => {
  assert.deepEqual(texts(node({ disk_full: true, damaged: 1 })), [
    "bad: Disk full: cannot accept uploads or copies",
    "warn: 1 copy damaged, repair in progress",
  ]);
});

test("a drain shows the remaining work", () => {
  const drain = { copies: 2, uploads: 1, runs: 0, bytes_left: 1_500_000_000, bytes_per_s: 1, seconds_left: 90 };
  const draining = (change: Partial<typeof drain>) =>
    texts(node({}, { scheduling: "draining", drain: { ...drain, ...change } }));
  assert.deepEqual(draining({}), ["busy: Draining: 2 copies, 1.5 GB, 1 upload left · 2 min"]);
  assert.deepEqual(draining({ copies: 0, uploads: 0 }), ["good: Drained: nothing is left here"]);
});
