// Times the home page in a browser with an empty cache, and prints the times as JSON.

const [server, word, rounds = "3"] = process.argv.slice(2);
if (!URL.canParse(server) || !word || !(rounds >= 1)) {
  console.error("usage: node bench/page/home_page.mjs SERVER WORD [ROUNDS]\nRun 'npm ci && npm run check' in web/ first.");
  process.exit(2);
}
const { launchBrowser } = await import(new URL("../../web/node_modules/.cache/microtome/test/page/browser.js", import.meta.url));

/** Runs in the browser. Notes the first frame with a slide, and the first in which only cases with the word are left. */
function record(word) {
  addEventListener("input", () => (window.typedAt = performance.now()), true);
  requestAnimationFrame(function check() {
    const cases = [...document.querySelectorAll(".worklist tbody tr")];
    if (cases[0]?.querySelector("a[href^='/view/']")?.checkVisibility()) window.shownAt ??= performance.now();
    if (window.typedAt && cases.length > 0 && cases.every(({ ariaLabel }) => ariaLabel.includes(word))) window.foundAt = performance.now();
    else requestAnimationFrame(check);
  });
}

const browser = await launchBrowser();
try {
  const times = { first_screen_ms: [], search_ms: [] };
  for (let round = 1; round <= rounds; round += 1) {
    const page = await (await browser.newContext({ viewport: { width: 1920, height: 1080 } })).newPage();
    await page.addInitScript(record, word);
    await page.goto(server);
    times.first_screen_ms.push(await (await page.waitForFunction(() => window.shownAt)).jsonValue());
    await page.waitForTimeout(1_000);
    await page.getByPlaceholder("Number, description or slide").fill(word);
    times.search_ms.push(await (await page.waitForFunction(() => window.foundAt - window.typedAt)).jsonValue());
    await page.context().close();
  }
  console.log(JSON.stringify(times));
} finally {
  await browser.close();
}
