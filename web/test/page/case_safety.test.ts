// No case changes by accident, and nothing that is typed is lost.

import assert from "node:assert/strict";
import { test } from "node:test";
import { click, Desk, drawArrow, inspect, SEED, seededRandom, waitUntilSeen } from "./desk.ts";
import { logIn, typeAtOnce } from "./shared_steps.ts";
import { ViewerPage } from "./viewer_page.ts";
import { saw, until } from "./waiting.ts";

const desk = new Desk();
const { cluster } = desk;
const stateOf = async (id: string) => (await desk.cases(`id=${id}`))[0]?.state;

test("one key finishes a case that is in order, text does not, and Undo returns to it", async () => {
  const { page } = desk;
  const { id, slides } = await desk.addCase("S26-00001");
  await desk.open(slides[0]);
  await waitUntilSeen(page);
  for (const ending of ["\t\n", "\t\t\n"]) {
    await page.getByLabel("State of").click();
    await page.locator("select:open").waitFor();
    await typeAtOnce(page, `C26-1${ending}`);
    await page.keyboard.press("Escape");
    await page.locator(".slide-pane").click();
  }
  await typeAtOnce(page, "no tumour in the nerve");
  await page.waitForTimeout(1_200);
  assert.equal(await stateOf(id), "open");
  await page.keyboard.press("Escape");
  await page.keyboard.press("n");
  await page.getByText("S26-00001 is closed.").waitFor();
  assert.equal(await stateOf(id), "closed");
  await click(page, "Undo");
  await page.waitForURL(/view/);
  assert.equal(await stateOf(id), "open");
});

test("finishing names all that is not in order, and asks again if more comes up", async () => {
  const { page } = desk;
  const { id, slides } = await desk.addCase("S26-00002", ["A1_HE", "A2_HE", "A3_HE", "A4_HE"]);
  await cluster.call("PUT", "/v1/teams/t-1/intake", {
    examples: [{ text: "S26-01234", accession: "S26-01234" }],
    from_members: true,
    spaces: [],
    notify: [],
  });
  await cluster.call("POST", "/v1/teams/t-1/intake/filings", { material: slides[3], accession: "Needs a case" });
  await cluster.call("PATCH", `/v1/cases/${id}/assignment`, { assignee: "second", expected_slides: 6 });
  await desk.open(slides[0]);
  await page.getByText("3 of 6, 1 seen").waitFor();
  await drawArrow(page);
  await page.keyboard.type("no tumour in the nerve");
  await click(page, "Send");
  await page.getByText("Choose whom to ask").waitFor();
  await page.getByLabel("Person to notify").selectOption("second");
  await click(page, "Send");
  await page.locator(".note-text", { hasText: "no tumour in the nerve" }).waitFor();
  await until(async () => saw(await page.getByLabel("Reply").inputValue()) === "");
  await click(page, "Finish and open next");
  const reasons =
    "2 slides not seen, 3 slides not arrived, 1 slide waiting in “Needs a case”, 1 question open, assigned to second.";
  assert.equal(await page.locator("dialog p").innerText(), `S26-00002: ${reasons}`);
  await inspect(page, "finish");
  await cluster.call("POST", `/v1/cases/${id}/consultations`, { expires_in_s: 600 });
  await click(page, "Finish anyway");
  await page.getByText("1 consultation without an opinion").waitFor();
  await click(page, "Cancel");
  assert.equal(await stateOf(id), "open");
  await cluster.call("POST", `/v1/materials/${slides[0]}/notes`, {
    text: "Agreed",
    annotation: new ViewerPage(page).address("annotation"),
  });
  assert.equal((await desk.cases(`id=${id}`))[0]?.progress?.open_questions, 0);
  await page.getByLabel("Reply").fill("half a thought");
  await click(page, "Undo");
  await page.getByRole("alert").getByText("half a thought").waitFor();
});

test("a menu takes no barcode and gives the keys back, and Undo leaves a colleague's change", async () => {
  const { page } = desk;
  const view = new ViewerPage(page);
  const { id, slides } = await desk.addCase("S26-00003");
  await desk.open(slides[0], "#x=512&y=512&zoom=2");
  await page.getByLabel("Priority of").click();
  await page.locator("select:open").waitFor();
  await page.keyboard.type("U26-1\n");
  await page.getByLabel("State of").click();
  await page.locator("select:open").waitFor();
  await view.press("ArrowDown", "Enter");
  await page.getByText("S26-00003 is in progress.").waitFor();
  await view.press("ArrowRight");
  await until(async () => Number(view.address("x")) > 512);
  assert.deepEqual(
    (await desk.cases(`id=${id}`)).map(({ state, priority }) => [state, priority]),
    [["in_progress", "routine"]],
  );
  await cluster.call("PATCH", `/v1/cases/${id}/status`, { state: "closed" });
  await click(page, "Undo");
  await page.getByText("was changed again meanwhile").waitFor();
  assert.equal(await stateOf(id), "closed");
});

