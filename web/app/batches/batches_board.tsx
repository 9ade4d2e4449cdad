// Lists batches with their progress and failures.

import type { Batch, BatchFailure } from "../api/analysis_types.ts";
import { age, count, dotted, duration, failureText } from "../format.ts";
import { parameter } from "../router.ts";
import { batches, navigate, runs, store } from "../services.ts";
import { ActionButton, ConfirmButton } from "../ui/actions.tsx";
import { Button, type Child, Chip, IconButton } from "../ui/controls.tsx";
import { filterItems } from "../ui/filters.tsx";
import { useLoad } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { CardBoard, StartButton } from "../runs/board.tsx";
import { isRegion } from "../runs/form/region_parameter.ts";
import { STATE_LABELS, type StateLabel } from "../runs/run_format.ts";
import { resultTitle } from "../runs/run_result_format.ts";
import { doubtSummary, progressSegments, progressSummary } from "./batch_progress.ts";
import { SlideList } from "../slide_list/slide_list.tsx";
import { downloadTable } from "../studies/table_download.ts";

const SHOWN_MAX = 100;

function stateOf({ state, runs: { failed } }: Batch): StateLabel {
  if (state === "running") return { tone: "busy", text: "In progress" };
  return state === "done" && failed > 0 ? { tone: "bad", text: "With failures" } : STATE_LABELS[state];
}

/** Its parameter is an outline, or the class of the annotations that give each slide its own. */
function isOfRegions({ parameters }: Batch): boolean {
  return Object.values(parameters ?? {}).some((value) => isRegion(value) || (typeof value === "object" && value !== null && "class" in value));
}

export function BatchesBoard(): Child {
  const { batches: all, route } = store.state;
  const [matching, filter] = filterItems(all ?? [], "Find a batch by name or pipeline", ({ id, name, pipeline, schedule }) => [id, name, pipeline, schedule], (batch) => stateOf(batch).text);
  const none = all?.length === 0 ? "No batches yet. Start an analysis on several slides to create one." : all && "No matching batches.";
  const note = matching.length === 0 ? none : matching.length > SHOWN_MAX && `The newest ${SHOWN_MAX} of ${count(matching.length)} are listed.`;
  const opened = all?.find(({ id }) => id === parameter("results"));
  if (opened) return <BatchResults key={opened.id} batch={opened} />;
  return (
    <CardBoard title="Batches" action={<StartButton />} above={filter} note={note}>
      {matching.sort((a, b) => Number(b.id === route.item) - Number(a.id === route.item)).slice(0, SHOWN_MAX).map((batch) => <BatchCard key={batch.id} batch={batch} />)}
    </CardBoard>
  );
}

function BatchResults({ batch }: { batch: Batch }): Child {
  const title = <><a href="/batches">Batches</a> / {batch.name === batch.pipeline ? resultTitle(batch) : batch.name}</>;
  return <section class="board" aria-label="Results"><SlideList place={{ batch: batch.id }} title={title} version={batch.state} /></section>;
}

function BatchCard({ batch }: { batch: Batch }): Child {
  const [{ id, name, pipeline, state, runs: { failed, earlier } }, { route, schedules }] = [batch, store.state];
  // Lists leave out the failures.
  const failures = useLoad(() => (failed > 0 ? batches.find(id) : undefined), [failed]).last?.failures ?? [];
  const segments = progressSegments(batch, store.state.runs ?? []);
  const skipped = Object.entries(batch.skipped ?? {}).map(([reason, files]) => `${count(files ?? 0)} skipped: ${reason}`);
  const summary = dotted(progressSummary(segments, earlier), doubtSummary(batch, store.state.runs ?? []), ...skipped, batch.reason, batch.seconds_left && `about ${duration(batch.seconds_left)} left`) || "Nothing to do";
  const by = batch.schedule && `started by ${schedules?.find((schedule) => schedule.id === batch.schedule)?.name ?? batch.schedule}`;
  const retry = async (input: string): Promise<void> => navigate(`/runs/${(await runs.start({ pipeline, parameters: batch.parameters, inputs: [input] })).id}`);
  const failure = ({ run, input, name = input, reason }: BatchFailure): Child => (
    <li key={run}>
      <a href={`/runs/${run}`}>{name}</a>
      <span class="reason">{failureText(reason)}</span>
      <IconButton icon="again" label={`Run again: ${name}`} onClick={() => attempt(() => retry(input))} />
    </li>
  );
  return (
    <article class="row tall" data-id={id} data-state={state} data-current={route.item === id || undefined}>
      <div class="row-head"><h2 class="row-name">{name === pipeline ? resultTitle(batch) : name}</h2><Chip {...stateOf(batch)} /></div>
      <p class="muted">{dotted(id, name !== pipeline && resultTitle(batch), by, age(batch.created_at, Date.now()))}</p>
      <div class="batch-progress" role="img" aria-label={summary}>{segments.map(({ kind, share }) => <span class={kind} style={{ flexGrow: share }} />)}</div>
      <p class="batch-summary">{summary}</p>
      {failures.length > 0 && <ul class="failures">{failures.map(failure)}{failed > failures.length && <li class="muted">and {count(failed - failures.length)} more in the run list</li>}</ul>}
      <div class="actions">
        <Button onClick={() => navigate(`/batches?results=${id}&view=${isOfRegions(batch) ? "regions" : "table"}`)}>Results table</Button>
        <ActionButton label="Download table" run={() => downloadTable({ batches: id }, `${name} ${id}`)} />
        {state !== "running" && failed > 0 && <ActionButton label="Retry failed runs" run={async () => navigate(`/batches/${(await batches.retryFailed(id)).id}`)} />}
        <Button onClick={() => navigate(`/runs?q=${id}`)}>View runs</Button>
        {state === "running" && <ConfirmButton label="Cancel" question="Cancel all its runs?" run={() => batches.cancel(id)} />}
      </div>
    </article>
  );
}
