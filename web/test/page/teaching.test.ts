// Browser tests of those who get slides and nothing else: a class with a link, readers under a policy, and people
// without a login in an open space.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Grant, LinkedSlides } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import {
  assertAccessible,
  CANVAS,
  follow,
  logIn,
  newTab,
  press,
  scriptErrors,
  showSidebar,
  submit,
  visit,
} from "./shared_steps.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { eventually } from "./waiting.ts";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
const PLAIN = makeTiff({ isTissue: isInL, mpp: 0.5 });
/** In the names of the folders, slides and report of the space `exam`, and in its mark. */
const SECRET = /melanoma|naevus|Lovelace/i;

const cluster = new AuthCluster();
let browser: Browser;
/** With a label and an overview. */
let labelled: Buffer;
const users = new Map<string, string>();

before(async () => {
  browser = await launchBrowser();
  labelled = smallSyntheticSlide();
  await cluster.start(PLAIN);
  for (const name of ["teacher", "ann", "ben"]) {
    const { id } = await cluster.call<{ id: string }>("POST", "/v1/users", { name, password: PASSWORD });
    users.set(name, `user:${id}`);
  }
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  assert.deepEqual(scriptErrors, []);
});

async function addSpace(name: string, roles: Record<string, string>, settings: object = {}): Promise<void> {
  const members = Object.fromEntries(Object.entries(roles).map(([user, role]) => [users.get(user), role]));
  await cluster.call("PUT", `/v1/spaces/${name}`, { members, ...settings });
}

/** The name at the end makes it a file of its own. */
function put(space: string, key: string, content: Uint8Array = PLAIN): Promise<string> {
  const bytes = Buffer.concat([content, Buffer.from(space + key)]);
  return cluster.put(key.split("/").at(-1) ?? "", bytes, "--space", space, "--path", key);
}

function shownNames(page: Page): Promise<string[]> {
  return page.locator(".gallery .slide-name").allInnerTexts();
}

function expectNames(page: Page, names: string[]): Promise<void> {
  return eventually(async () => assert.deepEqual(await shownNames(page), names));
}

function slideLink(page: Page, name: string | RegExp) {
  return page.getByRole("main").getByRole("link", { name }).first();
}

async function waitForSlide(page: Page): Promise<void> {
  await page.locator(".scale-bar").first().waitFor();
  await waitForTissue(page, CANVAS, 0.02);
}

/** Collects the addresses that a browser asks for, and the JSON that it gets. */
function record(page: Page): string[] {
  const texts: string[] = [];
  page.context().on("response", (response) => {
    texts.push(response.url());
    if (!response.headers()["content-type"]?.includes("json")) return;
    // A page that is left drops its responses.
    response.text().then(
      (text) => texts.push(text),
      () => undefined,
    );
  });
  return texts;
}

async function assertOnlyTissue(page: Page): Promise<void> {
  await showSidebar(page, "Details and analysis");
  await page.getByRole("heading", { name: "Slide", exact: true }).waitFor();
  assert.equal(await page.locator("[data-image]").count(), 0);
  assert.deepEqual(await page.locator("aside h2").allTextContents(), ["Slide"]);
}

