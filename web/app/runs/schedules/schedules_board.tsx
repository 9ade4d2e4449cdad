// Lists schedules with their trigger, inputs and enabled state.

import type { NewBatch, Schedule } from "../../api/analysis_types.ts";
import { duration, failureText, localTime, plural } from "../../format.ts";
import { batches, navigate, store } from "../../services.ts";
import { ConfirmButton } from "../../ui/actions.tsx";
import { Button, type Child, classes } from "../../ui/controls.tsx";
import { filterItems } from "../../ui/filters.tsx";
import { attempt, notices } from "../../ui/notices.tsx";
import { CardBoard } from "../board.tsx";
import { startAnalysis } from "../form/analysis_dialog.tsx";
import { pipelineTitle } from "../run_format.ts";
import { describeCron, splitZone } from "./cron.ts";

export function SchedulesBoard(): Child {
  const { schedules } = store.state;
  const textOf = ({ name, cron, batch }: Schedule): unknown[] => [name, cron, batch.pipeline, batch.space];
  const [matching, filter] = filterItems(schedules ?? [], "Find a schedule by name or pipeline", textOf, ({ enabled }) => (enabled ? "On" : "Off"));
  const none = schedules?.length === 0 ? "No schedules yet. A schedule can analyse new slides every night." : schedules && "No matching schedules.";
  const create = <Button kind="primary" icon="plus" onClick={() => startAnalysis({ scheduled: true })}>New schedule</Button>;
  return <CardBoard title="Schedules" action={create} above={filter} note={matching.length === 0 && none}>{matching.map(card)}</CardBoard>;
}

function card({ id, name, cron, after, enabled, next_at: next, batch, last_batch: last, reason, stopped }: Schedule): Child {
  const [fields, zone = "UTC"] = splitZone(cron);
  const times = cron === "" ? "When files arrive" : (describeCron(cron) ?? <><code>{fields}</code> in {zone}</>);
  const start = next ? `Next ${localTime(next)}, in ${duration((Date.parse(next) - Date.now()) / 1000)}` : cron === "" && "Starts automatically";
  const toggle = (): void => attempt(() => batches.setScheduleEnabled(id, !enabled));
  return (
    <article key={id} class="row tall" data-id={id}>
      <div class="row-head">
        <h2 class="row-name">{name}</h2>
        <button class="switch" role="switch" aria-checked={enabled} aria-label={`${name} is ${enabled ? "on" : "off"}`} onClick={toggle}><span /></button>
      </div>
      <p class="when">{after ? `After ${store.state.schedules?.find((other) => other.id === after)?.name ?? after}` : times}</p>
      {stopped ? <p class="error-text">It has stopped: {failureText(stopped)}</p> : <p class={classes({ muted: !enabled })}>{(enabled && start) || "Does not start automatically"}</p>}
      <p class="muted">{pipelineTitle(batch.pipeline)} on {describeTarget(batch)}</p>
      {(reason ?? last) && <p class="muted">{reason && `No batch was started last time: ${failureText(reason)} `}{last && <a href={`/batches/${last}`}>Last batch</a>}</p>}
      <div class="actions">
        <Button icon="play" onClick={() => attempt(() => runNow(id))}>Run now</Button>
        <ConfirmButton label="Delete" question="Delete it?" run={() => batches.unschedule(id)} />
      </div>
    </article>
  );
}

async function runNow(id: string): Promise<void> {
  const { last_batch: started, reason } = await batches.runSchedule(id);
  if (reason !== undefined) notices.show(`No batch was started: ${failureText(reason)}`, "warn");
  else if (started !== undefined) navigate(`/batches/${started}`);
}

function describeTarget({ space, prefix, filter, whole_names: isWhole, inputs = [] }: NewBatch): string {
  if (filter) return `the files ${space ? `of '${space}/${prefix ?? ""}' ` : ""}with ${filter}`;
  if (space === undefined) return plural(inputs.length, "slide");
  if (prefix && isWhole) return `the files of '${space}' under '${prefix}'`;
  return prefix ? `the files of '${space}' whose names begin with '${prefix}'` : `all files of '${space}'`;
}
