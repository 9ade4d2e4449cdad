// The page speaks for itself: names instead of ids, buttons that work, and no advice for a terminal.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Cluster, Material, Note, Run, Space, Team, User } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { Mailbox } from "./mailbox.ts";
import {
  assertAccessible,
  download,
  follow,
  press,
  row,
  scriptErrors,
  showSidebar,
  submit,
  visit,
} from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { eventually, until } from "./waiting.ts";

const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });
const PHONE = { width: 360, height: 740 };

const mailbox = new Mailbox();
const ids: Record<string, string> = {};
let cluster: AuthCluster;
let browser: Browser;
let admin: Page;
let teacher: Page;
let slide: string;
let secondNode: string;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({ ...(await mailbox.start()), MICROTOME_CLUSTER_POPULATION: "1" });
  cluster.configure(
    '[cluster]\nunreachable_after_ms = 2000\ndown_after_ms = 4000\n[alerts]\nto = ["ops@lab.example"]\n',
  );
  await cluster.start(SLIDE);
  for (const name of ["Tess", "Will", "Rita", "Olga"]) {
    const user = { name: name.toLowerCase(), display_name: `${name} <b>`, password: PASSWORD };
    ids[user.name] = (await cluster.call<User>("POST", "/v1/users", user)).id;
  }
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "Anatomy", administrator: "admin" });
  for (const name of ["tess", "will", "rita"]) {
    await cluster.call("PUT", `/v1/teams/${team.id}/members/${name}`, { role: "member" });
  }
  const members = { [`user:${ids.tess}`]: "manager", [`user:${ids.olga}`]: "writer" };
  await cluster.call("PUT", "/v1/spaces/course", { members });
  slide = await cluster.put(
    "a.tif",
    SLIDE,
    "--space",
    "course",
    "--path",
    "week 1/a.tif",
    "--attribute",
    "Group=treated",
  );
  admin = await visit(browser, `${cluster.server}/manage/users`, "admin");
  teacher = await visit(browser, `${cluster.server}/manage/spaces/course`, "tess");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  mailbox.stop();
});

async function assertInManual(path: string): Promise<void> {
  const address = new URL(path, cluster.server);
  const html = await (await fetch(address)).text();
  assert.ok(html.includes(address.hash ? `id="${address.hash.slice(1)}"` : "<h1"), address.href);
}

test("a space's manager adds colleagues by name, and sees their names", async () => {
  await press(teacher, "Add a user");
  await submit(teacher, { User: "nobody" }, "nobody in your teams");
  await submit(teacher, { User: "will", Role: "Can read and upload" });
  await press(teacher, "Add a user");
  await submit(teacher, { User: "Rita", Role: "Can read" });
  const { members } = await cluster.call<Space>("GET", "/v1/spaces/course");
  assert.equal(members?.[`user:${ids.rita}`], "reader");
  await teacher.reload();
  const expected = ["Olga <b>", "Rita <b>", "Tess <b>", "Will <b>"];
  const names = teacher.locator("td[data-title=Name]");
  await eventually(async () => assert.deepEqual((await names.allInnerTexts()).sort(), expected));
});

test("buttons that cannot work are left out", async () => {
  const advice = admin.getByRole("link", { name: "How to allow invitations" });
  assert.equal(await advice.getAttribute("href"), "/docs/manual/reference/logins.md#registration");
  assert.equal(await admin.getByRole("button", { name: "Invite" }).count(), 0);
  await admin.goto(`${cluster.server}/manage/coordinators`);
  await row(admin, "Leader").waitFor();
  assert.deepEqual(await admin.locator(".manage button").allInnerTexts(), ["Add a coordinator"]);
  await cluster.call("PUT", "/v1/spaces/inbox", { members: { [`user:${ids.tess}`]: "dropper" } });
  const refusal = teacher.waitForResponse((response) => response.status() === 403);
  await teacher.goto(`${cluster.server}/manage/spaces/inbox`);
  await refusal;
  await teacher.getByRole("heading", { name: "inbox" }).waitFor();
  assert.equal(await teacher.getByRole("button", { name: "S3 key pair" }).count(), 0);
});

