// Transfer rate over a sliding window.

const WINDOW_MS = 8_000;
/** Minimum time needed for an estimate. */
const ELAPSED_MIN_MS = 400;

export class Rate {
  private samples: { at: number; bytes: number }[] = [];

  /** Records the total bytes transferred at time `at`, in milliseconds. */
  add(at: number, bytes: number): void {
    if (bytes < (this.samples.at(-1)?.bytes ?? 0)) this.samples = []; // The transfer restarted.
    this.samples.push({ at, bytes });
    const first = this.samples.findIndex((sample) => at - sample.at <= WINDOW_MS);
    this.samples.splice(0, first);
  }

  /** Returns bytes per second, or undefined if there is no estimate yet. */
  perSecond(): number | undefined {
    const [first, last] = [this.samples[0], this.samples.at(-1)];
    if (!first || !last || last.at - first.at < ELAPSED_MIN_MS) return undefined;
    return ((last.bytes - first.bytes) * 1000) / (last.at - first.at);
  }

  reset(): void {
    this.samples = [];
  }
}
