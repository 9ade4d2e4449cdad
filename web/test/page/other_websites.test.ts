// Without logins, the owner's browser reaches the cluster for pages on loopback, and for no other website.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { launchBrowser } from "./browser.ts";
import { Demo } from "./demo.ts";
import { reservePort } from "./ports.ts";
import { smallSyntheticSlide } from "./synthetic_slide.ts";

const website = createServer((_, response) => {
  response.setHeader("Content-Type", "text/html");
  response.end("<!doctype html><title>A website</title>");
});
let websitePort: number;
let demo: Demo;
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser(false, ["--host-resolver-rules=MAP news.example 127.0.0.1", "--no-proxy-server"]);
  demo = await Demo.start(smallSyntheticSlide());
  websitePort = await reservePort();
  await once(website.listen(websitePort, "127.0.0.1"), "listening");
  page = await (await browser.newContext()).newPage();
});

after(async () => {
  await browser?.close();
  await demo?.stop();
  website.close();
});

/** Asks a coordinator for a tile, which a node then sends. Returns the ways in which the open page got it. */
function waysToTile(server: string): Promise<string[]> {
  return page.evaluate(async (url) => {
    const embed = (policy: string): Promise<void> => {
      const image = new Image();
      image.referrerPolicy = policy;
      image.src = `${url}?policy=${policy}`;
      return image.decode();
    };
    const attempts = {
      script: async () => createImageBitmap(await (await fetch(url)).blob()),
      image: () => embed(""),
      "image without a referrer": () => embed("no-referrer"),
    };
    const ways: string[] = [];
    for (const [way, attempt] of Object.entries(attempts)) {
      const [outcome] = await Promise.allSettled([attempt()]);
      if (outcome.status === "fulfilled") ways.push(way);
    }
    return ways;
  }, `${server}/tiles/${demo.material.id}/0/0_0.jpg`);
}

test("a page on loopback gets tiles, also our own under another name than the nodes'", async () => {
  await page.goto(`http://localhost:${websitePort}`);
  assert.deepEqual(await waysToTile(demo.server), ["script", "image"]);
  const tunnel = demo.server.replace("127.0.0.1", "localhost");
  await page.goto(tunnel);
  assert.deepEqual(await waysToTile(tunnel), ["script", "image"]);
});

test("another website gets nothing and changes nothing, but can link to the viewer", async () => {
  await page.goto(`http://news.example:${websitePort}`);
  assert.deepEqual(await waysToTile(demo.server), []);

  const form = `<form method="post" enctype="text/plain" action="${demo.server}/v1/materials"><button>Send</button></form>`;
  await page.setContent(form);
  const [refusal] = await Promise.all([page.waitForResponse(/v1\/materials/), page.getByText("Send").click()]);
  assert.equal(refusal.status(), 403);

  await page.goto(`http://news.example:${websitePort}`);
  await page.setContent(`<a href="${demo.viewer}">A slide</a>`);
  const [viewer] = await Promise.all([page.waitForResponse(/\/view\//), page.getByText("A slide").click()]);
  assert.equal(viewer.status(), 200);
});

test("a website whose name leads to loopback gets nothing", async () => {
  const response = await page.goto(`${demo.server.replace("127.0.0.1", "news.example")}/v1/materials`);
  assert.equal(response?.status(), 403);
});
