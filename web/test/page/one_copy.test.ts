// An upload from the page, with and without a node for its second copy.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Cluster } from "../../app/api/types.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { chooseFiles, visit } from "./shared_steps.ts";
import { until } from "./waiting.ts";

let cluster: AuthCluster;
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({ MICROTOME_CLUSTER_POPULATION: "2" });
  await cluster.startCoordinator();
  await cluster.startNode("storage-1");
  await cluster.startNode("storage-2");
  await until(async () => (await cluster.call<Cluster>("GET", "/v1/cluster")).nodes_up === 2);
  cluster.command("spaces", "set", "lab");
  page = await visit(browser, `${cluster.server}/spaces/lab/`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Returns the number of copies that the page was told of. */
async function upload(name: string): Promise<string | undefined> {
  const answer = page.waitForResponse((response) => "microtome-copies" in response.headers());
  await chooseFiles(page, "Upload here", { name, mimeType: "text/plain", buffer: Buffer.from(name) });
  return (await answer).headers()["microtome-copies"];
}

test("an upload ends with two copies, and the page warns of one that has one", async () => {
  assert.equal(await upload("safe.txt"), "2");

  await cluster.call("POST", "/v1/nodes/n-2/cordon");
  assert.equal(await upload("alone.txt"), "1");
  const warning = await page.getByText("Stored with only one copy").innerText();
  assert.match(warning, /now: alone\.txt\. Keep the originals/);
  await screenshot(page, "upload-with-one-copy");
});
