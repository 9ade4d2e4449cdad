// Lists built-in and installed pipelines, and packages being installed.

import { ManualLink } from "../../ui/manual_link.tsx";
import type { Pipeline } from "../../api/analysis_types.ts";
import { isAdministrator } from "../../live/identity.ts";
import { isInstalling } from "../../live/pipelines.ts";
import { pipelines, store } from "../../services.ts";
import { Button, type Child, classes, IconButton, ProgressBar } from "../../ui/controls.tsx";
import { filterItems } from "../../ui/filters.tsx";
import { chooseFiles } from "../../upload/file_selection.tsx";
import type { Progress } from "../../api/upload/file_upload.ts";
import { describe } from "../../upload/progress_text.ts";
import { CardBoard } from "../board.tsx";
import { PipelineCard } from "./pipeline_card.tsx";

/** In the order of the list. */
const KINDS = ["Installing", "Rejected", "Installed", "Built-in"] as const;

export function PipelinesBoard(): Child {
  const { pipelines: all, packages } = store.state;
  const [matching, filter] = filterItems(all ?? [], "Find a pipeline by name or description", ({ id, name, description, reason }) => [id, name, description, reason], kindOf);
  const install = isAdministrator() && <Button kind="primary" icon="upload" onClick={() => chooseFiles((files) => pipelines.install(files))}>Install a package</Button>;
  const hint = install && <p class="muted">Drop a package here (.zip, .tar.gz, .tar.xz or .tar.zst). <ManualLink page="pipelines.md#your-own-pipeline">How to make one</ManualLink></p>;
  return (
    <CardBoard title="Pipelines" action={install} above={[hint, filter]} note={all && matching.length === 0 && "No matching pipelines."}>
      {packages.map(packageRow)}
      {matching.sort(byKindAndName).map((pipeline) => <PipelineCard key={pipeline.id} pipeline={pipeline} />)}
    </CardBoard>
  );
}

function kindOf(pipeline: Pipeline): (typeof KINDS)[number] {
  if (pipeline.built_in) return "Built-in";
  return isInstalling(pipeline) ? "Installing" : pipeline.state === "ready" ? "Installed" : "Rejected";
}

function byKindAndName(a: Pipeline, b: Pipeline): number {
  const stem = ({ name }: Pipeline): string => name.replace(/@.*/, "");
  return KINDS.indexOf(kindOf(a)) - KINDS.indexOf(kindOf(b)) || stem(a).localeCompare(stem(b)) || b.version.localeCompare(a.version, undefined, { numeric: true });
}

/** A package that is uploading or was rejected. */
function packageRow(progress: Progress): Child {
  const { key, name, state, problem, sent, size } = progress;
  return (
    <article key={key} class="row tall" data-package={name} data-state={state}>
      <div class="row-head"><h2 class="row-name">{name}</h2><IconButton icon="close" label={`Dismiss ${name}`} onClick={() => pipelines.dismiss(key)} /></div>
      <p class={classes({ muted: true, bad: problem })}>{describe(progress)}{problem && `. ${problem.remedy}`}</p>
      {state === "sending" && <ProgressBar value={sent === undefined ? "unknown" : sent / Math.max(1, size)} />}
    </article>
  );
}
