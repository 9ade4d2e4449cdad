// Lists schedules with their trigger, inputs and enabled state.

import type { NewBatch, Schedule } from "../api/analysis_types.ts";
import { KeyedList, h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { duration, localTime, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { describeCron } from "../forms/cron.ts";
import { failureText, pipelineTitle } from "../panels/run_format.ts";
import type { BoardDeps } from "./deps.ts";
import { confirmButton } from "./confirm_button.ts";
import { FilterBar } from "./filter_bar.ts";

const KINDS: [string, string][] = [
  ["on", "On"],
  ["off", "Off"],
];

export class SchedulesBoard {
  readonly element: HTMLElement;
  readonly filter = new FilterBar("Find a schedule by name or pipeline", KINDS);
  private readonly list: KeyedList<Schedule, ScheduleCard>;
  private readonly note = h("p", { class: "muted board-note" });

  constructor(private readonly deps: BoardDeps) {
    const rows = h("div", { class: "cards" });
    this.list = new KeyedList(
      rows,
      (schedule) => schedule.id,
      (schedule) => new ScheduleCard(schedule, deps),
    );
    this.filter.onChange = () => this.show();
    const create = h(
      "button",
      { type: "button", class: "button primary", onclick: () => deps.submit({ scheduled: true }) },
      icon("plus"),
      "New schedule",
    );
    this.element = h(
      "section",
      { class: "board", "aria-label": "Schedules" },
      h("header", { class: "board-head" }, h("h1", {}, "Schedules"), create),
      this.filter.element,
      rows,
      this.note,
    );
    deps.store.watch(["schedules", "route"], () => this.show());
  }

  private show(): void {
    const { schedules, route } = this.deps.store.state;
    if (route.board !== "schedules") return;
    const matching = this.filter.apply(
      schedules ?? [],
      ({ enabled }) => (enabled ? "on" : "off"),
      ({ name, cron, batch }) => [name, cron, batch.pipeline, batch.space].join(" "),
    );
    this.list.show(matching);
    const none =
      schedules?.length === 0
        ? "No schedules yet. A schedule can analyse new slides every night."
        : "No matching schedules.";
    setText(this.note, schedules !== undefined && matching.length === 0 ? none : "");
  }
}

class ScheduleCard {
  readonly element: HTMLElement;
  private readonly name = h("h2", { class: "row-name" });
  private readonly toggle = h(
    "button",
    { type: "button", class: "switch", role: "switch", onclick: () => void this.toggleEnabled() },
    h("span"),
  );
  private readonly when = h("p", { class: "when" });
  private readonly next = h("p");
  private readonly target = h("p", { class: "muted" });
  private readonly last = h("p", { class: "muted" });
  private schedule: Schedule;

  constructor(
    schedule: Schedule,
    private readonly deps: BoardDeps,
  ) {
    this.schedule = schedule;
    const now = h(
      "button",
      { type: "button", class: "button", onclick: () => void this.runNow() },
      icon("play"),
      "Run now",
    );
    const remove = confirmButton(
      "Delete",
      "Delete it?",
      () => void deps.batches.unschedule(schedule.id).catch((thrown: unknown) => deps.notices.showError(thrown)),
    );
    const head = h("div", { class: "row-head" }, this.name, this.toggle);
    this.element = h(
      "article",
      { class: "row tall", "data-id": schedule.id },
      head,
      this.when,
      this.next,
      this.target,
      this.last,
      h("div", { class: "actions" }, now, remove),
    );
  }

  update(schedule: Schedule): void {
    this.schedule = schedule;
    const { name, cron, after, enabled, next_at: nextAt, batch, last_batch: last, reason } = schedule;
    setText(this.name, name);
    this.toggle.setAttribute("aria-checked", String(enabled));
    this.toggle.setAttribute("aria-label", `${name} is ${enabled ? "on" : "off"}`);
    this.toggle.title = enabled ? "On" : "Off";
    renderIfChanged(this.when, [cron, after], () => {
      if (after !== undefined) return ["After ", h("code", {}, after)];
      const description = cron === "" ? "When files arrive" : describeCron(cron);
      return description === undefined ? [h("code", {}, cron), " in UTC"] : [description];
    });
    setText(
      this.next,
      enabled && nextAt
        ? `Next ${localTime(nextAt)}, in ${duration((Date.parse(nextAt) - Date.now()) / 1000)}`
        : enabled && cron === ""
          ? "Starts automatically"
          : "Does not start automatically",
    );
    this.next.classList.toggle("muted", !enabled);
    setText(this.target, `${pipelineTitle(batch.pipeline)} on ${describeTarget(batch)}`);
    setVisible(this.last, last !== undefined || reason !== undefined);
    renderIfChanged(this.last, [last, reason], () => [
      reason !== undefined && `No batch was started last time: ${failureText(reason)} `,
      last !== undefined && h("a", { href: `/batches/${last}` }, "Last batch"),
    ]);
  }

  private async toggleEnabled(): Promise<void> {
    const { id, enabled } = this.schedule;
    await this.deps.batches.setScheduleEnabled(id, !enabled).catch((thrown: unknown) => this.deps.notices.showError(thrown));
  }

  private async runNow(): Promise<void> {
    try {
      const { last_batch: batchId, reason } = await this.deps.batches.runSchedule(this.schedule.id);
      if (reason !== undefined) this.deps.notices.show(`No batch was started: ${failureText(reason)}`, "warn");
      else if (batchId !== undefined) this.deps.navigate(`/batches/${batchId}`);
    } catch (thrown) {
      this.deps.notices.showError(thrown);
    }
  }
}

function describeTarget({ space, prefix, inputs = [] }: NewBatch): string {
  if (space === undefined) return plural(inputs.length, "slide");
  return prefix ? `the files of '${space}' whose names begin with '${prefix}'` : `all files of '${space}'`;
}
