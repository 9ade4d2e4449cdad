// Details of a run: state, inputs, results and log.

import { isFinal, type Run } from "../api/analysis_types.ts";
import { bytes, failureText, localTime, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, downloads, names, store } from "../services.ts";
import { Button, type Child, Chip, Disclosure, Facts, IconButton, ProgressBar } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { Icon } from "../ui/icons.tsx";
import { attempt } from "../ui/notices.tsx";
import { showOnSlide } from "./result_link.ts";
import { overlaysOf } from "./shape_outputs.ts";
import { startAnalysis } from "./form/analysis_dialog.tsx";
import { describeRegion, isAbridged, isRegion } from "./form/region_parameter.ts";
import { customName, elapsedText, runProgress, stateLabel } from "./run_format.ts";
import { RunLog } from "./run_log.tsx";
import { Findings, IntendedUse, nodeName, progressText, RunActions } from "./run_parts.tsx";
import { RunProvenance } from "./run_provenance.tsx";
import { findings, resultTitle } from "./run_result_format.ts";

const LISTED_MAX = 50;
/** Shards have no events. */
const SHARDS_EVERY_MS = 1_000;

export function RunDetails({ run }: { run: Run }): Child {
  const { id, state, inputs, outputs, parts = [] } = run;
  const loadShards = async (): Promise<Run[]> => (await Promise.all(parts.map((part) => api.get<Run>(`/v1/runs/${part}`).catch(() => [])))).flat();
  const { last: shards = [] } = useLoad(loadShards, [parts.length], isFinal(state) ? undefined : SHARDS_EVERY_MS);
  const hasOverlay = state === "done" && inputs.length === 1 && overlaysOf(run, store.state.pipelines).length > 0;
  const lastOutput = run.logs?.stderr || run.logs?.stdout;
  const values = Object.entries(run.parameters).map(([name, value]): [string, string] => [name, typeof value === "string" ? value : isRegion(value) ? describeRegion(value) : JSON.stringify(value)]);
  const shard = (one: Run): Child => <li key={one.id}><span>{nodeName(one.node) ?? one.id}</span><ProgressBar value={runProgress(one) ?? 1} /><Chip {...stateLabel(one)} /></li>;
  return (
    <article class="details" aria-label="Run" data-state={state}>
      <a class="button back" href="/runs">All runs</a>
      <div class="details-head"><h2 class="details-title">{resultTitle(run)}</h2><Chip {...stateLabel(run)} /></div>
      <RunActions run={run} withLabels>{isFinal(state) && <Button onClick={() => attempt(() => changeAndRun(run))}>Change and run …</Button>}</RunActions>
      <ProgressBar value={runProgress(run)} />
      {!isFinal(state) && <p class="muted">{progressText(run)}</p>}
      {state === "error" && (
        <div class="failure"><p>{failureText(run.reason)}</p>{lastOutput && <><p class="muted">Last output:</p><pre>{lastOutput.split("\n").slice(-8).join("\n")}</pre></>}</div>
      )}
      {(findings(run.result).length > 0 || hasOverlay) && (
        <div class="section"><h3>Results</h3><Findings run={run} /><IntendedUse />{hasOverlay && <Button icon="eye" onClick={() => showOnSlide(run)}>Show on the slide</Button>}</div>
      )}
      {outputs.length > 0 && <div class="section"><h3>Output files</h3>{fileList(outputs)}</div>}
      {shards.length > 0 && isAdministrator() && <div class="section"><h3>Processed by</h3><ol class="shards">{shards.map(shard)}</ol></div>}
      {/* Built-in analyses, whose names have no version, write no log. */}
      {run.pipeline.includes("@") && <RunLog run={run} shards={shards} />}
      <div class="section">
        <h3>Inputs</h3>
        {fileList(inputs.map((material) => ({ material })))}
        {values.length > 0 && <><h3>Parameters</h3><Facts of={values} /></>}
        <h3>Run</h3>
        <Facts of={runFacts(run)} />
        <Disclosure kind="provenance" title="Provenance"><RunProvenance id={id} /></Disclosure>
      </div>
    </article>
  );
}

/** Only outputs have a `name`. */
function fileList(files: { material: string; name?: string }[]): Child {
  const row = ({ material, name }: (typeof files)[number]): Child => (
    <li data-output={name}>
      <a href={`/view/${material}`}><Icon name={name ? "file" : "slide"} /><span>{names.of(material)}</span></a>
      {name && <IconButton icon="download" label={`Download ${names.of(material)}`} onClick={() => attempt(() => downloads.save(material))} />}
    </li>
  );
  return <ul class="files">{files.slice(0, LISTED_MAX).map(row)}{files.length > LISTED_MAX && <li class="muted">and {plural(files.length - LISTED_MAX, "other")}</li>}</ul>;
}

function runFacts(run: Run): Record<string, Child> {
  return {
    ID: run.id,
    Name: customName(run, names.cached(run.inputs[0] ?? "") ?? ""),
    Node: nodeName(run.node),
    Priority: String(run.priority),
    Submitted: localTime(run.created_at),
    Started: localTime(run.started_at),
    Duration: run.ended_at && elapsedText(run),
    "Data transferred": run.bytes_moved > 0 && isAdministrator() && bytes(run.bytes_moved),
    Attempts: run.attempts > 1 && run.attempts,
    Batch: run.batch && <a href={`/batches/${run.batch}`}>{store.state.batches?.find(({ id }) => id === run.batch)?.name ?? run.batch}</a>,
  };
}

async function changeAndRun(run: Run): Promise<void> {
  startAnalysis(Object.values(run.parameters).some(isAbridged) ? await api.get<Run>(`/v1/runs/${run.id}`) : run);
}
