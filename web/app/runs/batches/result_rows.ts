// The results of many runs as the rows of one table.

import type { Run } from "../../api/analysis_types.ts";
import { capitalise } from "../../format.ts";
import type { ValueRow } from "../../ui/sortable_table.tsx";
import { STATE_LABELS } from "../run_format.ts";
import { compareResultKeys } from "../run_result_format.ts";

/** These describe how to draw the result. */
const DRAWING_KEYS = new Set(["legend", "mask", "overlay"]);

/** One row per run, and one column per value that any run has. Values are not rounded. */
export function resultRows(runs: readonly Run[], slideOf: (run: Run) => [name: string, caseNumber: string]): { titles: string[]; rows: ValueRow[] } {
  const results = runs.map(({ result }) => new Map(flatten(result, "")));
  const keys = [...new Set(results.flatMap((values) => [...values.keys()]))].sort(compareResultKeys);
  const rows = runs.map((run, index) => {
    const values = keys.map((key) => results[index]?.get(key) ?? "");
    return { id: run.id, cells: [...slideOf(run), STATE_LABELS[run.state].text, ...values, run.reason ?? "", run.inputs.join(" "), run.id], link: `/runs/${run.id}` };
  });
  return { titles: ["Slide", "Case", "State", ...keys, "Note", "Slide ID", "Run ID"], rows };
}

/** `nuclei_per_mm2` is "Nuclei per mm²". */
export function plainTitle(key: string): string {
  return capitalise(key.replace(/[_.]/g, " ").replace(/\bum(?=2?\b)/, "µm").replace(/(?<= [mµ]m)2\b/, "²"));
}

/** `{ eosin: { mean: 1 } }` becomes the column `eosin.mean`. */
function flatten(value: unknown, path: string): [string, string][] {
  if (value === null || value === undefined || DRAWING_KEYS.has(path)) return [];
  if (typeof value === "object" && !Array.isArray(value)) {
    return Object.entries(value).flatMap(([key, inner]) => flatten(inner, path === "" ? key : `${path}.${key}`));
  }
  return [[path || "result", typeof value === "string" ? value : JSON.stringify(value)]];
}
