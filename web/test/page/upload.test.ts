// Browser tests of uploads: dropping, pausing, and resuming after a reload.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createCipheriv } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, CDPSession, Page, Request } from "playwright-core";
import type { Material } from "../../app/api/types.ts";
import { launchBrowser } from "./browser.ts";
import { Demo } from "./demo.ts";
import { binary, type Server } from "./launcher.ts";
import { TIMEOUT_MS, screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { writeMirax } from "./mirax_generator.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { UppyPage } from "./uppy_server.ts";
import { until } from "./waiting.ts";

const CANVAS = ".canvas .openseadragon-canvas canvas";
/** Slow enough for the test to act during an upload. */
const SLOW_BYTES_PER_S = 1_500_000;
/** The slide is filled up to this length, so that a slow upload lasts. */
const SLIDE_LEN = 20_000_000;
/** Length and hash of a file that is larger than a node's sync interval. */
const LONG_LEN = 200_000_000;
const LONG_BLAKE3 = "f070720013f02716854577cdb08983879e4fab5692a3401d5258ba9573afd5fd";
const LONG_BYTES_PER_S = 40_000_000;

let demo: Demo;
let browser: Browser;
let page: Page;
let network: CDPSession;
let folder: string;
let file: string;
/** Files to select in the file chooser. */
let chosen: string[] = [];
const errors: string[] = [];

before(async () => {
  browser = await launchBrowser();
  const slide = Buffer.concat([smallSyntheticSlide()], SLIDE_LEN);
  demo = await Demo.start(slide);
  folder = mkdtempSync(join(tmpdir(), "microtome-files-"));
  file = join(folder, "Präparat 2.svs");
  writeFileSync(file, slide);
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
  context.setDefaultTimeout(TIMEOUT_MS);
  page = await context.newPage();
  page.on("pageerror", (error) => errors.push(String(error)));
  // Register early, or the chooser may open before interception is active.
  page.on("filechooser", (chooser) => void chooser.setFiles(chosen));
  page.on("dialog", (dialog) => void dialog.accept());
  network = await context.newCDPSession(page);
  await page.goto(demo.server, { timeout: TIMEOUT_MS });
});

after(async () => {
  await browser?.close();
  await demo?.stop();
  if (folder) rmSync(folder, { recursive: true, force: true });
});

async function throttleUpload(bytesPerS: number): Promise<void> {
  const unlimited = { offline: false, latency: 0, downloadThroughput: -1 };
  await network.send("Network.emulateNetworkConditions", { ...unlimited, uploadThroughput: bytesPerS });
}

/** Drags a file onto the page and drops it. */
async function drop(on: Page, path: string, between = async (): Promise<void> => {}): Promise<void> {
  await on.evaluate(() => {
    const input = Object.assign(document.createElement("input"), { type: "file", id: "dragged", hidden: true });
    document.body.append(input);
  });
  await on.setInputFiles("#dragged", path);
  const drag = (...types: string[]): Promise<void> => on.evaluate((kinds) => {
    const [dragged] = document.querySelector<HTMLInputElement>("#dragged")?.files ?? [];
    const dataTransfer = new DataTransfer();
    if (dragged) dataTransfer.items.add(dragged);
    for (const kind of kinds) {
      document.body.dispatchEvent(new DragEvent(kind, { dataTransfer, bubbles: true, cancelable: true }));
    }
  }, types);
  await drag("dragenter", "dragover");
  await between();
  await drag("drop");
  await on.evaluate(() => document.querySelector("#dragged")?.remove());
}

const row = (name: string, state: string): string => `[data-upload="${name}"][data-state=${state}]`;

async function material(id: string): Promise<Material | undefined> {
  const response = await fetch(`${demo.server}/v1/materials/${id}`);
  return response.ok ? ((await response.json()) as Material) : undefined;
}

/** Records PATCH requests from now on. */
function patches(on: Page): Request[] {
  const seen: Request[] = [];
  on.on("request", (request) => request.method() === "PATCH" && seen.push(request));
  return seen;
}

test("a dropped file is uploaded and can be paused", async () => {
  await throttleUpload(SLOW_BYTES_PER_S);
  await drop(page, file, async () => {
    await page.locator(".drop").waitFor();
    await screenshot(page, "8-drop");
  });
  await page.locator(row("Präparat 2.svs", "sending")).filter({ hasText: /MB\/s · .* left/ }).waitFor();
  await page.waitForURL(/\/view\//);
  await screenshot(page, "9-uploading");
  await page.locator(row("Präparat 2.svs", "sending")).getByTitle("Pause").click();
  await page.locator(row("Präparat 2.svs", "paused")).filter({ hasText: /paused at \d+ %/ }).waitFor();
});

test("an upload resumes after a reload and opens when complete", async () => {
  const started = new URL(page.url()).pathname;
  await page.reload({ timeout: TIMEOUT_MS });
  await page.locator(row("Präparat 2.svs", "interrupted")).waitFor();
  await throttleUpload(-1);
  const sent = patches(page);
  await drop(page, file);
  await waitForTissue(page, CANVAS, 0.02);
  assert.equal(new URL(page.url()).pathname, started);
  const offsets = sent.map((request) => Number(request.headers()["upload-offset"]));
  assert.ok(offsets.length > 0 && offsets.every((offset) => offset > 0), `sent from ${offsets.join(", ")}`);
  assert.equal(await page.locator(".upload-row").count(), 0);
  const arrived = await material(started.split("/").at(-1) ?? "");
  assert.equal(arrived?.name, "Präparat 2.svs");
  assert.equal(arrived?.blake3, demo.material.blake3);
  await screenshot(page, "10-uploaded");
});

test("a cancelled upload is deleted from the cluster", async () => {
  await throttleUpload(SLOW_BYTES_PER_S);
  const other = join(folder, "other.bin");
  writeFileSync(other, new Uint8Array(30_000_000));
  const started = patches(page);
  await drop(page, other);
  await page.locator(row("other.bin", "sending")).filter({ hasText: "left" }).waitFor();
  const id = new URL(started[0]?.url() ?? "").pathname.split("/").at(-1) ?? "";
  assert.equal((await material(id))?.state, "receiving");
  const deleted = page.waitForResponse((response) => response.request().method() === "DELETE" && response.status() === 204);
  await page.locator(row("other.bin", "sending")).getByTitle("Cancel upload").click();
  await deleted;
  await page.locator(".upload-row").waitFor({ state: "detached" });
  assert.ok([undefined, "deleting"].includes((await material(id))?.state));
  await throttleUpload(-1);
});

test("several files upload in sequence without leaving the open slide", async () => {
  const files = ["a.txt", "b.txt"].map((name) => join(folder, name));
  for (const path of files) writeFileSync(path, path);
  await page.locator(".brand").click();
  await page.locator(`.library [data-open="${demo.material.id}"]`).click();
  await waitForTissue(page, CANVAS, 0.02);
  const viewedPath = new URL(page.url()).pathname;
  chosen = files;
  await page.getByRole("button", { name: "Upload", exact: true }).press("Enter");
  await page.getByRole("button", { name: "Other", exact: true }).click();
  for (const name of ["a.txt", "b.txt"]) {
    await page.locator(".list .slide-link", { hasText: name }).waitFor();
  }
  await page.locator(".upload-row").first().waitFor({ state: "detached" });
  assert.equal(new URL(page.url()).pathname, viewedPath);
});

test("Uppy resumes an interrupted cross-origin upload", async () => {
  const uppy = await UppyPage.start();
  const other = await page.context().newPage();
  const slow = await page.context().newCDPSession(other);
  const throughput = (uploadThroughput: number): Promise<unknown> =>
    slow.send("Network.emulateNetworkConditions", { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput });
  try {
    const address = uppy.address(`${demo.server}/v1/uploads`);
    await other.goto(address);
    await throughput(SLOW_BYTES_PER_S);
    await other.setInputFiles("input", file);
    await other.waitForFunction(() => Number(document.body.dataset["percent"]) >= 40);
    await other.goto("about:blank");
    await other.goto(address);
    await throughput(-1);
    const sent = patches(other);
    await other.setInputFiles("input", file);
    const end = await other.waitForFunction(() => document.body.dataset["end"]);
    const outcome = (await end.jsonValue()) ?? "";
    assert.match(outcome, /^done /);
    assert.ok(sent.every((request) => Number(request.headers()["upload-offset"]) > 0) && sent.length > 0);
    const arrived = await material(new URL(outcome.slice(5)).pathname.split("/").at(-1) ?? "");
    assert.equal(arrived?.blake3, demo.material.blake3);
  } finally {
    await other.close();
    uppy.stop();
  }
});

async function dropPaths(...files: string[]): Promise<void> {
  const data = { items: [], files, dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const) await network.send("Input.dispatchDragEvent", { type, x: 700, y: 800, data });
}

test("a MIRAX slide is dropped with its folder, and an empty folder is reported", async () => {
  const bytes = async (path: string): Promise<Buffer> => Buffer.from(await (await fetch(`${demo.server}${path}`)).arrayBuffer());
  const region = (id: string, format: string): Promise<Buffer> => bytes(`/regions/${id}?level=0&x=0&y=0&w=512&h=512&format=${format}`);
  const name = `Präparat ${"x".repeat(100)}`;
  const [slide, other] = [join(folder, name), join(folder, "Holidays")];
  writeMirax(slide, await region(demo.material.id, "png"), 512);
  mkdirSync(other);
  await throttleUpload(-1);
  await page.goto(demo.server);
  await page.locator("a[href^='/view/']").first().waitFor();
  await dropPaths(other);
  await page.getByText("Holidays").waitFor();
  await dropPaths(`${slide}.mrxs`, slide);
  await page.waitForURL(/\/view\//);
  await page.getByText("MIRAX", { exact: true }).waitFor({ state: "attached" });
  const id = new URL(page.url()).pathname.split("/").at(-1) ?? "";
  assert.equal((await material(id))?.name, `${name}.mrxs.zip`);
  assert.ok((await region(id, "raw")).equals(await region(demo.material.id, "raw")));
  const link = await page.locator("a", { hasText: "Original file" }).getAttribute("href");
  writeFileSync(join(folder, "download.zip"), Buffer.from(await (await fetch(new URL(link ?? "", demo.server))).arrayBuffer()));
  execFileSync("python3", ["-m", "zipfile", "-e", join(folder, "download.zip"), other]);
  for (const path of [`${name}.mrxs`, `${name}/Index.dat`]) assert.deepEqual(readFileSync(join(other, path)), readFileSync(join(folder, path)));
});

test("a folder that is dropped on a space keeps its paths", async () => {
  const get = async (path: string): Promise<Buffer> => Buffer.from(await (await fetch(`${demo.server}${path}`)).arrayBuffer());
  const study = join(folder, "study");
  mkdirSync(study);
  writeMirax(join(study, "a"), await get(`/regions/${demo.material.id}?level=0&x=0&y=0&w=512&h=512&format=png`), 512);
  writeFileSync(join(study, "notes.txt"), "notes");
  await fetch(`${demo.server}/v1/spaces/dropped`, { method: "PUT", headers: { "content-type": "application/json" }, body: "{}" });
  await page.goto(`${demo.server}/spaces/dropped/`);
  await page.getByRole("button", { name: "Upload here" }).waitFor();
  await dropPaths(study);
  await page.locator("a[href='/spaces/dropped/study/']").first().click();
  for (const name of ["a.mrxs.zip", "notes.txt"]) await page.locator(".gallery").getByText(name).waitFor();
  await screenshot(page, "dropped-folder");
  for (const path of ["a.mrxs", "a/Index.dat", "notes.txt"]) assert.deepEqual(await get(`/v1/spaces/dropped/files/study/${path}`), readFileSync(join(study, path)));

  const list = async (): Promise<string> => String(await get("/v1/spaces/dropped/files"));
  const stored = await list();
  execFileSync(binary(), ["put", study, "--space", "dropped", "--server", demo.server], { env: { HOME: folder } });
  assert.equal(await list(), stored);
});

test("the files of a VMS are dropped together, or in a folder", async () => {
  const slide = join(folder, "Hamamatsu");
  mkdirSync(slide);
  const jpeg = async (side: number): Promise<Buffer> =>
    Buffer.from(await (await fetch(`${demo.server}/regions/${demo.material.id}?level=0&x=0&y=0&w=${side}&h=${side}`)).arrayBuffer());
  const settings = "[Virtual Microscope Specimen]\r\nNoJpegColumns=1\r\nNoJpegRows=1\r\nImageFile=A.jpg\r\nMapFile=a_map.jpg\r\n";
  const files = { "a.jpg": await jpeg(512), "a_map.jpg": await jpeg(64), "a.vms": settings };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(slide, name), content);
  for (const paths of [Object.keys(files).map((name) => join(slide, name)), [slide]]) {
    await page.goto(demo.server);
    await page.locator("a[href^='/view/']").first().waitFor();
    await dropPaths(...paths);
    if (paths.length === 1) await page.getByText("Upload anyway").click();
    await page.waitForURL(/\/view\//);
    await page.getByText("Hamamatsu", { exact: true }).waitFor({ state: "attached" });
    assert.equal((await material(new URL(page.url()).pathname.split("/").at(-1) ?? ""))?.name, "a.vms.zip");
  }
});

test("the files of a DICOM series, a VSI and a set of OME-TIFFs each arrive as one material", async () => {
  const dicom = `${"\0".repeat(128)}DICM`;
  const ome = '<UUID FileName="z0.ome.tif"/><UUID FileName="z1.ome.tif"/>';
  const slides: Record<string, Record<string, string>> = {
    "Series.zip": { "Series/0.dcm": dicom, "Series/1": dicom },
    "scan.vsi.zip": { "_scan_/stack1/frame_t.ets": "tiles", "scan.vsi": "records" },
    "z0.ome.tif.zip": { "z0.ome.tif": ome, "z1.ome.tif": ome },
  };
  for (const [name, files] of Object.entries(slides)) {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), content);
    }
    await page.goto(demo.server);
    await page.locator("a[href^='/view/']").first().waitFor();
    await dropPaths(...new Set(Object.keys(files).map((path) => join(folder, path.split("/")[0] ?? ""))));
    await page.waitForURL(/\/view\//);
    const id = new URL(page.url()).pathname.split("/").at(-1) ?? "";
    assert.equal((await material(id))?.name, name);
    await until(async () => (await material(id))?.blake3 !== undefined);
    const listed = (await (await fetch(`${demo.server}/v1/materials/${id}/files`)).json()) as { files: { path: string }[] };
    assert.deepEqual(listed.files.map(({ path }) => path), Object.keys(files));
  }
});

// Last, because it leaves a node stopped, to which coordinators still redirect for a few seconds.
test("Uppy resumes automatically after a node restart", async () => {
  const uppy = await UppyPage.start();
  const other = await page.context().newPage();
  const slow = await page.context().newCDPSession(other);
  const limits = { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput: LONG_BYTES_PER_S };
  const long = join(folder, "long.bin");
  writeFileSync(long, createCipheriv("aes-256-ctr", Buffer.alloc(32), Buffer.alloc(16)).update(Buffer.alloc(LONG_LEN)));
  let restarted: Server | undefined;
  try {
    await other.goto(uppy.address(`${demo.server}/v1/uploads`));
    await slow.send("Network.emulateNetworkConditions", limits);
    const sent = patches(other);
    await other.setInputFiles("input", long);
    await other.waitForFunction(() => Number(document.body.dataset["percent"]) >= 60);
    const node = new URL(sent[0]?.url() ?? "").origin;
    restarted = demo.kill(node)();
    await slow.send("Network.emulateNetworkConditions", { ...limits, uploadThroughput: -1 });
    const end = await other.waitForFunction(() => document.body.dataset["end"]);
    const outcome = (await end.jsonValue()) ?? "";
    assert.match(outcome, /^done /);
    assert.ok(sent.length > 1 && Number(sent.at(-1)?.headers()["upload-offset"]) > 0, "the upload resumed");
    const arrived = await material(new URL(outcome.slice(5)).pathname.split("/").at(-1) ?? "");
    assert.equal(arrived?.blake3, LONG_BLAKE3);
  } finally {
    await other.close();
    uppy.stop();
    await restarted?.stop();
  }
});

test("no script errors occurred", () => {
  assert.deepEqual(errors, []);
});
