// Browser tests of the Manage section, result tables and the header. Buttons and links are used by keyboard.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Batch, Run, Schedule } from "../../app/api/analysis_types.ts";
import type { AuditEntry, Case, Cluster, Material, Space, Team, User } from "../../app/api/generated.ts";
import { decodeText, parseCsv } from "../../app/ui/csv.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { Mailbox } from "./mailbox.ts";
import { assertAccessible, chooseFiles, DESKTOP, download, follow, press, row, scriptErrors, showSidebar, submit, TIME_ZONE, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { until } from "./waiting.ts";

const LONG_NAME = "Prof. Dr. Adelheid <b>Schmidt-Leutheusser</b> von Hohenzollern-Sigmaringen";
const mailbox = new Mailbox();
let cluster: AuthCluster;
let browser: Browser;
let admin: Page;
let ada: Page;

const list = async <T>(path: string): Promise<T[]> => (await cluster.call<{ items: T[] }>("GET", path)).items;
const readCsv = (path: string): string[][] => parseCsv(decodeText(readFileSync(path)));

async function open(page: Page, part: string): Promise<void> {
  if (!page.url().includes("/manage")) await follow(page, "Manage");
  await follow(page.getByRole("navigation", { name: "Manage" }), part);
}

async function act(page: Page, button: string, values: Record<string, string> = {}, error?: string | RegExp): Promise<void> {
  await press(page, button);
  await submit(page, values, error);
}

async function chooseForNode(node: string, action: string): Promise<void> {
  await press(admin, `Actions for ${node}`);
  await press(admin, action);
}

async function takeSecret(): Promise<string> {
  const secret = await admin.locator("dialog input[readonly]").inputValue();
  await admin.keyboard.press("Escape");
  return secret;
}

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({
    ...(await mailbox.start()),
    MICROTOME_MESSAGES_MAIL_DOMAINS: "lab.example",
    MICROTOME_CLUSTER_POPULATION: "1",
    MICROTOME_CLUSTER_NAME: "institute-of-pathology-of-the-university-hospital-north",
  });
  await cluster.start(smallSlide());
  admin = await visit(browser, `${cluster.server}/manage/users`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  mailbox.stop();
});

test("a user is created, edited, disabled and enabled", async () => {
  await act(admin, "New user", { Name: "admin", Password: PASSWORD }, "taken");
  await assertAccessible(admin);
  await screenshot(admin, "50-new-user");
  await submit(admin, { Name: "ada", Password: "a first password" });
  await act(admin, "Edit", { "E-mail address (optional)": "ada@lab.example" });
  await act(admin, "Set password", { "New password": PASSWORD });
  await admin.getByText("Links for resetting the password go to ada@lab.example").waitFor();
  await admin.keyboard.press("Escape");
  await act(admin, "Disable");
  const user = (await list<User>("/v1/users")).find(({ name }) => name === "ada");
  assert.deepEqual([user?.email, user?.disabled], ["ada@lab.example", true]);
  await press(admin, "Enable");
  await admin.getByText("Active", { exact: true }).waitFor();
  ada = await visit(browser, `${cluster.server}/manage`, "ada");
});

test("users change their own name, address and password", async () => {
  await act(ada, "Change display name", { "Display name (optional)": LONG_NAME });
  await ada.locator(".user-name", { hasText: LONG_NAME }).waitFor();
  await act(ada, "Change e-mail address", { "E-mail address (optional)": "adelheid@lab.example", "Current password": PASSWORD });
  assert.equal((await list<User>("/v1/users")).find(({ name }) => name === "ada")?.email, "adelheid@lab.example");
  await act(ada, "Change e-mail address", { "E-mail address (optional)": "ada@lab.example", "Current password": PASSWORD });
  const password = "another horse battery";
  await act(ada, "Change password", { "Current password": "not this one", "New password": password, "New password again": password }, "wrong");
  await submit(ada, { "Current password": PASSWORD });
  await cluster.call("POST", "/v1/login", { name: "ada", password });
});

