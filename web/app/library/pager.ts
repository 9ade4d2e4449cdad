// The line below a list: why it is empty, or the buttons for its other pages.

import { problemText } from "../api/problem.ts";
import type { Queries } from "../api/search.ts";
import { h, setText, setVisible } from "../dom.ts";
import { count } from "../format.ts";
import type { LiveSearch } from "../live/live_search.ts";

export function createPager(search: LiveSearch<keyof Queries>, list: HTMLElement, emptyText: () => string): HTMLElement {
  const note = h("p", { "aria-live": "polite" });
  const pageButton = (label: string, step: 1 | -1): HTMLElement => {
    const button = h("button", { type: "button", class: "button", "aria-label": `${label} page` }, label);
    button.onclick = () => {
      if (button.ariaDisabled === "true") return;
      search.turnPage(step);
      list.firstElementChild?.scrollIntoView({ block: "nearest" });
    };
    return button;
  };
  const [previous, next] = [pageButton("Previous", -1), pageButton("Next", 1)];
  search.watch(() => {
    const { page, problem, offset, outdated } = search;
    list.ariaBusy = String(outdated);
    if (page && outdated) return;
    const hasPages = offset > 0 || page?.next_cursor !== undefined;
    for (const button of [previous, next]) setVisible(button, hasPages);
    previous.ariaDisabled = String(offset === 0);
    next.ariaDisabled = String(page?.next_cursor === undefined);
    if (!page) setText(note, problem ? problemText(problem) : "Loading …");
    else if (hasPages) setText(note, `${count(offset + 1)}–${count(offset + page.items.length)} of ${count(page.total)}`);
    else setText(note, page.total === 0 ? emptyText() : "");
  });
  return h("div", { class: "list-pager" }, previous, note, next);
}
