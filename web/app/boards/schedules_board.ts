// Lists schedules with their trigger, inputs and enabled state.

import type { NewBatch, Schedule } from "../api/work.ts";
import { KeyedList, h, refill, setShown, setText } from "../dom.ts";
import { duration, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { cronWords } from "../forms/schedule_fields.ts";
import { failureWords, pipelineTitle } from "../panels/run_words.ts";
import type { BoardParts } from "./boards.ts";
import { confirmButton } from "./confirm.ts";
import { FilterBar } from "./filter_bar.ts";
import { clock } from "./run_details.ts";

const KINDS: [string, string][] = [
  ["on", "On"],
  ["off", "Off"],
];

export class SchedulesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find a schedule by name or pipeline", KINDS);
  private readonly list: KeyedList<Schedule, ScheduleCard>;
  private readonly note = h("p", { class: "muted board-note" });

  constructor(private readonly parts: BoardParts) {
    const rows = h("div", { class: "cards" });
    this.list = new KeyedList(
      rows,
      (schedule) => schedule.id,
      (schedule) => new ScheduleCard(schedule, parts),
    );
    this.filter.onChange = () => this.show();
    const make = h(
      "button",
      { type: "button", class: "button primary", onclick: () => parts.submit({ scheduled: true }) },
      icon("plus"),
      "New schedule",
    );
    this.element = h(
      "section",
      { class: "board", "aria-label": "Schedules" },
      h("header", { class: "board-head" }, h("h1", {}, "Schedules"), make),
      this.filter.element,
      rows,
      this.note,
    );
    parts.store.watch(["schedules", "place"], () => this.show());
  }

  private show(): void {
    const { schedules, place } = this.parts.store.state;
    if (place.board !== "schedules") return;
    const picked = this.filter.pick(
      schedules ?? [],
      ({ enabled }) => (enabled ? "on" : "off"),
      ({ name, cron, batch }) => [name, cron, batch.pipeline, batch.space].join(" "),
    );
    this.list.show(picked);
    const none =
      schedules?.length === 0
        ? "No schedules yet. A schedule can analyse new slides every night."
        : "No matching schedules.";
    setText(this.note, schedules !== undefined && picked.length === 0 ? none : "");
  }
}

class ScheduleCard {
  readonly element: HTMLElement;
  private readonly name = h("h2", { class: "row-name" });
  private readonly toggle = h(
    "button",
    { type: "button", class: "switch", role: "switch", onclick: () => void this.turn() },
    h("span"),
  );
  private readonly when = h("p", { class: "when" });
  private readonly next = h("p");
  private readonly on = h("p", { class: "muted" });
  private readonly last = h("p", { class: "muted" });
  private schedule: Schedule;

  constructor(
    schedule: Schedule,
    private readonly parts: BoardParts,
  ) {
    this.schedule = schedule;
    const now = h(
      "button",
      { type: "button", class: "button", onclick: () => void this.fire() },
      icon("play"),
      "Run now",
    );
    const remove = confirmButton(
      "Delete",
      "Delete it?",
      () => void parts.batches.unschedule(schedule.id).catch((thrown: unknown) => parts.notices.refuse(thrown)),
    );
    const head = h("div", { class: "row-head" }, this.name, this.toggle);
    this.element = h(
      "article",
      { class: "row tall", "data-id": schedule.id },
      head,
      this.when,
      this.next,
      this.on,
      this.last,
      h("div", { class: "acts" }, now, remove),
    );
  }

  update(schedule: Schedule): void {
    this.schedule = schedule;
    const { name, cron, after, enabled, next_at: nextAt, batch, last_batch: last, reason } = schedule;
    setText(this.name, name);
    this.toggle.setAttribute("aria-checked", String(enabled));
    this.toggle.setAttribute("aria-label", `${name} is ${enabled ? "on" : "off"}`);
    this.toggle.title = enabled ? "On" : "Off";
    refill(this.when, [cron, after], () => {
      if (after !== undefined) return ["After ", h("code", {}, after)];
      return cron === "" ? ["When files arrive"] : [h("code", {}, cron), ` ${cronWords(cron) ?? ""} UTC`];
    });
    setText(
      this.next,
      enabled && nextAt
        ? `Next ${clock(nextAt)}, in ${duration((Date.parse(nextAt) - Date.now()) / 1000)}`
        : enabled && cron === ""
          ? "Starts automatically"
          : "Does not start automatically",
    );
    this.next.classList.toggle("muted", !enabled);
    setText(this.on, `${pipelineTitle(batch.pipeline)} on ${targetWords(batch)}`);
    setShown(this.last, last !== undefined || reason !== undefined);
    refill(this.last, [last, reason], () => [
      reason !== undefined && `No batch was started last time: ${failureWords(reason)} `,
      last !== undefined && h("a", { href: `/batches/${last}` }, "Last batch"),
    ]);
  }

  private async turn(): Promise<void> {
    const { id, enabled } = this.schedule;
    await this.parts.batches.turn(id, !enabled).catch((thrown: unknown) => this.parts.notices.refuse(thrown));
  }

  private async fire(): Promise<void> {
    try {
      const { last_batch: begun, reason } = await this.parts.batches.fire(this.schedule.id);
      if (reason !== undefined) this.parts.notices.tell(`No batch was started: ${failureWords(reason)}`, "warn");
      else if (begun !== undefined) this.parts.go(`/batches/${begun}`);
    } catch (thrown) {
      this.parts.notices.refuse(thrown);
    }
  }
}

function targetWords({ space, prefix, inputs = [] }: NewBatch): string {
  if (space === undefined) return plural(inputs.length, "slide");
  return prefix ? `the files of '${space}' whose names begin with '${prefix}'` : `all files of '${space}'`;
}
