// Browser tests of the viewer: opening a slide, navigating, and surviving a node failure.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { SlideInfo } from "../../app/api/types.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, TileLog, tilesInView, TIMEOUT_MS, waitForTissue } from "./canvas_and_tile_checks.ts";
import { Demo } from "./demo.ts";
import { showSidebar } from "./shared_steps.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { eventually } from "./waiting.ts";

declare global {
  interface Window {
    noticeTexts: string[];
    injectedFailures: number;
  }
}

const CANVAS = ".canvas .openseadragon-canvas canvas";
const NAVIGATOR = ".navigator .openseadragon-canvas canvas";

let demo: Demo;
let browser: Browser;
let page: Page;
let tiles: TileLog;
let slide: SlideInfo;
let lost: string | undefined;
const errors: string[] = [];

before(async () => {
  // Start in sequence, so that a browser failure leaves no cluster running.
  browser = await launchBrowser();
  demo = await Demo.start();
  const holder = demo.material.replicas.find((replica) => replica.state === "verified");
  slide = (await (await fetch(`${holder?.url}/v1/materials/${demo.material.id}/slide`)).json()) as SlideInfo;
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
  context.setDefaultTimeout(TIMEOUT_MS);
  page = await context.newPage();
  page.on("pageerror", (error) => errors.push(String(error)));
  tiles = new TileLog(page);
});

/** Moves to a position given as fractions of the slide's width and height. */
async function goTo(x: number, y: number, zoom: number): Promise<void> {
  const hash = `#x=${Math.round(slide.width * x)}&y=${Math.round(slide.height * y)}&zoom=${zoom}`;
  await page.evaluate((there) => (location.hash = there), hash);
}

after(async () => {
  await browser?.close();
  await demo?.stop();
});

test("the slide is drawn from its native tiles", async () => {
  await page.goto(demo.viewer, { timeout: TIMEOUT_MS });
  await waitForTissue(page, CANVAS, 0.05);
  await waitForTissue(page, NAVIGATOR, 0.05);
  assert.ok(tiles.count() > 0);
  assert.deepEqual(tiles.problems, []);
  await page.evaluate(() => Object.assign(window, { loadedOnce: true }));
});

test("the scale bar, magnification, label and nodes are shown", async () => {
  await page.locator(".scale-bar").waitFor();
  assert.match(await page.locator(".scale-label").innerText(), /^(1|2|5)0* (µm|mm)$/);
  assert.match(await page.locator(".magnification").innerText(), /^[\d.]+×$/);
  await page.locator(`.list [href="/view/${demo.material.id}"][aria-current=page]`).waitFor();
  await page.locator(`.list [href="/view/${demo.material.id}"] .thumb img`).waitFor();
  await showSidebar(page, "Details and analysis");
  await page.locator("[data-image=label] canvas").waitFor();
  await page.locator(".node .dot.good").nth(2).waitFor();
  assert.equal(await page.locator(".node").count(), 3);
  // Two nodes hold the slide.
  await page.waitForFunction(() => {
    const chips = [...document.querySelectorAll<HTMLElement>(".node .chip")];
    return chips.filter((chip) => chip.checkVisibility()).length === 2;
  });
  await page.locator(".health .dot.good").waitFor();
  await screenshot(page, "1-slide");
});

test("technical details are folded away, and a turned label stays turned", async () => {
  const panel = page.locator(".panel[aria-label=Slide]");
  assert.doesNotMatch(await panel.innerText(), /Levels|Tiles/);
  await panel.getByText("Technical details").click();
  assert.match(await panel.innerText(), /Levels[^]*sent as scanned/);
  /** The label's corner pixels, clockwise from the top left. */
  const corners = (on: Page): Promise<string[]> =>
    on.locator("[data-image=label] canvas").evaluate((image: HTMLCanvasElement) => {
      const [right, bottom] = [image.width - 1, image.height - 1];
      const context = new OffscreenCanvas(right + 1, bottom + 1).getContext("2d")!;
      context.drawImage(image, 0, 0);
      return [[0, 0], [right, 0], [right, bottom], [0, bottom]].map(([x = 0, y = 0]) => context.getImageData(x, y, 1, 1).data.join());
    });
  const [a, b, c, d] = await corners(page);
  assert.notEqual(a, d);
  await panel.getByLabel("Turn the labels of this scanner").click();
  const other = await page.context().newPage();
  await other.goto(demo.viewer);
  for (const tab of [page, other]) await eventually(async () => assert.deepEqual(await corners(tab), [d, a, b, c]));
  await other.close();
});

