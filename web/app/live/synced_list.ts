// A list, newest first, that is kept up to date by polling and events.

import { signal } from "@preact/signals";

interface ListItem {
  id: string;
  created_at: string;
}

export class SyncedList<T extends ListItem> {
  /** First set when a fetch has completed. */
  readonly sorted = signal<T[]>([]);
  private readonly items = new Map<string, T>();
  /** Ids changed by events during a fetch, whose response may be stale. */
  private updatedDuringFetch = new Set<string>();
  private last: readonly T[] | undefined;
  private changed = false;
  /** Whether a fetch has completed. Until then the items are incomplete. */
  private loaded = false;

  get(id: string): T | undefined {
    return this.items.get(id);
  }

  put(item: T): void {
    this.updatedDuringFetch.add(item.id);
    this.items.set(item.id, item);
    this.publish();
  }

  /** Like `put` for each, with one notice. */
  replace(items: readonly T[]): void {
    for (const item of items) {
      this.updatedDuringFetch.add(item.id);
      this.items.set(item.id, item);
    }
    this.publish();
  }

  drop(id: string): void {
    this.updatedDuringFetch.add(id);
    if (this.items.delete(id)) this.publish();
  }

  /** Fetches and merges a list. If it has only the newest items (`whole` is false), older ones are kept. */
  async refresh(fetchList: () => Promise<{ items: readonly T[]; whole: boolean }>): Promise<void> {
    this.updatedDuringFetch = new Set();
    const { items, whole } = await fetchList();
    if (items === this.last && !this.changed) return;
    this.last = items;
    const oldest = whole ? "" : (items.at(-1)?.created_at ?? "");
    const listed = new Set(items.map((item) => item.id));
    for (const [id, { created_at: created }] of this.items) {
      if (created >= oldest && !listed.has(id) && !this.updatedDuringFetch.has(id)) this.items.delete(id);
    }
    for (const item of items) if (!this.updatedDuringFetch.has(item.id)) this.items.set(item.id, item);
    this.loaded = true;
    this.publish();
    this.changed = false;
  }

  /** Adds older items. */
  add(items: readonly T[]): void {
    for (const item of items) if (!this.items.has(item.id)) this.items.set(item.id, item);
    this.publish();
  }

  private publish(): void {
    this.changed = true;
    if (this.loaded) this.sorted.value = [...this.items.values()].sort(newestFirst);
  }
}

function newestFirst(a: ListItem, b: ListItem): number {
  return b.created_at.localeCompare(a.created_at) || b.id.localeCompare(a.id, undefined, { numeric: true });
}
