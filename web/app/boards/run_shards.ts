// Progress of a split run's shards. Shards have no events, so they are polled while displayed.

import { type Run, isFinal } from "../api/analysis_types.ts";
import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { poll } from "../live/poll.ts";
import { showBar } from "../panels/material_card.ts";
import { runProgress, stateLabel } from "../panels/run_format.ts";
import type { BoardDeps } from "./deps.ts";
import { nodeName } from "./run_row.ts";

const EVERY_MS = 1_000;

export class RunShards {
  readonly element: HTMLElement;
  private readonly list: KeyedList<Run, ShardRow>;
  private readonly poll = poll(
    () => this.refresh(),
    () => EVERY_MS,
  );
  private parent: Run | undefined;
  private shards: Run[] = [];

  constructor(
    private readonly deps: BoardDeps,
    private readonly onChange: (shards: Run[]) => void,
  ) {
    const rows = h("ol", { class: "shards" });
    this.list = new KeyedList(
      rows,
      (run) => run.id,
      () => new ShardRow(deps),
    );
    this.element = h("div", { class: "section admin-only", hidden: true }, h("h3", {}, "Processed by"), rows);
  }

  show(parent: Run | undefined): void {
    const changed = parent?.id !== this.parent?.id || parent?.parts?.length !== this.parent?.parts?.length;
    this.parent = parent;
    if (!changed) return;
    this.setShards([]);
    this.poll.now();
  }

  private async refresh(): Promise<void> {
    const { parent, shards } = this;
    const ids = parent?.parts ?? [];
    if (ids.length === 0 || (shards.length === ids.length && shards.every((shard) => isFinal(shard.state)))) return;
    const found = await Promise.allSettled(ids.map((id) => this.deps.api.get<Run>(`/v1/runs/${id}`)));
    if (this.parent?.id === parent?.id)
      this.setShards(found.flatMap((one) => (one.status === "fulfilled" ? [one.value] : [])));
  }

  private setShards(shards: Run[]): void {
    this.shards = shards;
    this.list.show(shards);
    setVisible(this.element, shards.length > 0);
    this.onChange(shards);
  }
}

class ShardRow {
  readonly element: HTMLElement;
  private readonly name = h("span");
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly chip = h("span", { class: "chip" });

  constructor(private readonly deps: BoardDeps) {
    this.element = h("li", {}, this.name, this.bar, this.chip);
  }

  update(run: Run): void {
    const { tone, text } = stateLabel(run);
    setText(this.name, nodeName(this.deps, run.node) ?? run.id);
    showBar(this.bar, isFinal(run.state) ? 1 : runProgress(run));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
  }
}
