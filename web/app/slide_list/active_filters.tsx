// Shows what narrows a list, each with a way to take it back.

import { parameter, parameters, setParameters } from "../router.ts";
import { type ColumnChoice, choiceIn, choiceParameters, filteredColumns, type Query } from "../studies/selection.ts";
import type { Child } from "../ui/controls.tsx";
import { Icon } from "../ui/icons.tsx";
import { type Column, fullTitle } from "./columns.ts";

function describe({ values, from, to }: ColumnChoice): string {
  const parts = values.map((value) => value || "no value");
  if (from) parts.push(`at least ${from}`);
  if (to) parts.push(`at most ${to}`);
  return parts.join(", ");
}

function Removable({ text, removal }: { text: string; removal: Query }): Child {
  return (
    <button type="button" class="active-filter" aria-label={`Remove ${text}`} onClick={() => setParameters(removal)}>
      <span>{text}</span>
      <Icon name="close" />
    </button>
  );
}

export function ActiveFilters({ columns }: { columns: Column[] }): Child {
  const removable = (name: string): Child => {
    const column = columns.find((known) => known.name === name);
    const text = `${column ? fullTitle(column) : name}: ${describe(choiceIn(parameters.value, name))}`;
    return <Removable key={name} text={text} removal={choiceParameters(name, { values: [], from: "", to: "" })} />;
  };
  return (
    <>
      {parameter("filter") && <Removable text={parameter("filter")} removal={{ filter: "" }} />}
      {filteredColumns(parameters.value).map(removable)}
    </>
  );
}
