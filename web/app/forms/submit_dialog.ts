// The dialog that creates a run, a batch or a schedule, depending on the selection.

import type { Api } from "../api/api.ts";
import { Problem, asProblem } from "../api/problem.ts";
import type { NewBatch, Pipeline, Values } from "../api/analysis_types.ts";
import { h, setVisible, setText } from "../dom.ts";
import { plural } from "../format.ts";
import { icon } from "../icons.ts";
import type { Batches } from "../live/batches.ts";
import type { Pipelines } from "../live/pipelines.ts";
import type { Runs } from "../live/runs.ts";
import type { State, Store } from "../live/store.ts";
import { pipelineTitle } from "../panels/run_format.ts";
import { LabelledControl, ParameterField } from "./field.ts";
import { ScheduleFields } from "./schedule_fields.ts";
import { parseValidationErrors, fieldsOf } from "./schema.ts";
import { TargetPicker } from "./target_picker.ts";

export interface SubmitDeps {
  api: Api;
  store: Store<State>;
  runs: Runs;
  batches: Batches;
  pipelines: Pipelines;
  /** Called with a confirmation message and the path of the new item. */
  onSubmitted: (text: string, address: string) => void;
}

/** Initial values of the form. */
export interface Preset {
  pipeline?: string;
  inputs?: readonly string[];
  parameters?: Values;
  priority?: number;
  /** Whether to create a schedule. */
  scheduled?: boolean;
}

export class SubmitDialog {
  readonly element: HTMLDialogElement;
  private scheduled = false;
  private parameters: ParameterField[] = [];
  private readonly title = h("h1");
  private readonly pipeline = h("select", { "aria-label": "Pipeline", onchange: () => this.renderParameters({}) });
  private readonly description = h("p", { class: "muted" });
  private readonly heading = h("h2", {}, "Parameters");
  private readonly fields = h("div", { class: "fields" });
  private readonly target: TargetPicker;
  private readonly schedule = new ScheduleFields();
  private readonly name = new LabelledControl(
    h("input", { type: "text", autocomplete: "off" }),
    "Name",
    "Defaults to the pipeline's name",
  );
  private readonly priority = new LabelledControl(
    h("input", { type: "number", min: -100, max: 100, step: 1, value: 0 }),
    "Priority",
    "−100 to 100; higher priorities start first",
  );
  private readonly notify = new LabelledControl(
    h("input", { type: "text", autocomplete: "off", placeholder: "mailto:ada@lab.example" }),
    "Notify when finished",
    "E-mail addresses or webhooks that the operator allows, separated by spaces",
  );
  private readonly force = new LabelledControl(h("input", { type: "checkbox" }), "Include files that were already analysed");
  private readonly error = h("p", { class: "error-text", role: "alert" });
  private readonly start = h("button", { class: "button primary" });

  constructor(private readonly deps: SubmitDeps) {
    this.target = new TargetPicker(deps.api, deps.store);
    this.target.onChange = () => {
      // Some parameters name one of the inputs.
      const byInputs = Object.values(this.chosen?.form.properties ?? {}).some(({ enumFrom }) => enumFrom === "inputs");
      if (byInputs) this.renderParameters(this.values());
      else this.showKind();
    };
    const close = h(
      "button",
      { type: "button", class: "tool", "aria-label": "Close", onclick: () => this.element.close() },
      icon("close"),
    );
    const more = h(
      "details",
      { class: "more-options" },
      h("summary", {}, "More"),
      this.name.element,
      this.priority.element,
      this.notify.element,
      this.force.element,
    );
    const form = h(
      "form",
      { novalidate: true, onsubmit: (event: SubmitEvent) => void this.submit(event) },
      h("header", {}, this.title, close),
      h(
        "div",
        { class: "dialog-body" },
        this.schedule.element,
        h("h2", {}, "Pipeline"),
        h("div", { class: "field" }, this.pipeline, this.description),
        h("h2", {}, "Inputs"),
        this.target.element,
        this.heading,
        this.fields,
        more,
      ),
      h("footer", {}, this.error, this.start),
    );
    this.element = h("dialog", { class: "dialog" }, form);
    deps.store.watch(["pipelines"], () => this.listPipelines());
  }

  open(preset: Preset = {}): void {
    this.scheduled = preset.scheduled === true;
    this.deps.pipelines.refreshNow();
    setText(this.title, this.scheduled ? "New schedule" : "Start an analysis");
    this.element.setAttribute("aria-label", this.title.textContent ?? "");
    setVisible(this.schedule.element, this.scheduled);
    this.schedule.setOthers(this.deps.store.state.schedules ?? []);
    setVisible(this.name.element, !this.scheduled);
    this.listPipelines(preset.pipeline);
    this.priority.control.value = String(preset.priority ?? 0);
    for (const { control } of [this.name, this.notify]) control.value = "";
    (this.force.control as HTMLInputElement).checked = false;
    this.target.open(preset.inputs ?? [], this.scheduled && preset.inputs === undefined);
    this.showErrors(undefined);
    this.renderParameters(preset.parameters ?? {});
    this.element.showModal();
    this.element.querySelector<HTMLElement>(".dialog-body :is(input, select):not([hidden] *)")?.focus();
    this.element.querySelector(".dialog-body")?.scrollTo(0, 0);
  }

