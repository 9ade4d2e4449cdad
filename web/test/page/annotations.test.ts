// Browser tests of stored annotations, with two members of a case and a guest.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser } from "playwright-core";
import type { NewRun, Run } from "../../app/api/analysis_types.ts";
import type { AnnotationPage, Session, Team, Ticket, User } from "../../app/api/generated.ts";
import type { Page } from "../../app/api/types.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { DESKTOP, assertAccessible, follow, logIn, press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { ANNOTATIONS, ViewerPage, assertNear } from "./viewer_page.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { eventually } from "./waiting.ts";

const POSITION = "#x=512&y=512&zoom=0.5";
const REQUESTS = /\/annotations(\?|$)/;
const ROWS = ".annotation-rows button";
const TIFF = makeTiff({ isTissue: isInL, mpp: 0.5 });

const cluster = new AuthCluster();
let browser: Browser;
let users: User[];
let slide: string;
let second: string;
let ada: ViewerPage;
let bob: ViewerPage;
let region: string;

async function openPanel(view: ViewerPage): Promise<ViewerPage> {
  await view.button("Measure and annotate").press("Enter");
  return view;
}

async function open(address: string, name?: string): Promise<ViewerPage> {
  return openPanel(new ViewerPage(await visit(browser, `${cluster.server}/view/${address}`, name)));
}

async function expectStored(id: string, count: number): Promise<void> {
  await eventually(async () => {
    const { items } = await cluster.call<AnnotationPage>("GET", `/v1/materials/${id}/annotations`);
    assert.equal(items.filter(({ feature }) => feature).length, count);
  });
}

before(async () => {
  browser = await launchBrowser();
  await cluster.start(TIFF);
  users = await Promise.all(["ada", "bob"].map((name) => cluster.call<User>("POST", "/v1/users", { name, password: PASSWORD })));
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "pathology", administrator: "ada" });
  await cluster.call("PUT", `/v1/teams/${team.id}/members/${users[1]?.id}`, { role: "member" });
  const { id } = await cluster.call<{ id: string }>("POST", "/v1/cases", { team: team.id, name: "S26-1202" });
  await cluster.call("PUT", "/v1/spaces/lab", { members: { [`user:${users[0]?.id}`]: "writer" } });
  slide = await cluster.put("he.tif", TIFF, "--case", id);
  second = await cluster.put("ki67.tif", TIFF, "--case", id);
  [ada, bob] = await Promise.all([open(slide + POSITION, "ada"), open(slide + POSITION, "bob")]);
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("a colleague sees a new annotation with its author and time", async () => {
  await ada.press("q");
  await ada.click([[300, 400], [500, 600]]);
  await ada.press("Escape");
  const name = ada.page.locator(".annotation-form").getByLabel("Name", { exact: true });
  await name.fill("Margin");
  await name.press("Enter");
  // The viewer's keys work again.
  await ada.page.locator(".annotation-form input:focus").waitFor({ state: "detached" });
  await ada.expectTexts(".save-status", ["Saved"]);
  region = ada.address("annotation");
  await bob.expectTexts(ROWS, ["Margin 10 000 µm²"]);
  await bob.page.locator(ROWS).press("Enter");
  assert.match(await bob.page.locator(".annotation-author").innerText(), /^ada, .*\d\d:\d\d$/);
});

test("a change that could not be sent is kept beside a colleague's", async () => {
  await ada.page.route(REQUESTS, (route) => route.abort());
  await ada.fill("Comment", "clear");
  await ada.expectTexts(".save-status", ["1 change not saved: the server is not responding. Retrying; keep this tab open."]);
  await screenshot(ada.page, "annotations-unsaved");
  await bob.fill("Comment", "involved");
  await bob.expectTexts(".save-status", ["Saved"]);
  await ada.page.unroute(REQUESTS);
  await ada.page.locator(".notice", { hasText: "Both versions are kept" }).getByLabel("Close").click();
  for (const view of [ada, bob]) await view.expectTexts(ROWS, ["Margin (conflicting copy) 10 000 µm² clear", "Margin 10 000 µm² involved"]);
});

test("a comment that arrives while one is typed is not overwritten", async () => {
  await ada.page.getByLabel("Comment").fill("typed");
  await bob.fill("Comment", "arrived");
  await ada.page.locator(ROWS, { hasText: "arrived" }).waitFor();
  await ada.press("Tab");
  await bob.expectTexts(`${ROWS} .muted`, ["typed", "clear", "arrived"]);
  await ada.page.locator(".notice", { hasText: "Both versions are kept" }).getByLabel("Close").click();
});

