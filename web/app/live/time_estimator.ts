// Estimates the remaining time of runs from their progress so far.

import { type Run, isFinal } from "../api/analysis_types.ts";

/** Minimum progress and time needed for an estimate. */
const PROGRESS_MIN = 0.005;
const ELAPSED_MIN_MS = 2_000;

interface Start {
  atMs: number;
  value: number;
}

export class TimeEstimator {
  private readonly starts = new Map<string, Start>();
  private readonly paused = new Set<string>();

  /** Returns undefined if there is no estimate yet. Call it on every change, so that pauses are excluded. */
  secondsLeft(run: Run, nowMs: number): number | undefined {
    const key = `${run.id} ${run.attempt}`;
    const { value } = run.progress;
    if (run.state !== "running") {
      if (run.state === "paused") this.paused.add(key);
      if (isFinal(run.state)) for (const known of [this.starts, this.paused]) known.delete(key);
      return undefined;
    }
    const startedAtMs = run.started_at === undefined ? nowMs : Date.parse(run.started_at);
    const first = { atMs: Math.min(startedAtMs, nowMs), value: 0 };
    const start = this.paused.delete(key) ? { atMs: nowMs, value } : (this.starts.get(key) ?? first);
    this.starts.set(key, start);
    const [progressed, tookMs] = [value - start.value, nowMs - start.atMs];
    if (progressed < PROGRESS_MIN || tookMs < ELAPSED_MIN_MS) return undefined;
    return ((tookMs / progressed) * (1 - value)) / 1000;
  }
}
