// Keyboard shortcuts: one table, which the help also shows.

import { notices } from "../ui/notices.tsx";
import { meaningsOf } from "./keyboard_layout.ts";
import { endsWord, isCharacter, isStrayText, isTyping, markAsStray } from "../ui/typing.ts";

export type KeyPress = Pick<KeyboardEvent, "key" | "shiftKey" | "repeat" | "target">;

export interface Shortcut {
  /** Display form: `+`, `Shift R`, `← ↑ → ↓`. */
  keys: string;
  label: string;
  matches: (event: KeyPress) => boolean;
  run: (event: KeyPress) => void;
}

/** Creates a shortcut that matches typed characters, regardless of keyboard layout. */
export function onKey(keys: string, label: string, characters: string[], run: (event: KeyPress) => void): Shortcut {
  return { keys, label, matches: (event) => characters.includes(event.key), run };
}

/** Whether the key was pressed on a slide, and not on a control with its own use for it. */
export function isOnSlide({ target }: KeyPress): boolean {
  return target === document.body || (target as Element).closest(".openseadragon-canvas") !== null;
}

/** In either letter case. A key that is held down acts once. */
export function onLetter(letter: string, label: string, run: () => void): Shortcut {
  return onKey(letter, label, [letter, letter.toLowerCase()], ({ repeat }) => repeat || run());
}

export function onlyIf(condition: (event: KeyPress) => unknown, shortcut: Shortcut): Shortcut {
  return { ...shortcut, matches: (event) => shortcut.matches(event) && Boolean(condition(event)) };
}

export function runShortcut(shortcuts: readonly Shortcut[], event: KeyboardEvent): void {
  // Many keyboards need AltGr or Option for [ and ].
  const isComposed = event.altKey && "[]".includes(event.key);
  if ((event.altKey && !isComposed) || event.defaultPrevented) return;
  if (document.querySelector("dialog[open]")) return;
  if (isStrayText(event) || (endsWord(event) && isOnSlide(event))) {
    event.preventDefault();
    return notices.show("That text was not in a field. Its first keys may have changed the view or the tool.", "warn", "typing");
  }
  const control = event.metaKey || (event.ctrlKey && !isComposed);
  const field = (event.target as Element).closest<HTMLElement>("input, textarea, select");
  // Ctrl Z still takes back an arrow whose question has the focus.
  if (field && !(control && field.matches("[data-untouched]"))) {
    if (event.key === "Escape" && !event.isComposing && field.closest(".viewer, .list")) field.blur();
    return;
  }
  for (const key of meaningsOf(event)) {
    const press = { key, shiftKey: event.shiftKey, repeat: event.repeat, target: event.target };
    const shortcut = shortcuts.find(({ keys, matches }) => control === keys.startsWith("Ctrl") && matches(press));
    if (!shortcut) continue;
    event.preventDefault();
    return shortcut.run(press);
  }
  if (isCharacter(event) || (event.key === " " && isTyping() && isOnSlide(event))) markAsStray();
}
