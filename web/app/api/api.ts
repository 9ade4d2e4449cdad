// Client for the control API. Fails over between coordinators and stays with the last one that responded.

import { Problem, asProblem, problemFrom } from "./problem.ts";
import { authorization } from "./token.ts";

/** Timeout per request and coordinator. */
const ANSWER_WITHIN_MS = 8_000;
/** Number of responses cached so that unchanged ones keep their object identity. */
const REMEMBERED_MAX = 64;

/** How a call failed: with no response, or with an error response. */
type Failure = "silent" | "refused";

interface More {
  body?: unknown;
  /** Idempotency key, shared by all retries of a write. */
  key?: string;
  signal?: AbortSignal;
}

const asText = (answer: Response): Promise<string> => answer.text();

export class Api {
  /** Called after failing over from an unresponsive coordinator. */
  onMoved: (from: string, to: string) => void = () => {};
  private servers: string[];
  /** Logical clock that orders responses relative to calls. */
  private turn = 0;
  /** Sequence number of each server's last response, including error responses. */
  private readonly heard = new Map<string, number>();
  private readonly remembered = new Map<string, { text: string; value: unknown }>();

  constructor(first: string, private readonly send: typeof fetch = (...request) => fetch(...request)) {
    this.servers = [first];
  }

  /** The preferred coordinator. */
  get server(): string {
    return this.servers[0] ?? "";
  }

  /** Replaces the list of coordinators, keeping the current one first. */
  learn(urls: string[]): void {
    const others = urls.map((url) => url.replace(/\/+$/, "")).filter((url) => url !== this.server);
    this.servers = [this.server, ...new Set(others)];
    for (const url of this.heard.keys()) if (!this.servers.includes(url)) this.heard.delete(url);
  }

  /** Returns the same object as the previous call if the response is unchanged. */
  async get<T>(path: string): Promise<T> {
    const text = await this.call("GET", path, asText);
    const known = this.remembered.get(path);
    if (known?.text === text) return known.value as T;
    const value = JSON.parse(text) as T;
    this.remembered.delete(path);
    this.remembered.set(path, { text, value });
    if (this.remembered.size > REMEMBERED_MAX) {
      for (const oldest of this.remembered.keys()) {
        this.remembered.delete(oldest);
        break;
      }
    }
    return value;
  }

  /** Sends an idempotency key, so that a retry on another coordinator is safe. */
  async post<T>(path: string, body?: unknown): Promise<T> {
    const text = await this.call("POST", path, asText, { body, key: randomKey() });
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  async patch<T>(path: string, body: unknown): Promise<T> {
    return JSON.parse(await this.call("PATCH", path, asText, { body })) as T;
  }

  async delete(path: string): Promise<void> {
    await this.call("DELETE", path, asText);
  }

  /** Opens a streaming response. The timeout applies only to the headers. */
  async stream(path: string, signal: AbortSignal): Promise<ReadableStream<Uint8Array>> {
    return this.call("GET", path, async ({ body }) => body ?? new Blob().stream(), { signal });
  }

  private async call<T>(method: string, path: string, take: (answer: Response) => Promise<T>, more: More = {}): Promise<T> {
    const { body, key, signal } = more;
    const headers: Record<string, string> = { Accept: "application/json, */*;q=0.5", ...authorization() };
    if (body !== undefined) headers["Content-Type"] = "application/json";
    if (key !== undefined) headers["Idempotency-Key"] = key;
    let last = new Problem(0, "unreachable", "No server available", "no coordinator is known", "Reload the page.");
    const began = this.turn;
    const failed = new Map<string, Failure>();
    for (const server of [...this.servers]) {
      signal?.throwIfAborted();
      failed.set(server, "silent");
      const late = new AbortController();
      const timer = setTimeout(() => late.abort(new DOMException("", "TimeoutError")), ANSWER_WITHIN_MS);
      try {
        const response = await this.send(server + path, {
          method,
          headers,
          body: body === undefined ? null : JSON.stringify(body),
          signal: signal ? AbortSignal.any([signal, late.signal]) : late.signal,
        });
        failed.set(server, "refused");
        this.heard.set(server, (this.turn += 1));
        if (!response.ok) throw await problemFrom(response);
        const taken = await take(response);
        this.prefer(server, failed, began);
        return taken;
      } catch (thrown) {
        last = asProblem(thrown, server);
        if (!last.retryable) throw last;
      } finally {
        clearTimeout(timer);
      }
    }
    throw last;
  }

  /** Makes `server` the preferred coordinator if the current one failed the same call. */
  private prefer(server: string, failed: ReadonlyMap<string, Failure>, began: number): void {
    const before = this.server;
    const failure = failed.get(before);
    if (server === before || failure === undefined) return;
    // It has responded to another call since, so it is still up.
    if (failure === "silent" && (this.heard.get(before) ?? 0) > began) return;
    this.servers = [server, ...this.servers.filter((other) => other !== server)];
    if (failure === "silent") this.onMoved(before, server);
  }
}

/** Avoids `crypto.randomUUID`, which needs a secure context. The console may be served over plain HTTP. */
function randomKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
