// Read-only tokens for single materials, used in tile and image URLs. URLs can leak, so they must not contain the
// user's own token.

import type { Api } from "./api.ts";
import type { CreateToken, MadeToken } from "./generated.ts";
import { Problem } from "./problem.ts";
import { authorization, token } from "./credential_storage.ts";

/** The maximum lifetime that coordinators allow. */
const LIFETIME_S = 900;
/** Renews early, so that viewing survives a coordinator outage of several minutes. */
const RENEW_AFTER_MS = 300_000;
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

export function fixedToken(given: string): TokenProvider {
  return { credentials: () => Promise.resolve({ token: given, headers: {} }), token: () => given };
}

interface Entry {
  token: string | undefined;
  renewAtMs: number;
  untilMs: number;
}

export class MaterialTokens {
  private readonly cached = new Map<string, Entry>();
  private readonly pending = new Map<string, Promise<void>>();

  constructor(private readonly api: Api) {}

  of(id: string): TokenProvider {
    return { credentials: () => this.credentials(id), token: () => this.valid(id)?.token };
  }

  private async credentials(id: string): Promise<Credentials> {
    if (token() === undefined) return { headers: {} };
    const cached = this.valid(id);
    if (cached === undefined) await this.renewOnce(id);
    else if (Date.now() >= cached.renewAtMs) void this.renewOnce(id);
    const materialToken = this.valid(id)?.token;
    // Fall back to the header, which costs a CORS preflight.
    return materialToken === undefined ? { headers: authorization() } : { token: materialToken, headers: {} };
  }

  private valid(id: string): Entry | undefined {
    const entry = this.cached.get(id);
    return entry !== undefined && Date.now() < entry.untilMs ? entry : undefined;
  }

  /** Coalesces concurrent renewals. */
  private renewOnce(id: string): Promise<void> {
    let renewal = this.pending.get(id);
    if (renewal === undefined) {
      renewal = this.renew(id).finally(() => this.pending.delete(id));
      this.pending.set(id, renewal);
    }
    return renewal;
  }

  private async renew(id: string): Promise<void> {
    const startedAtMs = Date.now();
    const untilMs = startedAtMs + LIFETIME_S * 1000 - MARGIN_MS;
    let entry: Entry;
    try {
      const body: CreateToken = { expires_in_s: LIFETIME_S };
      const response = await this.api.post<MadeToken>(`/v1/materials/${id}/tokens`, body);
      entry = { token: response.token, renewAtMs: startedAtMs + RENEW_AFTER_MS, untilMs };
    } catch (thrown) {
      // After a 403, either the page's token is already a material token, or the node will report the error.
      const forbidden = thrown instanceof Problem && thrown.status === 403;
      const retryAtMs = startedAtMs + RETRY_DELAY_MS;
      const cached = this.valid(id);
      if (forbidden) entry = { token: token(), renewAtMs: untilMs, untilMs };
      else entry = cached ? { ...cached, renewAtMs: retryAtMs } : { token: undefined, renewAtMs: retryAtMs, untilMs: retryAtMs };
    }
    this.cached.delete(id);
    this.cached.set(id, entry);
    if (this.cached.size <= CACHED_MAX) return;
    for (const oldest of this.cached.keys()) {
      this.cached.delete(oldest);
      break;
    }
  }
}
