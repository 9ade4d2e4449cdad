// A pipeline's card: description, contacts, licence and documents.

import type { Pipeline } from "../api/analysis_types.ts";
import { type Child, h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { percent } from "../format.ts";
import { saveBlob } from "../live/downloads.ts";
import { icon } from "../icons.ts";
import { isInstalling } from "../live/pipelines.ts";
import { showBar } from "../panels/material_card.ts";
import type { Tone } from "../panels/material_state.ts";
import { failureText, pipelineTitle } from "../panels/run_format.ts";
import type { BoardDeps } from "./deps.ts";
import { confirmButton } from "./confirm_button.ts";
import { fromMarkdown } from "./markdown.ts";

const KINDS = { process: "Program", wasm: "WebAssembly", container: "Container" };
/** Documents that are displayed in the page. Others are downloaded. */
const TEXTS = /(^|\/)[^./]+(\.(md|txt))?$/i;

export class PipelineCard {
  readonly element: HTMLElement;
  private readonly emblem = h("span", { class: "emblem small" }, icon("chart"));
  private readonly name = h("h2", { class: "row-name" });
  private readonly chip = h("span", { class: "chip" });
  private readonly description = h("p");
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly about = h("p", { class: "muted links" });
  private readonly start: HTMLButtonElement;
  private readonly remove: HTMLButtonElement;
  private pipeline: Pipeline;
  private iconRequested = false;

  constructor(
    pipeline: Pipeline,
    private readonly deps: BoardDeps,
  ) {
    this.start = h(
      "button",
      { type: "button", class: "button", onclick: () => deps.submit({ pipeline: this.pipeline.name }) },
      icon("play"),
      "Start",
    );
    const action = (): void =>
      void deps.pipelines.remove(pipeline.id).catch((thrown: unknown) => deps.notices.showError(thrown));
    this.remove = confirmButton("Remove", "Remove it with its package?", action);
    this.remove.classList.add("admin-only");
    this.pipeline = pipeline;
    const head = h("div", { class: "row-head" }, this.emblem, this.name, this.chip);
    this.element = h(
      "article",
      { class: "row tall", "data-id": pipeline.id },
      head,
      this.description,
      this.bar,
      this.about,
      h("div", { class: "actions" }, this.start, this.remove),
    );
  }

  update(pipeline: Pipeline): void {
    this.pipeline = pipeline;
    const { name, state, reason, description, built_in: builtIn, progress } = pipeline;
    this.element.dataset["state"] = state;
    this.element.dataset["pipeline"] = name;
    setText(this.name, name ? pipelineTitle(name) : this.fileName());
    const [tone, text] = stateLabel(pipeline);
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    setText(
      this.description,
      state === "error" ? failureText(reason) : description || failureText(reason ?? "Checking the package"),
    );
    this.description.classList.toggle("bad", state === "error");
    showBar(this.bar, isInstalling(pipeline) ? (state === "initializing" ? "unknown" : progress) : undefined);
    this.showAbout();
    if (state === "ready") this.showIcon();
    setVisible(this.start, state === "ready");
    setVisible(this.remove, !builtIn);
  }

  private showAbout(): void {
    const { manifest, version, package: file } = this.pipeline;
    renderIfChanged(this.about, [manifest, version, file], () => this.facts(this.pipeline));
  }

  /** Loads the icon once. Packages without one keep the default. */
  private showIcon(): void {
    if (this.iconRequested) return;
    this.iconRequested = true;
    this.deps.packageAssets.icon(this.pipeline).then(
      (icon) => {
        if (icon !== undefined) this.emblem.replaceChildren(h("img", { src: icon, alt: "" }));
      },
      () => (this.iconRequested = false),
    );
  }

  /** Displays a text document, or downloads any other kind. */
  private async openDocument(path: string): Promise<void> {
    const document = await this.deps.packageAssets.read(this.pipeline.id, path);
    if (TEXTS.test(path)) {
      showText(pipelineTitle(this.pipeline.name), await document.text());
      return;
    }
    saveBlob(new Blob([document], { type: "application/octet-stream" }), nameOf(path));
  }

  private fileName(): string {
    const { package: file, id } = this.pipeline;
    return file === undefined ? id : this.deps.names.of(file);
  }

  /** Program · MIT · ada@lab.example · Documentation · Package */
  private facts({ manifest, version, package: file }: Pipeline): Child[] {
    const facts: Child[] = [manifest ? KINDS[manifest.kind] : version && `Version ${version}`];
    const { licence, contacts = [], documents = [], api, network = [] } = manifest ?? {};
    if (api !== undefined) facts.push(`API ${api}`);
    if (network.length > 0) facts.push(`Connects to ${network.join(", ")}`);
    if (licence) facts.push(licenceLink(licence));
    facts.push(...contacts.map(contactLink));
    for (const path of documents) {
      const read = (): void =>
        void this.openDocument(path).catch((thrown: unknown) => this.deps.notices.showError(thrown));
      const name = /^(readme|documentation)\b/i.test(nameOf(path)) ? "Documentation" : nameOf(path);
      facts.push(h("button", { type: "button", class: "link-button", title: path, onclick: read }, name));
    }
    if (file !== undefined) {
      const save = (): void =>
        void this.deps.downloads.save(file).catch((thrown: unknown) => this.deps.notices.showError(thrown));
      facts.push(h("button", { type: "button", class: "link-button", onclick: save }, "Package"));
    }
    return facts.filter(Boolean).flatMap((fact, index) => (index === 0 ? [fact] : [" · ", fact]));
  }
}

function nameOf(path: string): string {
  return path.split("/").pop() ?? path;
}

/** Shows a package document in a dialog. */
function showText(title: string, text: string): void {
  const close = h(
    "button",
    { type: "button", class: "tool", "aria-label": "Close", onclick: () => dialog.close() },
    icon("close"),
  );
  const body = h("div", { class: "dialog-body" }, fromMarkdown(text));
  const dialog: HTMLDialogElement = h(
    "dialog",
    { class: "dialog", "aria-label": title, onclose: () => dialog.remove() },
    h("div", { class: "dialog-frame" }, h("header", {}, h("h1", {}, title), close), body),
  );
  document.body.append(dialog);
  dialog.showModal();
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

/** Links single SPDX identifiers. Licence expressions and custom licences have no page. */
function licenceLink(licence: string): Child {
  if (!/^[A-Za-z0-9.+-]+$/.test(licence) || licence.startsWith("LicenseRef")) return licence;
  return h("a", { href: `https://spdx.org/licenses/${licence}.html`, target: "_blank", rel: "noopener" }, licence);
}

/** Accepts `Ada Lovelace <ada@lab.example>`, a bare e-mail address or a URL. */
export function contactLink(contact: string): Child {
  const page = /^https?:\/\/\S+$/.exec(contact)?.[0];
  if (page !== undefined) return h("a", { href: page, target: "_blank", rel: "noopener" }, new URL(page).host);
  const address = /[^\s<>@]+@[^\s<>@]+/.exec(contact)?.[0];
  if (address === undefined) return contact;
  return h("a", { href: `mailto:${address}` }, contact.replace(/\s*<.*>\s*$/, ""));
}
