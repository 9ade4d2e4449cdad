// Small controls that the viewer's panels share.

import { type Child, h } from "../dom.ts";
import { type IconName, icon } from "../icons.ts";

export function iconButton(name: IconName, label: string, onclick: () => void, key?: string): HTMLButtonElement {
  const title = key ? `${label} (${key})` : label;
  return h("button", { type: "button", class: "tool", title, "aria-label": label, onclick }, icon(name));
}

export function textButton(label: string, onclick: () => void): HTMLButtonElement {
  return h("button", { type: "button", class: "button", onclick }, label);
}

export function controlRow(...children: Child[]): HTMLElement {
  return h("div", { class: "control-row" }, ...children);
}

export function labelled(label: string, control: HTMLElement): HTMLElement {
  return h("label", { class: "field" }, label, control);
}

export function checkbox(label: string, onChange: (checked: boolean) => void): { element: HTMLElement; input: HTMLInputElement } {
  const input: HTMLInputElement = h("input", { type: "checkbox", onchange: () => onChange(input.checked) });
  return { element: h("label", { class: "dock-option" }, input, label), input };
}

export interface Slider {
  element: HTMLElement;
  set: (value: number) => void;
}

/** A slider with a field for the exact number. */
export function slider(label: string, range: { min: number; max: number; step: number }, onInput: (value: number) => void): Slider {
  const track = h("input", { type: "range", ...range, "aria-label": label });
  const field = h("input", { type: "number", ...range, step: "any", "aria-label": label });
  let shown = Number.NaN;
  const show = (value: number): void => void (track.value = field.value = String((shown = value)));
  const take = ({ valueAsNumber: value }: HTMLInputElement): void => {
    show(Number.isNaN(value) ? shown : Math.min(range.max, Math.max(range.min, value)));
    onInput(shown);
  };
  track.oninput = () => take(track);
  field.onchange = () => take(field);
  const element = h("div", { class: "slider" }, h("span", {}, label), field, track);
  return { element, set: (value) => value !== shown && show(value) };
}
