// A run's live log. Scrolls automatically unless the user has scrolled up.

import { asProblem } from "../api/problem.ts";
import { type Run, isFinal } from "../api/work.ts";
import { h, refill, setShown, setText } from "../dom.ts";
import { type LogStream, Tail, followLog } from "../live/log.ts";
import type { BoardParts } from "./boards.ts";
import { nodeName } from "./run_row.ts";

/** Characters that are kept on the page. */
const SHOWN_MAX = 400_000;
/** Distance from the bottom within which automatic scrolling stays on. */
const NEAR_PX = 24;

export class RunLog {
  readonly element: HTMLElement;
  private readonly text = h("pre", {
    class: "log",
    tabindex: 0,
    role: "log",
    "aria-label": "Log",
    onscroll: () => this.scrolled(),
  });
  private readonly note = h("p", { class: "muted" });
  private readonly tabs: HTMLButtonElement[];
  private readonly of = h("select", { "aria-label": "Log source", onchange: () => this.restart() });
  private readonly down = h(
    "button",
    { type: "button", class: "button to-end", onclick: () => this.toEnd() },
    "Jump to end",
  );
  private which: LogStream = "stdout";
  private run: Run | undefined;
  private shares: readonly Run[] = [];
  private shown = "";
  private abort = new AbortController();
  private follows = true;

  constructor(private readonly parts: BoardParts) {
    const tab = (which: LogStream, title: string): HTMLButtonElement =>
      h(
        "button",
        { type: "button", title, "aria-pressed": String(which === this.which), onclick: () => this.turn(which) },
        which,
      );
    this.tabs = [tab("stdout", "Standard output"), tab("stderr", "Standard error")];
    const head = h(
      "div",
      { class: "log-head" },
      h("h3", {}, "Log"),
      this.of,
      h("div", { class: "tabs", role: "group", "aria-label": "Log stream" }, ...this.tabs),
    );
    this.element = h(
      "div",
      { class: "section" },
      head,
      h("div", { class: "log-frame" }, this.text, this.down),
      this.note,
    );
    setShown(this.of, false);
    setShown(this.down, false);
  }

  show(run: Run | undefined): void {
    setShown(this.element, writes(run));
    if (run?.id !== this.run?.id) this.offer([]);
    this.run = run;
    this.begin();
  }

  /** Sets the run's shards, each of which has a separate log. */
  offer(shares: readonly Run[]): void {
    this.shares = shares;
    setShown(this.of, shares.length > 0);
    refill(
      this.of,
      shares.map((share) => [share.id, share.node]),
      () => {
        const parts = shares.map((share, index) =>
          h("option", { value: share.id }, `Shard ${index + 1}, ${nodeName(this.parts, share.node) ?? "waiting"}`),
        );
        return [...parts, h("option", { value: "" }, "Merge step")];
      },
    );
    this.begin();
  }

  private turn(which: LogStream): void {
    this.which = which;
    this.tabs.forEach((tab) => tab.setAttribute("aria-pressed", String(tab.textContent === which)));
    this.restart();
  }

  private restart(): void {
    this.shown = "";
    this.begin();
  }

  private get read(): Run | undefined {
    if (!writes(this.run)) return undefined;
    return this.shares.find((share) => share.id === this.of.value) ?? this.run;
  }

  /** Starts following the selected log, unless it is already shown. Each attempt has a separate log. */
  private begin(): void {
    const run = this.read;
    const key = run && (run.node !== undefined || isFinal(run.state)) ? `${run.id} ${run.attempt} ${this.which}` : "";
    if (key === "" && run && !isFinal(run.state)) setText(this.note, "The run has not started yet.");
    if (key === this.shown) return;
    this.shown = key;
    this.abort.abort();
    this.abort = new AbortController();
    this.text.textContent = "";
    this.follows = true;
    this.scrolled();
    if (key !== "" && run) void this.follow(run, this.abort.signal);
  }

  private async follow(begun: Run, signal: AbortSignal): Promise<void> {
    const tail = new Tail(SHOWN_MAX);
    const now = (): Run => (this.read?.id === begun.id ? this.read : begun);
    const silent = (): void =>
      setText(
        this.note,
        tail.text !== "" ? "" : isFinal(now().state) ? "No output." : "No output yet.",
      );
    silent();
    try {
      await followLog(this.parts.api, now, this.which, signal, (text) => {
        if (signal.aborted) return;
        if (tail.add(text)) this.text.append(text);
        else this.text.textContent = tail.text;
        if (this.follows) this.text.scrollTop = this.text.scrollHeight;
        setText(this.note, tail.cut ? "Earlier output is hidden. Use 'microtome logs' to see it." : "");
      });
      if (!signal.aborted && tail.text === "") silent();
    } catch (thrown) {
      if (!signal.aborted) setText(this.note, asProblem(thrown, "the node").detail);
    }
  }

  private scrolled(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.text;
    this.follows = scrollHeight - scrollTop - clientHeight < NEAR_PX;
    setShown(this.down, !this.follows);
  }

  private toEnd(): void {
    this.text.scrollTop = this.text.scrollHeight;
    this.text.focus();
  }
}

/** Built-in analyses, whose names have no version, write no log. */
function writes(run: Run | undefined): boolean {
  return run?.pipeline.includes("@") === true;
}