test("a service account's tokens work until they are revoked", async () => {
  const status = async (token: string): Promise<number> => (await fetch(`${cluster.server}/v1/me?token=${token}`)).status;
  await open(admin, "Users");
  await act(admin, "New service account", { Name: "scanner" });
  await act(admin, "New token", { Purpose: "room 1" });
  const first = await takeSecret();
  await act(admin, "New token", { Purpose: "room 2" });
  const second = await takeSecret();
  await act(admin, "Revoke: room 1");
  assert.deepEqual([await status(first), await status(second)], [403, 200]);
  await open(admin, "My account");
  await act(admin, "Revoke a token", { Token: second });
  assert.equal(await status(second), 403);
});

test("users are paged, found and deleted", async () => {
  await Promise.all(Array.from({ length: 50 }, (_, index) => cluster.call("POST", "/v1/users", { name: `robot ${index}`, service: true })));
  await open(admin, "Users");
  await press(admin, "Next");
  await admin.getByText("Page 2").waitFor();
  assert.equal(await row(admin, "").count(), 3);
  await assertAccessible(admin);
  await screenshot(admin, "51-users");
  await admin.getByLabel("Find a user").fill("ROBOT 25");
  await follow(admin, "robot 25");
  await act(admin, "Delete");
  assert.ok(!(await list<User>("/v1/users")).some(({ name }) => name === "robot 25"));
});

