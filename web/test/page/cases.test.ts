// Browser tests of cases, the lists of files, and the trash. Ada uploads, and Ben reads.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import type { Case, FoundMaterial, Material, Run, Team, User } from "../../app/api/generated.ts";
import type { SearchPage } from "../../app/api/search.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { assertAccessible, CANVAS, chooseFor, DESKTOP, follow, press, row, scriptErrors, submit, TIME_ZONE, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { eventually, until } from "./waiting.ts";

const slide = (barcode?: string): Buffer => makeTiff({ isTissue: isInL, mpp: 0.5, ...(barcode && { barcode }) });
const SLIDE = slide();
const [B2, B10] = ["S26-1202 B2 HE.svs", "s26_1202 B10 ki67.svs"];
const CUT = "The file is damaged or cut short. Copy it from the scanner again.";

const cluster = new AuthCluster();
let browser: Browser;
let ada: Page;
let ben: Page;
let team: Team;
let colon: string;
let skin: string;
/** The files for Ada's upload. */
let chosen: Record<string, Buffer> = {};

const shown = (page: Page): Locator => page.locator(".library-page:visible");
const caseRow = (page: Page, name: string): Locator => page.getByRole("row", { name, exact: true });
const card = (page: Page, name: string): Locator => page.locator(".file-card:visible", { hasText: name });
const filter = (page: Page, name: string): Locator => shown(page).getByLabel(name, { exact: true });
const summary = (): Locator => ada.locator(".upload-summary");
const expectCards = (within: Locator, ...names: string[]): Promise<void> => expectTexts(within.locator(".card .card-name:visible"), names);
const expectCases = (page: Page, ...names: string[]): Promise<void> => expectTexts(page.locator(".worklist[aria-busy=false] th a"), names);

async function expectTexts(elements: Locator, expected: string[]): Promise<void> {
  await eventually(async () => assert.deepEqual(await elements.allTextContents(), expected));
}

async function stored(name: string): Promise<Material> {
  const { items } = await cluster.call<SearchPage<FoundMaterial>>("GET", "/v1/search/materials");
  return items.find(({ material }) => material.name === name)?.material ?? assert.fail(`${name} is not stored`);
}

async function act(page: Page, name: string, action: string): Promise<void> {
  await press(page, `Actions: ${name}`);
  await press(page.getByRole("dialog"), action);
}

