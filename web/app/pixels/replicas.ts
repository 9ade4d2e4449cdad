// Replica selection. Tiles are spread over live replicas, and each tile always goes to the same one so that the
// browser's cache works. A failed node is avoided for a while, then probed with a single request.

import { signal } from "@preact/signals";
import type { Holder } from "../api/sources.ts";

const BACKOFF_MIN_MS = 1_000;
const BACKOFF_MAX_MS = 15_000;

interface Backoff {
  failures: number;
  /** Until this time the node is only a last resort. */
  untilMs: number;
  /** Whether `lastChange` has named it. Nodes that are merely slow are not reported. */
  reported: boolean;
}

/** Node health as observed by this page. The cluster's view lags by seconds. */
export class NodeHealth {
  /** The last node that has stopped responding, or has recovered. */
  readonly lastChange = signal({ url: "", healthy: true });
  private readonly backoffs = new Map<string, Backoff>();
  private readonly lastSuccess = new Map<string, number>();

  /** Records that a node is unreachable or sent no headers in time. */
  recordFailure(url: string, nowMs: number): void {
    const backoff = this.backOff(url, nowMs);
    if (backoff.reported) return;
    backoff.reported = true;
    this.lastChange.value = { url, healthy: false };
  }

  /** Records a slow response or a server error. Other nodes are preferred for a while. */
  recordSlow(url: string, nowMs: number): void {
    this.backOff(url, nowMs);
  }

  recordSuccess(url: string, nowMs: number): void {
    this.lastSuccess.set(url, nowMs);
    const backoff = this.backoffs.get(url);
    this.backoffs.delete(url);
    if (backoff?.reported) this.lastChange.value = { url, healthy: true };
  }

  isHealthy(url: string): boolean {
    return !this.backoffs.has(url);
  }

  lastSuccessMs(url: string): number | undefined {
    return this.lastSuccess.get(url);
  }

  /** Returns whether a request may probe the node now. Further probes wait for the outcome. */
  claimProbe(url: string, nowMs: number): boolean {
    const backoff = this.backoffs.get(url);
    if (backoff === undefined) return true;
    if (nowMs < backoff.untilMs) return false;
    backoff.untilMs = nowMs + BACKOFF_MAX_MS;
    return true;
  }

  /** Allows all nodes to be probed immediately, after the network has come back. */
  resetBackoff(): void {
    for (const backoff of this.backoffs.values()) backoff.untilMs = 0;
  }

  private backOff(url: string, nowMs: number): Backoff {
    const before = this.backoffs.get(url);
    const failures = (before?.failures ?? 0) + 1;
    const delayMs = Math.min(BACKOFF_MIN_MS * 2 ** (failures - 1), BACKOFF_MAX_MS);
    const backoff = { failures, untilMs: nowMs + delayMs, reported: before?.reported ?? false };
    this.backoffs.set(url, backoff);
    return backoff;
  }
}

/**
 * Returns the base URLs of all verified replicas for `key`, best first. With `mayProbe`, a node whose backoff has
 * expired may be put first. This consumes its probe, so the caller must record the outcome.
 */
export function replicaOrder(
  replicas: readonly Holder[],
  health: NodeHealth,
  key: string,
  nowMs: number,
  mayProbe: boolean,
): string[] {
  const verified = replicas.filter((replica) => replica.state === "verified");
  const ranked = verified.toSorted((a, b) => weight(key, b.url) - weight(key, a.url));
  const first: string[] = [];
  const second: string[] = [];
  const last: string[] = [];
  for (const { url, live } of ranked) {
    if (live && health.isHealthy(url)) first.push(url);
    else if (health.isHealthy(url)) second.push(url);
    else last.push(url);
  }
  // The probe must come first, or it would never be sent.
  const probe = mayProbe ? last.find((url) => health.claimProbe(url, nowMs)) : undefined;
  const rest = last.filter((url) => url !== probe);
  return probe === undefined ? [...first, ...second, ...rest] : [probe, ...first, ...second, ...rest];
}

/** Rendezvous hashing (FNV-1a): removing a node moves only that node's tiles. */
function weight(key: string, url: string): number {
  let hash = 0x811c9dc5;
  const text = `${url}|${key}`;
  for (let i = 0; i < text.length; i += 1) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  // FNV's last characters barely reach the high bits: mix once more.
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  hash = Math.imul(hash ^ (hash >>> 13), 0x297a2d39);
  return (hash ^ (hash >>> 16)) >>> 0;
}
