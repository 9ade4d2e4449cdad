// Lists batches with their progress and failures.

import type { Batch, BatchFailure } from "../api/analysis_types.ts";
import { KeyedList, h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { age, count } from "../format.ts";
import { icon } from "../icons.ts";
import { failureText } from "../panels/run_format.ts";
import { resultTitle } from "../panels/run_result_format.ts";
import type { Tone } from "../panels/material_state.ts";
import { actionButton } from "../tables/action.ts";
import { showBatchResults } from "./batch_results.ts";
import type { BoardDeps } from "./deps.ts";
import { confirmButton } from "./confirm_button.ts";
import { FilterBar } from "./filter_bar.ts";
import { type ProgressSegment, progressSegments, progressSummary } from "./batch_progress.ts";

const KINDS: [string, string][] = [
  ["running", "In progress"],
  ["failed", "With failures"],
  ["done", "Done"],
  ["canceled", "Cancelled"],
];
const CHIPS: Record<string, [Tone, string]> = {
  running: ["busy", "In progress"],
  failed: ["bad", "With failures"],
  done: ["good", "Done"],
  canceled: ["quiet", "Cancelled"],
};
const SHOWN_MAX = 100;

export class BatchesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find a batch by name or pipeline", KINDS);
  private readonly rows = h("div", { class: "cards" });
  private readonly list: KeyedList<Batch, BatchCard>;
  private readonly note = h("p", { class: "muted board-note" });

  constructor(
    private readonly deps: BoardDeps,
    showRuns: (text: string) => void,
  ) {
    this.list = new KeyedList(
      this.rows,
      (batch) => batch.id,
      (batch) => new BatchCard(batch, deps, showRuns),
    );
    this.filter.onChange = () => this.show();
    const start = h(
      "button",
      { type: "button", class: "button primary", onclick: () => deps.submit({}) },
      icon("plus"),
      "Start",
    );
    this.element = h(
      "section",
      { class: "board", "aria-label": "Batches" },
      h("header", { class: "board-head" }, h("h1", {}, "Batches"), start),
      this.filter.element,
      this.rows,
      this.note,
    );
    deps.store.watch(["batches", "runs", "route", "materials"], () => this.show());
  }

  private show(): void {
    const { batches, route } = this.deps.store.state;
    if (route.board !== "batches") return;
    const matching = this.filter.apply(batches ?? [], kindOf, ({ id, name, pipeline, schedule }) =>
      [id, name, pipeline, schedule].join(" "),
    );
    // The batch named in the URL comes first.
    const sorted = matching.toSorted((a, b) => Number(b.id === route.item) - Number(a.id === route.item));
    this.list.show(sorted.slice(0, SHOWN_MAX));
    const truncationNote = matching.length > SHOWN_MAX ? `The newest ${SHOWN_MAX} of ${count(matching.length)} are listed.` : "";
    const none =
      batches?.length === 0
        ? "No batches yet. Start an analysis on several slides to create one."
        : "No matching batches.";
    setText(this.note, batches === undefined ? "" : matching.length === 0 ? none : truncationNote);
  }
}

function kindOf({ state, runs }: Batch): string {
  return state === "done" && runs.failed > 0 ? "failed" : state;
}

class BatchCard {
  readonly element: HTMLElement;
  private readonly name = h("h2", { class: "row-name" });
  private readonly chip = h("span", { class: "chip" });
  private readonly about = h("p", { class: "muted" });
  private readonly bar = h("div", { class: "batch-progress", role: "img" });
  private readonly summary = h("p", { class: "batch-summary" });
  private readonly cancel: HTMLButtonElement;
  private readonly retry = h(
    "button",
    { type: "button", class: "button", onclick: () => void this.retryFailed() },
    icon("again"),
    "Retry failed runs",
  );
  private readonly failures = h("ul", { class: "failures" });
  private batch: Batch;
  /** The last version of the batch that included its failures, which list responses omit. */
  private detailed: Batch | undefined;
  private loading = false;

