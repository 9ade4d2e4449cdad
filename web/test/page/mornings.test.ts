// A morning each of an administrator, a technician and two pathologists, with their clicks counted.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import type { AnnotationPage, FoundCase, FoundCasePage } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, chooseFor, download, follow, newTab, press, row, scriptErrors, submit, typeAtOnce, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { assertNear, ViewerPage } from "./viewer_page.ts";
import { eventually, until } from "./waiting.ts";

const SCREEN = { viewport: { width: 1440, height: 900 } };
const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });
const MARKUP = "<img src=x onerror=alert(1)>";
const NUMBERS = ["S26-01234", "S26-01235", "S26-01236"];
const STAINS = ["A1_HE", "A1_ER", "A2_HE", "A10_HE", "B1_Ki67"];

const cluster = new AuthCluster();
const scanner = mkdtempSync(join(tmpdir(), "microtome-scanner-"));
let browser: Browser;
let admin: Page;
let technician: Page;
let reader: Page;
let consultant: Page;
let view: ViewerPage;

const button = (page: Page | Locator, name: string): Locator => page.getByRole("button", { name, exact: true });
const link = (page: Page, name: string): Locator => page.getByRole("link", { name, exact: true });
const texts = (page: Page, selector: string, expected: string[]): Promise<void> => new ViewerPage(page).expectTexts(selector, expected);
const caseOf = async (q: string): Promise<FoundCase> => (await cluster.call<FoundCasePage>("GET", `/v1/search/cases?q=${q}`)).items[0]!;

/** Counts what the browser sees, also buttons pressed by key. */
async function clicksOf(page: Page, work: () => Promise<unknown>): Promise<number> {
  const counter = await page.evaluateHandle(() => {
    const seen = { clicks: 0 };
    addEventListener("click", () => (seen.clicks += 1), true);
    return seen;
  });
  await work();
  return (await counter.jsonValue()).clicks;
}

async function inspect(page: Page, name: string): Promise<void> {
  await screenshot(page, `80-${name}`);
  await assertAccessible(page);
}

async function dropFolder(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page);
  for (const type of ["dragEnter", "dragOver", "drop"] as const) await session.send("Input.dispatchDragEvent", { type, x: 700, y: 400, data: { items: [], files: [scanner], dragOperationsMask: 1 } });
}

before(async () => {
  [browser] = await Promise.all([launchBrowser(), cluster.start(SLIDE)]);
  admin = await visit(browser, `${cluster.server}/manage`, "admin", SCREEN);
});

after(async () => {
  await browser?.close();
  await cluster.stop();
  rmSync(scanner, { recursive: true });
});

test("the administrator's checklist ticks itself off, and a new user joins a team in the same form", async () => {
  await texts(admin, ".checklist .chip", Array(6).fill("To do"));
  await follow(admin, "Replace the first password");
  await press(admin, "Change password");
  await submit(admin, { "Current password": PASSWORD, "New password": "another long one", "New password again": "another long one" });
  await follow(admin, "Teams");
  await press(admin, "New team");
  await submit(admin, { Name: "Histology" });
  for (const [name, shown] of Object.entries({ tech: "Technician", reader: "First Reader", consultant: "<b>Consultant</b>" })) {
    const clicks = await clicksOf(admin, async () => {
      await link(admin, "Users").click();
      await button(admin, "New user").click();
      await admin.getByLabel("Histology").click();
      await submit(admin, { Name: name, "Display name (optional)": shown, Password: PASSWORD });
      await row(admin, "Histology").waitFor();
    });
    assert.equal(clicks, 4);
  }
  await follow(admin, "Backup and recovery");
  await download(admin, "Download a backup");
  await follow(admin, "Overview");
  await texts(admin, ".checklist .chip", ["Done", "Done", "Done", "To do", "To do", "Done"]);
});