  private get chosen(): Pipeline | undefined {
    return this.deps.store.state.pipelines?.find((pipeline) => pipeline.name === this.pipeline.value);
  }

  /** Lists the ready pipelines, built-in ones first, and keeps the selection. */
  private listPipelines(selectedName = this.pipeline.value): void {
    const ready = (this.deps.store.state.pipelines ?? []).filter((pipeline) => pipeline.state === "ready");
    const group = (label: string, isBuiltIn: boolean): HTMLElement | false => {
      const options = ready
        .filter((pipeline) => pipeline.built_in === isBuiltIn)
        .map(({ name }) => {
          return h("option", { value: name, selected: name === selectedName }, pipelineTitle(name));
        });
      return options.length > 0 && h("optgroup", { label }, ...options);
    };
    const groups = [group("Built-in", true), group("Installed", false)];
    this.pipeline.replaceChildren(...groups.filter((one) => one !== false));
  }

  private renderParameters(values: Values): void {
    const { chosen } = this;
    setText(this.description, chosen?.description ?? "");
    this.parameters = fieldsOf(chosen?.form ?? {}, this.target.inputs, values).map(
      (field) => new ParameterField(field),
    );
    this.fields.replaceChildren(...this.parameters.map((field) => field.element));
    setVisible(this.heading, this.parameters.length > 0);
    this.showKind();
  }

  /** Whether each selected input gets a separate run. */
  private isBatch(): boolean {
    const { target } = this.target;
    if (!("inputs" in target)) return true;
    return target.inputs.length > 1 && (this.chosen?.manifest?.inputs?.max ?? 1) === 1;
  }

  private showKind(): void {
    const { target } = this.target;
    const count = "inputs" in target ? target.inputs.length : undefined;
    const runs = count === undefined ? "Start the batch" : `Start ${plural(count, "run")}`;
    setText(this.start, this.scheduled ? "Create schedule" : this.isBatch() ? runs : "Start");
    this.start.disabled = count === 0 || this.chosen === undefined;
    setVisible(this.force.element, this.isBatch() || this.scheduled);
  }

  private async submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    this.showErrors(undefined);
    this.start.disabled = true;
    try {
      const [text, address] = await this.send(this.buildRequest());
      this.element.close();
      this.deps.onSubmitted(text, address);
    } catch (thrown) {
      this.showErrors(asProblem(thrown, "the cluster"));
    }
    this.showKind();
  }

  private values(): Values {
    const values = this.parameters.map((field) => [field.field.name, field.value] as const);
    return Object.fromEntries(values.filter(([, value]) => value !== undefined));
  }

  private buildRequest(): NewBatch {
    const name = this.scheduled ? "" : this.name.control.value.trim();
    const notify = this.notify.control.value.split(/[\s,]+/).filter(Boolean);
    return {
      pipeline: this.pipeline.value,
      parameters: this.values(),
      priority: Number(this.priority.control.value),
      ...this.target.target,
      ...(name && { name }),
      ...(notify.length > 0 && { notify }),
    };
  }

  private async send(request: NewBatch): Promise<[text: string, address: string]> {
    const { runs, batches } = this.deps;
    const force = (this.force.control as HTMLInputElement).checked;
    if (this.scheduled) {
      await batches.schedule({ ...this.schedule.values, batch: { ...request, force } });
      return ["Schedule created.", "/schedules"];
    }
    if (this.isBatch()) {
      const batch = await batches.start({ ...request, force });
      return [`${plural(batch.runs.total, "run")} of ${pipelineTitle(batch.pipeline)} submitted.`, `/batches/${batch.id}`];
    }
    const { inputs = [], parameters = {}, ...rest } = request;
    const run = await runs.start({ ...rest, inputs, parameters });
    return [`${pipelineTitle(run.pipeline)} submitted.`, `/runs/${run.id}`];
  }

  /** Shows each error at its field, and the rest at the bottom of the form. */
  private showErrors(problem: Problem | undefined): void {
    for (const field of this.parameters) field.setError(undefined);
    const others: string[] = [];
    if (problem) {
      const errors = parseValidationErrors(
        problem.detail,
        this.parameters.map(({ field }) => field),
      );
      for (const field of this.parameters) field.setError(errors.fields.get(field.field.name));
      const unassigned = errors.others.filter((message) => !this.schedule.showError(message));
      if (unassigned.length > 0) others.push(`${problem.title}: ${unassigned.join("; ")}`);
    }
    setText(this.error, others.join(" "));
    setVisible(this.error, others.length > 0);
    this.element.querySelector<HTMLElement>("[aria-invalid]")?.focus();
  }
}
