// Saves what a person has changed in a record, and nothing over a colleague's change that they have not seen.

import { bytes, duration } from "../format.ts";
import type { Api } from "./api.ts";
import { inputProblem, Problem } from "./problem.ts";

/** A write fails only if the record changes within its two requests. */
const ATTEMPTS_MAX = 5;

export interface Write {
  body: unknown;
  /** By default PATCH, on the path of the record. */
  method?: "PUT" | "POST";
  path?: string;
}

/** Sends the write that `decide` makes of the record as it is now. It may throw to refuse. */
export async function changeCurrent<Stored, Result = Stored>(
  api: Api,
  path: string,
  decide: (record: Stored) => Write | Promise<Write>,
): Promise<Result> {
  for (let attempt = 1; ; attempt += 1) {
    const { record, version } = await api.getVersion<Stored>(path);
    const write = await decide(record);
    try {
      return await api.writeVersion<Result>(write.method ?? "PATCH", write.path ?? path, write.body, version);
    } catch (thrown) {
      const isOutdated = thrown instanceof Problem && thrown.status === 412;
      if (!isOutdated || attempt === ATTEMPTS_MAX) throw thrown;
    }
  }
}

/** The fields of one record that a form shows. */
export class Edit<Stored, Values extends object> {
  private readonly shown: Values;
  /** The values that the person knows of: those of the form, or of the last clash. */
  private readonly seen: Values;

  constructor(
    private readonly api: Api,
    private readonly path: string,
    shown: Values,
    private readonly valuesOf: (record: Stored) => Values | Promise<Values>,
    private readonly write: (changes: Partial<Values>, record: Stored) => Write = (body) => ({ body }),
  ) {
    this.shown = shown;
    this.seen = { ...shown };
  }

  /** After a clash, saving again replaces the colleague's value, which the error has shown. */
  save<Result = Stored>(wanted: Values): Promise<Result> {
    const changed = (Object.keys(wanted) as (keyof Values & string)[]).filter(
      (name) => !isSame(wanted[name], this.shown[name]),
    );
    return changeCurrent<Stored, Result>(this.api, this.path, async (record) => {
      const current = await this.valuesOf(record);
      const clashes = changed.filter(
        (name) => !isSame(current[name], this.seen[name]) && !isSame(current[name], wanted[name]),
      );
      for (const name of clashes) this.seen[name] = current[name];
      if (clashes.length > 0) {
        const theirs = clashes.map((name) => describe(name, current[name])).join(", and ");
        throw inputProblem(
          "Not saved",
          `somebody has meanwhile changed ${theirs}`,
          "Your entries are still here. Save again to replace that.",
        );
      }
      return this.write(Object.fromEntries(changed.map((name) => [name, wanted[name]])) as Partial<Values>, record);
    });
  }
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one ?? null) === JSON.stringify(other ?? null);
}

function describe(name: string, value: unknown): string {
  const title = name.replace(/_bytes|(_in)?_s$/, "").replaceAll("_", " ");
  let text = Array.isArray(value) ? value.join(", ") : String(value ?? "");
  if (typeof value === "number" && name.endsWith("_s")) text = duration(value);
  if (typeof value === "number" && name.includes("_bytes")) text = bytes(value);
  return `"${title}" to ${text === "" ? "nothing" : `"${text}"`}`;
}