  constructor(
    batch: Batch,
    private readonly deps: BoardDeps,
    showRuns: (text: string) => void,
  ) {
    this.batch = batch;
    const showError = (thrown: unknown): void => deps.notices.showError(thrown);
    this.cancel = confirmButton("Cancel", "Cancel all its runs?", () => void deps.batches.cancel(batch.id).catch(showError));
    const runs = h("button", { type: "button", class: "button", onclick: () => showRuns(batch.id) }, "View runs");
    const results = actionButton(["Results table", () => showBatchResults(deps, this.batch)]);
    const head = h("div", { class: "row-head" }, this.name, this.chip);
    this.element = h(
      "article",
      { class: "row tall", "data-id": batch.id },
      head,
      this.about,
      this.bar,
      this.summary,
      this.failures,
      h("div", { class: "actions" }, results, this.retry, runs, this.cancel),
    );
  }

  update(batch: Batch): void {
    this.batch = batch;
    const { route, schedules, runs } = this.deps.store.state;
    const [tone, text] = CHIPS[kindOf(batch)] ?? ["quiet", batch.state];
    this.element.dataset["state"] = batch.state;
    this.element.toggleAttribute("data-current", route.item === batch.id);
    setText(this.name, batch.name === batch.pipeline ? resultTitle(batch) : batch.name);
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    const by =
      batch.schedule && `started by ${schedules?.find(({ id }) => id === batch.schedule)?.name ?? batch.schedule}`;
    const about = [
      batch.id,
      batch.name !== batch.pipeline && resultTitle(batch),
      by,
      age(batch.created_at, Date.now()),
    ];
    setText(this.about, about.filter(Boolean).join(" · "));
    this.showProgress(progressSegments(batch, runs ?? []));
    setVisible(this.cancel, batch.state === "running");
    setVisible(this.retry, batch.state !== "running" && batch.runs.failed > 0);
    if (batch.failures) this.detailed = batch;
    else if (batch.runs.failed > (this.detailed?.runs.failed ?? 0)) this.loadFailures();
    const failures = this.detailed?.failures ?? [];
    setVisible(this.failures, failures.length > 0);
    renderIfChanged(this.failures, [failures, batch.runs.failed], () => {
      const left = batch.runs.failed - failures.length;
      return [
        ...failures.map((failure) => this.failure(failure)),
        left > 0 && h("li", { class: "muted" }, `and ${count(left)} more in the run list`),
      ];
    });
  }

  private showProgress(segments: ProgressSegment[]): void {
    const summary = progressSummary(segments, this.batch.runs.earlier);
    setText(this.summary, summary);
    this.bar.setAttribute("aria-label", summary);
    renderIfChanged(this.bar, segments, () =>
      segments.map(({ kind, share }) => {
        const part = h("span", { class: kind });
        part.style.flexGrow = String(share);
        return part;
      }),
    );
  }

  private loadFailures(): void {
    if (this.loading) return;
    this.loading = true;
    const end = (detailed: Batch | undefined): void => {
      this.loading = false;
      if (!detailed) return; // Retried on the next update.
      this.detailed = detailed;
      this.update(this.batch);
    };
    this.deps.batches.find(this.batch.id).then(end, () => end(undefined));
  }

  private failure({ run, input, name, reason }: BatchFailure): HTMLElement {
    const label = `Run again: ${name || input}`;
    const { pipeline, parameters } = this.batch;
    const retry = (): void => {
      this.deps.runs.start({ pipeline, parameters, inputs: [input] }).then(
        (started) => this.deps.navigate(`/runs/${started.id}`),
        (thrown: unknown) => this.deps.notices.showError(thrown),
      );
    };
    return h(
      "li",
      {},
      h("a", { href: `/runs/${run}` }, name || input),
      h("span", { class: "reason" }, failureText(reason)),
      h(
        "button",
        { type: "button", class: "tool", title: "Run again", "aria-label": label, onclick: retry },
        icon("again"),
      ),
    );
  }

  private async retryFailed(): Promise<void> {
    this.retry.disabled = true;
    try {
      const batch = await this.deps.batches.retryFailed(this.batch.id);
      this.deps.navigate(`/batches/${batch.id}`);
    } catch (thrown) {
      this.deps.notices.showError(thrown);
    }
    this.retry.disabled = false;
  }
}
