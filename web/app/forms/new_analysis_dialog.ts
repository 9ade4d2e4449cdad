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
import { regionOf, regionParameter } from "./region_parameter.ts";
import { RunOptions } from "./run_options.ts";
import { ScheduleFields } from "./schedule_fields.ts";
import { parseValidationErrors, fieldsOf } from "./schema.ts";
import { TargetPicker } from "./analysis_input_picker.ts";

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

const OPEN_EVENT = "microtome-analyse";

/** Opens the page's dialog. */
export function requestAnalysis(preset: Preset): void {
  document.dispatchEvent(new CustomEvent(OPEN_EVENT, { detail: preset }));
}

export class SubmitDialog {
  readonly element: HTMLDialogElement;
  private scheduled = false;
  private preset: Preset = {};
  private parameters: ParameterField[] = [];
  private readonly title = h("h1");
  private readonly pipeline = h("select", { "aria-label": "Pipeline", onchange: () => this.showPipeline({}) });
  private readonly description = h("p", { class: "muted" });
  private readonly heading = h("h2", {}, "Parameters");
  private readonly fields = h("div", { class: "fields", onchange: () => this.showRegionWarning() });
  private readonly target: TargetPicker;
  private readonly schedule = new ScheduleFields();
  private readonly together = new LabelledControl(
    h("input", { type: "checkbox", onchange: () => this.showKind() }),
    "Analyse all inputs together in one run",
  );
  private readonly regionWarning = h("p", { class: "error-text", role: "status" });
  private readonly options = new RunOptions();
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
        this.together.element,
        this.heading,
        this.fields,
        this.regionWarning,
        this.options.element,
      ),
      h("footer", {}, this.error, this.start),
    );
    this.element = h("dialog", { class: "dialog" }, form);
    deps.store.watch(["pipelines"], () => {
      const before = this.pipeline.value;
      this.listPipelines(before || this.preset.pipeline);
      // The dialog may have been opened before the pipelines were loaded.
      if (this.element.open && this.pipeline.value !== before) this.showPipeline(this.preset.parameters ?? {});
    });
    document.addEventListener(OPEN_EVENT, (event) => this.open((event as CustomEvent<Preset>).detail));
  }

  open(preset: Preset = {}): void {
    this.preset = preset;
    this.scheduled = preset.scheduled === true;
    this.deps.pipelines.refreshNow();
    setText(this.title, this.scheduled ? "New schedule" : "Start an analysis");
    this.element.setAttribute("aria-label", this.title.textContent ?? "");
    setVisible(this.schedule.element, this.scheduled);
    this.schedule.setOthers(this.deps.store.state.schedules ?? []);
    this.listPipelines(preset.pipeline);
    this.options.reset(preset.priority ?? 0);
    this.target.open(preset.inputs ?? [], this.scheduled && preset.inputs === undefined);
    this.showErrors(undefined);
    this.showPipeline(preset.parameters ?? {});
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

  /** The region stays when another pipeline is chosen. */
  private showPipeline(values: Values): void {
    const name = regionParameter(this.chosen?.form);
    const region = this.chosen?.name === this.preset.pipeline ? this.preset.parameters?.[name ?? ""] : regionOf(this.preset.parameters);
    this.together.checked = this.inputLimits.max !== 1;
    this.renderParameters({ ...(name !== undefined && { [name]: region }), ...values });
  }

  private get inputLimits(): { min: number; max: number } {
    return this.chosen?.manifest?.inputs ?? { min: 1, max: 1 };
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

  private isBatch(): boolean {
    const { target } = this.target;
    if (!("inputs" in target)) return true;
    return target.inputs.length > 1 && !this.together.checked;
  }

  private showKind(): void {
    const { target } = this.target;
    const count = "inputs" in target ? target.inputs.length : undefined;
    const runs = count === undefined ? "Start the batch" : `Start ${plural(count, "run")}`;
    setText(this.start, this.scheduled ? "Create schedule" : this.isBatch() ? runs : "Start");
    this.start.disabled = (count === 0 && this.inputLimits.min > 0) || this.chosen === undefined;
    setVisible(this.together.element, this.inputLimits.max > 1 && (count === undefined || count > 1));
    this.options.showFor(this.scheduled ? "schedule" : this.isBatch() ? "batch" : "run");
    this.showRegionWarning();
  }

  private showRegionWarning(): void {
    const { target } = this.target;
    const used = regionOf(this.values()) !== undefined;
    const ignored = !used && regionOf(this.preset.parameters) !== undefined && regionParameter(this.chosen?.form) === undefined;
    const elsewhere = !("inputs" in target) || target.inputs.some((id) => !this.preset.inputs?.includes(id));
    if (ignored) setText(this.regionWarning, "This pipeline takes no region, so it analyses the whole slide.");
    else setText(this.regionWarning, used && elsewhere ? "The region was drawn on one slide. The same coordinates are used on the others." : "");
  }

  private async submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    this.showErrors(undefined);
    this.start.disabled = true;
    try {
      const [text, address] = await this.send();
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

  private async send(): Promise<[text: string, address: string]> {
    const { runs, batches } = this.deps;
    const analysis = { pipeline: this.pipeline.value, parameters: this.values() };
    const request: NewBatch = { ...this.options.forBatch, ...analysis, ...this.target.target, together: this.together.checked };
    if (this.scheduled) {
      await batches.schedule({ ...this.schedule.values, batch: request });
      return ["Schedule created.", "/schedules"];
    }
    if (this.isBatch()) {
      const batch = await batches.start(request);
      return [`${plural(batch.runs.total, "run")} of ${pipelineTitle(batch.pipeline)} submitted.`, `/batches/${batch.id}`];
    }
    const run = await runs.start({ ...this.options.forRun, ...analysis, inputs: request.inputs ?? [] });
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
