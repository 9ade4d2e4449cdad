// Marks a slide as seen once its reader has had a sharp view of it, and notes where the reader has met damage.

import { Problem } from "../../api/problem.ts";
import { sealingKey } from "../../api/sealed_storage.ts";
import { isRestarting } from "../../api/session.ts";
import { hasShownDamage, markDamaged, markSeenByGuest } from "../../cases/seen_slides.ts";
import { api, isGuest, searches, store } from "../../services.ts";
import { whenChanged } from "../../signals.ts";
import { attempt } from "../../ui/notices.tsx";
import type { SlideViewer } from "./slide_viewer.ts";

/** A slide that is skipped has not been seen. */
const SEEN_AFTER_MS = 1_000;
const CHECK_EVERY_MS = 100;
const RETRY_DELAY_MS = 2_000;

export function noteDamage({ slide, state }: SlideViewer): void {
  if (slide && sealingKey.value && state.gaps.some(({ isDamaged }) => isDamaged) && !hasShownDamage(slide.id))
    attempt(() => markDamaged(slide.id));
}

export function isLookedAt({ state, element }: SlideViewer): boolean {
  return state.name === "sharp" && state.showsSlide && !document.hidden && element.style.opacity !== "0";
}

export function markWhenSeen(viewer: SlideViewer): void {
  let timer: ReturnType<typeof setInterval> | undefined;
  whenChanged(viewer.slideRevision, () => {
    clearInterval(timer);
    const id = viewer.slide?.id;
    if (id === undefined) return;
    let sharpMs = 0;
    timer = setInterval(() => {
      if (isLookedAt(viewer)) sharpMs += CHECK_EVERY_MS;
      if (sharpMs < SEEN_AFTER_MS || !(store.state.me || isGuest)) return;
      clearInterval(timer);
      void markSeen(id);
    }, CHECK_EVERY_MS);
  });
}

async function markSeen(id: string): Promise<void> {
  try {
    if (isGuest) markSeenByGuest(id);
    else if (!isRestarting()) await searches.after(api.put(`/v1/materials/${id}/seen`, undefined));
  } catch (thrown) {
    if (thrown instanceof Problem && thrown.retryable) setTimeout(() => markSeen(id), RETRY_DELAY_MS);
  }
}
