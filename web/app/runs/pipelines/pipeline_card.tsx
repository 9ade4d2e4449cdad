// A pipeline's card: description, contacts, licence and documents.

import type { Pipeline } from "../../api/analysis_types.ts";
import type { Tone } from "../../files/material_state.ts";
import { useRetried } from "../../files/preview.tsx";
import { failureText, percent } from "../../format.ts";
import { saveBlob } from "../../live/downloads.ts";
import { isAdministrator } from "../../live/identity.ts";
import { isInstalling } from "../../live/pipelines.ts";
import { downloads, names, packageAssets, pipelines } from "../../services.ts";
import { ConfirmButton } from "../../ui/actions.tsx";
import { Button, type Child, Chip, ProgressBar } from "../../ui/controls.tsx";
import { Dialog, openDialog } from "../../ui/dialog.tsx";
import { Icon } from "../../ui/icons.tsx";
import { attempt } from "../../ui/notices.tsx";
import { startAnalysis } from "../form/analysis_dialog.tsx";
import { pipelineTitle } from "../run_format.ts";
import { Markdown } from "./markdown.tsx";

const KINDS = { process: "Program", wasm: "WebAssembly", container: "Container" };

/** Documents that are displayed in the page. Others are downloaded. */
const TEXTS = /(^|\/)[^./]+(\.(md|txt))?$/i;

export function PipelineCard({ pipeline }: { pipeline: Pipeline }): Child {
  const { id, name, state, reason, description, progress, package: file } = pipeline;
  const picture = useRetried(() => (state === "ready" ? packageAssets.icon(pipeline) : undefined), [state]);
  const [tone, text] = stateLabel(pipeline);
  return (
    <article class="row tall" data-id={id} data-state={state} data-pipeline={name}>
      <div class="row-head">
        <span class="emblem small">{picture ? <img src={picture} alt="" /> : <Icon name="chart" />}</span>
        <h2 class="row-name">{name ? pipelineTitle(name) : file ? names.of(file) : id}</h2>
        <Chip tone={tone} text={text} />
      </div>
      {state === "error" ? <p class="bad">{failureText(reason)}</p> : <p>{description || failureText(reason ?? "Checking the package")}</p>}
      {isInstalling(pipeline) && <ProgressBar value={state === "initializing" ? "unknown" : progress} />}
      <p class="muted links">{facts(pipeline).filter(Boolean).map((fact, at) => [at > 0 && " · ", fact])}</p>
      <div class="actions">
        {state === "ready" && <Button icon="play" onClick={() => startAnalysis({ pipeline: name })}>Start</Button>}
        {!pipeline.built_in && isAdministrator() && <ConfirmButton label="Remove" question="Remove it with its package?" run={() => pipelines.remove(id)} />}
      </div>
    </article>
  );
}

function facts({ id, name, manifest, version, package: file }: Pipeline): Child[] {
  const { licence, contacts = [], documents = [], network = [] } = manifest ?? {};
  const link = (label: string, run: () => unknown): Child => <Button class="link-button" onClick={() => attempt(run)}>{label}</Button>;
  const documentLink = (path: string): Child => {
    const base = path.split("/").pop() ?? path;
    return link(/^(readme|documentation)\b/i.test(base) ? "Documentation" : base, async () => {
      const content = await packageAssets.read(id, path);
      if (!TEXTS.test(path)) return saveBlob(new Blob([content], { type: "application/octet-stream" }), base);
      const text = await content.text();
      await openDialog(({ close }) => <Dialog title={pipelineTitle(name)} kind="" close={close}><Markdown text={text} /></Dialog>);
    });
  };
  return [
    manifest ? KINDS[manifest.kind] : version && `Version ${version}`,
    manifest?.api && `API ${manifest.api}`,
    network.length > 0 && `Connects to ${network.join(", ")}`,
    // Licence expressions and custom licences have no page.
    licence && /^(?!LicenseRef)[\w.+-]+$/.test(licence) ? <a href={`https://spdx.org/licenses/${licence}.html`} target="_blank" rel="noopener">{licence}</a> : licence,
    ...contacts.map(contactLink),
    ...documents.map(documentLink),
    file && link("Package", () => downloads.save(file)),
  ];
}

function stateLabel({ state, built_in: builtIn, progress }: Pipeline): [Tone, string] {
  switch (state) {
    case "initializing":
      return ["quiet", "Waiting for a node"];
    case "installing":
      return ["busy", `Installing, ${percent(progress)}`];
    case "ready":
      return builtIn ? ["quiet", "Built-in"] : ["good", "Ready"];
    case "error":
      return ["bad", "Rejected"];
  }
}

/** Safari 16 lacks `URL.canParse`. */
function hostOf(contact: string): string | undefined {
  if (!/^https?:\/\/\S+$/.test(contact)) return undefined;
  try {
    return new URL(contact).host;
  } catch {
    return undefined;
  }
}

/** Accepts `Name <name@lab.example>`, a bare e-mail address or a URL. */
function contactLink(contact: string): Child {
  const host = hostOf(contact);
  if (host) return <a href={contact} target="_blank" rel="noopener">{host}</a>;
  const address = /[^\s<>@]+@[^\s<>@]+/.exec(contact)?.[0];
  return address === undefined ? contact : <a href={`mailto:${address}`}>{contact.replace(/\s*<.*>\s*$/, "")}</a>;
}
