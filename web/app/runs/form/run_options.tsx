// The less common options of runs, batches and schedules.

import { useState } from "preact/hooks";
import type { NewBatch, NewRun } from "../../api/analysis_types.ts";
import type { Child } from "../../ui/controls.tsx";
import { Labelled } from "../../ui/fields.tsx";
import { SPACE_LIST } from "./input_pickers.tsx";

const PARTS_MAX = 16;
const DEFAULT_KEY = "{name}/{run}/{output}";

/** Shows the options that the API has for this kind. */
export function RunOptions({ kind, priority }: { kind: "run" | "batch" | "schedule"; priority: number }): Child {
  const [space, setSpace] = useState("");
  return (
    <details class="more-options">
      <summary>More</summary>
      <div class="fields">
        {kind !== "schedule" && <Labelled title="Name" hint="Defaults to the pipeline's name"><input name="name" autocomplete="off" /></Labelled>}
        <Labelled title="Priority" hint="−100 to 100; higher priorities start first"><input name="priority" type="number" min={-100} max={100} defaultValue={priority} /></Labelled>
        {kind === "run" && (
          <Labelled title="Most servers to use" hint="For pipelines that can divide a slide">
            <select name="parts"><option value="">As many as are free</option>{Array.from({ length: PARTS_MAX }, (_, at) => <option>{at + 1}</option>)}</select>
          </Labelled>
        )}
        <Labelled title="Space for the results" hint="By default, results are stored with their inputs">
          <input name="to" list={SPACE_LIST} autocomplete="off" onInput={(event) => setSpace(event.currentTarget.value.trim())} />
        </Labelled>
        {space !== "" && <Labelled title="Path of each result" hint="May contain the input's {name} or {key}, the file's name as {output}, {date} and {run}"><input name="key" placeholder={DEFAULT_KEY} /></Labelled>}
        <Labelled title="Notify when finished" hint="E-mail addresses or webhooks that the operator allows, separated by spaces"><input name="notify" placeholder="mailto:name@lab.example" /></Labelled>
        {kind !== "run" && <Labelled title="Notify only if a run fails"><input name="failuresOnly" type="checkbox" /></Labelled>}
        {kind !== "run" && <Labelled title="Include files that were already analysed"><input name="force" type="checkbox" /></Labelled>}
      </div>
    </details>
  );
}

export function readOptions({ name, priority, parts, to, key, notify, failuresOnly, force }: Record<string, string>): Partial<NewRun & NewBatch> {
  return {
    priority: Number(priority),
    ...(name && { name }),
    ...(parts && { parts: Number(parts) }),
    ...(notify && { notify: notify.split(/[\s,]+/).filter(Boolean) }),
    ...(to && { to: { space: to, key: key || DEFAULT_KEY } }),
    ...(failuresOnly && { notify_failures_only: true }),
    ...(force && { force: true }),
  };
}