before(async () => {
  [browser] = await Promise.all([launchBrowser(), cluster.start(SLIDE)]);
  const addUser = async (name: string): Promise<string> => (await cluster.call<User>("POST", "/v1/users", { name, password: PASSWORD })).id;
  team = await cluster.call("POST", "/v1/teams", { name: "Histology", administrator: await addUser("ada") });
  await cluster.call("PUT", `/v1/teams/${team.id}/members/${await addUser("ben")}`, { role: "member" });
  [ada, ben] = await Promise.all([visit(browser, cluster.server, "ada"), visit(browser, cluster.server, "ben")]);
  ada.on("filechooser", (chooser) => void chooser.setFiles(Object.entries(chosen).map(([name, buffer]) => ({ name, buffer, mimeType: "" }))));
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("a case is created and edited", async () => {
  await ada.getByRole("heading", { name: "Upload your first slide" }).waitFor();
  skin = (await cluster.call<Case>("POST", "/v1/cases", { team: team.id, name: "S26-12", description: "Skin, punch" })).id;
  await press(ada, "New case");
  await submit(ada, { "Case number": "S26-1202" });
  await press(ada, "Edit");
  await submit(ada, { "Description (optional)": "Colon, <b>biopsy</b>" });
  await shown(ada).getByText("Colon, <b>biopsy</b>").waitFor();
  colon = ada.url().split("/").at(-1) ?? "";
  assert.equal((await cluster.call<Case>("GET", `/v1/cases/${colon}`)).name, "S26-1202");
});

test("uploads go to the case of their name or barcode, and one summary tells the rest", async () => {
  await follow(ada, "Cases");
  chosen = {
    [B10]: SLIDE,
    [B2]: slide("S26-1202-B2"),
    "scan.svs": slide("S26-12-A1"),
    "S26-12 conflict.svs": slide("S26-1202-C1"),
    "cut.svs": SLIDE.subarray(0, 2_000),
    "letter.txt": Buffer.from("Dear colleague"),
  };
  await press(ada, "Upload");
  await summary().getByText("6 files arrived, 1 cannot be shown").waitFor();
  assert.deepEqual(await summary().locator("li > span").allTextContents(), [
    "S26-12 conflict.svs: Its name or barcode matches S26-12 and S26-1202. Move it to the right case.",
    `cut.svs: ${CUT}`,
    `${B10} and ${B2} went to S26-1202.`,
    "scan.svs went to S26-12.",
    "Not a slide: letter.txt. See Other files.",
    "Only you and administrators can see 3 files. To share a file, move it to a case.",
  ]);
  await caseRow(ada, "S26-12").getByTitle("scan.svs").waitFor();
  await screenshot(ada, "70-upload-summary");
  await assertAccessible(ada);
  await press(summary(), "Undo: S26-12");
  await summary().getByText("can see 4 files").waitFor();
  await press(ada, "Filters");
  await filter(ada, "Show").selectOption("Without a case");
  await expectCards(shown(ada), "cut.svs", "S26-12 conflict.svs", "scan.svs");
  await filter(ada, "Show").selectOption("All cases");
  await press(summary(), "Close");
});

test("a cut file says why it cannot be shown, and other files have their own list", async () => {
  await expectTexts(card(ada, "cut.svs").locator(".chip:visible, .bad"), ["Cannot be shown", CUT]);
  await card(ada, "cut.svs").getByRole("link").press("Enter");
  await ada.locator(".problem").getByText(CUT).waitFor();
  await ada.goBack();
  await follow(ada, "Other files");
  await expectCards(shown(ada), "letter.txt");
  await expectTexts(card(ada, "letter.txt").locator(".chip:visible"), ["Not a slide"]);
});

test("a colleague sees the slides arrive, with stains and without copies or actions", async () => {
  await caseRow(ben, "S26-1202").getByText("H&E, Ki-67").waitFor();
  await follow(ben, "S26-1202");
  await expectCards(shown(ben), "B2 H&E", "B10 Ki-67");
  await expectTexts(shown(ben).locator(".card .chip:visible"), ["Unseen", "Unseen"]);
  assert.equal(await ben.getByRole("button", { name: /^Actions/ }).count(), 0);
});

test("cases are filtered by words, person, local day, state and unread", async () => {
  await follow(ben, "Cases");
  await ben.getByLabel("Select S26-12", { exact: true }).check();
  await chooseFor(ben, "State of S26-12", "In progress");
  await follow(ben, "S26-12");
  await press(ben, "Mark as read");
  await ben.getByText("Mark as unread").waitFor();
  await ben.goBack();
  await press(ben, "Filters");
  await filter(ben, "Search").fill("PUNCH");
  await expectCases(ben, "S26-12");
  await filter(ben, "Search").fill("");
  await filter(ben, "Sender").fill("ada");
  await expectCases(ben, "S26-1202");
  const [request] = await Promise.all([ben.waitForRequest(/cases.*from=/), filter(ben, "Day").fill("2020-03-01")]);
  assert.match(decodeURIComponent(request.url()), /from=2020-02-29T15:00:00.000Z&before=2020-03-01T15:00:00.000Z/);
  await ben.getByText("No case matches.").waitFor();
  await filter(ben, "Day").fill(new Date((await stored(B2)).created_at).toLocaleDateString("sv", { timeZone: TIME_ZONE }));
  await expectCases(ben, "S26-1202");
  for (const name of ["Sender", "Day"]) await filter(ben, name).fill("");
  await filter(ben, "Show").selectOption("In progress");
  await expectCases(ben, "S26-12");
  await filter(ben, "Show").selectOption("Unread");
  await expectCases(ben, "S26-1202");
});

test("files that are dropped onto a case, or added with its button, go there and make it unread", async () => {
  await follow(ada, "Cases");
  const dataTransfer = await ada.evaluateHandle((bytes) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([Uint8Array.from(bytes)], "A1 PAS.svs"));
    return transfer;
  }, [...SLIDE]);
  await caseRow(ada, "S26-12").dispatchEvent("dragenter", { dataTransfer });
  assert.equal(await ada.locator(".drop").innerText(), "Drop to add to S26-12");
  await caseRow(ada, "S26-12").dispatchEvent("drop", { dataTransfer });
  await ada.getByText("1 file arrived.").waitFor();
  chosen = { "S26-1202 request.txt": Buffer.from("Please examine") };
  await follow(ada, "S26-12");
  await press(ada, "Add files");
  await ada.getByRole("dialog").getByText("S26-1202 (file or folder name)").waitFor();
  await submit(ada);
  await summary().getByText("gives another case").waitFor();
  await press(summary(), "Close");
  await expectCards(shown(ada), "A1 PAS", "S26-1202 request.txt");
  await screenshot(ada, "71-case");
  await assertAccessible(ada);
  await expectCases(ben, "S26-12", "S26-1202");
});