test("zooming in loads the tiles of the largest level", async () => {
  // The middle of the slide is glass between two pieces of tissue, so go to the left piece.
  await goTo(0.25, 0.6, 0.25);
  await page.locator(".magnification", { hasText: /^5(\.0)?×$/ }).waitFor();
  await page.locator(".steps button", { hasText: "20×" }).click();
  await page.waitForFunction(() => /zoom=1(&|$)/.test(location.hash));
  const expected = await tilesInView(page, slide);
  assert.ok(expected.length >= 9, `${expected.length} tiles fill the stage`);
  await tiles.waitFor(page, expected);
  await waitForTissue(page, CANVAS, 0.05);
  await screenshot(page, "2-zoomed");
});

test("a jump cancels the old tiles, skips the levels between, and is followed by the ring", async () => {
  const other = await (await browser.newContext({ viewport: { width: 1440, height: 900 }, reducedMotion: "reduce" })).newPage();
  const at = (x: number): string => `#x=${Math.round(slide.width * x)}&y=${Math.round(slide.height * 0.6)}&zoom=1`;
  const [log, levels, sharp] = [new TileLog(other), new Set<string>(), /\/tiles\/[^/]+\/0\//];
  let isHolding = true;
  await other.route(sharp, (route) => isHolding || route.continue());
  other.on("request", (request) => /_\d+\.jpg/.test(request.url()) && !request.url().includes("/0_0") && levels.add(new URL(".", request.url()).pathname));
  const held = other.waitForRequest(sharp, { timeout: TIMEOUT_MS });
  await other.goto(demo.viewer + at(0.25), { timeout: TIMEOUT_MS });
  const first = await held;
  await waitForTissue(other, CANVAS, 0.05);
  isHolding = false;
  await other.evaluate((there) => (location.hash = there), at(0.75));
  await eventually(() => assert.equal(first.failure()?.errorText, "net::ERR_ABORTED"));
  const inView = await tilesInView(other, slide);
  await log.waitFor(other, inView.map((tile) => tile.replace(/\d+(?=_)/, (column) => String(Number(column) - 1))));
  assert.ok(levels.size <= 2, [...levels].join());
  await other.context().close();
});

test("tiles fail over to another node without a reload", async () => {
  // Each row of tiles has its node, so the view below must have a row of the one that fails.
  await goTo(0.25, 0.55, 1);
  const sameRows = await tilesInView(page, slide);
  await tiles.waitFor(page, sameRows);
  const served = tiles.tiles.get(sameRows[Math.floor(sameRows.length / 2)] ?? "");
  assert.ok(served);
  lost = served;
  await collectNotices(page);
  // Hold back the coordinator's responses until the page has detected the failure itself.
  let markDetected = (): void => {};
  const found = new Promise<void>((resolve) => (markDetected = resolve));
  await page.route(`**/v1/materials/${demo.material.id}`, async (route) => {
    await found;
    await route.continue();
  });
  demo.kill(served);
  tiles.tiles.clear();
  await goTo(0.42, 0.55, 1);
  await page.waitForFunction(() => window.noticeTexts.some((text) => text.includes("is not responding")));
  markDetected();
  const expected = await tilesInView(page, slide);
  await tiles.waitFor(page, expected);
  assert.equal(tiles.count(lost), 0, "nothing comes from a dead node");
  await waitForTissue(page, CANVAS, 0.02);
  await screenshot(page, "3-node-lost");
  assert.equal(await page.evaluate(() => "loadedOnce" in window), true, "the page was not loaded again");
});

test("the nodes panel shows the failure and the replicas are restored", async () => {
  await page.locator(".node .dot:is(.warn, .bad)").waitFor();
  await demo.waitForRepair(lost ?? "");
  await showSidebar(page, "List of slides");
  await page.locator(`.list [href="/view/${demo.material.id}"]:not(:has-text(" copies"))`).waitFor();
});

test("a tissue analysis started from the page shows its results", async () => {
  const before = await page.locator(".run").count();
  await page.keyboard.press("0");
  await showSidebar(page, "Details and analysis");
  await startRun(before);
  await page.waitForFunction((count) => document.querySelectorAll(".run[data-state=done]").length > count, before);
  assert.match(await page.locator(".run-figure").first().innerText(), /^\d+\.\d % tissue · [\d.]+ [mc]m²$/);
  await page.locator(".legend .laid:not([aria-busy])").waitFor();
  await screenshot(page, "4-tissue");
});

test("the link carries the overlay with its colour and opacity", async () => {
  await page.locator(".laid [type=range]").fill("70");
  await page.getByLabel("Blue mask").click();
  const other = await page.context().newPage();
  await other.goto(page.url());
  assert.equal(await other.locator(".laid:not([aria-busy]) [type=range]").inputValue(), "70");
  assert.equal(await other.getByLabel("Blue mask").getAttribute("aria-pressed"), "true");
  await other.close();
  await page.keyboard.press("m");
  await page.locator(".legend .laid").waitFor({ state: "detached" });
  assert.doesNotMatch(page.url(), /overlay/);
});

test("a link to a view opens that view", async () => {
  const other = await page.context().newPage();
  const address = `${demo.viewer}#x=3000&y=2000&zoom=0.5&rotation=90`;
  await other.goto(address, { timeout: TIMEOUT_MS });
  await waitForTissue(other, CANVAS, 0.001);
  assert.equal(new URL(other.url()).hash, new URL(address).hash);
  await other.close();
});

// The view wrote its position over the link's before the browser had announced the link, so nothing moved.
test("a link is followed although the view comes to rest at that moment", async () => {
  const other = await page.context().newPage();
  await other.goto(`${demo.viewer}#x=3000&y=2000&zoom=0.5`, { timeout: TIMEOUT_MS });
  await waitForTissue(other, CANVAS, 0.001);
  const link = "#x=5000&y=4000&zoom=0.25";
  const announced = await other.evaluate((there) => {
    const atRest = location.href;
    location.hash = there;
    history.replaceState(history.state, "", atRest);
    return new Promise((resolve) => window.addEventListener("hashchange", () => resolve(location.hash)));
  }, link);
  assert.equal(announced, link);
  await other.locator(".magnification", { hasText: /^5(\.0)?×$/ }).waitFor();
  await other.close();
});

test("tiles that fail to load or draw are retried while the view is idle", async () => {
  const other = await page.context().newPage();
  await other.addInitScript(() => {
    // Simulate running out of memory while preparing a downloaded tile.
    const { drawImage } = CanvasRenderingContext2D.prototype as { drawImage: (...args: unknown[]) => void };
    window.injectedFailures = 0;
    CanvasRenderingContext2D.prototype.drawImage = function spoil(...args: unknown[]): void {
      if (window.injectedFailures < 6 && args[0] instanceof ImageBitmap && !this.canvas.isConnected) {
        window.injectedFailures += 1;
        throw new DOMException("no memory for a picture", "InvalidStateError");
      }
      drawImage.apply(this, args);
    };
  });
  // The viewer and the navigator each try two nodes, so the fifth request is a retry.
  const rejected = new Map<string, number>();
  let again = (): void => {};
  const retried = new Promise<void>((resolve) => (again = resolve));
  await other.route(/\/tiles\//, async (route) => {
    const path = new URL(route.request().url()).pathname;
    const count = (rejected.get(path) ?? 0) + 1;
    rejected.set(path, count);
    if (count <= 8) return route.abort("connectionrefused");
    again();
    return route.continue();
  });
  await other.goto(demo.viewer, { timeout: TIMEOUT_MS });
  await withTimeout(retried, "no tile was retried");
  await waitForTissue(other, CANVAS, 0.05);
  await waitForTissue(other, NAVIGATOR, 0.05);
  assert.equal(await other.evaluate(() => window.injectedFailures), 6);
  await other.close();
});

