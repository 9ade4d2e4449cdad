// Browser tests of logins in several tabs, shared links, and failures while the page is open.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Login } from "../../app/api/credential_storage.ts";
import type { Cluster, Material, Session, Ticket, User } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { assertAccessible, CANVAS, chooseFiles, logIn, newTab, press, scriptErrors, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { until } from "./waiting.ts";

const LOGGED_OUT = "You have been logged out. Log in to go on where you were.";
const cluster = new AuthCluster({ TEST_SHORT_TIMERS: "uploads" });
let browser: Browser;
let page: Page;
let second: Page;
let slide: string;
let ada: User;

const view = (id: string): string => `${cluster.server}/view/${id}`;
const storedLogin = (): Promise<Login> => page.evaluate(() => JSON.parse(localStorage["microtome.login"]));
const sessions = async (): Promise<Session[]> => (await cluster.call<{ items: Session[] }>("GET", `/v1/users/${ada.id}/sessions`)).items;

/** A link to a slide that ada's own login does not cover. */
async function sharedLink(): Promise<string> {
  const { token } = await cluster.call<Ticket>("POST", `/v1/materials/${cluster.material}/tokens`, { expires_in_s: 900 });
  return `${view(cluster.material)}?token=${token}`;
}

async function assertEmptied(tab: Page): Promise<void> {
  await tab.getByText(LOGGED_OUT).waitFor();
  assert.doesNotMatch(await tab.content(), /Miller|slide\.svs|blob:|>ada</);
  assert.equal(await tab.evaluate(() => sessionStorage.length), 0);
}

before(async () => {
  browser = await launchBrowser();
  await cluster.start(smallSlide());
  ada = await cluster.call("POST", "/v1/users", { name: "ada", password: PASSWORD });
  await cluster.call("PUT", "/v1/spaces/lab", { members: { [`user:${ada.id}`]: "writer" } });
  slide = await cluster.put("Miller HE.tif", smallSlide(), "--space", "lab");
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("a link opens in a new tab without another login", async () => {
  page = await visit(browser, cluster.server, "ada");
  second = await newTab(page, view(slide));
  await waitForTissue(second, CANVAS, 0.02);
  assert.equal((await sessions()).length, 1);
});

test("tabs that need a new token together refresh it once", async () => {
  const context = page.context();
  // A running page could begin a refresh that the reload cuts off, and that is rightly repeated.
  const addresses = new Map([page, second].map((tab) => [tab, tab.url()]));
  for (const tab of addresses.keys()) await tab.goto(`${cluster.server}/docs/manual/README.md`);
  const old = await storedLogin();
  const rejected = new Set<Page>();
  context.on("response", (response) => response.status() === 401 && rejected.add(response.frame().page()));
  let refreshes = 0;
  await context.route("**/v1/login/refresh", async (route) => {
    refreshes += 1;
    // So is one that waits for a slow tab until it times out.
    const heldUntilMs = Date.now() + 1_500;
    await until(async () => rejected.size === 2 || Date.now() > heldUntilMs);
    await route.continue();
  });
  await page.evaluate((login) => (localStorage["microtome.login"] = JSON.stringify({ ...login, access: "expired" })), old);
  await Promise.all([...addresses].map(([tab, address]) => tab.goto(address)));
  for (const tab of [page, second]) await tab.locator(".slide-link:visible").getByText("Miller HE.tif").waitFor();
  assert.equal(refreshes, 1);
  assert.notEqual((await storedLogin()).refresh, old.refresh);
  await context.unroute("**/v1/login/refresh");
});

test("a link's token does not replace the login, and logging out ends both in all tabs", async () => {
  const login = await storedLogin();
  const shared = await newTab(page, await sharedLink());
  await waitForTissue(shared, CANVAS, 0.02);
  assert.deepEqual(await storedLogin(), login);
  await second.goto(view(cluster.material));
  await second.getByRole("heading", { name: "You may not see this slide" }).waitFor();
  await press(page, "Log out");
  for (const tab of [page, second, shared]) await assertEmptied(tab);
  await until(async () => (await sessions()).length === 0);
  await assertAccessible(page);
  await screenshot(page, "40-logged-out");
  await shared.close();
  await logIn(page, "ada");
  await second.locator(".user-name", { hasText: "ada" }).waitFor();
  await second.close();
});

test("the login applies outside a link's slide, and if the link is not valid", async () => {
  await page.goto(await sharedLink());
  await page.locator(".list").waitFor({ state: "hidden" });
  await page.locator(".user-name", { hasText: "Shared link" }).waitFor();
  await page.goto(cluster.server, { waitUntil: "commit" });
  await page.locator(".user-name", { hasText: "ada" }).waitFor();
  await page.goto(`${view(slide)}?token=expired#x=200&y=250&zoom=1&rotation=90`, { waitUntil: "commit" });
  await page.locator(".user-name", { hasText: "ada" }).waitFor();
  await waitForTissue(page, CANVAS, 0.02);
});

test("a login that the server ends empties the page, and logging in returns to the view", async () => {
  await cluster.call("DELETE", `/v1/users/${ada.id}/sessions/${(await sessions())[0]?.id}`);
  await assertEmptied(page);
  await logIn(page, "ada");
  await waitForTissue(page, CANVAS, 0.02);
  assert.ok(page.url().startsWith(`${view(slide)}#x=200&y=250&zoom=1&rotation=90`), page.url());
});

test("a slide that is deleted while it is open says so", async () => {
  await cluster.call("DELETE", `/v1/materials/${slide}`);
  await page.getByRole("heading", { name: "This slide has been deleted" }).waitFor();
  await screenshot(page, "41-deleted");
  await page.getByRole("link", { name: "Back to the worklist" }).click();
  await until(() => cluster.call("GET", `/v1/materials/${slide}`).then(() => false, () => true));
  await page.goBack();
  await page.getByRole("heading", { name: "This slide does not exist any more" }).waitFor();
});

test("an upload whose node dies says so, and begins again on another node", async () => {
  const failing = await cluster.startNode("storage-2");
  await until(async () => (await cluster.call<Cluster>("GET", "/v1/cluster")).nodes_up === 2);
  await cluster.call("POST", "/v1/nodes/n-1/cordon");
  await page.route(`${failing}/v1/uploads/*`, async (route) => {
    await cluster.kill(failing);
    await route.continue();
  });
  await page.getByRole("link", { name: "Cases", exact: true }).click();
  await chooseFiles(page, "Upload", { name: "new.tif", mimeType: "image/tiff", buffer: Buffer.from(smallSlide()) });
  const upload = page.locator(".upload-row", { hasText: "is not responding" });
  await upload.waitFor();
  await screenshot(page, "42-upload-stalled");
  await cluster.call("POST", "/v1/nodes/n-1/uncordon");
  await page.getByText("new.tif begins again on another").waitFor();
  await waitForTissue(page, CANVAS, 0.02);
  const { items } = await cluster.call<{ items: Material[] }>("GET", "/v1/materials");
  const kept = items.filter(({ name }) => name === "new.tif");
  assert.deepEqual(kept.map(({ replicas }) => replicas.find(({ state }) => state === "verified")?.url), [cluster.node]);
});

test("a dead coordinator behind a link is reported, with a link that works", async () => {
  const urls = await Promise.all([2, 3].map((id) => cluster.startSpareCoordinator(id)));
  for (const [index, url] of urls.entries()) await cluster.call("POST", "/v1/coordinators", { id: index + 2, url });
  const [, failing = ""] = urls;
  const { pathname } = new URL(page.url());
  await page.goto(failing + pathname);
  await logIn(page, "ada");
  await page.locator(".cluster-name:not(:empty)").waitFor();
  const shared = await newTab(page, (await sharedLink()).replace(cluster.server, failing));
  await waitForTissue(shared, CANVAS, 0.02);
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  await cluster.kill(failing);
  await shared.getByText("is not responding. Parts of the slide").waitFor();
  const link = page.getByRole("link", { name: "Open this view on another server" });
  await link.waitFor();
  await screenshot(page, "43-coordinator-down");
  await link.click();
  await page.waitForURL((url) => url.origin !== failing && url.pathname === pathname);

  // The link is opened only after the coordinator has died.
  const guestLink = new URL(`${await sharedLink()}#x=10&y=20&zoom=1`.replace(cluster.server, failing));
  const late = await newTab(page, guestLink.href);
  await late.getByRole("heading", { name: `The server at ${guestLink.host} is not responding` }).waitFor();
  await assertAccessible(late);
  await screenshot(late, "44-link-to-dead-coordinator");
  const offered = new URL((await late.getByRole("link").getAttribute("href")) ?? "");
  assert.deepEqual([offered.search, offered.hash], [guestLink.search, guestLink.hash]);
  await late.getByRole("link").press("Enter");
  await waitForTissue(late, CANVAS, 0.02);
});

test("no script errors occurred", () => {
  assert.deepEqual(scriptErrors, []);
});
