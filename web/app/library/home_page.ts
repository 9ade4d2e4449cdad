// The home page: cases, and the slides that are in none.

import { dayPeriod } from "../api/search.ts";
import { h, setVisible } from "../dom.ts";
import { actionButton } from "../tables/action.ts";
import { CASE_STATES, createCase } from "./case_actions.ts";
import { createCaseList } from "./case_list.ts";
import type { LibraryDeps } from "./deps.ts";
import { createEmptyState } from "./empty_state.ts";
import { createResults } from "./file_cards.ts";
import { filterRow, searchInput, select } from "./filters.ts";

const CASES_PER_PAGE = 20;
const SLIDES_PER_PAGE = 24;

export function createHomePage(deps: LibraryDeps): HTMLElement {
  const { store, searches } = deps;
  const [cases, slides] = [searches.create("cases"), searches.create("materials")];
  const find = (): void => {
    const { route, me } = store.state;
    const isOpen = me !== undefined && Object.keys(route).length === 0;
    setVisible(element, isOpen);
    setVisible(create, me?.user !== undefined || me?.administrator === true);
    const onlyLoose = scope.value === "loose";
    setVisible(caseList, !onlyLoose);
    state.disabled = onlyLoose;
    const common = { q: words.value, ...dayPeriod(day.value) };
    const status = { state: state.value, ...(scope.value !== "" && { read: scope.value === "read" }) };
    cases.set(isOpen && !onlyLoose ? { ...common, ...status, person: person.value, limit: CASES_PER_PAGE } : undefined);
    // Only cases have a status.
    const withSlides = isOpen && (onlyLoose || (state.value === "" && scope.value === ""));
    slides.set(withSlides ? { ...common, sender: person.value, kind: "slide", in_case: false, limit: SLIDES_PER_PAGE } : undefined);
  };
  const words = searchInput("Number, description or slide", find);
  const day = h("input", { type: "date", onchange: find });
  const person = searchInput("Anybody", find);
  const state = select({ "": "Any", ...CASE_STATES }, find);
  const scope = select({ "": "All cases", unread: "Unread", read: "Read", loose: "Without a case" }, find);
  const isFiltered = (): boolean => [words, day, person, state, scope].some(({ value }) => value !== "");

  const filters = filterRow({ Search: words, Day: day, Person: person, State: state, Show: scope });
  const caseList = createCaseList(deps, cases, () => (isFiltered() ? "No case matches." : ""));
  const loose = h("div", {}, h("h2", {}, "Slides without a case"), createResults(deps, slides, { layout: "grid" }, () => "None found."));
  const empty = createEmptyState(deps.notices, () => deps.choose());
  const create = actionButton(["New case", () => createCase(deps)]);
  const head = h("div", { class: "library-head" }, h("h1", {}, "Cases"), create);
  const element = h("div", { class: "library-page" }, head, filters, caseList, loose, empty);
  const show = (): void => {
    setVisible(loose, scope.value === "loose" || slides.materials.length > 0 || (slides.problem !== undefined && cases.problem === undefined));
    setVisible(empty, !isFiltered() && [cases, slides].every(({ page, outdated }) => page?.total === 0 && !outdated));
  };
  cases.watch(show);
  slides.watch(show);
  store.watch(["route", "me"], find);
  return element;
}
