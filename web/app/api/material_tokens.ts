// Tickets for single materials, used in tile and image URLs. URLs can leak, so they must not contain the user's own
// token. They end with the user's session, and the one for viewing gives no original file.

import type { Api } from "./api.ts";
import type { CreateToken, Ticket, TicketRight } from "./generated.ts";
import { Problem } from "./problem.ts";
import { authorization, token } from "./credential_storage.ts";

type Purpose = "view" | "download";

const SCOPES: Record<Purpose, TicketRight[]> = { view: ["pixels", "label"], download: ["original"] };
/** The maximum lifetimes that coordinators allow. */
const LIFETIMES_S: Record<Purpose, number> = { view: 900, download: 300 };
/** Renews after this part of the lifetime, so that viewing survives a coordinator outage of several minutes. */
const RENEW_AFTER = 1 / 3;
/** Allows for clock skew and requests in flight. */
const MARGIN_MS = 30_000;
/** Delay before retrying a failed renewal. */
const RETRY_DELAY_MS = 5_000;
const CACHED_MAX = 500;

export interface Credentials {
  /** Token for the URL, valid only for this material. */
  token?: string;
  headers: Record<string, string>;
}

export interface TokenProvider {
  credentials(): Promise<Credentials>;
  /** Returns the URL token, if a valid one is cached. */
  token(): string | undefined;
}

/** For clusters without authentication. */
export const NO_AUTH: TokenProvider = { credentials: () => Promise.resolve({ headers: {} }), token: () => undefined };

interface Entry {
  token: string | undefined;
  /** The page's token at the time. After another login, the entry's session has ended. */
  madeWith: string | undefined;
  renewAtMs: number;
  untilMs: number;
}

export class MaterialTokens {
  private readonly cached = new Map<string, Entry>();
  private readonly pending = new Map<string, Promise<void>>();

  constructor(private readonly api: Api) {}

  of(id: string, purpose: Purpose = "view"): TokenProvider {
    return { credentials: () => this.credentials(id, purpose), token: () => this.valid(id, purpose)?.token };
  }

  private async credentials(id: string, purpose: Purpose): Promise<Credentials> {
    if (token() === undefined) return { headers: {} };
    const cached = this.valid(id, purpose);
    if (cached === undefined) await this.renewOnce(id, purpose);
    else if (Date.now() >= cached.renewAtMs) void this.renewOnce(id, purpose);
    const ticket = this.valid(id, purpose)?.token;
    // Fall back to the header, which costs a CORS preflight.
    return ticket === undefined ? { headers: authorization() } : { token: ticket, headers: {} };
  }

  private valid(id: string, purpose: Purpose): Entry | undefined {
    const entry = this.cached.get(`${purpose} ${id}`);
    return entry !== undefined && Date.now() < entry.untilMs && entry.madeWith === token() ? entry : undefined;
  }

  /** Coalesces concurrent renewals. */
  private renewOnce(id: string, purpose: Purpose): Promise<void> {
    const key = `${purpose} ${id}`;
    let renewal = this.pending.get(key);
    if (renewal === undefined) {
      renewal = this.renew(id, purpose).finally(() => this.pending.delete(key));
      this.pending.set(key, renewal);
    }
    return renewal;
  }

  private async ticket(id: string, purpose: Purpose): Promise<Ticket> {
    const ask = (body: CreateToken): Promise<Ticket> => this.api.post<Ticket>(`/v1/materials/${id}/tokens`, body);
    try {
      return await ask({ expires_in_s: LIFETIMES_S[purpose], scope: SCOPES[purpose] });
    } catch (thrown) {
      if (!(thrown instanceof Problem && thrown.code === "upgrading")) throw thrown;
      // Servers of the previous version know no scopes.
      return ask({ expires_in_s: LIFETIMES_S[purpose] });
    }
  }

  private async renew(id: string, purpose: Purpose): Promise<void> {
    const startedAtMs = Date.now();
    const lifetimeMs = LIFETIMES_S[purpose] * 1000;
    const untilMs = startedAtMs + lifetimeMs - MARGIN_MS;
    let entry: Omit<Entry, "madeWith">;
    try {
      const response = await this.ticket(id, purpose);
      entry = { token: response.token, renewAtMs: startedAtMs + lifetimeMs * RENEW_AFTER, untilMs };
    } catch (thrown) {
      // After a 403, either the page's token is already a ticket, or the node will report the error.
      const forbidden = thrown instanceof Problem && thrown.status === 403;
      const retryAtMs = startedAtMs + RETRY_DELAY_MS;
      const cached = this.valid(id, purpose);
      if (forbidden) entry = { token: token(), renewAtMs: untilMs, untilMs };
      else entry = cached ? { ...cached, renewAtMs: retryAtMs } : { token: undefined, renewAtMs: retryAtMs, untilMs: retryAtMs };
    }
    const key = `${purpose} ${id}`;
    this.cached.delete(key);
    this.cached.set(key, { ...entry, madeWith: token() });
    if (this.cached.size <= CACHED_MAX) return;
    for (const oldest of this.cached.keys()) {
      this.cached.delete(oldest);
      break;
    }
  }
}
