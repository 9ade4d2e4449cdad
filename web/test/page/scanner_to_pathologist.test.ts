// The whole way of a day's slides: into their cases, through the hospital's login, and out to a consultant.

import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import { Upload } from "tus-js-client";
import type { FoundCasePage, FoundMaterialPage, SlideIntake, Team } from "../../app/api/generated.ts";
import type { Cluster } from "../../app/api/types.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot, waitForTissue } from "./canvas_and_tile_checks.ts";
import { binary } from "./launcher.ts";
import { makeDicom } from "./dicom_generator.ts";
import { CLIENT_SECRET, IdentityProvider } from "./identity_provider.ts";
import { reservePort } from "./ports.ts";
import { assertAccessible, CANVAS, follow, logIn, press, row, scriptErrors, showSidebar, submit, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { ViewerPage } from "./viewer_page.ts";
import { saw, until } from "./waiting.ts";

const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });
const BARCODED = makeTiff({ isTissue: isInL, mpp: 0.5, barcode: "S26-99999-A2" });
const BLURRED = makeTiff({ isTissue: (x, y) => Math.min(x, y) > 200 && Math.max(x, y) < 824, mpp: 0.5, isBlurred: true });
/** Each ten cases have every kind of doubt and defect once. */
const TENS = process.env["TEST_SOAK"] ? 4 : 1;
const NUMBERS = Array.from({ length: 10 * TENS }, (_, at) => `S26-0${1200 + at}`);
const NEEDS_A_CASE = "Needs a case";

const cluster = new AuthCluster();
const folder = mkdtempSync(join(tmpdir(), "microtome-intake-"));
const execute = promisify(execFile);
const microtome = (...words: string[]) => execute(binary(), [...words, "--server", cluster.server], { env: { ...process.env, HOME: folder, XDG_CONFIG_HOME: folder, XDG_STATE_HOME: folder } });
const slides = (query = ""): Promise<FoundMaterialPage> => cluster.call("GET", `/v1/search/materials?limit=1000&${query}`);
const login = (page: Page): Promise<void> => press(page, "Log in with the hospital");
let provider: IdentityProvider;
let browser: Browser;
let admin: Page;
let reader: Page;
let dicomPort: number;
let others: string[];

async function atProvider(page: Page, name: string, isFirst = true): Promise<void> {
  await page.locator("[name=login]").fill(name);
  await page.locator("[name=password]").fill("any");
  await press(page, "Sign-in");
  if (isFirst) await press(page, "Continue");
}

async function refreshLogin(page: Page): Promise<void> {
  await page.goto(`${cluster.server}/healthz`);
  await page.evaluate(() => (localStorage["microtome.login"] = JSON.stringify({ ...JSON.parse(localStorage["microtome.login"]), endsAtMs: Date.now() })));
  await page.goto(cluster.server);
}

before(async () => {
  [provider, dicomPort] = [new IdentityProvider(`http://127.0.0.1:${await reservePort()}`), await reservePort()];
  cluster.configure(`
    accounts.idle_after = "30min"
    login = { name = "the hospital", issuer = "${provider.issuer}/", client_id = "microtome", client_secret = "${CLIENT_SECRET}", member_group = "staff", administrator_group = "it", emergency_user = "admin", teams.Histology = ["pathology"] }
    dicom = { listen = "127.0.0.1:${dicomPort}", senders = [{ ae_title = "SCANNER", from = ["127.0.0.1"], space = "scans" }] }`);
  [browser] = await Promise.all([launchBrowser(), cluster.start(SLIDE)]);
  cluster.configure("");
  others = [await cluster.startNode("storage-2"), await cluster.startNode("storage-3")];
  provider.serve(cluster.server);
  await cluster.call("POST", "/v1/teams", { name: "Histology", administrator: "admin" });
  await cluster.call("PUT", "/v1/spaces/scans", {});
  admin = await visit(browser, `${cluster.server}/manage/teams/t-1`);
});

after(async () => {
  await browser?.close();
  await cluster.stop();
  provider.stop();
  rmSync(folder, { recursive: true });
});

test("only the emergency administrator has a password", async () => {
  await cluster.call("POST", "/v1/users", { name: "other", password: PASSWORD, administrator: true });
  await assert.rejects(cluster.call("POST", "/v1/login", { name: "other", password: PASSWORD }), /wrong_login/);
  await press(admin, "Emergency administrator");
  await logIn(admin, "admin");
});

