// A run's live log. Scrolls automatically unless the user has scrolled up.

import { asProblem } from "../api/problem.ts";
import { type Run, isFinal } from "../api/analysis_types.ts";
import { h, renderIfChanged, setVisible, setText } from "../dom.ts";
import { type LogStream, Tail, followLog } from "../live/run_log_stream.ts";
import type { BoardDeps } from "./deps.ts";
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
  private readonly shardSelect = h("select", { "aria-label": "Log source", onchange: () => this.restart() });
  private readonly endButton = h(
    "button",
    { type: "button", class: "button scroll-to-end", onclick: () => this.toEnd() },
    "Jump to end",
  );
  private stream: LogStream = "stdout";
  private run: Run | undefined;
  private shards: readonly Run[] = [];
  private currentKey = "";
  private abort = new AbortController();
  private follows = true;
  /** The scroll position that `follows` was derived from. */
  private knownScrollTop = 0;

  constructor(private readonly deps: BoardDeps) {
    const tab = (stream: LogStream, title: string): HTMLButtonElement =>
      h(
        "button",
        { type: "button", title, "aria-pressed": String(stream === this.stream), onclick: () => this.selectStream(stream) },
        stream,
      );
    this.tabs = [tab("stdout", "Standard output"), tab("stderr", "Standard error")];
    const head = h(
      "div",
      { class: "log-head" },
      h("h3", {}, "Log"),
      this.shardSelect,
      h("div", { class: "tabs", role: "group", "aria-label": "Log stream" }, ...this.tabs),
    );
    this.element = h(
      "div",
      { class: "section" },
      head,
      h("div", { class: "log-frame" }, this.text, this.endButton),
      this.note,
    );
    setVisible(this.shardSelect, false);
    setVisible(this.endButton, false);
  }

  show(run: Run | undefined): void {
    setVisible(this.element, hasLog(run));
    if (run?.id !== this.run?.id) this.setShards([]);
    this.run = run;
    this.startFollowing();
  }

  /** Sets the run's shards, each of which has a separate log. */
  setShards(shards: readonly Run[]): void {
    this.shards = shards;
    setVisible(this.shardSelect, shards.length > 0);
    renderIfChanged(
      this.shardSelect,
      shards.map((shard) => [shard.id, shard.node]),
      () => {
        const parts = shards.map((shard, index) =>
          h("option", { value: shard.id }, [`Shard ${index + 1}`, nodeName(this.deps, shard.node)].filter(Boolean).join(", ")),
        );
        return [...parts, h("option", { value: "" }, "Merge step")];
      },
    );
    this.startFollowing();
  }

  private selectStream(stream: LogStream): void {
    this.stream = stream;
    this.tabs.forEach((tab) => tab.setAttribute("aria-pressed", String(tab.textContent === stream)));
    this.restart();
  }

  private restart(): void {
    this.currentKey = "";
    this.startFollowing();
  }

  private get selectedRun(): Run | undefined {
    if (!hasLog(this.run)) return undefined;
    return this.shards.find((shard) => shard.id === this.shardSelect.value) ?? this.run;
  }

  /** Starts following the selected log, unless it is already shown. Each attempt has a separate log. */
  private startFollowing(): void {
    const run = this.selectedRun;
    const key = run && (run.node !== undefined || isFinal(run.state)) ? `${run.id} ${run.attempt} ${this.stream}` : "";
    if (key === "" && run && !isFinal(run.state)) setText(this.note, "The run has not started yet.");
    if (key === this.currentKey) return;
    this.currentKey = key;
    this.abort.abort();
    this.abort = new AbortController();
    this.text.textContent = "";
    this.follows = true;
    this.scrolled();
    if (key !== "" && run) void this.follow(run, this.abort.signal);
  }

  private async follow(initial: Run, signal: AbortSignal): Promise<void> {
    const tail = new Tail(SHOWN_MAX);
    const current = (): Run => (this.selectedRun?.id === initial.id ? this.selectedRun : initial);
    const showEmptyNote = (): void =>
      setText(
        this.note,
        tail.text !== "" ? "" : isFinal(current().state) ? "No output." : "No output yet.",
      );
    showEmptyNote();
    try {
      await followLog(this.deps.api, current, this.stream, signal, (text) => {
        if (signal.aborted) return;
        // The scroll event arrives a frame late, and new text must not undo the user's scrolling in the meantime.
        if (this.text.scrollTop !== this.knownScrollTop) this.scrolled();
        if (tail.add(text)) this.text.append(text);
        else this.text.textContent = tail.text;
        if (this.follows) this.text.scrollTop = this.text.scrollHeight;
        this.knownScrollTop = this.text.scrollTop;
        setText(this.note, tail.truncated ? "Earlier output is hidden. Use 'microtome runs logs' to see it." : "");
      });
      if (!signal.aborted && tail.text === "") showEmptyNote();
    } catch (thrown) {
      if (!signal.aborted) setText(this.note, asProblem(thrown, "the node").detail);
    }
  }

  private scrolled(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.text;
    this.knownScrollTop = scrollTop;
    this.follows = scrollHeight - scrollTop - clientHeight < NEAR_PX;
    setVisible(this.endButton, !this.follows);
  }

  private toEnd(): void {
    this.text.scrollTop = this.text.scrollHeight;
    this.text.focus();
  }
}

/** Built-in analyses, whose names have no version, write no log. */
function hasLog(run: Run | undefined): boolean {
  return run?.pipeline.includes("@") === true;
}
