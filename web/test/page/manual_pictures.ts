// Takes the manual's pictures from the demonstration, and the README's gallery: `npm run pictures`.

import { execFileSync } from "node:child_process";
import { launchBrowser } from "./browser.ts";
import { Demo } from "./demo.ts";
import { binary } from "./launcher.ts";
import { takeGalleryPicture } from "./gallery_picture.ts";

/** Tiles and small pictures arrive within this. */
const SETTLE_MS = 4_000;
const REGION = { type: "Polygon", coordinates: [[[3100, 6750], [3500, 6620], [3900, 6800], [3850, 7250], [3400, 7380], [3120, 7150], [3100, 6750]]] };

const [browser, demo] = [await launchBrowser(), await Demo.start()];
try {
  const page = await browser.newPage({ viewport: { width: 1440, height: 810 }, reducedMotion: "reduce" });
  const command = (...words: string[]): string => execFileSync(binary(), [...words, "--json", "--server", demo.server], { encoding: "utf8" });
  const take = async (name: string, path: string, key?: string): Promise<void> => {
    await page.goto("about:blank");
    await page.goto(demo.server + path);
    if (key) await page.locator(".magnifier").waitFor().then(() => page.keyboard.press(key));
    await page.waitForTimeout(SETTLE_MS);
    await page.screenshot({ path: `../docs/pictures/${name}.jpg`, quality: 70 });
  };
  const { id } = demo.material;
  await page.waitForTimeout(2 * SETTLE_MS); // The intake rule is still at work.
  await take("worklist", "/");
  command("materials", "rename", id, "S26-01234_B1_HE.svs");
  command("materials", "mv", id, "--case", "S26-01234");
  await take("case", "/open?accession=S26-01234");
  await take("viewer", `/view/${id}#x=3500&y=6600&zoom=0.3`);
  const body = JSON.stringify({ type: "Feature", geometry: REGION, properties: { name: "Tumour 1", classification: { name: "Tumour" } } });
  await fetch(`${demo.server}/v1/materials/${id}/annotations/import`, { method: "POST", body });
  await take("annotation", `/view/${id}#x=3500&y=7000&zoom=0.6`, "k");
  const run = JSON.parse(command("run", "nuclei", id, "--class", "Tumour", "--follow")) as { id: string };
  await take("cells", `/view/${id}#x=3350&y=6900&zoom=2&overlay=${run.id}/cells`);
  await page.setViewportSize({ width: 1440, height: 590 }); // The further checks name temporary folders.
  await take("overview", "/manage");
  await takeGalleryPicture(page, "../docs/pictures/slide-list.jpg");
} finally {
  await browser.close();
  await demo.stop();
}
