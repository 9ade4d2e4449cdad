// The less common options of runs, batches and schedules.

import type { NewBatch, NewRun } from "../api/analysis_types.ts";
import { h, setVisible } from "../dom.ts";
import { LabelledControl } from "./field.ts";
import { SPACE_LIST } from "./analysis_input_picker.ts";

const PARTS_MAX = 16;
const DEFAULT_KEY = "{name}/{run}/{output}";

const text = (props: Record<string, string> = {}): HTMLInputElement => h("input", { type: "text", autocomplete: "off", ...props });
const checkbox = (label: string): LabelledControl => new LabelledControl(h("input", { type: "checkbox" }), label);
const textOf = ({ control }: LabelledControl): string => control.value.trim();

export class RunOptions {
  private readonly name = new LabelledControl(text(), "Name", "Defaults to the pipeline's name");
  private readonly priority = new LabelledControl(
    h("input", { type: "number", min: -100, max: 100, step: 1 }),
    "Priority",
    "−100 to 100; higher priorities start first",
  );
  private readonly parts = new LabelledControl(
    h("select", {}, h("option", { value: "" }, "As many as are free"), ...Array.from({ length: PARTS_MAX }, (_, at) => h("option", {}, String(at + 1)))),
    "Most servers to use",
    "For pipelines that can divide a slide",
  );
  private readonly space = new LabelledControl(
    text({ list: SPACE_LIST }),
    "Shared folder for the results",
    "By default, results are stored with their inputs",
  );
  private readonly key = new LabelledControl(
    text({ placeholder: DEFAULT_KEY }),
    "Path of each result",
    "May contain the input's {name} or {key}, the file's name as {output}, {date} and {run}",
  );
  private readonly notify = new LabelledControl(
    text({ placeholder: "mailto:ada@lab.example" }),
    "Notify when finished",
    "E-mail addresses or webhooks that the operator allows, separated by spaces",
  );
  private readonly failuresOnly = checkbox("Notify only if a run fails");
  private readonly force = checkbox("Include files that were already analysed");
  private readonly fields = [this.name, this.priority, this.parts, this.space, this.key, this.notify, this.failuresOnly, this.force];
  readonly element = h(
    "details",
    { class: "more-options", oninput: () => setVisible(this.key.element, textOf(this.space) !== "") },
    h("summary", {}, "More"),
    h("div", { class: "fields" }, ...this.fields.map(({ element }) => element)),
  );

  reset(priority: number): void {
    for (const { control } of this.fields) control.value = "";
    this.failuresOnly.checked = this.force.checked = false;
    this.priority.control.value = String(priority);
    setVisible(this.key.element, false);
  }

  /** Shows the options that the API has for this kind. */
  showFor(kind: "run" | "batch" | "schedule"): void {
    setVisible(this.name.element, kind !== "schedule");
    setVisible(this.parts.element, kind === "run");
    for (const { element } of [this.failuresOnly, this.force]) setVisible(element, kind !== "run");
  }

  get forRun(): Partial<NewRun> {
    return { ...this.shared, ...(textOf(this.parts) && { parts: Number(textOf(this.parts)) }) };
  }

  get forBatch(): Partial<NewBatch> {
    return { ...this.shared, force: this.force.checked, notify_failures_only: this.failuresOnly.checked };
  }

  private get shared(): Pick<NewRun, "name" | "priority" | "notify" | "to"> {
    const [name, space] = [textOf(this.name), textOf(this.space)];
    const notify = textOf(this.notify).split(/[\s,]+/).filter(Boolean);
    return {
      priority: Number(textOf(this.priority)),
      ...(name && { name }),
      ...(notify.length > 0 && { notify }),
      ...(space && { to: { space, key: textOf(this.key) || DEFAULT_KEY } }),
    };
  }
}
