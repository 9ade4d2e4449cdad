// Keyboard shortcuts: one table, which the help also shows.

export interface Shortcut {
  /** Display form: `+`, `Shift R`, `← ↑ → ↓`. */
  keys: string;
  label: string;
  /** Whether it is pressed with Ctrl or ⌘. */
  control?: boolean;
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

export function listenForShortcuts(shortcuts: readonly Shortcut[]): void {
  document.addEventListener("keydown", (event) => {
    if (event.altKey || event.defaultPrevented) return;
    const target = event.target as HTMLElement;
    const typing = target.matches("input, textarea, select, [contenteditable]");
    if (typing || document.querySelector("dialog[open]")) return;
    const control = event.ctrlKey || event.metaKey;
    const shortcut = shortcuts.find((candidate) => control === (candidate.control ?? false) && candidate.matches(event));
    if (!shortcut) return;
    event.preventDefault();
    shortcut.run(event);
  });
}
