// Lists batches with their progress and failures.

import type { Batch, BatchFailure } from "../api/work.ts";
import { KeyedList, h, refill, setShown, setText } from "../dom.ts";
import { age, count } from "../format.ts";
import { icon } from "../icons.ts";
import { failureWords, pipelineTitle } from "../panels/run_words.ts";
import type { Tone } from "../panels/material_state.ts";
import type { BoardParts } from "./boards.ts";
import { confirmButton } from "./confirm.ts";
import { FilterBar } from "./filter_bar.ts";
import { type TallyShare, tallyShares, tallyWords } from "./tally.ts";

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
    private readonly parts: BoardParts,
    showRuns: (text: string) => void,
  ) {
    this.list = new KeyedList(
      this.rows,
      (batch) => batch.id,
      (batch) => new BatchCard(batch, parts, showRuns),
    );
    this.filter.onChange = () => this.show();
    const start = h(
      "button",
      { type: "button", class: "button primary", onclick: () => parts.submit({}) },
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
    parts.store.watch(["batches", "runs", "place", "materials"], () => this.show());
  }

  private show(): void {
    const { batches, place } = this.parts.store.state;
    if (place.board !== "batches") return;
    const picked = this.filter.pick(batches ?? [], kindOf, ({ id, name, pipeline, schedule }) =>
      [id, name, pipeline, schedule].join(" "),
    );
    // The batch named in the URL comes first.
    const sorted = picked.toSorted((a, b) => Number(b.id === place.item) - Number(a.id === place.item));
    this.list.show(sorted.slice(0, SHOWN_MAX));
    const cut = picked.length > SHOWN_MAX ? `The newest ${SHOWN_MAX} of ${count(picked.length)} are listed.` : "";
    const none =
      batches?.length === 0
        ? "No batches yet. Start an analysis on several slides to create one."
        : "No matching batches.";
    setText(this.note, batches === undefined ? "" : picked.length === 0 ? none : cut);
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
  private readonly bar = h("div", { class: "tally", role: "img" });
  private readonly words = h("p", { class: "tally-words" });
  private readonly cancel: HTMLButtonElement;
  private readonly again = h(
    "button",
    { type: "button", class: "button", onclick: () => void this.startAgain() },
    icon("again"),
    "Retry failed runs",
  );
  private readonly failures = h("ul", { class: "failures" });
  private batch: Batch;
  /** The last version of the batch that included its failures, which list responses omit. */
  private told: Batch | undefined;
  private looking = false;

  constructor(
    batch: Batch,
    private readonly parts: BoardParts,
    showRuns: (text: string) => void,
  ) {
    this.batch = batch;
    const refuse = (thrown: unknown): void => parts.notices.refuse(thrown);
    this.cancel = confirmButton("Cancel", "Cancel all its runs?", () => void parts.batches.cancel(batch.id).catch(refuse));
    const runs = h("button", { type: "button", class: "button", onclick: () => showRuns(batch.id) }, "View runs");
    const head = h("div", { class: "row-head" }, this.name, this.chip);
    this.element = h(
      "article",
      { class: "row tall", "data-id": batch.id },
      head,
      this.about,
      this.bar,
      this.words,
      this.failures,
      h("div", { class: "acts" }, this.again, runs, this.cancel),
    );
  }

  update(batch: Batch): void {
    this.batch = batch;
    const { place, schedules, runs } = this.parts.store.state;
    const [tone, text] = CHIPS[kindOf(batch)] ?? ["quiet", batch.state];
    this.element.dataset["state"] = batch.state;
    this.element.toggleAttribute("data-current", place.item === batch.id);
    setText(this.name, batch.name === batch.pipeline ? pipelineTitle(batch.pipeline) : batch.name);
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    const by =
      batch.schedule && `started by ${schedules?.find(({ id }) => id === batch.schedule)?.name ?? batch.schedule}`;
    const about = [
      batch.id,
      batch.name !== batch.pipeline && pipelineTitle(batch.pipeline),
      by,
      age(batch.created_at, Date.now()),
    ];
    setText(this.about, about.filter(Boolean).join(" · "));
    this.showTally(tallyShares(batch, runs ?? []));
    setShown(this.cancel, batch.state === "running");
    setShown(this.again, batch.state !== "running" && batch.runs.failed > 0);
    if (batch.failures) this.told = batch;
    else if (batch.runs.failed > (this.told?.runs.failed ?? 0)) this.look();
    const failures = this.told?.failures ?? [];
    setShown(this.failures, failures.length > 0);
    refill(this.failures, [failures, batch.runs.failed], () => {
      const left = batch.runs.failed - failures.length;
      return [
        ...failures.map((failure) => this.failure(failure)),
        left > 0 && h("li", { class: "muted" }, `and ${count(left)} more in the run list`),
      ];
    });
  }

  private showTally(shares: TallyShare[]): void {
    const words = tallyWords(shares, this.batch.runs.earlier);
    setText(this.words, words);
    this.bar.setAttribute("aria-label", words);
    refill(this.bar, shares, () =>
      shares.map(({ kind, share }) => {
        const part = h("span", { class: kind });
        part.style.flexGrow = String(share);
        return part;
      }),
    );
  }

  private look(): void {
    if (this.looking) return;
    this.looking = true;
    const end = (told: Batch | undefined): void => {
      this.looking = false;
      if (!told) return; // Retried on the next update.
      this.told = told;
      this.update(this.batch);
    };
    this.parts.batches.find(this.batch.id).then(end, () => end(undefined));
  }

  private failure({ run, input, name, reason }: BatchFailure): HTMLElement {
    const label = `Run again: ${name || input}`;
    const { pipeline, parameters } = this.batch;
    const again = (): void => {
      this.parts.runs.start({ pipeline, parameters, inputs: [input] }).then(
        (begun) => this.parts.go(`/runs/${begun.id}`),
        (thrown: unknown) => this.parts.notices.refuse(thrown),
      );
    };
    return h(
      "li",
      {},
      h("a", { href: `/runs/${run}` }, name || input),
      h("span", { class: "reason" }, failureWords(reason)),
      h(
        "button",
        { type: "button", class: "tool", title: "Run again", "aria-label": label, onclick: again },
        icon("again"),
      ),
    );
  }

  private async startAgain(): Promise<void> {
    this.again.disabled = true;
    try {
      const batch = await this.parts.batches.againWhatFailed({ ...this.batch, failures: this.told?.failures ?? [] });
      this.parts.go(`/batches/${batch.id}`);
    } catch (thrown) {
      this.parts.notices.refuse(thrown);
    }
    this.again.disabled = false;
  }
}