test("earlier versions and deleted annotations are restored", async () => {
  await bob.fill("Find annotations", "conflicting");
  await press(bob.page, "Delete these 2");
  await ada.expectTexts(`${ROWS} .muted`, ["arrived"]);
  await ada.page.getByText("Earlier versions").press("Enter");
  await ada.expectTexts(".version p + p", ["Margin · 10 000 µm² · involved", "Margin · 10 000 µm²", "Region · 10 000 µm²"]);
  await ada.expectAccessible("annotations-history");
  await press(ada.page.locator(".version", { hasText: /^bob.*involved/ }), "Restore");
  await ada.page.getByText("Deleted annotations").press("Enter");
  await press(ada.page.locator(".version", { hasText: "clear" }), "Restore");
  await bob.fill("Find annotations", "");
  await bob.expectTexts(`${ROWS} .muted`, ["clear", "involved"]);
});

test("a guest sees the link's annotation, cannot change it, and measures without saving", async () => {
  const { token } = await cluster.call<Ticket>("POST", `/v1/materials/${slide}/tokens`, { expires_in_s: 900 });
  const guest = await open(`${slide}?token=${token}#annotation=${region}`);
  await eventually(() => assertNear(["x", "y"].map((key) => Number(guest.address(key))), [400, 500], 1));
  await guest.expectColour(ANNOTATIONS, [0, 163, 122], [100, 0]);
  await guest.expectTexts(`${ROWS}[aria-current=true]`, ["Margin 10 000 µm² involved"]);
  assert.equal(await guest.page.getByLabel("Comment").isEditable(), false);
  await guest.expectTexts(".annotation-form :is(button, summary):visible", []);
  await guest.press("Delete", "d");
  await guest.click([[400, 450], [400, 550]]);
  await guest.expectTexts(".annotation-value", ["50 µm", "10 000 µm²", "10 000 µm²"]);
  await guest.expectTexts(".save-status", ["Read-only. What you measure is not saved."]);
  await expectStored(slide, 2);
  await guest.page.close();
});

test("unsent changes warn before the page is left, and are sent after the slide is left", async () => {
  const { page } = bob;
  await page.route(REQUESTS, (route) => route.abort());
  await bob.button("Count points").click();
  await bob.press("Enter");
  await page.locator(".brand").click();
  const warning = page.waitForEvent("dialog");
  await page.evaluate(() => void setTimeout(() => location.reload()));
  assert.equal((await warning).type(), "beforeunload");
  await (await warning).dismiss();
  await page.unroute(REQUESTS);
  await expectStored(slide, 3);
});

test("unsent changes and typed text are sent after an ended login is renewed", async () => {
  const { page } = bob;
  await page.goBack();
  await page.route(REQUESTS, (route) => route.abort());
  await bob.button("Count points").click();
  await bob.press("Enter");
  await page.getByLabel("Comment").fill("half a sent");
  const sessions = `/v1/users/${users[1]?.id}/sessions`;
  for (const { id } of (await cluster.call<Page<Session>>("GET", sessions)).items) await cluster.call("DELETE", `${sessions}/${id}`);
  await page.getByText("You have been logged out").waitFor();
  await page.unroute(REQUESTS);
  await logIn(page, "bob");
  await ada.page.locator(ROWS, { hasText: "half a sent" }).waitFor();
  await expectStored(slide, 4);
});

test("an import is loaded in pages, doubles nothing, and is undone in several requests with progress", async () => {
  const { page } = bob;
  await page.goto(`${cluster.server}/view/${second}`);
  await openPanel(bob);
  const progress = new Set<string>();
  await page.route(/\/annotations$/, async (route) => {
    progress.add((await page.locator(".save-status").innerText()).replace(/\s/g, " "));
    await route.continue();
  });
  for (const report of [/Imported 2.001 annotations\./, /0 added, 0 replaced, 2.001 unchanged/]) {
    await bob.import(JSON.stringify(Array.from({ length: 2_001 }, (_, at) => ({ type: "Point", coordinates: [at / 2, 9] }))));
    await page.locator(".notice", { hasText: report }).waitFor();
    await bob.expectTexts(".save-status, .annotation-total", ["Saved", "2 001 annotations"]);
  }
  await bob.button("Undo").click();
  await eventually(() => assert.equal(progress.size, 3));
  await bob.expectTexts(".save-status", ["Saved"]);
  assert.deepEqual([...progress], ["0", "1 000", "2 000"].map((sent) => `Saving: ${sent} of 2 001`));
  await expectStored(second, 0);
  await page.close();
});

