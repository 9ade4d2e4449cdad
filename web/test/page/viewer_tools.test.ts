// Browser tests of the viewer's tools, on slides whose every pixel is known.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import type { Material } from "../../app/api/types.ts";
import type { Rgb } from "../../app/pixels/adjustment.ts";
import { mapPoint, parseAlignment } from "../../app/viewer/compare/alignment.ts";
import { launchBrowser } from "./browser.ts";
import { Demo } from "./demo.ts";
import { binary } from "./launcher.ts";
import { showSidebar } from "./shared_steps.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { GLASS, TISSUE, type TestSlide, isInL, isInTurnedL, linearProfile, makeTiff } from "./tiled_slide_generator.ts";
import { MAIN, ANNOTATIONS, SECOND, ViewerPage, assertNear } from "./viewer_page.ts";
import { TIMEOUT_MS, TileLog, screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { eventually } from "./waiting.ts";

const BROWN: Rgb = [140, 100, 40];
const SLIDES = {
  he: { isTissue: isInL, mpp: 0.5 },
  turned: { isTissue: isInTurnedL, mpp: 0.5, colour: BROWN },
  profiled: { isTissue: (x, y) => Math.hypot(x - 512, y - 512) < 300, profile: linearProfile() },
  immunostain: { isTissue: (x, y) => Math.hypot((x % 32) - 16, (y % 32) - 16) < 8, mpp: 0.5, colour: BROWN },
  damaged: { isTissue: isInL, profile: Buffer.alloc(200, 1) },
} satisfies Record<string, TestSlide>;
const ID = "0b6f3c1e-52a4-4f0e-9d57-3e1c2a7b8d90";

const folder = mkdtempSync(join(tmpdir(), "microtome-reading-"));
const ids: Record<string, string> = {};
const errors: string[] = [];
let demo: Demo;
let browser: Browser;
let page: Page;
let view: ViewerPage;

before(async () => {
  browser = await launchBrowser();
  demo = await Demo.start(smallSyntheticSlide());
  const env = { ...process.env, XDG_STATE_HOME: folder, XDG_CONFIG_HOME: folder };
  const uploads = Object.entries(SLIDES).map(async ([name, slide]) => {
    const file = join(folder, `${name}.tif`);
    writeFileSync(file, makeTiff(slide));
    const { stdout } = await promisify(execFile)(binary(), ["put", file, "--population", "2", "--server", demo.server, "--json"], { env });
    ids[name] = (JSON.parse(stdout) as Material).id;
  });
  await Promise.all(uploads);
  const permissions = ["clipboard-read", "clipboard-write"];
  const context = await browser.newContext({ viewport: { width: 1600, height: 700 }, permissions, reducedMotion: "reduce", hasTouch: true });
  context.setDefaultTimeout(TIMEOUT_MS);
  page = await context.newPage();
  page.on("pageerror", (error) => errors.push(String(error.stack)));
  view = new ViewerPage(page);
});

after(async () => {
  await browser?.close();
  await demo?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Loads the page anew, on the slide's centre. */
async function open(name: keyof typeof SLIDES, rest = "zoom=1"): Promise<void> {
  await page.goto("about:blank");
  await page.goto(`${demo.server}/view/${ids[name]}#x=512&y=512&${rest}`);
  await page.locator(".magnifier").waitFor();
}

async function expectNotice(text: string): Promise<void> {
  const close = page.locator(".notice", { hasText: text }).getByLabel("Close");
  await close.waitFor();
  // It may have closed by itself since.
  await close.evaluateAll((buttons: HTMLElement[]) => buttons[0]?.click());
}

async function deleteAllAnnotations(): Promise<void> {
  while ((await view.button("Undo").getAttribute("aria-disabled")) === "false") await view.press("Control+z");
  await view.expectTexts(".save-status", ["Saved"]);
}

test("resizing refits the whole slide, unless the view has moved since the last frame", async () => {
  await page.goto(`${demo.server}/view/${ids["he"]}`);
  await page.locator(".magnifier").waitFor();
  await waitForTissue(page, MAIN, 0);
  const home = await page.locator(".magnification").innerText();
  await page.setViewportSize({ width: 1600, height: 500 });
  await eventually(async () => assert.notEqual(await page.locator(".magnification").innerText(), home));
  await page.setViewportSize({ width: 1600, height: 700 });
  await view.expectTexts(".magnification", [home]);
  // Observers are called after a frame, and OpenSeadragon resizes in the next one.
  await page.locator(".slide-pane:first-child .openseadragon-container").first().evaluate(
    (container) =>
      new Promise<void>((observing) => {
        const before = container.clientWidth;
        const observer = new ResizeObserver(() => {
          if (container.clientWidth === before) return observing();
          observer.disconnect();
          document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "6", bubbles: true }));
        });
        observer.observe(container);
      }),
  );
  await view.button("Measure and annotate").press("Enter");
  await view.resized();
  await view.expectTexts(".magnification", ["40×"]);
});