test("a team gets members and invitations, which only its administrators can change", async () => {
  await open(admin, "Teams");
  await act(admin, "New team", { Name: "skin" });
  await act(admin, "Rename", { Name: "Dermatology" });
  await act(admin, "Add a member", { User: "ada" });
  await row(admin, LONG_NAME).waitFor();
  await act(admin, "Invite");
  assert.match(await takeSecret(), /#invitation=/);
  await screenshot(admin, "52-team");
  await act(admin, "Revoke: Anyone with the link");
  assert.deepEqual(await list("/v1/invitations"), []);
  await open(ada, "Teams");
  await follow(ada, "Dermatology");
  await row(ada, LONG_NAME).waitFor();
  assert.deepEqual(await ada.locator(".manage button:visible").allInnerTexts(), ["Leave"]);
  await act(ada, "Leave");
  assert.deepEqual((await list<Team>("/v1/teams"))[0]?.members.map(({ name }) => name), ["admin"]);
});

test("a space gets quotas and members, and a new space does not replace it", async () => {
  await open(admin, "Spaces");
  await act(admin, "New space", { Name: "lab/skin", "Quota (GB)": "much" }, "Enter a number");
  await submit(admin, { "Quota (GB)": "1,5", "Quota per person (GB)": "1" });
  await act(admin, "Add a user", { User: "ada", Role: "Can manage files and members" });
  await act(admin, "Add a team", { Team: "Dermatology" });
  await act(admin, "Edit", { "Quota per person (GB)": "" });
  await row(admin, "Dermatology").waitFor();
  await open(admin, "Spaces");
  await act(admin, "New space", { Name: "lab/skin" }, "already exists");
  await press(admin, "Cancel");
  const space = await cluster.call<Space>("GET", "/v1/spaces/lab%2Fskin");
  assert.deepEqual([space.quota_bytes, space.quota_bytes_per_owner], [1.5e9, undefined]);
  assert.deepEqual(space.members, { "user:u-2": "manager", "team:t-1": "reader" });
});

test("members get other roles and are removed, and empty teams and spaces are deleted", async () => {
  const team = await cluster.call<Team>("POST", "/v1/teams", { name: "Cytology", administrator: "u-1" });
  await cluster.call("PUT", `/v1/teams/${team.id}/members/u-2`, { role: "member" });
  await cluster.call("PUT", "/v1/spaces/smears", { members: { [`team:${team.id}`]: "reader" } });
  const spaceMembers = async (): Promise<unknown> => (await cluster.call<Space>("GET", "/v1/spaces/smears")).members ?? {};
  await admin.goto(`${cluster.server}/manage/spaces/smears`);
  await act(admin, "Change role: Cytology", { Role: "Can manage files and members" });
  assert.deepEqual(await spaceMembers(), { [`team:${team.id}`]: "manager" });
  await act(admin, "Remove: Cytology");
  assert.deepEqual(await spaceMembers(), {});
  await act(admin, "Delete");
  assert.deepEqual((await list<Space>("/v1/spaces")).map(({ name }) => name), ["lab/skin"]);

  const roles = async (): Promise<string[]> => (await cluster.call<Team>("GET", `/v1/teams/${team.id}`)).members.map(({ role }) => role);
  await open(admin, "Teams");
  await follow(admin, "Cytology");
  await act(admin, `Change role: ${LONG_NAME}`, { Role: "Team administrator" });
  assert.deepEqual(await roles(), ["administrator", "administrator"]);
  await act(admin, `Remove: ${LONG_NAME}`);
  assert.deepEqual(await roles(), ["administrator"]);
  await act(admin, "Delete");
  assert.deepEqual((await list<Team>("/v1/teams")).map(({ name }) => name), ["Dermatology"]);
});

test("a CSV file is uploaded to a space, opens as a table, and is deleted", async () => {
  await follow(ada.locator(".sections"), "Spaces");
  await ada.getByRole("link", { name: "lab/skin" }).press("Enter");
  const buffer = Buffer.from('\ufeffRegion;Fläche\r\n"<i>a;b</i>";10,5\r\nc;9,75\r\n');
  await chooseFiles(ada, "Upload here", { name: "AREAS.CSV", mimeType: "text/csv", buffer });
  await ada.locator(".slide-link", { hasText: "AREAS.CSV" }).press("Enter");
  await press(ada, "Fläche");
  assert.deepEqual(await ada.locator(".csv-card td").allInnerTexts(), ["c", "9,75", "<i>a;b</i>", "10,5"]);
  await screenshot(ada, "53-csv");
  await ada.goBack();
  await ada.getByLabel("Select AREAS.CSV").check();
  await press(ada, "More for the selected");
  await act(ada, "Delete");
  assert.deepEqual(await list("/v1/spaces/lab%2Fskin/files"), []);
});

test("people are notified of the files in a folder", async () => {
  await cluster.put("notes.txt", "12345", "--space", "lab/skin", "--path", "monday/notes.txt");
  await ada.goto(`${cluster.server}/spaces/lab%2Fskin/monday/`);
  await ada.locator(".slide-link").waitFor();
  await press(ada, "More");
  const [request] = await Promise.all([ada.waitForRequest(/arrivals$/), act(ada, "Notify people", { Recipients: "bob@lab.example" })]);
  assert.deepEqual(request.postDataJSON(), { prefix: "monday/", notify: ["mailto:bob@lab.example"], files: 1, bytes: 5 });
});

test("pathologists see no nodes, copies, load or administration", async () => {
  const technical = /storage-1|\bn-1\b|\d nodes?\b|storage node|coordinator|\d cop(y|ies)|replica|CPU|Install a package/i;
  await ada.goto(`${cluster.server}/view/${await cluster.put("own.tif", smallSlide(), "--space", "lab/skin")}`);
  await showSidebar(ada, "Details and analysis");
  await ada.locator("[data-run=tissue]").click();
  await ada.locator(".run[data-state=done]").waitFor();
  assert.doesNotMatch(await ada.locator("body").innerText(), technical);
  for (const link of ["Analyses", "Pipelines"]) {
    await follow(ada, link);
    assert.doesNotMatch(await ada.locator("body").innerText(), technical);
  }
  await ada.goto(`${cluster.server}/manage/nodes`);
  await ada.getByText("only for administrators").waitFor();
  assert.deepEqual(await ada.locator(".parts a:visible").allInnerTexts(), ["My account", "Teams", "Spaces", "Grants"]);
  await ada.context().close();
});

test("the header holds with long names on small and zoomed screens", async () => {
  await open(admin, "My account");
  await act(admin, "Change display name", { "Display name (optional)": LONG_NAME });
  await admin.locator(".user-name", { hasText: LONG_NAME }).waitFor();
  await follow(admin, "Cases");
  // At 150 % and 200 % zoom, a window of 1280 pixels is 853 and 640 CSS pixels wide.
  for (const width of [320, 390, 640, 853, 901, 1101, DESKTOP.width]) {
    await admin.setViewportSize({ ...DESKTOP, width });
    const broken = await admin.locator(".top-bar :is(a, button, .health, .cluster-name):visible").evaluateAll((all) =>
      all.flatMap((element) => {
        const a = element.getBoundingClientRect();
        const others = all.filter((other) => other !== element).map((other) => other.getBoundingClientRect());
        const overlaps = others.some((b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom && b.top < a.bottom);
        return overlaps || a.left < 0 || a.right > innerWidth || a.height > 40 || a.bottom > 90 ? [element.outerHTML] : [];
      }),
    );
    assert.deepEqual(broken, [], `at ${width} pixels`);
  }
});

test("a batch has one table and one download", async () => {
  const inputs = [cluster.material, await cluster.put("=quarter.tif", smallSlide(0.25)), await cluster.put("letter.txt", "Dear colleague")];
  await cluster.call("PUT", `/v1/materials/${inputs[1]}/case`, { case: (await cluster.call<Case>("POST", "/v1/cases", { team: "t-1", name: "S26-7" })).id });
  const { id } = await cluster.call<Batch>("POST", "/v1/batches", { pipeline: "tissue", inputs });
  await follow(admin, "Analyses");
  await follow(admin, "Batches");
  await press(admin.locator(`[data-id="${id}"][data-state=done]`), "Results table");
  const runs = await list<Run>(`/v1/batches/${id}/runs`);
  const [half, quarter] = inputs.map((input) => String(runs.find((run) => run.inputs[0] === input)?.result?.["fraction"]));
  const fractions = admin.locator("[data-column='tissue.fraction']");
  const rounded = [quarter, half].map((fraction) => String(Number(Number(fraction).toPrecision(3))));
  assert.equal(await row(admin, "=quarter.tif").locator(fractions).innerText(), rounded[0]);
  // These slides state no pixel size.
  await row(admin, "=quarter.tif").locator(".remark", { hasText: "pixel" }).waitFor();
  await row(admin, "letter.txt").locator(".remark", { hasText: "Failed" }).waitFor();
  await assertAccessible(admin);
  await screenshot(admin, "54-batch-results");
  await press(admin, "More");
  const [titles = [], ...rows] = readCsv(await download(admin, "Download table"));
  const column = titles.findIndex((title) => /(^|\.)fraction$/.test(title));
  assert.deepEqual(rows.map((cells) => cells[column]).sort(), ["", quarter, half], String(titles));
  await press(admin, "Tissue Fraction");
  await row(admin, "S26-7").getByRole("link").press("Enter");
  await admin.getByRole("link", { name: "Back to the batch" }).waitFor({ state: "attached" });
  await admin.goBack();
  await row(admin, "S26-7").waitFor();
  assert.deepEqual(await fractions.allInnerTexts(), [...rounded, ""]);
});

test("schedules are set in local time, or follow another schedule", async () => {
  await follow(admin, "Schedules");
  for (const [name, when] of Object.entries({ first: "Every weekday at 2:30", second: "After first" })) {
    await press(admin, "New schedule");
    await press(admin, "Files in a space");
    await submit(admin, { "Name *": name, "How often": when });
  }
  await admin.getByText(/Next .* 0?2:30/).waitFor();
  const [first, second] = (await list<Schedule>("/v1/schedules")).sort((a, b) => a.name.localeCompare(b.name));
  assert.deepEqual([first?.cron, second?.after], ["CRON_TZ=Asia/Tokyo 30 2 * * 1-5", first?.id]);
});

test("the audit log has names and local times, and is downloaded whole", async () => {
  await open(admin, "Audit log");
  const entries = await list<AuditEntry>("/v1/audit?limit=1000");
  const time = new Date(entries[0]?.at ?? "").toLocaleTimeString("en-GB", { timeZone: TIME_ZONE });
  await row(admin, time).first().waitFor();
  await row(admin, "ada").getByTitle("u-2").first().waitFor();
  assert.equal(readCsv(await download(admin, "Download as CSV")).length, entries.length + 1);
});

test("a node is cordoned, maintained, drained after a preview, and removed", async () => {
  await open(admin, "Nodes");
  await chooseForNode("storage-1", "Stop new work");
  await row(admin, "Takes no new work").waitFor();
  await chooseForNode("storage-1", "Allow new work");
  await row(admin, "Takes no new work").waitFor({ state: "detached" });
  await chooseForNode("storage-1", "Maintenance");
  await admin.locator("dialog").getByText("No safe moment will come").waitFor();
  await submit(admin, { "Duration (hours)": "2" });
  await row(admin, "In maintenance until").waitFor();
  await assertAccessible(admin);
  await chooseForNode("storage-1", "End maintenance");
  await chooseForNode("storage-1", "Remove");
  await submit(admin, { "Name of the node": "yes" }, "does not match");
  await screenshot(admin, "55-remove-node");
  await press(admin, "Cancel");
  const other = await cluster.startNode("storage-2");
  await until(async () => (await cluster.call<Cluster>("GET", "/v1/cluster")).nodes_up === 2);
  await chooseForNode("storage-1", "Drain");
  assert.match(await admin.locator("dialog .properties").innerText(), /On this node\s+\d+ copies/);
  assert.equal((await cluster.call<{ scheduling: string }>("GET", "/v1/nodes/n-1")).scheduling, "active");
  await submit(admin);
  await row(admin, "Drained: nothing is left").waitFor();
  await admin.getByText("without a second node").waitFor();
  await admin.getByText("stores everything on one machine").waitFor();
  await screenshot(admin, "56-nodes");
  await chooseForNode("storage-1", "Remove");
  await submit(admin);
  const { replicas } = await cluster.call<Material>("GET", `/v1/materials/${cluster.material}`);
  assert.deepEqual(replicas.map(({ url }) => url), [other]);
});

test("a node with the only replica of a file is removed after its name is typed", async () => {
  const url = await cluster.startNode("storage-3");
  const id = await cluster.put("only.txt", "one replica", "--node", "storage-3!");
  await chooseForNode("storage-3", "Remove");
  await submit(admin, { "Name of the node": "storage-3" });
  assert.equal((await cluster.call<{ lifecycle: string }>("GET", "/v1/nodes/n-3")).lifecycle, "removed");
  await cluster.kill(url);
  await cluster.call("DELETE", `/v1/materials/${id}`);
});

test("a rebalance is previewed, started and stopped", async () => {
  // Nodes on one disk are always equally full, so the responses are given something to move.
  const amend = (url: RegExp, change: object): Promise<unknown> =>
    admin.route(url, async (route) => route.fulfill({ json: { ...(await (await route.fetch()).json()), ...change } }));
  const accepted = (method: string): Promise<unknown> =>
    admin.waitForResponse((response) => response.url().endsWith("/rebalance") && response.request().method() === method && response.ok());
  await amend(/rebalance\?dry_run/, { to_move: { copies: 2, bytes: 3e9 } });
  await press(admin, "Rebalance");
  await admin.getByRole("dialog").getByText("2 copies, 3 GB to move.").waitFor();
  await amend(/\/v1\/cluster$/, { rebalance: { bytes_left: 3e9 } });
  await Promise.all([accepted("POST"), submit(admin)]);
  await Promise.all([accepted("DELETE"), press(admin, "Stop rebalancing")]);
  await admin.unrouteAll({ behavior: "ignoreErrors" });
});

test("a coordinator is added and removed", async () => {
  const url = await cluster.startSpareCoordinator(2);
  await open(admin, "Coordinators");
  await act(admin, "Add a coordinator", { Number: "2", Address: `${url}/` });
  await act(admin, "Remove: 2");
  assert.deepEqual((await cluster.call<Cluster>("GET", "/v1/cluster")).coordinators.map(({ id }) => id), [1]);
  await cluster.kill(url);
});

test("a downloaded backup can be restored, and newer files recovered or deleted", async () => {
  await open(admin, "Backup and recovery");
  const backup = await download(admin, "Download a backup");
  await admin.goto("about:blank");
  const wanted = await cluster.put("wanted.txt", "newer than the backup");
  await cluster.put("unwanted.txt", "also newer");
  await cluster.restore(backup);
  await until(async () => (await list("/v1/recovery")).length === 2);
  await admin.goto(`${cluster.server}/manage/backup?token=${cluster.token}`);
  await act(admin, "Delete: unwanted.txt");
  await act(admin, "Recover all");
  await admin.getByText("1 file recovered.").waitFor();
  assert.equal((await cluster.call<Material>("GET", `/v1/materials/${wanted}`)).name, "wanted.txt");
});

test("no script errors occurred", () => {
  assert.deepEqual(scriptErrors, []);
});