test("on a slide with bounds, import shows both origins, and export asks for one", async () => {
  const id = await cluster.put("partly.tif", makeTiff({ isTissue: isInL, scannedFrom: 256 }), "--space", "lab");
  const view = await open(id + POSITION, "ada");
  const geometry = { type: "Polygon", coordinates: [[[256, 100], [300, 100], [300, 400], [256, 400], [256, 100]]] };
  await view.import(JSON.stringify(geometry));
  await view.expectColour(".shape-overlay canvas:first-child", [10, 100, 255]);
  await view.expectAccessible("annotations-origin");
  await expectStored(id, 0);
  await press(view.page, "From the scanned area, as QuPath");
  await view.expectTexts(ROWS, ["Region 13 200 px²"]);
  for (const [choice, corner] of [["From the whole slide", [512, 356]], ["From the scanned area, as QuPath", [256, 100]]] as const) {
    await press(view.page, "Export");
    assert.deepEqual(JSON.parse(String((await view.download(choice)).bytes)).features[0].geometry.coordinates[0][0], corner);
  }

  const crossed = { type: "Polygon", coordinates: [[[0, 0], [100, 100], [100, 0], [0, 100], [0, 0]]] };
  await cluster.call("POST", `/v1/materials/${id}/annotations`, { changes: [{ id: "crossed", feature: { type: "Feature", geometry: crossed } }] });
  await view.expectTexts(".annotation-value", ["5 000 px²", "13 200 px²"]);
  await view.page.close();
});

test("a drawn region is analysed, and stays when the run is changed", async () => {
  const { page } = ada;
  const chosen = "[data-parameter=region] option:checked";
  await page.locator(ROWS, { hasText: "involved" }).click();
  await press(page, "Analyse this region");
  const description = await page.locator(chosen).innerText();
  assert.match(description, /^Region of 200 × 200 px at/);
  await page.locator(".more-options summary").press("Enter");
  const request = page.waitForRequest((sent) => sent.method() === "POST" && sent.url().endsWith("/v1/runs"));
  await submit(page, { Pipeline: "Tissue", "Most servers to use": "1" });
  assert.equal(((await request).postDataJSON() as NewRun).parts, 1);
  await ada.expectTexts(".legend summary", ["Tissue in Margin"]);
  const [run] = (await cluster.call<Page<Run>>("GET", "/v1/runs")).items;
  // The tissue begins at x = 380.
  assertNear([Number(run?.result?.["fraction"])], [0.6], 0.03);
  await press(page, "Details and analysis (I)");
  await follow(page.locator(".analysis-panel"), "Tissue in Margin");
  await page.locator(".details", { hasText: "Tissue in Margin" }).getByText(description).waitFor();
  await page.getByText("Change and run").click();
  await page.getByRole("dialog").getByLabel("Pipeline", { exact: true }).selectOption("stain");
  await ada.expectTexts(chosen, [description]);
});

test("the slides of a case are analysed into a space", async () => {
  const { page } = ada;
  await press(page, "Slides of a case");
  await page.getByRole("radio", { name: "S26-1202" }).press("Space");
  await page.getByText("The same coordinates are used on the others").waitFor();
  await assertAccessible(page);
  for (const [name, size] of Object.entries({ phone: { width: 360, height: 740 }, tablet: { width: 820, height: 1100 }, desktop: DESKTOP })) {
    await page.setViewportSize(size);
    await screenshot(page, `annotations-form-${name}`);
  }
  await page.locator(".more-options summary").press("Enter");
  await page.getByLabel("Notify only if a run fails").press("Space");
  const request = page.waitForRequest((sent) => sent.method() === "POST" && sent.url().endsWith("/v1/batches"));
  await submit(page, { Region: "Whole slide", "Space for the results": "lab", "Path of each result": "{name}/{output}" });
  assert.deepEqual((await request).postDataJSON(), {
    pipeline: "stain",
    parameters: {},
    inputs: [second, slide],
    to: { space: "lab", key: "{name}/{output}" },
    notify_failures_only: true,
    priority: 0,
    together: false,
  });
  await page.locator(".batch-summary", { hasText: "2 done" }).waitFor();
});

test("no script errors occurred", () => {
  assert.deepEqual(scriptErrors, []);
});
