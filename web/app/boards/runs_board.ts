// The filterable run list, next to the selected run's details.

import { asProblem } from "../api/problem.ts";
import { type Run, type RunState } from "../api/analysis_types.ts";
import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { plural } from "../format.ts";
import { icon } from "../icons.ts";
import type { BoardDeps } from "./deps.ts";
import { FilterBar } from "./filter_bar.ts";
import { RunDetails } from "./run_details.ts";
import { RunRow } from "./run_row.ts";

/** Rows added by "Show more". */
const SHOWN_STEP = 60;
const AGES_EVERY_MS = 30_000;

/** The filter kind of each state. */
const KINDS: Record<RunState, string> = {
  waiting: "waiting",
  initializing: "active",
  running: "active",
  finalizing: "active",
  paused: "paused",
  done: "done",
  error: "failed",
  canceled: "canceled",
};
const LABELS: [string, string][] = [
  ["active", "Running"],
  ["waiting", "Waiting"],
  ["paused", "Paused"],
  ["failed", "Failed"],
  ["done", "Done"],
  ["canceled", "Cancelled"],
];

export class RunsBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find a run by name, slide or ID", LABELS);
  private readonly rows = h("div", { class: "rows" });
  private readonly list: KeyedList<Run, RunRow>;
  private readonly note = h("p", { class: "muted board-note" });
  private readonly more = h(
    "button",
    { type: "button", class: "button", onclick: () => void this.showMore() },
    "Show more",
  );
  private readonly details: RunDetails;
  private readonly missing = h("p", { class: "muted board-note" });
  private shownMax = SHOWN_STEP;
  /** Keeps the selection stable as new runs arrive, if the URL names no run. */
  private selectedId: string | undefined;
  /** The unlisted run that was last requested, so that an old or invalid link is fetched only once. */
  private requestedId: string | undefined;

  constructor(private readonly deps: BoardDeps) {
    this.details = new RunDetails(deps);
    this.list = new KeyedList(
      this.rows,
      (run) => run.id,
      (run) => new RunRow(run, deps),
    );
    this.filter.onChange = () => this.show();
    const start = h(
      "button",
      { type: "button", class: "button primary", onclick: () => deps.submit({}) },
      icon("plus"),
      "Start",
    );
    const side = h(
      "div",
      { class: "board-list" },
      h("header", { class: "board-head" }, h("h1", {}, "Runs"), start),
      this.filter.element,
      this.rows,
      this.note,
      this.more,
    );
    this.element = h(
      "section",
      { class: "board split", "aria-label": "Runs" },
      side,
      h("div", { class: "board-details" }, this.missing, this.details.element),
    );
    deps.store.watch(["runs", "runsTruncated", "route", "nodes", "names", "materials", "pipelines"], () => this.show());
    setInterval(() => this.show(), AGES_EVERY_MS);
  }

  private show(): void {
    const { runs, runsTruncated, route } = this.deps.store.state;
    if (route.board !== "runs") return;
    const listed = (runs ?? []).filter((run) => run.part_of === undefined);
    const matching = this.filter.apply(
      listed,
      (run) => KINDS[run.state],
      (run) => this.textOf(run),
    );
    this.list.show(matching.slice(0, this.shownMax));
    const none = listed.length === 0 ? "No runs yet: start one here, or from a slide." : "No matching runs.";
    const truncationNote = runsTruncated ? `Only searching the newest ${plural(listed.length, "run")}.` : "";
    setText(this.note, runs === undefined ? "" : matching.length === 0 ? `${none} ${truncationNote}`.trim() : truncationNote);
    setVisible(this.more, matching.length > this.shownMax || runsTruncated);
    const stillListed = matching.some((run) => run.id === this.selectedId);
    this.selectedId = route.item ?? (stillListed ? this.selectedId : matching[0]?.id);
    for (const row of this.rows.children)
      row.toggleAttribute("data-current", (row as HTMLElement).dataset["id"] === this.selectedId);
    this.showOne(this.selectedId, runs);
    // On narrow screens, the URL decides whether the list or the details are shown.
    this.element.classList.toggle("has-selection", route.item !== undefined);
  }

  private showOne(id: string | undefined, runs: readonly Run[] | undefined): void {
    const run = runs?.find((candidate) => candidate.id === id);
    if (run) setText(this.missing, "");
    else if (id !== undefined && runs && this.requestedId !== id) {
      this.requestedId = id;
      this.deps.runs
        .find(id)
        .catch((thrown: unknown) => setText(this.missing, asProblem(thrown, "the cluster").detail));
    }
    setVisible(this.missing, run === undefined && this.missing.textContent !== "");
    this.details.show(run);
  }

  private textOf(run: Run): string {
    // Use only cached names, because there may be thousands to fetch.
    const [first = ""] = run.inputs;
    return [run.id, run.name, run.pipeline, run.batch, this.deps.names.cached(first), ...run.inputs].join(" ");
  }

  private async showMore(): Promise<void> {
    this.shownMax += SHOWN_STEP;
    const { runs = [], runsTruncated } = this.deps.store.state;
    if (runsTruncated && runs.length < this.shownMax + SHOWN_STEP)
      await this.deps.runs.loadOlder().catch((thrown: unknown) => this.deps.notices.showError(thrown));
    this.show();
  }
}