test("the number keys are fixed magnifications, and enlarged ones are marked", async () => {
  await open("he");
  await view.expectTexts(".steps button", ["1×", "2×", "5×", "10×", "20×", "40×"]);
  await view.expectTexts(".steps .enlarged", ["40×"]);
  for (const [key, zoom] of [["1", "0.05"], ["6", "2"], ["5", "1"]] as const) {
    await view.press(key);
    await eventually(() => assert.equal(view.address("zoom"), zoom));
  }
  await view.press("k");
  await view.resized();
  await view.expectTexts(".magnification", ["20×"]);
});

test("lengths, areas and angles are measured in real units", async () => {
  await view.press("d");
  await view.drag([[300, 400], [420, 560]]);
  await view.press("q");
  await view.click([[450, 400], [650, 500]]);
  await view.button("Measure an angle").click();
  await view.click([[400, 600], [300, 700], [450, 700]]);
  await view.press("o");
  await view.click([[500, 600], [600, 600], [600, 700], [600, 700]]);
  // This outline crosses itself, and encloses two triangles.
  await view.drag([[620, 600], [700, 680], [700, 600], [620, 680]]);
  await view.button("Draw an ellipse").click();
  await view.drag([[500, 530], [580, 570]]);
  await view.expectTexts(".annotation-value", ["628 µm²", "800 µm²", "1 250 µm²", "45.0°", "5 000 µm²", "100 µm"]);
});

test("an annotation is selected, changed, exported, deleted and restored", async () => {
  await view.press("Escape");
  await view.click([[500, 450]]);
  await view.button("Edit shape").click();
  await view.drag([[650, 500], [690, 500]]);
  await view.drag([[500, 400], [500, 380]]);
  await view.expectTexts(".annotation-form h3", ["Region 6 000 µm²"]);
  for (const [label, text] of Object.entries({ Name: "<b>Margin</b>", Class: "Tumor", Comment: "Look here", Colour: "#0000ff" })) await view.fill(label, text);
  await view.expectTexts(".annotation-rows [aria-current=true]", ["<b>Margin</b> · Tumor 6 000 µm² Look here"]);
  const annotation = (await view.exported()).find(({ id }) => id === view.address("annotation"));
  assert.deepEqual(annotation?.properties, {
    objectType: "annotation",
    name: "<b>Margin</b>",
    color: [0, 0, 255],
    classification: { name: "Tumor", color: [224, 32, 32] },
    metadata: { ANNOTATION_DESCRIPTION: "Look here" },
  });
  assertNear(annotation.geometry.coordinates.flat(3), [450, 380, 690, 380, 690, 480, 450, 480, 450, 380], 1);
  await view.expectAccessible("reading-annotations");
  await view.press("Delete");
  await view.expectTexts(".annotation-total", ["5 annotations"]);
  await view.press("Control+z");
  await view.fill("Find annotations", "LOOK");
  await view.expectTexts(".annotation-total", ["1 of 6 annotations"]);
  await view.fill("Find annotations", "");
  await deleteAllAnnotations();
});

test("points are counted by class, also by touch", async () => {
  await view.fill("Class of new annotations", "Positive");
  await view.press("p");
  await view.click([[400, 400], [410, 400], [420, 400]]);
  await view.fill("Class of new annotations", "Negative");
  for (const point of await view.onScreen([[500, 500]])) await page.touchscreen.tap(...point);
  await view.expectTexts(".class-counts tbody tr", ["Positive 3 75.0 % 0", "Negative 1 25.0 % 0"]);
  await view.expectColour(ANNOTATIONS, [224, 32, 32], [-112, -112]);
  await deleteAllAnnotations();
});

test("a length is drawn and changed by keyboard alone", async () => {
  // An arrow key moves by a fifth of the view.
  const step = (((await page.locator(MAIN).boundingBox())?.width ?? 0) / 5) * SLIDES.he.mpp;
  const shown = async (): Promise<number[]> => (await page.locator(".annotation-value").allInnerTexts()).map(Number.parseFloat);
  await view.press("d", "Enter", "ArrowRight", "Enter");
  assertNear(await shown(), [step], 0.5);
  await view.press("Shift+Enter", "ArrowRight", "Enter");
  assertNear(await shown(), [2 * step], 0.5);
  await deleteAllAnnotations();
});

