// The example in client/examples/application, from another site and with TLS, while one of three nodes is drained and
// another is killed. Each test goes on where the one before has ended.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, CDPSession, Locator, Page, Request } from "playwright-core";
import type { Material } from "../../app/api/types.ts";
import { ApplicationServers, withTls } from "./application_servers.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { press, scriptErrors, visit } from "./shared_steps.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { saw, until } from "./waiting.ts";

const CANVAS = "#viewer canvas";
const MARKUP = "<img src=x onerror=alert(1)>.svs";
/** The padding makes a slowed upload last for minutes. */
const SLIDE = Buffer.concat([smallSyntheticSlide(), Buffer.alloc(16 * 1024 ** 2)]);
/** In Deep Zoom, of a slide that is 4800 pixels wide. */
const FINEST_LEVEL = 13;
const LEFT = { x: 10, y: 320 };
const TOP = { x: 420, y: 10 };
const SLOW_BYTES_PER_SECOND = 128 * 1024;

const servers = new ApplicationServers();
const { cluster } = servers;
let browser: Browser;
let page: Page;
let network: CDPSession;
let first = "";
let second = "";

const requests: Request[] = [];
const failedRequests: Request[] = [];
/** The origin that has served each tile, by the tile's path. */
const tiles = new Map<string, string>();

function isTile(request: Request): boolean {
  return /^\/dzi\/.+_files\//.test(new URL(request.url()).pathname);
}

function origin(request: Request): string {
  return new URL(request.url()).origin;
}

function nodeUrl(name: string): string {
  return servers.nodes.get(name) ?? assert.fail(name);
}

function logIn(username: string): Promise<Page> {
  return visit(browser, servers.url, undefined, {
    httpCredentials: { username, password: servers.password(username) },
  });
}

function material(id: string): Promise<Material> {
  return cluster.call("GET", `/v1/materials/${id}`);
}

function listed(text: string): Locator {
  return page.getByRole("listitem").filter({ hasText: text });
}

async function limitUploads(uploadThroughput: number): Promise<void> {
  const conditions = { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput };
  await network.send("Network.emulateNetworkConditions", conditions);
}

/** Begins an upload, and returns its material's id while its bytes are flowing to the chosen node. */
async function beginUpload(name: string, caseId: string, node: string): Promise<string> {
  await limitUploads(SLOW_BYTES_PER_SECOND);
  await page.locator("#case").selectOption(caseId);
  await page.locator("#node").selectOption(node);
  await page.locator("#file").setInputFiles(join(cluster.folder, name));
  const answer = page.waitForResponse(`**/api/cases/${caseId}/slides`);
  await press(page, "Upload");
  const created = await (await answer).json();
  assert.equal(new URL(created.upload_url).origin, withTls(nodeUrl(node)));
  await until(async () => saw(Number(await page.locator("progress").getAttribute("value"))) > 0);
  const { replicas } = await material(created.id);
  assert.equal(replicas.find(({ state }) => state === "receiving")?.url, nodeUrl(node));
  return created.id;
}

/** Only the webhook makes the page say "stored". */
async function finishUpload(name: string, caseId: string): Promise<void> {
  await limitUploads(-1);
  await page.locator("progress").waitFor({ state: "detached" });
  assert.equal(await page.getByRole("alert").textContent(), "");
  await listed(`${caseId}: ${name} (stored)`).waitFor();
}

function askedTiles(): Set<string> {
  return new Set(requests.filter(isTile).map((request) => new URL(request.url()).pathname));
}

/** Waits until no more tiles are asked for, and each one that ever was has come. */
async function waitForAllTiles(): Promise<void> {
  let earlier = 0;
  await until(async () => {
    const asked = [...askedTiles()];
    const hasGrown = asked.length > earlier;
    earlier = asked.length;
    return saw(asked.filter((path) => !tiles.has(path))).length === 0 && !hasGrown;
  });
}

async function zoomToFinestLevel(): Promise<void> {
  await page.locator("#viewer").hover();
  await until(async () => {
    await page.mouse.wheel(0, -100);
    return requests.some((request) => request.url().includes(`_files/${FINEST_LEVEL}/`));
  });
}

/** Drags the slide from the viewer's centre to this point of it, until a tile is asked for that has not come before. */
async function panToNewTiles(position: { x: number; y: number }): Promise<void> {
  const earlier = askedTiles().size;
  await until(async () => {
    await page.locator("#viewer").hover();
    await page.mouse.down();
    await page.locator("#viewer").hover({ position });
    await page.mouse.up();
    return askedTiles().size > earlier;
  });
}

