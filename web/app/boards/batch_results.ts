// One table with the results of all runs of a batch.

import type { Batch, Run } from "../api/analysis_types.ts";
import { fetchAll } from "../api/paging.ts";
import { h } from "../dom.ts";
import { openDialog } from "../forms/form_dialog.ts";
import { saveBlob } from "../live/downloads.ts";
import { STATE_LABELS } from "../panels/run_format.ts";
import { compareResultKeys } from "../panels/run_result_format.ts";
import { actionButton } from "../tables/action.ts";
import { COLUMNS_MAX, formatCsv } from "../tables/csv.ts";
import { type ValueRow, valueTable } from "../tables/sortable_table.ts";
import type { BoardDeps } from "./deps.ts";

/** These describe how to draw the result. */
const DRAWING_KEYS = new Set(["legend", "mask", "overlay"]);

/** One row per run, and one column per value that any run has. Values are not rounded. */
export function resultRows(runs: readonly Run[], nameOf: (run: Run) => string): { titles: string[]; rows: ValueRow[] } {
  const results = runs.map(({ result }) => new Map(flatten(result, "")));
  const keys = [...new Set(results.flatMap((values) => [...values.keys()]))].sort(compareResultKeys);
  const rows = runs.map((run, index) => {
    const values = keys.map((key) => results[index]?.get(key) ?? "");
    const cells = [nameOf(run), STATE_LABELS[run.state].text, ...values, run.reason ?? "", run.inputs.join(" "), run.id];
    return { id: run.id, cells, link: `/runs/${run.id}` };
  });
  return { titles: ["Slide", "State", ...keys, "Note", "Slide ID", "Run ID"], rows };
}

/** `{ eosin: { mean: 1 } }` becomes the column `eosin.mean`. */
function flatten(value: unknown, path: string): [string, string][] {
  if (value === null || value === undefined || DRAWING_KEYS.has(path)) return [];
  if (typeof value === "object" && !Array.isArray(value)) {
    return Object.entries(value).flatMap(([key, inner]) => flatten(inner, path === "" ? key : `${path}.${key}`));
  }
  return [[path || "result", typeof value === "string" ? value : JSON.stringify(value)]];
}

export async function showBatchResults({ api, names }: BoardDeps, batch: Batch): Promise<void> {
  const runs = await fetchAll<Run>(api, `/v1/batches/${batch.id}/runs`);
  // A batch names each run after its input, so unlisted slides need no request.
  const nameOf = ({ inputs, name }: Run): string => (inputs.length === 1 && names.cached(inputs[0] ?? "")) || name;
  const { titles, rows } = resultRows(runs, nameOf);
  const download = (): void => {
    const text = formatCsv([titles, ...rows.map(({ cells }) => cells)]);
    saveBlob(new Blob([text], { type: "text/csv" }), `${batch.name} ${batch.id}.csv`);
  };
  await openDialog({
    title: `Results of ${batch.name}`,
    wide: true,
    body: [
      batch.state === "running" && h("p", {}, "The batch is still running. These are the results so far."),
      titles.length > COLUMNS_MAX && h("p", {}, `The first ${COLUMNS_MAX} columns are shown. The download has all.`),
      valueTable("Results", titles.slice(0, COLUMNS_MAX), rows),
    ],
    footer: [actionButton(["Download as CSV", download])],
  }).closed;
}