test("a file that is not a slide shows its properties and a download link", async () => {
  const id = await demo.store("letter.txt", "Dear colleague, this is a letter.\n");
  await showSidebar(page, "List of slides");
  await page.getByRole("button", { name: "Other", exact: true }).click();
  await page.locator(`.list [href="/view/${id}"]`).click();
  const card = page.locator(".problem[data-code=not_a_slide]");
  await card.waitFor();
  const text = await card.innerText();
  for (const part of ["letter.txt", "34 B", "text/plain"]) assert.ok(text.includes(part), text);
  const link = await card.locator("a.primary").getAttribute("href");
  assert.equal(await (await fetch(link ?? "")).text(), "Dear colleague, this is a letter.\n");
  await screenshot(page, "5-not-a-slide");
});

test("without teams, the home page shows the slides with their labels", async () => {
  await page.emulateMedia({ colorScheme: "dark" });
  await page.locator(".brand").click();
  for (const part of [".thumb", ".card-label"]) await page.locator(`.library [data-open="${demo.material.id}"] ${part} img`).waitFor();
  await screenshot(page, "6-home-dark");
  await page.goBack();
  await page.goBack();
  await waitForTissue(page, CANVAS, 0.02);
  await screenshot(page, "7-slide-dark");
});

test("the page's token never appears in node URLs", async () => {
  const cluster = new AuthCluster();
  try {
    await cluster.start(smallSyntheticSlide());
    const other = await page.context().newPage();
    other.on("pageerror", (error) => errors.push(String(error)));
    const seenTokens = new Set<string>();
    other.on("request", (request) => {
      const { origin, searchParams } = new URL(request.url());
      // The page verifies a node before it sends any token.
      if (request.url() === `${cluster.node}/mark`) return;
      if (origin === cluster.node) seenTokens.add(searchParams.get("token") ?? "none");
    });
    const drawn = new TileLog(other);
    await other.goto(`${cluster.server}/view/${cluster.material}?token=${cluster.token}`, { timeout: TIMEOUT_MS });
    await waitForTissue(other, CANVAS, 0.05);
    await other.locator(`.list [href="/view/${cluster.material}"] .thumb img`).waitFor();
    assert.ok(drawn.count() > 0);
    assert.deepEqual(drawn.problems, []);
    assert.equal(seenTokens.size, 1, "one token for all of a material");
    assert.ok(!seenTokens.has(cluster.token) && !seenTokens.has("none"));
    assert.ok(!other.url().includes("token"));
    const [forViewing = ""] = seenTokens;
    await showSidebar(other, "Details and analysis");
    const original = other.locator("a.button", { hasText: "Original file" });
    await original.focus();
    await original.and(other.locator('[href*="token="]')).waitFor();
    const link = new URL((await original.getAttribute("href")) ?? "");
    assert.equal((await fetch(`${link.origin}${link.pathname}?token=${forViewing}`)).status, 403);
    const saved = other.waitForEvent("download");
    await original.click();
    assert.equal(await (await saved).failure(), null);
    assert.equal((await fetch(link, { method: "HEAD" })).status, 200);
    await other.close();
    await logsInAndOut(cluster);
  } finally {
    await cluster.stop();
  }
});