test("the technician drops a scanner's folder, follows one line, and is told of a repeat", async () => {
  for (const name of [...NUMBERS, ...Array.from({ length: 17 }, (_, at) => `S26-009${10 + at}`)]) await cluster.call("POST", "/v1/cases", { team: "t-1", name, description: `Patient ${MARKUP}` });
  for (const [at, number] of [NUMBERS[0], NUMBERS[1], "scan"].entries()) {
    mkdirSync(join(scanner, `rack ${at}`));
    for (const stain of STAINS) writeFileSync(join(scanner, `rack ${at}`, `${number}_${stain}.svs`), SLIDE);
  }
  // Browsers list a folder 100 entries at a time.
  for (const litter of ["Thumbs.db", ...Array.from({ length: 500 }, (_, at) => `._${at}`)]) writeFileSync(join(scanner, litter), "x");
  technician = await visit(browser, cluster.server, "tech", SCREEN);
  await link(technician, "S26-01234").waitFor();
  const progress = technician.locator(".upload-total").getByText(/of 15 files/).waitFor();
  await technician.route("**/v1/uploads/*", (route) => progress.then(() => route.continue()), { times: 1 });
  await dropFolder(technician);
  await technician.getByText("15 files arrived").waitFor();
  await press(technician.locator(".upload-summary"), "Close");
  await dropFolder(technician);
  await technician.getByText("not uploaded again: 15 files").waitFor();
  await press(technician.locator(".upload-summary"), "Close");
  assert.deepEqual(await Promise.all(NUMBERS.map(async (number) => (await caseOf(number)).slide_count)), [5, 5, 0]);
});

test("many slides are renamed by a pattern, deleted, restored and moved at once", async () => {
  await technician.getByLabel("Select all").click();
  await press(technician, "Rename by pattern");
  await submit(technician, { Pattern: "same" }, "several files would get one name");
  await submit(technician, { Pattern: "{name}", "Replace (optional)": "scan", "With (optional)": "S26-01236" });
  await technician.getByText("5 files were renamed.").waitFor();
  await inspect(technician, "selection");
  await press(technician, "Delete");
  await submit(technician);
  await texts(technician, ".card-name", []);
  await press(technician.locator(".notice", { hasText: "to the trash" }), "Undo");
  await technician.locator(".card").nth(4).waitFor();
  const clicks = await clicksOf(technician, async () => {
    await technician.getByLabel("Select all").click();
    await button(technician, "Move to a case").click();
    await technician.getByRole("option", { name: "S26-01236" }).click();
    await submit(technician);
  });
  assert.deepEqual([clicks, (await caseOf("S26-01236")).slide_count], [4, 5]);
});

test("the worklist shows 15 cases at once, and one click finds mine, also after a reload", async () => {
  await technician.getByLabel("Select S26-01235").check();
  await chooseFor(technician, "Priority of S26-01235", "Urgent");
  await technician.getByLabel("Select S26-01234").check();
  await chooseFor(technician, "Assignee of 2 cases", "First Reader");
  await technician.getByText("2 cases are assigned to First Reader.").waitFor();
  view = new ViewerPage((reader = await visit(browser, cluster.server, "reader", SCREEN)));
  const box = await reader.locator(".worklist tbody tr").nth(14).boundingBox();
  assert.ok(box && box.y + box.height <= 900, JSON.stringify(box));
  await reader.locator(".worklist img").nth(11).waitFor();
  await inspect(reader, "worklist");
  await button(reader, "Mine").click();
  await reader.reload();
  await texts(reader, ".worklist th a", ["S26-01235", "S26-01234"]);
  await button(reader, "Urgent").click();
  await texts(reader, ".worklist th a", ["S26-01235"]);
  await button(reader, "Urgent").click();
});

test("each slide keeps its view, and 70 % of the window beside any tool", async () => {
  await link(reader, "S26-01235_A1_HE.svs").click();
  await reader.locator(".list [aria-current]").getByText("Seen", { exact: true }).waitFor();
  await view.button("20×").click();
  for (const [key, name] of [["]", "ER"], ["[", "H&E"]] as const) {
    await view.press(key);
    await texts(reader, ".slide-title:visible", [`A1 ${name}`]);
  }
  await texts(reader, ".magnification", ["20×"]);
  for (const key of "kjxs") {
    await view.press(key);
    assert.ok((await reader.locator(".slide-panes").boundingBox())!.width >= 0.7 * 1440);
  }
  await reader.getByLabel("Size of the picture").selectOption("2000 pixels wide");
  assert.equal(readFileSync(await download(reader, "Save a picture")).readUInt32BE(16), 2000);
  await view.press("s");
});