/** Sends a request to the backend as this page's script would. */
function statusOf(from: Page, method: string, path: string, body: object = {}): Promise<number> {
  const options = { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  return from.evaluate(async (sent) => (await fetch(sent.path, sent.options)).status, { path, options });
}

before(async () => {
  await servers.start();
  for (const name of ["liver.svs", MARKUP]) writeFileSync(join(cluster.folder, name), SLIDE);
  browser = await launchBrowser(false, [await servers.trustArgument()]);
  page = await logIn("ada");
  network = await page.context().newCDPSession(page);
  await network.send("Network.enable");
  page.on("request", (request) => requests.push(request));
  page.on("requestfailed", (request) => failedRequests.push(request));
  page.on("response", (response) => {
    const url = new URL(response.url());
    if (isTile(response.request()) && response.ok()) tiles.set(url.pathname, url.origin);
  });
});

after(async () => {
  await browser?.close();
  await servers.stop();
});

test("an upload goes to the chosen node, and only a signed webhook says that it is stored", async () => {
  first = await beginUpload("liver.svs", "S27-001", "storage-1");
  const headers = {
    "Content-Type": "application/json",
    "webhook-id": "1",
    "webhook-timestamp": String(Math.floor(Date.now() / 1000)),
    "webhook-signature": `v1,${Buffer.alloc(32).toString("base64")}`,
  };
  const body = JSON.stringify({ event: "removed", material: first });
  assert.equal((await fetch(`${servers.backendUrl}/webhook`, { method: "POST", headers, body })).status, 401);
  await listed("S27-001: liver.svs (uploading)").waitFor();
  await finishUpload("liver.svs", "S27-001");
  await press(listed("S27-001"), "View");
  await waitForTissue(page, CANVAS, 0.05);
  await waitForAllTiles();
});

test("another user, and another website, get nothing", async () => {
  const ben = await logIn("ben");
  assert.deepEqual(await ben.evaluate(async () => (await fetch("api/slides")).json()), []);
  assert.equal(await statusOf(ben, "POST", "api/cases/S27-001/slides", { name: "a.svs", size: 1 }), 404);
  assert.equal(await statusOf(ben, "POST", `api/slides/${first}/tickets`), 404);
  assert.equal(await statusOf(ben, "POST", `api/slides/${first}/analysis`), 404);
  assert.equal(await statusOf(ben, "DELETE", `api/slides/${first}`), 404);
  await ben.context().close();

  const analysis = `${servers.backendUrl}/api/slides/${first}/analysis`;
  assert.equal((await fetch(analysis, { method: "POST" })).status, 401);
  const headers = { Authorization: `Basic ${btoa(`ada:${servers.password("ada")}`)}`, "Sec-Fetch-Site": "cross-site" };
  assert.equal((await fetch(analysis, { method: "POST", headers })).status, 403);
});

test("the same file reaches a second case, and the view goes on, while their node is drained", async () => {
  second = await beginUpload("liver.svs", "S27-002", "storage-1");
  await cluster.longCommand("nodes", "drain", "storage-1", "--yes");
  assert.equal((await material(second)).state, "receiving");
  await zoomToFinestLevel();
  await finishUpload("liver.svs", "S27-002");
  await waitForAllTiles();
  assert.notEqual(second, first);
  assert.equal((await material(second)).blake3, (await material(first)).blake3);
  await cluster.longCommand("nodes", "drain", "storage-1", "--yes", "--wait");
});

test("the view goes on without the drained node, and after its first ticket has ended", async () => {
  const firstAddress = requests.find((request) => request.url().includes(".dzi?"))?.url() ?? "";
  const { search } = new URL(firstAddress);
  await until(async () => {
    const response = await fetch(`${cluster.server}/dzi/${first}.dzi${search}`);
    return saw(await response.text()).includes("token_expired");
  });
  await panToNewTiles(LEFT);
  await waitForAllTiles();
});

test("an upload and the view outlast the death of their node", async () => {
  const serving = [...tiles.values()].at(-1);
  const victim = [...servers.nodes.keys()].find((name) => withTls(nodeUrl(name)) === serving) ?? assert.fail(serving);
  assert.notEqual(victim, "storage-1");
  const third = await beginUpload(MARKUP, "S27-001", victim);

  // Frozen first, so that requests for tiles are under way when it dies.
  const tileAtVictim = page.waitForRequest((request) => isTile(request) && origin(request) === serving);
  cluster.freeze(nodeUrl(victim));
  await panToNewTiles(TOP);
  await tileAtVictim;
  await cluster.kill(nodeUrl(victim));

  await finishUpload(MARKUP, "S27-001");
  await waitForAllTiles();
  const lost = failedRequests.filter((request) => origin(request) === serving);
  assert.ok(lost.some(isTile));
  assert.ok(lost.some((request) => request.method() === "PATCH"));
  assert.equal((await material(third)).blake3, (await material(first)).blake3);
  assert.equal(await page.locator("#slides img").count(), 0);

  // The two others are drained or dead, so the second copy needs one of them back.
  await cluster.longCommand("nodes", "uncordon", "storage-1");
  await until(async () => (await material(third)).population_live === 2);
});

test("the slide opens again, and an analysis shows its result", async () => {
  await press(listed("S27-001: liver.svs"), "View");
  await waitForTissue(page, CANVAS, 0.05);
  await press(listed("S27-001: liver.svs"), "Analyse");
  await page.locator("#result").getByText("tissue_mm2").waitFor();
  await screenshot(page, "application");
});

test("deleting one case's slide leaves the other's, and the backend hears of an administrator's deletion", async () => {
  await press(listed("S27-001: liver.svs"), "Delete");
  await listed("S27-001: liver.svs").waitFor({ state: "detached" });
  const copy = join(cluster.folder, "copy.svs");
  await assert.rejects(cluster.longCommand("get", first, "-o", copy), /not_found/);
  await cluster.longCommand("get", second, "-o", copy);
  assert.ok(readFileSync(copy).equals(SLIDE));

  await cluster.longCommand("rm", second);
  await listed("S27-002").waitFor({ state: "detached" });
});

test("the browser has used only TLS, and nothing has failed on the page", async () => {
  const addresses = requests.map((request) => request.url());
  assert.deepEqual(
    addresses.filter((address) => address.startsWith("http:")),
    [],
  );
  assert.equal(await page.getByRole("alert").textContent(), "");
  assert.deepEqual(scriptErrors, []);
});
