// What the list, the details and the viewer all show of a run.

import { isFinal, type Run } from "../api/analysis_types.ts";
import { capitalise, dotted, duration } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import type { RunAction } from "../live/runs.ts";
import { runs, store } from "../services.ts";
import { Button, type Child, Facts } from "../ui/controls.tsx";
import { attempt } from "../ui/notices.tsx";
import { allowedActions, pipelineTitle } from "./run_format.ts";
import { findings, warningsOf } from "./run_result_format.ts";

const BUTTONS = { pause: ["pause", "Pause"], resume: ["play", "Resume"], cancel: ["close", "Cancel"], again: ["again", "Run again"] } as const;

export function RunActions({ run, withLabels, children }: { run: Run; withLabels?: boolean; children?: Child }): Child {
  const button = (action: RunAction | "again"): Child => {
    const [icon, title] = BUTTONS[action];
    const onClick = (): void => attempt(() => (action === "again" ? runs.rerun(run) : runs.perform(run.id, action)));
    const label = `${title}: ${pipelineTitle(run.pipeline)}`;
    return <Button key={action} class={withLabels ? "button" : "tool"} icon={icon} title={title} aria-label={label} data-act={action} onClick={onClick}>{withLabels && title}</Button>;
  };
  return <div class="actions">{allowedActions(run.state).map(button)}{children}</div>;
}

/** step 3 of 8 · 2 min left */
export function progressText(run: Run): string {
  const left = runs.estimator.secondsLeft(run, Date.now());
  return isFinal(run.state) ? "" : dotted(run.progress.label || run.reason, left !== undefined && `${duration(left)} left`);
}

export function nodeName(id: string | undefined): string | undefined {
  return isAdministrator() ? (store.state.nodes.find((node) => node.id === id)?.name ?? id) : undefined;
}

export function Findings({ run }: { run: Run }): Child {
  return <><Warnings texts={warningsOf(run.result)} /><Facts of={findings(run.result).map(({ label, value }): [string, string] => [capitalise(label), value])} /></>;
}

export function Warnings({ texts }: { texts: string[] }): Child {
  return texts.map((text) => <p class="result-warning">{text}</p>);
}

export function IntendedUse(): Child {
  return <p class="muted">For research and teaching. Not certified for diagnosis.</p>;
}
