// Browser tests of forms that a colleague overtakes, of a changed expiry, and of undoing a deletion.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Case, Material, Space, Team } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";

let cluster: AuthCluster;
let browser: Browser;
let page: Page;
let opened: Case;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({ MICROTOME_CLUSTER_POPULATION: "1" });
  await cluster.start(smallSlide());
  await cluster.call("PUT", "/v1/spaces/study", { visibility: "anonymous" });
  page = await visit(browser, `${cluster.server}/manage/spaces/study`, "admin");
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "Histology", administrator: "admin" });
  opened = await cluster.call<Case>("POST", "/v1/cases", { team: team.id, name: "S26-1" });
  await cluster.call("PUT", `/v1/materials/${cluster.material}/case`, { case: opened.id });
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  assert.deepEqual(scriptErrors, []);
});

test("saving a quota does not reopen a space that a colleague has closed", async () => {
  await press(page, "Edit");
  await cluster.call("PATCH", "/v1/spaces/study", { visibility: "private" });
  await submit(page, { "Quota (GB)": "50" });
  const space = await cluster.call<Space>("GET", "/v1/spaces/study");
  assert.deepEqual([space.visibility, space.quota_bytes], ["private", 50e9]);
});

test("a clash shows the colleague's text and keeps one's own, and a new period applies to stored files", async () => {
  await page.goto(`${cluster.server}/cases/${opened.id}`);
  await press(page, "Edit");
  await cluster.call("PATCH", `/v1/cases/${opened.id}`, { description: "Known melanoma" });
  await submit(
    page,
    { "Description (optional)": "Skin, left forearm", "Days until files expire": "30" },
    "Known melanoma",
  );
  await page.getByText("Expired files go to the trash").waitFor();
  await screenshot(page, "90-clash");
  assert.equal((await cluster.call<Case>("GET", `/v1/cases/${opened.id}`)).description, "Known melanoma");
  await submit(page);
  assert.equal((await cluster.call<Case>("GET", `/v1/cases/${opened.id}`)).description, "Skin, left forearm");
  assert.ok((await cluster.call<Material>("GET", `/v1/materials/${cluster.material}`)).expires_at);
});

test("one button brings back a case with its slide", async () => {
  await cluster.call("DELETE", `/v1/cases/${opened.id}`);
  await page.goto(`${cluster.server}/trash`);
  await page.getByText("The case S26-1 with 1 file").waitFor();
  await assertAccessible(page);
  await screenshot(page, "92-deletions");
  await page.getByRole("button", { name: /^Undo/ }).click();
  await page.getByText("The case S26-1 was restored.").waitFor();
  assert.equal((await cluster.call<Material>("GET", `/v1/materials/${cluster.material}`)).case, opened.id);
});
