// Streams a run's log, resuming after interruptions.

import type { Api } from "../api/api.ts";
import { asProblem } from "../api/problem.ts";
import { type Run, isFinal } from "../api/analysis_types.ts";

const RETRY_DELAY_MS = 1_000;

export type LogStream = "stdout" | "stderr";

/**
 * Passes the whole log to `write` until the run ends. `run` returns the run's current state. Throws if there is no log.
 */
export async function followLog(
  api: Api,
  run: () => Run,
  stream: LogStream,
  signal: AbortSignal,
  write: (text: string) => void,
  retryDelayMs = RETRY_DELAY_MS,
): Promise<void> {
  const decoder = new TextDecoder();
  let offset = 0;
  while (!signal.aborted) {
    // A request made after the run has ended returns all the remaining output.
    const isComplete = isFinal(run().state);
    try {
      const path = `/v1/runs/${run().id}/logs/${stream}?offset=${offset}&follow=${!isComplete}`;
      const reader = (await api.stream(path, signal)).getReader();
      for (;;) {
        const { done, value } = await reader.read();
        if (done) break;
        offset += value.length;
        write(decoder.decode(value, { stream: true }));
      }
      if (isComplete) return;
    } catch (thrown) {
      const problem = asProblem(thrown, api.server);
      if (signal.aborted) return;
      if (!problem.retryable) throw problem;
    }
    // The stream also ends on an idle program, a node failure or a leader change. Resume from the offset.
    await new Promise((resolve) => setTimeout(resolve, retryDelayMs));
  }
}

/** The end of a growing text, limited in length. */
export class Tail {
  text = "";
  /** Whether the start has been dropped. */
  truncated = false;

  constructor(private readonly max: number) {}

  /** Appends text. Returns false if the start had to be dropped. */
  add(more: string): boolean {
    this.text += more;
    if (this.text.length <= this.max) return true;
    // Drop half, at a line break, so that this does not happen for every chunk.
    const from = this.text.length - this.max / 2;
    this.text = this.text.slice(this.text.indexOf("\n", from) + 1 || from);
    this.truncated = true;
    return false;
  }
}
