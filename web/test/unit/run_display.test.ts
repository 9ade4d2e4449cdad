import assert from "node:assert/strict";
import { test } from "node:test";
import type { Run, RunState } from "../../app/api/analysis_types.ts";
import { failureText } from "../../app/format.ts";
import { TimeEstimator } from "../../app/live/time_estimator.ts";
import { doubtSummary, progressSegments, progressSummary } from "../../app/batches/batch_progress.ts";
import { allowedActions, customName, outcomeText, pipelineTitle } from "../../app/runs/run_format.ts";
import { findings, headline, legendOf } from "../../app/runs/run_result_format.ts";

const GAP = "\u202f";

function run(change: Partial<Run>): Run {
  const rest = { inputs: ["m-1"], parameters: {}, attempt: 1, attempts: 1, outputs: [], bytes_moved: 0, priority: 0 };
  const progress = { value: 0, label: "" };
  return {
    id: "r-1",
    pipeline: "tissue",
    name: "tissue",
    state: "running",
    progress,
    created_at: "2026-01-01T00:00:00Z",
    ...rest,
    ...change,
  };
}

test("a batch's progress bar has a segment for each run state", () => {
  const runs = { total: 20, done: 10, failed: 2, canceled: 0, earlier: 3 };
  const batchRun = (state: RunState, batch: string): Run => run({ state, batch });
  const known = [
    batchRun("running", "b"),
    batchRun("paused", "b"),
    batchRun("waiting", "b"),
    batchRun("done", "b"),
    batchRun("running", "other"),
  ];
  const segments = progressSegments({ id: "b", runs }, known);
  assert.deepEqual(
    segments.map(({ kind, count, share }) => [kind, count, share]),
    [
      ["done", 10, 0.5],
      ["failed", 2, 0.1],
      ["running", 2, 0.1],
      ["waiting", 6, 0.3],
    ],
  );
  assert.equal(progressSummary(segments, 3), "10 done · 2 failed · 2 running · 6 waiting · 3 of them by an earlier batch");
});

test("a batch says how many of its results are doubtful, as far as the page knows them", () => {
  const good = run({ batch: "batch-1", state: "done", result: { warnings: [] } });
  const doubtful = run({ batch: "batch-1", state: "done", result: { warnings: ["Little tissue."] } });
  const batch = { id: "batch-1", runs: { total: 2, done: 2, failed: 0, canceled: 0, earlier: 0 } };
  assert.equal(doubtSummary(batch, [good, doubtful]), "1 doubtful result");
  assert.equal(doubtSummary(batch, [doubtful]), "at least 1 doubtful result");
  assert.equal(doubtSummary(batch, [good, { ...doubtful, batch: "batch-2" }]), "");
});

// Run events arrive separately, so the page can briefly see more active runs than the batch has unfinished.
test("the running count never exceeds a batch's unfinished runs", () => {
  const runs = { total: 1, done: 1, failed: 0, canceled: 0, earlier: 0 };
  assert.deepEqual(
    progressSegments({ id: "b", runs }, [run({ batch: "b" })]).map(({ kind }) => kind),
    ["done"],
  );
});

test("the time estimate excludes pauses", () => {
  const estimator = new TimeEstimator();
  const at = (state: RunState, value: number, seconds: number): number | undefined => {
    const current = run({ state, progress: { value, label: "" }, started_at: "2026-01-01T00:00:00Z" });
    const left = estimator.secondsLeft(current, Date.parse("2026-01-01T00:00:00Z") + seconds * 1000);
    return left === undefined ? undefined : Math.round(left);
  };
  assert.equal(at("running", 0, 1), undefined);
  assert.equal(at("running", 0.25, 10), 30);
  assert.equal(at("paused", 0.5, 20), undefined);
  assert.equal(at("running", 0.5, 3_600), undefined);
  assert.equal(at("running", 0.75, 3_610), 10);
  assert.equal(at("done", 1, 3_620), undefined);
});

test("results are formatted with the most important first", () => {
  const tissue = { width: 12_000, height: 9_000, fraction: 0.342, tissue_mm2: 12.3, threshold: 41, mask: { width: 1 } };
  assert.equal(headline(tissue), "34.2 % tissue · 12.3 mm²");
  const nuclei = { tissue_mm2: 9.9, nuclei_per_mm2: 2797.4, nuclei: 27_641, legend: [] };
  assert.equal(headline(nuclei), `27${GAP}641 nuclei · 2${GAP}797 per mm²`);
  const stain = { eosin: { share: 0.4, mean: 1 }, haematoxylin: { share: 0.6, mean: 2 } };
  assert.equal(headline(stain), "60.0 % haematoxylin · 40.0 % eosin");
  const custom = findings({ cells_found: 12, verdict: "clean", ok: true, score: 0.123456, list: [1], nothing: null });
  assert.deepEqual(
    custom.map(({ label, value }) => `${label} ${value}`),
    ["cells found 12", "verdict clean", "ok yes", "score 0.1235"],
  );
  assert.equal(headline(undefined), "");
});

test("a legend accepts only valid colours", () => {
  const legend = [{ colour: "#0030ff", label: "blurred" }, { colour: "url(http://x)", label: "no colour" }, {}];
  assert.deepEqual(legendOf({ legend }), [{ colour: "#0030ff", label: "blurred" }]);
  assert.deepEqual(legendOf({ legend: "none" }), []);
});

test("a run's actions depend on its state", () => {
  assert.deepEqual(allowedActions("running"), ["pause", "cancel"]);
  assert.deepEqual(allowedActions("paused"), ["resume", "cancel"]);
  assert.deepEqual(allowedActions("finalizing"), ["cancel"]);
  assert.deepEqual(allowedActions("error"), ["again"]);
});

test("a run is titled by its pipeline and any custom name", () => {
  assert.equal(pipelineTitle("tissue"), "Tissue");
  assert.equal(pipelineTitle("count-cells@1.4.0"), "count-cells 1.4.0");
  assert.equal(customName({ name: "Nightly", pipeline: "tissue" }, "a.svs"), "Nightly");
  assert.equal(customName({ name: "a.svs", pipeline: "tissue" }, "a.svs"), undefined);
  assert.equal(customName({ name: "tissue", pipeline: "tissue" }, "a.svs"), undefined);
});

test("a run's outcome is formatted as a sentence", () => {
  assert.equal(failureText("it ended with code 3"), "It ended with code 3.");
  const damaged = "the slide is damaged: m-01mbgrwp12kjm9wbvyswksncbt: damaged: a tile is outside the file";
  assert.equal(failureText(damaged), "The slide is damaged: a tile is outside the file.");
  assert.equal(failureText(undefined), "Failed for an unknown reason.");
  const times = { started_at: "2026-01-01T00:00:00Z", ended_at: "2026-01-01T00:00:04Z" };
  assert.equal(
    outcomeText(run({ state: "done", attempts: 2, bytes_moved: 2_000, ...times }), "node-1"),
    "4 s on node-1, 2 attempts",
  );
});
