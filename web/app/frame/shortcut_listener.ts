// Keyboard shortcuts: one table, which the help also shows.

export interface Shortcut {
  /** Display form: `+`, `Shift R`, `← ↑ → ↓`. */
  keys: string;
  label: string;
  matches: (event: KeyboardEvent) => boolean;
  run: (event: KeyboardEvent) => void;
}

/** Creates a shortcut that matches typed characters, regardless of keyboard layout. */
export function onKey(keys: string, label: string, characters: string[], run: (event: KeyboardEvent) => void): Shortcut {
  return { keys, label, matches: (event) => characters.includes(event.key), run };
}

/** Whether the key was pressed on a slide, and not on a control with its own use for it. */
export function isOnSlide({ target }: KeyboardEvent): boolean {
  return target === document.body || (target as Element).closest(".openseadragon-canvas") !== null;
}

/** In either letter case. A key that is held down acts once. */
export function onLetter(letter: string, label: string, run: () => void): Shortcut {
  return onKey(letter, label, [letter, letter.toLowerCase()], ({ repeat }) => repeat || run());
}

export function onlyIf(condition: (event: KeyboardEvent) => unknown, shortcut: Shortcut): Shortcut {
  return { ...shortcut, matches: (event) => shortcut.matches(event) && Boolean(condition(event)) };
}

export function runShortcut(shortcuts: readonly Shortcut[], event: KeyboardEvent): void {
  // Many keyboards need AltGr or Option for [ and ].
  const isComposed = event.altKey && "[]".includes(event.key);
  if ((event.altKey && !isComposed) || event.defaultPrevented) return;
  if (document.querySelector("dialog[open]")) return;
  const field = (event.target as Element).closest<HTMLElement>("input, textarea, select");
  if (field) return event.key === "Escape" && !event.isComposing && field.closest(".viewer, .list") ? field.blur() : undefined;
  const control = event.metaKey || (event.ctrlKey && !isComposed);
  const shortcut = shortcuts.find(({ keys, matches }) => control === keys.startsWith("Ctrl") && matches(event));
  if (shortcut) event.preventDefault();
  shortcut?.run(event);
}
