// A study in the page: from a folder and a sheet to a table of results.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { strFromU8, unzipSync } from "fflate";
import type { Browser, Page } from "playwright-core";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, chooseFiles, download, press, scriptErrors, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { saw, until } from "./waiting.ts";

// Below a title and an empty row, the workbook has this table. Only "Größe" has numbers: the other cells are text.
//   Slide       Patient ID  Sex     Größe  Surgery
//   site-a/001  00123       male    9.5    03/04/2026
//   site-a/002  =2+2        female  20     04/04/2026
//   site-b/001  =1+1        male    10.25  05/04/2026
//   site-b/002  00126       male    1      06/04/2026
//   001         00127       male    3
const SHEET = [...readFileSync("test/page/clinical.xlsx")];

const cluster = new AuthCluster();
const folder = mkdtempSync(join(tmpdir(), "microtome-study-"));
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser();
  await cluster.start(smallSlide());
  await cluster.call("PUT", "/v1/spaces/study", {});
  page = await visit(browser, `${cluster.server}/spaces/study/?view=table`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  rmSync(folder, { recursive: true });
});

function showsRows(...paths: string[]): Promise<void> {
  return until(
    async () =>
      String(
        saw(await page.locator("tbody a").evaluateAll((links) => links.map((link) => link.getAttribute("title")))),
      ) === String(paths.map((path) => `slides/${path}.tif`)),
  );
}

function search(text: string): Promise<void> {
  return page.getByRole("searchbox", { name: "Search" }).fill(text);
}

async function tick(column: string, value: string): Promise<void> {
  await press(page, `Filter by ${column}`);
  await page.getByRole("checkbox", { name: new RegExp(`^${value} `) }).check();
  await press(page, "Done");
}

async function showAll(): Promise<void> {
  await page.goto(`${cluster.server}/spaces/study/?view=table`);
  await page.locator("tbody a").nth(3).waitFor();
}

async function dropSheet(): Promise<void> {
  await page.evaluate((bytes) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([new Uint8Array(bytes)], "clinical.xlsx"));
    window.dispatchEvent(new DragEvent("drop", { dataTransfer }));
  }, SHEET);
}

test("a dropped sheet shows what matches, and becomes columns", async () => {
  const paths = ["site-a/001", "site-a/002", "site-b/001", "site-b/002"];
  for (const [at, path] of paths.entries()) {
    mkdirSync(join(folder, "slides", path, ".."), { recursive: true });
    writeFileSync(join(folder, "slides", `${path}.tif`), smallSlide((at + 1) / 8));
  }
  await page.getByText("No files yet.").waitFor();
  await press(page, "More");
  await chooseFiles(page, "Upload a folder", join(folder, "slides"));
  await showsRows(...paths);
  await dropSheet();
  await page.getByText(/cell E4 has 03\/04\/2026/).waitFor();
  await page.getByLabel("Dates").selectOption("dmy");
  assert.match(await page.getByRole("textbox", { name: "match twice" }).inputValue(), /row 8.*site-a.*site-b/);
  await assertAccessible(page);
  await screenshot(page, "study-attach");
  const { items } = await cluster.call<{ items: { material: { id: string } }[] }>("GET", "/v1/selection?space=study");
  await cluster.call("POST", "/v1/attributes", { materials: [items[0]?.material.id], values: { Sex: "corrected" } });
  await press(page, "Attach to 4 files");
  await page.getByText("Files have changed since this preview").waitFor();
  await page.getByText("Values of “Sex” that change: 1").waitFor();
  await press(page, "Attach to 4 files");
  await page.getByRole("cell", { name: "2026-04-03" }).waitFor();
  await page.locator("tbody img").nth(3).waitFor();
  await assertAccessible(page);
  await screenshot(page, "study-table");
});

