// Buttons above tables and in their rows.

import { h } from "../dom.ts";
import { showError } from "../forms/form_dialog.ts";

/** A label, and a function that resolves when the action is finished or cancelled. */
export type Action = readonly [label: string, run: () => unknown];
/** Actions that are not available are `false` or undefined. */
export type Actions = readonly (Action | false | undefined)[];

export function available(actions: Actions): Action[] {
  return actions.filter((action) => action !== false && action !== undefined);
}

/** @param subject tells screen readers which row the button belongs to */
export function actionButton([label, run]: Action, after?: () => unknown, subject?: string): HTMLButtonElement {
  const button = h("button", { type: "button", class: "button", "aria-label": subject && `${label}: ${subject}` }, label);
  button.onclick = async () => {
    // `disabled` would lose the focus, which a dialog returns here.
    if (button.ariaDisabled === "true") return;
    button.ariaDisabled = "true";
    try {
      await run();
    } catch (thrown) {
      await showError(label, thrown);
    }
    button.ariaDisabled = null;
    after?.();
  };
  return button;
}
