// The viewer says what it is not showing, and moves as far as it is told.

import assert from "node:assert/strict";
import { appendFileSync, existsSync } from "node:fs";
import { test } from "node:test";
import { launch } from "puppeteer-core";
import type { Material } from "../../app/api/types.ts";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";
import { click, Desk, inspect, SCREEN, SEED, SLIDE, seededRandom, waitUntilSeen } from "./desk.ts";
import { CANVAS, submit, typeAtOnce } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { assertNear, ViewerPage } from "./viewer_page.ts";
import { eventually, saw, until } from "./waiting.ts";
import { hasWebKit, launchWebKit } from "./webkit.ts";

const desk = new Desk();
const TILES = /\/tiles\/.*\/(\d_\d)\.jpg/;
const WHOLE = "#x=512&y=512&zoom=0.75";
const FIREFOX = process.env.FIREFOX_PATH ?? "/usr/bin/firefox-esr";

const expectState = (name: string) => desk.page.locator(`[data-view=${name}]`).waitFor();

/** Of the slide's 16 tiles, in the view `WHOLE`. */
function hatchedTiles(): Promise<string[]> {
  return desk.page.locator(".hatching").evaluate((canvas: HTMLCanvasElement) => {
    const isHatched = (x: number, y: number) =>
      canvas
        .getContext("2d")
        ?.getImageData(canvas.width / 2 + (x - 1.5) * 192, canvas.height / 2 + (y - 1.5) * 192, 1, 1).data[3];
    return [0, 1, 2, 3].flatMap((x) =>
      [0, 1, 2, 3].filter((y) => !canvas.hidden && isHatched(x, y)).map((y) => `${x}_${y}`),
    );
  });
}

test(`with tiles dropped at random, the view is neither sharp nor seen until all have come (seed ${SEED})`, async () => {
  const { page } = desk;
  const random = seededRandom(SEED);
  const { slides } = await desk.addCase("S26-00001", ["A1_HE", "A2_HE", "A3_HE"]);
  const dropped = new Set<string>();
  await page.route(TILES, (route) => {
    if (!dropped.has(TILES.exec(route.request().url())?.[1] ?? "")) return route.continue();
    return random(2) ? route.abort() : route.fulfill({ status: [403, 404, 500][random(3)] ?? 0, json: {} });
  });
  await page.addInitScript(() =>
    new MutationObserver(() => {
      if (document.querySelector("[data-view=sharp]")) Object.assign(window, { wasSharp: true });
    }).observe(document, { subtree: true, attributeFilter: ["data-view"] }),
  );
  for (const [round, slide] of slides.entries()) {
    while (dropped.size < 4 ** round) dropped.add(`${random(4)}_${random(4)}`);
    await desk.open(slide, WHOLE);
    while (dropped.size > 0) {
      await eventually(async () => assert.deepEqual(await hatchedTiles(), [...dropped].sort()));
      await page.getByText("Incomplete: the hatched parts have not loaded").waitFor();
      await page.locator(".tray [aria-current]").getByText("Unseen").waitFor();
      assert.equal(await page.evaluate(() => "wasSharp" in window), false);
      for (const tile of [...dropped].slice(dropped.size >> 2)) dropped.delete(tile);
    }
    await waitUntilSeen(page);
    assert.deepEqual(await hatchedTiles(), []);
    assert.equal(await page.locator(".view-sign").count(), 0);
  }
  await page.unroute(TILES);
});

