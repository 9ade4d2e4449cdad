// Pans over a slide at 10× in the canvas drawer: in the page, and in a bare OpenSeadragon on the slide's Deep Zoom tiles.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";

const USAGE = `usage: node bench/page/panning.mjs SERVER MATERIAL [--rounds 3] [--at X,Y] [--magnification 10] [--shapes RUN/OUTPUT]
Run 'npm ci && npm run check' in web/ first. MICROTOME_TOKEN is used if it is set.`;
const WEB = new URL("../../web/", import.meta.url);
const BUILT = new URL("node_modules/.cache/microtome/", WEB);
const WINDOW = { width: 1920, height: 1080 };
const CANVAS = ".canvas .openseadragon-canvas canvas";
/** Each stroke drags the slide by this many screen pixels. */
const STROKES = [[-800, 0], [-800, 0], [-800, 0], [0, -800], [0, -800], [800, 0], [800, 0], [800, 0]];
const STROKE_MS = 600;
/** The view is finished when nothing has been drawn or loading for this long. */
const QUIET_MS = 1_000;
const TIMEOUT_MS = 120_000;

const options = { rounds: { type: "string", default: "3" }, at: { type: "string" }, magnification: { type: "string", default: "10" }, shapes: { type: "string" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [server, id] = positionals;
if (!URL.canParse(server) || !id || !(values.rounds >= 1) || !/^\d+,\d+$/.test(values.at ?? "0,0")) {
  console.error(USAGE);
  process.exit(2);
}
const token = process.env.MICROTOME_TOKEN;
const { launchBrowser } = await import(new URL("test/page/browser.js", BUILT));
const { nativeMagnification } = await import(new URL("app/pixels/scale.js", BUILT));

function address(path, base = server, credential = token) {
  const url = new URL(path, base);
  if (credential) url.searchParams.set("token", credential);
  return url.href;
}

async function call(url, request) {
  const response = await fetch(url, request);
  if (!response.ok) throw new Error(`${new URL(url).pathname}: ${await response.text()}`);
  return response.json();
}

async function findSlide() {
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const material = new URL(`/v1/materials/${id}`, server);
  const node = (await call(material, { headers })).replicas.find(({ live, state }) => live && state === "verified")?.url;
  if (!node) throw new Error(`${id} has no available replica`);
  const made = token && (await call(`${material}/tokens`, { method: "POST", headers, body: '{"expires_in_s":900}' }));
  const slide = await call(address(`/v1/materials/${id}/slide`, node, made?.token));
  const native = nativeMagnification(slide.objective_power, slide.mpp_x);
  if (!native) console.error("The slide has no scale, so it is taken as a 40× scan.");
  const [x, y] = values.at?.split(",").map(Number) ?? [slide.width / 2, slide.height / 2];
  return { x, y, zoom: values.magnification / (native ?? 40), dzi: address(`/dzi/${id}.dzi`, node, made?.token) };
}

/** Runs in the browser. Notes the time of each frame, and of the last tile that was drawn for the first time. */
function record(selector) {
  const log = (window.benchmark = { frames: [], drawn: 0, newTile: 0, tiles: 0 });
  const [seen, { drawImage }] = [new WeakSet(), CanvasRenderingContext2D.prototype];
  CanvasRenderingContext2D.prototype.drawImage = function (image, ...rest) {
    drawImage.call(this, image, ...rest);
    if (!this.canvas.matches(selector)) return;
    log.drawn = performance.now();
    if (!seen.has(image)) Object.assign(log, { newTile: log.drawn, tiles: log.tiles + 1 });
    seen.add(image);
  };
  addEventListener("pointerdown", () => log.start ?? Object.assign(log, { start: performance.now(), tiles: 0 }), true);
  addEventListener("pointerup", () => (log.end = performance.now()), true);
  requestAnimationFrame(function frame() {
    if (log.start) log.frames.push(performance.now());
    requestAnimationFrame(frame);
  });
}

async function measure(browser, viewport, open) {
  const page = await (await browser.newContext({ viewport })).newPage();
  const loading = new Set();
  let failed = 0;
  page.on("request", (request) => /\.(jpe?g|png)\b|\/region/.test(request.url()) && loading.add(request));
  page.on("response", (response) => (failed += Number(loading.has(response.request()) && response.status() >= 400)));
  for (const event of ["requestfinished", "requestfailed"]) page.on(event, (request) => loading.delete(request));
  const settle = async () => {
    const isQuiet = (ms) => window.benchmark.drawn > 0 && performance.now() - window.benchmark.drawn > ms;
    for (let quiet = 0, end = Date.now() + TIMEOUT_MS; quiet < 2; await sleep(200)) {
      if (Date.now() > end) throw new Error("the view did not finish loading");
      quiet = loading.size === 0 && (await page.evaluate(isQuiet, QUIET_MS)) ? quiet + 1 : 0;
    }
  };
  await page.addInitScript(record, CANVAS);
  await open(page);
  await settle();
  failed = 0;
  const box = await page.locator(CANVAS).boundingBox();
  for (const stroke of STROKES) await drag(page.mouse, box, stroke);
  await settle();
  const { frames, start, end, newTile, tiles } = await page.evaluate(() => window.benchmark);
  await page.context().close();
  const figures = {
    "worst frame, ms": Math.round(Math.max(...frames.map((time, at) => time - (frames[at - 1] ?? start)))),
    "frames a second": Math.round((1000 * frames.filter((time) => time <= end).length) / (end - start)),
    "sharp after, ms": Math.round(Math.max(0, newTile - end)),
    tiles,
    failed,
  };
  return { figures, size: { width: Math.round(box.width), height: Math.round(box.height) } };
}

/** Follows the clock, so that a slow viewer gets fewer events but the same speed. */
async function drag(mouse, box, [across, down]) {
  const moveTo = (share) => mouse.move(box.x + box.width / 2 + across * (share - 0.5), box.y + box.height / 2 + down * (share - 0.5));
  await moveTo(0);
  await mouse.down();
  for (const start = Date.now(); Date.now() - start < STROKE_MS; ) await moveTo((Date.now() - start) / STROKE_MS);
  await moveTo(1);
  await mouse.up();
}

/** Runs in the browser. */
function showBare({ x, y, zoom, dzi }) {
  const viewer = window.OpenSeadragon({ element: document.querySelector(".canvas"), drawer: "canvas", showNavigationControl: false, tileSources: dzi });
  viewer.addHandler("open", () => {
    const { viewport } = viewer;
    viewport.zoomTo(viewport.imageToViewportZoom(zoom), undefined, true).panTo(viewport.imageToViewportCoordinates(x, y), true);
  });
}

const view = await findSlide();
const library = readFileSync(createRequire(WEB).resolve("openseadragon"));
const BARE_PAGE = '<!doctype html><body style="margin:0"><div class="canvas" style="height:100vh"></div><script src="/library.js"></script>';
const bareServer = createServer((request, response) => response.end(request.url === "/library.js" ? library : BARE_PAGE));
await once(bareServer.listen(0, "127.0.0.1"), "listening");
const browser = await launchBrowser(); // It has no WebGL.
try {
  const table = {};
  for (let round = 1; round <= values.rounds; round += 1) {
    const own = await measure(browser, WINDOW, async (page) => {
      const start = Date.now();
      await page.goto(address(`/view/${id}#x=${view.x}&y=${view.y}&zoom=${view.zoom}${values.shapes ? `&overlay=${values.shapes},80` : ""}`));
      if (!values.shapes) return;
      await page.locator(".shape-overlay[aria-busy=false]").waitFor({ state: "attached", timeout: TIMEOUT_MS });
      console.log(`The shapes were drawn after ${Date.now() - start} ms.`);
    });
    const bare = await measure(browser, own.size, async (page) => {
      await page.goto(`http://127.0.0.1:${bareServer.address().port}/`);
      await page.evaluate(showBare, view);
    });
    Object.assign(table, { [`page ${round}`]: own.figures, [`OpenSeadragon ${round}`]: bare.figures });
  }
  console.table(table);
  console.log("All rounds take the same path, so only the first may read from the disk.");
} finally {
  await browser.close();
  bareServer.close();
}
