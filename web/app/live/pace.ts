// Estimates the remaining time of runs from their progress so far.

import { type Run, isFinal } from "../api/work.ts";

/** Minimum progress and time needed for an estimate. */
const SHARE_MIN = 0.005;
const SEEN_MS = 2_000;

interface Start {
  atMs: number;
  value: number;
}

export class Pace {
  private readonly starts = new Map<string, Start>();
  private readonly halted = new Set<string>();

  /** Returns undefined if there is no estimate yet. Call it on every change, so that pauses are excluded. */
  left(run: Run, nowMs: number): number | undefined {
    const key = `${run.id} ${run.attempt}`;
    const { value } = run.progress;
    if (run.state !== "running") {
      if (run.state === "paused") this.halted.add(key);
      if (isFinal(run.state)) for (const known of [this.starts, this.halted]) known.delete(key);
      return undefined;
    }
    const began = run.started_at === undefined ? nowMs : Date.parse(run.started_at);
    const first = { atMs: Math.min(began, nowMs), value: 0 };
    const start = this.halted.delete(key) ? { atMs: nowMs, value } : (this.starts.get(key) ?? first);
    this.starts.set(key, start);
    const [went, tookMs] = [value - start.value, nowMs - start.atMs];
    if (went < SHARE_MIN || tookMs < SEEN_MS) return undefined;
    return ((tookMs / went) * (1 - value)) / 1000;
  }
}
