// The state of an upload in words.

import { bytes, duration, percent } from "../format.ts";
import type { Progress } from "../api/upload/file_upload.ts";

/** Returns an upload's status line. */
export function describe({ state, problem, sent, size, rate, read }: Progress): string {
  const amount = sent === undefined ? bytes(size) : `${bytes(sent)} of ${bytes(size)}`;
  switch (state) {
    case "waiting":
      return `${amount} · queued`;
    case "sending": {
      if (problem) return `${problem.title}: ${problem.detail}`;
      if (read !== undefined) return `${amount} · packing its files, ${percent(read / size)}`;
      if (sent === undefined) return `${amount} · starting`;
      if (sent >= size) return `${amount} · storing`;
      if (!rate) return amount;
      return `${amount} · ${bytes(rate)}/s · ${duration((size - sent) / rate)} left`;
    }
    case "paused":
      return sent === undefined ? `${amount} · paused` : `${amount} · paused at ${percent(sent / Math.max(1, size))}`;
    case "failed":
      return problem ? `${problem.title}: ${problem.detail}` : "The upload has stalled";
    case "interrupted":
      return `${bytes(size)} · interrupted`;
  }
}
