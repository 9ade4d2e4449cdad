// A list, newest first, that is kept up to date by polling and events.

interface Kept {
  id: string;
  created_at: string;
}

export class Shelf<T extends Kept> {
  private readonly items = new Map<string, T>();
  /** Ids changed by events during a fetch, whose response may be stale. */
  private told = new Set<string>();
  private last: readonly T[] | undefined;
  private changed = false;
  /** Whether a fetch has completed. Until then the items are incomplete. */
  private known = false;

  /** @param onChange called with all items after each change */
  constructor(private readonly show: (items: T[]) => void) {}

  get(id: string): T | undefined {
    return this.items.get(id);
  }

  put(item: T): void {
    this.told.add(item.id);
    this.items.set(item.id, item);
    this.publish();
  }

  drop(id: string): void {
    this.told.add(id);
    if (this.items.delete(id)) this.publish();
  }

  /** Fetches and merges a list. If it has only the newest items (`whole` is false), older ones are kept. */
  async take(ask: () => Promise<{ items: readonly T[]; whole: boolean }>): Promise<void> {
    this.told = new Set();
    const { items, whole } = await ask();
    if (items === this.last && !this.changed) return;
    this.last = items;
    const oldest = whole ? "" : (items.at(-1)?.created_at ?? "");
    const listed = new Set(items.map((item) => item.id));
    for (const [id, { created_at: created }] of this.items) {
      if (created >= oldest && !listed.has(id) && !this.told.has(id)) this.items.delete(id);
    }
    for (const item of items) if (!this.told.has(item.id)) this.items.set(item.id, item);
    this.known = true;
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
    if (this.known) this.show([...this.items.values()].sort(newestFirst));
  }
}

function newestFirst(a: Kept, b: Kept): number {
  return b.created_at.localeCompare(a.created_at) || b.id.localeCompare(a.id, undefined, { numeric: true });
}