test("a rule is set by example, and files what is there already in one step", async () => {
  const member = await cluster.call<{ access_token: string }>("POST", "/v1/login", { name: "admin", password: PASSWORD });
  const earlier = Array.from({ length: 15 }, (_, at) => join(folder, `S25-0000${at % 4}_A${at}_HE.svs`));
  for (const path of earlier) writeFileSync(path, SLIDE);
  await microtome("put", ...earlier, "--node", "storage-1!", "--token", member.access_token);
  await cluster.waitUntilIdle();
  assert.equal((await slides("verdict=good")).total, 16);
  await press(admin, "Add an example");
  await submit(admin, { "File name or barcode": "S26-01234_A1_HE.svs", "Accession number in it": "S26-0123" }, "only a part");
  for (const [label, text] of Object.entries({ "Accession number in it": "S26-01234", Part: "A", Block: "1", Stain: "HE" })) await admin.getByLabel(label).fill(text);
  await row(admin, "S25-00002 A14 HE (file or folder name)").waitFor();
  await screenshot(admin, "90-rule");
  await assertAccessible(admin);
  await submit(admin);
  await press(admin, "Create 4 cases and file 15 slides");
  await submit(admin);
  assert.equal((await slides("in_case=true")).total, 15);
  await press(admin, "Senders and recipients");
  await submit(admin, { "Take the slides of these spaces (optional)": "scans" });
  await press(admin, "Sources");
  await admin.getByLabel("Folder names").uncheck();
  await submit(admin);
  await admin.locator("dd", { hasText: "Folder names" }).waitFor();
});

test("slides arrive three ways while a node dies, and none lands in a wrong case", async () => {
  const hasDcmtk = !spawnSync("storescu", ["--version"]).error;
  if (!hasDcmtk) appendFileSync(process.env["SKIPPED_TESTS_FILE"] ?? "/dev/stderr", "storescu\tintake by C-STORE\n");
  for (const name of ["watched", "dicom"]) mkdirSync(join(folder, name));
  const [expected, byTus] = [new Map<string, string>(), new Map<string, Buffer>()];
  for (const [at, number] of NUMBERS.entries()) {
    const named = (name: string, isDoubtful = false): string => (expected.set(name, isDoubtful ? NEEDS_A_CASE : number), name);
    writeFileSync(join(folder, "watched", `${named(`${number}_A1_HE`)}.svs`), at % 10 === 1 ? BLURRED : SLIDE);
    writeFileSync(join(folder, "watched", `${named(`${number}_A2_HE`, at % 10 === 2)}.svs`), at % 10 === 2 ? BARCODED : SLIDE);
    byTus.set(named(at % 10 === 1 ? `${number}_A1_HE_rescan` : `${number.toLowerCase()} b1 ki67`), SLIDE);
    byTus.set(named(`${number}${at % 10 === 3 ? "0" : ""}_B2_HE`, at % 10 === 3), SLIDE);
    if (hasDcmtk) writeFileSync(join(folder, "dicom", `${at}.dcm`), makeDicom(at, NUMBERS[at % 10 === 4 ? 0 : at]!, named(`${number}-C1`, at % 10 === 4)));
  }
  const tus = (name: string, content: Buffer): Promise<unknown> =>
    new Promise((onSuccess, onError) => {
      const options = { endpoint: `${cluster.server}/v1/uploads`, headers: { Authorization: `Bearer ${cluster.token}` }, metadata: { filename: `${name}.svs`, space: "scans" } };
      new Upload(content, { ...options, retryDelays: Array(60).fill(1_000), onSuccess, onError }).start();
    });
  const sendByTus = async (): Promise<void> => {
    for (const [name, content] of byTus) await tus(name, content);
  };
  // It returns, because it may have the only copy of a new slide.
  const killNode = async (): Promise<void> => {
    await until(async () => (await slides("q=S26")).total > NUMBERS.length);
    await cluster.kill(others[0]!);
    await until(async () => (await cluster.call<Cluster>("GET", "/v1/cluster")).nodes_up === 2);
    await cluster.startNode("storage-2", others[0]);
  };
  await Promise.all([
    microtome("watch", join(folder, "watched"), "--once", "--settled", "1s", "--space", "scans", "--token", cluster.token),
    hasDcmtk && execute("storescu", ["-aet", "SCANNER", "-aec", "MICROTOME", "--required", "+sd", "127.0.0.1", String(dicomPort), join(folder, "dicom")]),
    sendByTus(),
    killNode(),
  ]);
  for (const share of [0.25, 0.5, 0.75, 1]) await until(async () => (await cluster.call<FoundMaterialPage>("GET", "/v1/search/materials?limit=1&q=S26&in_case=true")).total >= share * expected.size);
  const { items, intake } = await slides("q=S26&in_case=true");
  assert.deepEqual(items.map((found) => [found.material.name.replace(/\..*/, ""), found.case_name]).sort(), [...expected].sort());
  assert.equal((await cluster.call<FoundCasePage>("GET", "/v1/search/cases")).total, 4 + NUMBERS.length + 1);
  const having = (is: (one: SlideIntake) => unknown): number => Object.values(intake).filter(is).length;
  assert.deepEqual([having((one) => !one.scan?.verdict), having((one) => one.rescan_of), having((one) => one.scan?.defects.some(({ kind }) => kind === "blurred"))], [0, TENS, TENS]);
});

