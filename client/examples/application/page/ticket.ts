// The ticket for one slide, renewed before it ends.

import { callBackend } from "./requests.ts";

export class Ticket {
  private token = "";
  private renewAt = 0;
  private renewal?: Promise<void>;

  constructor(private readonly slide: string) {}

  /** Adds a ticket that has at least half its time left. Unlike a timer, this also holds after the computer has slept. */
  async addTo(address: string): Promise<string> {
    if (Date.now() >= this.renewAt) {
      // All the tiles of a view wait for one renewal.
      this.renewal ??= this.renew();
      await this.renewal;
    }
    const url = new URL(address);
    url.searchParams.set("token", this.token);
    return url.href;
  }

  private async renew(): Promise<void> {
    try {
      const askedAt = Date.now();
      const ticket = await callBackend<{ token: string; seconds: number }>("POST", `slides/${this.slide}/tickets`);
      this.token = ticket.token;
      this.renewAt = askedAt + (ticket.seconds * 1000) / 2;
    } finally {
      this.renewal = undefined;
    }
  }
}
