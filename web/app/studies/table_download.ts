// Saves the table of a selection or a batch as CSV or XLSX.

import { readUntil } from "../api/json_lines.ts";
import { capitalise, percent, plural } from "../format.ts";
import { saveBlob } from "../live/downloads.ts";
import { api } from "../services.ts";
import { notices } from "../ui/notices.tsx";
import { type Query, withQuery } from "./selection.ts";
import type { TableColumn } from "./workbook.ts";

type Row = Record<string, unknown>;

export interface TableLine {
  progress?: number;
  row?: Row;
  end?: { columns: TableColumn[]; notes: string[] };
}

/** The table of a list. A batch's is always whole. */
export function tableQuery({ space = "", prefix = "", filter = "", batch }: Query): Query {
  return batch === undefined ? { space, prefix, filter, newest: "true" } : { batches: batch };
}

/** Which rows of the server's table are saved. */
export type RowKind = "all" | "slides" | "regions";

/** A slide that was analysed only in regions keeps those rows, because it has no other. */
function rowsOfKind(rows: Row[], kind: RowKind): Row[] {
  if (kind === "all") return rows;
  if (kind === "regions") return rows.filter((row) => row["region"]);
  const whole = new Set(rows.filter((row) => !row["region"]).map((row) => row["input"]));
  return rows.filter((row) => !row["region"] || !whole.has(row["input"]));
}

function notesOnRegions(all: Row[], saved: Row[]): string[] {
  const notes: string[] = [];
  const leftOut = all.length - saved.length;
  if (leftOut > 0) notes.push(`left out: ${plural(leftOut, "row")} of regions. Download those from the view Regions`);
  const slides = new Set(saved.map((row) => row["input"]));
  if (slides.size < saved.length) notes.push("a slide that was analysed only in regions has a row for each");
  return notes;
}

export async function downloadTable(
  query: Query,
  name: string,
  format: "csv" | "xlsx" = "csv",
  kind: RowKind = "all",
): Promise<void> {
  const all: Row[] = [];
  const body = await api.stream(withQuery("/v1/table", { ...query, described: "true" }), new AbortController().signal);
  const { columns, notes } = await readUntil(body, (line: TableLine) => {
    if (line.row) all.push(line.row);
    if (line.progress !== undefined) notices.show(`Making the table: ${percent(line.progress)}`, "plain", "table");
    return line.end;
  }).finally(() => notices.hide("table"));
  const rows = rowsOfKind(all, kind);
  if (kind === "slides") notes.push(...notesOnRegions(all, rows));
  const cells = rows.map((row) => columns.map(({ key, otherwise }) => textOf(row[key] ?? otherwise ?? "")));
  if (format === "xlsx") {
    const { workbookOf } = await import("./workbook.ts");
    saveBlob(await workbookOf(columns, cells), `${name}.xlsx`);
  } else {
    const { formatCsv } = await import("../ui/csv.ts");
    saveBlob(new Blob([formatCsv([columns.map(({ title }) => title), ...cells])], { type: "text/csv" }), `${name}.csv`);
  }
  if (notes.length > 0) notices.show(`${notes.map(capitalise).join(". ")}.`, "warn", "table");
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}