test("every coordinator imports and exports a file above the limit of other requests", async () => {
  const { coordinators } = (await (await fetch(`${demo.server}/v1/cluster`)).json()) as { coordinators: { url: string }[] };
  assert.equal(coordinators.length, 3);
  for (const [nth, { url }] of coordinators.entries()) {
    const path = `${url}/v1/materials/${ids["damaged"]}/annotations`;
    const body = JSON.stringify({ type: "Point", coordinates: [nth, 0] }).padStart(3e6);
    assert.equal((await fetch(`${path}/import`, { method: "POST", body })).status, 200);
    assert.equal(((await (await fetch(`${path}/export`)).json()) as { features: unknown[] }).features.length, nth + 1);
  }
});

test("QuPath's GeoJSON is imported, and the link's annotation is selected when it arrives", async () => {
  await open("he", `zoom=1&annotation=${ID}`);
  await view.press("k");
  await expectNotice("The link's annotation has been deleted");
  await view.import('[{"type":"Feature"');
  await expectNotice("annotations.geojson was not imported: it is not JSON");
  const square = (from: number, to: number): number[][] => [[from, from], [to, from], [to, to], [from, to], [from, from]];
  const geometry = { type: "MultiPolygon", coordinates: [[square(400, 600), square(450, 550)], [square(620, 640)]] };
  await view.import(`\ufeff${JSON.stringify([{ type: "Feature", id: ID, geometry, properties: { classification: { name: "Tumor", colorRGB: -3670016 } } }])}`);
  await view.expectTexts(".annotation-rows [aria-current=true]", ["Region · Tumor 7 600 µm²"]);
  await view.expectColour(ANNOTATIONS, [200, 0, 0], [38, 0]);
  await view.click([[500, 500]]);
  await view.expectTexts(".annotation-rows [aria-current=true]", []);
});

test("the picture has the slide, annotations, a true scale bar, name and date", async () => {
  await view.press("s");
  await view.expectColour(MAIN, TISSUE);
  const texts = await page.evaluateHandle(() => {
    const [drawn, { fillText }] = [[] as string[], CanvasRenderingContext2D.prototype];
    CanvasRenderingContext2D.prototype.fillText = function record(...args): void {
      drawn.push(args[0]);
      fillText.apply(this, args);
    };
    return drawn;
  });
  const { name, bytes } = await view.download("Save a picture");
  assert.deepEqual([name, bytes.toString("latin1", 1, 4)], ["he.png", "PNG"]);
  assert.match((await texts.jsonValue()).join("|"), /50 µm\|he\.tif · 20×/);
  assert.doesNotMatch((await texts.jsonValue()).join("|"), /20\d\d/);
  await page.getByLabel("With the date and time").check();
  await view.button("Copy a picture").click();
  await expectNotice("Picture copied");
  assert.match((await texts.jsonValue()).join("|"), /he\.tif · 20×\|.*20\d\d/);
  const copied = await page.locator(MAIN).evaluate(async ({ width, height }: HTMLCanvasElement) => {
    const image = await createImageBitmap(await (await navigator.clipboard.read())[0]!.getType("image/png"));
    const context = new OffscreenCanvas(image.width, image.height).getContext("2d")!;
    context.drawImage(image, 0, 0);
    const at = (x: number): number[] => [...context.getImageData(width / 2 + x, height / 2, 1, 1).data.slice(0, 3)];
    const bar = context.getImageData(0, height - 19, width, 1).data.filter((value, index) => index % 4 === 0 && value < 50).length;
    return { colours: [...at(0), ...at(38)], bar };
  });
  assertNear(copied.colours, [...TISSUE, 200, 0, 0], 5);
  assert.equal(copied.bar, 100);
});

test("printing shows the slide on one page, without the menus", async () => {
  await page.evaluate(() => window.dispatchEvent(new Event("beforeprint")));
  await page.emulateMedia({ media: "print" });
  await view.expectColour(".printed-view canvas:visible", TISSUE);
  assert.equal(await page.locator("button:visible, a:visible").count(), 0);
  await screenshot(page, "reading-print");
  await page.emulateMedia({ media: null });
  assert.equal((await page.pdf()).toString("latin1").match(/\/Type \/Page\b/g)?.length, 1);
  await view.press("k");
  await deleteAllAnnotations();
});

