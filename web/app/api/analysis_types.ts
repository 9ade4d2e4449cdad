// JSON types for pipelines, runs, batches and schedules: the generated types, with their free-form fields narrowed.

import type * as Schema from "./generated.ts";

export type {
  BatchFailure,
  CreateBatch as NewBatch,
  CreateRun as NewRun,
  CreateSchedule as NewSchedule,
  Manifest,
  Output,
  RunState,
  Schedule,
  Tally as RunCounts,
} from "./generated.ts";

/** Parameters or results, in a format that the pipeline defines. */
export type Values = Record<string, unknown>;

/** Narrows fields of `T` and keeps them optional or required. Fails to compile if `T` has no such field. */
type Refine<T, Fields extends { [K in keyof Fields]: K extends keyof T ? T[K] : never }> = {
  [K in keyof T]: K extends keyof Fields ? Fields[K] : T[K];
};

export type Run = Refine<Schema.Run, { parameters: Values; result: Values }>;
export type Pipeline = Refine<Schema.Pipeline, { form: FormSchema }>;
export type Batch = Refine<Schema.Batch, { parameters: Values }>;

export function isFinal(state: Schema.RunState): boolean {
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
