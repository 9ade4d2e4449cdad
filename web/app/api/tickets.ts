// Read-only tokens for single materials, used in tile and image URLs. URLs can leak, so they must not contain the
// user's own token.

import type { Api } from "./api.ts";
import { Problem } from "./problem.ts";
import { authorization, token } from "./token.ts";

/** The maximum lifetime that coordinators allow. */
const LIFE_S = 900;
/** Renews early, so that viewing survives a coordinator outage of several minutes. */
const RENEW_AFTER_MS = 300_000;
/** Allows for clock skew and requests in flight. */
const MARGIN_MS = 30_000;
/** Delay before retrying a failed renewal. */
const AGAIN_AFTER_MS = 5_000;
const KEPT_MAX = 500;

export interface Carried {
  /** Token for the URL, valid only for this material. */
  token?: string;
  headers: Record<string, string>;
}

export interface Ticket {
  carried(): Promise<Carried>;
  /** Returns the URL token, if a valid one is cached. */
  token(): string | undefined;
}

/** For clusters without authentication. */
export const FREE: Ticket = { carried: () => Promise.resolve({ headers: {} }), token: () => undefined };

interface Entry {
  token: string | undefined;
  renewAtMs: number;
  untilMs: number;
}

export class Tickets {
  private readonly known = new Map<string, Entry>();
  private readonly asking = new Map<string, Promise<void>>();

  constructor(private readonly api: Api) {}

  of(id: string): Ticket {
    return { carried: () => this.carried(id), token: () => this.valid(id)?.token };
  }

  private async carried(id: string): Promise<Carried> {
    if (token() === undefined) return { headers: {} };
    const known = this.valid(id);
    if (known === undefined) await this.ask(id);
    else if (Date.now() >= known.renewAtMs) void this.ask(id);
    const given = this.valid(id)?.token;
    // Fall back to the header, which costs a CORS preflight.
    return given === undefined ? { headers: authorization() } : { token: given, headers: {} };
  }

  private valid(id: string): Entry | undefined {
    const entry = this.known.get(id);
    return entry !== undefined && Date.now() < entry.untilMs ? entry : undefined;
  }

  /** Coalesces concurrent renewals. */
  private ask(id: string): Promise<void> {
    let asked = this.asking.get(id);
    if (asked === undefined) {
      asked = this.renew(id).finally(() => this.asking.delete(id));
      this.asking.set(id, asked);
    }
    return asked;
  }

  private async renew(id: string): Promise<void> {
    const began = Date.now();
    const untilMs = began + LIFE_S * 1000 - MARGIN_MS;
    let entry: Entry;
    try {
      const made = await this.api.post<{ token: string }>(`/v1/materials/${id}/tokens`, { expires_in_s: LIFE_S });
      entry = { token: made.token, renewAtMs: began + RENEW_AFTER_MS, untilMs };
    } catch (thrown) {
      // After a 403, either the page's token is already a material token, or the node will report the error.
      const own = thrown instanceof Problem && thrown.status === 403;
      const again = began + AGAIN_AFTER_MS;
      const known = this.valid(id);
      if (own) entry = { token: token(), renewAtMs: untilMs, untilMs };
      else entry = known ? { ...known, renewAtMs: again } : { token: undefined, renewAtMs: again, untilMs: again };
    }
    this.known.delete(id);
    this.known.set(id, entry);
    if (this.known.size <= KEPT_MAX) return;
    for (const oldest of this.known.keys()) {
      this.known.delete(oldest);
      break;
    }
  }
}
