// Waits for a condition, and says what it last saw if that never holds.

import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { TIMEOUT_MS } from "./canvas_and_tile_checks.ts";

let lastSeen: unknown;

/** Returns `value`, which a wait will show if it fails. */
export function saw<T>(value: T): T {
  lastSeen = value;
  return value;
}

/** Polls until the condition holds. An error ends the wait at once. */
export async function until(condition: () => Promise<boolean>): Promise<void> {
  const start = Date.now();
  lastSeen = undefined;
  while (!(await condition())) {
    const waitedMs = Date.now() - start;
    if (waitedMs > TIMEOUT_MS) throw new Error(`timed out: ${condition}\nlast saw: ${inspect(lastSeen, { depth: 5 })}`);
    // Polls take the servers' CPU time, so a long wait makes fewer.
    await sleep(Math.min(30 + waitedMs / 10, 500));
  }
}

/** Repeats assertions until they hold, and returns what `check` returns then. */
export async function eventually<T>(check: () => Promise<T> | T): Promise<T> {
  let result!: T;
  await until(async () => {
    try {
      result = await check();
      return true;
    } catch (error) {
      saw(error);
      return false;
    }
  });
  return result;
}

/** Sends a request again while the cluster has no leader. */
export async function whenAvailable(send: () => Promise<Response>): Promise<Response> {
  let response!: Response;
  await until(async () => {
    response = await send();
    if (response.status !== 503) return true;
    saw(await response.text());
    return false;
  });
  return response;
}
