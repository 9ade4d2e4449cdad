// The cluster's event stream: one connection per page, reopened when it breaks. Lists are polled while it is down, and
// once after each reconnect.

import type { Api } from "../api/api.ts";
import { EventParser, type ServerEvent } from "../api/event_parser.ts";
import type { Material } from "../api/types.ts";
import type { Batch, Run } from "../api/work.ts";

/** The server sends a keep-alive every 15 seconds. */
const SILENT_AFTER_MS = 40_000;
const AGAIN_AFTER_MS = 500;
const AGAIN_AFTER_MAX_MS = 15_000;

/** An event from `GET /v1/events`. Node events are ignored, because nodes are polled. */
export type News =
  | { kind: "run"; data: Run }
  | { kind: "batch"; data: Batch }
  | { kind: "material"; data: Material }
  | { kind: "material_deleted"; data: string }
  /** Some events were dropped. */
  | { kind: "missed" };

export interface Hearing {
  hear: (news: News) => void;
  /** Called when the stream connects or disconnects. */
  turn: (live: boolean) => void;
}

const KINDS = new Set<string>(["run", "batch", "material", "material_deleted", "missed"] satisfies News["kind"][]);

export function listenForNews(api: Api, hearing: Hearing): void {
  void keepListening(api, hearing);
}

async function keepListening(api: Api, hearing: Hearing): Promise<void> {
  let wait = AGAIN_AFTER_MS;
  for (;;) {
    // Browsers limit connections per server, so hidden tabs do not hold one.
    await whenShown();
    const heard = await listen(api, hearing);
    hearing.turn(false);
    wait = heard ? AGAIN_AFTER_MS : Math.min(wait * 2, AGAIN_AFTER_MAX_MS);
    await new Promise((resolve) => setTimeout(resolve, wait));
  }
}

/** Reads events until the connection ends. Returns whether it was established. */
async function listen(api: Api, { hear, turn }: Hearing): Promise<boolean> {
  const abort = new AbortController();
  const end = (): void => abort.abort();
  const hidden = (): void => void (document.hidden && end());
  document.addEventListener("visibilitychange", hidden);
  let silent: ReturnType<typeof setTimeout> | undefined;
  let heard = false;
  try {
    const stream = await api.stream("/v1/events", abort.signal);
    heard = true;
    turn(true);
    const [parser, reader, decoder] = [new EventParser(), stream.getReader(), new TextDecoder()];
    for (;;) {
      clearTimeout(silent);
      silent = setTimeout(end, SILENT_AFTER_MS);
      const { done, value } = await reader.read();
      if (done) return heard;
      for (const event of parser.feed(decoder.decode(value, { stream: true }))) {
        const news = asNews(event);
        if (news) hear(news);
      }
    }
  } catch {
    return heard; // The cluster poll reports outages.
  } finally {
    clearTimeout(silent);
    document.removeEventListener("visibilitychange", hidden);
  }
}

function asNews({ kind, data }: ServerEvent): News | undefined {
  return KINDS.has(kind) ? ({ kind, data: JSON.parse(data) as unknown } as News) : undefined;
}

function whenShown(): Promise<void> {
  if (!document.hidden) return Promise.resolve();
  return new Promise((resolve) => {
    const look = (): void => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", look);
      resolve();
    };
    document.addEventListener("visibilitychange", look);
  });
}
