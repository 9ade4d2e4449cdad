// A row in the run list: name, state, remaining time and actions.

import { type Run, isFinal } from "../api/work.ts";
import { h, setShown, setText } from "../dom.ts";
import { age, duration, plural } from "../format.ts";
import { showBar } from "../panels/material_card.ts";
import { failureWords, ownName, pipelineTitle, runProgress, stateWords } from "../panels/run_words.ts";
import { RunActs } from "./run_acts.ts";
import type { BoardParts } from "./boards.ts";

export class RunRow {
  readonly element: HTMLElement;
  private readonly title = h("span", { class: "row-name" });
  private readonly chip = h("span", { class: "chip" });
  private readonly on = h("span", { class: "row-on" });
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly line = h("span", { class: "muted" });
  private readonly acts: RunActs;

  constructor(
    run: Run,
    private readonly parts: BoardParts,
  ) {
    this.acts = new RunActs(parts.runs, parts.notices, false);
    const head = h("span", { class: "row-head" }, this.title, this.chip);
    const link = h("a", { class: "row-link", href: `/runs/${run.id}` }, head, this.on, this.bar, this.line);
    this.element = h("article", { class: "row", "data-id": run.id }, link, this.acts.element);
  }

  update(run: Run): void {
    const { tone, text } = stateWords(run);
    this.element.dataset["state"] = run.state;
    setText(this.title, pipelineTitle(run.pipeline));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    const on = inputWords(run, (id) => this.parts.names.of(id));
    setText(this.on, [ownName(run, on), on].filter(Boolean).join(" · "));
    showBar(this.bar, runProgress(run));
    setText(this.line, this.words(run));
    setShown(this.line, this.line.textContent !== "");
    this.acts.update(run);
  }

  /** step 3 of 8 · 2 min left · node-1 · priority 5 */
  private words(run: Run): string {
    const left = this.parts.runs.pace.left(run, Date.now());
    const parts = [
      run.state === "error"
        ? failureWords(run.reason).replace(/\.$/, "")
        : isFinal(run.state)
          ? ""
          : run.progress.label || run.reason,
      left !== undefined && `${duration(left)} left`,
      nodeName(this.parts, run.node),
      run.priority !== 0 && `priority ${run.priority}`,
      age(run.created_at, Date.now()),
    ];
    return parts.filter(Boolean).join(" · ");
  }
}

/** a.svs and 3 more */
export function inputWords({ inputs }: Run, name: (id: string) => string): string {
  const [first] = inputs;
  if (first === undefined) return "";
  return inputs.length === 1 ? name(first) : `${name(first)} and ${plural(inputs.length - 1, "other")}`;
}

export function nodeName({ store }: BoardParts, id: string | undefined): string | undefined {
  return store.state.nodes.find((node) => node.id === id)?.name ?? id;
}
