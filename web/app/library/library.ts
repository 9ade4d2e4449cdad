// The lists of cases, slides and other files, shown while no slide is open.

import { h, setCurrent, setVisible } from "../dom.ts";
import { LISTS } from "../router.ts";
import { createCasePage } from "./case_page.ts";
import type { LibraryDeps } from "./deps.ts";
import { createHomePage } from "./home_page.ts";
import { LIST_PAGES, createListPage } from "./file_list_page.ts";

export class Library {
  readonly element: HTMLElement;
  /** The row of links, which also takes the uploads. */
  readonly bar: HTMLElement;

  constructor(deps: LibraryDeps) {
    const lists = [undefined, ...LISTS];
    const links = lists.map((list) => h("a", { href: `/${list ?? ""}` }, list ? LIST_PAGES[list].title : "Cases"));
    this.bar = h("div", { class: "library-bar" }, h("nav", { class: "parts", "aria-label": "Lists" }, ...links));
    const pages = [createHomePage(deps), createCasePage(deps), ...LISTS.map((list) => createListPage(deps, list))];
    this.element = h("div", { class: "library" }, this.bar, ...pages);
    deps.store.watch(["route"], ({ route }) => {
      setVisible(this.element, route.material === undefined);
      links.forEach((link, at) => setCurrent(link, lists[at] === route.list));
    });
  }

  /** Returns false if a slide is open. */
  focusSearch(): boolean {
    this.element.querySelector<HTMLElement>(".library-page:not([hidden]) [type=search]")?.focus();
    return !this.element.hidden;
  }
}
