// JSON types for pipelines, runs, batches and schedules. Only the fields that the page reads are listed.

export type RunState = "waiting" | "initializing" | "running" | "finalizing" | "paused" | "done" | "error" | "canceled";

/** Parameters or results, in a format that the pipeline defines. */
export type Values = Record<string, unknown>;

export interface Output {
  /** The output's name in the pipeline: `mask`, `summary`. */
  name: string;
  material: string;
}

export interface Run {
  id: string;
  /** Includes the version for installed pipelines: `count-cells@1.4.0`. */
  pipeline: string;
  name: string;
  inputs: string[];
  parameters: Values;
  state: RunState;
  progress: { value: number; label: string };
  node?: string;
  /** Changes when the run restarts. */
  attempt: number;
  attempts: number;
  outputs: Output[];
  result?: Values;
  /** Why it failed, or what it waits for. */
  reason?: string;
  /** The last lines of the program's output, once the run has ended. */
  logs?: { stdout?: string; stderr?: string };
  bytes_moved: number;
  priority: number;
  /** Ids of the shards of a split run. */
  parts?: string[];
  /** The split run that this shard belongs to. */
  part_of?: string;
  batch?: string;
  created_at: string;
  started_at?: string;
  ended_at?: string;
}

/** `POST /v1/runs` */
export interface NewRun {
  pipeline: string;
  inputs: string[];
  parameters: Values;
  name?: string;
  priority?: number;
  notify?: string[];
}

export function isFinal(state: RunState): boolean {
  return state === "done" || state === "error" || state === "canceled";
}

/** The subset of a parameter's JSON Schema that the page renders. */
export interface ParameterSchema {
  type?: string | string[];
  title?: string;
  description?: string;
  default?: unknown;
  enum?: unknown[];
  /** Where the values come from: `databases`, or the run's `inputs`. */
  enumFrom?: string;
  minimum?: number;
  maximum?: number;
  exclusiveMinimum?: number;
  exclusiveMaximum?: number;
  maxLength?: number;
}

export interface FormSchema {
  properties?: Record<string, ParameterSchema>;
  required?: string[];
}

export interface Manifest {
  name: string;
  kind: "process" | "wasm" | "container";
  inputs?: { min: number; max: number };
  licence?: string;
  contacts?: string[];
  /** The API version that the package targets. */
  api?: string;
  /** Hosts that the pipeline needs the operator to grant. */
  network?: string[];
  /** Paths in its package. */
  icon?: string;
  documents?: string[];
}

export interface Pipeline {
  id: string;
  /** The name used to submit runs; empty until it is known. */
  name: string;
  version: string;
  description: string;
  built_in: boolean;
  state: "initializing" | "installing" | "ready" | "error";
  /** 0 to 1 */
  progress: number;
  reason?: string;
  manifest?: Manifest;
  form: FormSchema;
  /** Id of the package's material. */
  package?: string;
  created_at?: string;
}

/** `POST /v1/batches`. Either `inputs` or `space` selects the files. */
export interface NewBatch {
  pipeline: string;
  name?: string;
  inputs?: string[];
  space?: string;
  prefix?: string;
  parameters?: Values;
  priority?: number;
  force?: boolean;
  notify?: string[];
}

export interface RunCounts {
  total: number;
  done: number;
  failed: number;
  canceled: number;
  /** Number of done or failed runs that come from an earlier batch. */
  earlier: number;
}

export interface BatchFailure {
  run: string;
  input: string;
  name?: string;
  reason: string;
}

export interface Batch {
  id: string;
  name: string;
  pipeline: string;
  parameters: Values;
  state: "running" | "done" | "canceled";
  runs: RunCounts;
  /** The first few failures. */
  failures?: BatchFailure[];
  schedule?: string;
  created_at: string;
  ended_at?: string;
}

/** `POST /v1/schedules` */
export interface NewSchedule {
  name: string;
  /** In UTC. Empty if the schedule has another trigger. */
  cron: string;
  on_arrival?: boolean;
  /** The schedule whose finished batches trigger this one. */
  after?: string;
  batch: NewBatch;
  overlap: "skip" | "queue" | "replace";
  missed: "skip" | "once";
}

export interface Schedule extends NewSchedule {
  id: string;
  enabled: boolean;
  next_at?: string;
  last_batch?: string;
  /** Why the last trigger started no batch. */
  reason?: string;
  created_at: string;
}
