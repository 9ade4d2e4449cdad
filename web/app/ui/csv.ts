// Reads and writes CSV as spreadsheet programs save it. Import it on demand, because few visits need its library.
//
// The browser decodes the text, by the rule of the crate `text`. No detector chooses the encoding: `chardet` and
// `jschardet` misread a quarter of short Western tables, such as those with "5 µm".

import Papa from "papaparse";
import { inputProblem } from "../api/problem.ts";
import { isNumber } from "./typed_number.ts";

export const COLUMNS_MAX = 500;
/** Those of the crate `sheet`. Of equally good ones the first is taken. */
const SEPARATORS = ["\t", ";", ",", "|"];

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
  const text = source.slice(declared?.[0].length ?? 0).replace(/\r\n?/g, "\n");
  const delimiter = declared?.[1] ?? guessSeparator(text);
  const { data: rows, errors } = Papa.parse<string[]>(text, { delimiter, newline: "\n", skipEmptyLines: true });
  const [error] = errors;
  if (error) throw unreadable(`a quotation mark in row ${(error.row ?? 0) + 1} is never closed, or text follows it`);
  if (rows.some((row) => row.length > COLUMNS_MAX)) throw unreadable(`it has more than ${COLUMNS_MAX} columns`);
  return rows;
}

/** Looks only at the header, because a decimal comma in the rows below would split a single column. */
function guessSeparator(text: string): string {
  const header = /(?:"[^"]*"|[^\n])+/.exec(text.slice(0, 65_536))?.[0] ?? "";
  const { meta, errors } = Papa.parse(header, { delimitersToGuess: SEPARATORS });
  return errors.some(({ type }) => type === "Delimiter") ? "\t" : meta.delimiter;
}

export function unreadable(reason: string): Error {
  return inputProblem("The table cannot be shown", reason, "Download the file to open it in another program.");
}

/** The byte order mark makes Excel read UTF-8. */
export function formatCsv(rows: readonly (readonly string[])[]): string {
  // Excel splits a cell without quotes at the separator of its country.
  const quotes = (cell: string): boolean => /[;\t]/.test(cell);
  return `\ufeff${rows.map((row) => `${Papa.unparse([row.map(guardFormula)], { quotes })}\r\n`).join("")}`;
}

/** An apostrophe keeps spreadsheets from running a name as a formula. */
function guardFormula(text: string): string {
  return /^\s*[=+\-@]/.test(text) && !isNumber(text) ? `'${text}` : text;
}
