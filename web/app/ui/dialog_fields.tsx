// Typed fields for form dialogs.

import { signal } from "@preact/signals";
import { cloneElement, createRef, type VNode } from "preact";
import { inputProblem } from "../api/problem.ts";
import type { Child } from "./controls.tsx";
import { Labelled, useFieldId } from "./fields.tsx";
import { useLoad } from "./hooks.ts";
import { parseNumber } from "./typed_number.ts";

export const HOUR_S = 3_600;
export const DAY_S = 86_400;

export interface Input<T> {
  element?: Child;
  /** Throws a `Problem` if the entry is not valid. */
  read: () => T;
}

function labelled<T>(control: VNode, title: string, hint: string | undefined, read: (control: HTMLInputElement) => T): Input<T> {
  const ref = createRef<HTMLInputElement>();
  return { element: <Labelled title={title} hint={hint}>{cloneElement(control, { ref })}</Labelled>, read: () => read(ref.current!) };
}

/** A value that this user does not choose. */
export function fixed<T>(value: T): Input<T> {
  return { read: () => value };
}

/** Shows a note below a field. */
export function withNote<T>({ element, read }: Input<T>, note: Child): Input<T> {
  return { element: <>{element}{note}</>, read };
}

interface TextOptions {
  value?: string | undefined;
  hint?: string;
  optional?: boolean;
  type?: "date" | "email" | "url";
  /** Returns the value and label of each suggestion. */
  suggest?: (typed: string) => Promise<[string, string][]>;
}

export function text(title: string, { value = "", hint, optional, type, suggest }: TextOptions = {}): Input<string> {
  const typed = signal(value);
  function Text(): Child {
    const id = useFieldId();
    const { value: found = [] } = useLoad(() => (typed.value === value ? undefined : suggest?.(typed.value.trim())), [typed.value]);
    return (
      <>
        <Labelled title={optional ? `${title} (optional)` : title} hint={hint}>
          <input type={type as "text"} defaultValue={value} required={!optional} autocomplete="off" list={suggest && id} onInput={(event) => (typed.value = event.currentTarget.value)} />
        </Labelled>
        {suggest && <datalist id={id}>{found.map(([value, label]) => <option value={value}>{label}</option>)}</datalist>}
      </>
    );
  }
  return { element: <Text />, read: () => typed.value.trim() };
}

export function prose(title: string, initial = ""): Input<string> {
  return labelled(<textarea rows={3} class="prose" defaultValue={initial} />, `${title} (optional)`, undefined, ({ value }) => value.trim());
}

export function password(title: string, kind: "current" | "new"): Input<string> {
  return labelled(<input type="password" required autocomplete={`${kind}-password`} />, title, kind === "new" ? "At least 10 characters" : undefined, ({ value }) => value);
}

export function checkbox(title: string, initial = false, hint?: string): Input<boolean> {
  const isChecked = signal(initial);
  return labelled(<input type="checkbox" defaultChecked={initial} onChange={(event) => (isChecked.value = event.currentTarget.checked)} />, title, hint, () => isChecked.value);
}

/** Any number of the items. */
export function several<T extends { name: string }>(title: string, items: T[]): Input<T[]> {
  const boxes = items.map(({ name }) => checkbox(name));
  const element = items.length > 0 && <fieldset class="fields"><legend>{title}</legend>{boxes.map((box) => box.element)}</fieldset>;
  return { element, read: () => items.filter((_, at) => boxes[at]?.read()) };
}

export function choice<Key extends string>(title: string, labels: Record<Key, string>, selected?: NoInfer<Key>): Input<Key> {
  const options = Object.entries<string>(labels).map(([value, label]) => <option value={value} selected={value === selected || undefined}>{label}</option>);
  return labelled(<select>{options}</select>, title, undefined, ({ value }) => value as Key);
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
  return labelled(<input inputmode="decimal" required defaultValue={initial} />, title, `At most ${max}`, ({ value }) => parseAmount(title, value.trim(), unit, max));
}

/** An amount that is null if left empty. `current` and the result are in base units. */
export function limit(title: string, unit: number, current: number | undefined): Input<number | null> {
  const initial = current === undefined ? "" : String(Number((current / unit).toPrecision(6)));
  return labelled(<input inputmode="decimal" placeholder="No limit" defaultValue={initial} />, title, undefined, ({ value }) => {
    // The displayed value is rounded, so saving the form must not store it.
    if (value.trim() === initial) return current ?? null;
    return value.trim() === "" ? null : parseAmount(title, value.trim(), unit);
  });
}