test("a colleague is asked about an arrow, cannot move it by accident, and replies", async () => {
  consultant = await visit(browser, cluster.server, "consultant", SCREEN);
  const [x, y] = [Number(view.address("x")), Number(view.address("y"))];
  await view.press("w");
  await view.drag([[x + 100, y + 100], [x, y]]);
  await reader.getByLabel("Ask a colleague").fill(`Invasive? ${MARKUP}`);
  await reader.getByLabel("Person to notify").selectOption("<b>Consultant</b>");
  await press(reader, "Send");
  await press(consultant, "1 for you");
  await consultant.locator("dialog .note a").press("Enter");
  await texts(consultant, ".mark-card .note-text", [`Invasive? ${MARKUP}`]);

  const theirs = new ViewerPage(consultant);
  const shapes = async (): Promise<unknown[]> => (await cluster.call<AnnotationPage>("GET", `/v1/materials/${/m-\w+/.exec(reader.url())}/annotations`)).items.map(({ feature }) => feature);
  const drawn = await shapes();
  await eventually(() => assertNear([Number(theirs.address("x"))], [x + 50], 2));
  await theirs.drag([[x + 100, y + 100], [x + 160, y + 100]]);
  await theirs.press("Backspace");
  await eventually(() => assertNear([Number(theirs.address("x"))], [x - 10], 2));
  assert.deepEqual(await shapes(), drawn);
  await press(consultant, "Edit shape");
  await theirs.drag([[x + 100, y + 100], [x + 160, y + 100]]);
  await eventually(async () => assert.notDeepEqual(await shapes(), drawn));
  await press(consultant, "Undo");
  await eventually(async () => assert.deepEqual(await shapes(), drawn));

  await consultant.getByLabel("Reply").fill("In situ.?");
  await theirs.press("Backspace", "Escape", "Escape");
  await texts(consultant, ".mark-card", []);
  await theirs.click([[x + 50, y + 50]]);
  assert.equal(await consultant.getByLabel("Reply").inputValue(), "In situ.");
  await press(consultant, "Send");
  await texts(reader, ".note strong", ["First Reader", "<b>Consultant</b>"]);
  await texts(consultant, ".inbox", []);
  await texts(reader, ".inbox", ["1 for you"]);
  await reader.locator(".list [aria-current]").getByText("Annotated").waitFor();
  await reader.locator(".save-badge").waitFor({ state: "detached" });
  await inspect(reader, "question");
  await press(reader, "Deselect");
});

test("in a comparison, details and tools follow the active slide, and another case is marked", async () => {
  await view.press("x");
  await press(reader, "S26-01234_A2_HE.svs · S26-01234");
  await texts(reader, ".pane-title", ["S26-01235 A1 H&E", "S26-01234 S26-01234_A2_HE.svs Different case"]);
  await reader.locator(".compared .scale-bar").waitFor();
  await view.press("i", "d");
  await view.resized();
  for (const x of [100, 200]) await reader.locator(".compared").click({ position: { x, y: 400 } });
  await texts(reader, ".panel-subject", ["S26-01234 · S26-01234_A2_HE.svs"]);
  await until(async () => (await cluster.call<AnnotationPage>("GET", `/v1/materials/${view.address("with").split(",")[0]}/annotations`)).items.length === 1);
  await inspect(reader, "comparison");
});

