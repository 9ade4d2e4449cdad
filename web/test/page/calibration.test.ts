// The calibration in the viewer, and the correction of a pixel size.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, newTab, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });

const cluster = new AuthCluster();
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser();
  await cluster.start(SLIDE);
  await cluster.put("a.tif", SLIDE, "--space", "study");
  page = await visit(browser, `${cluster.server}/spaces/study/`, "admin");
  await page.locator(".slide-link").click();
  await page.locator(".scale-bar").waitFor();
  if (!(await page.locator("aside.side").isVisible())) await page.keyboard.press("i");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("the details show pixel size, glass and tissue", async () => {
  await page.getByText("0.5 µm, from the file").waitFor();
  await press(page, "Show glass and tissue");
  await page.locator(".surface", { hasText: "Tissue" }).waitFor();
  assert.match(await page.locator(".surface").first().innerText(), /Glass: 240, 240, 240/);
  await assertAccessible(page);
  await screenshot(page, "calibration");
});

test("the scale follows a correction, also one that is made elsewhere for a whole table", async () => {
  await page.locator("[data-run=tissue]").click();
  await page.locator(".analysis-panel [data-overlay]").waitFor();
  const scale = await page.locator(".scale-bar").innerText();
  await press(page, "Correct");
  await submit(page, { "Pixel size in µm (optional)": "250" }, /no pixel size/);
  await screenshot(page, "calibration-dialog");
  await submit(page, { "Pixel size in µm (optional)": "5,0" });
  await page.getByText("5 µm, corrected").waitFor();
  await page.locator(".scale-bar", { hasNotText: scale }).waitFor();

  await page.locator(".analysis-panel").getByText("made with another pixel size").waitFor();

  const table = await newTab(page, `${cluster.server}/spaces/study/`);
  await table.locator(".slide-link").waitFor();
  await press(table, "More");
  await press(table, "Correct pixel size");
  await table.getByLabel("Pixel size in µm").waitFor();
  await submit(table);
  await table.close();
  await page.getByText("0.5 µm, from the file").waitFor();
  assert.deepEqual(scriptErrors, []);
});