test("a question on a mark goes to those who work in the space", async () => {
  const feature = { type: "Feature", geometry: { type: "Point", coordinates: [200, 200] }, properties: {} };
  await cluster.call("POST", `/v1/materials/${slide}/annotations`, { changes: [{ id: "mark", feature }] });
  await teacher.goto(`${cluster.server}/view/${slide}#annotation=mark`);
  const whom = teacher.getByLabel("Person to notify");
  const offered = ["Whom to ask?", "Olga <b>", "Will <b>", "Notify nobody"];
  await eventually(async () => assert.deepEqual(await whom.locator("option").allTextContents(), offered));
  await teacher.getByLabel("Ask a colleague").fill("Is this a fold?");
  await whom.selectOption("Olga <b>");
  await assertAccessible(teacher);
  await press(teacher, "Send");
  await teacher.locator(".note", { hasText: "to Olga <b>" }).waitFor();
  const [note] = await cluster.call<Note[]>("GET", `/v1/materials/${slide}/notes`);
  assert.equal(note?.to?.id, ids.olga);

  const olga = await visit(browser, `${cluster.server}/view/${slide}#annotation=mark`, "olga");
  await olga.getByLabel("Reply").waitFor();
  const hers = olga.getByLabel("Person to notify");
  assert.equal(await hers.inputValue(), ids.tess);
  const others = ["Tess <b>", "Will <b>", "Notify nobody"];
  await eventually(async () => assert.deepEqual(await hers.locator("option").allTextContents(), others));
  await olga.getByText("To type values here, ask to be made a manager").waitFor();
  await olga.context().close();
});

test("beside the slide, its attributes are unfolded, and runs say how they differ", async () => {
  for (const parameters of [{}, { dab_weak: 0.3 }]) {
    const { id } = await cluster.call<Run>("POST", "/v1/runs", { pipeline: "ihc", inputs: [slide], parameters });
    await until(async () => (await cluster.call<Run>("GET", `/v1/runs/${id}`)).state === "done");
  }
  await admin.goto(`${cluster.server}/view/${slide}`);
  await showSidebar(admin, "Details and analysis");
  await admin.locator(".side").getByText("treated").waitFor();
  const values = admin.locator(".run-settings dd");
  await eventually(async () => assert.deepEqual(await values.allInnerTexts(), ["0.3", "0.2"]));
  assert.match(await admin.locator(".run-settings dt").first().innerText(), /^Positive \(1\+\)/);
  await admin.locator(".node", { hasText: "storage-1" }).waitFor();
  assert.doesNotMatch(await admin.locator(".side").innerText(), /CPU/);
  await admin.locator(".navigator").getByText("seen").waitFor();
  await assertAccessible(admin);
});

test("the analysis form asks for the thresholds in order, and names a slide's folder", async () => {
  await press(admin, "Other …");
  await admin.getByLabel("Pipeline", { exact: true }).selectOption("ihc");
  const fields = await admin.locator("[data-parameter^=dab_]").allInnerTexts();
  assert.deepEqual(fields.join().match(/\d\+/g), ["1+", "2+", "3+"]);
  await admin.locator(".picker-row", { hasText: "course / week 1" }).waitFor();
});

test("a slide of too many files for a browser leads to the manual", async () => {
  await admin.goto(`${cluster.server}/manage/nodes`);
  await admin.locator("input[type=file]").evaluate((input) => {
    const chosen = ["Slidedat.ini", ...Array(10_000).keys()].map((name) => {
      return Object.defineProperty(new File([], String(name)), "webkitRelativePath", { value: `scan/${name}` });
    });
    Object.defineProperty(input, "files", { value: chosen });
    input.dispatchEvent(new Event("change"));
  });
  await admin.getByText("scan has more than 10000 files").waitFor();
  const manual = admin.context().waitForEvent("page");
  await press(admin, "How to upload it");
  await (await manual).locator("#put").waitFor();
  await (await manual).close();
});

test("an error that names a command links to it", async () => {
  const remedy = "Ask an administrator to release it with 'microtome materials release'.";
  const json = { status: 409, code: "held", title: "The file is held", detail: "it has a hold", way_out: remedy };
  await admin.route("**/v1/admission-keys", (route) => route.fulfill({ status: 409, json }), { times: 1 });
  await admin.goto(`${cluster.server}/manage/nodes`);
  await press(admin, "Add a node");
  await submit(admin, {}, remedy);
  const address = await admin.getByRole("link", { name: "About this command" }).getAttribute("href");
  assert.equal(address, "/docs/manual/reference/commands.md#microtome-materials-release");
  await assertAccessible(admin);
});

