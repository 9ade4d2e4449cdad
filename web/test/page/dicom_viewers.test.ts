// Other projects' DICOMweb viewers open a slide through a share link.

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { CreatedShare } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { TIMEOUT_MS, screenshot } from "./canvas_and_tile_checks.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { saw, until } from "./waiting.ts";

/** Its built page includes dicom-microscopy-viewer. Installing it would add a thousand packages that are not needed. */
const OHIF = "@ohif/app@3.12.10";
const MEDIA_TYPES: Record<string, string> = { ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml", ".wasm": "application/wasm" };

const cluster = new AuthCluster();
const folder = mkdtempSync(join(tmpdir(), "microtome-ohif-"));
let browser: Browser;
let server: Server;
let dicomweb: string;

function ohifConfig(): string {
  const configuration = { qidoRoot: dicomweb, wadoRoot: dicomweb, imageRendering: "wadors", thumbnailRendering: "rendered", enableStudyLazyLoad: true, singlepart: "bulkdata" };
  const source = { namespace: "@ohif/extension-default.dataSourcesModule.dicomweb", sourceName: "microtome", configuration };
  const options = { routerBasename: "/", showStudyList: true, investigationalUseDialog: { option: "never" }, showCPUFallbackMessage: false };
  return `window.config = ${JSON.stringify({ ...options, extensions: [], modes: [], dataSources: [source], defaultDataSourceName: "microtome" })};`;
}

/** A page with only dicom-microscopy-viewer, the library that Slim is built on. */
function bareViewer(): string {
  return `<!doctype html><body style="margin: 0"><div id="view" style="height: 100vh"></div>
  <script src="/dicomweb-client.js"></script><script type="module">
    window.PUBLIC_URL = "/";
    window.PUBLIC_LIB_URL = "/dicom-microscopy-viewer/";
    await import("/dicom-microscopy-viewer/dicomMicroscopyViewer.min.js");
    const { metadata, viewer } = window.dicomMicroscopyViewer;
    const client = new window.DICOMwebClient.api.DICOMwebClient({ url: ${JSON.stringify(dicomweb)} });
    const [series] = await client.searchForSeries({ queryParams: { Modality: "SM" } });
    const [studyInstanceUID, seriesInstanceUID] = ["0020000D", "0020000E"].map((tag) => series[tag].Value[0]);
    const instances = await client.retrieveSeriesMetadata({ studyInstanceUID, seriesInstanceUID });
    const images = instances.map((instance) => new metadata.VLWholeSlideMicroscopyImage({ metadata: instance }));
    const levels = images.filter((image) => ["VOLUME", "THUMBNAIL"].includes(image.ImageType[2]));
    new viewer.VolumeImageViewer({ client, metadata: levels }).render({ container: document.getElementById("view") });
  </script>`;
}

function unpack(name: string, ...members: string[]): void {
  const archive = execFileSync("npm", ["pack", "--silent", "--prefer-offline", name], { cwd: folder, encoding: "utf8" }).trim();
  execFileSync("tar", ["--extract", "--file", archive, "--strip-components", "2", "--exclude", "*.map", "--exclude", "ort", ...members], { cwd: folder });
}

before(async () => {
  unpack(OHIF, "package/dist");
  unpack("dicomweb-client@0.10.3", "package/build/dicomweb-client.js");
  browser = await launchBrowser(true);
  await cluster.start(smallSlide());
  const share = await cluster.call<CreatedShare>("POST", "/v1/shares", { target: { material: cluster.material }, hide: "nothing", expires_in_s: 3_600 });
  dicomweb = cluster.server + share.path?.replace("/files/", "/dicomweb");
  server = createServer((request, response) => {
    const { pathname } = new URL(request.url ?? "", "http://localhost");
    const file = join(folder, pathname);
    const made = pathname === "/app-config.js" ? ohifConfig() : pathname === "/bare" ? bareViewer() : undefined;
    const content = made ?? readFileSync(existsSync(file) && statSync(file).isFile() ? file : join(folder, "index.html"));
    response.setHeader("Content-Type", MEDIA_TYPES[extname(pathname)] ?? "text/html").end(content);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});

after(async () => {
  await browser?.close();
  server?.close();
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function open(path: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1_100, height: 600 }, serviceWorkers: "block" });
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("requestfailed", (request) => request.url().includes("127.0.0.1") && console.log(`${request.url()}: ${request.failure()?.errorText}`));
  // OHIF's page asks other hosts for fonts.
  await page.route(({ hostname }) => hostname !== "127.0.0.1", (route) => route.abort());
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`);
  return page;
}

/** Waits until a tenth of the window has the colour of the slide's tissue. */
async function waitForPink(page: Page): Promise<void> {
  const pinkFraction = async (png: string): Promise<number> => {
    const image = await createImageBitmap(new Blob([Uint8Array.from(atob(png), (letter) => letter.charCodeAt(0))]));
    const context = new OffscreenCanvas(50, 50).getContext("2d")!;
    context.drawImage(image, 0, 0, 50, 50);
    const { data } = context.getImageData(0, 0, 50, 50);
    const isPink = (pixel: number) => [200, 100, 170].every((sample, index) => Math.abs(data[4 * pixel + index]! - sample) < 8);
    return [...Array(2_500).keys()].filter(isPink).length / 2_500;
  };
  await until(async () => saw(await page.evaluate(pinkFraction, (await page.screenshot()).toString("base64"))) >= 0.1);
}

test("dicom-microscopy-viewer shows the slide", async () => {
  const page = await open("/bare");
  await waitForPink(page);
  await screenshot(page, "60-dicom-microscopy-viewer");
  await page.close();
});

test("OHIF lists the study and shows the slide in its microscopy mode", async () => {
  const page = await open("/");
  await page.getByText("slide.svs").first().click();
  await page.getByRole("button", { name: "Microscopy" }).click();
  await waitForPink(page);
  await screenshot(page, "61-ohif");
});
