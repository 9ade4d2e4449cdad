// Browser tests of a person who is in several teams.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import type { Case, Team, User } from "../../app/api/generated.ts";
import { AuthCluster, PASSWORD } from "./auth_cluster.ts";
import { launchBrowser } from "./browser.ts";
import { screenshot } from "./canvas_and_tile_checks.ts";
import { press, visit } from "./shared_steps.ts";
import { isInL, makeTiff } from "./tiled_slide_generator.ts";

const cluster = new AuthCluster();
let browser: Browser;
let ada: Page;
let first: Team;
let second: Team;

before(async () => {
  [browser] = await Promise.all([launchBrowser(), cluster.start(makeTiff({ isTissue: isInL, mpp: 0.5 }))]);
  const addUser = async (name: string): Promise<string> =>
    (await cluster.call<User>("POST", "/v1/users", { name, password: PASSWORD })).id;
  const administrator = await addUser("ada");
  first = await cluster.call("POST", "/v1/teams", { name: "Histology", administrator });
  second = await cluster.call("POST", "/v1/teams", { name: "histology", administrator });
  await cluster.call("PUT", `/v1/teams/${first.id}/members/${await addUser("ben")}`, { role: "administrator" });
  await cluster.call("POST", "/v1/cases", { team: first.id, name: "S26-1" });
  ada = await visit(browser, cluster.server, "ada");
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("a new case gets the team that was chosen, and shows it", async () => {
  await press(ada, "New case");
  const form = ada.getByRole("dialog");
  await form.getByLabel("Case number").fill("S26-2");
  await press(form, "Create");
  await form.getByText("no team is chosen", { exact: false }).waitFor();
  await form.getByRole("combobox").selectOption({ label: `histology (${second.id})` });
  await screenshot(ada, "team-of-a-case");
  await press(form, "Create");
  await ada.locator(".case-header", { hasText: "Team histology" }).waitFor();
  const created = await cluster.call<Case>("GET", `/v1/cases/${ada.url().split("/").at(-1)}`);
  assert.equal(created.team, second.id);
});

test("adding a team's administrator again leaves their role", async () => {
  await ada.goto(new URL(`/manage/teams/${first.id}`, ada.url()).href);
  await press(ada, "Add a member");
  const form = ada.getByRole("dialog");
  await form.getByLabel("User").fill("Ben");
  await press(form, "Save");
  await form.getByText("is a member already (Team administrator)").waitFor();
  const { members } = await cluster.call<Team>("GET", `/v1/teams/${first.id}`);
  assert.deepEqual(
    members.map(({ role }) => role),
    ["administrator", "administrator"],
  );
});
