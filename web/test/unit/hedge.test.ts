import assert from "node:assert/strict";
import { test } from "node:test";
import { type HedgeOptions, hedged } from "../../app/pixels/hedge.ts";

interface Outcomes {
  failed: string[];
  overtaken: string[];
  answered: string[];
}

function options(outcomes: Outcomes, change: Partial<HedgeOptions> = {}): HedgeOptions {
  return {
    slowAfterMs: 5,
    headerTimeoutMs: 2_000,
    bodyTimeoutMs: 2_000,
    signal: new AbortController().signal,
    onFailed: (url, _, responseStarted) => outcomes.failed.push(responseStarted ? `${url} midway` : url),
    onOvertaken: (url) => outcomes.overtaken.push(url),
    onSuccess: (url) => outcomes.answered.push(url),
    ...change,
  };
}

function noOutcomes(): Outcomes {
  return { failed: [], overtaken: [], answered: [] };
}

/** A request that hangs until it is aborted. */
function hang(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
}

test("a failed request moves to the next node immediately", async () => {
  const outcomes = noOutcomes();
  const send = async (url: string): Promise<string> => {
    if (url === "dead") throw new TypeError("connection refused");
    return url;
  };
  assert.equal(await hedged(["dead", "well"], send, options(outcomes, { slowAfterMs: 60_000 })), "well");
  assert.deepEqual(outcomes, { failed: ["dead"], overtaken: [], answered: ["well"] });
});

test("a slow request is hedged and aborted without counting as a failure", async () => {
  const outcomes = noOutcomes();
  let aborted = false;
  const send = (url: string, signal: AbortSignal): Promise<string> => {
    if (url !== "hangs") return Promise.resolve(url);
    signal.addEventListener("abort", () => (aborted = true));
    return hang(signal);
  };
  assert.equal(await hedged(["hangs", "well"], send, options(outcomes)), "well");
  assert.deepEqual(outcomes, { failed: [], overtaken: ["hangs"], answered: ["well"] });
  assert.ok(aborted);
});

test("a hedge that loses does not count as a failure", async () => {
  const outcomes = noOutcomes();
  let second: (() => void) | undefined;
  const secondStarted = new Promise<void>((resolve) => (second = resolve));
  const send = async (url: string, signal: AbortSignal): Promise<string> => {
    if (url === "second") {
      second?.();
      return hang(signal);
    }
    await secondStarted;
    return url;
  };
  assert.equal(await hedged(["first", "second"], send, options(outcomes)), "first");
  assert.deepEqual(outcomes, { failed: [], overtaken: [], answered: ["first"] });
});

test("the last error is thrown if all nodes fail", async () => {
  const outcomes = noOutcomes();
  const send = async (url: string): Promise<string> => {
    throw new Error(`${url} is down`);
  };
  await assert.rejects(hedged(["a", "b"], send, options(outcomes)), /b is down/);
  assert.deepEqual(outcomes.failed, ["a", "b"]);
  await assert.rejects(hedged([], send, options(outcomes)), /no server/);
});

test("a hanging node times out", async () => {
  const outcomes = noOutcomes();
  const send = (_: string, signal: AbortSignal): Promise<string> => hang(signal);
  await assert.rejects(hedged(["a"], send, options(outcomes, { headerTimeoutMs: 10 })), { name: "TimeoutError" });
  assert.deepEqual(outcomes.failed, ["a"]);
});

// Regression: a node on a slow connection was reported as down because its body took too long.
test("the body has a separate timeout", async () => {
  const outcomes = noOutcomes();
  const send = async (url: string, _: AbortSignal, responseStarted: () => void): Promise<string> => {
    responseStarted();
    await new Promise((resolve) => setTimeout(resolve, 60));
    return url;
  };
  assert.equal(await hedged(["slow"], send, options(outcomes, { headerTimeoutMs: 10 })), "slow");
  assert.deepEqual(outcomes, { failed: [], overtaken: [], answered: ["slow"] });
});

test("a broken or stalled body is distinguished from no response", async () => {
  const outcomes = noOutcomes();
  const send = async (url: string, signal: AbortSignal, responseStarted: () => void): Promise<string> => {
    responseStarted();
    if (url === "stalls") return hang(signal);
    throw new TypeError("the connection was closed");
  };
  const result = hedged(["breaks", "stalls"], send, options(outcomes, { bodyTimeoutMs: 10 }));
  await assert.rejects(result, { name: "TimeoutError" });
  assert.deepEqual(outcomes.failed, ["breaks midway", "stalls midway"]);
});

test("an aborted request does not count as a failure", async () => {
  const outcomes = noOutcomes();
  const abort = new AbortController();
  const result = hedged(["a"], (_, signal) => hang(signal), options(outcomes, { signal: abort.signal }));
  abort.abort(new Error("left"));
  await assert.rejects(result, /left/);
  assert.deepEqual(outcomes, noOutcomes());
});
