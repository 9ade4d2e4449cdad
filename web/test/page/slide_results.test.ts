// The viewer and the list show the results of a slide's regions, and follow their outlines.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { SelectionPage, SlideResult } from "../../app/api/generated.ts";
import { parseCsv } from "../../app/ui/csv.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, download, follow, press, scriptErrors, showSidebar, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { eventually, until } from "./waiting.ts";

const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });

const cluster = new AuthCluster();
let browser: Browser;
let page: Page;
let slide: string;
let version: number | undefined;

function triangle(side: number): number[][] {
  return [
    [0, 0],
    [side, 0],
    [side, side],
    [0, 0],
  ];
}

async function draw(side: number): Promise<void> {
  const ring = triangle(side);
  const feature = {
    type: "Feature",
    geometry: { type: "Polygon", coordinates: [ring] },
    properties: { name: "Focus" },
  };
  const changes = [{ id: "focus", replaces: version, feature }];
  await cluster.call("POST", `/v1/materials/${slide}/annotations`, { changes });
  version = (version ?? 0) + 1;
}

async function analyse(): Promise<string> {
  const request = { pipeline: "tissue", inputs: [slide], parameters: { region: "focus" } };
  const { id } = await cluster.call<{ id: string }>("POST", "/v1/runs", request);
  await until(async () => (await cluster.call<{ state: string }>("GET", `/v1/runs/${id}`)).state === "done");
  return id;
}

