// Transfer rate over a sliding window.

const LOOKED_BACK_MS = 8_000;
/** Minimum time needed for an estimate. */
const SEEN_MS = 400;

export class Rate {
  private samples: { at: number; bytes: number }[] = [];

  /** Records the total bytes transferred at time `at`, in milliseconds. */
  add(at: number, bytes: number): void {
    if (bytes < (this.samples.at(-1)?.bytes ?? 0)) this.samples = []; // The transfer restarted.
    this.samples.push({ at, bytes });
    const first = this.samples.findIndex((sample) => at - sample.at <= LOOKED_BACK_MS);
    this.samples.splice(0, first);
  }

  /** Returns bytes per second, or undefined if there is no estimate yet. */
  perSecond(): number | undefined {
    const [first, last] = [this.samples[0], this.samples.at(-1)];
    if (!first || !last || last.at - first.at < SEEN_MS) return undefined;
    return ((last.bytes - first.bytes) * 1000) / (last.at - first.at);
  }

  forget(): void {
    this.samples = [];
  }
}
