// A whole study without a terminal: from a served folder and a sheet with a row for each animal, to a table.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { SelectionPage } from "../../app/api/generated.ts";
import { parseCsv } from "../../app/ui/csv.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { type Server, serveFolder } from "./launcher.ts";
import { assertAccessible, CANVAS, chooseFiles, download, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { makeTiff } from "./tiled_slide_generator.ts";
import { saw, until } from "./waiting.ts";

const ANIMALS = { M1: "control", M2: "treated", M3: "Control", M10: "treated" };
const LIVERS = Object.keys(ANIMALS).map((animal) => `${animal}_liver.svs`);
const SHEET = `Animal,Group,Dose (mg/kg),Notes\n${Object.entries(ANIMALS)
  .map(([animal, group], at) => `${animal},${group},${group === "treated" ? 10 : 0},${at === 1 ? "fold at edge" : ""}`)
  .join("\n")}\n`;

const folder = mkdtempSync(join(tmpdir(), "microtome-list-"));
let program: Server;
let server: string;
let browser: Browser;
let page: Page;

function writeSlides(): void {
  for (const [nth, organ] of ["liver", "skin"].entries()) {
    mkdirSync(join(folder, "mice", organ), { recursive: true });
    for (const [at, animal] of Object.keys(ANIMALS).entries()) {
      const right = animal === "M10" ? 900 : 400 + 20 * at;
      const isTissue = (x: number, y: number): boolean => x > 200 && x < right && y > 200 && y < 800 + nth;
      writeFileSync(join(folder, "mice", organ, `${animal}_${organ}.svs`), makeTiff({ isTissue, mpp: 2 }));
    }
  }
}

async function selection(query = ""): Promise<SelectionPage> {
  const response = await fetch(`${server}/v1/selection?space=mice&described=true&${query}`);
  return (await response.json()) as SelectionPage;
}

before(async () => {
  browser = await launchBrowser();
  writeSlides();
  const served = await serveFolder(join(folder, "mice"), join(folder, "data"));
  program = served.program;
  server = served.url;
  await until(async () => {
    const { items = [] } = await selection().catch(() => ({ items: [] }));
    return saw(items.filter(({ material }) => material.content?.kind === "slide").length) === 8;
  });
  page = await visit(browser, server, undefined, { viewport: { width: 1440, height: 900 } });
});

after(async () => {
  await browser?.close();
  await program?.stop();
  rmSync(folder, { recursive: true });
});

function shows(...names: string[]): Promise<void> {
  return until(async () => String(saw(await page.locator(".slide-name").allInnerTexts())) === String(names));
}

async function search(text: string, ...names: string[]): Promise<void> {
  await page.getByRole("searchbox", { name: "Search" }).fill(text);
  await shows(...names);
}

async function storedScores(): Promise<string> {
  return String((await selection("prefix=liver/")).items.map(({ cells }) => cells["Score"] ?? "-"));
}

async function startAtTheGallery(): Promise<void> {
  await shows(...LIVERS, ...LIVERS.map((name) => name.replace("liver", "skin")));
  assert.equal(new URL(page.url()).pathname, "/spaces/mice/");
  await page.locator(".gallery img").nth(7).waitFor();
  await assertAccessible(page);
  await screenshot(page, "list-gallery");
}

async function attachSheetAndFind(): Promise<void> {
  await press(page, "More");
  await chooseFiles(page, "Attach a sheet", { name: "animals.csv", mimeType: "text/csv", buffer: Buffer.from(SHEET) });
  await press(page, "Attach to 8 files");
  await page.locator("dialog").waitFor({ state: "detached" });
  await search("m1 ", "M1_liver.svs", "M1_skin.svs");
  await search("fold LIVER", "M2_liver.svs");
  await search("Dose (mg/kg) > 5 and path contains skin", "M2_skin.svs", "M10_skin.svs");
  await search("liver", ...LIVERS);
  await press(page, "Filter");
  await page.getByLabel("Column", { exact: true }).selectOption("Group");
  await page.getByRole("checkbox", { name: "control 2" }).check();
  await assertAccessible(page);
  await press(page, "Done");
  await page.reload();
  await shows("M1_liver.svs", "M3_liver.svs");
  await press(page, "Remove Group: control");
  await page.getByRole("navigation", { name: "Folders" }).getByRole("link", { name: "liver 4" }).click();
  await search("", ...LIVERS);
  await page.waitForURL(`${server}/spaces/mice/liver/`);
}

async function scoreByKeyboard(): Promise<void> {
  await page.getByRole("link", { name: "M1_liver.svs" }).click();
  await press(page, "Add a column");
  await submit(page, { Name: "Score" });
  for (const [at, score] of ["0", "2", "1", "33"].entries()) {
    await page.locator(".stepper", { hasText: `${at + 1} of 4` }).waitFor();
    await page.locator("#value-Score:focus:not([readonly])").waitFor();
    await page.keyboard.type(`${score}\n`);
  }
  await page.getByText("The list has no further slide").waitFor();
  assert.equal(await storedScores(), "0,2,1,33");
  await shows(...LIVERS);
  await assertAccessible(page);
  await screenshot(page, "list-scoring");
  assert.equal(
    await page.getByRole("navigation", { name: "Sections" }).locator("[aria-current]").innerText(),
    "Spaces",
  );
  await page.getByRole("link", { name: "Back to mice / liver" }).click();
  await press(page, "Table");
  await page.getByLabel("Score of M3_liver.svs").focus();
  await page.keyboard.press("Enter");
  await page.keyboard.type("3\n");
  await until(async () => saw(await storedScores()) === "0,2,1,3");
}

async function analyse(): Promise<void> {
  await press(page, "Analyse 4 slides");
  await press(page, "Start the batch");
  await page.locator("[data-state=done]", { hasText: "4 done" }).waitFor();
  await page.goBack();
  assert.match(await page.locator("[data-column='tissue.fraction']").first().innerText(), /^0\.\d{1,3}$/);
  await assertAccessible(page);
  await screenshot(page, "list-table");
}

async function compareGroups(): Promise<void> {
  await press(page, "Plot");
  await page.getByLabel("By", { exact: true }).selectOption("Group");
  await until(async () => {
    const labels = await page.locator(".plot-group text").allTextContents();
    return String(saw(labels)) === "control,2 slides,treated,2 slides";
  });
  await assertAccessible(page);
  await screenshot(page, "list-plot");
  const [control = 0, treated = 0] = await page
    .locator(".plot-drawing .median")
    .evaluateAll((all) => all.map((line) => Number(line.getAttribute("y1"))));
  assert.ok(treated > 0 && treated < control, `the treated median is drawn higher: ${treated} and ${control}`);
}

async function openOutlier(): Promise<void> {
  const plot = page.url();
  const dots = page.locator(".plot-drawing circle");
  const heights = await dots.evaluateAll((all) => all.map((dot) => Number(dot.getAttribute("cy"))));
  await dots.nth(heights.indexOf(Math.min(...heights))).click();
  await page.locator(".slide-link[aria-current]", { hasText: "M10_liver.svs" }).waitFor();
  await waitForTissue(page, CANVAS, 0.02);
  await page.waitForURL(/#x=/);
  await page.goBack();
  await page.waitForURL(plot);
  await dots.first().waitFor();
}

async function downloadTheTable(): Promise<void> {
  await press(page, "More");
  const [titles = [], ...lines] = parseCsv(readFileSync(await download(page, "Download table"), "utf8").trim());
  const column = (title: string): unknown[] => lines.map((line) => line[titles.indexOf(title)]);
  assert.deepEqual(column("Group"), Object.values(ANIMALS));
  assert.deepEqual(column("Score"), ["0", "2", "1", "3"]);
  assert.ok(column("tissue.fraction").every((fraction) => Number(fraction) > 0));
}

test("a study goes from a served folder and a sheet of animals to a downloaded table", async () => {
  await startAtTheGallery();
  await attachSheetAndFind();
  await scoreByKeyboard();
  await analyse();
  await compareGroups();
  await openOutlier();
  await downloadTheTable();
});

test("a value that does not arrive says so, and ticked slides get one value", async () => {
  await page.goto(`${server}/spaces/mice/liver/?view=table`);
  await page.route("**/v1/attributes", (route) => route.fulfill({ status: 403, body: "" }));
  await page.getByLabel("Score of M1_liver.svs").fill("9");
  await page.keyboard.press("Enter");
  await page.getByText("Score of M1_liver.svs is not saved").waitFor();
  await page.unrouteAll();
  await page.locator(".value-input[aria-invalid=true]").press("Escape");
  assert.equal(await page.getByLabel("Score of M1_liver.svs").inputValue(), "0");
  await page.getByLabel("Select M1_liver.svs").check();
  await page.getByLabel("Select M3_liver.svs").click({ modifiers: ["Shift"] });
  await press(page, "Set a value");
  await submit(page, { Column: "Reader", "Value (optional)": "Ada" });
  await page.getByLabel("Reader of M1_liver.svs").waitFor();
  assert.equal((await selection("filter=Reader=Ada")).total, 3);
  await press(page, "Select none");
});

async function openSkin(name: string, query = ""): Promise<void> {
  await page.goto(`${server}/spaces/mice/skin/${query}`);
  await page.getByRole("link", { name }).click();
}

async function typeInto(column: string, slide: string, keys: string): Promise<void> {
  await page.locator(".slide-title", { hasText: slide }).waitFor();
  await page.locator(`#value-${column}:focus:not([readonly])`).waitFor();
  await page.keyboard.type(keys);
}

async function storedInSkin(column: string): Promise<string> {
  return String((await selection("prefix=skin/")).items.map(({ cells }) => cells[column] ?? "-"));
}

test("new fields keep their order, and the cursor stays while the slide is dragged", async () => {
  await openSkin("M1_skin.svs");
  for (const Name of ["Steatosis", "Fibrosis"]) {
    await press(page, "Add a column");
    await submit(page, { Name });
  }
  for (const slide of ["M1_skin", "M2_skin"]) {
    await page.locator(".slide-title", { hasText: slide }).waitFor();
    await waitForTissue(page, CANVAS, 0.02);
    await page.locator("#value-Steatosis:not([readonly])").click();
    await page.mouse.move(800, 400);
    await page.mouse.down();
    await page.mouse.move(860, 440);
    await page.mouse.up();
    await typeInto("Steatosis", slide, "1");
    await page.keyboard.press("Tab");
    await typeInto("Fibrosis", slide, "4\n");
  }
  await until(async () => saw(await storedInSkin("Fibrosis")) === "4,4,-,-");
  assert.equal(await storedInSkin("Steatosis"), "1,1,-,-");
});

test("Shift Enter returns to a scored slide that has left the list", async () => {
  await openSkin("M3_skin.svs", "?filter=Fibrosis is empty");
  await page.locator("#value-Fibrosis:not([readonly])").click();
  await typeInto("Fibrosis", "M3_skin", "2\n");
  await typeInto("Fibrosis", "M10_skin", "");
  await page.keyboard.press("Shift+Enter");
  await typeInto("Fibrosis", "M3_skin", "3\n");
  await typeInto("Fibrosis", "M10_skin", "");
  assert.equal(await storedInSkin("Fibrosis"), "4,4,3,-");
});

test("a score that is typed too early stops the scoring", async () => {
  await openSkin("M1_skin.svs");
  await page.locator("#value-Steatosis:not([readonly])").click();
  let letThrough = (): void => {};
  const held = new Promise<void>((resolve) => {
    letThrough = resolve;
  });
  await page.route("**/v1/attributes", (route) => held.then(() => route.continue()));
  await typeInto("Steatosis", "M1_skin", "0\n");
  await page.locator("#value-Steatosis[readonly]").waitFor();
  await page.keyboard.type("2\n");
  letThrough();
  await page.locator(".slide-title", { hasText: "M2_skin" }).waitFor();
  await page.locator("#value-Steatosis:focus").waitFor();
  await page.keyboard.type("3\n");
  await page.getByRole("alert").getByText("You typed before this slide was open").waitFor();
  await press(page, "Go on here");
  await typeInto("Steatosis", "M2_skin", "2\n");
  await until(async () => saw(await storedInSkin("Steatosis")) === "0,2,-,-");
  await page.unrouteAll();
});

test("a colleague's value is shown before it is replaced, and a reload loses none", async () => {
  await openSkin("M3_skin.svs");
  await page.locator("#value-Steatosis:not([readonly])").click();
  const materials = [new URL(page.url()).pathname.split("/").at(-1)];
  await page.request.post(`${server}/v1/attributes`, { data: { materials, values: { Steatosis: "1" } } });
  await typeInto("Steatosis", "M3_skin", "3\n");
  await page.getByText('Somebody has changed it to "1" meanwhile').waitFor();
  await until(async () => saw(await page.locator("#value-Steatosis").inputValue()) === "1");
  assert.equal(await storedInSkin("Steatosis"), "0,2,1,-");
  await page.locator("#value-Steatosis").fill("3");
  const question = page.waitForEvent("dialog");
  await page.evaluate(() => void setTimeout(() => location.reload()));
  await (await question).dismiss();
  await until(async () => saw(await storedInSkin("Steatosis")) === "0,2,3,-");
});

test("among numbers, a decimal comma is read, and other text gets a warning", async () => {
  await page.goto(`${server}/spaces/mice/skin/?view=table`);
  await page.getByLabel("Fibrosis of M3_skin.svs").focus();
  await page.keyboard.type("1,5\n2+\n");
  await page.getByText('"2+" is no number').waitFor();
  await until(async () => saw(await storedInSkin("Fibrosis")) === "4,4,1.5,2+");
});

test("a slide to compare is found by its group, and names its folder", async () => {
  await openSkin("M1_skin.svs");
  await waitForTissue(page, CANVAS, 0.02);
  await page.keyboard.press("x");
  await page.getByLabel("Add a slide").fill("treated liver");
  await press(page, "M2_liver.svs · mice/liver");
  await page.locator(".pane-title", { hasText: "M2_liver.svs" }).getByText("mice/liver").waitFor();
});

test("hidden names leave numbered pictures, and a phone shows slides first", async () => {
  await page.goto(`${server}/spaces/mice/liver/?view=table`);
  await shows(...LIVERS);
  await press(page, "Hide labels, names and case numbers");
  await shows("Slide 1", "Slide 2", "Slide 3", "Slide 4");
  assert.doesNotMatch(await page.locator(".boards").innerText(), /liver|mice|control/);
  await press(page, "Hide labels, names and case numbers");
  await search("treated", "M2_liver.svs", "M10_liver.svs");
  await press(page, "Hide labels, names and case numbers");
  await page.reload();
  await shows("Slide 1", "Slide 2");
  assert.doesNotMatch(page.url(), /treated/);
  await press(page, "Hide labels, names and case numbers");
  await shows("M2_liver.svs", "M10_liver.svs");
  await page.waitForURL(/q=treated/);
  const phone = await visit(browser, `${server}/spaces/mice/`, undefined, { viewport: { width: 390, height: 800 } });
  const first = await phone.locator(".gallery .thumb").first().boundingBox();
  assert.ok(first && first.y < 300, `the first picture is at ${first?.y}`);
  await press(phone, "Folders");
  await phone.getByRole("link", { name: "skin 4" }).waitFor();
  await assertAccessible(phone);
  await screenshot(phone, "list-phone");
  await phone.context().close();
});

test("a thumbnail takes one request, and is still shown if the relay fails", async () => {
  const asked: string[] = [];
  const other = await visit(browser, `${server}/spaces`);
  other.on("request", (request) => asked.push(new URL(request.url()).pathname));
  await other.goto(`${server}/spaces/mice/liver/`);
  await other.locator(".gallery img").nth(3).waitFor();
  const forPictures = asked.filter((path) => /\/dzi\/|\/slide$|\/associated\//.test(path));
  assert.deepEqual(
    forPictures.map((path) => path.split("/")[1]),
    ["relay", "relay", "relay", "relay"],
  );
  await other.route("**/relay/dzi/**", (route) => route.fulfill({ status: 503, body: "" }));
  await other.reload();
  await other.locator(".gallery img").nth(3).waitFor();
  await other.context().close();
});

test("a large cluster loads no list of all files, and a large tree shows its folders on request", async () => {
  const other = await visit(browser, `${server}/spaces`);
  const folders = Object.fromEntries(Array.from({ length: 60 }, (_, at) => [`batch ${at + 1}/`, 1]));
  const json = { ...(await selection()), folders, folder_count: 60 };
  await other.route(/\/v1\/selection\?.*offset=/, (route) => route.fulfill({ json }));
  await other.goto(`${server}/spaces/mice/`);
  await other.getByRole("link", { name: "batch 50 1" }).waitFor();
  assert.equal(await other.getByRole("link", { name: "batch 51 1" }).count(), 0);
  await press(other, "Show all 60 folders");
  await other.getByRole("link", { name: "batch 60 1" }).waitFor();

  const cluster = (await (await fetch(`${server}/v1/cluster`)).json()) as object;
  await other.route("**/v1/cluster", (route) => route.fulfill({ json: { ...cluster, materials: 500_001 } }));
  const loose = { ...json.items[0]?.material, space: undefined, key: undefined };
  await other.route(`**/v1/materials/${loose.id}`, (route) => route.fulfill({ json: loose }));
  await other.goto(`${server}/view/${loose.id}`);
  await other.getByRole("link", { name: "Search them all" }).waitFor();
  assert.equal(await other.locator(".list .slide-link").count(), 0);
  await other.context().close();
});

test("100,000 slides scroll without pages, and Back returns to the same place", async () => {
  // The server's offsets have a test in the core. Here a mock repeats one real row, which the reader may not change.
  const real = await selection("limit=1");
  const [row] = real.items;
  assert.ok(row);
  await page.route(/\/v1\/selection\?.*offset=/, (route) => {
    const offset = Number(new URL(route.request().url()).searchParams.get("offset"));
    const items = Array.from({ length: 100 }, (_, at) => ({
      material: { ...row.material, id: `m-${offset + at}`, state: "unavailable", source: undefined },
      cells: { path: `${offset + at + 1}.svs` },
    }));
    return route.fulfill({ json: { ...real, items, offset, total: 100_000, slides: 100_000, may_upload: false } });
  });
  await page.goto(`${server}/spaces/mice/`);
  await page.getByText(/^100.000 slides$/).waitFor();
  const pictures = await page.locator(".gallery .thumb").evaluateAll((all) => {
    return all.filter((picture) => picture.getBoundingClientRect().bottom <= innerHeight).length;
  });
  assert.ok(pictures >= 24, `${pictures} pictures`);
  await page.locator(".gallery .chip", { hasText: "Offline" }).first().waitFor();
  await press(page, "More");
  assert.doesNotMatch(await page.locator("dialog").innerText(), /Upload|Attach|Add a column/);
  await page.keyboard.press("Escape");
  await page.locator(".list-scroller").evaluate((list) => list.scrollTo(0, list.scrollHeight));
  const last = page.getByRole("link", { name: "100000.svs" });
  const place = await last.boundingBox();
  assert.ok((await page.locator(".gallery li").count()) < 100);
  await last.click();
  await page.waitForURL(/view\/m-99999/);
  await page.goBack();
  assert.deepEqual(await last.boundingBox(), place);
  assert.deepEqual(scriptErrors, []);
});
