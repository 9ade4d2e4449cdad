// Toast notifications.

import { asProblem } from "../api/problem.ts";
import { h } from "../dom.ts";
import { icon } from "../icons.ts";

const SHOWN_FOR_MS = 8_000;
/** Notices with an action stay longer, to give the user time to decide. */
const ACTION_SHOWN_FOR_MS = 20_000;
const NOTES_MAX = 3;

export type NoticeTone = "plain" | "warn";

export interface NoticeAction {
  label: string;
  run: () => void;
  /** Moves the keyboard focus to the button. */
  focus?: boolean;
}

export class Notices {
  readonly element = h("div", { class: "notices", role: "status", "aria-live": "polite" });
  private readonly visible = new Map<string, HTMLElement>();

  /** Shows a notice, replacing any with the same `key`. */
  show(text: string, tone: NoticeTone = "plain", key = text, action?: NoticeAction): void {
    this.visible.get(key)?.remove();
    const remove = (): void => {
      note.remove();
      if (this.visible.get(key) === note) this.visible.delete(key);
    };
    const note = h(
      "div",
      { class: `notice ${tone}` },
      tone === "warn" && icon("warning"),
      h("span", {}, text),
      action && h("button", { type: "button", class: "button", onclick: () => (remove(), action.run()) }, action.label),
      h("button", { type: "button", class: "tool", "aria-label": "Close", onclick: remove }, icon("close")),
    );
    this.visible.set(key, note);
    this.element.append(note);
    if (action?.focus) note.querySelector("button")?.focus();
    const notes = this.element.querySelectorAll(".notice");
    if (notes.length > NOTES_MAX) notes[0]?.remove();
    setTimeout(remove, action ? ACTION_SHOWN_FOR_MS : SHOWN_FOR_MS);
  }

  hide(key: string): void {
    this.visible.get(key)?.remove();
  }

  showError(thrown: unknown): void {
    const { title, detail, remedy } = asProblem(thrown, "the cluster");
    this.show(`${title}: ${detail}. ${remedy}`, "warn", title);
  }
}
