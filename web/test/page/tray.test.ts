// From a scanner's folder to the tray, and on to a guest.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { click, Desk, drawArrow, inspect, SLIDE, TABLET, waitUntilSeen } from "./desk.ts";
import { chooseFiles, follow, press, row, submit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";
import { ANNOTATIONS, ViewerPage } from "./viewer_page.ts";
import { eventually } from "./waiting.ts";

const desk = new Desk();
const expectTexts = (page: Page, selector: string, ...texts: string[]) =>
  new ViewerPage(page).expectTexts(selector, texts);
const widthOfSlide = (page: Page) => page.locator(".slide-panes").evaluate((panes) => panes.clientWidth / innerWidth);

test("somebody who chooses a folder without a rule is offered one", async (context) => {
  const { page } = desk;
  const folder = mkdtempSync(join(tmpdir(), "microtome-tray-"));
  context.after(() => rmSync(folder, { recursive: true }));
  for (const label of ["A1_HE", "A1_PR", "A2_Surname", "A10_ki67"])
    writeFileSync(join(folder, `S26-01234_${label}.svs`), SLIDE);
  writeFileSync(join(folder, "Thumbs.db"), "x");
  await chooseFiles(page, "Choose a folder", folder);
  await page.getByText("4 files arrived").waitFor();
  await page.getByText("Set up a rule").waitFor();
  await inspect(page, "rule-offer");
  await click(page, "Set up a rule");
  assert.equal(await page.getByLabel("Accession number in it").inputValue(), "S26-01234");
  await submit(page);
  await click(page, "Create 1 case and file 4 slides");
  await submit(page);
  await page.getByText("4 slides, 0 seen").waitFor();
  await press(page.locator(".upload-summary"), "Close");
});

test("the uploader hears of blur and a rescan, and a slide with another barcode waits", async () => {
  const { page } = desk;
  await follow(page, "S26-01234");
  const blurred = makeTiff({
    isTissue: (x, y) => Math.min(x, y) > 200 && Math.max(x, y) < 824,
    mpp: 0.5,
    isBlurred: true,
  });
  await chooseFiles(page, "Add files", [
    { name: "S26-01234_A1_HE_rescan.svs", mimeType: "", buffer: blurred },
    { name: "scan_0009.svs", mimeType: "", buffer: makeTiff({ isTissue: isInL, mpp: 0.5, barcode: "S26-09999" }) },
  ]);
  assert.match(
    await page.locator(".upload-summary").innerText(),
    /blurred.*It is a rescan.*You chose S26-01234, but its barcode gives S26-09999. It waits/s,
  );
  assert.deepEqual(
    (await desk.cases()).map((found) => [found.case.name, found.slide_count]),
    [
      ["Needs a case", 1],
      ["S26-01234", 5],
    ],
  );
  await press(page.locator(".upload-summary"), "Close");
});

test("the tray has blocks and gaps, and one click compares a block's stains", async () => {
  const { page } = desk;
  await click(page, "Expected slides");
  await submit(page, { "Number of slides": "6" });
  await expectTexts(
    page,
    ".tray :is(.card-name, .tray-gap)",
    "A1 H&E",
    "A1 PR",
    "A1 H&E",
    "A2 SURNAME",
    "A10 Ki-67",
    "2 slides Not arrived",
  );
  await page.locator(".card").nth(2).getByText("Has a rescan").waitFor();
  await inspect(page, "case");
  await follow(page, "Side by side: A1");
  await expectTexts(page, ".pane-title", "S26-01234 A1 H&E A1_HE_rescan.svs Scan: blurred +2 Rescan", "A1 PR");
  await page.getByText("4 of 6, 2 seen").waitFor();
  await inspect(page, "tray");
  await page.keyboard.press("]");
  await expectTexts(page, ".slide-title:visible", "A1 PR");
  await page.keyboard.press("[");
  await expectTexts(page, ".slide-title:visible", "A1 H&E", "A1 PR");
  assert.equal((await page.locator(".top-bar, .list, .viewer").allInnerTexts()).join().match(/S26-01234/g)?.length, 2);
});

test("the slide has three quarters of the width, and the sidebar is remembered", async () => {
  const { page } = desk;
  for (const key of "kli") {
    await page.keyboard.press(key);
    assert.ok((await widthOfSlide(page)) >= 0.75);
  }
  await page.reload();
  await page.locator(".side").waitFor();
  assert.equal(await page.locator(".list").isVisible(), false);
});

test("a guest gets the tray and the question, and the sender gets the opinion and the arrow", async () => {
  const sender = await desk.visit("/cases/case-1", "second", TABLET);
  await click(sender, "Describe");
  await submit(sender, { "Description (optional)": "Breast" });
  await click(sender, "Consultation link");
  await sender.getByLabel("Let them annotate").check();
  await submit(sender, { "For whom": "Centre", "Question (optional)": "<b>Invasive?</b>" });
  const link = await sender.locator("dialog input[readonly]").inputValue();
  await click(sender, "Close");
  await sender.getByText("No opinion yet").waitFor();
  const guest = await desk.visit(link.replace(desk.cluster.server, ""));
  await expectTexts(
    guest,
    ".note-text, .card-name, .tray-gap",
    "<b>Invasive?</b>",
    "A1 H&E",
    "A1 PR",
    "A1 H&E",
    "Slide 4",
    "A10 Ki-67",
    "2 slides Not arrived",
  );
  await guest.locator(".card").first().and(guest.locator("[aria-current]")).waitFor();
  await guest.locator(".thumb img").nth(4).waitFor();
  await waitUntilSeen(guest);
  await guest.getByLabel("Your opinion").fill("In situ.");
  await guest.reload();
  await click(guest, "Send the opinion");
  await guest.getByText("You have sent 1 opinion").waitFor();
  await guest.locator("[data-view=sharp]").waitFor();
  await drawArrow(guest);
  await guest.keyboard.type("not here");
  await guest.keyboard.press("Tab");
  assert.doesNotMatch(await guest.content(), /S26-|Surname|Breast/i);
  await inspect(guest, "guest");
  await sender.getByText("Answered in the notes").waitFor();
  await click(sender, "2 for you");
  await expectTexts(sender, "dialog .note-text", "The guest has annotated this slide.", "In situ.");
  await sender.locator("dialog a").first().click();
  await sender.getByText("not here").waitFor();
  assert.ok((await widthOfSlide(sender)) >= 0.7);
  await inspect(sender, "tablet");
  await click(sender, "Finish and open next");
  await sender.getByText("2 notes of a guest waiting for you").waitFor();

  await sender.setViewportSize({ width: 390, height: 844 });
  await sender.reload();
  await sender.getByText("not here").waitFor();
  await eventually(async () => {
    const arrow = await sender.locator(ANNOTATIONS).evaluate((canvas: HTMLCanvasElement) => {
      const first =
        canvas.getContext("2d")?.getImageData(0, 0, canvas.width, canvas.height).data.findIndex(Boolean) ?? 0;
      return {
        top: canvas.getBoundingClientRect().top + first / 4 / canvas.width,
        card: document.querySelector(".mark-card")?.getBoundingClientRect().bottom ?? NaN,
      };
    });
    assert.ok(arrow.top > arrow.card, JSON.stringify(arrow));
  });
  await screenshot(sender, "desk-phone");
  await sender.goto(`${desk.cluster.server}/manage/shares`);
  await row(sender, "S26-01234").waitFor();
  for (const page of [guest, sender]) await page.close();
});

test("filing a waiting slide does not overrule a colleague who was quicker", async () => {
  const { page, cluster } = desk;
  const [waiting] = await desk.cases("q=Needs");
  await page.goto(`${cluster.server}/cases/${waiting?.case.id}`);
  await page.getByText("Another case …").waitFor();
  await inspect(page, "waiting");
  await page.getByText("Another case …").click();
  await cluster.call("POST", "/v1/teams/t-1/intake/filings", {
    material: waiting?.slides[0]?.material.id,
    accession: "S26-01234",
  });
  await submit(page, { "Case number": "S26-09999" }, "somebody has moved it meanwhile");
});

test("the worklist keeps its page and scroll position", async () => {
  const { page, cluster } = desk;
  await Promise.all(
    Array.from({ length: 60 }, (_, at) =>
      cluster.call("POST", "/v1/cases", { team: "t-1", name: `S25-001${at + 10}` }),
    ),
  );
  await page.goto(`${cluster.server}/?sort=name`);
  await click(page, "Next page");
  await page.getByText("S25-00160").waitFor();
  await page.locator(".library").evaluate((list) => list.scrollTo(0, 300));
  await page.getByText("S25-00160").click();
  for (const comeBack of [() => page.goBack(), () => page.reload()]) {
    await comeBack();
    await page.getByText("31–60 of 62").waitFor();
    assert.equal(await page.locator(".library").evaluate((list) => list.scrollTop), 300);
  }
});

test("an administrator without a team is offered a rule, which a team's administrator could not set", async () => {
  await desk.page.goto(`${desk.cluster.server}/manage/teams/t-1`);
  await click(desk.page, "Senders and recipients");
  await desk.page.getByLabel("the cluster's administrators upload").check();
  await submit(desk.page, {}, "only an administrator of the cluster");
  const page = await desk.visit("/", "admin");
  await chooseFiles(page, "Upload", [{ name: "H26-777_A1_HE.svs", mimeType: "", buffer: SLIDE }]);
  await page.locator(".upload-summary").getByText("Set up a rule").click();
  await submit(page);
  await click(page, "Create 1 case and file 1 slide");
  await submit(page);
  await desk.cluster.put("H26-777_A1_PR.svs", SLIDE);
  await eventually(async () => assert.equal((await desk.cases("q=H26-777"))[0]?.slide_count, 2));
});
