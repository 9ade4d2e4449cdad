// A team of two pathologists, `first` and `second`, with cases of small slides.

import assert from "node:assert/strict";
import { after, before } from "node:test";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import type { Case, FoundCase, FoundCasePage } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { assertAccessible, scriptErrors, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

export const SLIDE = makeTiff({ isTissue: isInL, mpp: 0.5 });
export const SCREEN = { viewport: { width: 1440, height: 900 }, reducedMotion: "reduce" } as const;
export const TABLET = { ...SCREEN, viewport: { width: 1180, height: 820 }, hasTouch: true, isMobile: true };
export const SEED = Number(process.env.MICROTOME_DESK_SEED ?? 1);

export class Desk {
  readonly cluster = new AuthCluster();
  browser!: Browser;
  /** Where `first`, the team's administrator, is logged in. */
  page!: Page;

  /** It lasts for the tests of the file. */
  constructor() {
    before(async () => {
      this.browser = await launchBrowser();
      await this.cluster.start(SLIDE);
      for (const name of ["first", "second"])
        await this.cluster.call("POST", "/v1/users", { name, password: PASSWORD });
      await this.cluster.call("POST", "/v1/teams", { name: "Histology", administrator: "first" });
      await this.cluster.call("PUT", "/v1/teams/t-1/members/u-3", { role: "member" });
      this.page = await this.visit("/", "first");
    });
    after(async () => {
      await this.browser?.close();
      await this.cluster.stop();
      assert.deepEqual(scriptErrors, []);
    });
  }

  visit(path: string, user?: string, device: BrowserContextOptions = SCREEN): Promise<Page> {
    return visit(this.browser, this.cluster.server + path, user, device);
  }

  async addCase(name: string, labels = ["A1_HE"], content = SLIDE) {
    const { id } = await this.cluster.call<Case>("POST", "/v1/cases", { team: "t-1", name });
    const slides: string[] = [];
    for (const label of labels) slides.push(await this.cluster.put(`${name}_${label}.svs`, content, "--case", id));
    await this.cluster.waitUntilIdle();
    return { id, slides };
  }

  async cases(query = ""): Promise<FoundCase[]> {
    return (await this.cluster.call<FoundCasePage>("GET", `/v1/search/cases?sort=name&${query}`)).items;
  }

  async open(slide: string | undefined, view = ""): Promise<void> {
    await this.page.goto("about:blank");
    await this.page.goto(`${this.cluster.server}/view/${slide}${view}`);
    await this.page.locator(".tray [aria-current]").waitFor();
    await this.page.locator(".scale-bar").waitFor();
  }
}

export function waitUntilSeen(page: Page): Promise<void> {
  return page.locator(".tray [aria-current]").getByText("Seen", { exact: true }).waitFor();
}

export function click(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).last().click();
}

export async function drawArrow(page: Page): Promise<void> {
  await page.keyboard.press("w");
  await page.mouse.click(900, 450);
  await page.mouse.click(800, 550);
  await page.locator(".mark-card textarea:focus").waitFor();
}

/** Returns a function that gives whole numbers below its argument. */
export function seededRandom(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % below;
  };
}

/** Also at the size of a tablet, in the dark theme. */
export async function inspect(page: Page, name: string): Promise<void> {
  await screenshot(page, `desk-${name}`);
  await assertAccessible(page);
  const size = page.viewportSize() ?? TABLET.viewport;
  await page.setViewportSize(TABLET.viewport);
  await page.emulateMedia({ colorScheme: "dark" });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  await screenshot(page, `desk-${name}-dark-tablet`);
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(size);
}