before(async () => {
  browser = await launchBrowser();
  await cluster.start(SLIDE);
  slide = await cluster.put("a.tif", SLIDE, "--space", "study");
  page = await visit(browser, cluster.server, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("a result that is too old for the list of runs is shown, and follows its outline", async () => {
  await draw(300);
  const first = await analyse();
  // As after a thousand runs on other files.
  const others = [{ ...(await cluster.call<object>("GET", `/v1/runs/${first}`)), id: "r-9999", inputs: [] }];
  const listed = others.map((run) => ({ ...run, created_at: new Date().toISOString() }));
  await page.route(/\/v1\/runs\?/, (route) => route.fulfill({ json: { items: listed, next_cursor: "more" } }));
  await page.goto(`${cluster.server}/view/${slide}`);
  await page.locator(".scale-bar").waitFor();
  if (!(await page.locator("aside.side").isVisible())) await page.keyboard.press("i");
  const panel = page.locator(".analysis-panel");
  await panel.locator("[data-overlay]").click();

  await draw(500);
  await panel.getByText("edited after this run").waitFor();
  await page.locator(".legend").getByText("edited after this run").waitFor();
  await screenshot(page, "outdated-result");

  const second = await analyse();
  await panel.locator(`a[href="/runs/${first}"]`).waitFor({ state: "detached" });
  await draw(300);
  await panel.locator(`a[href="/runs/${second}"]`).waitFor({ state: "detached" });
  await panel.locator(`a[href="/runs/${first}"]`).waitFor();
  assert.doesNotMatch(await panel.innerText(), /edited/);
  assert.deepEqual(scriptErrors, []);
});

test("the result of an outline without a name follows that outline too", async () => {
  const other = await cluster.put("b.tif", SLIDE, "--space", "study");
  const save = async (side: number, replaces?: number): Promise<void> => {
    const geometry = { type: "Polygon", coordinates: [triangle(side)] };
    const feature = { type: "Feature", geometry, properties: { classification: { name: "Tumour" } } };
    await cluster.call("POST", `/v1/materials/${other}/annotations`, { changes: [{ id: "bare", replaces, feature }] });
  };
  const results = async (): Promise<SlideResult[]> =>
    (await cluster.call<{ items: SlideResult[] }>("GET", `/v1/materials/${other}/analyses`)).items;
  await save(300);
  await page.goto(`${cluster.server}/view/${other}`);
  await page.locator(".scale-bar").waitFor();
  await page.keyboard.press("k");
  await page.locator(".annotation-rows button").click();
  await press(page, "Analyse this region");
  await submit(page, { Pipeline: "Tissue" });
  await until(async () => (await results())[0]?.run.state === "done");
  assert.deepEqual((await results())[0]?.outdated, []);
  await save(500, 1);
  assert.match(String((await results())[0]?.outdated), /edited/);
  await save(300, 2);
  assert.deepEqual((await results())[0]?.outdated, []);
});

async function outline(id: string, name: string, side: number, replaces?: number): Promise<void> {
  const geometry = { type: "Polygon", coordinates: [triangle(side)] };
  const feature = { type: "Feature", geometry, properties: { name, classification: { name: "Tumour" } } };
  const changes = [{ id: name.replace(" ", "-"), replaces, feature }];
  await cluster.call("POST", `/v1/materials/${id}/annotations`, { changes });
}

function expectRegions(...names: string[]): Promise<void> {
  const shown = page.getByRole("table", { name: "Regions" }).locator(".slide-name");
  return eventually(async () => assert.deepEqual(await shown.allInnerTexts(), names));
}

test("the list has a row for each analysed region, and says whose outline has changed", async () => {
  await page.unrouteAll();
  const first = await cluster.put("M1.tif", SLIDE, "--space", "foci", "--path", "M1.tif");
  const second = await cluster.put("M2.tif", SLIDE, "--space", "foci", "--path", "M2.tif");
  await cluster.call("POST", "/v1/attributes", { materials: [first], values: { region: "cortex" } });
  await outline(first, "Focus 2", 900);
  await outline(first, "Focus 10", 500);
  await outline(second, "Edge", 700);
  await page.goto(`${cluster.server}/spaces/foci/`);
  await press(page, "Analyse 2 slides");
  await submit(page, { Pipeline: "Tissue", "Only annotations of the class": "Tumour" });
  await page.locator("[data-state=done]", { hasText: "3 done" }).waitFor();
  await press(page, "Results table");
  await expectRegions("Focus 2", "Focus 10", "Edge");
  const fractions = page.locator("[data-column='tissue.fraction']");
  const ofBatch = await fractions.allInnerTexts();
  assert.equal(new Set(ofBatch.map(Number).filter((fraction) => fraction > 0)).size, 3, String(ofBatch));
  await page.getByRole("searchbox", { name: "Search" }).fill("m2");
  await expectRegions("Edge");

  await outline(first, "Focus 10", 600, 2);
  await page.goto(`${cluster.server}/spaces/foci/?view=table`);
  await page.getByText("Several regions").waitFor();
  await press(page, "Regions");
  await expectRegions("Focus 2", "Focus 10", "Edge");
  assert.deepEqual(await fractions.allInnerTexts(), ofBatch);
  assert.deepEqual(await page.locator("[data-column=region]").allInnerTexts(), ["cortex", "cortex", ""]);
  const changed = page.getByRole("row").filter({ hasText: "The outline has changed" });
  assert.deepEqual(await changed.locator(".slide-name").allInnerTexts(), ["Focus 10"]);
  await assertAccessible(page);
  await screenshot(page, "list-regions");

  await page.getByRole("button", { name: "Tissue Fraction" }).click();
  const ascending = [...ofBatch].sort((one, other) => Number(one) - Number(other));
  await eventually(async () => assert.deepEqual(await fractions.allInnerTexts(), ascending));
  await page.getByRole("link", { name: "Edge" }).click();
  await page.waitForURL(new RegExp(`/view/${second}#x=350&y=350`));
  await page.locator(".legend").getByText("Edge").first().waitFor();
  await showSidebar(page, "List of slides");
  await follow(page, "Back to foci");
  await eventually(async () => assert.deepEqual(await fractions.allInnerTexts(), ascending));
  assert.deepEqual(scriptErrors, []);
});

test("the list's menu downloads the marks of its slides, with their sizes", async () => {
  await page.goto(`${cluster.server}/spaces/foci/?q=m2`);
  await page.getByText("1 slide", { exact: true }).waitFor();
  await press(page, "More");
  const file = await download(page, "Download measurements of marks");
  const [titles = [], ...lines] = parseCsv(readFileSync(file, "utf8").trim());
  const marks = lines.map((line) => Object.fromEntries(titles.map((title, at) => [title, line[at]])));
  const measured = marks.map((mark) => [
    mark["path"],
    mark["mark.name"],
    mark["mark.class"],
    Number(mark["mark.area_um2"]),
  ]);
  // Half of a square of 700 pixels of 0.5 µm.
  assert.deepEqual(measured, [["M2.tif", "Edge", "Tumour", 61_250]]);
});

test("the plot marks a doubtful result, and leaves it out of the median", async () => {
  const [slide] = (await cluster.call<SelectionPage>("GET", "/v1/selection?space=foci&filter=name=M2.tif")).items;
  await page.goto(`${cluster.server}/spaces/foci/?view=plot&plot=tissue.fraction`);
  await page.locator(".plot-drawing .median").waitFor({ state: "attached" });
  assert.equal(await page.locator("circle[data-doubtful]").count(), 0);
  await outline(slide?.material.id ?? "", "Edge", 800, 1);
  await page.reload();
  await page.getByText("count for no median: 1.").waitFor();
  await page.locator("circle[data-doubtful]").waitFor();
  assert.equal(await page.locator(".plot-drawing .median").count(), 0);
});

test("a download has the rows of its view", async () => {
  await page.goto(`${cluster.server}/spaces/foci/?q=m1`);
  await press(page, "Analyse 1 slide");
  await submit(page, { Pipeline: "Tissue", "Only annotations of the class": "" });
  await page.locator("[data-state=done]", { hasText: "1 done" }).waitFor();
  for (const [view, regions] of Object.entries({ table: [""], regions: ["Focus 10", "Focus 2"] })) {
    await page.goto(`${cluster.server}/spaces/foci/?q=m1&view=${view}`);
    await page.locator(".slide-name").first().waitFor();
    await press(page, "More");
    const [titles = [], ...lines] = parseCsv(readFileSync(await download(page, "Download table"), "utf8").trim());
    assert.deepEqual(lines.map((line) => line[titles.indexOf("region")]).sort(), regions);
  }
});
