// The list of nodes: disks as bars, a failed disk, and a copy on its way.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, row, scriptErrors, visit } from "./shared_steps.ts";
import { until } from "./waiting.ts";

const FIRST = "pathology-store-1";
const SECOND = "pathology-store-2";
let cluster: AuthCluster;
let browser: Browser;
let admin: Page;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster();
  await cluster.startCoordinator();
  await cluster.startNodeWithDisks(FIRST, ["disk1", "disk2", "disk3"]);
  admin = await visit(browser, `${cluster.server}/manage/nodes`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("each disk has a bar, a failed one says so, and a copy shows its progress", async () => {
  const file = await cluster.put("slide.bin", randomBytes(48 << 20));
  await row(admin, FIRST)
    .getByRole("img", { name: /^1 copy: / })
    .waitFor();
  assert.equal(
    await row(admin, FIRST)
      .getByRole("img", { name: /Room: / })
      .count(),
    3,
  );

  const empty = admin.locator(".disks li", { has: admin.getByRole("img", { name: /^0 copies/ }) }).last();
  const folder = await empty.locator(".disk-folder").innerText();
  renameSync(folder, join(cluster.folder, "pulled"));
  const failed = admin.locator(".disks li", { hasText: folder });
  await failed.getByText("Failed", { exact: true }).waitFor();
  await failed.getByRole("link", { name: "How to replace it" }).waitFor();

  await cluster.startNodeWithDisks(SECOND, ["disk4", "disk5"]);
  cluster.command("cluster", "bandwidth", "--clones", "2MB/s");
  await cluster.call("PATCH", `/v1/materials/${file}`, { population: 2 });
  await row(admin, SECOND).getByText("1 on its way here").waitFor();
  await until(async () => ((await row(admin, SECOND).locator(".bar > span").boundingBox())?.width ?? 0) > 20);
  await screenshot(admin, "nodes-and-disks");
  await assertAccessible(admin);
});

// At 1,280 pixels, names and "100 %" were wrapped, because four buttons filled each row.
test("a row has one button, and its name and figures stay on one line", async () => {
  assert.equal(await row(admin, FIRST).getByRole("button").count(), 1);
  for (const text of [FIRST, /^\d+\s%$/]) {
    const lines = await row(admin, FIRST)
      .getByText(text)
      .evaluate((element) => {
        const range = document.createRange();
        range.selectNodeContents(element);
        return range.getClientRects().length;
      });
    assert.equal(lines, 1, String(text));
  }
  assert.ok(
    await admin.locator(".node-table .table-scroll").evaluate((table) => table.scrollWidth <= table.clientWidth),
  );
  assert.deepEqual(scriptErrors, []);
});
