// Browser tests of deleting, undoing and expiry. Ada writes to the spaces, and administers her teams.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import type { Case, Deletion, Material, Run, SentConsultation, Team, User } from "../../app/api/generated.ts";
import type { Page as ListPage } from "../../app/api/types.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, follow, press, row, scriptErrors, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { eventually, until } from "./waiting.ts";

const NAMES = ["a.svs", "b.svs", "c.svs", "d.svs"];
/** Far less than the 30 s after which a list of a space loads again by itself. */
const AT_ONCE_MS = 10_000;

const cluster = new AuthCluster({ MICROTOME_CLUSTER_POPULATION: "1" });
let browser: Browser;
let page: Page;
let ada: string;
let slidesMade = 0;

const dialog = (): Locator => page.locator("dialog[open]").last();
const notice = (text: string): Locator => page.locator(".notice", { hasText: text });
const material = (id: string): Promise<Material> => cluster.call("GET", `/v1/materials/${id}`);

/** Each has other bytes. */
function newSlide(): Buffer {
  slidesMade += 1;
  return makeTiff({ isTissue: isInL, mpp: 0.5 + slidesMade / 1000 });
}

async function addSpace(name: string, settings: object = {}): Promise<void> {
  await cluster.call("PUT", `/v1/spaces/${name}`, { members: { [`user:${ada}`]: "manager" } });
  await cluster.call("PATCH", `/v1/spaces/${name}`, settings);
}

async function addSlides(space: string, names = NAMES): Promise<string[]> {
  const ids: string[] = [];
  for (const name of names) ids.push(await cluster.put(name, newSlide(), "--space", space, "--path", `mice/${name}`));
  return ids;
}

async function addCase(name: string): Promise<Case> {
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: `Team of ${name}`, administrator: ada });
  return cluster.call("POST", "/v1/cases", { team: team.id, name });
}

async function deletionsIn(space: string): Promise<Deletion[]> {
  return (await cluster.call<ListPage<Deletion>>("GET", `/v1/deletions?space=${space}`)).items;
}

/** Ticks slides in the open list of a space, and opens the dialog. */
async function askToDelete(names: string[]): Promise<void> {
  for (const name of names) await page.getByLabel(`Select ${name}`).check();
  await press(page, "More for the selected");
  await press(dialog(), "Delete");
  await page.getByRole("dialog", { name: /^Delete/ }).waitFor();
}

async function deleteIn(space: string, names: string[]): Promise<void> {
  await page.goto(`${cluster.server}/spaces/${space}/mice/`);
  await askToDelete(names);
  await submit(page);
}

async function deleteCase({ id, name }: Case): Promise<void> {
  await page.goto(`${cluster.server}/cases/${id}`);
  await press(page, "Delete case");
  await submit(page, { "Type the case number": name });
}

function act(within: Locator, label: string): Promise<void> {
  return within.getByRole("button", { name: new RegExp(`^${label}:`), disabled: false }).press("Enter");
}

async function expectSlides(number: number): Promise<void> {
  await page.getByText(`${number} slides`, { exact: true }).waitFor({ timeout: AT_ONCE_MS });
}

before(async () => {
  browser = await launchBrowser();
  await cluster.start(newSlide());
  ada = (await cluster.call<User>("POST", "/v1/users", { name: "ada", password: PASSWORD })).id;
  page = await visit(browser, cluster.server, "ada");
});

after(async () => {
  await browser?.close();
  await cluster.stop();
  assert.deepEqual(scriptErrors, []);
});

test("four analysed slides return with their results, and with one true message", async () => {
  await addSpace("analysed");
  const slides = await addSlides("analysed");
  const results: string[] = [];
  for (const slide of slides) {
    const { id } = await cluster.call<Run>("POST", "/v1/runs", { pipeline: "tissue", inputs: [slide] });
    await until(async () => (await cluster.call<Run>("GET", `/v1/runs/${id}`)).state === "done");
    results.push(...(await cluster.call<Run>("GET", `/v1/runs/${id}`)).outputs.map((output) => output.material));
  }
  await deleteIn("analysed", NAMES);
  await notice("4 files were moved to the trash.").waitFor();
  await assert.rejects(material(results[0] ?? ""), /not_found/);
  await page.goto(`${cluster.server}/trash`);
  await act(row(page, "4 files in analysed"), "Undo");
  await page.getByText("The trash has nothing that you may restore.").waitFor();
  await notice("4 files restored.").waitFor();
  assert.equal(await page.locator(".notice, dialog").count(), 1);
  for (const id of [...slides, ...results]) assert.equal((await material(id)).state, "ready");
});

