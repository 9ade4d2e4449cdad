import assert from "node:assert/strict";
import { test } from "node:test";
import type { Api } from "../../app/api/api.ts";
import { fetchAll, serverPages } from "../../app/api/paging.ts";
import { COLUMNS_MAX, decodeText, formatCsv, parseCsv } from "../../app/ui/csv.ts";
import { parseAmount } from "../../app/ui/dialog_fields.tsx";
import { sortRows } from "../../app/ui/sortable_table.tsx";

test("CSV is read with any common separator, line ending and encoding", () => {
  for (const text of ['a,ä\n"1,5",\n', "a;ä\r\n\r\n1,5;", "a\tä\r1,5\t\r", "sep=|\na|ä\n1,5|"]) {
    const utf16 = (): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");
    for (const bytes of [Buffer.from(`\ufeff${text}`), Buffer.from(text, "latin1"), utf16(), utf16().swap16()]) {
      assert.deepEqual(parseCsv(decodeText(bytes)), [["a", "ä"], ["1,5", ""]], text);
    }
  }
  assert.deepEqual(parseCsv(""), []);
});

test("one special letter is read as Excel saves it", () => {
  for (const word of ["ü", "é", "5 µm"]) assert.equal(decodeText(Buffer.from(`a;${word}`, "latin1")), `a;${word}`);
  assert.equal(decodeText(Buffer.from("a;5 µm")), "a;5 µm");
});

test("the header decides the separator", () => {
  assert.deepEqual(parseCsv("a|b\n1,5|2"), [["a", "b"], ["1,5", "2"]]);
  assert.deepEqual(parseCsv("area\n1,5\n2,5\n"), [["area"], ["1,5"], ["2,5"]]);
  assert.deepEqual(parseCsv("\na;b\r\n1,5;2\nTotal"), [["a", "b"], ["1,5", "2"], ["Total"]]);
  assert.deepEqual(parseCsv('"a,\nb,c";d\n1;2'), [["a,\nb,c", "d"], ["1", "2"]]);
  assert.deepEqual(parseCsv("a;b, mm\n1;2,5"), [["a", "b, mm"], ["1", "2,5"]]);
});

test("broken and oversized CSV is rejected with a reason", () => {
  assert.throws(() => parseCsv('a\n"b'), /row 2 is never closed/);
  assert.equal(parseCsv(",".repeat(COLUMNS_MAX - 1))[0]?.length, COLUMNS_MAX);
  assert.throws(() => parseCsv(",".repeat(COLUMNS_MAX)), /more than 500 columns/);
});

test("written CSV keeps texts and numbers, and neutralises formulas", () => {
  const kept = ['say "a;b;c"', "two\nlines", "-1.5e-7", ""];
  assert.equal(formatCsv([kept, ["a;b", "a,b"]]), '\ufeff"say ""a;b;c""","two\nlines",-1.5e-7,\r\n"a;b","a,b"\r\n');
  const formulas = ["=1+1", "-1+A1", "@A1", "\t+A1"];
  assert.deepEqual(parseCsv(formatCsv([kept, formulas]).slice(1)), [kept, formulas.map((text) => `'${text}`)]);
});

test("rows sort by value, with empty cells last", () => {
  const rows = ["", "0.5", "n/a", "-2", "0,25"].map((id) => ({ id, cells: [id] }));
  assert.deepEqual(sortRows(rows, 0, false).map(({ id }) => id), ["-2", "0,25", "0.5", "n/a", ""]);
  assert.deepEqual(sortRows(rows, 0, true).map(({ id }) => id), ["0.5", "0,25", "-2", "n/a", ""]);
});

test("paging goes on after an empty page", async () => {
  const pages = [{ items: [], next_cursor: "1" }, { items: ["a"], next_cursor: "2" }, { items: ["b"] }];
  const api = { get: async (path: string) => pages[Number(/cursor=(\d)/.exec(path)?.[1] ?? 0)] } as Api;
  assert.deepEqual(await serverPages(api, "/list")(), pages[1]);
  assert.deepEqual(await fetchAll(api, "/list"), ["a", "b"]);
});

test("amounts accept a decimal comma, but nothing ambiguous or out of range", () => {
  assert.equal(parseAmount("Hours", "1,5", 3_600, 720), 5_400);
  assert.throws(() => parseAmount("Quota", "1,000", 1e9), /two ways/);
  for (const typed of ["", "0", "-1", "721", "2 h"]) assert.throws(() => parseAmount("Hours", typed, 3_600, 720), /not allowed/);
});