test("one key hides names and case numbers on every screen, in every tab", async () => {
  const other = await newTab(reader, `${cluster.server}/slides`);
  await other.locator(".card").first().waitFor();
  const assertHidden = (page: Page): Promise<void> => eventually(async () => assert.equal(/.{0,80}(S26|Patient).{0,20}/.exec(await page.content())?.[0], undefined));
  await view.press("Escape", "z");
  await assertHidden(other);
  for (const [key, ready] of [["x", ".choice-rows button"], ["s", ".dock select"], ["i", ".picker-row:nth-child(2)"]] as const) {
    await view.press(key);
    if (key === "i") await press(reader, "Other …");
    await reader.locator(ready).first().waitFor();
    await assertHidden(reader);
  }
  for (const [path, ready] of [["/", ".worklist"], ["/cases/case-1", ".card"], ["/runs", ".empty"]] as const) {
    await other.goto(cluster.server + path);
    await other.locator(ready).first().waitFor();
    await assertHidden(other);
  }
  await other.close();
  await press(reader.getByRole("dialog"), "Close");
  await typeAtOnce(reader, "Z26-01234");
  await reader.getByText("Names stay hidden").waitFor();
  await view.press("Escape", "z");
  await reader.locator(".privacy[aria-pressed=false]").waitFor();
});

test("one key finishes the case and opens my next, and a new slide reopens it", async () => {
  await view.press("Escape", "n");
  await button(reader, "Finish anyway").click();
  await texts(reader, ".pane-title", ["S26-01234 A1 H&E"]);
  await follow(reader, "Cases");
  await texts(reader, ".worklist th a", ["S26-01234"]);
  await follow(reader, "Worklist");
  const closed = reader.locator(".worklist .closed", { hasText: "S26-01235" });
  assert.doesNotMatch(await closed.innerText(), /Unread/);
  await cluster.put("S26-01235_A1_PR.svs", SLIDE, "--case", "S26-01235");
  await reader.locator(".worklist .open", { hasText: "S26-01235 Urgent Unread" }).waitFor();
});

test("on a tablet, every target has 44 pixels and the next slide is at hand", async () => {
  const tablet = await visit(browser, `${cluster.server}/?token=${cluster.token}`, undefined, { viewport: { width: 820, height: 1180 }, hasTouch: true, isMobile: true });
  const screens = { "/": ".worklist img", "/cases/case-1": ".card img", "/runs": ".filter", "/manage/nodes": "tbody", [consultant.url().replace(cluster.server, "")]: ".note" };
  for (const [at, [path, ready]] of Object.entries(screens).entries()) {
    await tablet.goto(cluster.server + path);
    await tablet.locator(ready).first().waitFor();
    const targets = tablet.locator(":is(button, select, summary, nav a, td a, th a, input:not([type=checkbox]), label:has([type=checkbox])):visible");
    assert.deepEqual(await targets.evaluateAll((all: HTMLElement[]) => all.filter((one) => Math.min(one.offsetWidth, one.offsetHeight) < 44).map((one) => one.outerHTML)), []);
    await screenshot(tablet, `81-tablet-${at}`);
  }
  await button(tablet, "Next slide").tap();
  await texts(tablet, ".slide-title", ["A1 ER"]);
  await tablet.close();
});

test("the overview has the morning's work, and a dead node shows no figures", async () => {
  await admin.reload();
  await admin.getByText("17 uploads").waitFor();
  assert.match((await admin.locator(".charts strong").allInnerTexts()).join(), /B free,[1-9]\d* tiles,17 uploads,0 runs/);
  await inspect(admin, "overview");
  await follow(admin, "Nodes");
  await row(admin, /B of /).waitFor();
  await cluster.kill(cluster.node);
  assert.doesNotMatch(await row(admin, "Last heard").innerText(), /B of |%/);
});

test("the scripts stay under 300 KB gzipped, and none has failed", async () => {
  const sizes = await admin.evaluate(() => (performance.getEntriesByType("resource") as PerformanceResourceTiming[]).filter(({ name }) => name.endsWith(".js")).map((entry) => entry.encodedBodySize));
  const total = sizes.reduce((sum, size) => sum + size, 0);
  assert.ok(total > 0 && total < 300_000, `${total} bytes`);
  assert.deepEqual(scriptErrors, []);
});