test("an accession link leads through the provider's login to a sharp slide", async () => {
  provider.groups = ["/pathology"];
  reader = await visit(browser, `${cluster.server}/open?Accession=s26-01201&slide=A2`);
  await login(reader);
  await atProvider(reader, "reader");
  await waitForTissue(reader, CANVAS, 0.02);
  await new ViewerPage(reader).expectTexts(".user-name, .slide-title", ["The reader", "A2 H&E"]);
  await reader.locator(".list .card", { hasText: "A1_HE.svs" }).filter({ hasText: "Scan: " }).click();
  await showSidebar(reader, "Details and analysis");
  await reader.getByRole("button", { name: /Show where: .* blurred/ }).click();
  await reader.locator(".shape-overlay canvas").first().waitFor();
  await screenshot(reader, "91-verdict");
  await showSidebar(reader, "List of slides");
  await reader.goto(`${cluster.server}/open?accession=S26-0120`);
  await reader.getByText("S26-0120 has not arrived yet").waitFor();
});

test("a member files a doubtful slide after a question, and it stays marked", async () => {
  await follow(reader, "Cases");
  await reader.getByRole("link", { name: NEEDS_A_CASE }).click();
  await press(reader, "S26-01202 A2 HE (file or folder name): S26-01202_A2_HE.svs");
  await reader.getByRole("dialog").getByText("S26-99999 A2 (barcode in the file)").waitFor();
  await screenshot(reader, "92-needs-a-case");
  await submit(reader);
  await reader.getByText("was moved to S26-01202").waitFor();
  await assertAccessible(reader);
  await reader.goto(`${cluster.server}/open?accession=S26-01202&barcode=S26-99999-A2`);
  for (const place of [".pane-title", ".list"]) await reader.locator(place).getByText("Names another case").waitFor();
});

test("a guest does not get the marked slide, and a case shows which announced slides are missing", async () => {
  await reader.goto(`${cluster.server}/open?accession=S26-01202`);
  await press(reader, "Consultation link");
  await reader.getByRole("dialog").getByText("names another case or patient").first().waitFor();
  await submit(reader, { "For whom": "Colleague" });
  const guest = await visit(browser, await reader.locator("dialog input[readonly]").inputValue());
  await guest.getByText(/This link leaves out \d+ files?/).waitFor();
  assert.equal(await guest.getByText("Names another case").count(), 0);
  await screenshot(guest, "94-guest-mark");
  await guest.close();
  await reader.reload();
  const announced = ["HE", "PAS"].map((stain, at) => ({ barcode: `700${at}`, part: "A", block: "1", stain }));
  await cluster.call("POST", "/v1/teams/t-1/intake/announcements", { accession: "S26-01202", slides: announced });
  await reader.getByText("A1 PAS (7001) Not arrived").waitFor();
  await screenshot(reader, "95-missing");
});

