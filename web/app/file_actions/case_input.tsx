// A form field that chooses one case out of any number.

import { signal } from "@preact/signals";
import type { Case } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { findCases } from "../api/search.ts";
import { dotted } from "../format.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import type { Input } from "../ui/dialog_fields.tsx";
import { Labelled, SearchInput } from "../ui/fields.tsx";
import { useLoad } from "../ui/hooks.ts";

const LISTED_MAX = 20;
const NO_CASE = "none";

/** Reads as null if the files are to leave their cases without joining another. */
export function caseInput(mayLeave: boolean): Input<Case | null> {
  const [words, chosen] = [signal(""), signal("")];
  let cases: Case[] = [];
  function Chooser(): Child {
    const { last, error } = useLoad(() => findCases(api, { q: words.value, limit: LISTED_MAX }), [words.value]);
    cases = last?.items.map((found) => found.case) ?? [];
    return (
      <>
        <Labelled title="Find a case"><SearchInput placeholder="Number or description" value={words.value} find={(typed) => (words.value = typed)} /></Labelled>
        <Labelled title="Case" hint={`The ${LISTED_MAX} latest matches are listed`} error={error}>
          <select size={6} value={chosen.value} onChange={(event) => (chosen.value = event.currentTarget.value)}>
            {cases.map(({ id, name, description }) => <option key={id} value={id}>{dotted(name, description)}</option>)}
            {mayLeave && <option value={NO_CASE}>No case</option>}
          </select>
        </Labelled>
      </>
    );
  }
  const read = (): Case | null => {
    const found = chosen.value === NO_CASE ? null : cases.find(({ id }) => id === chosen.value);
    if (found === undefined) throw inputProblem("Case", "none is chosen", "Choose one from the list, or create it first.");
    return found;
  };
  return { element: <Chooser />, read };
}
