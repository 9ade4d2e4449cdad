// Client for the control API. Fails over between coordinators and stays with the last one that responded.

import { signal } from "@preact/signals";
import { Problem, asProblem, problemFrom, refuseSignOnPage } from "./problem.ts";
import { authorization, token } from "./credential_storage.ts";
import { DIRECT, isLoopback } from "./node_ways.ts";

/** Timeout per request and coordinator. */
const RESPONSE_TIMEOUT_MS = 8_000;
/** Number of responses cached so that unchanged ones keep their object identity. */
const CACHED_MAX = 64;

/** How a call failed: with no response, or with an error response. */
type Failure = "silent" | "refused";

interface CallOptions {
  body?: unknown;
  /** Idempotency key, shared by all retries of a write. */
  key?: string;
  signal?: AbortSignal;
  /** The version of the record that may be changed. */
  version?: string | null;
  /** The event after which a stream goes on. */
  lastEventId?: string | undefined;
}

const asText = (response: Response): Promise<string> => response.text();

export class Api {
  /** The last move away from an unresponsive coordinator. */
  readonly lastFailover = signal({ from: "", to: "" });
  /** Called when a read fails because of its token. The read is repeated if this returns true. */
  onRejectedToken: (rejected: string) => Promise<boolean> = async () => false;
  private servers: string[];
  /** Logical clock that orders responses relative to calls. */
  private sequence = 0;
  /** Sequence number of each server's last response, including error responses. */
  private readonly lastResponse = new Map<string, number>();
  private readonly cache = new Map<string, { text: string; value: unknown }>();

  constructor(first: string, private readonly send: typeof fetch = (...request) => fetch(...request)) {
    this.servers = [first];
  }

  /** The preferred coordinator. */
  get server(): string {
    return this.servers[0] ?? "";
  }

  /** Replaces the list of coordinators, keeping the current one first. */
  setCoordinators(urls: string[]): void {
    // Through a tunnel or a container's port, an address may mean something else, or go round it in clear.
    const isUsable = (url: string): boolean => {
      if (!isLoopback(this.server)) return !isLoopback(url);
      if (!isLoopback(url)) return url.startsWith("https:");
      return urls.some((listed) => new URL(listed).port === new URL(this.server).port);
    };
    const others = urls.filter(isUsable).map((url) => url.replace(/\/+$/, "")).filter((url) => url !== this.server);
    this.servers = [this.server, ...new Set(others)];
    for (const url of this.lastResponse.keys()) if (!this.servers.includes(url)) this.lastResponse.delete(url);
  }

  /** Returns the same object as the previous call if the response is unchanged. */
  async get<T>(path: string): Promise<T> {
    const text = await this.read(path);
    const cached = this.cache.get(path);
    if (cached?.text === text) return cached.value as T;
    const value = JSON.parse(text) as T;
    this.cache.delete(path);
    this.cache.set(path, { text, value });
    if (this.cache.size > CACHED_MAX) {
      for (const oldest of this.cache.keys()) {
        this.cache.delete(oldest);
        break;
      }
    }
    return value;
  }

