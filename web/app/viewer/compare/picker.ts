// Chooses a slide to compare, by a search or by its link. Slides of the same case come first.

import { h } from "../../dom.ts";
import { LatestSearch, QUERY_LENGTH_MAX, TYPING_PAUSE_MS, findMaterials } from "../../forms/picker_search.ts";
import type { ViewerDeps } from "../deps.ts";
import { labelled } from "../panel_widgets.ts";

const ROWS_MAX = 20;

type Candidate = [id: string, label: string];

export function createSlidePicker(deps: ViewerDeps, pick: (id: string) => void): { element: HTMLElement; refresh: () => void } {
  const query = h("input", { type: "search", placeholder: "Name, case or link", maxlength: QUERY_LENGTH_MAX, oninput: () => refresh(TYPING_PAUSE_MS) });
  const rows = h("div", { class: "choice-rows" });
  const say = (text: string): void => rows.replaceChildren(h("p", { class: "muted" }, text));
  const search = new LatestSearch(say);
  const show = (found: Candidate[]): void => {
    if (found.length === 0) say("No slide matches.");
    else rows.replaceChildren(...found.map(([id, label]) => h("button", { type: "button", onclick: () => pick(id) }, label)));
  };
  const refresh = (delayMs = 0): void => search.start(() => candidates(deps, query.value.trim()), show, delayMs);
  deps.layout.viewer.onSlide(() => rows.isConnected && deps.layout.viewer.slide && refresh());
  return { element: h("div", { class: "control-group" }, labelled("Add a slide", query), rows), refresh };
}

async function candidates({ api, store }: ViewerDeps, q: string): Promise<Candidate[]> {
  const linked = /\/view\/([a-z0-9-]+)/.exec(q)?.[1];
  if (linked) return [[linked, "The slide of this link"]];
  const { material: open, access } = store.state;
  if (access !== "full") return open ? [[open.id, open.name]] : [];
  const filters = [...(open?.case ? [{ q, case: open.case, sort: "name" }] : []), { q }];
  const found = (await Promise.all(filters.map((filter) => findMaterials(api, "slide", ROWS_MAX, filter)))).flatMap(({ items }) => items);
  const labels = new Map(found.map(({ material, case_name: caseName }) => [material.id, [material.name, caseName].filter(Boolean).join(" · ")]));
  // The open slide comes last. Adding it shows two places of one slide.
  return [...labels].sort(([a], [b]) => Number(a === open?.id) - Number(b === open?.id));
}
