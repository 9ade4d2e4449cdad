// Reads a material's bytes, tiles and images from its replicas, with failover.

import { Problem, asProblem, problemFrom, refuseSignOnPage } from "../api/problem.ts";
import { NO_AUTH, type TokenProvider } from "../api/material_tokens.ts";
import { withToken } from "../api/credential_storage.ts";
import { nodeWays } from "../api/node_ways.ts";
import type { Holder } from "../api/sources.ts";
import { type SendRequest, hedged } from "./hedge.ts";
import { isDamagedJpeg } from "./jpeg_check.ts";
import { NodeHealth, replicaOrder } from "./replicas.ts";

/** Delays after which a request is hedged, and after which it fails. */
export interface Timeouts {
  slowAfterMs: number;
  headerTimeoutMs: number;
}

/** For stored or quickly generated data. */
export const DEFAULT_TIMEOUTS: Timeouts = { slowAfterMs: 2_500, headerTimeoutMs: 10_000 };
/** For images rendered from hundreds of tiles, possibly after queueing. */
export const RENDER_TIMEOUTS: Timeouts = { slowAfterMs: 10_000, headerTimeoutMs: 30_000 };
/** Detects connections that die silently during the body. */
const BODY_TIMEOUT_MS = 30_000;

export class MaterialSource {
  private replicas: readonly Holder[] = [];
  /** URLs for which the browser may have cached a damaged response. */
  private readonly spoiled = new Set<string>();
  private readonly ahead = new Map<string, ImageBitmap>();
  /** Whether a node has allowed and recorded the viewing of what was fetched ahead. */
  private isViewingConfirmed = Promise.resolve(false);

  constructor(
    readonly health: NodeHealth,
    private readonly tokenProvider: TokenProvider = NO_AUTH,
  ) {}

  update(replicas: readonly Holder[]): void {
    this.replicas = replicas;
  }

  /** Returns the URL of `path` on the best replica, for links and `<img>`. */
  url(path: string): string | undefined {
    // A link's outcome is never recorded, so it must not consume a probe.
    const [first] = replicaOrder(this.replicas, this.health, path, Date.now(), false);
    return first === undefined ? undefined : withToken(nodeWays.current(first) + path, this.tokenProvider.token());
  }

  /** Lets `url` name a node itself if that can be reached. */
  async findWays(): Promise<void> {
    await Promise.all(this.replicas.map(({ url }) => nodeWays.find(url)));
  }

  /** Keeps a tile of the overview for `bitmap`. The audit log has it as a thumbnail. */
  async fetchAhead(path: string, signal: AbortSignal): Promise<void> {
    this.ahead.set(path, await this.read(`${path}${path.includes("?") ? "&" : "?"}preview=true`, readBitmap, signal, DEFAULT_TIMEOUTS));
  }

  async json<T>(path: string, signal: AbortSignal): Promise<T> {
    return this.read(path, (response) => response.json() as Promise<T>, signal, DEFAULT_TIMEOUTS);
  }

  async blob(path: string, signal: AbortSignal): Promise<Blob> {
    return this.read(path, (response) => response.blob(), signal, DEFAULT_TIMEOUTS);
  }

  async answer(path: string, signal: AbortSignal): Promise<{ status: number; bytes: Uint8Array }> {
    return this.read(path, async (response) => ({ status: response.status, bytes: new Uint8Array(await response.arrayBuffer()) }), signal, DEFAULT_TIMEOUTS);
  }

  /** Reads a whole file, for as long as its bytes keep coming. */
  async file(path: string): Promise<Blob> {
    return this.read(path, readWithProgress, new AbortController().signal, DEFAULT_TIMEOUTS);
  }

  /** Fetches and decodes an image. Undecodable data counts as a failure of the node. */
  async image(path: string, signal: AbortSignal, timeouts = DEFAULT_TIMEOUTS): Promise<HTMLImageElement> {
    return this.read(path, async (response) => decode(await response.blob()), signal, timeouts);
  }

  /** Like `image`, but decodes outside the page's thread, which keeps panning smooth. */
  async bitmap(path: string, signal: AbortSignal, timeouts = DEFAULT_TIMEOUTS): Promise<ImageBitmap> {
    const fetched = this.ahead.get(path);
    if (!fetched) return this.read(path, readBitmap, signal, timeouts);
    // The caller closes it.
    this.ahead.delete(path);
    if (await this.isViewingConfirmed) return fetched;
    fetched.close();
    return this.read(path, readBitmap, signal, timeouts);
  }