test("a damaged tile comes from the other replica, or is hatched on the screen and in the picture", async () => {
  const { page, cluster } = desk;
  await cluster.startNode("storage-2");
  const { slides } = await desk.addCase("S26-00002");
  await cluster.call("PATCH", `/v1/materials/${slides[0]}`, { population: 2 });
  await until(async () => (await cluster.call<Material>("GET", `/v1/materials/${slides[0]}`)).population_live === 2);
  const spoiled = new Set<string>();
  let spoiledMax = 1;
  await page.route(/\/0\/1_1\.jpg/, async (route) => {
    const { origin } = new URL(route.request().url());
    if (spoiled.size < spoiledMax) spoiled.add(origin);
    if (!spoiled.has(origin)) return route.continue();
    const response = await route.fetch();
    const whole = await response.body();
    // Browsers paint this without an error.
    const body = Buffer.concat([whole.subarray(0, -400), whole.subarray(-2)]);
    await route.fulfill({
      body,
      headers: { ...response.headers(), "content-length": String(body.length), "microtome-tile": "native" },
    });
  });
  await desk.open(slides[0], WHOLE);
  await expectState("sharp");
  assert.equal(spoiled.size, 1);
  spoiledMax = 2;
  await desk.open(slides[0], WHOLE);
  await page.getByText("the hatched parts are damaged").waitFor();
  assert.deepEqual(await hatchedTiles(), ["1_1"]);
  await inspect(page, "damaged");
  await page.keyboard.press("s");
  const { bytes } = await new ViewerPage(page).download("Save a picture");
  await page.getByText("The picture is incomplete").waitFor();
  const darkest = await page.evaluate(async (png) => {
    const image = await createImageBitmap(new Blob([Uint8Array.from(atob(png), (one) => one.charCodeAt(0))]));
    const context = new OffscreenCanvas(28, 1).getContext("2d");
    context?.drawImage(image, 180 - image.width / 2, -330);
    return Math.min(...(context?.getImageData(0, 0, 28, 1).data ?? []));
  }, bytes.toString("base64"));
  assertNear([darkest], [85], 20);
  await page.keyboard.press("Escape");
  await page.keyboard.press("n");
  await page.getByText("1 slide with damaged parts").waitFor();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("tiles that an Aperio file lacks at its tissue are hatched, and do not pass for glass", async () => {
  const { slides } = await desk.addCase(
    "S26-00006",
    ["A1_HE"],
    makeTiff({ isTissue: isInL, mpp: 0.5, scannedFrom: 256 }),
  );
  // As for a slide that is not checked yet.
  await desk.page.route(`**/${slides[0]}/intake`, (route) => route.abort());
  await desk.open(slides[0], WHOLE);
  await expectState("incomplete");
  // The left column is missing too, but has only glass beside it.
  assert.deepEqual(await hatchedTiles(), ["0_0", "1_0", "2_0", "3_0"]);
});

test("the wheel zooms by distance", async () => {
  const { page } = desk;
  const { slides } = await desk.addCase("S26-00003");
  await desk.open(slides[0], "#x=512&y=512&zoom=1");
  await page.mouse.move(800, 450);
  for (const across of [30, 0]) for (let event = 0; event < 10; event += 1) await page.mouse.wheel(across, -2);
  await page.mouse.wheel(0, -100);
  await eventually(() => assertNear([Number(new ViewerPage(page).address("zoom"))], [1.3 ** 1.2], 0.002));
});

test("the overview shades what was looked at, more for a closer look, also after a reload", async () => {
  const { slides } = await desk.addCase("S26-00004", ["A1_HE"], makeTiff({ isTissue: isInL, mpp: 2 }));
  const expectShades = (...expected: number[]) =>
    eventually(async () => {
      const shades = await desk.page
        .locator(".trail")
        .evaluate((canvas: HTMLCanvasElement) =>
          [50, 128, 200].map((at) => canvas.getContext("2d")?.getImageData(at, at, 1, 1).data[3]),
        );
      assert.deepEqual(shades, expected);
    });
  await desk.open(slides[0], "#x=200&y=200&zoom=4");
  await waitUntilSeen(desk.page);
  await expectShades(160, 0, 0);
  await desk.open(slides[0], "#x=800&y=800&zoom=2");
  await expectShades(160, 0, 120);
});

test("a counting field has the given area, and counts only the points in it", async () => {
  const { page } = desk;
  const view = new ViewerPage(page);
  await desk.open(/m-\w+/.exec(page.url())?.[0], WHOLE);
  await view.press("k");
  await click(page, "Counting field");
  await submit(page, { "Area in mm²": "0,5" });
  // The square reaches 177 pixels from the centre.
  await view.click([
    [512, 512],
    [340, 512],
    [680, 680],
    [512, 695],
  ]);
  await typeAtOnce(page, "P26-01234\n");
  await page.getByText("That text was not in a field").waitFor();
  await view.expectTexts(".annotation-total", ["5 annotations"]);
  await view.expectTexts(".field-count", ["3 points in 0.5 mm²: 6 per mm²"]);
  await view.expectAccessible("desk-counting");
});

test("in Firefox, a case is opened, asked about and finished", async (context) => {
  if (!existsSync(FIREFOX)) {
    appendFileSync(process.env.SKIPPED_TESTS_FILE ?? "/dev/stderr", "firefox-esr\ta case in Firefox\n");
    return context.skip();
  }
  const { id } = await desk.addCase("S26-00005");
  // Playwright needs a patched Firefox.
  const browser = await launch({
    browser: "firefox",
    executablePath: FIREFOX,
    defaultViewport: SCREEN.viewport,
    timeout: TIMEOUT_MS,
  });
  context.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  const expectText = (text: string) => page.waitForFunction((it) => document.body.textContent.includes(it), {}, text);
  await page.goto(`${desk.cluster.server}/cases/${id}?token=${desk.cluster.token}`);
  await page.locator(".tray .card").click();
  await expectText("1 slide, 1 seen");
  await page.keyboard.press("w");
  for (const x of [900, 800]) await page.mouse.click(x, 500);
  await page.waitForFunction(() => document.activeElement?.matches(".mark-card textarea"));
  await page.keyboard.type("no tumour in the nerve");
  for (const key of ["Escape", "n"] as const) await page.keyboard.press(key);
  await expectText("S26-00005: 1 note typed but not sent.");
  await page.locator("dialog .danger").click();
  await expectText("S26-00005 is closed.");
  assert.equal((await desk.cases(`id=${id}`))[0]?.state, "closed");
});

/** The share of a picture or a canvas that has a colour. It runs in the page. */
function colouredShare(selector: string): number {
  const source = document.querySelector<HTMLImageElement | HTMLCanvasElement>(selector);
  const context = Object.assign(document.createElement("canvas"), { width: 100, height: 100 }).getContext("2d");
  if (!source || !context) return 0;
  context.drawImage(source, 0, 0, 100, 100);
  const { data } = context.getImageData(0, 0, 100, 100);
  let coloured = 0;
  for (let at = 0; at < data.length; at += 4) {
    const channels = data.subarray(at, at + 3);
    if (Math.max(...channels) - Math.min(...channels) > 30) coloured += 1;
  }
  return coloured / 10_000;
}

test("in WebKit, the gallery and the viewer show tissue", async (context) => {
  if (!hasWebKit) {
    appendFileSync(process.env.SKIPPED_TESTS_FILE ?? "/dev/stderr", "webkit2gtk-driver and xvfb\ta slide in WebKit\n");
    return context.skip();
  }
  await desk.cluster.put("liver.svs", SLIDE, "--space", "course", "--path", "liver.svs");
  const tab = await launchWebKit(context);
  const expectTissue = (selector: string) => until(async () => saw(await tab.evaluate(colouredShare, selector)) > 0.02);
  await tab.open(`${desk.cluster.server}/spaces/course/?token=${desk.cluster.token}`);
  await expectTissue(".gallery .thumb img");
  await tab.click(".gallery .slide-link");
  await until(() => tab.evaluate((selector) => document.querySelector(selector) !== null, "[data-view=sharp]"));
  await expectTissue(CANVAS);
});
