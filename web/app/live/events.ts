// The cluster's event stream: one connection per page, which goes on after its last event when it ends. Lists are
// polled while it is down, and once when it is back.

import type { Api } from "../api/api.ts";
import { EventParser, type ServerEvent } from "../api/event_parser.ts";
import type { Material } from "../api/types.ts";
import type { Batch, Run } from "../api/analysis_types.ts";

/** The server sends a keep-alive every 15 seconds. */
const IDLE_TIMEOUT_MS = 40_000;
const RETRY_DELAY_MS = 500;
const RETRY_DELAY_MAX_MS = 15_000;

/** An event from `GET /v1/events`. Node events are ignored, because nodes are polled. */
export type ClusterEvent =
  | { kind: "run"; data: Run }
  | { kind: "batch"; data: Batch }
  | { kind: "material"; data: Material }
  | { kind: "material_deleted"; data: string }
  /** The id of a case that was created, changed or deleted, or has lost a file. */
  | { kind: "case"; data: string }
  /** The id of a slide whose annotations have changed. */
  | { kind: "annotations"; data: string }
  /** The id of a case or slide whose notes have changed. */
  | { kind: "notes"; data: string }
  /** There is a gap. */
  | { kind: "missed" };

export interface EventHandlers {
  onEvent: (change: ClusterEvent) => void;
  /** Called when the stream connects or disconnects. */
  onLiveChange: (live: boolean) => void;
}

interface Position {
  lastId: string | undefined;
}

const KINDS = new Set<string>(["run", "batch", "material", "material_deleted", "case", "annotations", "notes", "missed"] satisfies ClusterEvent["kind"][]);

export function subscribeToEvents(api: Api, handlers: EventHandlers): void {
  void keepListening(api, handlers);
}

async function keepListening(api: Api, handlers: EventHandlers): Promise<void> {
  let wait = RETRY_DELAY_MS;
  const position: Position = { lastId: undefined };
  for (;;) {
    // Browsers limit connections per server, so hidden tabs do not hold one.
    await whenVisible();
    const connected = await listen(api, position, handlers);
    // After a long pause, fetching the lists costs less than hearing of every change.
    if (document.hidden) position.lastId = undefined;
    if (!connected || position.lastId === undefined) handlers.onLiveChange(false);
    wait = connected ? RETRY_DELAY_MS : Math.min(wait * 2, RETRY_DELAY_MAX_MS);
    await new Promise((resolve) => setTimeout(resolve, wait));
  }
}

/** Reads events until the connection ends. Returns whether it was established. */
async function listen(api: Api, position: Position, { onEvent, onLiveChange }: EventHandlers): Promise<boolean> {
  const abort = new AbortController();
  const end = (): void => abort.abort();
  const hidden = (): void => void (document.hidden && end());
  document.addEventListener("visibilitychange", hidden);
  let idleTimer: ReturnType<typeof setTimeout> | undefined;
  let connected = false;
  try {
    const stream = await api.stream("/v1/events", abort.signal, position.lastId);
    connected = true;
    onLiveChange(true);
    const [parser, reader, decoder] = [new EventParser(), stream.getReader(), new TextDecoder()];
    for (;;) {
      clearTimeout(idleTimer);
      idleTimer = setTimeout(end, IDLE_TIMEOUT_MS);
      const { done, value } = await reader.read();
      if (done) return connected;
      for (const event of parser.feed(decoder.decode(value, { stream: true }))) {
        const change = parseEvent(event);
        if (change) onEvent(change);
      }
      position.lastId = parser.lastId ?? position.lastId;
    }
  } catch {
    return connected; // The cluster poll reports outages.
  } finally {
    clearTimeout(idleTimer);
    document.removeEventListener("visibilitychange", hidden);
  }
}

function parseEvent({ kind, data }: ServerEvent): ClusterEvent | undefined {
  return KINDS.has(kind) ? ({ kind, data: JSON.parse(data) as unknown } as ClusterEvent) : undefined;
}

function whenVisible(): Promise<void> {
  if (!document.hidden) return Promise.resolve();
  return new Promise((resolve) => {
    const check = (): void => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", check);
      resolve();
    };
    document.addEventListener("visibilitychange", check);
  });
}
