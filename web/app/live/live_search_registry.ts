// All live searches of the page. Passes events to them, and publishes what they list as the store's `materials`.

import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { Queries } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { raise, whenChanged } from "../signals.ts";
import { LiveSearch, THROTTLE_MS } from "./live_search.ts";
import type { State, Store } from "./store.ts";

export class Searches {
  /** For lists that are no searches. They hear that some file may have changed, but not of each event. */
  readonly revision = signal(0, { watched: () => (this.isFollowed = true) });
  private readonly all: LiveSearch<keyof Queries>[] = [];
  private isFollowed = false;
  private pause: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    store.watch(["material"], () => this.publish());
  }

  create<S extends keyof Queries>(subject: S): LiveSearch<S> {
    const search = new LiveSearch(this.api, subject);
    this.all.push(search);
    whenChanged(search.revision, () => this.publish());
    return search;
  }

  refresh(when: "now" | "soon"): void {
    for (const search of this.all) search.refresh(when);
    if (when === "now") this.notify();
    else this.notifySoon();
  }

  /** Waits for a change that this user makes, and shows its effect at once. */
  after<T>(change: Promise<T>): Promise<T> {
    return change.finally(() => this.refresh("now"));
  }

  applyChange(material: Material): void {
    for (const search of this.all) search.applyChange(material);
    this.notifySoon();
  }

  applyDeletion(id: string): void {
    for (const search of this.all) search.applyDeletion(id);
    this.notifySoon();
  }

  private notifySoon(): void {
    if (this.isFollowed) this.pause ??= setTimeout(() => this.notify(), THROTTLE_MS);
  }

  private notify(): void {
    clearTimeout(this.pause);
    this.pause = undefined;
    raise(this.revision);
  }

  private publish(): void {
    if (this.store.state.materials === undefined && !this.all.some(({ page }) => page)) return;
    const listed = this.all.flatMap(({ materials }) => materials.map(({ material }) => material));
    const shown = listed.concat(this.store.state.material ?? []);
    this.store.patch({ materials: [...new Map(shown.map((material) => [material.id, material])).values()] });
  }
}
