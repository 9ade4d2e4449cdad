// Fields for a schedule's times, and its policies for overlapping and missed batches.

import type { NewSchedule } from "../api/analysis_types.ts";
import { h } from "../dom.ts";
import { LabelledControl } from "./field.ts";

/** Common cron expressions, in UTC. */
const PRESETS: [string, string][] = [
  ["30 2 * * *", "Every night at 2:30"],
  ["30 2 * * 1-5", "Every weekday at 2:30"],
  ["0 * * * *", "Every hour"],
  ["*/15 * * * *", "Every 15 minutes"],
  ["0 6 * * 1", "Mondays at 6:00"],
  ["0 6 1 * *", "On the first of each month at 6:00"],
];

/** Returns the label of a preset expression. */
export function describeCron(cron: string): string | undefined {
  return PRESETS.find(([text]) => text === cron)?.[1];
}

export class ScheduleFields {
  readonly element: HTMLElement;
  private readonly name = new LabelledControl(h("input", { type: "text", autocomplete: "off" }), "Name *");
  private readonly cron: LabelledControl;
  private readonly overlap = new LabelledControl(
    select([
      ["skip", "Skip"],
      ["queue", "Wait for it to finish"],
      ["replace", "Cancel it and start"],
    ]),
    "If the previous batch is still running",
  );
  private readonly missed = new LabelledControl(
    select([
      ["skip", "Skip"],
      ["once", "Run once afterwards"],
    ]),
    "Missed while the cluster was down",
  );

  constructor() {
    const text = h("input", {
      type: "text",
      value: PRESETS[0]?.[0],
      autocomplete: "off",
      spellcheck: "false",
      class: "cron",
    });
    this.cron = new LabelledControl(text, "When, in UTC *", "Minute, hour, day of the month, month, day of the week");
    const preset = select([...PRESETS, ["", "Other times"]]);
    preset.addEventListener("change", () => {
      if (preset.value !== "") text.value = preset.value;
      this.cron.setError(undefined);
      if (preset.value === "") text.focus();
    });
    text.addEventListener(
      "input",
      () => (preset.value = describeCron(text.value.trim()) === undefined ? "" : text.value.trim()),
    );
    const presetField = new LabelledControl(preset, "How often");
    const pair = (...fields: LabelledControl[]): HTMLElement =>
      h("div", { class: "field-pair" }, ...fields.map(({ element }) => element));
    this.element = h(
      "div",
      { class: "fields" },
      this.name.element,
      pair(presetField, this.cron),
      pair(this.overlap, this.missed),
    );
  }

  get values(): Omit<NewSchedule, "batch"> {
    const [name, cron] = [this.name.control.value.trim(), this.cron.control.value.trim()];
    const [overlap, missed] = [this.overlap.control.value, this.missed.control.value];
    return { name, cron, overlap, missed } as Omit<NewSchedule, "batch">;
  }

  /** Shows a server error at the field it refers to. Returns false if it refers to no visible field. */
  showError(error: string): boolean {
    if (this.element.hidden) return false;
    const field = /\bcron\b/.test(error) ? this.cron : /^name\b/.test(error) ? this.name : undefined;
    field?.setError(error);
    return field !== undefined;
  }
}

function select(options: [string, string][]): HTMLSelectElement {
  return h("select", {}, ...options.map(([value, label]) => h("option", { value }, label)));
}
