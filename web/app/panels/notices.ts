// Toast notifications.

import { asProblem } from "../api/problem.ts";
import { h } from "../dom.ts";
import { icon } from "../icons.ts";

const SHOWN_FOR_MS = 8_000;
/** Notices with an action stay longer, to give the user time to decide. */
const OFFERED_FOR_MS = 20_000;
const NOTES_MAX = 3;

export type NoticeTone = "plain" | "warn";

export interface NoticeAct {
  label: string;
  run: () => void;
}

export class Notices {
  readonly element = h("div", { class: "notices", role: "status", "aria-live": "polite" });
  private readonly shown = new Map<string, HTMLElement>();

  /** Shows a notice, replacing any with the same `key`. */
  tell(text: string, tone: NoticeTone = "plain", about = text, act?: NoticeAct): void {
    this.shown.get(about)?.remove();
    const remove = (): void => {
      note.remove();
      if (this.shown.get(about) === note) this.shown.delete(about);
    };
    const note = h(
      "div",
      { class: `notice ${tone}` },
      tone === "warn" && icon("warning"),
      h("span", {}, text),
      act && h("button", { type: "button", class: "button", onclick: () => (remove(), act.run()) }, act.label),
      h("button", { type: "button", class: "tool", "aria-label": "Close", onclick: remove }, icon("close")),
    );
    this.shown.set(about, note);
    this.element.append(note);
    if (this.element.childElementCount > NOTES_MAX) this.element.firstElementChild?.remove();
    setTimeout(remove, act ? OFFERED_FOR_MS : SHOWN_FOR_MS);
  }

  refuse(thrown: unknown): void {
    const { title, detail, wayOut } = asProblem(thrown, "the cluster");
    this.tell(`${title}: ${detail}. ${wayOut}`, "warn", title);
  }
}
