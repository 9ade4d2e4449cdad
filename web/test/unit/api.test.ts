import assert from "node:assert/strict";
import { test } from "node:test";
import { Api } from "../../app/api/api.ts";
import { Problem } from "../../app/api/problem.ts";
import { whenChanged } from "../../app/signals.ts";

const [ONE, TWO, THREE] = ["http://one:7400", "http://two:7400", "http://three:7400"] as const;

// The API reads a token from the tab's storage, which Node does not have.
Object.assign(globalThis, { sessionStorage: { getItem: () => "t0k3n" } });

type Handler = (url: string, init: RequestInit) => Response | Promise<Response>;

function api(handler: Handler): { api: Api; asked: [string, RequestInit][] } {
  const requests: [string, RequestInit][] = [];
  const send = async (url: unknown, init?: RequestInit): Promise<Response> => {
    requests.push([String(url), init ?? {}]);
    return handler(String(url), init ?? {});
  };
  const client = new Api(ONE, send as typeof fetch);
  client.setCoordinators([ONE, TWO, `${THREE}/`]);
  return { api: client, asked: requests };
}

const json = (value: unknown, status = 200): Response => new Response(JSON.stringify(value), { status });

test("calls fail over to the next coordinator and stay there", async () => {
  const { api: client, asked: requests } = api((url) => {
    if (url.startsWith(ONE)) throw new TypeError("failed to fetch");
    return json({ leader: 2 });
  });
  const failovers: string[][] = [];
  whenChanged(client.lastFailover, ({ from, to }) => failovers.push([from, to]));
  await client.get("/v1/cluster");
  await client.get("/v1/nodes");
  assert.deepEqual(requests.map(([url]) => url), [`${ONE}/v1/cluster`, `${TWO}/v1/cluster`, `${TWO}/v1/nodes`]);
  assert.deepEqual(failovers, [[ONE, TWO]]);
  assert.equal(client.server, TWO);
});

// Regression: with two of three coordinators off, the page said that the one that was left did not respond.
test("a coordinator without a majority is heard over the silence of the others", async () => {
  const { api: client } = api((url) => {
    if (!url.startsWith(ONE)) throw new TypeError("failed to fetch");
    return json({ code: "no_leader" }, 503);
  });
  await assert.rejects(client.get("/v1/cluster"), { code: "no_leader" });
});

function recordFailovers(client: Api): string[][] {
  const failovers: string[][] = [];
  whenChanged(client.lastFailover, ({ from, to }) => failovers.push([from, to]));
  return failovers;
}

// Regression: a follower that briefly had no leader was reported as down.
test("an error response fails over without a notification", async () => {
  const { api: client } = api((url) => (url.startsWith(ONE) ? json({}, 503) : json({})));
  const failovers = recordFailovers(client);
  await client.get("/v1/cluster");
  assert.equal(client.server, TWO);
  assert.deepEqual(failovers, []);
});

test("concurrent calls report a failover once", async () => {
  const { api: client } = api((url) => {
    if (url.startsWith(ONE)) throw new TypeError("failed to fetch");
    return json({});
  });
  const failovers = recordFailovers(client);
  await Promise.all([client.get("/v1/cluster"), client.get("/v1/nodes")]);
  assert.deepEqual(failovers, [[ONE, TWO]]);
});

// Regression: a slow call that finished last reported the new preferred coordinator as down.
test("a slow call does not undo a failover", async () => {
  let slow: (() => void) | undefined;
  const { api: client } = api((url) => {
    if (url === `${ONE}/v1/slow`) return new Promise((resolve) => (slow = () => resolve(json({}))));
    if (url.startsWith(ONE)) throw new TypeError("failed to fetch");
    return json({});
  });
  const failovers = recordFailovers(client);
  const first = client.get("/v1/slow");
  await client.get("/v1/cluster");
  slow?.();
  await first;
  assert.equal(client.server, TWO);
  assert.deepEqual(failovers, [[ONE, TWO]]);
});

test("there is no failover from a coordinator that has since responded to another call", async () => {
  let fail: (() => void) | undefined;
  const { api: client } = api((url) => {
    if (url === `${ONE}/v1/late`) return new Promise((_, reject) => (fail = () => reject(new TypeError("too late"))));
    return json({});
  });
  const failovers = recordFailovers(client);
  const late = client.get("/v1/late");
  await client.get("/v1/cluster");
  fail?.();
  await late;
  assert.equal(client.server, ONE);
  assert.deepEqual(failovers, []);
});

test("a retried write keeps its idempotency key", async () => {
  const { api: client, asked: requests } = api((url) => (url.startsWith(THREE) ? json({ id: "r-1" }, 201) : json({}, 503)));
  await client.post("/v1/runs", { pipeline: "tissue" });
  const keys = requests.map(([, init]) => (init.headers as Record<string, string>)["Idempotency-Key"]);
  assert.equal(requests.length, 3);
  assert.equal(new Set(keys).size, 1);
  assert.match(keys[0] ?? "", /^[0-9a-f]{32}$/);
  assert.equal((requests[0]?.[1].headers as Record<string, string>)["Authorization"], "Bearer t0k3n");
});

test("a permanent error is returned without a retry", async () => {
  const body = { status: 404, code: "not_found", title: "There is nothing here", detail: "no m-1", way_out: "List." };
  const { api: client, asked: requests } = api(() => json(body, 404));
  const problem = await client.get("/v1/materials/m-1").catch((thrown: unknown) => thrown);
  assert.ok(problem instanceof Problem);
  assert.deepEqual([problem.code, problem.detail, problem.remedy], ["not_found", "no m-1", "List."]);
  assert.equal(requests.length, 1);
});

test("an unchanged response returns the same object", async () => {
  let count = 1;
  const { api: client } = api(() => json({ count }));
  const first = await client.get("/v1/cluster");
  assert.equal(await client.get("/v1/cluster"), first);
  count = 2;
  assert.notEqual(await client.get("/v1/cluster"), first);
});

test("a proxy's error page becomes a Problem", async () => {
  const { api: client } = api(() => new Response("<h1>Bad Gateway</h1>", { status: 502 }));
  await assert.rejects(client.get("/v1/cluster"), (thrown) => thrown instanceof Problem && thrown.retryable);
});

test("the caller's signal ends a stream after its headers have come", async () => {
  const { api: client, asked: requests } = api(() => json({}));
  const caller = new AbortController();
  await client.stream("/v1/events", caller.signal);
  const sent = requests[0]?.[1].signal;
  assert.equal(sent?.aborted, false);
  caller.abort("left");
  assert.equal(sent?.reason, "left");
});
