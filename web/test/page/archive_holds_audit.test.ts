// Browser tests of archived slides, holds, alerts and the audit log's filters.

import assert from "node:assert/strict";
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { AuditEntry, Material } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { CANVAS, assertAccessible, download, follow, press, row, scriptErrors, submit, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { until } from "./waiting.ts";

let cluster: AuthCluster;
let browser: Browser;
let page: Page;
let archive: string;

const material = (): Promise<Material> => cluster.call("GET", `/v1/materials/${cluster.material}`);

async function chooseAction(name: string): Promise<void> {
  await press(page, "Actions: slide.svs");
  await press(page, name);
}

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({ MICROTOME_ALERTS_DELAY: "1s", MICROTOME_ALERTS_DISK_PERCENT: "100" });
  archive = cluster.addArchive();
  await cluster.start(smallSlide());
  page = await visit(browser, cluster.server, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("an archived slide keeps its thumbnail, and shows its overview until it is restored", async () => {
  await chooseAction("Archive now");
  await until(async () => (await material()).state === "archived" && (await material()).replicas.length === 0);
  await page.reload();
  await page.locator(".card:visible", { hasText: "Archived" }).locator(".thumb img").waitFor();
  assert.equal((await material()).archive?.state, "archived", "a list restores nothing");

  const file = join(archive, cluster.material, "file");
  renameSync(file, `${file}.away`);
  await page.locator(".card:visible").press("Enter");
  await page.getByText("The archive cannot be read at the moment").waitFor();
  await waitForTissue(page, ".archived-overview canvas", 0.02);
  await assertAccessible(page);
  await screenshot(page, "archived-slide");

  await page.goto(`${cluster.server}/manage/alerts`);
  await row(page, "The archive 'cold' fails").filter({ hasText: "Active" }).waitFor();
  await page.reload();
  await page.getByRole("link", { name: "1 alert" }).waitFor();
  await row(page, "Check the archive's server").waitFor();
  await page.getByText("checks are good").click();
  await row(page, "The data folder of coordinator 1").filter({ hasText: /took a write.*Good.*(just now|ago)/ }).waitFor();
  await assertAccessible(page);
  await screenshot(page, "alerts");

  await page.goto(`${cluster.server}/view/${cluster.material}`);
  await page.locator(".archived-status .bar").waitFor();
  renameSync(`${file}.away`, file);
  await waitForTissue(page, CANVAS, 0.02);
  await page.locator(".archived-view").waitFor({ state: "hidden" });
});

test("a slide under a legal hold cannot be deleted until it is released", async () => {
  await page.goto(cluster.server);
  await chooseAction("Protect against deletion");
  await submit(page, { "Reason for a legal hold (optional)": "Claim 17", "Keep at least until (optional)": "2099-12-31" });
  await page.locator(".card:visible", { hasText: "legal hold: Claim 17" }).waitFor();
  assert.equal((await material()).keep_until, "2099-12-31T15:00:00.000Z", "the end of that day in Tokyo");
  await chooseAction("Delete");
  await submit(page, {}, "under a legal hold");
  await page.keyboard.press("Escape");
  await chooseAction("Protect against deletion");
  await submit(page, { "Reason for a legal hold (optional)": "" });
  await page.locator(".card:visible", { hasText: "kept until" }).waitFor();
});

test("the audit log is filtered by user, action and day, and exported with its filter", async () => {
  await follow(page, "Manage");
  await follow(page.getByRole("navigation", { name: "Manage" }), "Audit log");
  await row(page, "release file").waitFor();
  await page.getByLabel("User", { exact: true }).fill("admin");
  await page.getByLabel("Action", { exact: true }).fill("view file");
  await row(page, "release file").waitFor({ state: "detached" });
  await row(page, "view file").filter({ hasText: "admin" }).waitFor();
  await assertAccessible(page);
  await screenshot(page, "audit-trail");
  const lines = readFileSync(await download(page, "Download as JSON lines"), "utf8").trim().split("\n");
  const entries = lines.map((line) => JSON.parse(line) as AuditEntry);
  assert.deepEqual(entries.map(({ act, object }) => [act, object]), [["view_material", cluster.material]]);
  const { name } = await material();
  await page.getByLabel("Case", { exact: true }).fill("no such case");
  await page.getByText("Check the filters: the audit log knows no case 'no such case'.").waitFor();
  await page.getByLabel("File or other object").fill(name);
  await page.getByLabel("Case", { exact: true }).fill("");
  await row(page, name).getByTitle(cluster.material).waitFor();
  await page.getByLabel("Last day").fill("2020-01-01");
  await page.getByText("No entry matches.").waitFor();
  assert.deepEqual(scriptErrors, []);
});
