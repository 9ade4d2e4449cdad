// Hedged requests: tries the next server immediately if one fails, and in parallel if one is slow.

export interface HedgeOptions {
  /** Delay before the next server is tried in parallel. */
  slowAfterMs: number;
  headerTimeoutMs: number;
  /** Measured from the arrival of the headers, or from the last progress. */
  bodyTimeoutMs: number;
  signal: AbortSignal;
  /** Called when a server fails, before or after its response started. */
  onFailed: (url: string, thrown: unknown, responseStarted: boolean) => void;
  /** Called when a server loses to one that was tried later. */
  onOvertaken: (url: string) => void;
  onSuccess: (url: string) => void;
}

/**
 * Sends the request to one server, and calls `responseStarted` when the headers arrive. A long body calls `progressed`
 * for each piece, so that it is neither given up nor fetched twice.
 */
export type SendRequest<T> = (url: string, signal: AbortSignal, responseStarted: () => void, progressed: () => void) => Promise<T>;

/** Returns the first successful result. If all servers fail, throws the last error. */
export function hedged<T>(urls: readonly string[], send: SendRequest<T>, options: HedgeOptions): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const waiting = [...urls];
    const running = new Map<string, AbortController>();
    let settled = false;
    let lastError: unknown = new Error("no server is available");
    let slow: ReturnType<typeof setTimeout> | undefined;

    const settle = (): void => {
      settled = true;
      clearTimeout(slow);
      options.signal.removeEventListener("abort", aborted);
      for (const request of running.values()) request.abort();
    };
    const aborted = (): void => {
      settle();
      reject(options.signal.reason as Error);
    };
    const next = (): void => {
      clearTimeout(slow);
      const url = waiting.shift();
      if (url === undefined) {
        if (running.size > 0) return;
        settle();
        reject(lastError as Error);
        return;
      }
      start(url);
      slow = setTimeout(next, options.slowAfterMs);
    };
    const start = (url: string): void => {
      const request = new AbortController();
      running.set(url, request);
      const limit = (ms: number): ReturnType<typeof setTimeout> =>
        setTimeout(() => request.abort(new DOMException("no response", "TimeoutError")), ms);
      let timeout = limit(options.headerTimeoutMs);
      let responseStarted = false;
      const onHeaders = (): void => {
        responseStarted = true;
        clearTimeout(timeout);
        timeout = limit(options.bodyTimeoutMs);
      };
      const onProgress = (): void => {
        if (request.signal.aborted) return;
        onHeaders();
        clearTimeout(slow);
        slow = setTimeout(next, options.slowAfterMs);
      };
      send(url, request.signal, onHeaders, onProgress)
        .then((value) => {
          if (settled) return;
          const overtaken = [...running.keys()].slice(0, [...running.keys()].indexOf(url));
          running.delete(url);
          settle();
          for (const slower of overtaken) options.onOvertaken(slower);
          options.onSuccess(url);
          resolve(value);
        })
        .catch((thrown: unknown) => {
          if (settled) return;
          running.delete(url);
          lastError = thrown;
          options.onFailed(url, thrown, responseStarted);
          next();
        })
        .finally(() => clearTimeout(timeout));
    };

    if (options.signal.aborted) {
      aborted();
      return;
    }
    options.signal.addEventListener("abort", aborted);
    next();
  });
}
