import assert from "node:assert/strict";
import { test } from "node:test";
import { Api } from "../../app/api/api.ts";
import { MaterialTokens } from "../../app/api/material_tokens.ts";
import { NodeHealth } from "../../app/pixels/replicas.ts";
import { MaterialSource } from "../../app/pixels/material_reader.ts";

let pageToken: string | null = "administrators";
Object.assign(globalThis, { sessionStorage: { getItem: () => pageToken } });

/** Creates a token cache on a mock cluster, and records the requests. */
function setUp(respond: () => Response | Promise<Response>): { tokens: MaterialTokens; asked: string[] } {
  const requests: string[] = [];
  const send = async (url: unknown): Promise<Response> => {
    requests.push(String(url));
    return respond();
  };
  return { tokens: new MaterialTokens(new Api("http://one", send as typeof fetch)), asked: requests };
}

const tokenResponse = (token: string): Response => Response.json({ token, expires_at: "2030-01-01T00:00:00Z" }, { status: 201 });

test("URLs contain a ticket instead of the page's token", async () => {
  const { tokens, asked: requests } = setUp(() => tokenResponse("for-m-1"));
  const realFetch = globalThis.fetch;
  const fetched: [string, RequestInit | undefined][] = [];
  globalThis.fetch = async (url, init) => {
    fetched.push([String(url), init]);
    return Response.json("fine");
  };
  try {
    const source = new MaterialSource(new NodeHealth(), tokens.of("m-1"));
    source.update([{ state: "verified", url: "http://a:7500", live: true }]);
    await Promise.all([1, 2, 3].map(() => source.json("/v1/materials/m-1/slide", new AbortController().signal)));
    assert.deepEqual(requests, ["http://one/v1/materials/m-1/tokens"]);
    for (const [url, init] of fetched) {
      assert.equal(url, "http://a:7500/v1/materials/m-1/slide?token=for-m-1");
      assert.deepEqual(init?.headers, {});
    }
    assert.equal(source.url("/x?y=z"), "http://a:7500/x?y=z&token=for-m-1");
  } finally {
    globalThis.fetch = realFetch;
  }
});

test("a token is renewed early and the old one is used meanwhile", async (context) => {
  context.mock.timers.enable({ apis: ["Date"], now: 1e12 });
  let count = 0;
  const { tokens, asked: requests } = setUp(() => tokenResponse(`token-${(count += 1)}`));
  const tokenProvider = tokens.of("m-1");
  assert.equal((await tokenProvider.credentials()).token, "token-1");
  context.mock.timers.tick(299_000);
  assert.equal((await tokenProvider.credentials()).token, "token-1");
  assert.equal(requests.length, 1);
  context.mock.timers.tick(2_000);
  assert.equal((await tokenProvider.credentials()).token, "token-1");
  assert.equal(requests.length, 2);
  while (tokenProvider.token() === "token-1") await new Promise((resolve) => setImmediate(resolve));
  assert.equal((await tokenProvider.credentials()).token, "token-2");
  context.mock.timers.tick(900_000);
  assert.equal(tokenProvider.token(), undefined);
  assert.equal((await tokenProvider.credentials()).token, "token-3");
});

test("without coordinators, the page's token goes in a header and renewals are throttled", async () => {
  const { tokens, asked: requests } = setUp(() => Response.json({ code: "no_leader" }, { status: 503 }));
  for (let tile = 0; tile < 5; tile += 1) {
    assert.deepEqual(await tokens.of("m-1").credentials(), { headers: { Authorization: "Bearer administrators" } });
  }
  assert.equal(requests.length, 1);
});

test("a page token for a single material is used directly", async () => {
  const { tokens } = setUp(() => Response.json({ code: "forbidden" }, { status: 403 }));
  assert.equal((await tokens.of("m-1").credentials()).token, "administrators");
});

test("downloads have a token of their own, and none is kept after another login", async () => {
  let count = 0;
  const { tokens } = setUp(() => tokenResponse(`token-${(count += 1)}`));
  assert.equal((await tokens.of("m-1").credentials()).token, "token-1");
  assert.equal((await tokens.of("m-1", "download").credentials()).token, "token-2");
  assert.equal(tokens.of("m-1").token(), "token-1");
  pageToken = "of another session";
  assert.equal((await tokens.of("m-1").credentials()).token, "token-3");
});

test("no token is requested without authentication", async () => {
  pageToken = null;
  const { tokens, asked: requests } = setUp(() => tokenResponse("x"));
  assert.deepEqual(await tokens.of("m-1").credentials(), { headers: {} });
  assert.equal(requests.length, 0);
  pageToken = "administrators";
});

test("a ticket is narrow, unless the cluster is being upgraded", async () => {
  const scopes: unknown[] = [];
  const send = async (_: unknown, init: RequestInit): Promise<Response> => {
    const { scope } = JSON.parse(String(init.body));
    scopes.push(scope);
    const refusal = { code: "upgrading", title: "The cluster is being upgraded", status: 503, detail: "" };
    return scope === undefined ? tokenResponse("whole") : Response.json(refusal, { status: 503 });
  };
  pageToken = "administrators";
  const tokens = new MaterialTokens(new Api("http://one", send as typeof fetch));
  assert.equal((await tokens.of("m-1").credentials()).token, "whole");
  assert.deepEqual(scopes, [["pixels", "label"], undefined]);
});
