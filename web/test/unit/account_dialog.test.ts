import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { createStep, type Step, stepOfLink } from "../../app/account/dialog_steps.ts";
import { parseLink } from "../../app/api/account_requests.ts";

const storage = new Map<string, string>();
const requests: [string, unknown][] = [];
let responses: Record<string, () => Response> = {};

const json = (value: unknown, status = 200): Response => new Response(JSON.stringify(value), { status });
const login = (): Response =>
  json({ access_token: "a", expires_in_s: 900, refresh_token: "r", user: { name: "ada" } });
const wrongLogin = (): Response => json({ code: "wrong_login", title: "Name or password is wrong" }, 401);

Object.assign(globalThis, {
  sessionStorage: { getItem: () => null, removeItem: () => {} },
  localStorage: {
    getItem: (key: string) => storage.get(key) ?? null,
    setItem: (key: string, value: string) => storage.set(key, value),
    removeItem: (key: string) => storage.delete(key),
  },
  fetch: async (path: string, init: RequestInit) => {
    requests.push([path, typeof init.body === "string" ? JSON.parse(init.body) : undefined]);
    return responses[path]?.() ?? json({}, 404);
  },
});

beforeEach(() => {
  storage.clear();
  requests.length = 0;
});

const run = async (step: Step | undefined, values = {}): Promise<Step> => {
  assert.ok(step?.run);
  return step.run(values);
};

test("account links are distinguished from view positions", () => {
  assert.deepEqual(parseLink("#register=eyJh.eyJz.c2ln"), { kind: "register", token: "eyJh.eyJz.c2ln" });
  assert.deepEqual(parseLink("#invitation=i-0123.ab"), { kind: "invitation", token: "i-0123.ab" });
  for (const other of ["", "#", "#x=1&y=2&zoom=1", "#reset=", "#token=a"]) assert.equal(parseLink(other), undefined, other);
});

test("registration is offered only if the policy allows it", async () => {
  for (const mode of ["closed", "invitation"] as const) assert.equal(createStep({ mode }), undefined);
  const byMail = createStep({ mode: "domain", domains: ["lab.example", "clinic.example"] });
  assert.match(byMail?.text ?? "", /@lab\.example or @clinic\.example/);
  responses = { "/v1/register/mail": () => new Response(null, { status: 202 }) };
  assert.match((await run(byMail, { email: "ada@lab.example" })).text, /ada@lab\.example/);
  assert.deepEqual(requests, [["/v1/register/mail", { email: "ada@lab.example" }]]);
});

test("open registration detects a taken name by logging in", async () => {
  responses = { "/v1/register": () => new Response(null, { status: 202 }), "/v1/login": login };
  const typed = { name: "ada", email: "", newPassword: "correct horse" };
  assert.equal((await run(createStep({ mode: "open" }), typed)).loggedIn, true);
  assert.deepEqual(requests[0], ["/v1/register", { name: "ada", password: "correct horse" }]);
  responses["/v1/login"] = wrongLogin;
  await assert.rejects(run(createStep({ mode: "open" }), typed), /the name ada may be taken/);
});

test("a failed login after registration leads to the login step", async () => {
  responses = { "/v1/register": () => json({ email: "ada@lab.example" }, 201), "/v1/login": () => json({}, 503) };
  const next = await run(await stepOfLink({ kind: "register", token: "t" }), { name: "ada", newPassword: "correct horse" });
  assert.deepEqual([next.action, next.values], ["Log in", { name: "ada", password: "correct horse" }]);
});

test("the login form is prefilled after a password reset", async () => {
  responses = { "/v1/login/reset": () => new Response(null, { status: 204 }) };
  const next = await run(await stepOfLink({ kind: "reset", token: "t" }), { newPassword: "correct horse" });
  assert.deepEqual(requests, [["/v1/login/reset", { token: "t", password: "correct horse" }]]);
  assert.deepEqual(next.values, { password: "correct horse" });
});

test("an invitation's first step depends on the policy and the session", async () => {
  const open = (): Promise<Step> => stepOfLink({ kind: "invitation", token: "i-1.a" });
  responses = { "/v1/register": () => json({ mode: "closed" }), "/v1/login": login };
  const byLogin = await open();
  assert.deepEqual([byLogin.action, byLogin.other], ["Log in and join", undefined]);
  responses["/v1/register"] = () => json({ mode: "invitation" });
  assert.equal((await open()).action, "Create the account");
  responses["/v1/invitations/accept"] = () => json({ title: "There is no such thing", detail: "it has ended" }, 404);
  const rejected = await run(byLogin, { name: "ada", password: "correct horse" });
  assert.equal(rejected.loggedIn, true);
  assert.match(rejected.text, /it has ended/);
  assert.equal((await open()).action, "Join the team");
});
