import assert from "node:assert/strict";
import { test } from "node:test";
import type { PlotPoint, SelectionRow } from "../../app/api/generated.ts";
import { count } from "../../app/format.ts";
import { allColumns, cellText, fullTitle, isMain, plainTitle, remarkOn } from "../../app/slide_list/columns.ts";
import { groupsOf, isAgainstNumbers } from "../../app/slide_list/plot_groups.ts";
import { Rows } from "../../app/slide_list/rows.ts";
import { conditionOf, filterIn } from "../../app/studies/selection.ts";

test("only a text with a comparison is a filter", () => {
  assert.equal(conditionOf(' H&E "x" in liver '), 'words("H&E ""x"" in liver")');
  assert.equal(conditionOf("Dose (mg/kg) > 5 and Size (mm) <= 2"), '"Dose (mg/kg)" > 5 and "Size (mm)" <= 2');
  for (const typed of ["site in (a, b) and (age > 5)", "not (a = 1)", 'note = "a and b (c) > d"']) {
    assert.equal(conditionOf(typed), typed);
  }
});

test("the address's choices become conditions", () => {
  const address = new URLSearchParams({ "is.case": '["a\\"b",""]', "from.Weight": "9.5", "is.Sex": "male" });
  const expected = '(file.case in ("a""b") or file.case is empty) and ("Weight" >= 9.5)';
  assert.equal(filterIn(address, "Sex"), expected);
  assert.equal(filterIn(address), `${expected} and ("Sex" in ("male"))`);
});

test("a few rounded figures come first, with the reason for a doubt", () => {
  const results = ["state", "fat_mm2", "cells", "h_score", "positive_percent", "warnings"].map((key) => `ihc.${key}`);
  const all = allColumns(["path", "kind", "file.offline", "No. of cuts", ...results], new Set(results));
  const main = all.filter((column) => isMain(column, all));
  const titles = ["Positive %", "H-score", "Cells", "Remark"].map((title) => `Immunostain: ${title}`);
  assert.deepEqual(main.map(fullTitle), [...titles, "No. of cuts"]);
  const cells = { "No. of cuts": "007", "ihc.positive_percent": "28.634019", "ihc.cells": "12345" };
  const row = { cells: { ...cells, "ihc.state": "done", "ihc.warnings": "Too pale." } } as unknown as SelectionRow;
  assert.deepEqual(
    main.map((column) => cellText(row, column)),
    ["28.6", "", count(12_345), "Too pale.", "007"],
  );
  assert.equal(remarkOn({ ...row, cells: { "ihc.state": "error", "ihc.reason": "full" } }, "ihc"), "Failed: full");
  assert.deepEqual(["nuclei_per_mm2", "area_um2"].map(plainTitle), ["Nuclei per mm²", "Area µm²"]);
});

test("groups ignore letter case, and many numbers make an axis", () => {
  const point = (x: string, y: number): PlotPoint => ({ material: "m", path: "", x, y });
  const groups = groupsOf([point("", 1), point("b", 2), point("B", 5), point("a", 0)]);
  assert.deepEqual(
    groups.map(({ name, median }) => `${name} ${median}`),
    ["a 0", "b 3.5", " 1"],
  );
  const numbers = [1, 2, 3, 4, 5, 6, 7].map((x) => ({ ...point(String(x), 0), x_number: x }));
  assert.deepEqual([numbers, numbers.slice(1)].map(isAgainstNumbers), [true, false]);
});

test("rows that were passed are not loaded, and an old response does not undo a typed value", async () => {
  const offsets: unknown[] = [];
  let stored = "old";
  const get = async <T>(path: string): Promise<T> => {
    offsets.push(/offset=(\d+)/.exec(path)?.[1]);
    return { total: 100_000, items: [{ material: { id: "m" }, cells: { Score: stored } }] } as T;
  };
  const rows = new Rows({ get }, {});
  const first = rows.refresh();
  for (const start of [500, 900, 70_000]) rows.want(start, start + 30);
  await first;
  assert.deepEqual(offsets, ["0", "70000"]);
  const again = rows.refresh();
  stored = "new";
  rows.setCell("m", "Score", "new");
  await again;
  assert.equal(rows.at(70_000)?.cells["Score"], "new");
});
