// What the page says when files cannot be read, and when the coordinators have no majority.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Cluster, Material } from "../../app/api/types.ts";
import { launchBrowser } from "./browser.ts";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";
import { Demo } from "./demo.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";

let demo: Demo;
let browser: Browser;
let page: Page;

async function get<T>(path: string): Promise<T> {
  return (await (await fetch(demo.server + path)).json()) as T;
}

before(async () => {
  browser = await launchBrowser();
  demo = await Demo.start(smallSyntheticSlide());
  page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(`${demo.server}/manage/overview`);
});

after(async () => {
  await browser?.close();
  await demo?.stop();
});

// Regression: it said "8 files lack a copy. Waiting to repair".
test("files whose nodes are all off cannot be read, and that comes first", async () => {
  await demo.waitForRepair("");
  const { replicas } = await get<Material>(`/v1/materials/${demo.material.id}`);
  for (const { url } of replicas) demo.kill(url);
  await page.locator(".health", { hasText: "cannot be read" }).waitFor();
  await page.getByRole("table", { name: "Alerts" }).locator("tbody tr").first().getByText("cannot be read").waitFor();
});

// Regression: it said that its own server did not respond.
test("without two of three coordinators, there is no majority", async () => {
  const { coordinators } = await get<Cluster>("/v1/cluster");
  for (const { url } of coordinators) {
    if (url !== demo.server) demo.kill(url);
  }
  const banner = page.locator(".connection-banner");
  await banner.getByText("no majority").waitFor();
  assert.doesNotMatch(await banner.innerText(), /not responding/);
});