test("a teacher gives a class a link without labels, and a student opens it on a phone", async () => {
  await addSpace("course", { teacher: "manager" });
  const first = await put("course", "liver/M2 liver.svs", labelled);
  for (const key of ["liver/M10 liver.svs", "skin/Nævus 100% #1.svs"]) await put("course", key);
  await put("course", "answers/key.txt", Buffer.from("1: steatosis"));
  const teacher = await visit(browser, `${cluster.server}/view/${first}`, "teacher");
  await showSidebar(teacher, "Details and analysis");
  await teacher.locator("[data-image=label] canvas").waitFor();
  await teacher.goto(`${cluster.server}/manage/spaces/course`);
  await press(teacher, "Share the files");
  await submit(teacher, { "Purpose (optional)": "Class", Hide: "Label and macro image", "Valid for": "120" });
  const link = await teacher.locator("dialog input[readonly]").inputValue();

  const phone = await visit(browser, link, undefined, PHONE);
  await expectNames(phone, ["M2 liver.svs", "M10 liver.svs", "Nævus 100% #1.svs"]);
  await eventually(async () => assert.equal(await phone.locator("main .thumb img").count(), 3));
  assert.doesNotMatch(await phone.locator("body").innerText(), /answers|course/);
  const box = await slideLink(phone, "M2 liver").boundingBox();
  assert.ok(box && box.y < PHONE.viewport.height / 3, "the slides come first");
  assert.equal(await phone.evaluate(() => document.documentElement.scrollWidth), PHONE.viewport.width);
  await assertAccessible(phone);
  await screenshot(phone, "90-class-on-a-phone");

  await phone.getByRole("searchbox").fill("LIVER m1 ");
  await expectNames(phone, ["M10 liver.svs"]);
  await phone.getByRole("searchbox").fill("");
  await phone.getByRole("button", { name: "Folders", exact: true }).tap();
  await phone.getByRole("navigation", { name: "Folders" }).getByRole("link", { name: "liver 2" }).tap();
  await expectNames(phone, ["M2 liver.svs", "M10 liver.svs"]);
  await slideLink(phone, "M2 liver").tap();
  await waitForSlide(phone);
  await assertAccessible(phone);
  await assertOnlyTissue(phone);
  await phone.reload();
  await phone.getByRole("button", { name: "Next slide" }).tap();
  await phone.getByText("2 of 2").waitFor();
  await waitForSlide(phone);

  const classmate = await visit(browser, phone.url());
  await waitForSlide(classmate);
  assert.match(await classmate.title(), /^M10 liver/);
  await follow(classmate, "Back to the gallery");
  await slideLink(classmate, "Nævus").click();
  await waitForSlide(classmate);
  await assertAccessible(classmate);
  await classmate.context().close();

  await phone.goBack();
  await phone.goBack();
  await put("course", "liver/M3 liver.svs");
  await expectNames(phone, ["M2 liver.svs", "M3 liver.svs", "M10 liver.svs"]);

  // Java's programs ask for HTML too.
  const index = await fetch(link, { headers: { Accept: "text/html, image/gif, */*; q=.2" } });
  assert.match(await index.text(), /<title>Index of \/<\/title>/);

  await teacher.goto(`${cluster.server}/manage/shares`);
  await press(teacher, "Revoke: Class");
  await submit(teacher, {});
  await phone.getByRole("heading", { name: "This link does not work" }).waitFor();
  await phone.goto(link);
  await phone.getByRole("heading", { name: "This link does not work" }).waitFor();
  assert.equal(await phone.locator("img, canvas").count(), 0);
  await assertAccessible(phone);
  for (const page of [teacher, phone]) await page.context().close();
});

