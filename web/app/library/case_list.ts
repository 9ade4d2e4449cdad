// Cases with their first slides, grouped by the day of their latest activity.

import type { FoundCase } from "../api/generated.ts";
import { KeyedList, h, setText, setVisible } from "../dom.ts";
import { localDate, plural } from "../format.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { actionButton } from "../tables/action.ts";
import { CaseHeader, setDropTarget } from "./case_header.ts";
import type { LibraryDeps } from "./deps.ts";
import { FileCards } from "./file_cards.ts";
import { createPager } from "./pager.ts";

interface Entry {
  found: FoundCase;
  /** Empty unless the case is the first of its day. */
  day: string;
}

export function createCaseList(deps: LibraryDeps, search: LiveSearch<"cases">, emptyText: () => string): HTMLElement {
  const list = h("div", { class: "case-list" });
  const rows = new KeyedList(list, ({ found }: Entry) => found.case.id, ({ found }) => createRow(deps, found.case.id));
  search.watch(() => {
    const entries = (search.page?.items ?? []).map((found) => ({ found, day: dayTitle(new Date(found.active_at)) }));
    rows.show(entries.map(({ found, day }, at) => ({ found, day: day === entries[at - 1]?.day ? "" : day })));
  });
  return h("div", {}, list, createPager(search, list, emptyText));
}

function dayTitle(time: Date): string {
  return localDate(time.getTime()) === localDate(Date.now()) ? "Today" : time.toLocaleDateString(undefined, { dateStyle: "full" });
}

function createRow(deps: LibraryDeps, id: string) {
  const heading = h("h2");
  const header = new CaseHeader(deps, "h3", actionButton(["Add files", () => deps.choose(id)]));
  const cards = new FileCards(deps, { layout: "grid", withinCase: true });
  const all = h("a", { class: "button", href: `/cases/${id}` });
  const article = h("article", { class: "case" }, header.element, cards.element, all);
  const update = ({ found, day }: Entry): void => {
    setText(heading, day);
    setVisible(heading, day !== "");
    article.ariaLabel = found.case.name;
    setDropTarget(article, found);
    header.update(found);
    cards.show(found.slides);
    setText(all, `All ${plural(found.slide_count, "slide")}`);
    setVisible(all, found.slide_count > found.slides.length);
  };
  return { element: h("div", {}, heading, article), update };
}
