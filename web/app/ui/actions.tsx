// Buttons that change something on the server, report its errors and load the screen's data again.

import { useRef, useState } from "preact/hooks";
import { Button, type Child } from "./controls.tsx";
import { showError } from "./dialog.tsx";
import { type Loaded, reloadAll, reloaded } from "./hooks.ts";
import { attempt } from "./notices.tsx";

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
  const latest = useRef(run);
  latest.current = run;
  const click = async (): Promise<void> => {
    if (isRunning) return;
    setRunning(true);
    try {
      await reloaded;
      await latest.current();
    } catch (thrown) {
      await showError(label, thrown);
    }
    await reloadAll();
    setRunning(false);
  };
  // `disabled` would lose the focus, which a dialog returns here.
  return <Button aria-label={subject && `${label}: ${subject}`} aria-disabled={isRunning} onClick={click}>{label}</Button>;
}

export function ActionButtons({ of, subject, kind = "actions" }: { of: Actions; subject?: string | undefined; kind?: string }): Child {
  return <div class={kind}>{available(of).map(([label, run]) => <ActionButton key={label} label={label} run={run} subject={subject} />)}</div>;
}

/** Stands in for data that is not there. */
export function Pending({ of: { error, reload } }: { of: Loaded<unknown> }): Child {
  return <p class="muted" role="status">{error ? <>{error} <Button onClick={reload}>Try again</Button></> : "Loading …"}</p>;
}

/** Needs a second click. */
export function ConfirmButton({ label, question, run }: { label: string; question: string; run: () => unknown }): Child {
  const [asks, setAsks] = useState(false);
  const click = (): void => {
    setAsks(!asks);
    if (asks) attempt(run);
  };
  return <Button kind={asks ? "danger" : ""} onClick={click} onBlur={() => setAsks(false)}>{asks ? question : label}</Button>;
}
