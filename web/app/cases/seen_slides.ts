// What this browser remembers of slides: which of them a guest has seen, and where the reader has met damage.

import { signal } from "@preact/signals";
import { SealedStorage } from "../api/sealed_storage.ts";

const DAMAGED_SLIDES_MAX = 100;

/** The server keeps no record of what a guest has seen. */
const ofGuests = new SealedStorage(localStorage, "seen");
const guestChanges = signal(0);

export function seenByGuest(): string[] {
  void guestChanges.value;
  return ofGuests.getItem("slides")?.split(" ") ?? [];
}

export function markSeenByGuest(id: string): void {
  ofGuests.setItem("slides", [...new Set([...seenByGuest(), id])].join(" "));
  guestChanges.value += 1;
}

const withDamage = new SealedStorage(localStorage, "damage", DAMAGED_SLIDES_MAX);

/** The check on arrival reads only some of the tiles. */
export function hasShownDamage(id: string): boolean {
  return withDamage.getItem(id) !== null;
}

export function markDamaged(id: string): void {
  withDamage.setItem(id, "");
}
