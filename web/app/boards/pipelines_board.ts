// Lists built-in and installed pipelines, and packages being installed.

import type { Pipeline } from "../api/work.ts";
import { KeyedList, h, setShown, setText } from "../dom.ts";
import { icon } from "../icons.ts";
import { isOnItsWay } from "../live/pipelines.ts";
import { showBar } from "../panels/material_card.ts";
import { describe } from "../panels/uploads_panel.ts";
import { createChooser } from "../upload/drop.ts";
import type { Progress } from "../upload/sending.ts";
import type { BoardParts } from "./boards.ts";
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

  constructor(private readonly parts: BoardParts) {
    const chooser = createChooser((files) => parts.pipelines.install(files));
    const install = h(
      "button",
      { type: "button", class: "button primary", onclick: () => chooser.click() },
      icon("upload"),
      "Install a package",
    );
    const [arriving, rows] = [h("div", { class: "cards" }), h("div", { class: "cards" })];
    this.packages = new KeyedList(
      arriving,
      (progress) => progress.key,
      (progress) => new PackageRow(progress, parts),
    );
    this.list = new KeyedList(
      rows,
      (pipeline) => pipeline.id,
      (pipeline) => new PipelineCard(pipeline, parts),
    );
    this.filter.onChange = () => this.show();
    const hint = h(
      "p",
      { class: "muted" },
      "Drop a package here (.zip, .tar.gz, .tar.xz or .tar.zst). ",
      h("code", {}, "microtome pipeline new"),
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
    parts.store.watch(["packages"], ({ packages }) => {
      setShown(arriving, packages.length > 0);
      this.packages.show(packages);
    });
    parts.store.watch(["pipelines", "place", "materials", "names"], () => this.show());
  }

  private show(): void {
    const { pipelines, place } = this.parts.store.state;
    if (place.board !== "pipelines") return;
    const picked = this.filter.pick(pipelines ?? [], kindOf, ({ id, name, description, reason }) =>
      [id, name, description, reason].join(" "),
    );
    this.list.show(picked.toSorted(byNameNewestFirst));
    setText(this.note, pipelines !== undefined && picked.length === 0 ? "No matching pipelines." : "");
  }
}

function kindOf(pipeline: Pipeline): string {
  if (pipeline.built_in) return "own";
  if (isOnItsWay(pipeline)) return "arriving";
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

  constructor({ key, name }: Progress, parts: BoardParts) {
    const dismiss = h(
      "button",
      {
        type: "button",
        class: "tool",
        title: "Dismiss",
        "aria-label": `Dismiss ${name}`,
        onclick: () => parts.pipelines.dismiss(key),
      },
      icon("close"),
    );
    const head = h("div", { class: "row-head" }, h("h2", { class: "row-name" }, name), dismiss);
    this.element = h("article", { class: "row tall", "data-package": name }, head, this.line, this.bar);
  }

  update(progress: Progress): void {
    const { state, problem, sent, size } = progress;
    this.element.dataset["state"] = state;
    const wayOut = problem?.wayOut ?? "";
    setText(this.line, `${describe(progress)}${problem ? `. ${wayOut}` : ""}`);
    this.line.classList.toggle("bad", problem !== undefined);
    showBar(this.bar, state === "sending" ? (sent === undefined ? "unknown" : sent / Math.max(1, size)) : undefined);
  }
}
