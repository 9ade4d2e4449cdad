// Starts analyses of the active slide, and shows their progress and overlays.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { isFinal, type Pipeline, type Run } from "../../api/analysis_types.ts";
import { capitalise, dotted } from "../../format.ts";
import { startAnalysis } from "../../runs/form/analysis_dialog.tsx";
import { outcomeText, pipelineTitle, runProgress, stateLabel } from "../../runs/run_format.ts";
import { IntendedUse, nodeName, progressText, Warnings } from "../../runs/run_parts.tsx";
import { headline, resultTitle, warningsOf } from "../../runs/run_result_format.ts";
import { runs, store } from "../../services.ts";
import { Button, type Child, Chip, ErrorText, Facts, ProgressBar } from "../../ui/controls.tsx";
import { useSending } from "../../ui/dialog.tsx";
import { follow } from "../../ui/hooks.ts";
import { attempt, notices } from "../../ui/notices.tsx";
import { namesHidden } from "../../ui/privacy.ts";
import type { OverlaySource } from "../overlays/overlay_source.ts";
import type { Overlays } from "../overlays/overlays.ts";
import type { Pane } from "../panes/pane.tsx";
import { distinctSettings } from "./run_settings.ts";
import { PREVIEW_NAME, ScorePreview } from "./score_preview.tsx";

/** Older runs are on the runs board. */
const SHOWN_MAX = 20;

export function AnalysisPanel({ pane }: { pane: Pane }): Child {
  const [{ id, overlays }, [scoring, setScoring]] = [pane, useState<Pipeline>()];
  follow(overlays);
  const { isSending, error, send } = useSending();
  const start = (pipeline: Pipeline): Child => {
    const { name, description } = pipeline;
    const action = name === "ihc" ? { "aria-expanded": !!scoring, onClick: () => setScoring(scoring ? undefined : pipeline) } : { onClick: () => send(() => runs.start({ pipeline: name, inputs: [id] })) };
    return <Button data-run={name} title={description} aria-disabled={isSending} {...action}>{pipelineTitle(name)}</Button>;
  };
  const all = runs.resultsOf(id).filter(({ name }) => name !== PREVIEW_NAME);
  const done = runs.on(id).filter(({ state, name }) => state === "done" && name !== PREVIEW_NAME);
  // What was done before the slide was opened is no news. A run from here can be done before the list has loaded.
  const earlier = useMemo(() => new Set(runs.submittedHere), [id]);
  const known = useMemo(() => new Set(done.map((run) => run.id).filter((run) => earlier.has(run) || !runs.submittedHere.has(run))), [id, !store.state.runs]);
  useLayoutEffect(() => {
    // Its events can come before the response says that the run is this user's.
    if (isSending) return;
    for (const run of done.filter((run) => !known.has(run.id))) {
      known.add(run.id);
      if (!runs.foundLater.has(run.id) && overlays.sourcesOf(run).length > 0) announceResult(run, overlays);
    }
  });
  return (
    <section class="panel analysis-panel" aria-label="Analysis">
      <h2>Analysis</h2>
      <div class="starts">
        {store.state.pipelines?.filter((pipeline) => pipeline.built_in).map(start)}
        <Button title="Other pipelines, parameters, several slides" onClick={() => startAnalysis({ inputs: [id] })}>Other …</Button>
      </div>
      {scoring && <ScorePreview pane={pane} pipeline={scoring} />}
      <ErrorText text={error} />
      <div class="runs" aria-live="polite">{all.slice(0, SHOWN_MAX).map((run) => runRow(run, all, overlays))}</div>
      <IntendedUse />
    </section>
  );
}

/** A run that somebody else has started must not interrupt the user. */
function announceResult(run: Run, overlays: Overlays): void {
  if (runs.submittedHere.has(run.id)) overlays.showOnly(run);
  else notices.show(`${resultTitle(run)} has finished.`, "plain", run.id, { label: "Show results", run: () => overlays.showOnly(run) });
}

function runRow(run: Run, all: Run[], overlays: Overlays): Child {
  const toggle = (source: OverlaySource): Child => {
    const isShown = overlays.active.has(source.key);
    return <Button icon="eye" aria-pressed={isShown} data-overlay={source.name} onClick={() => (isShown ? overlays.remove(source.key) : overlays.add(source))}>{capitalise(source.name)}</Button>;
  };
  const [node, showsResult] = [nodeName(run.node), run.state === "done" && !(namesHidden.value && run.pipeline.includes("@"))];
  const form = store.state.pipelines?.find(({ name }) => name === run.pipeline)?.form;
  // The parameters of an installed pipeline may hold names.
  const settings = namesHidden.value && run.pipeline.includes("@") ? [] : distinctSettings(run, all, form);
  return (
    <article key={run.id} class="run" data-state={run.state}>
      <div class="run-head"><a class="run-name" href={`/runs/${run.id}`} title="Parameters, files and log">{resultTitle(run)}</a><Chip {...stateLabel(run)} /></div>
      <ProgressBar value={runProgress(run)} />
      <div class="run-foot">
        <strong class="run-figure">{showsResult && headline(run.result)}</strong>
        <span class="run-overlays">{overlays.sourcesOf(run).map(toggle)}</span>
        {!isFinal(run.state) && <Button icon="close" onClick={() => attempt(() => runs.perform(run.id, "cancel"))}>Cancel</Button>}
      </div>
      {settings.length > 0 && <Facts kind="run-settings" of={settings} />}
      {showsResult && <Warnings texts={warningsOf(run.result)} />}
      {!namesHidden.value && <p class="muted">{isFinal(run.state) ? outcomeText(run, node) : dotted(progressText(run), node && `on ${node}`)}</p>}
    </article>
  );
}