test("unsent text and a begun outline outlast a reload and a session, and the next user gets nothing", async () => {
  const { id, slides } = await desk.addCase("S26-00004");
  const page = await desk.visit(`/cases/${id}`, "second");
  await page.getByLabel("New note").fill("basaloid nests");
  await click(page, "Consultation link");
  await page.getByLabel("Question").fill("basaloid?");
  await page.waitForFunction(() => Object.keys(localStorage).filter((key) => key.includes("draft")).length === 2);
  await page.reload();
  const expectNote = () => until(async () => saw(await page.getByLabel("New note").inputValue()) === "basaloid nests");
  await expectNote();
  await click(page, "Consultation link");
  assert.equal(await page.getByLabel("Question").inputValue(), "basaloid?");
  await page.goto(`${cluster.server}/view/${slides[0]}`);
  await waitUntilSeen(page);
  await page.keyboard.press("o");
  for (const x of [700, 800, 900]) await page.mouse.click(x, 400 + (x % 200));
  const sessions = await cluster.call<{ items: { id: string }[] }>("GET", "/v1/users/u-3/sessions");
  await cluster.call("DELETE", `/v1/users/u-3/sessions/${sessions.items[0]?.id}`);
  await logIn(page, "first");
  await waitUntilSeen(page);
  await page.getByText("Add a note").click();
  assert.equal(await page.getByLabel("New note").inputValue(), "");
  assert.doesNotMatch(
    await page.evaluate(() => JSON.stringify([localStorage, sessionStorage])),
    /basaloid|Polygon|S26-/,
  );
  await click(page, "Log out");
  await logIn(page, "second");
  await expectNote();
  await page.locator(".tray").getByText("Annotated").waitFor();
  await page.route("**/notes", (route) => route.abort());
  await click(page, "Send");
  await page.locator(".thread [role=alert]").waitFor();
  await expectNote();
  await page.close();
});

test("the parameters of an analysis outlast a reload, each with its pipeline", async () => {
  const page = await desk.visit("/runs", "second");
  const numbers = page.locator("[data-draft] input[type=number]");
  const openForm = async () => {
    await click(page, "Start");
    await page.getByLabel("Pipeline", { exact: true }).selectOption("ihc");
    await page.locator("[data-draft=ihc]").waitFor();
  };
  await openForm();
  await numbers.nth(0).fill("17");
  await numbers.nth(1).fill("23");
  await page.waitForFunction(() => Object.keys(localStorage).filter((key) => key.includes("draft")).length === 2);
  await page.reload();
  await openForm();
  await page.getByText("is restored").waitFor();
  assert.deepEqual([await numbers.nth(0).inputValue(), await numbers.nth(1).inputValue()], ["17", "23"]);
  await page.close();
});

test(`random text changes no case, and random clicks change none without a notice and Undo (seed ${SEED})`, async () => {
  const { page } = desk;
  const random = seededRandom(SEED);
  const pick = <T>(items: T[]) => items[random(items.length)] as T;
  const words = "no n in nerve closed open urgent second first invasion? Ki-67 N0 margin".split(" ");
  const sentence = () => Array.from({ length: 2 + random(3) }, () => pick(words)).join(" ") + pick(["", "\n", " n"]);
  const barcode = () => `${pick([..."NCUSIO"])}26-${random(1e4)}${pick(["\n", "\t\n", "N\n", "\t\tC\n", "\t \n"])}`;
  const snapshot = async () =>
    (await desk.cases())
      .filter((found) => found.slide_count > 0)
      .map(({ state, priority, assignee }) => [state, priority, assignee?.id])
      .join();
  page.on("dialog", (dialog) => dialog.accept());
  let writes = 0;
  page.on("request", (request) => {
    if (request.method() === "PATCH" && /"(state|assignee|priority)"/.test(request.postData() ?? "")) writes += 1;
  });
  const { id, slides } = await desk.addCase("S26-00005");
  await desk.open(slides[0]);
  await waitUntilSeen(page);
  const initial = await snapshot();
  let undone = 0;
  for (const path of [
    `/view/${slides[0]}`,
    `/cases/${id}`,
    "/?q=S26-00005",
    "/slides",
    "/spaces",
    "/runs",
    "/manage/teams",
  ]) {
    const hasCase = /view|cases|S26/.test(path);
    for (let round = 0; round < (hasCase ? 3 : 1); round += 1) {
      await page.evaluate(() => {
        for (const key of ["sidebar", "names-hidden"]) localStorage.removeItem(`microtome.${key}`);
      });
      await page.goto("about:blank");
      await page.goto(cluster.server + path);
      await page.locator(".cluster-name:not(:empty)").waitFor();
      if (path.includes("?")) await page.getByLabel("Select S26-00005").check();
      if (hasCase) {
        const menu = page.locator(".case-controls select").nth(round);
        await menu.locator("option").nth(1).waitFor({ state: "attached" });
        await menu.selectOption({ index: 1 + random((await menu.locator("option").count()) - 1) });
        await page.locator("dialog .danger, .notice .button").waitFor();
        if (await page.locator("dialog").count()) await click(page, "Finish anyway");
        await page.getByText(/^S26-00005 is /).waitFor();
        assert.notEqual(await snapshot(), initial);
        await click(page, "Undo");
        await until(async () => saw(await snapshot()) === initial);
        undone += 1;
      }
      for (let step = 0; step < 4; step += 1) {
        // The buttons that are meant to finish, delete or log out get only the focus.
        const selector = pick([
          ".case-controls :is(select, button)",
          "main a, main button, main input, .list a, summary",
          ".openseadragon-canvas",
        ]);
        const spot = await page.locator(selector).evaluateAll((all: HTMLElement[], number) => {
          const shown = all.filter((one) => one.checkVisibility({ visibilityProperty: true }));
          const target = shown[number % shown.length];
          target?.focus();
          const { x = 0, y = 0 } = target?.getBoundingClientRect() ?? {};
          return target && !/Finish|Delete|Leave/.test(target.textContent) && { x: x + 4, y: y + 4 };
        }, random(1e6));
        if (spot && random(3) > 0) await page.mouse.click(spot.x, spot.y);
        await typeAtOnce(page, pick([sentence, barcode])());
        if (step < 3) await page.keyboard.press("Escape");
      }
      // Longer than N waits for a further key.
      if (hasCase) await page.waitForTimeout(1_200);
      assert.equal(writes, 2 * undone, `${path}, round ${round}`);
      assert.equal(await snapshot(), initial);
    }
  }
});