test("a consultant sees the case without identifiers, also when a node is gone, until the link is ended", async () => {
  await reader.goto(`${cluster.server}/open?accession=S26-01205`);
  await press(reader, "Consultation link");
  await reader.getByLabel("Let them annotate").check();
  await submit(reader, { "For whom": "Outside", "Passcode (optional)": "open sesame" });
  const guest = await visit(browser, await reader.locator("dialog input[readonly]").inputValue());
  await guest.getByLabel("Passcode").fill("open sesame");
  await press(guest, "Open the case");
  await waitForTissue(guest, CANVAS, 0.02);
  await guest.keyboard.press("p");
  await guest.locator(".slide-pane").click();
  await guest.getByText("Saved", { exact: true }).waitFor();
  assert.equal((await slides("q=S26-01205")).annotated.length, 1);
  assert.doesNotMatch(await guest.content(), /S26|Download|Original file/i);
  await screenshot(guest, "93-guest");
  await assertAccessible(guest);
  await until(async () => (await slides("q=S26-01205")).items.every(({ material }) => material.population_live >= 2));
  await cluster.kill((await slides("q=S26-01205_A1")).items[0]!.material.replicas[0]!.url);
  await guest.locator(".list .card").nth(-3).click();
  await guest.reload();
  await waitForTissue(guest, CANVAS, 0.02);
  await reader.goto(`${cluster.server}/manage/shares`);
  await press(reader, "Revoke: Outside");
  await submit(reader);
  await guest.getByText("This link has expired").waitFor();
});

test("an idle login ends after a warning, and a begun outline is not lost", async () => {
  await reader.goto(`${cluster.server}/open?accession=S26-01205&slide=A2`);
  await waitForTissue(reader, CANVAS, 0.02);
  await reader.keyboard.press("o");
  for (const [x, y] of [[200, 300], [300, 300], [300, 400]] as const) await reader.locator(".slide-pane").click({ position: { x, y } });
  const rest = (seconds: number) => reader.evaluate((ms) => (localStorage["microtome.last-input"] = localStorage["microtome.last-input"].replace(/\d+$/, Date.now() - ms)), seconds * 1000);
  await rest(1_745);
  await reader.getByText("You will be logged out").waitFor();
  await rest(1_800);
  await login(reader);
  await atProvider(reader, "reader", false);
  await waitForTissue(reader, CANVAS, 0.02);
  await until(async () => (await slides("q=S26-01205_A2")).annotated.length === 1);
});

test("a session follows the groups, and outlasts the provider's outage", async () => {
  provider.isDown = true;
  await refreshLogin(reader);
  await reader.locator(".worklist").waitFor();
  Object.assign(provider, { isDown: false, groups: ["it"] });
  await refreshLogin(reader);
  await reader.locator(".health").waitFor();
  assert.deepEqual((await cluster.call<Team>("GET", "/v1/teams/t-1")).members.map(({ name }) => name), ["admin"]);
  provider.groups = [];
  await refreshLogin(reader);
  await reader.getByText("You have been logged out").waitFor();
});

test("a wrong state, nonce, audience or issuer logs nobody in, and a new key does", async () => {
  const page = await visit(browser, `${cluster.server}/login?code=stolen&state=guessed`);
  await page.getByText("was not begun in this tab").waitFor();
  provider.isDown = true;
  await login(page);
  await page.getByText("provider cannot be used now").waitFor();
  provider.isDown = false;
  await login(page);
  await atProvider(page, "admin");
  await page.getByText("in none of the groups").waitFor();
  provider.groups = ["staff"];
  for (const [reason, claims] of Object.entries({ nonce: { nonce: "x" }, InvalidAudience: { aud: "other" }, InvalidIssuer: { iss: "https://other.example" }, Expired: { exp: 1 } })) {
    provider.claims = claims;
    await login(page);
    await page.getByText(reason).waitFor();
  }
  // As AD FS writes them: a single group is no list, and is only in the ID token.
  Object.assign(provider, { groups: undefined, claims: { groups: "staff", email: ["a@lab.example", "b@lab.example"] } });
  provider.serve(cluster.server);
  await login(page);
  await page.getByText("Upload your first slide").waitFor();
  assert.equal(await page.locator(".health").count(), 0, "a namesake of the administrator is another account");
});

test("the command line logs in with a code", async () => {
  const running = microtome("login");
  let printed = "";
  running.child.stderr?.on("data", (text: string) => (printed += text));
  await until(async () => /code \S+\n/.test(saw(printed)));
  const [, address = "", code = ""] = /open (\S+) and enter the code (\S+)/.exec(printed) ?? [];
  const page = await visit(browser, address);
  await page.locator("[name=user_code]").fill(code);
  await press(page, "Continue");
  await page.getByText("Confirm Device").waitFor();
  await press(page, "Continue");
  await atProvider(page, "programmer");
  assert.match((await running).stdout, /logged in as programmer/);
  assert.deepEqual(scriptErrors, []);
});
