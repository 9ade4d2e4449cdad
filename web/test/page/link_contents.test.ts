// Browser tests of what links and consultations show, and of what their makers and readers are told.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Case, Grant, SentConsultation, Team } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { assertAccessible, CANVAS, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

const cluster = new AuthCluster();
let browser: Browser;
let page: Page;

function slide(mark: string): Buffer {
  return Buffer.concat([makeTiff({ isTissue: isInL, mpp: 0.5 }), Buffer.from(mark)]);
}

function photo(width: number): Promise<Buffer> {
  return page.screenshot({ clip: { x: 0, y: 0, width, height: 200 } });
}

function newLink(): Promise<string> {
  return page.locator("dialog input[readonly]").inputValue();
}

before(async () => {
  browser = await launchBrowser();
  await cluster.start(slide("first"));
  page = await visit(browser, `${cluster.server}/manage/shares`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  assert.deepEqual(scriptErrors, []);
});

test("a short link hides names, has the annotations and one chosen picture, and asks for nothing else", async () => {
  const marked = await cluster.put("Lovelace.tif", slide("marked"), "--space", "course");
  await cluster.put("gross.png", await photo(300), "--space", "course");
  await cluster.put("label.png", await photo(301), "--space", "course");
  const properties = { name: "Lovelace", classification: { name: "Tumour" } };
  const feature = { type: "Feature", geometry: { type: "Point", coordinates: [100, 100] }, properties };
  await cluster.call("POST", `/v1/materials/${marked}/annotations`, { changes: [{ id: "mark", feature }] });

  await page.goto(`${cluster.server}/manage/spaces/course`);
  await press(page, "Share the files");
  await page.getByText("Left out: 2 of 3 files").waitFor();
  await page.getByLabel("Include gross.png").check();
  await page.getByText("Left out: 1 of 3 files").waitFor();
  await page.getByLabel("Show the annotations").check();
  await assertAccessible(page);
  await screenshot(page, "63-left-out");
  await submit(page, { "Valid for": "15", Unit: "Minutes" });
  const link = await newLink();
  const [grant] = (await cluster.call<{ items: Grant[] }>("GET", "/v1/grants")).items;
  assert.equal(Date.parse(grant?.expires_at ?? "") - Date.parse(grant?.created_at ?? ""), 900_000);

  const student = await visit(browser, "about:blank");
  const refused: string[] = [];
  student.on("response", (response) => response.status() === 401 && refused.push(response.url()));
  await student.goto(link);
  await student.getByText("This link leaves out 1 file.").waitFor();
  await student.locator("main .thumb img").nth(1).waitFor();
  const { items } = await cluster.call<{ items: { id: string; path: string }[] }>("POST", "/v1/link/slides", {
    key: link.split("/").at(-3),
  });
  await student.locator(`a[href*="${items.find(({ path }) => path.endsWith(".tif"))?.id}"]`).click();
  await waitForTissue(student, CANVAS, 0.02);
  await student.getByRole("button", { name: "Measure and annotate" }).click();
  await student.locator(".annotation-rows button", { hasText: "Tumour" }).waitFor();
  assert.doesNotMatch(await student.content(), /Lovelace/);
  assert.deepEqual(refused, []);
});

test("a consultation whose response was lost is made once, and its guest learns of the picture", async () => {
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "Pathology", administrator: "admin" });
  const { id } = await cluster.call<Case>("POST", "/v1/cases", { team: team.id, name: "S26-12" });
  await cluster.put("S26-12 A1.tif", slide("consulted"), "--case", id);
  await cluster.put("form.png", await photo(302), "--case", id);
  await page.goto(`${cluster.server}/cases/${id}`);
  await press(page, "Consultation link");
  await page.getByText("form.png is a plain picture").waitFor();

  const path = `/v1/cases/${id}/consultations`;
  await page.route(`**${path}`, async (route) => {
    if (route.request().method() !== "POST") return route.continue();
    await route.fetch();
    return route.abort();
  });
  await submit(page, { "For whom": "Centre" }, /./);
  await page.unrouteAll({ behavior: "wait" });
  await submit(page);
  const guest = await visit(browser, await newLink());
  await guest.getByText("This link leaves out 1 file.").waitFor();
  assert.equal((await cluster.call<SentConsultation[]>("GET", path)).length, 1);
});