  /** Sends an idempotency key, so that a retry on another coordinator is safe. */
  async post<T>(path: string, body?: unknown, key = randomKey()): Promise<T> {
    const text = await this.call("POST", path, asText, { body, key });
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** For a response whose status and headers say all. */
  async postForHead(path: string): Promise<Response> {
    return this.call("POST", path, async (response) => response);
  }

  async put<T>(path: string, body: unknown): Promise<T> {
    const text = await this.call("PUT", path, asText, { body });
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  async patch<T>(path: string, body: unknown): Promise<T> {
    const text = await this.call("PATCH", path, asText, { body });
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** Resolves to the deletion by which it can be undone, if any. */
  async delete(path: string): Promise<string | null> {
    return this.call("DELETE", path, async ({ headers }) => headers.get("Microtome-Deletion"));
  }

  /** Reads a record with the version that `writeVersion` takes. */
  async getVersion<T>(path: string): Promise<{ record: T; version: string | null }> {
    return this.call("GET", path, async (response) => ({ record: (await response.json()) as T, version: response.headers.get("ETag") }));
  }

  /** Fails with `precondition_failed` if the record no longer has that version. */
  async writeVersion<T>(method: string, path: string, body: unknown, version: string | null): Promise<T> {
    const text = await this.call(method, path, asText, { body, version });
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** Opens a streaming response. The timeout applies only to the headers. */
  async stream(path: string, signal: AbortSignal, lastEventId?: string): Promise<ReadableStream<Uint8Array>> {
    return this.call("GET", path, async ({ body }) => body ?? new Blob().stream(), { signal, lastEventId });
  }

  /** Posts a file, without a timeout, and opens the streaming response. */
  async postFile(path: string, body: Blob): Promise<ReadableStream<BufferSource>> {
    return this.call("POST", path, async (response) => response.body ?? new Blob().stream(), { body });
  }

  /** Only reads report a rejected token. For a write, the same errors can refer to a password or token in the body. */
  private async read(path: string): Promise<string> {
    const used = token();
    try {
      return await this.call("GET", path, asText);
    } catch (thrown) {
      const rejected = thrown instanceof Problem && thrown.needsLogin && used !== undefined;
      if (rejected && (await this.onRejectedToken(used))) return this.call("GET", path, asText);
      throw thrown;
    }
  }

  private async call<T>(method: string, path: string, readBody: (response: Response) => Promise<T>, options: CallOptions = {}): Promise<T> {
    const { body, key, signal, version, lastEventId } = options;
    const headers: Record<string, string> = { Accept: "application/json, */*;q=0.5", ...DIRECT, ...authorization() };
    if (body !== undefined) headers["Content-Type"] = body instanceof Blob ? "application/octet-stream" : "application/json";
    if (key !== undefined) headers["Idempotency-Key"] = key;
    if (version) headers["If-Match"] = version;
    if (lastEventId !== undefined) headers["Last-Event-ID"] = lastEventId;
    let lastProblem = new Problem(0, "unreachable", "No server available", "no coordinator is known", "Reload the page.");
    let noLeader: Problem | undefined;
    const startSequence = this.sequence;
    const failed = new Map<string, Failure>();
    for (const server of [...this.servers]) {
      signal?.throwIfAborted();
      failed.set(server, "silent");
      const timeout = new AbortController();
      // Safari before 17.4 and Firefox before 124 lack `AbortSignal.any`.
      const passOnAbort = (): void => timeout.abort(signal?.reason);
      signal?.addEventListener("abort", passOnAbort, { once: true });
      const timer = body instanceof Blob ? undefined : setTimeout(() => timeout.abort(new DOMException("", "TimeoutError")), RESPONSE_TIMEOUT_MS);
      try {
        const response = await this.send(server + path, {
          method,
          headers,
          body: body === undefined ? null : body instanceof Blob ? body : JSON.stringify(body),
          signal: timeout.signal,
        });
        failed.set(server, "refused");
        this.lastResponse.set(server, (this.sequence += 1));
        if (!response.ok) throw await problemFrom(response);
        refuseSignOnPage(response);
        const result = await readBody(response);
        this.prefer(server, failed, startSequence);
        return result;
      } catch (thrown) {
        // After a success it stays, because it also ends the response's stream.
        signal?.removeEventListener("abort", passOnAbort);
        lastProblem = asProblem(thrown, server);
        if (!lastProblem.retryable) throw lastProblem;
        if (lastProblem.code === "no_leader") noLeader = lastProblem;
      } finally {
        clearTimeout(timer);
      }
    }
    // A coordinator that answers knows more than the silence of the others tells.
    throw noLeader ?? lastProblem;
  }

  /** Makes `server` the preferred coordinator if the current one failed the same call. */
  private prefer(server: string, failed: ReadonlyMap<string, Failure>, startSequence: number): void {
    const before = this.server;
    const failure = failed.get(before);
    if (server === before || failure === undefined) return;
    // It has responded to another call since, so it is still up.
    if (failure === "silent" && (this.lastResponse.get(before) ?? 0) > startSequence) return;
    this.servers = [server, ...this.servers.filter((other) => other !== server)];
    if (failure === "silent") this.lastFailover.value = { from: before, to: server };
  }
}

/** Avoids `crypto.randomUUID`, which needs a secure context. The console may be served over plain HTTP. */
export function randomKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
