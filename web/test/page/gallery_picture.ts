// Takes the README's picture of the gallery: the first screen after `microtome serve`.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import type { SelectionPage } from "../../app/api/generated.ts";
import { serveFolder } from "./launcher.ts";
import { writeSampleStudy } from "./sample_study.ts";
import { eventually, saw, until } from "./waiting.ts";

/** Four lines of seven pictures. */
const SCREEN = { width: 1440, height: 894 };
const PICTURES = 28;
/** That line names a temporary folder. */
const WITHOUT_SOURCE = ".list-status > .muted { visibility: hidden }";

export async function takeGalleryPicture(page: Page, path: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "microtome-pictures-"));
  try {
    const slides = writeSampleStudy(join(folder, "study"));
    await whileServing(folder, async (server) => {
      await until(async () => saw(await checkedSlides(server)) === slides);
      await page.setViewportSize(SCREEN);
      await page.goto(server);
      for (let at = 0; at < PICTURES; at += 1) {
        const picture = page.locator(".gallery > li").nth(at).locator("img");
        await picture.evaluate((image: HTMLImageElement) => image.decode());
      }
      await page.screenshot({ path, quality: 70, style: WITHOUT_SOURCE });
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function whileServing(folder: string, task: (server: string) => Promise<void>): Promise<void> {
  const { program, url } = await serveFolder(join(folder, "study"), join(folder, "data"));
  try {
    await task(url);
  } finally {
    await program.stop();
  }
}

async function checkedSlides(server: string): Promise<number> {
  const response = await eventually(() => fetch(`${server}/v1/selection?space=study&described=true&limit=100`));
  if (!response.ok) return 0;
  const { items } = (await response.json()) as SelectionPage;
  return items.filter(({ cells }) => cells["verdict"]).length;
}
