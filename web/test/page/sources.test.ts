// A folder is attached, viewed and changed.

import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, newTab, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

const cluster = new AuthCluster();
const share = join(cluster.folder, "share");
let browser: Browser;
let settings: Page;

before(async () => {
  browser = await launchBrowser();
  mkdirSync(share);
  writeFileSync(join(share, "a.tif"), makeTiff({ isTissue: isInL, mpp: 0.5 }));
  writeFileSync(join(share, "b.tif"), makeTiff({ isTissue: isInL, mpp: 1 }));
  cluster.configure(`[sources.share]\nlocation = "${share}"\n`);
  const uploaded = makeTiff({ isTissue: isInL, mpp: 2 });
  await cluster.start(uploaded);
  await cluster.put("uploaded.tif", uploaded, "--space", "study");
  settings = await visit(browser, `${cluster.server}/manage/spaces/study`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("an administrator attaches a folder within a root", async () => {
  await press(settings, "Attach a source");
  await submit(settings, { "Folder or bucket": cluster.folder }, /not within a root/);
  await submit(settings, { "Folder or bucket": share });
  await settings.getByText("2 of 2 files verified").waitFor();
  await assertAccessible(settings);
  await screenshot(settings, "source-settings");
});

test("a missing file is offline, and a changed one leads to its earlier version", async () => {
  cluster.command("materials", "set", "--space", "study", "--filter", "name = a.tif", "--attribute", "grade=2");
  writeFileSync(join(share, "a.tif"), makeTiff({ isTissue: isInL, mpp: 0.25 }));
  rmSync(join(share, "b.tif"));
  await press(settings, "Scan now");
  await settings.getByText("1 changed, 1 missing").first().waitFor();

  const page = await newTab(settings, `${cluster.server}/spaces/study/`);
  await page.locator(".slide-link", { hasText: "b.tif" }).getByText("Offline").waitFor();
  await screenshot(page, "source-files");
  await page.locator(".slide-link", { hasText: "a.tif" }).click();
  await page.locator(".scale-bar").waitFor();
  if (!(await page.locator("aside.side").isVisible())) await page.keyboard.press("i");
  await page.getByRole("region", { name: "Source" }).getByText("In its source only").waitFor();
  await screenshot(page, "source-slide");
  await page.getByRole("link", { name: "the earlier version" }).click();
  await page.getByText("Its file has other contents now").first().waitFor();
  await screenshot(page, "source-earlier");
  assert.deepEqual(scriptErrors, []);
});

test("the list names what is left out, and one button carries the work over", async () => {
  symlinkSync(join(share, "a.tif"), join(share, "link.tif"));
  await press(settings, "Scan now");
  const list = settings.getByRole("table", { name: "Left out or in doubt" });
  await list.getByRole("row", { name: /link\.tif.*symbolic links/ }).waitFor();
  await list.getByRole("row", { name: /a\.tif.*Needs an answer/ }).waitFor();
  await assertAccessible(settings);
  await screenshot(settings, "source-findings");
  await list.getByRole("button", { name: "The same slide: a.tif" }).click();
  await list.getByText("Needs an answer").waitFor({ state: "detached" });
  assert.match(cluster.command("ls", "--space", "study", "--filter", "grade = 2"), /a\.tif/);
  assert.deepEqual(scriptErrors, []);
});
