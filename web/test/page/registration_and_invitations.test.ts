// Browser tests of e-mailed links: registration, password reset and invitations.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { launchBrowser } from "./browser.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { TIMEOUT_MS, screenshot } from "./canvas_and_tile_checks.ts";
import { Mailbox } from "./mailbox.ts";

const NEW_PASSWORD = "another horse battery";
const mailbox = new Mailbox();
const errors: string[] = [];
let browser: Browser;
let cluster: AuthCluster;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({
    ...(await mailbox.start()),
    MICROTOME_ACCOUNTS_REGISTRATION: "domain",
    MICROTOME_ACCOUNTS_MAIL_DOMAINS: "lab.example",
  });
  await cluster.startCoordinator();
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  mailbox.stop();
});

/** Opens a page in a fresh browser context. */
async function visit(url: string, scheme: "light" | "dark" = "light", width = 1280): Promise<Page> {
  const context = await browser.newContext({ viewport: { width, height: 800 }, colorScheme: scheme });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  page.on("pageerror", (error) => errors.push(String(error)));
  await page.goto(url, { timeout: TIMEOUT_MS });
  return page;
}

const click = (page: Page, name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();

/** Fills in the dialog and submits it with the keyboard. */
async function send(page: Page, values: Record<string, string>): Promise<void> {
  const card = page.getByRole("dialog");
  for (const [label, value] of Object.entries(values)) await card.getByLabel(label, { exact: true }).fill(value);
  await page.keyboard.press("Enter");
}

async function isLoggedIn(page: Page, name: string): Promise<void> {
  await click(page, "Open the slides");
  await page.locator(".user-name", { hasText: name }).waitFor();
  assert.equal(await page.getByRole("dialog").count(), 0);
}

async function post<T>(path: string, token: string | undefined, body: unknown): Promise<T> {
  const response = await fetch(cluster.server + path, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...(token !== undefined && { Authorization: `Bearer ${token}` }) },
    body: JSON.stringify(body),
  });
  assert.ok(response.ok, await response.clone().text());
  return (await response.json()) as T;
}

test("a user registers through an e-mailed link", async () => {
  const page = await visit(cluster.server);
  await click(page, "Create an account");
  await screenshot(page, "20-create-account");
  await send(page, { "E-mail address": "ada@elsewhere.example" });
  await page.getByRole("alert").filter({ hasText: "only addresses in these domains can register here" }).waitFor();
  await send(page, { "E-mail address": "ada@lab.example" });
  await page.getByRole("heading", { name: "Check your e-mail" }).waitFor();
  const link = await mailbox.nextLink();
  await page.goto(link, { timeout: TIMEOUT_MS });
  await page.getByRole("heading", { name: "Create your account" }).waitFor();
  assert.equal(new URL(page.url()).hash, "", "the token is no longer in the address");
  await screenshot(page, "21-register");
  await send(page, { Name: "admin", "New password": PASSWORD });
  await page.getByRole("alert").filter({ hasText: "the name 'admin' is taken" }).waitFor();
  await send(page, { Name: "ada" });
  await page.getByText("You are logged in as ada. Your e-mail address is ada@lab.example.").waitFor();
  await screenshot(page, "22-registered");
  await isLoggedIn(page, "ada");
  await page.context().close();
});

test("a password reset link works once", async () => {
  const page = await visit(cluster.server, "dark", 390);
  await click(page, "Forgotten your password?");
  await screenshot(page, "23-forgotten");
  await send(page, { "Name or e-mail address": "ada@lab.example" });
  await page.getByText("a link is on its way").waitFor();
  const link = await mailbox.nextLink();
  const reset = async (): Promise<void> => {
    await page.goto(link, { timeout: TIMEOUT_MS });
    await page.getByRole("heading", { name: "Set a new password" }).waitFor();
    await send(page, { "New password": NEW_PASSWORD });
  };
  await reset();
  await page.getByRole("heading", { name: "Your new password is set" }).waitFor();
  await screenshot(page, "24-reset");
  await send(page, { Name: "ada" });
  await isLoggedIn(page, "ada");
  await screenshot(page, "25-phone");
  await reset();
  await page.getByRole("alert").filter({ hasText: "request a new one" }).waitFor();
  await screenshot(page, "26-used");
  await page.context().close();
});

test("new and existing users can accept an invitation", async () => {
  const login = { name: "admin", password: PASSWORD };
  const { access_token: admin } = await post<{ access_token: string }>("/v1/login", undefined, login);
  const { id: team } = await post<{ id: string }>("/v1/teams", admin, { name: "pathology" });
  const invite = async (): Promise<string> => (await post<{ url: string }>("/v1/invitations", admin, { team })).url;

  const page = await visit(await invite());
  await page.getByRole("heading", { name: "You are invited" }).waitFor();
  await screenshot(page, "27-invited");
  await send(page, { Name: "bob", "New password": PASSWORD });
  await page.getByText("You are in the team pathology.").waitFor();
  await isLoggedIn(page, "bob");
  await page.context().close();

  const other = await visit(await invite());
  await click(other, "I have an account");
  await send(other, { Name: "ada", Password: NEW_PASSWORD });
  await other.getByRole("heading", { name: "You have joined the team" }).waitFor();
  await isLoggedIn(other, "ada");

  // Enter the link while the page is already open.
  const again = await invite();
  await other.evaluate((hash) => (location.hash = hash), new URL(again).hash);
  await other.getByText("You are logged in as ada.").waitFor();
  await screenshot(other, "28-join");
  await click(other, "Join the team");
  await other.getByText("You are in the team pathology now").waitFor();
  await screenshot(other, "29-joined");
  await other.context().close();
});

test("no script errors occurred", () => {
  assert.deepEqual(errors, []);
});
