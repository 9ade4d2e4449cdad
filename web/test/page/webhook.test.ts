// Browser tests of a space's webhook, and of the page's own stream of events.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Space, WebhookSecret } from "../../app/api/generated.ts";
import { AuthCluster } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { press, scriptErrors, submit, visit } from "./shared_steps.ts";
import { smallSlide } from "./single_tile_slide.ts";
import { until } from "./waiting.ts";

// The space stays empty, so nothing is sent there.
const ORIGIN = "https://app.example";

let cluster: AuthCluster;
let browser: Browser;
let page: Page;

before(async () => {
  browser = await launchBrowser();
  cluster = new AuthCluster({ MICROTOME_CLUSTER_POPULATION: "1", MICROTOME_MESSAGES_WEBHOOKS: `${ORIGIN}/` });
  await cluster.start(smallSlide());
  await cluster.call("PUT", "/v1/spaces/study", {});
  page = await visit(browser, `${cluster.server}/manage/spaces/study`, "admin");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  assert.deepEqual(scriptErrors, []);
});

test("an administrator sets a webhook, gets its secret and removes it", async () => {
  const url = `${ORIGIN}/hook`;
  await press(page, "Set the webhook");
  await submit(page, { URL: "https://other.example/hook" }, "not an allowed webhook");
  await page.getByLabel("URL").fill(url);
  await page.getByRole("button", { name: "Save" }).click();
  const { secret } = await cluster.call<WebhookSecret>("POST", "/v1/webhook-secrets", { url });
  assert.equal(await page.getByRole("textbox", { name: "The webhook's secret" }).inputValue(), secret);
  await page.keyboard.press("Escape");
  await page.getByText(`${ORIGIN}/…`).waitFor();

  await press(page, "Remove the webhook");
  await submit(page);
  assert.equal((await cluster.call<Space>("GET", "/v1/spaces/study")).webhook_origin, undefined);
});

test("the page goes on after the last event of a stream that has ended", async () => {
  const sentIds: (string | undefined)[] = [];
  await page.route("**/v1/events", (route) => {
    sentIds.push(route.request().headers()["last-event-id"]);
    const body = `event: position\ndata: {}\nid: ${sentIds.length}\n\nevent: position\ndata: {}\nid: cut off\n`;
    return route.fulfill({ contentType: "text/event-stream", body });
  });
  await page.reload();
  await until(async () => sentIds.length >= 3);
  assert.deepEqual(sentIds.slice(0, 3), [undefined, "1", "2"]);
});
