// Text that is typed but not sent. All tabs of a user share it.

import { signal } from "@preact/signals";
import { SealedStorage, sealingKey } from "../api/sealed_storage.ts";

let storage: SealedStorage;
/** What the browser has not taken. */
const inMemory = new Map<string, string>();
const changes = signal(0);

/** Call it before anything is rendered. */
export function keepDrafts(): void {
  storage = new SealedStorage(localStorage, "draft");
  window.addEventListener("storage", () => {
    changes.value += 1;
  });
  window.addEventListener("beforeunload", (event) => {
    storeAll();
    if (inMemory.size > 0) event.preventDefault();
  });
  sealingKey.subscribe(storeAll);
}

/** By name. A component that calls this follows the drafts. */
export function drafts(): Map<string, string> {
  void changes.value;
  return new Map([...storage.entries().map(({ name, value }) => [name, value] as const), ...inMemory]);
}

/** An empty text removes the draft. */
export function setDraft(name: string, text: string): void {
  inMemory.set(name, text);
  storeAll();
  changes.value = changes.peek() + 1;
}

function storeAll(): void {
  for (const [name, text] of inMemory) {
    try {
      if (text === "") storage.removeItem(name);
      else storage.setItem(name, text);
      inMemory.delete(name);
    } catch {
      // It stays in memory, and the page asks before it is left.
    }
  }
}
