// Lists built-in and installed pipelines, and packages being installed.

import type { Pipeline } from "../api/analysis_types.ts";
import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import { isInstalling } from "../live/pipelines.ts";
import { showBar } from "../panels/material_card.ts";
import { describe } from "../panels/uploads_panel.ts";
import { createChooser } from "../upload/file_selection.ts";
import type { Progress } from "../upload/file_upload.ts";
import type { BoardDeps } from "./deps.ts";
import { FilterBar } from "./filter_bar.ts";
import { PipelineCard } from "./pipeline_card.ts";

const KINDS: [string, string][] = [
  ["own", "Built-in"],
  ["installed", "Installed"],
  ["arriving", "Installing"],
  ["refused", "Rejected"],
];

export class PipelinesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find a pipeline by name or description", KINDS);
  private readonly list: KeyedList<Pipeline, PipelineCard>;
  private readonly packages: KeyedList<Progress, PackageRow>;
  private readonly note = h("p", { class: "muted board-note" });

  constructor(private readonly deps: BoardDeps) {
    const chooser = createChooser((files) => deps.pipelines.install(files));
    const install = h(
      "button",
      { type: "button", class: "button primary admin-only", onclick: () => chooser.click() },
      icon("upload"),
      "Install a package",
    );
    const [arriving, rows] = [h("div", { class: "cards" }), h("div", { class: "cards" })];
    this.packages = new KeyedList(
      arriving,
      (progress) => progress.key,
      (progress) => new PackageRow(progress, deps),
    );
    this.list = new KeyedList(
      rows,
      (pipeline) => pipeline.id,
      (pipeline) => new PipelineCard(pipeline, deps),
    );
    this.filter.onChange = () => this.show();
    const hint = h(
      "p",
      { class: "muted admin-only" },
      "Drop a package here (.zip, .tar.gz, .tar.xz or .tar.zst). ",
      h("code", {}, "microtome pipelines new"),
      " creates a template.",
    );
    this.element = h(
      "section",
      { class: "board", "aria-label": "Pipelines" },
      h("header", { class: "board-head" }, h("h1", {}, "Pipelines"), install, chooser),
      hint,
      this.filter.element,
      arriving,
      rows,
      this.note,
    );
    deps.store.watch(["packages"], ({ packages }) => {
      setVisible(arriving, packages.length > 0);
      this.packages.show(packages);
    });
    deps.store.watch(["pipelines", "route", "materials", "names"], () => this.show());
  }

  private show(): void {
    const { pipelines, route } = this.deps.store.state;
    if (route.board !== "pipelines") return;
    const matching = this.filter.apply(pipelines ?? [], kindOf, ({ id, name, description, reason }) =>
      [id, name, description, reason].join(" "),
    );
    this.list.show(matching.toSorted(byNameNewestFirst));
    setText(this.note, pipelines !== undefined && matching.length === 0 ? "No matching pipelines." : "");
  }
}

function kindOf(pipeline: Pipeline): string {
  if (pipeline.built_in) return "own";
  if (isInstalling(pipeline)) return "arriving";
  return pipeline.state === "ready" ? "installed" : "refused";
}

/** Pending and rejected packages come first, then installed pipelines, then built-in ones. */
function byNameNewestFirst(a: Pipeline, b: Pipeline): number {
  const rank = (pipeline: Pipeline): number => ["arriving", "refused", "installed", "own"].indexOf(kindOf(pipeline));
  const [first, second] = [a, b].map(({ name }) => name.split("@")[0] ?? "");
  return (
    rank(a) - rank(b) ||
    (first ?? "").localeCompare(second ?? "") ||
    b.version.localeCompare(a.version, undefined, { numeric: true })
  );
}

/** A package that is uploading or was rejected. */
class PackageRow {
  readonly element: HTMLElement;
  private readonly line = h("p", { class: "muted" });
  private readonly bar = h("span", { class: "bar" }, h("span"));

  constructor({ key, name }: Progress, deps: BoardDeps) {
    const dismiss = h(
      "button",
      {
        type: "button",
        class: "tool",
        title: "Dismiss",
        "aria-label": `Dismiss ${name}`,
        onclick: () => deps.pipelines.dismiss(key),
      },
      icon("close"),
    );
    const head = h("div", { class: "row-head" }, h("h2", { class: "row-name" }, name), dismiss);
    this.element = h("article", { class: "row tall", "data-package": name }, head, this.line, this.bar);
  }

  update(progress: Progress): void {
    const { state, problem, sent, size } = progress;
    this.element.dataset["state"] = state;
    const remedy = problem?.remedy ?? "";
    setText(this.line, `${describe(progress)}${problem ? `. ${remedy}` : ""}`);
    this.line.classList.toggle("bad", problem !== undefined);
    showBar(this.bar, state === "sending" ? (sent === undefined ? "unknown" : sent / Math.max(1, size)) : undefined);
  }
}
