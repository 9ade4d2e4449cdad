// Typed fields for form dialogs.

import { inputProblem } from "../api/problem.ts";
import { h } from "../dom.ts";
import { parseNumber } from "../tables/csv.ts";
import { type Control, LabelledControl } from "./field.ts";

export const HOUR_S = 3_600;
export const DAY_S = 86_400;

export interface Input<T> {
  element?: HTMLElement;
  /** Throws a `Problem` if the entry is not valid. */
  read: () => T;
}

function labelled<T>(control: Control, title: string, hint: string | undefined, read: () => T): Required<Input<T>> {
  return { element: new LabelledControl(control, title, hint).element, read };
}

/** A value that this user does not choose. */
export function fixed<T>(value: T): Input<T> {
  return { read: () => value };
}

interface TextOptions {
  value?: string | undefined;
  hint?: string;
  optional?: boolean;
  type?: "date" | "email" | "url";
  /** Returns the value and label of each suggestion. */
  suggest?: (typed: string) => Promise<[string, string][]>;
}

export function text(title: string, { value, hint, optional, type, suggest }: TextOptions = {}): Input<string> {
  const control = h("input", { type, value, required: !optional, autocomplete: "off" });
  const input = labelled(control, optional ? `${title} (optional)` : title, hint, () => control.value.trim());
  if (suggest) {
    const list = h("datalist", { id: `${control.id}-suggestions` });
    control.setAttribute("list", list.id);
    input.element.append(list);
    control.oninput = async () => {
      const typed = input.read();
      const found = await suggest(typed).catch(() => []); // The field works without suggestions.
      if (typed === input.read()) list.replaceChildren(...found.map(([value, label]) => h("option", { value }, label)));
    };
  }
  return input;
}

export function password(title: string, kind: "current" | "new"): Input<string> {
  const control = h("input", { type: "password", required: true, autocomplete: `${kind}-password` });
  return labelled(control, title, kind === "new" ? "At least 10 characters" : undefined, () => control.value);
}

export function checkbox(title: string, checked = false, hint?: string): Input<boolean> {
  const control = h("input", { type: "checkbox", checked });
  return labelled(control, title, hint, () => control.checked);
}

export function choice<Key extends string>(title: string, labels: Record<Key, string>, selected?: NoInfer<Key>): Input<Key> {
  const options = Object.entries<string>(labels).map(([value, label]) => h("option", { value, selected: value === selected }, label));
  const control = h("select", {}, ...options);
  return labelled(control, title, undefined, () => control.value as Key);
}

/** Converts an entry in units, such as days or GB, to whole base units, such as seconds or bytes. */
export function parseAmount(title: string, typed: string, unit: number, max = Math.floor(Number.MAX_SAFE_INTEGER / unit)): number {
  if (/^[1-9]\d{0,2},\d{3}$/.test(typed)) {
    throw inputProblem(title, `"${typed}" can be read in two ways`, "Leave out the comma, or use a decimal point.");
  }
  const amount = Math.round((parseNumber(typed) ?? NaN) * unit);
  if (amount > 0 && amount <= max * unit) return amount;
  throw inputProblem(title, `"${typed}" is not allowed`, `Enter a number above 0 and up to ${max}.`);
}

/** `initial` and `max` are in units, and the result is in base units. */
export function amount(title: string, unit: number, initial: number, max: number): Input<number> {
  const control = h("input", { inputmode: "decimal", required: true, value: initial });
  return labelled(control, title, `At most ${max}`, () => parseAmount(title, control.value.trim(), unit, max));
}

/** An amount that is null if left empty. `current` and the result are in base units. */
export function limit(title: string, unit: number, current: number | undefined): Input<number | null> {
  const value = current === undefined ? "" : String(Number((current / unit).toPrecision(6)));
  const control = h("input", { inputmode: "decimal", placeholder: "No limit", value });
  return labelled(control, title, undefined, () => {
    const typed = control.value.trim();
    // The displayed value is rounded, so saving the form must not store it.
    if (typed === value) return current ?? null;
    return typed === "" ? null : parseAmount(title, typed, unit);
  });
}