/** Checks that a visitor must log in, stays logged in after a reload, and can log out. */
async function logsInAndOut(cluster: AuthCluster): Promise<void> {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
  context.setDefaultTimeout(TIMEOUT_MS);
  const visitor = await context.newPage();
  visitor.on("pageerror", (error) => errors.push(String(error)));
  await visitor.goto(`${cluster.server}/view/${cluster.material}`, { timeout: TIMEOUT_MS });
  const enter = async (password: string): Promise<void> => {
    await visitor.locator("input[name=name]").fill("admin");
    await visitor.locator("input[name=password]").fill(password);
    await visitor.locator(".login button").click();
  };
  await enter("not this one");
  await visitor.locator(".refused").filter({ hasText: "Name or password is wrong" }).waitFor();
  await screenshot(visitor, "8-login");
  await enter(PASSWORD);
  await visitor.locator(".user-name").filter({ hasText: "admin" }).waitFor();
  await waitForTissue(visitor, CANVAS, 0.05);
  const before = await visitor.evaluate(() => JSON.parse(localStorage["microtome.login"]).access);
  // An access token that is about to expire is refreshed before any other request.
  await visitor.evaluate(() => {
    const login = JSON.parse(localStorage.getItem("microtome.login") ?? "{}") as Record<string, unknown>;
    localStorage.setItem("microtome.login", JSON.stringify({ ...login, endsAtMs: Date.now() }));
  });
  // Events, runs and results work with authentication.
  await showSidebar(visitor, "Details and analysis");
  await visitor.locator("[data-run=focus]").click();
  await visitor.locator(".legend .laid", { hasText: "sharp" }).waitFor();
  await visitor.reload({ timeout: TIMEOUT_MS });
  await visitor.locator(".user-name").waitFor();
  await visitor.waitForFunction((old) => JSON.parse(localStorage["microtome.login"]).access !== old, before);
  await waitForTissue(visitor, CANVAS, 0.05);
  await visitor.locator(".user-menu button").click();
  await visitor.locator(".login").waitFor();
  assert.equal(await visitor.evaluate(() => localStorage.getItem("microtome.login")), null);
  await context.close();
}

test("no script errors occurred", () => {
  assert.deepEqual(errors, []);
});

/** Starts a run, retrying because a click can fail during a leader election. */
async function startRun(before: number): Promise<void> {
  for (let attempt = 0; attempt < 5; attempt += 1) {
    await page.locator("[data-run=tissue]").click();
    const begins = page.waitForFunction((count) => document.querySelectorAll(".run").length > count, before, {
      timeout: TIMEOUT_MS / 5,
    });
    if (await begins.then(() => true, () => false)) return;
  }
  throw new Error("no click starts a run");
}

/** Rejects with the given message after `TIMEOUT_MS`. */
async function withTimeout<T>(promise: Promise<T>, otherwise: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(otherwise)), TIMEOUT_MS);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

/** Records warning notices, which may disappear before the test checks them. */
async function collectNotices(on: Page): Promise<void> {
  await on.evaluate(() => {
    window.noticeTexts = [];
    new MutationObserver(() => {
      for (const notice of document.querySelectorAll(".notice.warn")) window.noticeTexts.push(notice.textContent ?? "");
    }).observe(document.body, { childList: true, subtree: true, characterData: true });
  });
}
