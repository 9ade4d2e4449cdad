// All live searches of the page. Passes events to them, and publishes what they list as the store's `materials`.

import type { Api } from "../api/api.ts";
import type { Queries } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { LiveSearch } from "./live_search.ts";
import type { State, Store } from "./store.ts";

export class Searches {
  private readonly all: LiveSearch<keyof Queries>[] = [];

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    store.watch(["material"], () => this.publish());
  }

  create<S extends keyof Queries>(subject: S): LiveSearch<S> {
    const search = new LiveSearch(this.api, subject);
    this.all.push(search);
    search.onChange(() => this.publish());
    return search;
  }

  refresh(when: "now" | "soon"): void {
    for (const search of this.all) search.refresh(when);
  }

  /** Waits for a change that this user makes, and shows its effect at once. */
  after<T>(change: Promise<T>): Promise<T> {
    return change.finally(() => this.refresh("now"));
  }

  applyChange(material: Material): void {
    for (const search of this.all) search.applyChange(material);
  }

  applyDeletion(id: string): void {
    for (const search of this.all) search.applyDeletion(id);
  }

  private publish(): void {
    if (this.store.state.materials === undefined && !this.all.some(({ page }) => page)) return;
    const listed = this.all.flatMap(({ materials }) => materials.map(({ material }) => material));
    const usable = listed.concat(this.store.state.material ?? []).filter((material) => material.trashed_until === undefined);
    this.store.patch({ materials: [...new Map(usable.map((material) => [material.id, material])).values()] });
  }
}
