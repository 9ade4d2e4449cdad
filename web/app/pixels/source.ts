// Reads a material's bytes, tiles and images directly from its replicas, with failover.

import { Problem, asProblem, problemFrom } from "../api/problem.ts";
import { FREE, type Ticket } from "../api/tickets.ts";
import { withToken } from "../api/token.ts";
import type { Replica } from "../api/types.ts";
import { type Ask, hedged } from "./hedge.ts";
import { NodeHealth, replicaOrder } from "./replicas.ts";

/** Delays after which a request is hedged, and after which it fails. */
export interface Patience {
  slowAfterMs: number;
  headWithinMs: number;
}

/** For stored or quickly generated data. */
export const SENT: Patience = { slowAfterMs: 2_500, headWithinMs: 10_000 };
/** For images rendered from hundreds of tiles, possibly after queueing. */
export const DRAWN: Patience = { slowAfterMs: 10_000, headWithinMs: 30_000 };
/** Detects connections that die silently during the body. */
const BODY_WITHIN_MS = 30_000;

export class MaterialSource {
  private replicas: readonly Replica[] = [];

  constructor(
    readonly health: NodeHealth,
    private readonly ticket: Ticket = FREE,
  ) {}

  update(replicas: readonly Replica[]): void {
    this.replicas = replicas;
  }

  /** Returns the URL of `path` on the best replica, for links and `<img>`. */
  address(path: string): string | undefined {
    // A link's outcome is never recorded, so it must not consume a probe.
    const [first] = replicaOrder(this.replicas, this.health, path, Date.now(), false);
    return first === undefined ? undefined : withToken(first + path, this.ticket.token());
  }

  async json<T>(path: string, signal: AbortSignal): Promise<T> {
    return this.read(path, (response) => response.json() as Promise<T>, signal, SENT);
  }

  async blob(path: string, signal: AbortSignal): Promise<Blob> {
    return this.read(path, (response) => response.blob(), signal, SENT);
  }

  /** Fetches and decodes an image. Undecodable data counts as a failure of the node. */
  async picture(path: string, signal: AbortSignal, patience = SENT): Promise<HTMLImageElement> {
    return this.read(path, async (response) => decode(await response.blob()), signal, patience);
  }

  private async read<T>(
    path: string,
    take: (response: Response) => Promise<T>,
    signal: AbortSignal,
    patience: Patience,
  ): Promise<T> {
    const urls = replicaOrder(this.replicas, this.health, path, Date.now(), true);
    if (urls.length === 0) {
      throw new Problem(
        503,
        "unavailable",
        "File unavailable",
        "no verified replica is available",
        "Retrying automatically. Start the nodes that hold it.",
      );
    }
    const { token, headers } = await this.ticket.carried();
    signal.throwIfAborted();
    const ask: Ask<T> = async (url, abort, begun) => {
      const response = await fetch(withToken(url + path, token), { signal: abort, headers });
      begun();
      if (!response.ok) throw await problemFrom(response);
      return take(response);
    };
    try {
      return await hedged(urls, ask, {
        ...patience,
        bodyWithinMs: BODY_WITHIN_MS,
        signal,
        onAnswered: (url) => this.health.answered(url, Date.now()),
        onOvertaken: (url) => this.health.lagged(url, Date.now()),
        onFailed: (url, thrown, begun) => {
          // A 4xx (no such tile, damaged, not a slide) means the node is healthy. Another replica may still succeed.
          const refused = thrown instanceof Problem && thrown.status < 500;
          if (!begun) this.health.failed(url, Date.now());
          else if (!refused) this.health.lagged(url, Date.now());
        },
      });
    } catch (thrown) {
      if (signal.aborted) throw thrown;
      throw asProblem(thrown, urls.join(", "));
    }
  }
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
      const wayOut = "Trying another replica. If all fail, this part of the slide is damaged.";
      reject(new Problem(502, "undecodable", "The image is damaged", "the data cannot be decoded", wayOut));
    };
    image.src = url;
  });
}
