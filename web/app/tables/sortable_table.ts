// A table of values that are all in memory, with search and sorting.

import { localPages } from "../api/paging.ts";
import { h, setText } from "../dom.ts";
import { plural } from "../format.ts";
import { LabelledControl } from "../forms/field.ts";
import { parseNumber } from "./csv.ts";
import { type Column, Table } from "./table.ts";

export interface ValueRow {
  id: string;
  cells: string[];
  /** Where the first cell leads. */
  link?: string;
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

export function valueTable(label: string, titles: readonly string[], rows: readonly ValueRow[]): HTMLElement {
  let shown = rows;
  const columns = titles.map((title, index): Column<ValueRow> => [
    title,
    ({ cells, link }) => (index === 0 && link ? h("a", { href: link }, cells[0]) : cells[index]),
  ]);
  const table = new Table({ label, columns, source: localPages(() => shown), key: ({ id }) => id, empty: "No rows." });
  const search = h("input", { type: "search" });
  const order = h("select", {}, ...["Original order", ...titles].map((title) => h("option", {}, title)));
  const descending = h("input", { type: "checkbox" });
  const total = h("p", { class: "muted", role: "status" }, plural(rows.length, "row"));
  const update = (): void => {
    const text = search.value.trim().toLowerCase();
    shown = rows.filter(({ cells }) => cells.some((cell) => cell.toLowerCase().includes(text)));
    if (order.selectedIndex > 0) shown = sortRows(shown, order.selectedIndex - 1, descending.checked);
    else if (descending.checked) shown = shown.toReversed();
    setText(total, plural(shown.length, "row"));
    void table.reload([]);
  };
  const controls = h(
    "div",
    { class: "table-controls", oninput: update },
    new LabelledControl(search, "Find").element,
    new LabelledControl(order, "Sort by").element,
    new LabelledControl(descending, "Descending").element,
    total,
  );
  return h("div", { class: "stack value-table" }, controls, table.element);
}
