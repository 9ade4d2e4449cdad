// Chooses a slide to compare: a listed one, those of the same case first, or any other by its link.

import type { Material } from "../../api/types.ts";
import { h, renderIfChanged } from "../../dom.ts";
import type { State, Store } from "../../live/store.ts";
import { labelled } from "../controls.ts";

const ROWS_MAX = 20;

export function createSlidePicker(store: Store<State>, pick: (id: string) => void): HTMLElement {
  const search = h("input", { type: "search", placeholder: "Name or link", oninput: () => show() });
  const rows = h("div", { class: "choice-rows" });
  const show = (): void => {
    const linked = /\/view\/([a-z0-9-]+)/.exec(search.value)?.[1];
    const found = linked ? [{ id: linked, name: "The slide of this link" }] : candidates(store.state, search.value);
    renderIfChanged(rows, found, () => [
      ...found.map(({ id, name }) => h("button", { type: "button", onclick: () => pick(id) }, name)),
      found.length === 0 && h("p", { class: "muted" }, "No listed slide matches. Paste a slide's link instead."),
    ]);
  };
  store.watch(["materials", "material"], show);
  return h("div", { class: "control-group" }, labelled("Add a slide", search), rows);
}

function candidates({ materials = [], material: open }: Readonly<State>, typed: string): { id: string; name: string }[] {
  const wanted = typed.trim().toLowerCase();
  // The open slide comes last. Adding it shows two places of one slide.
  const rank = (material: Material): number => (material.id === open?.id ? 2 : material.case === open?.case ? 0 : 1);
  return materials
    .filter(({ name, origin, media_type: type }) => !origin && /^image\/|octet-stream/.test(type) && name.toLowerCase().includes(wanted))
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, ROWS_MAX)
    .map(({ id, name }) => ({ id, name }));
}
