// Cards of found files, each with the actions that the user may take.

import type { FoundMaterial } from "../api/generated.ts";
import { KeyedList, h, setCurrent, setVisible } from "../dom.ts";
import { icon } from "../icons.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { MaterialCard } from "../panels/material_card.ts";
import type { LibraryDeps } from "./deps.ts";
import { showFileActions } from "./file_actions.ts";
import { createPager } from "./pager.ts";
import { inNaturalOrder } from "./slide_names.ts";

interface CardOptions {
  layout: "grid" | "rows";
  /** Sorts naturally, and leaves out the name of the case. */
  withinCase?: boolean;
}

export class FileCards {
  readonly element: HTMLElement;
  private readonly cards: KeyedList<FoundMaterial, ReturnType<typeof createCard>>;

  constructor(deps: LibraryDeps, private readonly options: CardOptions) {
    this.element = h("div", { class: `file-${options.layout}` });
    this.cards = new KeyedList(this.element, ({ material }) => material.id, (found) => createCard(deps, found, options));
  }

  show(files: readonly FoundMaterial[]): void {
    this.cards.show(this.options.withinCase ? inNaturalOrder(files) : files);
  }
}

/** The cards of a search, with its pager. */
export function createResults(deps: LibraryDeps, search: LiveSearch<"materials">, options: CardOptions, emptyText: () => string): HTMLElement {
  const cards = new FileCards(deps, options);
  // Rows are shown beside an open slide, and grids in its place.
  const isShown = (): boolean => (options.layout === "rows") === (deps.store.state.openId !== undefined);
  const show = (): void => cards.show(isShown() ? search.materials : []);
  search.watch(show);
  deps.store.watch(["openId"], show);
  return h("div", { class: "file-results" }, cards.element, createPager(search, cards.element, emptyText));
}

function createCard(deps: LibraryDeps, first: FoundMaterial, { layout, withinCase }: CardOptions) {
  const card = new MaterialCard(first.material, deps.thumbnails, layout === "grid" ? deps.labels : undefined);
  const actions = h("button", { type: "button", class: "tool", title: "Actions", "aria-haspopup": "dialog" }, icon("more"));
  const update = ({ material, case_name: caseName, may_change: mayChange }: FoundMaterial): void => {
    card.update(material, withinCase ? undefined : caseName);
    setCurrent(card.element, material.id === deps.store.state.openId);
    setVisible(actions, mayChange);
    actions.ariaLabel = `Actions: ${material.name}`;
    actions.onclick = () => showFileActions(deps, material);
  };
  return { element: h("div", { class: "file-card" }, card.element, actions), update };
}
