// Details of a run: state, inputs, results and log.

import { type Run, isFinal } from "../api/work.ts";
import { type Child, h, refill, setShown, setText } from "../dom.ts";
import { bytes, duration, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { findings } from "../panels/findings.ts";
import { showBar } from "../panels/material_card.ts";
import { failureWords, ownName, pipelineTitle, runProgress, stateWords, took } from "../panels/run_words.ts";
import { factRows } from "../panels/slide_panel.ts";
import { isOverlay } from "../pixels/overlay.ts";
import type { BoardParts } from "./boards.ts";
import { RunActs } from "./run_acts.ts";
import { RunLog } from "./run_log.ts";
import { RunParts } from "./run_parts.ts";
import { nodeName } from "./run_row.ts";

const LISTED_MAX = 50;

export class RunDetails {
  readonly element: HTMLElement;
  private readonly title = h("h2", { class: "details-title" });
  private readonly chip = h("span", { class: "chip" });
  private readonly acts: RunActs;
  private readonly change = h(
    "button",
    { type: "button", class: "button", onclick: () => this.startAnother() },
    "Change and run …",
  );
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly line = h("p", { class: "muted" });
  private readonly failure = h("div", { class: "failure" });
  private readonly found = h("div", { class: "section" });
  private readonly made = h("div", { class: "section" });
  private readonly facts = h("div", { class: "section" });
  private readonly shares: RunParts;
  private readonly log: RunLog;
  private run: Run | undefined;

  constructor(private readonly parts: BoardParts) {
    this.acts = new RunActs(parts.runs, parts.notices, true);
    this.acts.element.append(this.change);
    this.log = new RunLog(parts);
    this.shares = new RunParts(parts, (shares) => this.log.offer(shares));
    const back = h("a", { class: "button back", href: "/runs" }, "All runs");
    const head = h("div", { class: "details-head" }, this.title, this.chip);
    this.element = h(
      "article",
      { class: "details", "aria-label": "Run" },
      back,
      head,
      this.acts.element,
      this.bar,
      this.line,
      this.failure,
      this.found,
      this.made,
      this.shares.element,
      this.log.element,
      this.facts,
    );
  }

  show(run: Run | undefined): void {
    this.run = run;
    setShown(this.element, run !== undefined);
    this.log.show(run);
    this.shares.show(run);
    if (!run) return;
    const { tone, text } = stateWords(run);
    this.element.dataset["state"] = run.state;
    setText(this.title, pipelineTitle(run.pipeline));
    setText(this.chip, text);
    this.chip.className = `chip ${tone}`;
    this.acts.update(run);
    setShown(this.change, isFinal(run.state));
    showBar(this.bar, runProgress(run));
    setText(this.line, this.words(run));
    setShown(this.line, this.line.textContent !== "");
    this.showFailure(run);
    this.showResult(run);
    this.showFacts(run);
  }

  private words(run: Run): string {
    if (isFinal(run.state)) return "";
    const left = this.parts.runs.pace.left(run, Date.now());
    return [run.progress.label || run.reason, left !== undefined && `${duration(left)} left`]
      .filter(Boolean)
      .join(" · ");
  }

  private showFailure({ state, reason, logs }: Run): void {
    const failed = state === "error";
    setShown(this.failure, failed);
    if (!failed) return;
    const last = logs?.stderr || logs?.stdout;
    refill(this.failure, [reason, last], () => [
      h("p", {}, failureWords(reason)),
      last !== undefined && h("p", { class: "muted" }, "Last output:"),
      last !== undefined && h("pre", {}, last.split("\n").slice(-8).join("\n")),
    ]);
  }

  private showResult({ result, outputs, inputs, state }: Run): void {
    const found = findings(result);
    setShown(this.found, found.length > 0);
    const overlaid = state === "done" && inputs.length === 1 && outputs.some(isOverlay);
    refill(this.found, [found, overlaid, this.run?.id], () => [
      h("h3", {}, "Results"),
      h("dl", { class: "facts" }, ...factRows(found.map(({ label, value }) => [capital(label), value]))),
      overlaid &&
        h(
          "button",
          { type: "button", class: "button", onclick: () => this.run && this.parts.showOnSlide(this.run) },
          icon("eye"),
          "Show on the slide",
        ),
    ]);
    const named = outputs
      .slice(0, LISTED_MAX)
      .map(({ name, material }) => ({ name, material, file: this.parts.names.of(material) }));
    setShown(this.made, outputs.length > 0);
    refill(this.made, [named, outputs.length], () => [
      h("h3", {}, "Output files"),
      h("ul", { class: "files" }, ...named.map(({ name, material, file }) => this.output(name, material, file))),
      outputs.length > LISTED_MAX && h("p", { class: "muted" }, `and ${plural(outputs.length - LISTED_MAX, "other")}`),
    ]);
  }

  private output(name: string, material: string, file: string): HTMLElement {
    const save = (): void =>
      void this.parts.downloads.save(material).catch((thrown: unknown) => this.parts.notices.refuse(thrown));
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
    const { names, store } = this.parts;
    const inputs = run.inputs.slice(0, LISTED_MAX).map((id) => ({ id, name: names.of(id) }));
    const parameters = Object.entries(run.parameters);
    const facts: [string, string][] = [["ID", run.id]];
    const named = ownName(run, inputs[0]?.name ?? "");
    if (named !== undefined) facts.push(["Name", named]);
    const node = nodeName(this.parts, run.node);
    if (node) facts.push(["Node", node]);
    facts.push(["Priority", String(run.priority)], ["Submitted", clock(run.created_at)]);
    if (run.started_at) facts.push(["Started", clock(run.started_at)]);
    if (run.ended_at)
      facts.push(["Duration", took(run) ?? ""], ["Data transferred", run.bytes_moved === 0 ? "None" : bytes(run.bytes_moved)]);
    if (run.attempts > 1) facts.push(["Attempts", String(run.attempts)]);
    const batch = store.state.batches?.find((candidate) => candidate.id === run.batch);
    refill(this.facts, [facts, inputs, parameters, batch?.name], () => {
      const rows: Child[] = factRows(facts);
      if (run.batch)
        rows.push(
          h("dt", {}, "Batch"),
          h("dd", {}, h("a", { href: `/batches/${run.batch}` }, batch?.name ?? run.batch)),
        );
      const links = inputs.map(({ id, name }) =>
        h("li", {}, h("a", { href: `/view/${id}` }, icon("slide"), h("span", {}, name))),
      );
      const given = parameters.map(([name, value]): [string, string] => [
        name,
        typeof value === "string" ? value : JSON.stringify(value),
      ]);
      return [
        h("h3", {}, "Inputs"),
        h("ul", { class: "files" }, ...links),
        run.inputs.length > LISTED_MAX &&
          h("p", { class: "muted" }, `and ${plural(run.inputs.length - LISTED_MAX, "other")}`),
        given.length > 0 && h("h3", {}, "Parameters"),
        given.length > 0 && h("dl", { class: "facts" }, ...factRows(given)),
        h("h3", {}, "Run"),
        h("dl", { class: "facts" }, ...rows),
      ];
    });
  }

  private startAnother(): void {
    const { run } = this;
    if (run)
      this.parts.submit({
        pipeline: run.pipeline,
        inputs: run.inputs,
        parameters: run.parameters,
        priority: run.priority,
      });
  }
}

export function clock(time: string): string {
  return new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
