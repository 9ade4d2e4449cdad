// Browser tests of share links.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Case, Material, Team } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

const cluster = new AuthCluster();
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser();
  await cluster.start(smallSlide());
  page = await visit(browser, `${cluster.server}/manage/shares`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

async function share(purpose: string, from = page): Promise<string> {
  await press(from, "Share the files");
  await submit(from, { "Purpose (optional)": purpose, Hide: "Nothing" });
  return from.locator("dialog input[readonly]").inputValue();
}

test("a slide, a case and a space are shared, and a link is revoked", async () => {
  const [slide] = (await cluster.call<{ items: Material[] }>("GET", "/v1/materials")).items;
  await page.goto(`${cluster.server}/view/${slide?.id}`);
  await press(page, "Picture and link");
  const link = await share("QuPath");
  await page.goto(link);
  await page.getByRole("link", { name: "Files to download" }).click();
  await page.getByRole("heading", { name: "Index of /" }).waitFor();
  const file = await page.getByRole("link", { name: slide?.name ?? "" }).getAttribute("href");
  assert.equal((await (await fetch(link + file)).arrayBuffer()).byteLength, slide?.size);

  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "Pathology", administrator: "admin" });
  const created = await cluster.call<Case>("POST", "/v1/cases", { team: team.id, name: "S26-12" });
  await cluster.put("of the case.txt", Buffer.from("A report"), "--case", created.id);
  await cluster.put("of the space.txt", Buffer.from("A table"), "--space", "lab");
  for (const path of [`/cases/${created.id}`, "/manage/spaces/lab"]) {
    await page.goto(cluster.server + path);
    assert.equal((await fetch(await share(path))).status, 200);
  }

  await page.goto(`${cluster.server}/manage/shares`);
  await page.getByRole("row", { name: /QuPath/ }).waitFor();
  assert.equal(await page.getByRole("cell", { name: "Never" }).count(), 0);
  await assertAccessible(page);
  await screenshot(page, "59-shares");
  await press(page, "Revoke: QuPath");
  await submit(page, {});
  assert.equal((await fetch(link)).status, 403);
  assert.deepEqual(scriptErrors, []);
});

test("a space hides identifiers from a reader, who gets a link and an S3 key pair", async () => {
  const bob = await cluster.call<{ id: string }>("POST", "/v1/users", { name: "bob", password: PASSWORD });
  await cluster.call("PUT", "/v1/spaces/teaching", { members: { [`user:${bob.id}`]: "reader" } });
  await cluster.put("Doe.tif", makeTiff({ isTissue: isInL, mpp: 0.5 }), "--space", "teaching");
  await page.goto(`${cluster.server}/manage/spaces/teaching`);
  await press(page, "Hide: bob");
  await page.getByRole("dialog").getByLabel("Hide").selectOption("identifiers");
  await submit(page, {});
  await page.getByRole("cell", { name: "Label, names, barcodes and dates" }).waitFor();
  await screenshot(page, "62-hidden-from-a-reader");

  const reader = await visit(browser, `${cluster.server}/manage/spaces/teaching`, "bob");
  assert.match(await (await fetch(await share("Course", reader))).text(), /"slide-\w{16}\.tif"/);
  await reader.reload();
  await press(reader, "S3 key pair");
  await submit(reader, {});
  assert.match(await reader.locator("dialog input[readonly]").inputValue(), /AWS_SECRET_ACCESS_KEY=\w{40}$/);
  assert.equal(await reader.getByRole("button", { name: "Open the files" }).count(), 0);
});

test("only those who may change a slide see the button", async () => {
  const { id } = await cluster.call<{ id: string }>("POST", "/v1/users", { name: "ada", password: PASSWORD });
  await cluster.call("PUT", "/v1/spaces/open", { visibility: "public" });
  const slide = await cluster.put("open.tif", smallSlide(), "--space", "open");
  const ada = await visit(browser, `${cluster.server}/view/${slide}`, "ada");
  const openPanel = async (): Promise<void> => {
    await ada.locator(".magnifier").waitFor();
    const rights = ada.waitForResponse(/search\/materials.*before=/);
    await press(ada, "Picture and link");
    await (await rights).finished();
    await ada.getByRole("button", { name: "Copy the link" }).waitFor();
  };
  await openPanel();
  assert.equal(await ada.getByRole("button", { name: "Share the files" }).count(), 0);
  await cluster.call("PATCH", "/v1/spaces/open", { members: { [`user:${id}`]: "manager" } });
  await ada.reload();
  await openPanel();
  await ada.getByRole("button", { name: "Share the files" }).waitFor();
});
