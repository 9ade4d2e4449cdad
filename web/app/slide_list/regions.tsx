// A list as a table with a row for each analysed region.

import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import type { Run } from "../api/analysis_types.ts";
import type { SelectionRow } from "../api/generated.ts";
import { readUntil } from "../api/json_lines.ts";
import { fetchAll } from "../api/paging.ts";
import { COLLATOR } from "../files/slide_names.ts";
import { dotted, plural } from "../format.ts";
import { parameter, setParameters } from "../router.ts";
import { fragmentOfRun } from "../runs/result_link.ts";
import { api, store } from "../services.ts";
import { type Query, withQuery } from "../studies/selection.ts";
import { type TableLine, tableQuery } from "../studies/table_download.ts";
import { Pending } from "../ui/actions.tsx";
import { Button, type Child } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { chooseColumns, shownColumns } from "./column_choice.tsx";
import { allColumns, analysisTitle, type Column, cellOf, fullTitle } from "./columns.ts";
import { REGION, REGION_CLASS, type RegionRow, type RegionTable, regionTable } from "./region_rows.ts";
import { useDrawnPart, useRememberedPlace, useViewport } from "./scrolling.ts";
import { pathInList } from "./slide_link.tsx";
import { PlainCell, ROW_HEIGHT, ROW_STYLE } from "./table.tsx";
import { isPlainClick, openWithin } from "./walk.ts";

const NAME_COLUMN: Column = { name: "path", kind: "own", title: "Region" };

/** The server does not filter a batch's table. */
async function matchingSlides({ batch, filter }: Query): Promise<Set<string> | undefined> {
  if (!batch || !filter) return undefined;
  const rows = await fetchAll<SelectionRow>(api, withQuery("/v1/selection", { batch, filter }));
  return new Set(rows.map(({ material }) => material.id));
}

async function loadRegions(selection: Query, signal: AbortSignal): Promise<RegionTable> {
  const matching = await matchingSlides(selection);
  const body = await api.stream(withQuery("/v1/table", { ...tableQuery(selection), described: "true" }), signal);
  const lines: Record<string, unknown>[] = [];
  const { columns } = await readUntil(body, ({ row, end }: TableLine) => {
    if (row?.["region"] && (!matching || matching.has(String(row["input"])))) lines.push(row);
    return end;
  });
  const batch = store.state.batches?.find(({ id }) => id === selection["batch"]);
  return regionTable(lines, columns, batch?.pipeline ?? "");
}

export function Regions({ selection, version }: { selection: Query; version: string }): Child {
  const abort = useMemo(() => new AbortController(), [selection, version]);
  useLayoutEffect(() => () => abort.abort(), [abort]);
  const loaded = useLoad(() => loadRegions(selection, abort.signal), [abort]);
  if (!loaded.last) return <Pending of={loaded} />;
  if (loaded.last.rows.length === 0) return <p class="list-message">No region of these slides has been analysed.</p>;
  return <RegionsTable table={loaded.last} selection={selection} />;
}

function compareCells(one: string, other: string): number {
  const difference = Number(one) - Number(other);
  return Number.isNaN(difference) ? COLLATOR.compare(one, other) : difference;
}

/** Empty cells come last. The order has its own parameters, because the server sorts only slides. */
function inOrder(rows: RegionRow[], column: string, isDescending: boolean): RegionRow[] {
  const filled = rows.filter((row) => cellOf(row, column) !== "");
  filled.sort(
    (one, other) =>
      compareCells(cellOf(one, column), cellOf(other, column)) ||
      COLLATOR.compare(cellOf(one, REGION), cellOf(other, REGION)),
  );
  if (isDescending) filled.reverse();
  return [...filled, ...rows.filter((row) => cellOf(row, column) === "")];
}

function RegionsTable({ table, selection }: { table: RegionTable; selection: Query }): Child {
  const sort = parameter("region_sort") || NAME_COLUMN.name;
  const isDescending = parameter("region_descending") !== "";
  const rows = useMemo(() => inOrder(table.rows, sort, isDescending), [table, sort, isDescending]);
  const scroller = useRef<HTMLDivElement>(null);
  const { indexes, above, below } = useDrawnPart({ total: rows.length }, useViewport(scroller), ROW_HEIGHT);
  useRememberedPlace(scroller, true);
  const names = table.names.filter((name) => name !== REGION && name !== REGION_CLASS);
  const offered = allColumns(names, table.results);
  const columns = shownColumns(offered);
  const heading = (column: Column): Child => {
    const isSorted = column.name === sort;
    const direction = isDescending ? "descending" : "ascending";
    const order = { region_sort: column.name, region_descending: isSorted && !isDescending ? "true" : "" };
    return (
      <th key={column.name} scope="col" class={column.kind} aria-sort={isSorted ? direction : undefined}>
        <div>
          <button type="button" title={fullTitle(column)} onClick={() => setParameters(order)}>
            {column.analysis && <small>{analysisTitle(column.analysis)} </small>}
            {column.title}
          </button>
        </div>
      </th>
    );
  };
  const line = (index: number): Child => {
    const row = rows[index];
    if (!row) return null;
    return (
      <tr key={index} aria-rowindex={index + 2} style={ROW_STYLE}>
        <td>
          <RegionLink row={row} selection={selection} />
        </td>
        {columns.map((column) => (
          <PlainCell key={column.name} row={row} column={column} />
        ))}
      </tr>
    );
  };
  return (
    <>
      <div class="list-status">
        <p role="status">{plural(rows.length, "region")}</p>
        <Button onClick={() => chooseColumns(offered)}>Columns of regions</Button>
      </div>
      <div ref={scroller} class="list-scroller slide-table region-table">
        <table aria-label="Regions" aria-rowcount={rows.length + 1}>
          <thead>
            <tr>{[NAME_COLUMN, ...columns].map(heading)}</tr>
          </thead>
          <tbody>
            {above > 0 && <tr key="above" style={{ height: `${above}px` }} />}
            {indexes.map(line)}
            {below > 0 && <tr key="below" style={{ height: `${below}px` }} />}
          </tbody>
        </table>
      </div>
    </>
  );
}

function RegionLink({ row, selection }: { row: RegionRow; selection: Query }): Child {
  const open = (event: MouseEvent): void => {
    if (!isPlainClick(event)) return;
    event.preventDefault();
    attempt(async () => openWithin(selection, row.slide, fragmentOfRun(await api.get<Run>(`/v1/runs/${row.run}`))));
  };
  const slide = pathInList(row, selection) || cellOf(row, "name");
  return (
    <div class="name-cell">
      <a class="slide-link" href={`/view/${row.slide}`} onClick={open}>
        <span class="slide-name">{cellOf(row, REGION)}</span>
        <span class="slide-detail">{dotted(slide, cellOf(row, REGION_CLASS))}</span>
      </a>
    </div>
  );
}
