// Keeps the slides of a visit up to date, and empties the tab when its access ends.

import { signal } from "@preact/signals";
import type { ReadingLink } from "../api/generated.ts";
import { asProblem, type Problem } from "../api/problem.ts";
import { endVisit, type Visit, type VisitedSlide, visitedSlides } from "../api/visit.ts";
import { poll } from "../live/poll.ts";
import { api, openMaterial } from "../services.ts";
import { openReadingLink, slidesOfLink, slidesOfOpenSpace } from "./listing.ts";

const EVERY_MS = 5_000;
/** A long list is fetched less often: the pause is this many times as long as fetching it took. */
const PAUSE_FACTOR = 20;
const PAUSE_MS_MAX = 120_000;

export const isListComplete = signal(false);
export const visitProblem = signal<Problem | undefined>(undefined);
/** Only a reader has one. */
export const readingLink = signal<ReadingLink | undefined>(undefined);

export function keepVisit(visit: Visit): void {
  let tookMs = 0;
  const refresh = async (): Promise<void> => {
    const startedAtMs = performance.now();
    try {
      await fetchSlides(visit);
      visitProblem.value = undefined;
      tookMs = performance.now() - startedAtMs;
    } catch (thrown) {
      fail(visit, asProblem(thrown, api.server));
    }
  };
  poll(refresh, () => Math.min(PAUSE_MS_MAX, Math.max(EVERY_MS, tookMs * PAUSE_FACTOR)));
}

async function fetchSlides(visit: Visit): Promise<void> {
  const slides = new Map<string, VisitedSlide>();
  for await (const page of await pagesOf(visit)) {
    for (const slide of page) slides.set(slide.id, slide);
    if (!isListComplete.peek()) show(new Map(slides));
  }
  const shown = visitedSlides.peek();
  const isSame = shown?.size === slides.size && [...slides].every(([id, { path }]) => shown.get(id)?.path === path);
  if (!isSame) show(slides);
  isListComplete.value = true;
}

async function pagesOf(visit: Visit): Promise<AsyncGenerator<VisitedSlide[]>> {
  if (visit.kind === "link") return slidesOfLink(visit.key);
  if (visit.kind === "open") return slidesOfOpenSpace(visit.space);
  const link = await openReadingLink({ space: visit.space });
  const earlier = readingLink.peek();
  // The addresses of all tiles have the old token. Under a stricter policy, the names must go too.
  if (earlier && earlier.key !== link.key) location.reload();
  readingLink.value = link;
  return slidesOfLink(link.key);
}

function show(slides: ReadonlyMap<string, VisitedSlide>): void {
  visitedSlides.value = slides;
  openMaterial.refreshNow();
}

function fail(visit: Visit, problem: Problem): void {
  const hasEnded = [401, 403, 404].includes(problem.status);
  if (hasEnded && visit.kind !== "link") endVisit();
  // Loading again drops the pictures of a link that has ended.
  else if (hasEnded && visitedSlides.peek()) location.reload();
  else visitProblem.value = problem;
}
