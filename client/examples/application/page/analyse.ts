// Has the backend start an analysis, and waits for its result.

import type { Run } from "../backend/microtome.ts";
import { callBackend, sleep, withRetries } from "./requests.ts";

export async function analyse(slide: string): Promise<Record<string, unknown>> {
  const path = `slides/${slide}/analysis`;
  await callBackend("POST", path);
  for (;;) {
    const { state, result } = await withRetries(() => callBackend<Run>("GET", path));
    if (state === "done") return result ?? {};
    if (state === "error" || state === "canceled") throw new Error(`The analysis has ended with "${state}".`);
    await sleep(1);
  }
}