test("cancelling the dialog keeps the ticks", async () => {
  await addSpace("study");
  await addSlides("study");
  await page.goto(`${cluster.server}/spaces/study/mice/`);
  await askToDelete(["a.svs", "b.svs"]);
  await dialog().getByText("go to the trash, and are deleted for good 14 days later").waitFor();
  await screenshot(page, "93-delete");
  await assertAccessible(page);
  await press(dialog(), "Cancel");
  await dialog().waitFor({ state: "detached" });
  // Without ticks there would be no menu to ask again.
  await askToDelete([]);
  assert.equal(await page.locator(".tick-box input:checked").count(), 2);
  assert.deepEqual(await deletionsIn("study"), []);
});

test("slides return to the list of their space at once", async () => {
  await submit(page);
  await expectSlides(2);
  assert.equal(await page.locator(".ticked-bar").count(), 0);
  await press(notice("2 files were moved to the trash."), "Undo");
  await expectSlides(4);
});

test("one slide and several are in one list with their paths, which a space leads to", async () => {
  await deleteIn("analysed", ["a.svs"]);
  await deleteIn("study", ["a.svs"]);
  await deleteIn("study", ["b.svs", "c.svs", "d.svs"]);
  await press(page, "More");
  await press(dialog(), "Trash");
  await row(page, "1 file in study").getByText("mice/a.svs").waitFor();
  assert.match(await row(page, "3 files in study").innerText(), /mice\/b\.svs\s+mice\/c\.svs\s+mice\/d\.svs/);
  assert.equal(await page.locator("tbody tr").count(), 2);
  const days = (await deletionsIn("study")).map(({ at, until }) => (Date.parse(until) - Date.parse(at)) / 86_400_000);
  assert.deepEqual(days.map(Math.round), [14, 14]);
  await follow(page, "Show all places");
  await row(page, "1 file in analysed").waitFor();
  assert.equal(await page.locator(".file-card").count(), 0);
});

test("single files of a deletion are restored, deleted for good, or found by name", async () => {
  await act(row(page, "3 files in study"), "Show files");
  await row(page, "study/mice/d.svs").waitFor();
  await screenshot(page, "94-files-of-a-deletion");
  await assertAccessible(page);
  await act(row(page, "study/mice/b.svs"), "Restore");
  await row(page, "study/mice/b.svs").waitFor({ state: "detached" });
  await act(row(page, "study/mice/c.svs"), "Delete for good");
  await press(page.getByRole("dialog", { name: "Delete study/mice/c.svs for good?" }), "Delete for good");
  await row(page, "study/mice/c.svs").waitFor({ state: "detached" });
  await press(dialog(), "Close");
  await page.getByLabel("Find a file").fill("d.svs");
  await act(row(page, "study/mice/d.svs"), "Restore");
  await page.getByText("No matches.").waitFor();
  const { items } = await cluster.call<ListPage<{ key: string }>>("GET", "/v1/spaces/study/files");
  assert.deepEqual(
    items.map(({ key }) => key),
    ["mice/b.svs", "mice/d.svs"],
  );
});

test("all four files whose paths are taken return, and are named", async () => {
  await addSpace("taken");
  const earlier = await addSlides("taken");
  await deleteIn("taken", NAMES);
  await notice("4 files were moved to the trash.").waitFor();
  await addSlides("taken");
  await page.goto(`${cluster.server}/trash?space=taken`);
  await act(row(page, "4 files in taken"), "Undo");
  const remarks = await page.getByRole("dialog", { name: "Please note" }).innerText();
  for (const name of NAMES) assert.ok(remarks.includes(`mice/${name}`), remarks);
  for (const id of earlier) assert.ok(remarks.includes((await material(id)).key ?? id), remarks);
});

test("a held slide is named, and does not stop the others", async () => {
  await addSpace("held");
  const [held] = await addSlides("held", ["a.svs", "b.svs"]);
  await cluster.call("PATCH", `/v1/materials/${held}/hold`, { legal_hold: "Claim 17" });
  await deleteIn("held", ["a.svs", "b.svs"]);
  assert.match(await page.getByRole("dialog", { name: "Not deleted: 1 file" }).innerText(), /held\/mice\/a\.svs.*hold/);
  await notice("b.svs was moved to the trash.").waitFor();
});

test("in a space that skips the trash, the dialog says that it is final", async () => {
  await addSpace("scratch", { skips_trash: true });
  await addSlides("scratch", ["a.svs"]);
  await page.goto(`${cluster.server}/spaces/scratch/mice/`);
  await askToDelete(["a.svs"]);
  await dialog().getByText("This is final, because the space scratch skips the trash.").waitFor();
  await screenshot(page, "95-delete-for-good");
  await press(dialog(), "Delete for good");
  await notice("a.svs was deleted for good.").waitFor();
  assert.equal(await page.getByRole("button", { name: "Undo" }).count(), 0);
});

