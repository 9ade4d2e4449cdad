// The list beside an open slide: its case, or a search of all slides, results or other files.

import type { MaterialKind } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { h, setText, setVisible } from "../dom.ts";
import { icon } from "../icons.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { CaseHeader, setDropTarget } from "./case_header.ts";
import type { LibraryDeps } from "./deps.ts";
import { createResults } from "./file_cards.ts";
import { searchInput } from "./filters.ts";
import { inNaturalOrder } from "./slide_names.ts";

const FILES_PER_PAGE = 50;

type Tab = "case" | MaterialKind;
const TABS: [Tab, string][] = [["case", "Case"], ["slide", "Slides"], ["output", "Results"], ["other", "Other"]];

export class Sidebar {
  readonly element: HTMLElement;
  private readonly words = searchInput("Name, case or sender", () => this.show());
  private readonly tabs = new Map(TABS.map(([tab, label]) => [tab, h("button", { type: "button", onclick: () => this.show(tab) }, label)]));
  private readonly search: LiveSearch<"materials">;
  private readonly casePart: HTMLElement;
  private readonly searchPart: HTMLElement;
  private tab: Tab = "slide";

  constructor(private readonly deps: LibraryDeps) {
    this.search = deps.searches.create("materials");
    this.words.ariaLabel = "Search the list";
    const results = createResults(deps, this.search, { layout: "rows" }, () => (this.words.value ? "No matches." : "None yet."));
    this.searchPart = h("div", { class: "list-part" }, h("label", { class: "search" }, icon("search"), this.words), results);
    this.casePart = this.createCasePart();
    const tabs = h("div", { class: "tabs", role: "group", "aria-label": "Kind" }, ...this.tabs.values());
    this.element = h("nav", { class: "list", "aria-label": "Materials" }, tabs, this.casePart, this.searchPart);
    let followed: Tab | undefined;
    deps.store.watch(["route", "material", "me"], ({ route, material }) => {
      const own = material && tabOf(material);
      // Opening a search result keeps the other results in view.
      if (own && own !== followed && this.words.value === "") this.tab = own;
      followed = own;
      if (route.material === undefined) [this.tab, this.words.value] = ["slide", ""];
      this.show();
    });
  }

  focusSearch(): void {
    if (this.tab === "case") this.show("slide");
    this.words.focus();
    this.words.select();
  }

  /** Opens the next or previous slide. This never leaves a case. */
  step(by: 1 | -1): void {
    const { store, navigate } = this.deps;
    const { openId, material, problem } = store.state;
    if (openId !== undefined && !material && !problem) return; // Its case is not known yet.
    const ids = this.sequence();
    const at = ids.indexOf(openId ?? "");
    const id = at < 0 ? ids[0] : ids[at + by];
    if (id !== undefined) navigate(`/view/${id}`);
  }

  private sequence(): string[] {
    const { id, slides } = this.deps.openCase;
    const files = id === undefined ? this.search.materials.filter(({ material }) => !material.case) : inNaturalOrder(slides.materials);
    return files.map(({ material }) => material.id);
  }

  private show(wanted = this.tab): void {
    const { route, me } = this.deps.store.state;
    const hasCase = this.deps.openCase.id !== undefined;
    const tab = (this.tab = wanted === "case" && !hasCase ? "slide" : wanted);
    for (const [key, button] of this.tabs) {
      button.ariaPressed = String(key === tab);
      setVisible(button, key !== "case" || hasCase);
    }
    setVisible(this.casePart, tab === "case");
    setVisible(this.searchPart, tab !== "case");
    // Boards take the names of slides from this list.
    const isNeeded = me !== undefined && tab !== "case" && (route.material ?? route.board) !== undefined;
    this.search.set(isNeeded ? { kind: tab, q: this.words.value, limit: FILES_PER_PAGE } : undefined);
  }

  private createCasePart(): HTMLElement {
    const { openCase, store } = this.deps;
    const header = new CaseHeader(this.deps, "h2");
    const button = (label: string, by: 1 | -1): HTMLElement =>
      h("button", { type: "button", class: "button", "aria-label": `${label} slide`, onclick: () => this.step(by) }, label);
    const [previous, position, next] = [button("Previous", -1), h("p", { "aria-live": "polite" }), button("Next", 1)];
    const slides = createResults(this.deps, openCase.slides, { layout: "rows", withinCase: true }, () => "This case has no slides.");
    const element = h("div", { class: "list-part" }, header.element, h("div", { class: "list-pager" }, previous, position, next), slides);
    const show = (): void => {
      header.update(openCase.found);
      setDropTarget(element, openCase.found);
      const ids = this.sequence();
      const at = ids.indexOf(store.state.openId ?? "");
      const { page, offset } = openCase.slides;
      setText(position, at < 0 || !page ? "" : `${offset + at + 1} of ${page.total}`);
      previous.ariaDisabled = String(at === 0);
      next.ariaDisabled = String(at === ids.length - 1);
    };
    openCase.summary.watch(show);
    openCase.slides.watch(show);
    store.watch(["openId"], show);
    return element;
  }
}

function tabOf(material: Material): Tab {
  if (material.origin) return "output";
  if (material.case !== undefined) return "case";
  return material.content?.kind === "other" ? "other" : "slide";
}
