// This browser's uploads, with progress, speed and remaining time.

import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { bytes, duration, percent } from "../format.ts";
import { type IconName, icon } from "../icons.ts";
import type { State, Store } from "../live/store.ts";
import type { Progress } from "../upload/file_upload.ts";
import type { Uploads } from "../upload/upload_queue.ts";
import { showBar } from "./material_card.ts";

export function createUploadsPanel(store: Store<State>, uploads: Uploads, choose: (caseId?: string) => void): HTMLElement {
  const rows = h("div", { class: "upload-rows" });
  const onclick = (): void => choose(store.state.route.case);
  const button = h("button", { type: "button", class: "button upload", title: "Upload files (U)", onclick }, icon("upload"), "Upload");
  const list = new KeyedList<Progress, Row>(rows, (progress) => progress.key, (progress) => new Row(progress, uploads, choose));
  store.watch(["uploads"], ({ uploads: items }) => {
    list.show(items);
    setVisible(rows, items.length > 0);
  });
  return h("section", { class: "uploads", "aria-label": "Uploads" }, button, rows);
}

class Row {
  readonly element: HTMLElement;
  private readonly line = h("span", { class: "card-meta" });
  private readonly bar = h("span", { class: "bar" }, h("span"));
  private readonly remedy = h("p", { class: "muted" });
  private readonly pause: HTMLButtonElement;
  private readonly resume: HTMLButtonElement;
  private readonly restart: HTMLButtonElement;
  private readonly chooseAgain: HTMLButtonElement;

  constructor({ key, name }: Progress, uploads: Uploads, choose: () => void) {
    const tool = (shape: IconName, label: string, onclick: () => void): HTMLButtonElement =>
      h("button", { type: "button", class: "tool", title: label, "aria-label": `${label}: ${name}`, onclick }, icon(shape));
    this.pause = tool("pause", "Pause", () => uploads.pause(key));
    this.resume = tool("play", "Resume", () => uploads.resume(key));
    this.chooseAgain = tool("file", "Choose the file again", () => choose());
    this.restart = h("button", { type: "button", class: "button", onclick: () => void uploads.restart(key) }, "Start again");
    const discard = tool("close", "Cancel upload", () => void uploads.discard(key).catch(() => {}));
    const head = h("div", { class: "upload-head" }, h("span", { class: "card-name", title: name }, name), this.pause, this.resume, this.chooseAgain, discard);
    this.element = h("div", { class: "upload-row", "data-upload": name }, head, this.line, this.bar, this.remedy, this.restart);
  }

  update(progress: Progress): void {
    const { state, problem, sent, size } = progress;
    this.element.dataset["state"] = state;
    setText(this.line, describe(progress));
    setText(this.remedy, remedy(progress));
    setVisible(this.remedy, this.remedy.textContent !== "");
    this.line.classList.toggle("bad", problem !== undefined);
    setVisible(this.pause, state === "sending" || state === "waiting");
    setVisible(this.resume, state === "paused" || state === "failed");
    setVisible(this.chooseAgain, state === "interrupted");
    setVisible(this.restart, problem?.retryable === true);
    const fraction = sent !== undefined && size > 0 ? sent / size : undefined;
    showBar(this.bar, state === "sending" ? (fraction ?? "unknown") : fraction);
  }
}

/** Returns an upload's status line. */
export function describe({ state, problem, sent, size, rate }: Progress): string {
  const amount = sent === undefined ? bytes(size) : `${bytes(sent)} of ${bytes(size)}`;
  switch (state) {
    case "waiting":
      return `${amount} · queued`;
    case "sending": {
      if (problem) return `${problem.title}: ${problem.detail}`;
      if (sent === undefined) return `${amount} · starting`;
      if (!rate) return amount;
      return `${amount} · ${bytes(rate)}/s · ${duration((size - sent) / rate)} left`;
    }
    case "paused":
      return sent === undefined ? `${amount} · paused` : `${amount} · paused at ${percent(sent / Math.max(1, size))}`;
    case "failed":
      return problem ? `${problem.title}: ${problem.detail}` : "The upload has stalled";
    case "interrupted":
      return `${bytes(size)} · interrupted`;
  }
}

function remedy({ state, problem }: Progress): string {
  if (problem) return problem.remedy;
  if (state === "interrupted") return "Drop or choose the same file again to resume the upload.";
  return "";
}
