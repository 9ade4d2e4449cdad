// What the page itself puts into the audit log, and how its filters answer.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { AuditEntry } from "../../app/api/generated.ts";
import { click, Desk, waitUntilSeen } from "./desk.ts";
import { follow, row, submit } from "./shared_steps.ts";
import { eventually } from "./waiting.ts";

const desk = new Desk();
let slides: string[] = [];

async function objectsOf(query: string): Promise<(string | undefined)[]> {
  const { items } = await desk.cluster.call<{ items: AuditEntry[] }>("GET", `/v1/audit?${query}`);
  return items.map(({ object }) => object).sort();
}

test("a PNG in the worklist is a thumbnail, and no download", async () => {
  const { page, cluster } = desk;
  ({ slides } = await desk.addCase("S26-1", ["A1_HE", "A2_HE", "A3_HE"]));
  const other = await cluster.call<{ id: string }>("POST", "/v1/cases", { team: "t-1", name: "S26-2" });
  const picture = await cluster.put("gross.png", await page.screenshot(), "--case", other.id);
  for (const { case: found } of await desk.cases())
    await cluster.call("PATCH", `/v1/cases/${found.id}`, { description: "Breast" });
  await page.goto("about:blank");
  await page.goto(cluster.server);
  await page.locator(`[data-open="${picture}"] .thumb img`).first().waitFor();
  await eventually(async () => assert.deepEqual(await objectsOf(`action=view_thumbnail&object=${picture}`), [picture]));
  assert.deepEqual(await objectsOf("action=download_material"), []);
  assert.deepEqual(await objectsOf("action=view_material"), []);
});

test("a consultant who touches nothing has viewed only the first slide", async () => {
  await desk.page.goto(`${desk.cluster.server}/cases/case-1`);
  await click(desk.page, "Consultation link");
  await submit(desk.page, { "For whom": "Centre" });
  const link = await desk.page.locator("dialog input[readonly]").inputValue();
  const guest = await desk.visit(link.replace(desk.cluster.server, ""));
  await guest.locator(".thumb img").nth(2).waitFor();
  await waitUntilSeen(guest);
  const [share] = await objectsOf("action=create_share");
  await eventually(async () => {
    const thumbnails = await objectsOf(`user=${share}&action=view_thumbnail`);
    assert.ok(slides.slice(1).every((slide) => thumbnails.includes(slide)));
    assert.deepEqual(await objectsOf(`user=${share}&action=view_material`), [slides[0]]);
  });
});

test("a filter matches or gives the reason, and a list of cases has their numbers", async () => {
  await desk.cluster.call("PATCH", "/v1/users/u-2", { display_name: "Ada Lovelace" });
  await desk.cases();
  const page = await desk.visit("/", "admin");
  await follow(page, "Manage");
  await follow(page.getByRole("navigation", { name: "Manage" }), "Audit log");
  await page.getByLabel("Action", { exact: true }).fill("view");
  await page.getByText(/Check the filters: the audit log knows no action 'view' .*view file/).waitFor();
  assert.equal(await page.getByText("No entry matches.").count(), 0);

  await page.getByLabel("Action", { exact: true }).fill("Read case");
  await row(page, "S26-1, S26-2").first().waitFor();
  await page.getByLabel("User", { exact: true }).fill("ada lovelace");
  await row(page, "consultation").waitFor({ state: "detached" });
  await row(page, "Ada Lovelace").first().waitFor();

  await page.getByLabel("File or other object").fill("A1_HE.svs");
  await page.getByText(/knows no file or other object 'A1_HE.svs' .*'S26-1_A1_HE.svs'/).waitFor();
  await page.getByLabel("File or other object").fill("");
  await page.getByLabel("First day").fill("2099-01-01");
  await page.getByText("the period begins in the future").waitFor();
});
