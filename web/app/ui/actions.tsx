// Buttons that change something on the server, report its errors and load the screen's data again.

import { useState } from "preact/hooks";
import { Button, type Child } from "./controls.tsx";
import { showError } from "./dialog.tsx";
import { type Loaded, reloadAll, reloading } from "./hooks.ts";

/** A label, and a function that resolves when the action is finished or cancelled. */
export type Action = readonly [label: string, run: () => unknown];

/** Actions that are not available are `false` or undefined. */
export type Actions = readonly (Action | false | undefined)[];

export function available(actions: Actions): Action[] {
  return actions.filter((action) => action !== false && action !== undefined);
}

/** `subject` tells screen readers which row the button belongs to. */
export function ActionButton({ label, run, subject }: { label: string; run: () => unknown; subject?: string | undefined }): Child {
  const [isRunning, setRunning] = useState(false);
  // `disabled` would lose the focus, which a dialog returns here.
  const isBusy = isRunning || reloading.value > 0;
  const click = async (): Promise<void> => {
    if (isBusy) return;
    setRunning(true);
    try {
      await run();
    } catch (thrown) {
      await showError(label, thrown);
    }
    await reloadAll();
    setRunning(false);
  };
  return <Button aria-label={subject && `${label}: ${subject}`} aria-disabled={isBusy} onClick={click}>{label}</Button>;
}

export function ActionButtons({ of, subject, kind = "actions" }: { of: Actions; subject?: string | undefined; kind?: string }): Child {
  return <div class={kind}>{available(of).map(([label, run]) => <ActionButton key={label} label={label} run={run} subject={subject} />)}</div>;
}

/** Stands in for data that is not there. */
export function Pending({ of: { error, reload } }: { of: Loaded<unknown> }): Child {
  return <p class="muted" role="status">{error ? <>{error} <Button onClick={reload}>Try again</Button></> : "Loading …"}</p>;
}