test("columns filter and sort, and the address keeps that", async () => {
  await search("Grösse > 2 and sx = male");
  await page.getByText("the nearest is 'Sex'").waitFor();
  await showsRows();
  await search("Größe > 2");
  await showsRows("site-a/001", "site-a/002", "site-b/001");
  await tick("Sex", "male");
  await press(page, "Größe");
  await showsRows("site-a/001", "site-b/001");
  await press(page, "Größe");
  await page.reload();
  await showsRows("site-b/001", "site-a/001");
});

test("the next key follows the selection", async () => {
  const table = page.url();
  const second = await page.locator("tbody a").nth(1).getAttribute("href");
  await page.locator("tbody a").first().click();
  await page.locator(".stepper", { hasText: "1 of 2" }).waitFor();
  await page.keyboard.press("]");
  await page.locator(".stepper", { hasText: "2 of 2" }).waitFor();
  assert.equal(new URL(page.url()).pathname, second);
  await page.goto(table);
});

test("the selection is analysed, and its table has attributes and results", async () => {
  await press(page, "Analyse 2 slides");
  await press(page, "Start the batch");
  await page.locator("[data-state=done]", { hasText: "2 done" }).waitFor();
  await page.goBack();
  await showsRows("site-b/001", "site-a/001");
  await press(page, "More");
  const table = readFileSync(await download(page, "Download table"), "utf8");
  const [header = "", first = "", second = "", ...rest] = table.trim().split("\r\n");
  assert.match(header, /^path,name,case,.*Patient ID,.*Größe,.*tissue\.state,.*tissue\.fraction/);
  assert.match(first, /^slides\/site-a\/001\.tif,.*,00123,male,9\.5,.*,done,/);
  assert.match(second, /^slides\/site-b\/001\.tif,.*,'=1\+1,\w+,10\.25,.*,done,/);
  assert.deepEqual([...rest, ...scriptErrors], []);
});

test("results filter and sort like other columns, and reach a workbook", async () => {
  await showAll();
  await tick("Tissue: Remark", "done");
  await showsRows("site-a/001", "site-b/001");
  await search("tissue.fraction > 1");
  await showsRows();
  await search("tissue.fraction <= 1");
  await showsRows("site-a/001", "site-b/001");
  await press(page, "Filter by Größe");
  await page.getByText("2 numbers from 9.5 to 10.3").waitFor();
  await page.getByLabel("At least").fill("10");
  await press(page, "Done");
  await showsRows("site-b/001");
  await press(page, "Remove Größe: at least 10");
  await showsRows("site-a/001", "site-b/001");
  await screenshot(page, "study-results");
  await press(page, "More");
  const parts = unzipSync(readFileSync(await download(page, "Download for Excel")));
  assert.match(strFromU8(parts["xl/sharedStrings.xml"] ?? new Uint8Array()), /<t>00123<.*<t>=1\+1</s);
  assert.match(strFromU8(parts["xl/worksheets/sheet1.xml"] ?? new Uint8Array()), /<v>10\.25</);
});

test("a column is corrected, and the sheet is undone", async () => {
  await showAll();
  await press(page, "More");
  await press(page, "Types of columns");
  await press(page, "Correct: Größe");
  await page.getByLabel("Texts that mean a missing value").fill("10.25");
  await page.getByRole("button", { name: "Correct", exact: true }).click();
  await page.getByRole("row", { name: "Größe Number 10.25" }).waitFor();
  await assertAccessible(page);
  await screenshot(page, "study-columns");
  await press(page, "Close");
  await page.getByRole("cell", { name: "10.25" }).waitFor({ state: "detached" });
  await press(page, "More");
  await press(page, "Undo the last sheet");
  await page.getByText("has changed 4 files").waitFor();
  await screenshot(page, "study-undo");
  await page.getByRole("button", { name: "Undo", exact: true }).click();
  await page.getByRole("cell", { name: "2026-04-03" }).waitFor({ state: "detached" });
  assert.deepEqual(scriptErrors, []);
});
