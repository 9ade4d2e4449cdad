// A table that shows one page of a list, with buttons for each row.

import { useLayoutEffect, useState } from "preact/hooks";
import { pageOf, type PageSource } from "../api/paging.ts";
import { ActionButtons, type Actions, Pending } from "./actions.tsx";
import { Button, type Child } from "./controls.tsx";
import { useLive } from "./hooks.ts";

export type Column<T> = readonly [title: string, cell: (item: T) => Child];

export interface TableOptions<T> {
  label: string;
  /** The rows, or where their pages come from. Give the table a new `key` to return to the first page. */
  source: readonly T[] | PageSource<T>;
  id: (item: T) => string;
  /** The first column names the row. */
  columns: readonly Column<T>[];
  /** Shown if there are no rows. */
  empty: string;
  actions?: (item: T) => Actions;
  everyMs?: number;
  sort?: { column: number; descending: boolean; by: (column: number) => void };
}

export function Table<T>({ label, source, id, columns, empty, actions, everyMs, sort }: TableOptions<T>): Child {
  const [cursors, setCursors] = useState<string[]>([]);
  const loaded = useLive(() => (typeof source === "function" ? source(cursors.at(-1)) : undefined), [cursors], everyMs);
  const page = typeof source === "function" ? loaded.value : pageOf(source, cursors.at(-1));
  const { items, next_cursor: next } = page ?? loaded.last ?? {};
  useLayoutEffect(() => void (page?.items.length === 0 && cursors.length > 0 && setCursors(cursors.slice(0, -1))));
  if (!items) return <Pending of={loaded} />;
  const heading = ([title]: Column<T>, at: number): Child => (
    <th scope="col" aria-sort={sort?.column !== at ? undefined : sort.descending ? "descending" : "ascending"}>
      {sort ? <button type="button" onClick={() => (sort.by(at), setCursors([]))}>{title}</button> : title}
    </th>
  );
  const row = (item: T): Child => (
    <tr key={id(item)}>
      {columns.map(([title, cell]) => <td data-title={title}>{cell(item)}</td>)}
      {actions && <td><ActionButtons of={actions(item)} subject={String(columns[0]?.[1](item))} /></td>}
    </tr>
  );
  return (
    <div class="data-table">
      {items.length === 0 ? <p class="muted" role="status">{empty}</p> : (
        <div class="table-scroll" tabindex={0} role="group" aria-label={label}>
          <table aria-label={label} class={actions && "with-actions"}>
            <thead><tr>{columns.map(heading)}{actions && <th scope="col">Actions</th>}</tr></thead>
            <tbody>{items.map(row)}</tbody>
          </table>
        </div>
      )}
      {(cursors.length > 0 || next !== undefined) && (
        <div class="pager">
          <Button aria-disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>Previous</Button>
          <span aria-live="polite">{page ? `Page ${cursors.length + 1}` : "Loading …"}</span>
          <Button aria-disabled={next === undefined} onClick={() => page && next !== undefined && setCursors([...cursors, next])}>Next</Button>
        </div>
      )}
    </div>
  );
}
