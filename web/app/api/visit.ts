// A visit is a tab that shows one set of slides and nothing else: no runs, results or notes. It has annotations
// only if its link does.
//
// The page decides when it loads whether it is one. So nothing that a login has fetched is ever beside a redacted slide.

import { signal } from "@preact/signals";
import { pagePath, withBase } from "../base_path.ts";
import { decodeSegment } from "../router.ts";
import { PLACE_KEYS } from "./session.ts";

export type Visit =
  /** Somebody has opened a share link. Its token stays in the fragment, which no server gets. */
  | { kind: "link"; key: string }
  /** A reader under a policy reads through their own link. */
  | { kind: "reader"; space: string }
  /** Somebody without a login is in a space that is open to everybody. */
  | { kind: "open"; space: string };

export type SpaceVisit = Exclude<Visit, { kind: "link" }>;

export interface VisitedSlide {
  id: string;
  /** The folders and the name to show. */
  path: string;
  /** Where the image API has this slide. */
  base: string;
  /** How to ask for its annotations, if the link shows them. */
  annotations?: { key: string; slide: string };
}

/** A new login forgets it. */
const KEY = `${PLACE_KEYS}visit`;
export const LINK_PAGE = "/shared";

/** By id. Undefined until the first of them have arrived. */
export const visitedSlides = signal<ReadonlyMap<string, VisitedSlide> | undefined>(undefined);

/** The number of files that the link does not give out. */
export const leftOutOfVisit = signal(0);

export function linkInAddress(): string | undefined {
  return new URLSearchParams(location.hash.slice(1)).get("link") ?? undefined;
}

export function spaceInAddress(): string | undefined {
  if (pagePath().startsWith("/view/")) return new URLSearchParams(location.search).get("space") ?? undefined;
  const segment = /^\/spaces\/([^/]+)/.exec(pagePath())?.[1];
  return segment && decodeSegment(segment);
}

export function findVisit(): Visit | undefined {
  const key = linkInAddress();
  if (pagePath() === LINK_PAGE) return { kind: "link", key: key ?? "" };
  if (key !== undefined && pagePath().startsWith("/view/")) return { kind: "link", key };
  const stored = JSON.parse(sessionStorage.getItem(KEY) ?? "null") as SpaceVisit | null;
  if (stored && stored.space === spaceInAddress()) return stored;
  sessionStorage.removeItem(KEY);
  return undefined;
}

/** Loads the page again as a visit, with this slide or else the address's folder. */
export function beginVisit(visit: SpaceVisit, slide?: string): void {
  sessionStorage.setItem(KEY, JSON.stringify(visit));
  if (slide !== undefined) {
    history.replaceState(null, "", withBase(`/view/${slide}?space=${encodeURIComponent(visit.space)}${location.hash}`));
  }
  location.reload();
}

/** Loads the same address again, as an ordinary page. */
export function endVisit(): void {
  sessionStorage.removeItem(KEY);
  location.reload();
}