test("a reader from whom names are hidden browses and views, and no answer has a name", async () => {
  await addSpace("exam", { ann: "reader", ben: "reader" }, { hide: "identifiers" });
  const sent = await put("exam", "melanoma/Lovelace 1.svs", labelled);
  const other = await put("exam", "naevus/Lovelace 2.svs");
  await put("exam", "Lovelace.txt", Buffer.from("melanoma"));
  const feature = { type: "Feature", geometry: { type: "Point", coordinates: [9, 9] }, properties: { name: "naevus" } };
  await cluster.call("POST", `/v1/materials/${sent}/annotations`, { changes: [{ id: "answer", feature }] });

  const ann = await visit(browser, cluster.server);
  const received = record(ann);
  await logIn(ann, "ann");
  await ann.getByText("2 slides, without labels and names").waitFor();
  const names = await shownNames(ann);
  assert.match(names.join(), /^Slide [0-9A-F]{6},Slide [0-9A-F]{6}$/);
  await assertAccessible(ann);
  await ann.getByRole("searchbox").fill("melanoma");
  await ann.getByText("No matches.").waitFor();
  await ann.getByRole("searchbox").fill("");
  await slideLink(ann, /^Slide/).click();
  await waitForSlide(ann);
  assert.doesNotMatch(received.join("\n"), new RegExp(`${sent}|${other}`));

  await ann.goto(`${cluster.server}/view/${sent}#x=2000&y=1500&zoom=1`);
  await ann.waitForURL(/\/view\/m-[0-9a-f]{16}\?space=exam#x=2000&y=1500/);
  await ann.locator(".scale-bar").first().waitFor();
  await assertOnlyTissue(ann);
  const telling = [...received, await ann.content()].filter((text) => SECRET.test(text));
  assert.deepEqual(telling, []);

  // Classmates can pass an address on.
  const ben = await visit(browser, ann.url(), "ben");
  await ben.locator(".scale-bar").first().waitFor();
  await eventually(async () => assert.equal(await ben.title(), await ann.title()));
  await follow(ben, "Back to the gallery");
  await expectNames(ben, names);
  await follow(ben, "All spaces");
  await ben.getByRole("navigation", { name: "Sections" }).waitFor();
  await ben.context().close();

  // All tabs of a login share one link, which ends with the login.
  const tab = await newTab(ann, `${cluster.server}/spaces/exam`);
  await expectNames(tab, names);
  const { items } = await cluster.call<{ items: Grant[] }>("GET", "/v1/grants");
  assert.equal(items.filter(({ parent, label }) => parent === "ann" && label === "Reading in the browser").length, 1);
  const files = await tab.getByRole("link", { name: "Files to download" }).getAttribute("href");
  assert.equal((await fetch(cluster.server + files)).status, 200);
  await press(tab, "Log out");
  await eventually(async () => assert.equal((await fetch(cluster.server + files)).status, 403));
  await ann.getByRole("heading", { name: "Log in" }).waitFor();
  await ann.context().close();
});

test("an open page follows the policy, and a writer under one can still upload", async () => {
  await addSpace("study", { ann: "reader", ben: "writer" }, { hide_from: { [users.get("ben") ?? ""]: "label" } });
  await cluster.call("PATCH", "/v1/spaces/study", { hide: "label" });
  const slide = await put("study", "Lovelace.svs");

  const ben = await visit(browser, `${cluster.server}/spaces/study`, "ben");
  await press(ben, "View the slides");
  await expectNames(ben, ["Lovelace.svs"]);
  await press(ben, "Upload");
  await ben.getByRole("button", { name: /^Upload/ }).waitFor();
  await ben.getByRole("button", { name: "View the slides" }).waitFor();
  await ben.context().close();

  const ann = await visit(browser, `${cluster.server}/spaces/study`, "ann");
  await expectNames(ann, ["Lovelace.svs"]);
  await cluster.call("PATCH", "/v1/spaces/study", { hide: "identifiers" });
  await ann.getByText("1 slide, without labels and names").waitFor();
  assert.doesNotMatch(await ann.content(), SECRET);
  await cluster.call("PATCH", "/v1/spaces/study", { hide: "nothing" });
  await ann.locator(`a[href^="/view/${slide}"]`).first().waitFor();
  await ann.getByRole("navigation", { name: "Sections" }).waitFor();
  await ann.context().close();
});

test("a space that is open to everybody is browsed without a login, until it hides something", async () => {
  await addSpace("atlas", {}, { visibility: "anonymous" });
  const slide = await put("atlas", "skin.svs");
  await put("atlas", "notes.txt", Buffer.from("No slide"));
  const page = await visit(browser, `${cluster.server}/spaces/atlas`);
  await expectNames(page, ["skin.svs"]);
  await page.locator("main .thumb img").waitFor();
  await assertAccessible(page);
  await press(page, "Log in");
  await logIn(page, "ann");
  await page.getByRole("navigation", { name: "Sections" }).waitFor();
  await page.context().close();

  const stranger = await visit(browser, `${cluster.server}/view/${cluster.material}`);
  await stranger.getByRole("heading", { name: "Log in" }).waitFor();
  await stranger.goto(`${cluster.server}/view/${slide}`);
  await waitForSlide(stranger);
  await cluster.call("PATCH", "/v1/spaces/atlas", { hide: "label" });
  await stranger.getByRole("heading", { name: "Log in" }).waitFor();
  await stranger.context().close();
});

test("the list of a link goes on after a cursor, and ends without naming a hidden file", async () => {
  await addSpace("many", {});
  const target = { space: "many" };
  await put("many", "a.svs");
  const { path } = await cluster.call<{ path: string }>("POST", "/v1/shares", {
    target,
    hide: "label",
    expires_in_s: 600,
  });
  await put("many", "b.svs");
  await put("many", "c Lovelace.txt", Buffer.from("No slide"));
  const list = (cursor?: string): Promise<LinkedSlides> =>
    cluster.call("POST", "/v1/link/slides", { key: path.split("/")[2], cursor });
  const paths = async (cursor?: string): Promise<string[]> => (await list(cursor)).items.map((slide) => slide.path);
  await eventually(async () => assert.deepEqual(await paths(), ["a.svs", "b.svs"]));
  assert.deepEqual(await paths("a.svs"), ["b.svs"]);
  assert.deepEqual(await list("b.svs"), { items: [], annotations: false });
  await assert.rejects(list("x".repeat(5_000)), /cursor/);
});

test("the gallery of a link has more slides than one answer of the server holds", async () => {
  const folder = join(cluster.folder, "atlas of many");
  mkdirSync(folder);
  for (let nth = 1; nth <= 1_005; nth += 1) {
    writeFileSync(join(folder, `${nth}.tif`), Buffer.concat([PLAIN, Buffer.from(String(nth))]));
  }
  await addSpace("large", {});
  const share = { target: { space: "large" }, hide: "label", expires_in_s: 600 };
  await cluster.longCommand("put", folder, "--space", "large", "--population", "1", "--wait");
  const { path } = await cluster.call<{ path: string }>("POST", "/v1/shares", share);
  const page = await visit(browser, cluster.server + path);
  const count = page.locator(".visit-status [role=status]");
  await eventually(async () => assert.match(await count.innerText(), /^1.005 slides$/));
  assert.deepEqual((await shownNames(page)).slice(0, 3), ["1.tif", "2.tif", "3.tif"]);
  await page.locator(".list-scroller").evaluate((list) => list.scrollTo(0, list.scrollHeight));
  await eventually(async () => assert.equal((await shownNames(page)).at(-1), "1005.tif"));
  assert.ok((await shownNames(page)).length < 100);
  // The server sorts by bytes, so this one is in its second answer.
  await slideLink(page, "999.tif").click();
  await waitForSlide(page);
  await page.getByText(/^999 of 1.?005$/).waitFor();
  await page.context().close();
});
