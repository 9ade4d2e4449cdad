// The page below a path of another application's host. The proxy removes the coordinator's path, and keeps the node's.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as send } from "node:http";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { waitForTissue } from "./canvas_and_tile_checks.ts";
import { CLIENT_SECRET, IdentityProvider } from "./identity_provider.ts";
import { reservePort } from "./ports.ts";
import { CANVAS, chooseFiles, follow, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { eventually } from "./waiting.ts";

/** Also the name of one of the page's own paths. */
const PATH = "/slides";
const NODE_PATH = "/storage/1";
const SLIDE = smallSyntheticSlide();

const variables: Record<string, string> = { MICROTOME_CLUSTER_TRUSTED_PROXIES: "127.0.0.1" };
const cluster = new AuthCluster(variables);
/** The requests that have reached the cluster, and those that the other application would have got. */
const passed: string[] = [];
const strays: string[] = [];
let provider: IdentityProvider;
let browser: Browser;
let page: Page;
let base: string;
let viewer: string;

function targetOf(path: string): string | undefined {
  if (path.startsWith(`${NODE_PATH}/`)) return cluster.node + path;
  if (path.startsWith(`${PATH}/`)) return cluster.server + path.slice(PATH.length);
  return undefined;
}

const proxy = createServer((request, response) => {
  const { method, url = "" } = request;
  const target = targetOf(url);
  if (target === undefined) {
    // Browsers ask for this by themselves, on a page without an icon.
    if (url !== "/favicon.ico") strays.push(url);
    response.writeHead(404).end();
    return;
  }
  passed.push(`${method} ${url}`);
  const headers = { ...request.headers, "x-forwarded-for": "127.0.0.1" };
  const upstream = send(target, { method, headers }, (answer) => {
    response.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders();
    answer.pipe(response);
  });
  upstream.on("error", () => response.destroy());
  response.on("close", () => upstream.destroy());
  request.pipe(upstream);
});

before(async () => {
  const port = await reservePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  base = `http://127.0.0.1:${port}${PATH}`;
  provider = new IdentityProvider(`http://127.0.0.1:${await reservePort()}`);
  provider.groups = ["it"];
  provider.serve(base);
  cluster.configure(`
    cluster.population = 1
    node.public_url = "http://127.0.0.1:${port}${NODE_PATH}"
    [login]
    name = "the hospital"
    issuer = "${provider.issuer}/"
    client_id = "microtome"
    client_secret = "${CLIENT_SECRET}"
    member_group = "staff"
    administrator_group = "it"`);
  variables.MICROTOME_COORDINATOR_PUBLIC_URL = base;
  await cluster.startCoordinator();
  cluster.node = await cluster.startNode("storage-1");
  await eventually(async () => assert.equal((await fetch(`${cluster.node}/readyz`)).status, 200));
  browser = await launchBrowser();
});

after(async () => {
  await browser?.close();
  await cluster.stop();
  provider?.stop();
  proxy.closeAllConnections();
  proxy.close();
});

function hasPassed(start: string): boolean {
  return passed.some((request) => request.startsWith(start));
}

test("a login at the provider returns to the deep link", async () => {
  page = await visit(browser, `${base}/slides`);
  await page.getByRole("button", { name: /the hospital/ }).click();
  await page.locator("[name=login]").fill("ada");
  await page.locator("[name=password]").fill("any");
  await press(page, "Sign-in");
  await press(page, "Continue");
  await page.locator(".user-name").waitFor();
  assert.equal(page.url(), `${base}/slides`);
  assert.equal(await page.locator("nav [aria-current=page]", { hasText: "All slides" }).count(), 1);
});

test("a slide is uploaded to the node, viewed, reloaded and downloaded", async () => {
  const file = { name: "slide.svs", mimeType: "application/octet-stream", buffer: SLIDE };
  await chooseFiles(page, "Upload", file);
  await page.getByText("1 file arrived").waitFor();
  await page.goto(`${base}/slides`);
  await page.locator(`a[href^="${PATH}/view/"]`).first().click();
  await waitForTissue(page, CANVAS, 0.01);
  viewer = page.url().replace(/#.*/, "");
  assert.match(viewer, new RegExp(`^${base}/view/m-\\w+$`));
  await page.reload();
  await waitForTissue(page, CANVAS, 0.01);
  for (const start of [`PATCH ${NODE_PATH}/v1/uploads/`, `GET ${NODE_PATH}/tiles/`, `GET ${PATH}/v1/events`]) {
    assert.ok(hasPassed(start), start);
  }

  const original = page.getByRole("link", { name: "Original file", includeHidden: true });
  await original.dispatchEvent("pointerenter");
  await original.and(page.locator("[href^=http]")).waitFor({ state: "attached" });
  const stored = await fetch((await original.getAttribute("href")) ?? "");
  assert.ok(SLIDE.equals(Buffer.from(await stored.arrayBuffer())));
});

test("a share link shows its gallery, the slide and its files", async () => {
  await press(page, "Picture and link");
  await press(page, "Share the files");
  await submit(page, { Hide: "Nothing" });
  const link = await page.locator("dialog input[readonly]").inputValue();
  assert.ok(link.startsWith(`${base}/t/`), link);
  const guest = await visit(browser, link);
  await follow(guest, "Files to download");
  await guest.getByRole("heading", { name: "Index of /" }).waitFor();
  await guest.goto(link);
  await guest.locator(`a[href^="${PATH}/view/"]`).first().click();
  await waitForTissue(guest, CANVAS, 0.01);
});

test("links lead to parts that are loaded later, to the manual and to the API's pages", async () => {
  await page.goto(`${base}/runs`);
  await follow(page, "Pipelines");
  await page.getByRole("heading", { name: "Pipelines" }).waitFor();
  assert.equal(page.url(), `${base}/pipelines`);
  await page.goBack();
  assert.equal(page.url(), `${base}/runs`);

  await page.goto(`${base}/docs/manual/reference/proxies.md`);
  await follow(page, "API");
  await follow(page, "problems with a code");
  await follow(page, "The operations");
  await follow(page, "the manual");
  await follow(page, "Slides");
  await page.locator(".user-name").waitFor();
  assert.deepEqual(strays, []);
});

test("the page also works at the coordinator's own address, without the path", async () => {
  const direct = await visit(browser, `${viewer.replace(base, cluster.server)}?token=${cluster.token}`);
  await waitForTissue(direct, CANVAS, 0.01);
  assert.deepEqual(scriptErrors, []);
});
