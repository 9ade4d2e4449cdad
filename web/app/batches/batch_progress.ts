// A batch's progress: the segments of its bar, and its words.

import { type Batch, isFinal, type Run } from "../api/analysis_types.ts";
import { count, plural } from "../format.ts";
import { warningsOf } from "../runs/run_result_format.ts";

export type SegmentKind = "done" | "failed" | "canceled" | "running" | "waiting";

export interface ProgressSegment {
  kind: SegmentKind;
  count: number;
  /** Fraction of all runs, 0 to 1. */
  share: number;
}

const LABELS: Record<SegmentKind, string> = {
  done: "done",
  failed: "failed",
  canceled: "cancelled",
  running: "running",
  waiting: "waiting",
};

/**
 * Returns the non-empty segments in display order. A batch counts only finished runs, so active ones are counted from
 * `runs`.
 */
export function progressSegments({ id, runs: tally }: Pick<Batch, "id" | "runs">, runs: readonly Run[]): ProgressSegment[] {
  const open = Math.max(0, tally.total - tally.done - tally.failed - tally.canceled);
  const started = runs.filter((run) => run.batch === id && !isFinal(run.state) && run.state !== "waiting").length;
  const running = Math.min(open, started);
  const counts: [SegmentKind, number][] = [
    ["done", tally.done],
    ["failed", tally.failed],
    ["canceled", tally.canceled],
    ["running", running],
    ["waiting", open - running],
  ];
  return counts
    .filter(([, number]) => number > 0)
    .map(([kind, number]) => ({ kind, count: number, share: number / tally.total }));
}

/** 95 done · 5 failed · 12 of them by an earlier batch */
export function progressSummary(segments: readonly ProgressSegment[], earlier: number): string {
  const parts = segments.map((share) => `${count(share.count)} ${LABELS[share.kind]}`);
  if (earlier > 0) parts.push(`${count(earlier)} of them by an earlier batch`);
  return parts.join(" · ");
}

/** Empty if no result has a warning. The page has only the newest `runs`, so it may know a part of the batch. */
export function doubtSummary({ id, runs: tally }: Pick<Batch, "id" | "runs">, runs: readonly Run[]): string {
  const done = runs.filter((run) => run.batch === id && run.state === "done");
  const doubtful = done.filter((run) => warningsOf(run.result).length > 0).length;
  if (doubtful === 0) return "";
  const text = plural(doubtful, "doubtful result");
  return done.length < tally.done ? `at least ${text}` : text;
}
