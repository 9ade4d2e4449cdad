// Browser tests of a file with channels, focal planes and two images.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { AnnotationPage } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { makeOmeTiff } from "./ome_tiff_generator.ts";
import { scriptErrors, visit } from "./shared_steps.ts";
import { MAIN, ViewerPage } from "./viewer_page.ts";

const cluster = new AuthCluster();
let browser: Browser;
let view: ViewerPage;

before(async () => {
  [browser] = await Promise.all([launchBrowser(), cluster.start(makeOmeTiff())]);
  view = new ViewerPage(await visit(browser, `${cluster.server}/view/${cluster.material}`, "admin"));
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("channels are visible at first, and can be switched off, coloured and scaled", async () => {
  await view.expectColour(MAIN, [0, 255, 255]);
  await view.press("y");
  const channel = (name: string) => view.page.getByRole("group", { name });
  await channel("FITC").getByRole("checkbox").press("Space");
  await view.expectColour(MAIN, [0, 0, 255]);
  await view.page.getByLabel("DAPI is shown as").fill("#ff0000");
  await channel("DAPI").getByRole("slider", { name: "Full colour from" }).fill("2000");
  await view.expectColour(MAIN, [128, 0, 0]);
  assert.equal(view.address("channels"), "0:ff0000:0-2000");
  await view.button("Reset channels").press("Enter");
  await view.expectColour(MAIN, [0, 255, 255]);
  await view.expectAccessible("channels");
});

test("focal planes keep their contrast, and the address keeps the plane", async () => {
  const plane = view.page.getByRole("slider", { name: "Focal plane" });
  await plane.press("ArrowRight");
  await view.expectColour(MAIN, [0, 51, 51]);
  await plane.press("Home");
  await view.expectColour(MAIN, [0, 102, 128]);
  await view.page.reload();
  await view.expectColour(MAIN, [0, 102, 128]);
});

test("a second image is shown without the first one's annotations and analyses", async () => {
  const stored = async (): Promise<number> => (await cluster.call<AnnotationPage>("GET", `/v1/materials/${cluster.material}/annotations`)).items.length;
  await view.press("k", "p", "Enter");
  await view.expectTexts(".save-status", ["Saved"]);
  await view.press("Escape", "y");
  await view.page.getByRole("combobox", { name: "Image" }).selectOption("Control (256 × 256)");
  await view.expectColour(MAIN, [255, 255, 255]);
  assert.equal(await view.page.locator(".analysis-panel").isVisible(), false);
  await view.page.reload();
  await view.expectColour(MAIN, [255, 255, 255]);
  await view.press("k", "p", "Enter");
  await view.page.locator(".save-status", { hasText: "is not saved" }).waitFor();
  await view.expectTexts(".annotation-total", ["1 annotation"]);
  assert.equal(await stored(), 1);
});

test("no script errors occurred", () => {
  assert.deepEqual(scriptErrors, []);
});
