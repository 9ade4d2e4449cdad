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

export function listenForShortcuts(shortcuts: readonly Shortcut[]): void {
  document.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
    const target = event.target as HTMLElement;
    const typing = target.matches("input, textarea, select, [contenteditable]");
    if (typing || document.querySelector("dialog[open]")) return;
    const shortcut = shortcuts.find((candidate) => candidate.matches(event));
    if (!shortcut) return;
    event.preventDefault();
    shortcut.run(event);
  });
}
