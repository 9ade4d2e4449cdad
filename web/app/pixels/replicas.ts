// Replica selection. Tiles are spread over live replicas, and each tile always goes to the same one so that the
// browser's cache works. A failed node is avoided for a while, then probed with a single request.

import type { Replica } from "../api/types.ts";

const REST_FIRST_MS = 1_000;
const REST_LONGEST_MS = 15_000;

interface Trouble {
  failures: number;
  /** Until this time the node is only a last resort. */
  restUntilMs: number;
  /** Whether `onChange` was called. Nodes that are merely slow are not reported. */
  told: boolean;
}

/** Node health as observed by this page. The cluster's view lags by seconds. */
export class NodeHealth {
  /** Called when a node stops responding, and when it recovers. */
  onChange: (url: string, well: boolean) => void = () => {};
  private readonly troubled = new Map<string, Trouble>();
  private readonly answers = new Map<string, number>();

  /** Records that a node is unreachable or sent no headers in time. */
  failed(url: string, nowMs: number): void {
    const trouble = this.rest(url, nowMs);
    if (trouble.told) return;
    trouble.told = true;
    this.onChange(url, false);
  }

  /** Records a slow response or a server error. Other nodes are preferred for a while. */
  lagged(url: string, nowMs: number): void {
    this.rest(url, nowMs);
  }

  answered(url: string, nowMs: number): void {
    this.answers.set(url, nowMs);
    const trouble = this.troubled.get(url);
    this.troubled.delete(url);
    if (trouble?.told) this.onChange(url, true);
  }

  isWell(url: string): boolean {
    return !this.troubled.has(url);
  }

  answeredAtMs(url: string): number | undefined {
    return this.answers.get(url);
  }

  /** Returns whether a request may probe the node now. Further probes wait for the outcome. */
  mayTry(url: string, nowMs: number): boolean {
    const trouble = this.troubled.get(url);
    if (trouble === undefined) return true;
    if (nowMs < trouble.restUntilMs) return false;
    trouble.restUntilMs = nowMs + REST_LONGEST_MS;
    return true;
  }

  /** Allows all nodes to be probed immediately, after the network has come back. */
  forgive(): void {
    for (const trouble of this.troubled.values()) trouble.restUntilMs = 0;
  }

  private rest(url: string, nowMs: number): Trouble {
    const before = this.troubled.get(url);
    const failures = (before?.failures ?? 0) + 1;
    const restMs = Math.min(REST_FIRST_MS * 2 ** (failures - 1), REST_LONGEST_MS);
    const trouble = { failures, restUntilMs: nowMs + restMs, told: before?.told ?? false };
    this.troubled.set(url, trouble);
    return trouble;
  }
}

/**
 * Returns the base URLs of all verified replicas for `key`, best first. With `mayProbe`, a node whose backoff has
 * expired may be put first. This consumes its probe, so the caller must record the outcome.
 */
export function replicaOrder(
  replicas: readonly Replica[],
  health: NodeHealth,
  key: string,
  nowMs: number,
  mayTry: boolean,
): string[] {
  const whole = replicas.filter((replica) => replica.state === "verified");
  const ranked = whole.toSorted((a, b) => weight(key, b.url) - weight(key, a.url));
  const first: string[] = [];
  const second: string[] = [];
  const last: string[] = [];
  for (const { url, live } of ranked) {
    if (live && health.isWell(url)) first.push(url);
    else if (health.isWell(url)) second.push(url);
    else last.push(url);
  }
  // The probe must come first, or it would never be sent.
  const trial = mayTry ? last.find((url) => health.mayTry(url, nowMs)) : undefined;
  const rest = last.filter((url) => url !== trial);
  return trial === undefined ? [...first, ...second, ...rest] : [trial, ...first, ...second, ...rest];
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
