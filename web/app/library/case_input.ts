// A form field that chooses one case out of any number.

import type { Api } from "../api/api.ts";
import type { Case } from "../api/generated.ts";
import { inputProblem, problemText } from "../api/problem.ts";
import { h } from "../dom.ts";
import { LabelledControl } from "../forms/field.ts";
import type { Input } from "../forms/dialog_fields.ts";
import { LiveSearch } from "../live/live_search.ts";
import { searchInput } from "./filters.ts";

const LISTED_MAX = 20;
const NO_CASE = "none";

/** Reads as null if the file is to leave its `current` case without joining another. */
export function caseInput(api: Api, current: string | undefined): Input<Case | null> {
  const search = new LiveSearch(api, "cases");
  const find = (): void => search.set({ q: words.value, limit: LISTED_MAX });
  const words = searchInput("Number or description", find);
  const list = h("select", { size: 6 });
  const field = new LabelledControl(list, "Case", `The ${LISTED_MAX} latest matches are listed`);
  const cases = (): Case[] => (search.page?.items ?? []).map((found) => found.case).filter(({ id }) => id !== current);
  search.watch(() => {
    // Ends the retries once the dialog is closed.
    if (search.problem && !list.isConnected) return search.set(undefined);
    const chosen = list.value;
    list.replaceChildren(...cases().map(({ id, name, description }) => h("option", { value: id }, name, description && ` · ${description}`)));
    if (current !== undefined) list.append(h("option", { value: NO_CASE }, "No case"));
    list.value = chosen;
    field.setError(search.problem && problemText(search.problem));
  });
  find();
  const read = (): Case | null => {
    const chosen = list.value === NO_CASE ? null : cases().find(({ id }) => id === list.value);
    if (chosen === undefined) throw inputProblem("Case", "none is chosen", "Choose one from the list, or create it first.");
    return chosen;
  };
  return { element: h("div", { class: "action-list" }, new LabelledControl(words, "Find a case").element, field.element), read };
}
