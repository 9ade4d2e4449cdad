// Selects the inputs of an analysis: single slides, the slides of a case, or the files of a space.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { FoundCase, FoundMaterial } from "../../api/generated.ts";
import { inputProblem } from "../../api/problem.ts";
import { findCases, findMaterials } from "../../api/search.ts";
import type { Page, Space } from "../../api/types.ts";
import { count, dotted, fileSize, plural } from "../../format.ts";
import { api, names, store } from "../../services.ts";
import { Button, type Child } from "../../ui/controls.tsx";
import { useSending } from "../../ui/dialog.tsx";
import { Labelled, SearchBox } from "../../ui/fields.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { caseName, caseNameOf, fileName, namesHidden } from "../../ui/privacy.ts";

/** The most inputs of a run or batch. */
const INPUTS_MAX = 1_000;
const TOO_MANY = `At most ${count(INPUTS_MAX)} slides can be analysed at once.`;
/** Further ones are found by searching. */
const [SLIDES_LISTED_MAX, CASES_LISTED_MAX] = [100, 20];
/** Everybody may read it, and it exists before its first file. */
const PUBLIC = "public";
/** Id of the list that suggests spaces. */
export const SPACE_LIST = "spaces";

export function SpaceSuggestions(): Child {
  const spaces = useLoad(() => api.get<Page<Space>>("/v1/spaces"), []).value?.items.map(({ name }) => name) ?? [];
  return <datalist id={SPACE_LIST}>{[...new Set([PUBLIC, ...spaces])].map((name) => <option value={name} />)}</datalist>;
}

export function FolderPicker(): Child {
  return (
    <div class="field-pair">
      <Labelled title="Space"><input name="space" defaultValue={PUBLIC} list={SPACE_LIST} autocomplete="off" /></Labelled>
      <Labelled title="Name begins with"><input name="prefix" placeholder="All files" autocomplete="off" /></Labelled>
      <Labelled title="Filter"><input name="filter" placeholder="stain = HE and age >= 50" autocomplete="off" /></Labelled>
    </div>
  );
}

async function findInputs(q: string, limit: number): Promise<{ items: FoundMaterial[]; total: number }> {
  const [slides, others] = await Promise.all([findMaterials(api, { kind: "slide", q, limit }), findMaterials(api, { kind: "other", q, limit })]);
  const files = others.items.filter(({ material }) => !store.state.pipelines?.some((pipeline) => pipeline.package === material.id));
  return { items: [...slides.items, ...files], total: slides.total + others.total - (others.items.length - files.length) };
}

/** Tells namesakes apart. */
function placeOf(item: FoundMaterial): string {
  const { space, key = "" } = item.material;
  const name = caseNameOf(item);
  if (name !== undefined) return name;
  if (space === undefined || namesHidden.value) return fileSize(item.material);
  return [space, ...key.split("/").slice(0, -1)].join(" / ");
}

export function SlidePicker({ chosen, choose }: { chosen: string[]; choose: (ids: string[]) => void }): Child {
  const [words, find] = useState("");
  const { value, last: { items, total } = { items: [], total: 0 }, error } = useLoad(() => findInputs(words, SLIDES_LISTED_MAX), [words]);
  const sending = useSending();
  const found = new Map(items.map((item) => [item.material.id, item]));
  // What is chosen comes first, but a row does not move when it is ticked.
  const ids = useMemo(() => [...new Set([...(words ? [] : chosen), ...found.keys()])].slice(0, SLIDES_LISTED_MAX), [items]);
  const hasAll = total > 0 && chosen.length >= total && items.every(({ material }) => chosen.includes(material.id));
  const set = (some: string[], isChosen: boolean): void => choose(isChosen ? [...new Set([...chosen, ...some])] : chosen.filter((id) => !some.includes(id)));
  const toggleAll = async (): Promise<void> => {
    if (total > INPUTS_MAX) throw inputProblem("Too many", plural(total, "slide"), `${TOO_MANY} Narrow the search.`);
    set((items.length === total ? items : (await findInputs(words, INPUTS_MAX)).items).map(({ material }) => material.id), !hasAll);
  };
  const row = (id: string, item = found.get(id)): Child => (
    <label key={id} class="picker-row">
      <input type="checkbox" value={id} checked={chosen.includes(id)} onChange={(event) => set([id], event.currentTarget.checked)} />
      <span class="card-name">{fileName(item?.material ?? { id, name: names.of(id) })}</span>
      <span class="muted">{item && placeOf(item)}</span>
    </label>
  );
  const note = dotted(total === 0 && "No matches", `${plural(chosen.length, "slide")} selected`, total > SLIDES_LISTED_MAX && `the first ${SLIDES_LISTED_MAX} of ${count(total)} are listed`);
  return (
    <div class="picker">
      <div class="picker-head">
        <SearchBox placeholder="Name, case or sender" aria-label="Slides with this name" value={words} find={find} />
        <Button disabled={!value?.total} onClick={() => sending.send(toggleAll)}>{hasAll ? "Deselect these" : words && value ? `All ${count(total)} with this name` : "All"}</Button>
      </div>
      <div class="picker-rows">{ids.map((id) => row(id))}</div>
      <p class="muted" aria-live="polite">{error ?? sending.error ?? (value ? note : "Searching")}</p>
    </div>
  );
}

export function CasePicker({ choose }: { choose: (ids: string[]) => void }): Child {
  const [{ words, id }, set] = useState({ words: "", id: "" });
  const cases = useLoad(() => findCases(api, { q: words, limit: CASES_LISTED_MAX }), [words]);
  const { value: slides, error } = useLoad(() => (id ? findMaterials(api, { kind: "slide", case: id, limit: INPUTS_MAX }) : undefined), [id]);
  useLayoutEffect(() => choose(slides && slides.total <= INPUTS_MAX ? slides.items.map(({ material }) => material.id) : []), [slides]);
  const row = (found: FoundCase): Child => (
    <label key={found.case.id} class="picker-row">
      <input type="radio" name="case" checked={found.case.id === id} onChange={() => set({ words, id: found.case.id })} />
      <span class="card-name">{caseName(found.case)}</span>
      <span class="muted">{plural(found.slide_count, "slide")}</span>
    </label>
  );
  const note = slides && (slides.total > INPUTS_MAX ? `${TOO_MANY} Choose some under “Slides”.` : `${plural(slides.total, "slide")} selected. Slides that are added later are not included.`);
  return (
    <div class="picker">
      <div class="picker-head"><SearchBox placeholder="Number or description" aria-label="Find a case" value={words} find={(words) => set({ words, id: "" })} /></div>
      <div class="picker-rows" role="radiogroup" aria-label="Cases">{cases.value?.items.map(row)}</div>
      <p class="muted" aria-live="polite">{error ?? cases.error ?? note ?? (cases.value?.total === 0 ? "No case matches." : `Choose a case. The latest ${CASES_LISTED_MAX} matches are listed.`)}</p>
    </div>
  );
}
