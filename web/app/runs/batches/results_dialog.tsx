// One table with the results of all runs of a batch. It is in the address, so Back returns to it.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Batch, Run } from "../../api/analysis_types.ts";
import type { Case } from "../../api/generated.ts";
import { fetchAll } from "../../api/paging.ts";
import { ifAbsent } from "../../api/problem.ts";
import type { Material } from "../../api/types.ts";
import { concurrencyLimit } from "../../live/concurrency_limit.ts";
import { saveBlob } from "../../live/downloads.ts";
import { setParameters } from "../../router.ts";
import { api } from "../../services.ts";
import { Pending } from "../../ui/actions.tsx";
import { Button, type Child } from "../../ui/controls.tsx";
import { COLUMNS_MAX, formatCsv } from "../../ui/csv.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { ValueTable } from "../../ui/sortable_table.tsx";
import { plainTitle, resultRows } from "./result_rows.ts";

export function BatchResults({ batch }: { batch: Batch }): Child {
  const loaded = useLoad(() => fetchAll<Run>(api, `/v1/batches/${batch.id}/runs`), [batch.id]);
  const [done, setDone] = useState(0);
  const abort = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => abort.abort(), []);
  const slides = useLoad(() => loaded.value && findSlides(loaded.value, setDone, abort.signal), [loaded.value]);
  // A batch names each run after its input.
  const { titles, rows } = useMemo(() => resultRows(loaded.value ?? [], (run) => slides.value?.get(run.id) ?? [run.name, ""]), [loaded.value, slides.value]);
  const download = (): void => saveBlob(new Blob([formatCsv([titles, ...rows.map(({ cells }) => cells)])], { type: "text/csv" }), `${batch.name} ${batch.id}.csv`);
  const footer = slides.value ? <Button onClick={download}>Download as CSV</Button> : slides.error ? <Pending of={slides} /> : <p class="muted">Finding the cases: {done} of {rows.length}</p>;
  return (
    <Dialog title={`Results of ${batch.name}`} kind="wide" footer={footer} close={() => setParameters({ results: "", find: "", column: "", descending: "" })}>
      {batch.state === "running" && <p>The batch is still running. These are the results so far.</p>}
      {titles.length > COLUMNS_MAX && <p>The first {COLUMNS_MAX} columns are shown. The download has all.</p>}
      {loaded.value ? <ValueTable label="Results" titles={titles.slice(0, COLUMNS_MAX).map(plainTitle)} rows={rows} /> : <Pending of={loaded} />}
    </Dialog>
  );
}

/** The name and case of the slide, by the id of each run that has one input. */
async function findSlides(all: Run[], progress: (done: number) => void, signal: AbortSignal): Promise<Map<string, [string, string]>> {
  const [found, numbers, inTurn] = [new Map<string, [string, string]>(), new Map<string | undefined, Promise<Case | undefined>>(), concurrencyLimit(6)];
  const find = async ({ id, inputs }: Run): Promise<void> => {
    const slide = inputs.length === 1 && !signal.aborted && (await api.get<Material>(`/v1/materials/${inputs[0]}`).catch(ifAbsent));
    if (!slide) return;
    if (slide.case && !numbers.has(slide.case)) numbers.set(slide.case, api.get<Case>(`/v1/cases/${slide.case}`).catch(ifAbsent));
    progress(found.set(id, [slide.name, (await numbers.get(slide.case))?.name ?? ""]).size);
  };
  await Promise.all(all.map((run) => inTurn(() => find(run))));
  return found;
}
