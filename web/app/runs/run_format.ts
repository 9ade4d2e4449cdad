// Display helpers for a run's state, duration, outcome and actions.

import { isFinal, type Run, type RunState } from "../api/analysis_types.ts";
import type { Tone } from "../files/material_state.ts";
import { duration, failureText, percent, plural } from "../format.ts";
import type { RunAction } from "../live/runs.ts";

export interface StateLabel {
  tone: Tone;
  text: string;
}

export const STATE_LABELS: Record<RunState, StateLabel> = {
  waiting: { tone: "quiet", text: "Waiting" },
  initializing: { tone: "busy", text: "Starting" },
  running: { tone: "busy", text: "Running" },
  finalizing: { tone: "busy", text: "Finishing" },
  paused: { tone: "warn", text: "Paused" },
  done: { tone: "good", text: "Done" },
  error: { tone: "bad", text: "Failed" },
  canceled: { tone: "quiet", text: "Cancelled" },
};

export function stateLabel({ state, progress }: Run): StateLabel {
  const label = STATE_LABELS[state];
  return state === "running" ? { ...label, text: percent(progress.value) } : label;
}

/** `tissue` is Tissue, `count-cells@1.4.0` is count-cells 1.4.0. */
export function pipelineTitle(pipeline: string): string {
  if (pipeline === "ihc") return "Immunostain";
  const [name = "", version] = pipeline.split("@");
  return version === undefined ? name.charAt(0).toUpperCase() + name.slice(1) : `${name} ${version}`;
}

/** Returns the name given by the user, if any. The default name is that of the pipeline or, in a batch, the input. */
export function customName({ name, pipeline }: Pick<Run, "name" | "pipeline">, input: string): string | undefined {
  return name === pipeline || name === input ? undefined : name;
}

/** Value for the progress bar; undefined once the run has ended. */
export function runProgress({ state, progress }: Run): number | "unknown" | undefined {
  if (isFinal(state)) return undefined;
  return state === "waiting" || state === "initializing" ? "unknown" : progress.value;
}

/** The actions that the server allows in this state. */
export function allowedActions(state: RunState): (RunAction | "again")[] {
  if (isFinal(state)) return ["again"];
  if (state === "paused") return ["resume", "cancel"];
  return state === "finalizing" ? ["cancel"] : ["pause", "cancel"];
}

/** The failure reason, or a summary of the finished run. */
export function outcomeText(run: Run, node: string | undefined): string {
  if (run.state === "error") return failureText(run.reason);
  if (run.state !== "done" || !run.started_at || !run.ended_at) return run.reason ?? "";
  const where = node === undefined ? "" : ` on ${node}`;
  const attempts = run.attempts > 1 ? `, ${plural(run.attempts, "attempt")}` : "";
  return `${elapsedText(run) ?? ""}${where}${attempts}`;
}

/** Total duration, or the duration so far. */
export function elapsedText({ started_at: started, ended_at: ended }: Run, nowMs = Date.now()): string | undefined {
  if (started === undefined) return undefined;
  const seconds = ((ended === undefined ? nowMs : Date.parse(ended)) - Date.parse(started)) / 1000;
  return seconds < 1 ? "Under 1 s" : duration(seconds);
}
