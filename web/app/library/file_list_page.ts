// All slides, the other files, or the trash.

import { type MaterialQuery, dayPeriod } from "../api/search.ts";
import { h, setVisible } from "../dom.ts";
import type { List } from "../router.ts";
import type { LibraryDeps } from "./deps.ts";
import { createResults } from "./file_cards.ts";
import { ORDERS, filterRow, searchInput, select } from "./filters.ts";

const FILES_PER_PAGE = 48;

export const LIST_PAGES: Record<List, { title: string; empty: string; query: Partial<MaterialQuery> }> = {
  slides: { title: "All slides", empty: "No slides yet.", query: { kind: "slide" } },
  files: { title: "Other files", empty: "Uploaded files that are not slides appear here.", query: { kind: "other" } },
  trash: { title: "Trash", empty: "The trash is empty. Deleted files stay here for 24 hours.", query: { trashed: true } },
};

export function createListPage(deps: LibraryDeps, list: List): HTMLElement {
  const { title, empty, query } = LIST_PAGES[list];
  const search = deps.searches.create("materials");
  const find = (): void => {
    const { route, me } = deps.store.state;
    const isOpen = me !== undefined && route.list === list;
    setVisible(element, isOpen);
    const chosen = { q: words.value, sender: sender.value, sort: order.value, ...dayPeriod(day.value) };
    search.set(isOpen ? { ...query, ...chosen, limit: FILES_PER_PAGE } : undefined);
  };
  const words = searchInput("Name, barcode, case or sender", find);
  const day = h("input", { type: "date", onchange: find });
  const sender = searchInput("Anybody", find);
  const order = select(ORDERS, find);
  const element = h(
    "div",
    { class: "library-page" },
    h("div", { class: "library-head" }, h("h1", {}, title)),
    filterRow({ Search: words, Day: day, Sender: sender, "Sort by": order }),
    createResults(deps, search, { layout: "grid" }, () => (words.value || day.value || sender.value ? "No matches." : empty)),
  );
  deps.store.watch(["route", "me"], find);
  return element;
}
