// Progress of a split run's shards. Shards have no events, so they are polled while displayed.

import { type Run, isFinal } from "../api/work.ts";
import { KeyedList, h, setShown, setText } from "../dom.ts";
import { poll } from "../live/poll.ts";
import { showBar } from "../panels/material_card.ts";
import { runProgress, stateWords } from "../panels/run_words.ts";
import type { BoardParts } from "./boards.ts";
import { nodeName } from "./run_row.ts";

const EVERY_MS = 1_000;

export class RunParts {
  readonly element: HTMLElement;
  private readonly list: KeyedList<Run, PartRow>;
  private readonly poll = poll(
    () => this.refresh(),
    () => EVERY_MS,
  );
  private whole: Run | undefined;
  private shares: Run[] = [];

  constructor(
    private readonly parts: BoardParts,
    private readonly known: (shares: Run[]) => void,
  ) {
    const rows = h("ol", { class: "shares" });
    this.list = new KeyedList(
      rows,
      (run) => run.id,
      () => new PartRow(parts),
    );
    this.element = h("div", { class: "section", hidden: true }, h("h3", {}, "Processed by"), rows);
  }

  show(whole: Run | undefined): void {
    const isOther = whole?.id !== this.whole?.id || whole?.parts?.length !== this.whole?.parts?.length;
    this.whole = whole;
    if (!isOther) return;
    this.take([]);
    this.poll.now();
  }

  private async refresh(): Promise<void> {
    const { whole, shares } = this;
    const ids = whole?.parts ?? [];
    if (ids.length === 0 || (shares.length === ids.length && shares.every((share) => isFinal(share.state)))) return;
    const found = await Promise.allSettled(ids.map((id) => this.parts.api.get<Run>(`/v1/runs/${id}`)));
    if (this.whole?.id === whole?.id)
      this.take(found.flatMap((one) => (one.status === "fulfilled" ? [one.value] : [])));
  }

  private take(shares: Run[]): void {
    this.shares = shares;
    this.list.show(shares);
    setShown(this.element, shares.length > 0);
    this.known(shares);
  }
}

class PartRow {
  readonly element: HTMLElement;
  private readonly name = h("span");
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly chip = h("span", { class: "chip" });

  constructor(private readonly parts: BoardParts) {
    this.element = h("li", {}, this.name, this.bar, this.chip);
  }

  update(run: Run): void {
    const { tone, text } = stateWords(run);
    setText(this.name, nodeName(this.parts, run.node) ?? run.id);
    showBar(this.bar, isFinal(run.state) ? 1 : runProgress(run));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
  }
}
