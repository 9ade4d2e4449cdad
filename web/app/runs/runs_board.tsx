// The filterable run list, next to the selected run's details.

import { useRef, useState } from "preact/hooks";
import type { Run } from "../api/analysis_types.ts";
import { age, dotted, failureText, plural } from "../format.ts";
import { names, runs, store } from "../services.ts";
import { Button, type Child, Chip, classes, ProgressBar } from "../ui/controls.tsx";
import { filterItems } from "../ui/filters.tsx";
import { useLoad, useNow } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { StartButton } from "./board.tsx";
import { RunDetails } from "./run_details.tsx";
import { customName, runProgress, STATE_LABELS, stateLabel } from "./run_format.ts";
import { nodeName, progressText, RunActions } from "./run_parts.tsx";
import { resultTitle } from "./run_result_format.ts";

/** Rows added by "Show more". */
const SHOWN_STEP = 60;

export function RunsBoard(): Child {
  const [{ runs: all, runsTruncated, route }, now, [shownMax, setShownMax]] = [store.state, useNow(), useState(SHOWN_STEP)];
  const listed = all?.filter((run) => run.part_of === undefined) ?? [];
  // Only cached names, because there may be thousands to fetch.
  const textOf = (run: Run): unknown[] => [run.id, run.name, run.pipeline, resultTitle(run), run.batch, names.cached(run.inputs[0] ?? ""), ...run.inputs];
  const [matching, filter] = filterItems(listed, "Find a run by name, slide or ID", textOf, ({ state }) => (STATE_LABELS[state].tone === "busy" ? "Running" : STATE_LABELS[state].text));
  // The selection stays as new runs arrive.
  const kept = useRef<string | undefined>(undefined);
  const id = (kept.current = route.item ?? (matching.find((run) => run.id === kept.current) ?? matching[0])?.id);
  const { error } = useLoad(() => (id && all ? runs.find(id) : undefined), [id, !all]);
  const selected = all?.find((run) => run.id === id);
  const showMore = (): void => {
    setShownMax(shownMax + SHOWN_STEP);
    if (runsTruncated && listed.length < shownMax + 2 * SHOWN_STEP) attempt(() => runs.loadOlder());
  };
  const none = all && matching.length === 0 && (listed.length === 0 ? "No runs yet: start one here, or from a slide." : "No matching runs.");
  return (
    <section class={classes({ "board split": true, "has-selection": route.item })} aria-label="Runs">
      <div class="board-list">
        <header class="board-head"><h1>Runs</h1><StartButton /></header>
        {filter}
        <div class="rows">{matching.slice(0, shownMax).map((run) => <RunRow key={run.id} run={run} isCurrent={run.id === id} now={now} />)}</div>
        <p class="muted board-note">{none}{runsTruncated && ` Only searching the newest ${plural(listed.length, "run")}.`}</p>
        {(matching.length > shownMax || runsTruncated) && <Button onClick={showMore}>Show more</Button>}
      </div>
      <div class="board-details">{selected ? <RunDetails key={id} run={selected} /> : <p class="muted board-note">{error}</p>}</div>
    </section>
  );
}

function RunRow({ run, isCurrent, now }: { run: Run; isCurrent: boolean; now: number }): Child {
  const [first, ...others] = run.inputs;
  const input = (first ? names.of(first) : "") + (others.length > 0 ? ` and ${plural(others.length, "other")}` : "");
  const status = run.state === "error" ? failureText(run.reason).replace(/\.$/, "") : progressText(run);
  return (
    <article class="row" data-id={run.id} data-state={run.state} data-current={isCurrent || undefined}>
      <a class="row-link" href={`/runs/${run.id}${location.search}`}>
        <span class="row-head"><span class="row-name">{resultTitle(run)}</span><Chip {...stateLabel(run)} /></span>
        <span class="row-input">{dotted(customName(run, input), input)}</span>
        <ProgressBar value={runProgress(run)} />
        <span class="muted">{dotted(status, nodeName(run.node), run.priority !== 0 && `priority ${run.priority}`, age(run.created_at, now))}</span>
      </a>
      <RunActions run={run} />
    </article>
  );
}
