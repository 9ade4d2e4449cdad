// Details of a run: state, inputs, results and log.

import { type Run, isFinal } from "../api/analysis_types.ts";
import { type Child, h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { bytes, duration, localTime, plural } from "../format.ts";
import { describeRegion, isRegion, isAbridged } from "../forms/region_parameter.ts";
import { icon } from "../icons.ts";
import { findings, resultTitle } from "../panels/run_result_format.ts";
import { showBar } from "../panels/material_card.ts";
import { failureText, customName, runProgress, stateLabel, elapsedText } from "../panels/run_format.ts";
import { factRows } from "../panels/slide_panel.ts";
import { overlaysOf } from "../panels/shape_outputs.ts";
import type { BoardDeps } from "./deps.ts";
import { RunActions } from "./run_actions.ts";
import { RunLog } from "./run_log.ts";
import { provenanceSection } from "./run_provenance.ts";
import { RunShards } from "./run_shards.ts";
import { nodeName } from "./run_row.ts";
import { isAdministrator } from "../live/identity.ts";

const LISTED_MAX = 50;

export class RunDetails {
  readonly element: HTMLElement;
  private provenance?: { run: string; element: HTMLElement };
  private readonly title = h("h2", { class: "details-title" });
  private readonly chip = h("span", { class: "chip" });
  private readonly actions: RunActions;
  private readonly change = h(
    "button",
    { type: "button", class: "button", onclick: () => this.startAnother() },
    "Change and run …",
  );
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly line = h("p", { class: "muted" });
  private readonly failure = h("div", { class: "failure" });
  private readonly results = h("div", { class: "section" });
  private readonly outputs = h("div", { class: "section" });
  private readonly facts = h("div", { class: "section" });
  private readonly shards: RunShards;
  private readonly log: RunLog;
  private run: Run | undefined;

  constructor(private readonly deps: BoardDeps) {
    this.actions = new RunActions(deps.runs, deps.notices, true);
    this.actions.element.append(this.change);
    this.log = new RunLog(deps);
    this.shards = new RunShards(deps, (shards) => this.log.setShards(shards));
    const back = h("a", { class: "button back", href: "/runs" }, "All runs");
    const head = h("div", { class: "details-head" }, this.title, this.chip);
    this.element = h(
      "article",
      { class: "details", "aria-label": "Run" },
      back,
      head,
      this.actions.element,
      this.bar,
      this.line,
      this.failure,
      this.results,
      this.outputs,
      this.shards.element,
      this.log.element,
      this.facts,
    );
  }

  show(run: Run | undefined): void {
    this.run = run;
    setVisible(this.element, run !== undefined);
    this.log.show(run);
    this.shards.show(run);
    if (!run) return;
    const { tone, text } = stateLabel(run);
    this.element.dataset["state"] = run.state;
    setText(this.title, resultTitle(run));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    this.actions.update(run);
    setVisible(this.change, isFinal(run.state));
    showBar(this.bar, runProgress(run));
    setText(this.line, this.progressText(run));
    setVisible(this.line, this.line.textContent !== "");
    this.showFailure(run);
    this.showResult(run);
    this.showFacts(run);
  }

  private progressText(run: Run): string {
    if (isFinal(run.state)) return "";
    const left = this.deps.runs.estimator.secondsLeft(run, Date.now());
    return [run.progress.label || run.reason, left !== undefined && `${duration(left)} left`]
      .filter(Boolean)
      .join(" · ");
  }

  private showFailure({ state, reason, logs }: Run): void {
    const failed = state === "error";
    setVisible(this.failure, failed);
    if (!failed) return;
    const last = logs?.stderr || logs?.stdout;
    renderIfChanged(this.failure, [reason, last], () => [
      h("p", {}, failureText(reason)),
      last !== undefined && h("p", { class: "muted" }, "Last output:"),
      last !== undefined && h("pre", {}, last.split("\n").slice(-8).join("\n")),
    ]);
  }

  private showResult(run: Run): void {
    const { result, outputs, inputs, state } = run;
    const results = findings(result);
    const overlaid = state === "done" && inputs.length === 1 && overlaysOf(run, this.deps.store.state.pipelines).length > 0;
    setVisible(this.results, results.length > 0 || overlaid);
    renderIfChanged(this.results, [results, overlaid, this.run?.id], () => [
      h("h3", {}, "Results"),
      h("dl", { class: "facts" }, ...factRows(results.map(({ label, value }) => [capitalise(label), value]))),
      overlaid &&
        h(
          "button",
          { type: "button", class: "button", onclick: () => this.run && this.deps.showOnSlide(this.run) },
          icon("eye"),
          "Show on the slide",
        ),
    ]);
    const named = outputs
      .slice(0, LISTED_MAX)
      .map(({ name, material }) => ({ name, material, file: this.deps.names.of(material) }));
    setVisible(this.outputs, outputs.length > 0);
    renderIfChanged(this.outputs, [named, outputs.length], () => [
      h("h3", {}, "Output files"),
      h("ul", { class: "files" }, ...named.map(({ name, material, file }) => this.output(name, material, file))),
      outputs.length > LISTED_MAX && h("p", { class: "muted" }, `and ${plural(outputs.length - LISTED_MAX, "other")}`),
    ]);
  }

  private output(name: string, material: string, file: string): HTMLElement {
    const save = (): void =>
      void this.deps.downloads.save(material).catch((thrown: unknown) => this.deps.notices.showError(thrown));
    const label = `Download ${file}`;
    return h(
      "li",
      { "data-output": name },
      h("a", { href: `/view/${material}`, title: `Open ${file}` }, icon("file"), h("span", {}, file)),
      h(
        "button",
        { type: "button", class: "tool", title: label, "aria-label": label, onclick: save },
        icon("download"),
      ),
    );
  }

  private showFacts(run: Run): void {
    const { names, store } = this.deps;
    const inputs = run.inputs.slice(0, LISTED_MAX).map((id) => ({ id, name: names.of(id) }));
    const parameters = Object.entries(run.parameters);
    const facts: [string, string][] = [["ID", run.id]];
    const named = customName(run, inputs[0]?.name ?? "");
    if (named !== undefined) facts.push(["Name", named]);
    const node = nodeName(this.deps, run.node);
    if (node) facts.push(["Node", node]);
    facts.push(["Priority", String(run.priority)], ["Submitted", localTime(run.created_at)]);
    if (run.started_at) facts.push(["Started", localTime(run.started_at)]);
    if (run.ended_at) facts.push(["Duration", elapsedText(run) ?? ""]);
    if (run.bytes_moved > 0 && isAdministrator()) facts.push(["Data transferred", bytes(run.bytes_moved)]);
    if (run.attempts > 1) facts.push(["Attempts", String(run.attempts)]);
    const batch = store.state.batches?.find((candidate) => candidate.id === run.batch);
    renderIfChanged(this.facts, [facts, inputs, parameters, batch?.name], () => {
      const rows: Child[] = factRows(facts);
      if (run.batch)
        rows.push(
          h("dt", {}, "Batch"),
          h("dd", {}, h("a", { href: `/batches/${run.batch}` }, batch?.name ?? run.batch)),
        );
      const links = inputs.map(({ id, name }) =>
        h("li", {}, h("a", { href: `/view/${id}` }, icon("slide"), h("span", {}, name))),
      );
      const parameterRows = parameters.map(([name, value]): [string, string] => [
        name,
        typeof value === "string" ? value : isRegion(value) ? describeRegion(value) : JSON.stringify(value),
      ]);
      return [
        h("h3", {}, "Inputs"),
        h("ul", { class: "files" }, ...links),
        run.inputs.length > LISTED_MAX &&
          h("p", { class: "muted" }, `and ${plural(run.inputs.length - LISTED_MAX, "other")}`),
        parameterRows.length > 0 && h("h3", {}, "Parameters"),
        parameterRows.length > 0 && h("dl", { class: "facts" }, ...factRows(parameterRows)),
        h("h3", {}, "Run"),
        h("dl", { class: "facts" }, ...rows),
        this.provenanceOf(run.id),
      ];
    });
  }

  /** Reuses the section, so that it stays open when the facts around it are drawn again. */
  private provenanceOf(run: string): HTMLElement {
    if (this.provenance?.run !== run) this.provenance = { run, element: provenanceSection(run, this.deps.api, this.deps.notices) };
    return this.provenance.element;
  }

  private async startAnother(): Promise<void> {
    const { run, deps } = this;
    if (!run) return;
    try {
      const { pipeline, inputs, parameters, priority } = Object.values(run.parameters).some(isAbridged) ? await deps.api.get<Run>(`/v1/runs/${run.id}`) : run;
      deps.submit({ pipeline, inputs, parameters, priority });
    } catch (thrown) {
      deps.notices.showError(thrown);
    }
  }
}

function capitalise(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
