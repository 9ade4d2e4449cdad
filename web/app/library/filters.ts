// Controls that narrow and sort a search.

import type { MaterialOrder } from "../api/search.ts";
import { h } from "../dom.ts";

const TYPING_PAUSE_MS = 100;
/** The server's limit. */
const TEXT_LEN_MAX = 255;

export const ORDERS: Record<MaterialOrder, string> = {
  newest: "Newest first",
  oldest: "Oldest first",
  name: "Name",
  case: "Case",
  sender: "Sender",
};

export function searchInput(placeholder: string, onChange: () => void): HTMLInputElement {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const oninput = (): void => {
    clearTimeout(timer);
    timer = setTimeout(onChange, TYPING_PAUSE_MS);
  };
  return h("input", { type: "search", placeholder, maxlength: TEXT_LEN_MAX, autocomplete: "off", oninput });
}

export function select<Key extends string>(labels: Record<Key, string>, onchange: () => void): HTMLSelectElement & { value: Key } {
  const options = Object.entries<string>(labels).map(([value, label]) => h("option", { value }, label));
  return h("select", { onchange }, ...options) as HTMLSelectElement & { value: Key };
}

export function filterRow(controls: Record<string, HTMLElement>): HTMLElement {
  const fields = Object.entries(controls).map(([title, control]) => {
    control.ariaLabel = title;
    return h("label", { class: "field" }, h("span", { class: "muted" }, title), control);
  });
  return h("div", { class: "library-filters" }, ...fields);
}