  /** Sends one ordinary request for a tile, which puts the viewing into the audit log. Tiles that were fetched ahead wait for it. */
  beginViewing(signal: AbortSignal): void {
    const [path] = this.ahead.keys();
    if (path !== undefined) this.isViewingConfirmed = this.blob(path, signal).then(() => true, () => false);
  }

  private async read<T>(
    path: string,
    readBody: (response: Response, progressed: () => void) => Promise<T>,
    signal: AbortSignal,
    timeouts: Timeouts,
  ): Promise<T> {
    // A row of tiles goes to one node, whose disk reads it at once. So do all requests for a file's shapes, which it has to index.
    const urls = replicaOrder(this.replicas, this.health, path.replace(/\/\d+_(?=\d+\.jpg)/, "/").replace(/\/shapes\b.*/, ""), Date.now(), true);
    if (urls.length === 0) {
      throw new Problem(
        503,
        "unavailable",
        "File unavailable",
        "no verified replica is available",
        "Retrying automatically. An administrator sees the cause under Manage.",
      );
    }
    // All ways are tried at once, while the token is fetched.
    void this.findWays();
    const { token, headers } = await this.tokenProvider.credentials();
    signal.throwIfAborted();
    const relayed = new Set<string>();
    const send: SendRequest<T> = async (url, abort, responseStarted, progressed) => {
      const base = await nodeWays.find(url);
      if (base !== url) relayed.add(url);
      const response = await fetch(withToken(base + path, token), { signal: abort, headers, cache: this.spoiled.delete(url + path) ? "reload" : "default" });
      responseStarted();
      if (!response.ok) throw await problemFrom(response);
      refuseSignOnPage(response);
      return readBody(response, progressed);
    };
    try {
      return await hedged(nodeWays.directFirst(urls), send, {
        ...timeouts,
        bodyTimeoutMs: BODY_TIMEOUT_MS,
        signal,
        onSuccess: (url) => {
          // The relay may have asked another node.
          if (!relayed.has(url)) this.health.recordSuccess(url, Date.now());
        },
        onOvertaken: (url) => this.health.recordSlow(url, Date.now()),
        onFailed: (url, thrown, responseStarted) => {
          // A 4xx (no such tile, damaged, not a slide) means the node is healthy. Another replica may still succeed.
          const rejected = thrown instanceof Problem && thrown.status < 500;
          if (!responseStarted) nodeWays.forget(url);
          if (isDamage(thrown)) this.spoiled.add(url + path);
          else if (!responseStarted) this.health.recordFailure(url, Date.now());
          else if (!rejected) this.health.recordSlow(url, Date.now());
        },
      });
    } catch (thrown) {
      if (signal.aborted) throw thrown;
      throw asProblem(thrown, urls.join(", "));
    }
  }
}

async function readBitmap(response: Response): Promise<ImageBitmap> {
  const blob = await response.blob();
  const decoding = createImageBitmap(blob).catch(() => undefined);
  // A node has decoded the tiles that it makes itself.
  const isDamaged = response.headers.get("microtome-tile") !== "rendered" && isDamagedJpeg(new Uint8Array(await blob.arrayBuffer()));
  const image = await decoding;
  if (image && !isDamaged) return image;
  image?.close();
  throw undecodable();
}

/** Whether the data is at fault, and not the way to it. */
export function isDamage(thrown: unknown): boolean {
  return thrown instanceof Problem && ["undecodable", "damaged_slide"].includes(thrown.code);
}

function readWithProgress({ body, headers }: Response, progressed: () => void): Promise<Blob> {
  const watcher = new TransformStream<Uint8Array, Uint8Array>({
    transform(piece, output) {
      progressed();
      output.enqueue(piece);
    },
  });
  return new Response(body?.pipeThrough(watcher), { headers }).blob();
}

/** Loads a blob as an image. `image.decode()` would be stricter, but fails when image memory is low. */
function decode(blob: Blob): Promise<HTMLImageElement> {
  return new Promise((resolve, reject) => {
    const image = new Image();
    const url = URL.createObjectURL(blob);
    image.onload = () => {
      URL.revokeObjectURL(url);
      resolve(image);
    };
    image.onerror = () => {
      URL.revokeObjectURL(url);
      reject(undecodable());
    };
    image.src = url;
  });
}

function undecodable(): Problem {
  const remedy = "Trying another replica. If all fail, this part of the slide is damaged.";
  return new Problem(502, "undecodable", "The image is damaged", "the data cannot be decoded", remedy);
}
