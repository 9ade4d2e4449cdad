// Fields for a schedule's times, and its policies for overlapping and missed batches.

import type { NewSchedule, Schedule } from "../api/analysis_types.ts";
import { h, setVisible } from "../dom.ts";
import { cronPresets, describeCron } from "./cron.ts";
import { LabelledControl } from "./field.ts";

const PRESETS = cronPresets().map((cron): [string, string] => [cron, describeCron(cron) ?? cron]);
const ON_ARRIVAL = "arrival";
/** Followed by the id of a schedule. */
const AFTER = "after:";

export class ScheduleFields {
  readonly element: HTMLElement;
  private readonly name = new LabelledControl(h("input", { type: "text", autocomplete: "off" }), "Name *");
  private readonly cron: LabelledControl;
  private readonly preset = select([...PRESETS, ["", "Other times"], [ON_ARRIVAL, "When files arrive in the shared folder"]]);
  private readonly others = h("optgroup", { label: "After another schedule" });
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
    const { preset } = this;
    preset.append(this.others);
    preset.addEventListener("change", () => {
      const timed = "cron" in this.trigger;
      setVisible(this.cron.element, timed);
      if (timed && preset.value !== "") text.value = preset.value;
      this.cron.setError(undefined);
      if (preset.value === "") text.focus();
    });
    text.addEventListener("input", () => (preset.value = PRESETS.find(([cron]) => cron === text.value.trim())?.[0] ?? ""));
    const presetField = new LabelledControl(preset, "How often", "Local time. It moves by an hour when the clocks change");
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

  /** Lists the schedules that the new one can follow. */
  setOthers(schedules: readonly Schedule[]): void {
    this.others.replaceChildren(...schedules.map(({ id, name }) => h("option", { value: AFTER + id }, `After ${name}`)));
    setVisible(this.others, schedules.length > 0);
    // The selected option may have been replaced.
    this.preset.dispatchEvent(new Event("change"));
  }

  private get trigger(): Pick<NewSchedule, "cron" | "on_arrival" | "after"> {
    const { value } = this.preset;
    if (value === ON_ARRIVAL) return { on_arrival: true };
    return value.startsWith(AFTER) ? { after: value.slice(AFTER.length) } : { cron: this.cron.control.value.trim() };
  }

  get values(): Omit<NewSchedule, "batch"> {
    const name = this.name.control.value.trim();
    const [overlap, missed] = [this.overlap.control.value, this.missed.control.value];
    return { name, ...this.trigger, overlap, missed } as Omit<NewSchedule, "batch">;
  }

  /** Shows a server error at the field it refers to. Returns false if it refers to no visible field. */
  showError(error: string): boolean {
    if (this.element.hidden) return false;
    const field = /\bcron\b/.test(error) ? this.cron : /^name\b/.test(error) ? this.name : undefined;
    if (field?.element.hidden) return false;
    field?.setError(field === this.name && field.control.value === "" ? "Give it a name" : error);
    return field !== undefined;
  }
}

function select(options: [string, string][]): HTMLSelectElement {
  return h("select", {}, ...options.map(([value, label]) => h("option", { value }, label)));
}
