// Writes a table as XLSX. Unlike CSV, that tells a spreadsheet program which cells are text.

import writeExcelFile, { type Cell } from "write-excel-file/universal";

export interface TableColumn {
  key: string;
  title: string;
  kind: "boolean" | "integer" | "number" | "date" | "text";
  is_percent?: boolean;
  otherwise: unknown;
}

/** In letters. A date that does not fit is shown as ###. */
const WIDTH = 21;
/** Spreadsheet programs disagree about earlier days. */
const FIRST_YEAR = 1901;
const NUMBER = /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i;
const MOMENT = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d:\d\d))?$/;

export function workbookOf(columns: TableColumn[], rows: string[][]): Promise<Blob> {
  const header = columns.map(({ title }): Cell => ({ value: escaped(title), fontWeight: "bold" }));
  const cells = rows.map((row) => columns.map((column, at) => cellOf(row[at] ?? "", column)));
  const layout = { columns: columns.map(() => ({ width: WIDTH })), stickyRowsCount: 1 };
  return writeExcelFile([header, ...cells], layout).toBlob();
}

/** A value that does not have its column's type stays text. */
function cellOf(text: string, { kind, is_percent: isPercent }: TableColumn): Cell {
  if (text === "") return null;
  if ((kind === "integer" || kind === "number") && NUMBER.test(text)) {
    return isPercent ? { value: Number(text) / 100, type: Number, format: "0.0#%" } : Number(text);
  }
  if (kind === "boolean" && /^(true|false)$/i.test(text)) return text.toLowerCase() === "true";
  const [, day, time] = MOMENT.exec(text) ?? [];
  const moment = new Date(`${day}T${time ?? "00:00:00"}Z`);
  if (kind === "date" && moment.getUTCFullYear() >= FIRST_YEAR) {
    return { value: moment, type: Date, format: time ? "yyyy-mm-dd hh:mm:ss" : "yyyy-mm-dd" };
  }
  return { value: escaped(text), type: String, format: "@" };
}

/** In a workbook, `_x0041_` stands for the letter A. */
function escaped(text: string): string {
  return text.replace(/_(?=x[0-9a-f]{4}_)/gi, "_x005F_");
}