test("a visitor who is refused the annotations measures without being asked to log in", async () => {
  const requests = /\/annotations\?/;
  await page.route(requests, (route) => route.fulfill({ status: 401, json: { code: "unauthorized" } }));
  await open("damaged");
  await view.press("k", "d");
  await view.click([[400, 450], [400, 550]]);
  // This slide has no scale.
  await view.expectTexts(".annotation-value", ["100 px"]);
  await view.expectTexts(".save-status, .login", ["Annotations are only shown with a login. What you measure is not saved."]);
  await page.unroute(requests);
});

test("the scanner's profile is applied by default, unless it is switched off or damaged", async () => {
  await view.press("j");
  await view.expectColour(MAIN, TISSUE);
  await page.getByText("The slide's profile is damaged").waitFor();
  await open("profiled");
  await view.expectColour(MAIN, TISSUE.map((linear) => 255 * (1.055 * (linear / 255) ** (1 / 2.4) - 0.055)));
  await view.press("j");
  await page.getByLabel("Scanner's colour profile").uncheck();
  await view.expectColour(MAIN, TISSUE);
  await view.expectColour(".navigator canvas:not(.trail)", TISSUE);
  await view.expectTexts(".magnification", ["100 %"]);
});

test("brightness, contrast, gamma, channels and rotation change the view", async () => {
  await view.fill("Brightness", "0.5");
  await view.expectColour(MAIN, [90, 50, 70]);
  await view.fill("Contrast", "0.5");
  await view.fill("Gamma", "2");
  await view.expectColour(MAIN, [167, 150, 159]);
  await view.button("Reset colours").click();
  await view.expectColour(MAIN, TISSUE);
  await page.getByLabel("Green", { exact: true }).uncheck();
  await view.fill("Red is shown as", "#00ff00");
  await view.expectColour(MAIN, [0, 180, 140]);
  await view.fill("Rotation in degrees", "37.5");
  await eventually(() => assert.equal(view.address("rotation"), "37.5"));
  await view.expectAccessible("reading-colours");
});

/** Checks where the address says that two corners of the L lie on the turned slide. */
function assertAligned(tolerance: number): void {
  const alignment = parseAlignment(view.address("with").split(",").slice(2));
  assert.ok(alignment);
  assertNear([...mapPoint(alignment, [380, 200]), ...mapPoint(alignment, [780, 800])], [864, 380, 264, 780], tolerance);
}

test("two slides are aligned by two points, and move together", async () => {
  await open("he", "zoom=0.25");
  await view.press("x");
  await view.fill("Add a slide", "TURNED");
  await view.expectTexts(".choice-rows button", ["turned.tif"]);
  await view.button("turned.tif").click();
  await view.button("Align by two points").click();
  await view.click([[380, 200]]);
  await view.click([[864, 380]], SECOND);
  await view.click([[780, 800]]);
  await view.click([[264, 780]], SECOND);
  await eventually(() => assertAligned(8));
  // Dragging the second slide brings the short arm of the L to the centre of both.
  await view.drag([[712, 740], [512, 512]], SECOND);
  await eventually(() => assertNear([view.address("x"), view.address("y")].map(Number), [712, 740], 2));
  await view.expectColour(MAIN, TISSUE);
  await view.expectColour(SECOND, BROWN);
  await view.expectColour(SECOND, GLASS, [0, -25]);
});

test("one slide lies over the other, and the address restores the comparison", async () => {
  await page.getByLabel("One over the other").check();
  await view.fill("Opacity in %", "30");
  await view.expectAccessible("reading-over");
  await page.reload();
  await view.expectColour(SECOND, BROWN);
  await eventually(() => assertAligned(8));
  assert.deepEqual(await page.locator(SECOND).boundingBox(), await page.locator(MAIN).boundingBox());
  assert.equal(await page.locator(".compared .canvas").evaluate((element) => getComputedStyle(element).opacity), "0.3");
});

test("of four slides, matching tissue is aligned automatically and other tissue is refused", async () => {
  await open("he", `zoom=0.25&with=${ids["turned"]}&with=${ids["profiled"]}&with=m-000000000000`);
  await view.press("x");
  await page.getByText("Four slides are the limit").waitFor();
  await page.locator(".pane-message", { hasText: "does not exist" }).waitFor();
  await view.button("Align automatically").first().click();
  await expectNotice("of the tissue overlaps");
  await eventually(() => assertAligned(6));
  await view.expectTexts(".magnification", ["5×"]);
  await view.button("Align automatically").nth(1).click();
  await expectNotice("profiled.tif was not aligned: the outlines of the tissue differ too much");
  await view.button("Remove from the comparison").nth(1).click();
  await view.expectTexts(".slide-title", ["he.tif", "turned.tif", "m-000000000000"]);
});

