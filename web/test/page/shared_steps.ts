// Steps that the tests of the console share.

import assert from "node:assert/strict";
import axe from "axe-core";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { PASSWORD } from "./auth_cluster.ts";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";

export const CANVAS = ".canvas .openseadragon-canvas canvas";
export const DESKTOP = { width: 1280, height: 800 };
export const TIME_ZONE = "Asia/Tokyo";
export const scriptErrors: string[] = [];

/** Opens the address in a browser profile of its own, and logs in if a name is given. */
export async function visit(browser: Browser, url: string, name?: string, device: BrowserContextOptions = {}): Promise<Page> {
  const context = await browser.newContext({ viewport: DESKTOP, timezoneId: TIME_ZONE, locale: "en-GB", ...device });
  context.setDefaultTimeout(TIMEOUT_MS);
  context.on("weberror", (error) => scriptErrors.push(String(error.error().stack)));
  // As on plain HTTP.
  await context.addInitScript(() => Reflect.deleteProperty(Navigator.prototype, "locks"));
  const page = await context.newPage();
  await page.goto(url);
  if (name !== undefined) await logIn(page, name);
  return page;
}

export async function newTab(beside: Page, url: string): Promise<Page> {
  const page = await beside.context().newPage();
  await page.goto(url);
  return page;
}

export async function logIn(page: Page, name: string): Promise<void> {
  await page.locator(".login [name=name]").fill(name);
  await page.locator(".login [name=password]").fill(PASSWORD);
  await page.keyboard.press("Enter");
  await page.locator(".user-name").waitFor();
}

/** Presses a button with the keyboard. */
export function press(within: Page | Locator, name: string): Promise<void> {
  return within.getByRole("button", { name, exact: true, disabled: false }).press("Enter");
}

export function follow(within: Page | Locator, name: string): Promise<void> {
  return within.getByRole("link", { name, exact: true }).press("Enter");
}

/** Fills in the open dialog and sends it. Waits for it to close, or to show `error`. */
export async function submit(page: Page, values: Record<string, string> = {}, error?: string | RegExp): Promise<void> {
  const dialog = page.locator("dialog[open]");
  const element = await dialog.elementHandle();
  for (const [label, value] of Object.entries(values)) {
    const field = dialog.getByLabel(label, { exact: true });
    if (await field.evaluate(({ tagName }) => tagName === "SELECT")) await field.selectOption({ label: value });
    else await field.fill(value);
  }
  await dialog.locator("footer button").last().press("Enter");
  if (error !== undefined) return dialog.getByRole("alert").filter({ hasText: error }).waitFor();
  await page.waitForFunction((form) => !form?.isConnected, element);
}

export function row(page: Page, text: string | RegExp): Locator {
  return page.locator("tbody tr", { hasText: text });
}

/** Presses a button and returns the path of the file that it saves. */
export async function download(page: Page, button: string): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent("download"), press(page, button)]);
  return file.path();
}

export async function chooseFiles(page: Page, button: string, files: Parameters<Locator["setInputFiles"]>[0]): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), page.getByRole("button", { name: button, exact: true }).click()]);
  await chooser.setFiles(files);
}

export async function assertAccessible(page: Page): Promise<void> {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    const findings = await page.evaluate(async (onlyColours) => {
      const options = onlyColours ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
      const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({ ...options, resultTypes: ["violations"] });
      return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 150)}`));
    }, colorScheme === "dark");
    assert.deepEqual(findings, [], `${page.url()} in ${colorScheme} mode`);
  }
}

/** Only one sidebar is open at a time. */
export async function showSidebar(page: Page, name: "List of slides" | "Details and analysis"): Promise<void> {
  const button = page.getByRole("button", { name });
  if ((await button.getAttribute("aria-pressed")) === "false") await button.click();
}

/** Chooses from one of a case's menus, whose choices begin with an invisible character. */
export async function chooseFor(page: Page, menu: string, choice: string): Promise<void> {
  await page.getByLabel(menu, { exact: true }).dispatchEvent("pointerdown");
  await page.getByLabel(menu, { exact: true }).selectOption({ label: `\u200b${choice}` });
}

/** Sends all keys without waiting for the page, as a barcode reader does. Tabs are keys too. */
export async function typeAtOnce({ keyboard }: Page, text: string): Promise<void> {
  const keys = [...text].map((character) => (character === "\t" ? "Tab" : character));
  await Promise.all(keys.flatMap((key) => [keyboard.down(key), keyboard.up(key)]));
}
