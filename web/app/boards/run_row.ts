// A row in the run list: name, state, remaining time and actions.

import { type Run, isFinal } from "../api/analysis_types.ts";
import { h, setVisible, setText } from "../dom.ts";
import { age, duration, plural } from "../format.ts";
import { showBar } from "../panels/material_card.ts";
import { failureText, customName, runProgress, stateLabel } from "../panels/run_format.ts";
import { resultTitle } from "../panels/run_result_format.ts";
import { RunActions } from "./run_actions.ts";
import type { BoardDeps } from "./deps.ts";
import { isAdministrator } from "../live/identity.ts";

export class RunRow {
  readonly element: HTMLElement;
  private readonly title = h("span", { class: "row-name" });
  private readonly chip = h("span", { class: "chip" });
  private readonly inputLabel = h("span", { class: "row-input" });
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly line = h("span", { class: "muted" });
  private readonly actions: RunActions;

  constructor(
    run: Run,
    private readonly deps: BoardDeps,
  ) {
    this.actions = new RunActions(deps.runs, deps.notices, false);
    const head = h("span", { class: "row-head" }, this.title, this.chip);
    const link = h("a", { class: "row-link", href: `/runs/${run.id}` }, head, this.inputLabel, this.bar, this.line);
    this.element = h("article", { class: "row", "data-id": run.id }, link, this.actions.element);
  }

  update(run: Run): void {
    const { tone, text } = stateLabel(run);
    this.element.dataset["state"] = run.state;
    setText(this.title, resultTitle(run));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    const inputLabel = describeInputs(run, (id) => this.deps.names.of(id));
    setText(this.inputLabel, [customName(run, inputLabel), inputLabel].filter(Boolean).join(" · "));
    showBar(this.bar, runProgress(run));
    setText(this.line, this.statusText(run));
    setVisible(this.line, this.line.textContent !== "");
    this.actions.update(run);
  }

  /** step 3 of 8 · 2 min left · node-1 · priority 5 */
  private statusText(run: Run): string {
    const left = this.deps.runs.estimator.secondsLeft(run, Date.now());
    const parts = [
      run.state === "error"
        ? failureText(run.reason).replace(/\.$/, "")
        : isFinal(run.state)
          ? ""
          : run.progress.label || run.reason,
      left !== undefined && `${duration(left)} left`,
      nodeName(this.deps, run.node),
      run.priority !== 0 && `priority ${run.priority}`,
      age(run.created_at, Date.now()),
    ];
    return parts.filter(Boolean).join(" · ");
  }
}

/** a.svs and 3 more */
export function describeInputs({ inputs }: Run, name: (id: string) => string): string {
  const [first] = inputs;
  if (first === undefined) return "";
  return inputs.length === 1 ? name(first) : `${name(first)} and ${plural(inputs.length - 1, "other")}`;
}

export function nodeName({ store }: BoardDeps, id: string | undefined): string | undefined {
  if (!isAdministrator()) return undefined;
  return store.state.nodes.find((node) => node.id === id)?.name ?? id;
}
