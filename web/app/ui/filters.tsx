// Controls that narrow and sort a list. Their values are in the address, so they survive a reload and can be sent.

import { parameter, setParameters } from "../router.ts";
import type { Child } from "./controls.tsx";
import { Labelled, SearchBox, SearchInput, Select } from "./fields.tsx";

export function TextFilter({ title, name, ...rest }: { title: string; name: string; placeholder?: string; list?: string }): Child {
  return <Labelled title={title}><SearchInput value={parameter(name)} find={(words) => setParameters({ [name]: words })} {...rest} /></Labelled>;
}

export function DayFilter({ title, name }: { title: string; name: string }): Child {
  return <Labelled title={title}><input type="date" value={parameter(name)} onChange={(event) => setParameters({ [name]: event.currentTarget.value })} /></Labelled>;
}

export function ChoiceFilter({ title, name, options }: { title: string; name: string; options: Record<string, string> }): Child {
  return <Labelled title={title}><Select options={options} value={parameter(name)} choose={(key) => setParameters({ [name]: key })} /></Labelled>;
}

/** Filters a list that is all in memory by words and kind. Returns the matches, and the controls with a count for each kind. */
export function filterItems<T>(items: readonly T[], placeholder: string, textOf: (item: T) => unknown[], kindOf?: (item: T) => string): [T[], Child] {
  const [words, chosen] = [parameter("q").toLowerCase().split(/\s+/), parameter("kind")];
  const matching = items.filter((item) => words.every((word) => textOf(item).join(" ").toLowerCase().includes(word)));
  const ofKind = (kind: string): T[] => matching.filter((item) => kind === "" || kindOf?.(item) === kind);
  const button = (kind: string): Child => (
    <button key={kind} aria-pressed={kind === chosen} onClick={() => setParameters({ kind })}>{kind || "All"}<span class="count">{ofKind(kind).length}</span></button>
  );
  const controls = (
    <div class="filter">
      <SearchBox placeholder={placeholder} value={parameter("q")} find={(q) => setParameters({ q })} />
      {kindOf && <div class="filter-buttons" role="group" aria-label="Filter">{[...new Set(["", chosen, ...matching.map(kindOf)])].sort().map(button)}</div>}
    </div>
  );
  return [ofKind(chosen), controls];
}
