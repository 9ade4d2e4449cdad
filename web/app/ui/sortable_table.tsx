// A table of values that are all in memory, with search and sorting.

import { useMemo } from "preact/hooks";
import { plural } from "../format.ts";
import { parameter, setParameters } from "../router.ts";
import type { Child } from "./controls.tsx";
import { TextFilter } from "./filters.tsx";
import { type Column, Table } from "./table.tsx";
import { parseNumber } from "./typed_number.ts";

export interface ValueRow {
  id: string;
  cells: string[];
}

/** Numbers come first and empty cells last, in both directions. */
export function sortRows(rows: readonly ValueRow[], column: number, descending: boolean): ValueRow[] {
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  const keyed = rows.map((row) => {
    const text = row.cells[column] ?? "";
    const number = parseNumber(text);
    return { row, text, number: number ?? 0, rank: number !== undefined ? 0 : text !== "" ? 1 : 2 };
  });
  const sign = descending ? -1 : 1;
  keyed.sort((a, b) => a.rank - b.rank || sign * (a.rank === 0 ? a.number - b.number : compare(a.text, b.text)));
  return keyed.map(({ row }) => row);
}

export function ValueTable({ label, titles, rows }: { label: string; titles: readonly string[]; rows: readonly ValueRow[] }): Child {
  const [words, column, descending] = [parameter("find").trim().toLowerCase(), Number(parameter("column") || -1), parameter("descending") !== ""];
  const shown = useMemo(() => sortRows(rows.filter(({ cells }) => cells.some((cell) => cell.toLowerCase().includes(words))), column, descending), [rows, words, column, descending]);
  const columns = titles.map((title, at): Column<ValueRow> => [title, ({ cells }) => cells[at]]);
  const by = (chosen: number): void => setParameters({ column: String(chosen), descending: chosen === column && !descending ? "1" : "" });
  return (
    <div class="stack value-table">
      <div class="table-controls"><TextFilter title="Find" name="find" /><p class="muted" role="status">{plural(shown.length, "row")}</p></div>
      <Table key={words} label={label} columns={columns} source={shown} id={({ id }) => id} empty="No rows." sort={{ column, descending, by }} />
    </div>
  );
}