test("the home page fits a tablet and a phone", async () => {
  await filter(ben, "Show").selectOption("All cases");
  for (const [name, width] of Object.entries({ phone: 360, tablet: 820, desktop: DESKTOP.width })) {
    await ben.setViewportSize({ ...DESKTOP, width });
    assert.equal(await ben.locator(".library").evaluate((element) => element.scrollWidth - element.clientWidth), 0);
    await screenshot(ben, `72-cases-${name}`);
  }
});

test("next and previous stay within the case, in natural order", async () => {
  const prepared = ben.waitForResponse((response) => response.url().includes("preview=true") && response.ok());
  await follow(ben, B2);
  await ben.getByText("1 of 2").waitFor();
  const next = /m-[0-9a-z]+/.exec((await prepared).url())?.[0];
  for (const [key, name] of [["[", "B2 H&E"], ["]", "B10 Ki-67"], ["]", "B10 Ki-67"]] as const) {
    await ben.keyboard.press(key);
    assert.equal(await ben.locator(".list [aria-current] .card-name").innerText(), name);
  }
  await waitForTissue(ben, CANVAS, 0.02);
  assert.ok(ben.url().includes(`/view/${next}`), "the next slide was made ready");
  await screenshot(ben, "73-slide-in-case");
  await assertAccessible(ben);
  await press(ben, "Previous slide");
  await expectTexts(ben.locator(".list [aria-current] .card-name"), ["B2 H&E"]);
});

test("a slide that goes to the trash is closed for all who view it, and comes back with undo", async () => {
  await follow(ada, "All slides");
  await card(ada, B2).getByRole("link").press("Enter");
  await act(ada, B2, "Delete");
  await press(ada.getByRole("dialog", { name: `Delete ${B2}?` }), "Delete");
  for (const page of [ada, ben]) await page.getByRole("heading", { name: "This slide has been deleted" }).waitFor();
  await ada.getByRole("link", { name: "Open the trash" }).waitFor();
  // An earlier notice may still be there.
  await press(ada.locator(".notice", { hasText: "trash" }), "Undo");
  for (const page of [ada, ben]) await page.locator(".scale-bar").waitFor();
  await ada.goBack();
});

test("a slide is renamed and moved, with undo", async () => {
  await act(ada, "scan.svs", "Rename");
  await submit(ada, { Name: "A2 CD3.svs" });
  await expectTexts(card(ada, "A2 CD3.svs").locator(".stain"), ["CD3"]);
  await ada.keyboard.press("Enter"); // Undo has the focus.
  await act(ada, "scan.svs", "Move to a case");
  await submit(ada, { "Find a case": "skin" }, "none is chosen");
  await expectTexts(ada.locator("dialog[open] option"), ["S26-12 · Skin, punch"]);
  await screenshot(ada, "74-move");
  await assertAccessible(ada);
  await submit(ada, { Case: "S26-12 · Skin, punch" });
  assert.equal((await stored("scan.svs")).case, skin);
  await press(ada.locator(".notice", { hasText: "scan.svs" }), "Undo");
  await until(async () => (await stored("scan.svs")).case === undefined);
});

test("the trash restores a file, or deletes it for good", async () => {
  const { id } = await stored("cut.svs");
  for (const name of ["cut.svs", "scan.svs"]) {
    await act(ada, name, "Delete");
    await submit(ada);
    await card(ada, name).waitFor({ state: "detached" });
  }
  await follow(ada, "Trash");
  await row(ada, "cut.svs").waitFor();
  await screenshot(ada, "75-trash");
  await row(ada, "scan.svs").getByRole("button", { name: /^Undo/ }).click();
  await row(ada, "scan.svs").waitFor({ state: "detached" });
  await row(ada, "cut.svs").getByRole("button", { name: /^Delete for good/ }).click();
  await submit(ada);
  await ada.getByText("The trash has nothing that you may restore.").waitFor();
  await stored("scan.svs");
  await assert.rejects(cluster.call("POST", `/v1/materials/${id}/restore`), /gone|not_found/);
});