test("a case returns with its consultation, and the message names it", async () => {
  const consulted = await addCase("S26-1");
  await cluster.put("S26-1 A1.svs", newSlide(), "--case", consulted.id);
  const path = `/v1/cases/${consulted.id}/consultations`;
  await cluster.call("POST", path, { expires_in_s: 600, label: "Dr Weber", question: "Melanoma?" });
  const sent = await cluster.call<SentConsultation[]>("GET", path);
  await deleteCase(consulted);
  await until(async () => {
    const { items } = await cluster.call<ListPage<Deletion>>("GET", "/v1/deletions");
    return items.some((deletion) => deletion.case === consulted.id && deletion.files === 1);
  });
  await press(notice("The case S26-1 was moved to the trash."), "Undo");
  await notice("The case S26-1 was restored.").waitFor();
  assert.deepEqual(await cluster.call("GET", path), sent);
  await page.goto(`${cluster.server}/cases/${consulted.id}`);
  await page.getByText("Dr Weber").waitFor();
});

test("a team stays while the trash has its last case, which returns by name although it is empty", async () => {
  const empty = await addCase("S26-2");
  await deleteCase(empty);
  await page.goto(`${cluster.server}/manage/teams/${empty.team}`);
  await press(page, "Delete");
  await submit(page, {}, /That did not work.*trash/);
  await page.goto(`${cluster.server}/trash`);
  await act(row(page, "The case S26-2"), "Undo");
  await notice("The case S26-2 was restored.").waitFor();
  assert.equal((await cluster.call<Case>("GET", `/v1/cases/${empty.id}`)).team, empty.team);
});

test("a file gets an expiry of its own, and follows its space again", async () => {
  await addSpace("brief", { expires_in_s: 30 * 86_400 });
  const [id = ""] = await addSlides("brief", ["brief.svs"]);
  const openDialog = async (): Promise<void> => {
    await page.goto(`${cluster.server}/slides?q=brief`);
    await press(page, "Actions: brief.svs");
    await press(dialog(), "Set expiry");
    await dialog().getByText("Expired files go to the trash, and are deleted for good 14 days later").waitFor();
  };
  await openDialog();
  await dialog().getByText("Files there expire after 30 days").waitFor();
  await screenshot(page, "96-expiry-of-the-place");
  await submit(page, { Expiry: "Its own", "Days from now": "" });
  const kept = await material(id);
  assert.deepEqual([kept.follows_place, kept.expires_at], [undefined, undefined]);
  await openDialog();
  await screenshot(page, "97-own-expiry");
  await assertAccessible(page);
  await submit(page, { Expiry: "That of the space brief" });
  await page.getByText("expires in 30 days").waitFor();
  assert.equal((await material(id)).follows_place, true);
});

test("an expired file is in the list, and returns", async () => {
  const [id = ""] = await addSlides("brief", ["expired.svs"]);
  await cluster.call("PATCH", `/v1/materials/${id}`, { expires_in_s: 1 });
  await page.goto(`${cluster.server}/trash`);
  await row(page, "1 expired file in brief").getByText("mice/expired.svs").waitFor();
  await screenshot(page, "98-deletions");
  await assertAccessible(page);
  await act(row(page, "1 expired file in brief"), "Undo");
  await notice("1 file restored.").waitFor();
});

test("the list says what gave way, and how far back the trash reaches", async () => {
  // The scenarios fill a cluster. Here only the answers are those of a full one.
  await page.route("**/v1/trash", (route) =>
    route.fulfill({ json: { keep_s: 14 * 86_400, reaches_back_to: "2026-03-01T03:00:00Z" } }),
  );
  const items = (await deletionsIn("study")).map((deletion) => ({ ...deletion, gave_way: 7 }));
  await page.route("**/v1/deletions?*", (route) => route.fulfill({ json: { items } }));
  await page.goto(`${cluster.server}/trash?space=study`);
  await page.getByText("the trash reaches back only to 1 Mar 2026, 12:00").waitFor();
  await row(page, "7 files deleted for good for lack of room").waitFor();
  await screenshot(page, "99-gave-way");
  await assertAccessible(page);
});

test("while names are hidden, the list has none", async () => {
  await page.keyboard.press("z");
  await eventually(async () => assert.doesNotMatch(await page.locator(".trash").innerText(), /study|mice/));
  await row(page, "1 file").waitFor();
});
