// Reads and writes CSV as spreadsheet programs save it.

import { inputProblem } from "../api/problem.ts";

export const COLUMNS_MAX = 500;
const SEPARATORS = ["\t", ";", ","];
const NUMBER = /^[+-]?(\d+([.,]\d*)?|[.,]\d+)(e[+-]?\d+)?$/i;

/** Accepts UTF-8, UTF-16 with a byte order mark, and Windows-1252. */
export function decodeText(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}

/** Skips empty lines. The separator is the one that a `sep=` line names, or the commonest in the first row. */
export function parseCsv(source: string): string[][] {
  const declared = /^sep=(.)\r?\n/i.exec(source);
  const text = source.slice(declared?.[0].length ?? 0);
  const separator = declared?.[1] ?? guessSeparator(text);
  const rows: string[][] = [];
  let row: string[] = [];
  for (let at = 0; at <= text.length; at += 1) {
    let quoted = "";
    if (text[at] === '"') {
      const end = closingQuote(text, at);
      if (end < 0) throw unreadable(`a quotation mark in row ${rows.length + 1} is never closed`);
      quoted = text.slice(at + 1, end).replaceAll('""', '"');
      at = end + 1;
    }
    const start = at;
    while (at < text.length && text[at] !== separator && text[at] !== "\n" && text[at] !== "\r") at += 1;
    row.push(quoted + text.slice(start, at));
    if (row.length > COLUMNS_MAX) throw unreadable(`it has more than ${COLUMNS_MAX} columns`);
    if (text[at] === separator) continue;
    if (row.length > 1 || row[0] !== "") rows.push(row);
    row = [];
  }
  return rows;
}

function closingQuote(text: string, opening: number): number {
  let at = text.indexOf('"', opening + 1);
  while (at >= 0 && text[at + 1] === '"') at = text.indexOf('"', at + 2);
  return at;
}

function guessSeparator(text: string): string {
  const header = /[^\r\n]+/.exec(text.slice(0, 65_536).replace(/"[^"]*"/g, "x"))?.[0] ?? "";
  const counts = SEPARATORS.map((separator) => header.split(separator).length);
  return SEPARATORS[counts.indexOf(Math.max(...counts))] ?? ",";
}

export function unreadable(reason: string): Error {
  return inputProblem("The table cannot be shown", reason, "Download the file to open it in another program.");
}

/** Accepts a decimal point or a decimal comma. */
export function parseNumber(text: string): number | undefined {
  return NUMBER.test(text.trim()) ? Number(text.replace(",", ".")) : undefined;
}

/** The byte order mark makes Excel read UTF-8. */
export function formatCsv(rows: readonly (readonly string[])[]): string {
  return `\ufeff${rows.map((row) => `${row.map(formatCell).join(",")}\r\n`).join("")}`;
}

function formatCell(text: string): string {
  // An apostrophe keeps spreadsheets from running a name as a formula.
  const safe = /^\s*[=+\-@]/.test(text) && !NUMBER.test(text) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