test("leaving the slide ends the comparison, and Back restores it", async () => {
  await page.locator(".brand").click();
  await eventually(async () => assert.equal(await page.locator(".compared").count(), 0));
  await eventually(() => assert.equal(new URL(page.url()).hash, ""));
  await page.goBack();
  await view.expectColour(SECOND, BROWN);
  await eventually(() => assertAligned(6));
});

test("the controls fit on a tablet and a phone", async () => {
  for (const [name, width, height] of [["tablet", 820, 1100], ["phone", 360, 740]] as const) {
    await page.setViewportSize({ width, height });
    await view.press(name === "tablet" ? "s" : "k");
    for (const control of await page.locator(".magnifier, .toolbars .toolbar:visible, .dock").all()) {
      const box = await control.boundingBox();
      assert.ok(box && box.x >= 0 && box.x + box.width <= width && box.y + box.height <= height, JSON.stringify(box));
    }
    await screenshot(page, `reading-${name}`);
  }
  await page.setViewportSize({ width: 1600, height: 700 });
});

test("thresholds are tried on the visible area, and a region's run opens its cells", async () => {
  const geometry = { type: "Polygon", coordinates: [[[0, 320], [640, 320], [640, 640], [0, 640], [0, 320]]] };
  const body = JSON.stringify({ type: "Feature", geometry, properties: { name: "<b>Core</b>", classification: { name: "Tumour" } } });
  await fetch(`${demo.server}/v1/materials/${ids["immunostain"]}/annotations/import`, { method: "POST", body });
  const other = await page.context().newPage();
  await other.goto(`${demo.server}/view/${ids["immunostain"]}#x=512&y=512&zoom=2`);
  const click = (name: string): Promise<void> => other.getByRole("button", { name, exact: true }).click();
  // The run is done before the page learns that it has started it.
  await other.route("**/v1/runs", async (route) => {
    const response = await route.fetch();
    await other.locator(".run[data-state=done]").waitFor();
    await route.fulfill({ response });
  }, { times: 1 });
  await showSidebar(other, "Details and analysis");
  await click("Stain");
  await other.locator(".run", { hasText: "Check the input" }).getByText("looks like an immunostain").waitFor();
  await click("Hide Stain");
  await click("Immunostain");
  await click("Preview here");
  await other.getByText(/^100.0.% of \d{3} cells positive/).waitFor();
  await other.getByRole("slider", { name: "DAB for 1+" }).fill("1.5");
  await other.getByText(/^0.0.% of \d{3} cells positive · H-score 0/).waitFor();
  await screenshot(other, "score-preview");
  await click("Score …");
  await other.getByLabel("Only annotations of the class").fill("tumour");
  await click("Start the batch");
  await other.locator(".run[data-state=done]", { hasText: "Immunostain in <b>Core</b>" }).getByText(/^0.0.% positive/).waitFor();
  await other.goto(`${demo.server}/runs`);
  await other.locator(".row-link", { hasText: "Immunostain in <b>Core</b>" }).click();
  await click("Show on the slide");
  await other.locator(".laid:not([aria-busy])", { hasText: "Negative: 200" }).waitFor();
  assert.match(other.url(), /#x=320&y=480/);
  await other.close();
});

test("a compared slide fails over to another node", async () => {
  const served = page.waitForResponse((response) => response.url().includes(`/tiles/${demo.material.id}/`));
  await open("he", `zoom=0.05&with=${demo.material.id}`);
  const lost = new URL((await served).url()).origin;
  demo.kill(lost);
  const tiles = new TileLog(page);
  // This alignment shows both slides at the position in the address.
  await page.evaluate((hash) => (location.hash = hash), `x=512&y=512&zoom=1&with=${demo.material.id},50,1,0,0,0`);
  const inView = ["1_1", "1_2", "2_1", "2_2"].map((tile) => `/tiles/${demo.material.id}/0/${tile}.jpg`);
  await tiles.waitFor(page, inView);
  assert.ok(inView.every((path) => tiles.tiles.get(path) !== lost));
  await waitForTissue(page, SECOND, 0);
});

test("an annotation is saved although the page's coordinator has died", async () => {
  await view.press("k");
  await view.expectTexts(".save-status", ["Saved"]);
  demo.kill(demo.server);
  const saved = page.waitForResponse((response) => response.url().endsWith("/annotations") && response.ok());
  await view.press("p", "Enter");
  assert.notEqual(new URL((await saved).url()).origin, demo.server);
  await view.expectTexts(".save-status, .annotation-total", ["Saved", "1 annotation"]);
});

test("no script errors occurred", () => {
  assert.deepEqual(errors, []);
});
