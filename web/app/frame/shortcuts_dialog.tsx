// The keyboard shortcuts, in a dialog.

import { Dialog, openDialog } from "../ui/dialog.tsx";
import type { Shortcut } from "./shortcut_listener.ts";

export function showShortcuts(shortcuts: readonly Shortcut[]): void {
  const rows = shortcuts.map(({ keys, label }) => <><dt>{keys.split(" ").map((key) => <kbd>{key}</kbd>)}</dt><dd>{label}</dd></>);
  void openDialog(({ close }) => <Dialog title="Keyboard shortcuts" kind="help" close={close}><dl tabindex={0}>{rows}</dl></Dialog>);
}