test("the page's own texts name no command, and its links to the manual arrive", async () => {
  const files = readdirSync("app", { recursive: true, encoding: "utf8" }).filter((name) => /\.tsx?$/.test(name));
  const links = new Set<string>();
  for (const file of files) {
    const code = readFileSync(`app/${file}`, "utf8").replace(/^\s*(\/\/|\/?\*).*/gm, "");
    assert.doesNotMatch(code, /microtome [a-z]|cluster\.toml/, file);
    for (const [, page = ""] of code.matchAll(/"(?:\/docs\/manual\/reference\/)?([\w./-]+\.md[\w#-]*)"/g))
      links.add(page);
  }
  assert.ok(links.has("alerts.md#recipients"));
  for (const page of links) await assertInManual(`/docs/manual/reference/${page}`);
});

test("the top bar has no statistics, and fits a phone with a browser of 2023", async () => {
  await admin.goto(`${cluster.server}/manage/overview`);
  await admin.getByText("Nodes that respond").waitFor();
  assert.doesNotMatch(await admin.locator(".top-bar").innerText(), /\d (node|coordinator|file)/);

  // On a phone, an alert about the test machine's disk would hide the name for which the login waits.
  const phone = await visit(browser, cluster.server, "admin", { hasTouch: true, isMobile: true });
  await phone.goto("about:blank");
  await phone.setViewportSize(PHONE);
  await phone.addInitScript(() => {
    Reflect.deleteProperty(AbortSignal, "any");
    Reflect.deleteProperty(URL, "canParse");
  });
  const events = phone.waitForResponse((response) => response.url().includes("/v1/events") && response.ok());
  await phone.goto(`${cluster.server}/view/${slide}`);
  await events;
  await phone.locator(".scale-bar").waitFor();
  const viewButtons = phone.getByRole("toolbar", { name: "View" }).getByRole("button");
  assert.equal(await viewButtons.count(), 2, "more would cover the slide");
  let rightEdge = 0;
  for (const control of await phone.locator(".top-bar :is(a, button):not(nav *):visible").all()) {
    const box = await control.boundingBox();
    assert.ok(box && box.x >= rightEdge, await control.innerHTML());
    rightEdge = box.x + box.width;
  }
  assert.ok(rightEdge > 0 && rightEdge <= PHONE.width);
  await phone.context().close();
});

test("the overview has buttons and links where the server names commands and files", async () => {
  await row(admin, "No backup is on record").getByRole("button").waitFor();
  assert.doesNotMatch(await admin.locator(".manage").innerText(), /\.md\b|cluster backup|cluster test|\(n-\d\)/);
  for (const link of await admin.locator(".manage a[href^='/docs/']").all()) {
    await assertInManual((await link.getAttribute("href")) ?? "");
  }
  await assertAccessible(admin);
  await download(admin, "Download a backup");
  await row(admin, "No backup is on record").waitFor({ state: "detached" });
  await press(admin.locator(".board-head"), "Send a test message");
  await admin.getByRole("dialog").getByText("Sending to ops@lab.example works").waitFor();
  await admin.keyboard.press("Escape");
});

test("a node joins with the key from the page, which stays while the manual is read", async () => {
  await admin.goto(`${cluster.server}/manage/nodes`);
  await press(admin, "Add a node");
  await press(admin, "Create a key");
  const manual = admin.context().waitForEvent("page");
  await follow(admin, "How to start the node with it");
  await (await manual).locator("#add-a-node").waitFor();
  await (await manual).close();
  const key = await admin.getByRole("textbox", { name: "Admission key" }).inputValue();
  await assertAccessible(admin);
  await admin.keyboard.press("Escape");
  secondNode = await cluster.admitNode("storage-2", key);
  await row(admin, "storage-2").waitFor();
});

test("the loss of a node is told as one copy, then as repaired, and the node is removed beside its alert", async () => {
  await cluster.call("PATCH", `/v1/materials/${slide}`, { population: 2 });
  await until(async () => (await cluster.call<Material>("GET", `/v1/materials/${slide}`)).population_live === 2);
  await cluster.kill(secondNode);
  await admin.locator(".repair", { hasText: /files? ha(s|ve) one copy/ }).waitFor();
  await admin.locator(".health", { hasText: "one copy" }).waitFor();
  await screenshot(admin, "one-copy");
  await cluster.startNode("storage-3");
  await admin.goto(`${cluster.server}/manage/nodes`);
  await admin.getByText("Repaired: every file has all its copies").waitFor();
  assert.doesNotMatch(await row(admin, "storage-2").innerText(), /Repair starts/);
  await admin.goto(`${cluster.server}/manage/overview`);
  await admin.getByRole("button", { name: "Remove storage-2" }).first().click();
  await submit(admin);
  assert.equal((await cluster.call<Cluster>("GET", "/v1/cluster")).nodes, 2);
  assert.deepEqual(scriptErrors, []);
});
