// Fields for a schedule's times, and its policies for overlapping and missed batches.

import type { NewSchedule } from "../api/work.ts";
import { h } from "../dom.ts";
import { LabelledControl } from "./field.ts";

/** Common cron expressions, in UTC. */
const OFTEN: [string, string][] = [
  ["30 2 * * *", "Every night at 2:30"],
  ["30 2 * * 1-5", "Every weekday at 2:30"],
  ["0 * * * *", "Every hour"],
  ["*/15 * * * *", "Every 15 minutes"],
  ["0 6 * * 1", "Mondays at 6:00"],
  ["0 6 1 * *", "On the first of each month at 6:00"],
];

/** Returns the label of a preset expression. */
export function cronWords(cron: string): string | undefined {
  return OFTEN.find(([text]) => text === cron)?.[1];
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
      value: OFTEN[0]?.[0],
      autocomplete: "off",
      spellcheck: "false",
      class: "cron",
    });
    this.cron = new LabelledControl(text, "When, in UTC *", "Minute, hour, day of the month, month, day of the week");
    const often = select([...OFTEN, ["", "Other times"]]);
    often.addEventListener("change", () => {
      if (often.value !== "") text.value = often.value;
      this.cron.tell(undefined);
      if (often.value === "") text.focus();
    });
    text.addEventListener(
      "input",
      () => (often.value = cronWords(text.value.trim()) === undefined ? "" : text.value.trim()),
    );
    const offered = new LabelledControl(often, "How often");
    const pair = (...fields: LabelledControl[]): HTMLElement =>
      h("div", { class: "pair" }, ...fields.map(({ element }) => element));
    this.element = h(
      "div",
      { class: "fields" },
      this.name.element,
      pair(offered, this.cron),
      pair(this.overlap, this.missed),
    );
  }

  get values(): Omit<NewSchedule, "batch"> {
    const [name, cron] = [this.name.control.value.trim(), this.cron.control.value.trim()];
    const [overlap, missed] = [this.overlap.control.value, this.missed.control.value];
    return { name, cron, overlap, missed } as Omit<NewSchedule, "batch">;
  }

  /** Shows a server error at the field it refers to. Returns false if it refers to none. */
  tell(fault: string): boolean {
    const field = /\bcron\b/.test(fault) ? this.cron : /^name\b/.test(fault) ? this.name : undefined;
    field?.tell(fault);
    return field !== undefined;
  }
}

function select(options: [string, string][]): HTMLSelectElement {
  return h("select", {}, ...options.map(([value, label]) => h("option", { value }, label)));
}