test("the uploader sets a file's expiry, and only an administrator its copies", async () => {
  await follow(ada, "All slides");
  await press(ada, "Actions: scan.svs");
  await expectTexts(ada.locator(".action-list button"), ["Rename", "Move to a case", "Set expiry", "Delete"]);
  await press(ada, "Set expiry");
  await submit(ada, { Expiry: "Its own", "Days from now": "3", "Days without use": "1,5" });
  await card(ada, "scan.svs").getByText("expires in 3 days").waitFor();
  const admin = await visit(browser, `${cluster.server}/slides?token=${cluster.token}`);
  await act(admin, "scan.svs", "Set number of copies");
  await submit(admin, { "Number of copies": "3" });
  await filter(admin, "Sort by").selectOption("Sender");
  await expectTexts(shown(admin).locator(".card-name").first(), ["slide.svs"]);
  await admin.close();
  const { idle_s: idleS, population } = await stored("scan.svs");
  assert.deepEqual([idleS, population], [129_600, 3]);
});

test("the server sorts, pages and searches slides, without the outputs of runs", async () => {
  const { id } = await cluster.call<Run>("POST", "/v1/runs", { pipeline: "tissue", inputs: [(await stored(B2)).id] });
  await until(async () => (await cluster.call<Run>("GET", `/v1/runs/${id}`)).state === "done");
  await press(ben, "Results");
  await ben.locator(".list .slide-link").first().waitFor();
  assert.doesNotMatch(await ben.locator(".list ul").innerText(), /scan\.svs/);
  await press(ben, "Slides");
  await ben.getByLabel("Search the list").fill("ki67");
  await expectTexts(ben.locator(".list .slide-name"), [B10]);
  await act(ada, B2, "Delete");
  const { outputs } = await cluster.call<Run>("GET", `/v1/runs/${id}`);
  await ada.getByText(`${outputs.length} results will go with it.`).waitFor();
  await screenshot(ada, "76-results-go-with-it");
  await press(ada.getByRole("dialog"), "Cancel");
  await filter(ada, "Sort by").selectOption("Name");
  await expectCards(shown(ada), "A1 PAS.svs", "S26-12 conflict.svs", B2, B10, "scan.svs");
  await filter(ada, "Sort by").selectOption("Case");
  await expectCards(shown(ada), "S26-12 conflict.svs", "scan.svs", "A1 PAS.svs", B2, B10);
  await Promise.all(Array.from({ length: 45 }, (_, at) => cluster.call("POST", "/v1/materials", { name: `new ${at}.tif`, size: 1, case: skin })));
  await filter(ada, "Sort by").selectOption("Newest first");
  await shown(ada).locator("[aria-busy=false] + *").getByText("1–48 of 50").waitFor();
  await press(ada, "Next page");
  await expectCards(shown(ada), B2, B10);
  await follow(ada, "Trash");
  await ada.goBack();
  await shown(ada).getByText("49–50 of 50").waitFor();
  await filter(ada, "Search").fill("KI67 ada");
  await expectCards(shown(ada), B10);
});

test("an interrupted upload resumes into its case from the home page", async () => {
  await ben.goto(`${cluster.server}/cases/${colon}`);
  const drop = (): Promise<void> =>
    shown(ben).locator(".thumb").first().evaluate(() => {
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File(["Report"], "report.txt", { lastModified: 1 }));
      document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
    });
  // Also through the relay, which the page tries after a failure.
  const uploads = "**/v1/uploads/*";
  await ben.route(uploads, (route) => route.abort());
  const [request] = await Promise.all([ben.waitForRequest(uploads), drop()]);
  await press(ben, "Pause: report.txt");
  await ben.goto(cluster.server);
  await ben.unroute(uploads);
  await ben.locator("[data-state=interrupted]").waitFor();
  await screenshot(ben, "76-interrupted");
  await drop();
  await ben.getByText("1 file arrived").waitFor();
  const report = await stored("report.txt");
  assert.deepEqual([report.id, report.case], [request.url().split("/").at(-1), colon]);
});

test("only the team's administrator deletes a case, after typing its number", async () => {
  await Promise.all([ada, ben].map((page) => page.goto(`${cluster.server}/cases/${colon}`)));
  await expectTexts(shown(ben).locator(".case-controls button:visible"), ["Mark as read", "Consultation link", "Expected slides", "Add files"]);
  await press(ada, "Delete case");
  await submit(ada, { "Type the case number": "S26-12" }, "does not match");
  await submit(ada, { "Type the case number": "S26-1202" });
  await expectCases(ada, "S26-12");
  await ben.reload();
  await ben.getByText("This case does not exist any more").waitFor();
});

test("no script errors occurred", () => {
  assert.deepEqual(scriptErrors, []);
});
